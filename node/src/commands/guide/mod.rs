//! `tessera guide`: a procedure's steps, marked from what the running node reports. It stores and changes nothing.

mod federation;
mod systems;

use serde::Serialize;
use tessera_api as api;
use tessera_api::membership::MembersDone;
use tessera_api::status::StatusDone;
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::say::say;
use tessera_base::time::now_ms;
use tessera_member::backup::schedule;
use tessera_site::text::Message;

use super::{call, json};
use crate::cli::{self, Procedure};
use crate::locale::{localised, localised_error};

const BACKUP_AGE_MAX_SECONDS: u64 = 24 * 3600;

#[derive(Clone, Copy, Serialize)]
#[serde(rename_all = "kebab-case")]
enum State {
    Done,
    Open,
    /// The later steps must wait for it.
    Blocks,
    /// The node cannot tell.
    Manual,
}

impl State {
    const fn done_if(is_done: bool) -> Self {
        if is_done { Self::Done } else { Self::Open }
    }

    const fn required(is_done: bool) -> Self {
        if is_done { Self::Done } else { Self::Blocks }
    }

    fn step(self, text: impl Into<Message>, lines: &[String]) -> Step {
        Step { state: self, text: text.into(), lines: lines.to_vec() }
    }
}

#[derive(Serialize)]
struct Step {
    state: State,
    text: Message,
    /// Commands, or lines of the configuration.
    lines: Vec<String>,
}

struct Facts {
    options: cli::Guide,
    home: Home,
    config: Config,
    status: StatusDone,
    members: MembersDone,
}

/// A word that a shell takes as it is.
fn quoted(word: impl std::fmt::Display) -> String {
    let word = word.to_string();
    match word.chars().all(|it| it.is_alphanumeric() || "/._-".contains(it)) {
        true => word,
        false => format!("'{}'", word.replace('\'', "'\\''")),
    }
}

impl Facts {
    /// A command for this node.
    fn command(&self, arguments: &str) -> String {
        format!("tessera {arguments} --dir {}", quoted(self.home.root().display()))
    }

    /// The backup directory, and its passphrase if that is configured.
    fn backup_arguments(&self) -> String {
        let configured = self.config.backup.as_ref();
        let directory = configured.map(|it| it.to.clone()).or_else(|| schedule::state(&self.home).directory);
        let directory = directory.map_or_else(|| "BACKUP_DIR".into(), |it| quoted(it.display()));
        match configured.and_then(|it| it.passphrase_file.as_ref()) {
            Some(file) => format!("{directory} --passphrase-file {}", quoted(file.display())),
            None => directory,
        }
    }

    fn backup_command(&self) -> String {
        self.command(&format!("backup --to {}", self.backup_arguments()))
    }

    fn backup_step(&self) -> Step {
        let last = schedule::state(&self.home).last_success;
        let is_recent = last.is_some_and(|it| it.abs_diff(now_ms() / 1000) < BACKUP_AGE_MAX_SECONDS);
        State::required(is_recent).step("have a backup from the last 24 hours", &[self.backup_command()])
    }
}

async fn steps(options: cli::Guide) -> anyhow::Result<Vec<Step>> {
    let (home, status) = (Home::new(&options.dir.dir), call(&options.dir, api::status::status()).await?);
    let members = call(&options.dir, api::membership::members()).await?;
    let facts = Facts { config: Config::read(&home.config())?, options, home, status, members };
    let rest = match facts.options.procedure {
        Procedure::ReplaceHis => facts.replace_his().await?,
        Procedure::ReplacePacs => facts.replace_pacs().await?,
        Procedure::RotateKeys => facts.rotate_keys(),
        Procedure::GrowCore => facts.grow_core(),
        Procedure::Upgrade => facts.upgrade(),
    };
    Ok(std::iter::once(facts.backup_step()).chain(rest).collect())
}

pub async fn run(options: cli::Guide) -> anyhow::Result<()> {
    let (as_json, steps) = (options.json, steps(options).await.map_err(localised_error)?);
    if as_json {
        return json(&steps);
    }
    for (number, step) in (1..).zip(steps) {
        let mark = match step.state {
            State::Done => "[done]",
            State::Open => "[to do]",
            State::Blocks => "[do this first]",
            State::Manual => "[check yourself]",
        };
        say!("{number}. {} {}", localised(&mark.into()), localised(&step.text));
        step.lines.iter().for_each(|line| say!("     {line}"));
    }
    Ok(())
}
