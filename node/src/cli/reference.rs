//! Generates `docs/reference/cli.md` and `configuration.md` from the code, and checks that they are up to date.

use std::collections::BTreeMap;
use std::path::Path;

use clap::{Arg, ArgAction, Command};
use serde_json::Value;
use tessera_base::config::Config;
use tessera_base::config::keys::{Field, fields};

use super::help::GROUPS;

/// Sets only the required keys, with one element in each array of tables, so that all other values are defaults.
const CONFIG_EXAMPLE: &str = r#"name = "county-a"

[[site]]
id = "county-a"
legal_name = "County Hospital A"
issuer = "COUNTY-A"

[[dicom.sender]]
ae_title = "CT1"
address = "10.0.0.5"
"#;
/// The required keys of the optional sections.
const OPTIONAL_SECTIONS: &str = "[oidc]\nissuer = ''\nclient_id = ''\nredirect_url = ''\nmapping = [{ value = '' }]\n\
    [compression]\n[hl7]\nsender = [{ application = '' }]\n\
    [portal]\nlisten = '127.0.0.1:8081'\npublic_url = ''\n\
    [cds]\nclient = [{ issuer = '', jwks_file = '' }]\n[consultation]\n[sms]\n[signature]\nurl = ''\n\
    [connections]\n[trust]\n[jpeg_ls]\n[transfers]\n[backup]\n[[off_site]]\n[[watched_folder]]\npath = ''\nsite = ''\n\
    [[former_issuer]]\nsite = ''\nissuer = ''\nlast_day = ''\n\
    [[platform]]\nname = ''\nurl = ''\n\
    [[cloud]]\nname = ''\nurl = ''\n\
    [[results]]\nname = ''\n[monitoring]\n[alerts]\nwebhook = ''\n[audit_export]\naddress = ''\n";
/// An option that is the same in this many commands is described once.
const COMMON_OPTION_USES: usize = 20;
const ARGUMENT_HEADER: [&str; 3] = ["Argument", "Default", "Description"];
const REGENERATE: &str = "TESSERA_GOLDEN=write cargo nextest run --workspace -E 'test(cli::reference)'";

#[test]
fn cli_reference_is_up_to_date() {
    check("cli.md", &cli_page());
}

#[test]
fn configuration_reference_is_up_to_date() {
    check("configuration.md", &configuration_page());
}

fn check(name: &str, page: &str) {
    let directory = Path::new(&std::env::var("CARGO_MANIFEST_DIR").expect("cargo sets it")).join("../docs/reference");
    let page = format!("{page}\n<!-- Generated; do not edit. To update: {REGENERATE} -->\n");
    if std::env::var("TESSERA_GOLDEN").is_ok_and(|mode| mode == "write") {
        std::fs::create_dir_all(&directory).expect("the reference directory");
        std::fs::write(directory.join(name), &page).expect("a writable page");
    }
    let committed = std::fs::read_to_string(directory.join(name)).unwrap_or_default();
    assert!(committed == page, "docs/reference/{name} is out of date; run {REGENERATE}");
}

fn table<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let row = |cells: [String; N]| format!("| {} |\n", cells.map(|cell| cell.replace('|', "\\|")).join(" | "));
    let rows: String = rows.into_iter().map(row).collect();
    if rows.is_empty() {
        return rows;
    }
    format!("\n{}{}{rows}", row(header.map(str::to_owned)), row(header.map(|_| "---".to_owned())))
}

fn cli_page() -> String {
    let mut root = super::command();
    root.build();
    let mut page = format!("# Command-line reference\n{}{}", description(&root), notes(&root));
    let common = common_options(&root);
    page += "\n## Common options\n\nEach command names those of these options that it takes.\n";
    page += &table(ARGUMENT_HEADER, common.iter().cloned());
    let find = |name: &&str| root.find_subcommand(name).expect("a command");
    for (heading, names) in GROUPS {
        page += &format!("\n## {heading}\n{}", index(names.iter().map(find)));
        page.extend(names.iter().map(|name| command_section(find(name), "###", &common)));
    }
    page
}

fn arguments(command: &Command) -> impl Iterator<Item = &Arg> {
    command.get_arguments().filter(|argument| !argument.is_hide_set() && argument.get_id() != "help")
}

fn subcommands(command: &Command) -> impl Iterator<Item = &Command> {
    command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set())
}

fn common_options(root: &Command) -> Vec<[String; 3]> {
    let mut uses = BTreeMap::<[String; 3], usize>::new();
    let mut unvisited = Vec::from_iter(subcommands(root));
    while let Some(command) = unvisited.pop() {
        for argument in arguments(command) {
            *uses.entry(argument_row(argument)).or_default() += 1;
        }
        unvisited.extend(subcommands(command));
    }
    uses.retain(|_, count| *count >= COMMON_OPTION_USES);
    uses.into_keys().collect()
}

fn argument_table(command: &Command, common: &[[String; 3]]) -> String {
    let mut rows = Vec::new();
    let mut common_names = Vec::new();
    for argument in arguments(command) {
        let row = argument_row(argument);
        match argument.get_long() {
            Some(name) if common.contains(&row) => common_names.push(format!("`--{name}`")),
            _ => rows.push(row),
        }
    }
    let mut text = table(ARGUMENT_HEADER, rows);
    if !common_names.is_empty() {
        text += &format!("\n[Common options](#common-options): {}.\n", common_names.join(", "));
    }
    text
}

fn full_name(command: &Command) -> &str {
    command.get_bin_name().expect("a built command")
}

fn index<'a>(commands: impl Iterator<Item = &'a Command>) -> String {
    let row = |command: &Command| {
        let link = format!("[`{}`](#{})", command.get_name(), full_name(command).replace(' ', "-"));
        [link, command.get_about().expect("a description").to_string()]
    };
    table(["Command", "Description"], commands.map(row))
}

fn command_section(command: &Command, level: &str, common: &[[String; 3]]) -> String {
    let usage = command.clone().render_usage().to_string();
    let usage: Vec<&str> = usage.trim_start_matches("Usage:").lines().map(str::trim).collect();
    let mut text = format!("\n{level} {}\n{}", full_name(command), description(command));
    text += &format!("\n```text\n{}\n```\n", usage.join("\n"));
    text += &argument_table(command, common);
    text += &notes(command);
    text += &index(subcommands(command));
    text.extend(subcommands(command).map(|subcommand| command_section(subcommand, "####", common)));
    text
}

fn description(command: &Command) -> String {
    let about = command.get_long_about().or(command.get_about()).expect("a description").to_string();
    about.split("\n\n").map(|paragraph| format!("\n{}\n", sentence(paragraph))).collect()
}

/// clap strips the final full stop of a doc comment.
fn sentence(text: &str) -> String {
    if text.ends_with('.') { text.to_owned() } else { format!("{text}.") }
}

/// The text after the options. Indented lines are examples, and become code blocks.
fn notes(command: &Command) -> String {
    let notes = command.get_after_help().map(ToString::to_string).unwrap_or_default();
    let paragraph = |paragraph: &str| match paragraph.split_once("\n  ") {
        Some((lead, code)) => format!("\n{lead}\n\n```text\n{}\n```\n", code.replace("\n  ", "\n")),
        None => format!("\n{paragraph}\n"),
    };
    notes.split_terminator("\n\n").map(paragraph).collect()
}

fn argument_row(argument: &Arg) -> [String; 3] {
    let help = argument.get_help().expect("a help text").to_string();
    // A default that is computed at run time is spelled out at the end of the help text.
    let (help, computed) = help.split_once(" [default: ").unwrap_or((&help, ""));
    let takes_value = argument.get_action().takes_values();
    let default = match argument.get_default_values() {
        _ if argument.is_required_set() => "required".to_owned(),
        values @ [_, ..] if takes_value => {
            values.iter().map(|value| format!("`{}`", value.to_string_lossy())).collect::<Vec<_>>().join(", ")
        }
        _ => computed.trim_end_matches(']').to_owned(),
    };
    let mut text = sentence(help);
    for value in argument.get_possible_values().iter().filter(|_| takes_value) {
        text += &format!(" `{}`: {}.", value.get_name(), value.get_help().expect("a description of the value"));
    }
    if matches!(argument.get_action(), ArgAction::Append) && !argument.is_positional() {
        text += " Can be repeated.";
    }
    if let Some(variable) = argument.get_env() {
        text += &format!(" Environment variable: `{}`.", variable.to_string_lossy());
    }
    let short = argument.get_short().map(|short| format!("`-{short}`, ")).unwrap_or_default();
    [format!("{short}`{argument}`"), default, text]
}

fn configuration_page() -> String {
    let config: Config = toml::from_str(CONFIG_EXAMPLE).expect("the example parses");
    config.validate().expect("the example is valid");
    let config: Config = toml::from_str(&format!("{CONFIG_EXAMPLE}{OPTIONAL_SECTIONS}")).expect("the sections parse");
    // Unlike TOML, JSON keeps the optional keys that are unset.
    let config = serde_json::to_value(config).expect("plain values");
    format!(
        "# Configuration reference\n\n\
         A node reads `tessera.toml` in its directory when it starts, and rejects unknown keys. `tessera init` writes \
         the file; `tessera config` prints the effective configuration, including defaults.\n\n\
         A minimal configuration with one registered sender (the DICOM and HTTP services stay disabled until their \
         `listen` keys are set):\n\n```toml\n{CONFIG_EXAMPLE}```\n\n## Top level\n{}",
        config_section(&config, "Config", "")
    )
}

/// The keys of the struct `name`, which is at the JSON pointer `pointer` in `config`, and then its subsections.
fn config_section(config: &Value, name: &str, pointer: &str) -> String {
    let fields = fields(name);
    let values = config.pointer(pointer).and_then(Value::as_object).expect(name);
    assert_eq!(fields.len(), values.len(), "every key of {name} is documented");
    let row = |field: &Field| {
        assert!(!field.description.is_empty(), "the configuration key {} has no doc comment", field.name);
        let default = match &values[field.name] {
            _ if is_required(config, pointer, field.name) => "required".to_owned(),
            Value::Null => "unset".to_owned(),
            value => format!("`{value}`"),
        };
        [format!("`{}`", field.name), type_name(field.rust_type).to_owned(), default, field.description.clone()]
    };
    let keys = fields.iter().filter(|field| field.section().is_none());
    let mut text = table(["Key", "Type", "Default", "Description"], keys.map(row));
    for field in &fields {
        let Some(section) = field.section() else { continue };
        let pointer = format!("{pointer}/{}", field.name);
        let key = pointer[1..].replace('/', ".");
        let (heading, pointer) = match values[field.name].is_array() {
            true => (format!("[[{key}]]"), format!("{pointer}/0")),
            false => (format!("[{key}]"), pointer),
        };
        text += &format!("\n## `{heading}`\n\n{}\n{}", field.description, config_section(config, section, &pointer));
    }
    text
}

fn is_required(config: &Value, pointer: &str, key: &str) -> bool {
    let mut without = config.clone();
    without.pointer_mut(pointer).and_then(Value::as_object_mut).expect("a section").remove(key);
    serde_json::from_str::<Config>(&without.to_string()).is_err()
}

fn type_name(rust_type: &str) -> &'static str {
    match rust_type.strip_prefix("Option<").map_or(rust_type, |inner| inner.trim_end_matches('>')) {
        "bool" => "boolean",
        "u32" | "u64" | "usize" => "integer",
        "f64" => "number",
        "String" | "SiteId" | "ReplicaRole" | "CompressionMode" | "StorageCompression" | "SecurityProfile" => "string",
        "Vec<String>" => "array of strings",
        "Vec<IpAddr>" => "array of IP addresses",
        "PathBuf" => "path",
        "SocketAddr" => "IP address and port",
        "std::net::IpAddr" => "IP address",
        other => panic!("add a user-facing name for the type {other}"),
    }
}
