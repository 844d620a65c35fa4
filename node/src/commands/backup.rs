//! `tessera backup`. The command copies the files, so the node needs no access to the backup.

use anyhow::Context;
use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use tessera_api::{self as api, client};
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::internal::spawn_blocking;
use tessera_base::say;
use tessera_base::say::tell;
use tessera_base::time::now_ms;
use tessera_member::backup::create::{self, Created, Target};
use tessera_member::backup::report::UNRESTORED;
use tessera_member::backup::schedule;
use tessera_member::backup::source::{Checkpointing, lock_stopped};
use tessera_site::message;
use tessera_site::text::Message;
use tokio::runtime::Handle;

use crate::cli;
use crate::locale::Size;

pub(super) fn progress() -> ProgressBar {
    let style = ProgressStyle::with_template("{bar:32} {bytes}/{total_bytes}  {bytes_per_sec}  {eta}");
    let style = style.unwrap_or_else(|_| ProgressStyle::default_bar());
    ProgressBar::new(0).with_style(style).with_finish(ProgressFinish::AndClear)
}

/// The configuration supplies the defaults only for its own directory.
fn target(options: &cli::Backup, config: &Config) -> anyhow::Result<Target> {
    let asked = options.to.as_ref().map(std::path::absolute).transpose()?;
    let configured = config.backup.as_ref().filter(|it| asked.as_ref().is_none_or(|to| *to == it.to));
    let target = configured.map(Target::from);
    let target = target.or(asked.map(|directory| Target { directory, passphrase_file: None, keep: None }));
    let target = target.context("no backup directory: add --to DIR, or a [backup] section to the configuration")?;
    Ok(Target {
        passphrase_file: options.passphrase_file.clone().or(target.passphrase_file),
        keep: options.keep.map(usize::from).or(target.keep),
        directory: target.directory,
    })
}

pub async fn backup(options: cli::Backup) -> anyhow::Result<()> {
    spawn_blocking(move || back_up(&options)).await?
}

fn back_up(options: &cli::Backup) -> anyhow::Result<()> {
    let home = Home::new(&options.dir.dir);
    let (config, secrets, began_ms) = (Config::read(&home.config())?, home.load_secrets()?, now_ms());
    home.check_in_service()?;
    let target = target(options, &config)?;
    if let Some(configured) = config.backup.as_ref().filter(|it| it.to == target.directory && !options.start_again) {
        schedule::check_earlier_backups(&home, configured)?;
    }
    let is_running = std::os::unix::net::UnixStream::connect(home.socket()).is_ok();
    let _stopped = if is_running { None } else { lock_stopped(&home)? };
    if is_running {
        // A node of an earlier release does not know this call.
        _ = Handle::current().block_on(client::call(
            &home.socket(),
            api::compression::compress_before_backup(),
            |_| {},
        ));
    }
    let checkpoints =
        || Handle::current().block_on(client::call(&home.socket(), api::ledger::write_checkpoints(), |_| {}));
    let running = is_running.then_some::<Checkpointing>(&checkpoints);
    let outcome = create::run(&home, &config, &secrets.site, &target, running, &progress());
    schedule::record(&home, &config, &target.directory, began_ms, &outcome);
    let created = outcome?;
    let restarted = match options.start_again {
        true => tessera_member::internal::start_copies_again(&home, &config, &target.directory)?,
        false => Vec::new(),
    };
    let problems = Message::join(created.problems.iter().map(|it| crate::locale::term(it)), "; ");
    let verdict = match created.problems.is_empty() {
        true => Ok(()),
        false if created.problems[0] == UNRESTORED => Err(anyhow::anyhow!(problems)),
        false => Err(anyhow::anyhow!(message!(
            "{}. On the running node, `tessera status` names the studies and `tessera repair` heals them",
            problems
        ))),
    };
    if options.json {
        return super::json(&created).and(verdict);
    }
    let Created { name, files, bytes, written_bytes, pruned, encrypted, prune_failure, evicted_bytes, .. } = created;
    let (bytes, written) = (Size(bytes), Size(written_bytes));
    tell!("Backup {name} in {}: {files} files, {bytes}, of which {written} are new.", target.directory.display());
    for name in restarted {
        tell!("The continuous copy {name} was on the same disk. The node starts it again.");
    }
    prune_failure.iter().for_each(|why| say::error(why));
    if evicted_bytes > 0 {
        tell!("It does not contain {} of evicted images, which are in the continuous copies.", Size(evicted_bytes));
    }
    if pruned > 0 {
        tell!("Deleted {pruned} older backups.");
    }
    match &secrets.key_file {
        Some(key_file) => {
            tell!("Restoring it needs the key file {}, which it does not contain.", key_file.path().display())
        }
        None if !encrypted => tell!("It is not encrypted and contains the node's keys: restrict access to it."),
        None => {}
    }
    verdict
}
