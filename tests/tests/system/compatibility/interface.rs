//! Reads the program's commands, flags and configuration keys from the program itself.

use serde_json::{Map, Value, json};
use tessera_tests::{Scratch, tessera};

/// Every command of release 8905e2b.
pub const COMMANDS: &str = "init, node, config, status, doctor, import, crosswalk, history, lookups, fetch, erase, \
    consent code, consent grant, consent revoke, consent list, contract propose, contract agree, contract end, \
    contract list, quarantine, quarantine list, quarantine show, quarantine release, quarantine discard, ticket, found, \
    join, invite, members, approve, suspend, resume, remove, quota, protocol, promote, demote, rotate-keys, export, \
    verify, recovery statement, recovery decide, recovery begin, phantom, demo, bench ingest, bench query, bench join, \
    bench parts, bench ledger, bench failover, bench followers, bench fetch";

const MINIMAL: &str = "name = 'a'\n[[site]]\nid = 'county-a'\nlegal_name = 'County A'\nissuer = 'CA'\n";

/// For each command: its flags, the flags that its usage line requires, and how many other arguments it requires.
pub fn commands<'a>(names: impl Iterator<Item = &'a str>) -> Value {
    let describe = |command: &str| {
        let help = help(command);
        let usage = help.lines().find(|line| line.starts_with("Usage:")).expect("a usage line");
        let required: Vec<&str> = usage.split(' ').filter(|word| word.starts_with("--")).collect();
        let arguments = help.lines().filter(|line| line.starts_with("  <")).count();
        (command.to_owned(), json!({"flags": flags(&help), "required": required, "arguments": arguments}))
    };
    names.map(describe).collect()
}

/// The same for every command that the help lists.
pub fn every_command() -> Value {
    let (mut found, mut open) = (Vec::new(), vec![String::new()]);
    while let Some(command) = open.pop() {
        let help = help(&command);
        let (lists, _) = help.split_once("Options:\n").expect("a list of options");
        let names = lists.lines().filter_map(|line| line.strip_prefix("  ")?.split(' ').next());
        let names = names.filter(|name| name.starts_with(char::is_lowercase) && *name != "help");
        open.extend(names.map(|name| format!("{command} {name}").trim().to_owned()));
        found.push(command);
    }
    commands(found.iter().map(String::as_str))
}

fn help(command: &str) -> String {
    // Without a command, `-h` lists only an operator's commands.
    let flag = if command.is_empty() { "--help" } else { "-h" };
    tessera(&Vec::from_iter(command.split_whitespace().chain([flag]))).success().stdout
}

/// Each flag of a help text: whether it takes a value, and its possible values, literal default and environment variable.
fn flags(help: &str) -> Map<String, Value> {
    let options = help.split_once("Options:\n").expect("a list of options").1;
    let mut entries: Vec<String> = Vec::new();
    for line in options.lines().take_while(|line| !line.is_empty()).map(str::trim) {
        match entries.last_mut() {
            Some(entry) if !line.starts_with('-') => *entry = format!("{entry}  {line}"),
            _ => entries.push(line.to_owned()),
        }
    }
    let mut flags = Map::new();
    for entry in &entries {
        let names = entry.split("  ").next().unwrap_or_default();
        let noted = |opening: &str, end: char| Some(entry.split_once(opening)?.1.split_once(end)?.0);
        let mut flag = json!({"takes_value": names.contains('<')});
        // A default in words, such as "your user name", is prose.
        if let Some(default) = noted("[default: ", ']').filter(|default| !default.contains(' ')) {
            flag["default"] = default.into();
        }
        if let Some(values) = noted("[possible values: ", ']') {
            flag["values"] = values.split_whitespace().map(|value| (value.trim_end_matches(','), true)).collect();
        }
        if let Some(variable) = noted("[env: ", '=') {
            flag["env"] = variable.into();
        }
        let names = names.split([',', ' ']).filter(|word| word.starts_with('-'));
        flags.extend(names.map(|name| (name.to_owned(), flag.clone())));
    }
    flags
}

/// What `tessera config` makes of a minimal file, and of one that sets every key.
pub fn configuration(every_key: &str) -> Value {
    let effective = |text: &str| {
        let scratch = Scratch::new();
        scratch.file("tessera.toml", text);
        let printed = tessera(&["config", "--dir", &scratch.path().display().to_string()]).success().stdout;
        toml::from_str::<Value>(&printed).expect("`tessera config` prints TOML")
    };
    json!({"defaults": effective(MINIMAL), "every key": effective(every_key)})
}
