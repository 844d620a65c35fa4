//! Groups the commands of `tessera --help` under headings, which clap cannot do by itself.

use clap::{Command, CommandFactory};

use super::Cli;

/// Headings and their commands, in display order. Every visible command is in exactly one group.
pub(super) const GROUPS: [(&str, &[&str]); 11] = [
    ("Getting started", &["demo", "init", "node"]),
    (
        "Node",
        &[
            "status",
            "doctor",
            "expiries",
            "clock",
            "config",
            "hl7",
            "results",
            "guide",
            "rotate-keys",
            "reclaim",
            "rebuild-archive",
        ],
    ),
    (
        "Backup and storage",
        &[
            "backup",
            "restore",
            "export-images",
            "off-site",
            "standby",
            "compression",
            "repair",
            "missing-images",
            "restrictions",
            "move",
            "protect-keys",
        ],
    ),
    ("Devices", &["ae", "send", "harvest", "cloud"]),
    ("Users", &["user", "token"]),
    (
        "Patients and images",
        &[
            "import",
            "history",
            "fetch",
            "transfer",
            "crosswalk",
            "identity",
            "merge",
            "lookups",
            "quarantine",
            "erase",
            "retention",
        ],
    ),
    (
        "Recognition, quality and consultation",
        &["recognition", "quality", "report", "peer-review", "consult", "oversight"],
    ),
    ("Consent and access", &["consent", "film", "encounter", "sensitive", "break-glass", "policy", "contract"]),
    (
        "Federation",
        &[
            "ticket",
            "found",
            "join",
            "invite",
            "members",
            "site",
            "directory",
            "approve",
            "suspend",
            "resume",
            "remove",
            "quota",
            "allowance",
            "partner",
        ],
    ),
    ("Core and ledger", &["promote", "demote", "protocol", "protect-index", "recovery", "export", "verify"]),
    ("Tools", &["verify-media", "install-web", "completions", "phantom", "bench"]),
];

/// The command line, with grouped top-level help.
pub fn command() -> Command {
    let command = Cli::command();
    let template = template(&command);
    command.help_template(template)
}

/// clap's default layout, with one list per group in place of the single list of commands.
fn template(command: &Command) -> String {
    let (header, literal) = (command.get_styles().get_header(), command.get_styles().get_literal());
    let width = GROUPS.iter().flat_map(|(_, names)| *names).map(|name| name.len()).max().unwrap_or(0);
    let mut text = String::from("{about-with-newline}\n{usage-heading} {usage}\n");
    for (heading, names) in GROUPS {
        text += &format!("\n{header}{heading}:{header:#}\n");
        for name in names {
            let about = command.find_subcommand(name).and_then(Command::get_about).cloned().unwrap_or_default();
            text += &format!("  {literal}{name:width$}{literal:#}  {about}\n");
        }
    }
    text + &format!("\n{header}Options:{header:#}\n{{options}}{{after-help}}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_visible_command_is_in_exactly_one_group() {
        let command = command();
        let visible = command.get_subcommands().filter(|command| !command.is_hide_set());
        let mut visible: Vec<&str> = visible.map(Command::get_name).collect();
        let mut grouped: Vec<&str> = GROUPS.iter().flat_map(|(_, names)| *names).copied().collect();
        visible.sort_unstable();
        grouped.sort_unstable();
        assert_eq!(grouped, visible);
    }

    #[test]
    fn help_lists_each_command_under_its_heading() {
        let mut command = command();
        let help = command.render_help().to_string();
        for (heading, names) in GROUPS {
            let section = help.split("\n\n").find_map(|section| section.strip_prefix(&format!("{heading}:\n")));
            let lines: Vec<&str> = section.expect(heading).lines().collect();
            assert_eq!(lines.len(), names.len(), "{help}");
            for (line, name) in lines.iter().zip(names) {
                let about = command.find_subcommand(name).and_then(Command::get_about).expect(name).to_string();
                assert!(line.starts_with(&format!("  {name} ")) && line.ends_with(&about), "{line}");
            }
        }
        assert!(help.contains("--version") && help.contains("TESSERA_DIR"), "{help}");
    }

    #[test]
    fn every_command_and_argument_has_a_help_text() {
        fn check(command: &Command) {
            assert!(command.get_about().is_some(), "{command}");
            for argument in command.get_arguments() {
                assert!(argument.get_help().is_some(), "{command}: {}", argument.get_id());
            }
            command.get_subcommands().for_each(check);
        }
        command().debug_assert();
        check(&command());
    }
}
