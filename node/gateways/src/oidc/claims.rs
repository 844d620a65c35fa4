//! Looks up claims by dotted path.

use serde_json::Value;

/// JSON objects, of which the first that has a claim supplies it.
pub struct Claims(Vec<Value>);

/// A key may itself contain dots, as claims that are named by a URL do.
fn find<'a>(object: &'a Value, path: &str) -> Option<&'a Value> {
    let nested = || path.match_indices('.').find_map(|(at, _)| find(object.get(&path[..at])?, &path[at + 1..]));
    object.get(path).filter(|value| !value.is_null()).or_else(nested)
}

fn scalar(value: &Value) -> Option<String> {
    match value {
        Value::String(text) => Some(text.clone()),
        Value::Number(_) | Value::Bool(_) => Some(value.to_string()),
        _ => None,
    }
}

impl Claims {
    pub fn new(object: Value) -> Self {
        Self(vec![object])
    }

    pub fn fall_back_to(&mut self, object: Value) {
        self.0.push(object);
    }

    fn get(&self, path: &str) -> Option<&Value> {
        self.0.iter().find_map(|object| find(object, path))
    }

    pub fn has(&self, path: &str) -> bool {
        self.get(path).is_some()
    }

    /// The claim's value, or its elements if it is a list.
    pub fn values(&self, path: &str) -> Vec<String> {
        match self.get(path) {
            Some(Value::Array(list)) => list.iter().filter_map(scalar).collect(),
            other => other.and_then(scalar).into_iter().collect(),
        }
    }

    /// The claim's first value, or an empty text.
    pub fn text(&self, path: &str) -> String {
        self.values(path).into_iter().next().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn paths_reach_nested_values_and_the_first_source_wins() {
        let mut claims = Claims::new(json!({
            "realm_access": {"roles": ["a", 7, {"b": 1}]},
            "resource_access": {"pacs.example": {"roles": "c"}},
            "https://id.example/groups": ["d"],
            "groups": [],
            "name": null,
        }));
        claims.fall_back_to(json!({"groups": ["e"], "name": "李伟", "staff": true}));
        let table: [(&str, &[&str]); 9] = [
            ("realm_access.roles", &["a", "7"]),
            ("resource_access.pacs.example.roles", &["c"]),
            ("https://id.example/groups", &["d"]),
            ("groups", &[]),
            ("name", &["李伟"]),
            ("staff", &["true"]),
            ("realm_access", &[]),
            ("realm_access.roles.", &[]),
            (".", &[]),
        ];
        for (path, expected) in table {
            assert_eq!(claims.values(path), expected, "{path}");
        }
    }
}
