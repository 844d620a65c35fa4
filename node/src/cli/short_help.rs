//! `tessera -h`: the dozen commands that an operator needs, in the terminal's language.

use tessera_base::say::{self, localised};
use tessera_site::message;
use tessera_site::text::Message;

fn commands() -> [(&'static str, Message); 12] {
    [
        ("init", message!("create a node")),
        ("node", message!("run the node; the service does this for you")),
        ("status", message!("show the node's state, and what could be restored")),
        ("doctor", message!("find faults, with their remedies")),
        ("user", message!("manage accounts, and reset a password")),
        ("off-site", message!("set up backups and the continuous copy, and print its recovery sheet")),
        ("backup", message!("back up now")),
        ("restore", message!("bring a dead server's node back, or practise that with --drill")),
        ("standby", message!("set up a second server, and promote it")),
        ("restrictions", message!("check and confirm a restore, so that sharing resumes")),
        ("missing-images", message!("list the studies to send again after a restore or disk damage")),
        ("repair", message!("heal damaged images from the backups and copies")),
    ]
}

fn text() -> String {
    let mut lines = vec![localised(&message!("Usage: tessera COMMAND [OPTIONS]")), String::new()];
    lines.extend(commands().iter().map(|(name, about)| format!("  {name:<16}{}", localised(about))));
    lines.push(String::new());
    lines.push(localised(&message!(
        "Daily work is done in the console. `tessera COMMAND --help` explains a command, and `tessera --help` lists all."
    )));
    lines.join("\n")
}

/// Prints it and exits if `-h` is the only argument.
pub fn print_if_asked() {
    if std::env::args_os().skip(1).eq(["-h"]) {
        say::lines(&text());
        std::process::exit(0);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_listed_command_exists_and_has_chinese() {
        let all = crate::cli::command();
        for (name, about) in commands() {
            assert!(all.find_subcommand(name).is_some() && about.chinese() != about.as_str(), "{name}");
        }
    }
}
