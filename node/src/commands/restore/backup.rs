//! `tessera restore --from`: a directory of backups.

use std::time::Instant;

use anyhow::{Context, ensure};
use tessera_base::say;
use tessera_base::say::{say, tell};
use tessera_base::time::beijing;
use tessera_member::backup::repository::Repository;
use tessera_member::backup::restore::Backup;
use tessera_member::backup::{self, drill, report};
use tessera_member::internal::backup_source;
use tessera_site::message;
use tessera_site::text::Message;

use super::{find, recover, report_drill, restores, scratch};
use crate::cli;
use crate::commands::backup::progress;
use crate::commands::upgrade;
use crate::locale::{Size, term};

pub(super) fn run(options: &cli::Restore) -> anyhow::Result<()> {
    let directory = options.from.as_ref().context("add --from or --sheet")?;
    let source = backup_source(directory, options.passphrase_file.as_deref())?;
    let repository = &*source.repository;
    if options.list {
        return list(repository);
    }
    let name = find(repository, options.backup.as_deref())?;
    if restores(options) && options.backup.is_none() {
        return recover::run(&source, None, options);
    }
    let snapshot = repository.read_snapshot(&name).context("the backup is damaged; choose another with --backup")?;
    let (node, time) = (&snapshot.node_name, beijing(snapshot.created_ms));
    tell!("Backup {name} of {node}, taken at {time}: {}", Size(snapshot.bytes()));
    if restores(options) {
        return recover::run(&source, Some(&name), options);
    }
    let backup = Backup { repository, snapshot, progress: progress() };
    if options.verify { verify(backup) } else { practise(backup, options) }
}

fn list(repository: &Repository) -> anyhow::Result<()> {
    for name in repository.snapshots()? {
        match repository.read_snapshot(&name) {
            Ok(it) => {
                let line = message!("{name}  {}  {} files, {}", it.node_name, it.files.len(), Size(it.bytes()));
                say!("{}  {}", say::localised(&line), beijing(it.created_ms));
            }
            Err(error) => say!("{name}  {}", say::localised(&say::coded(&error))),
        }
    }
    Ok(())
}

fn verify(backup: Backup) -> anyhow::Result<()> {
    let damaged = backup.verify()?;
    let lacking = report::incompleteness(backup.repository, &backup.snapshot);
    drop(backup);
    damaged.iter().for_each(|damage| say::error(damage));
    ensure!(
        damaged.is_empty(),
        message!(
            "{} files of the backup are damaged. If the node still works, delete them and back up again",
            damaged.len()
        )
    );
    let lacking = lacking?;
    ensure!(
        lacking.is_empty(),
        message!("{}. --drill names the studies", Message::join(lacking.iter().map(|it| term(it)), "; "))
    );
    tell!("Every file matches its checksum.");
    Ok(())
}

fn practise(backup: Backup, options: &cli::Restore) -> anyhow::Result<()> {
    let (began, taken_ms) = (Instant::now(), backup.snapshot.created_ms);
    if options.upgrade {
        let opened = report::incompleteness(backup.repository, &backup.snapshot).and_then(|lacking| {
            ensure!(lacking.is_empty(), lacking.join("; "));
            backup::upgrade::run(backup, &scratch(options), upgrade::open_services)
        });
        return upgrade::report(opened, began, taken_ms, options);
    }
    let drilled = drill::run(&backup, &scratch(options))?;
    drop(backup);
    report_drill(&drilled, began)
}
