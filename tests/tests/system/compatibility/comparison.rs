//! Decides whether an answer is compatible with the released one: fields may be added, but not removed or changed.

use std::mem::discriminant;

use serde_json::{Value, json};

/// Fields of release 8905e2b that differ from run to run, or hold sentences for people. Only their JSON type is compared.
const TYPE_ONLY: &[&str] = &[
    "as_of",
    "certified_at",
    "certified_size",
    "checked",
    "code",
    "days_confirmed",
    "disclosure",
    "elapsed_ms",
    "entries",
    "freshness_ms",
    "known_protocol",
    "leader",
    "ledger_index",
    "ledger_size",
    "missing",
    "release",
    "required",
    "state_digest",
    "undone",
    "warnings",
    "what",
    "why",
];

/// Fields that hold either a fixed value of up to two words or a sentence. Of a sentence, the first word is compared.
const VALUE_OR_SENTENCE: &[&str] = &["state", "evidence", "waits_for"];

/// Keys of this prefix hold answers with fresh IDs and times. Their fields are compared by type, at any depth.
pub const FRESH: &str = "new ";

/// A recorded value that stands for any value.
pub const ANY: &str = "<any>";

/// A recorded value that stands for any value of this one's type.
pub fn placeholder(value: &Value) -> &'static str {
    match value {
        Value::Null => "<null>",
        Value::Bool(_) => "<boolean>",
        Value::Number(_) => "<number>",
        Value::String(_) => "<string>",
        Value::Array(_) => "<array>",
        Value::Object(_) => "<object>",
    }
}

/// Every difference that would break a program written against `released`, an answer of release 8905e2b.
pub fn breaks(released: &Value, current: &Value) -> Vec<String> {
    breaks_except(TYPE_ONLY, released, current)
}

/// The same with other fields of which only the type is compared.
pub fn breaks_except(type_only: &[&str], released: &Value, current: &Value) -> Vec<String> {
    let mut comparison = Comparison { type_only, found: Vec::new() };
    comparison.compare("", released, current, true);
    comparison.found
}

struct Comparison<'a> {
    type_only: &'a [&'a str],
    found: Vec<String>,
}

impl Comparison<'_> {
    fn compare(&mut self, path: &str, released: &Value, current: &Value, by_value: bool) {
        match (released, current) {
            (Value::Object(released), Value::Object(current)) => {
                for (key, old) in released {
                    let (path, is_type_only) = (format!("{path}/{key}"), self.type_only.contains(&key.as_str()));
                    match current.get(key) {
                        None => self.found.push(format!("{path} is missing")),
                        Some(new) if is_type_only && discriminant(old) == discriminant(new) => {}
                        Some(new) => self.compare(&path, old, new, by_value && !key.starts_with(FRESH)),
                    }
                }
            }
            // A role gains the permissions of new features, and loses none.
            (Value::Array(released), Value::Array(current))
                if path.ends_with("/permissions") && released.iter().all(|it| current.contains(it)) => {}
            // New types of governed documents are appended to their list.
            (Value::Array(released), Value::Array(current))
                if released.len() == current.len()
                    || (path.ends_with("/documents") && released.len() < current.len()) =>
            {
                for (index, (old, new)) in released.iter().zip(current).enumerate() {
                    self.compare(&format!("{path}/{index}"), old, new, by_value);
                }
            }
            _ if released == current || released == ANY || released == placeholder(current) => {}
            (Value::String(old), Value::String(new)) if is_reworded(path, old, new) => {}
            (Value::String(old), Value::String(new))
                if path.ends_with("/manifest/body") && has_more_columns(old, new) => {}
            // Release 35aa1ad went on counting a study of this month after it was hidden.
            (Value::Number(old), Value::Number(new))
                if path.contains("GET statistics/body/volumes/2/") && new.as_u64() < old.as_u64() => {}
            _ if !by_value && !released.is_array() && discriminant(released) == discriminant(current) => {}
            _ => self.found.push(format!("{path} was {released} and is {current}")),
        }
    }
}

/// Whether a CSV file has only gained columns at its end.
fn has_more_columns(old: &str, new: &str) -> bool {
    let (old, new) = (old.split("\r\n"), new.split("\r\n"));
    old.clone().count() == new.clone().count()
        && old.zip(new).all(|(old, new)| new.strip_prefix(old).is_some_and(|it| it.starts_with(',')))
}

fn is_reworded(path: &str, old: &str, new: &str) -> bool {
    let is_sentence = path.split('/').any(|field| VALUE_OR_SENTENCE.contains(&field)) && old.split(' ').count() > 2;
    is_sentence && old.split(' ').next() == new.split(' ').next()
}

#[test]
fn additions_are_compatible_and_removals_and_changes_are_not() {
    let released = json!({"a": [{"b": 1}], "why": "old words", "new grant": {"id": "x"}});
    for (current, expected) in [
        (json!({"a": [{"b": 1, "c": 2}], "why": "new words", "new grant": {"id": "y"}, "d": 3}), vec![]),
        (
            json!({"a": [{"b": 2}], "why": "", "new grant": {}}),
            vec!["/a/0/b was 1 and is 2", "/new grant/id is missing"],
        ),
        (json!({"a": [], "why": "", "new grant": {"id": "y"}}), vec![r#"/a was [{"b":1}] and is []"#]),
        (json!({"a": [{"b": 1}], "why": 4, "new grant": {"id": "y"}}), vec![r#"/why was "old words" and is 4"#]),
        (json!({"a": [{"b": 1}], "why": "", "new grant": {"id": 5}}), vec![r#"/new grant/id was "x" and is 5"#]),
    ] {
        assert_eq!(breaks(&released, &current), expected);
    }
}

#[test]
fn a_placeholder_stands_for_its_type() {
    let released = json!({"id": "<string>", "rate": ANY, "code": "a"});
    for (current, expected) in [
        (json!({"id": "x", "rate": null, "code": "a"}), vec![]),
        (json!({"id": 1, "code": "a"}), vec![r#"/id was "<string>" and is 1"#, "/rate is missing"]),
        (json!({"id": "x", "rate": 1, "code": "b"}), vec![r#"/code was "a" and is "b""#]),
    ] {
        assert_eq!(breaks_except(&[], &released, &current), expected);
    }
}
