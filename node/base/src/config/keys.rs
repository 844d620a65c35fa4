//! Writes a configuration with each key explained. The explanations are the doc comments of the fields.

use toml::{Table, Value};

use super::Config;

/// The struct definitions of `config.rs` and `config/`, as `build.rs` collects them.
const SOURCE: &str = include_str!(concat!(env!("OUT_DIR"), "/config_structs.txt"));
const COMMENT_WIDTH: usize = 100;
const HEADER: &str = "# Tessera node configuration. Keep it in UTF-8, with straight quotes and ASCII punctuation.\n\
                      # After a change, check it with `tessera doctor` and restart the node.\n\
                      # To use a key or section that is commented out, remove its # and fill in the value.\n";

/// A field of a configuration struct.
pub struct Field {
    pub name: &'static str,
    pub rust_type: &'static str,
    pub description: String,
}

impl Field {
    /// The struct of the section that this field opens, if it is not a plain key.
    pub fn section(&self) -> Option<&'static str> {
        let inner = self.rust_type.trim_start_matches("Vec<").trim_start_matches("Option<").trim_end_matches('>');
        Some(inner).filter(|name| name.ends_with("Config"))
    }

    fn placeholder(&self) -> &'static str {
        match self.rust_type.trim_start_matches("Option<").trim_end_matches('>') {
            "bool" => "true",
            "u16" | "u32" | "u64" | "usize" | "f64" => "NUMBER",
            "PathBuf" => "\"PATH\"",
            "SocketAddr" => "\"IP:PORT\"",
            list if list.starts_with("Vec<") => "[\"...\"]",
            _ => "\"...\"",
        }
    }
}

pub fn fields(name: &str) -> Vec<Field> {
    let (_, body) = SOURCE.split_once(&format!("pub struct {name} {{\n")).unwrap_or_default();
    let (mut fields, mut comment) = (Vec::new(), Vec::new());
    for line in body.lines().take_while(|line| *line != "}").map(str::trim) {
        if let Some(text) = line.strip_prefix("/// ") {
            comment.push(text);
        } else if let Some((name, rust_type)) = line.strip_prefix("pub ").and_then(|field| field.split_once(": ")) {
            fields.push(Field { name, rust_type: rust_type.trim_end_matches(','), description: comment.join(" ") });
            comment.clear();
        }
    }
    fields
}

impl Config {
    /// The file that `tessera init` writes. Keys and sections without a value appear as comments.
    pub fn to_explained_toml(&self) -> String {
        let values = Table::try_from(self).expect("the configuration is plain tables and values");
        HEADER.to_owned() + &section("Config", "", values)
    }
}

/// The keys of the struct `name`, and then its subsections.
fn section(name: &str, prefix: &str, mut values: Table) -> String {
    let (mut keys, mut sections) = (String::new(), String::new());
    for field in fields(name) {
        let (value, comment) = (values.remove(field.name), comment(&field.description));
        let Some(inner) = field.section() else {
            keys += &match value {
                Some(value) => format!("\n{comment}{} = {value}\n", field.name),
                None => format!("\n{comment}# {} = {}\n", field.name, field.placeholder()),
            };
            continue;
        };
        let path = format!("{prefix}{}", field.name);
        let header = if field.rust_type.starts_with("Vec<") { format!("[[{path}]]") } else { format!("[{path}]") };
        let tables: Vec<Table> = match value {
            Some(Value::Table(table)) => vec![table],
            Some(Value::Array(items)) => items.iter().filter_map(Value::as_table).cloned().collect(),
            _ => Vec::new(),
        };
        sections += &format!("\n\n{comment}");
        if tables.is_empty() {
            sections += &format!("# {header}\n{}", section(inner, &format!("{path}."), Table::new()));
        }
        for table in tables {
            sections += &format!("{header}\n{}", section(inner, &format!("{path}."), table));
        }
    }
    keys.extend(values.iter().map(|(key, value)| format!("\n{key} = {value}\n")));
    keys + &sections
}

fn comment(text: &str) -> String {
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut() {
            Some(line) if line.len() + word.len() < COMMENT_WIDTH => *line += &format!(" {word}"),
            _ => lines.push(format!("# {word}")),
        }
    }
    lines.into_iter().map(|line| line + "\n").collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_key_is_explained_and_no_value_is_lost() {
        let minimal = "name = 'a'\n[[site]]\nid = 'aa'\nlegal_name = '测试 \"A\"'\nissuer = 'A'\n";
        for text in [minimal, include_str!("../../../../tests/compat/every-key.toml")] {
            let config: Config = toml::from_str(text).expect("a configuration");
            let explained = config.to_explained_toml();
            assert_eq!(toml::from_str::<Config>(&explained).expect(&explained).to_toml(), config.to_toml());
            let lines: Vec<&str> = explained.lines().collect();
            for pair in lines.windows(2).filter(|pair| pair[1].starts_with(char::is_alphabetic)) {
                assert!(pair[0].starts_with("# "), "{} is not explained", pair[1]);
            }
            assert!(explained.contains("\n# [oidc]\n"), "{explained}");
        }
    }
}
