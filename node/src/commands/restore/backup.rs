//! `tessera restore --from`: an ordinary backup, or a newer continuous copy that it names.

use std::cmp::Reverse;
use std::time::Instant;

use anyhow::{Context, ensure};
use tessera_base::home::Home;
use tessera_base::say;
use tessera_base::say::{say, tell};
use tessera_base::time::beijing;
use tessera_member::backup::repository::{Damaged, Passphrase, Repository};
use tessera_member::backup::restore::{Backup, LARGE_BYTES, Restored};
use tessera_member::backup::{self, drill, report, schedule};
use tessera_member::restoration::{self, Copies, Packs, Restoration, Source};
use tessera_site::message;
use tessera_site::text::Message;

use super::{copy, find, looks_for_newer, report_drill, report_restore, scratch, unfinished, warn};
use crate::cli;
use crate::commands::backup::progress;
use crate::commands::upgrade;
use crate::locale::{Size, term};

pub(super) fn run(options: &cli::Restore) -> anyhow::Result<()> {
    let passphrase = options.passphrase_file.as_deref().map(Passphrase::read).transpose()?;
    let repository = &Repository::open(options.from.as_ref().context("add --from or --sheet")?, passphrase.as_ref())?;
    if options.list {
        return list(repository);
    }
    let name = find(repository, options.backup.as_deref())?;
    let snapshot = repository.read_snapshot(&name).context("the backup is damaged; choose another with --backup")?;
    let (node, time) = (&snapshot.node_name, beijing(snapshot.created_ms));
    tell!("Backup {name} of {node}, taken at {time}: {}", Size(snapshot.bytes()));
    let (backup, home) = (Backup { repository, snapshot, progress: progress() }, Home::new(&options.dir.dir));
    match (options.verify, options.drill) {
        (true, _) => verify(backup),
        (_, true) => practise(backup, options),
        _ => restore(&backup, &name, &home, options).map_err(|error| unfinished(&home, error)),
    }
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

fn restore(backup: &Backup, name: &str, home: &Home, options: &cli::Restore) -> anyhow::Result<()> {
    let (taken_ms, lacking) = (backup.snapshot.created_ms, report::incompleteness(backup.repository, &backup.snapshot));
    let mut copies = if looks_for_newer(options) { Copies::named_in(backup, home)? } else { Copies::default() };
    let newer = newer_than(taken_ms, &mut copies);
    copies.failures.iter().for_each(warn);
    let mut is_complete = lacking.as_ref().is_ok_and(Vec::is_empty);
    if let Some(mut restoration) = replay(backup, &newer, home)? {
        restoration.merge_backups(backup.repository, copies.key_file)?;
        copy::finish(restoration, &backup.progress, home, options)?;
    } else {
        if !copies.failures.is_empty() || !newer.is_empty() {
            warn(&message!(
                "This loses the records and images that only this node has stored since {}. If a continuous copy \
                 can be made available, do that and restore again before you start the node.",
                beijing(taken_ms)
            ));
        }
        lacking.iter().flatten().for_each(|what| say::error(&say::localised(&term(what))));
        is_complete &= unpack(backup, name, &copies.reachable, home, options)?;
    }
    schedule::record_restored(home, backup.repository.root(), taken_ms, is_complete);
    Ok(())
}

/// The copies that reach beyond this time, newest first. One that cannot say counts as failed.
fn newer_than(taken_ms: u64, copies: &mut Copies) -> Vec<Source> {
    let mut reaches = Vec::new();
    copies.reachable.retain(|copy| {
        let reach = copy.reach().inspect_err(|error| copies.failures.push(restoration::unusable(&copy.name, error)));
        reach.map(|it| reaches.push((it, copy.clone()))).is_ok()
    });
    for (reach, copy) in reaches.iter().filter(|(reach, _)| reach.until_ms <= taken_ms) {
        say!("{}", say::localised(&restoration::passed_over(&copy.name, reach.until_ms)));
    }
    reaches.retain(|(reach, _)| reach.until_ms > taken_ms);
    // Among those that have the last change, the configuration's order decides.
    let changed_ms = reaches.iter().map(|(reach, _)| reach.changed_ms).max().unwrap_or(0);
    reaches.sort_by_key(|(reach, _)| Reverse(reach.until_ms.min(changed_ms)));
    reaches.into_iter().map(|(_, copy)| copy).collect()
}

/// `None` if no copy's records reach beyond the backup.
fn replay(backup: &Backup, newer: &[Source], home: &Home) -> anyhow::Result<Option<Restoration>> {
    let (Some((first, others)), taken_ms) = (newer.split_first(), backup.snapshot.created_ms) else { return Ok(None) };
    tell!("The continuous copy {} is newer, and is restored instead. --only keeps to the backup.", first.name);
    let mut restoration = Restoration::claim(home)?.patient(backup.progress.clone());
    match restoration.complete(first, others) {
        Err(error) if error.is::<Damaged>() => {
            warn(&restoration::unusable(&first.name, &error));
            return Ok(None);
        }
        completed => completed?,
    }
    if let Some(position) = restoration.position().filter(|it| it.time_ms <= taken_ms) {
        position.gap.iter().for_each(|gap| warn(&gap.message()));
        tell!("The backup reaches further, so it is restored after all.");
        return Ok(None);
    }
    let bytes = backup.snapshot.files.iter().filter(|it| it.is_pack()).map(|it| it.bytes()).sum();
    let place = backup.repository.root().display().to_string();
    restoration
        .manifest()
        .and_then(|(_, it)| restoration::fewer_images(it, &place, taken_ms, bytes))
        .iter()
        .for_each(warn);
    Ok(Some(restoration))
}

/// Returns whether nothing was skipped.
fn unpack(backup: &Backup, name: &str, copies: &[Source], home: &Home, options: &cli::Restore) -> anyhow::Result<bool> {
    let packs = match options.serve_first {
        true => Packs::Leave { name, passphrase_file: options.passphrase_file.as_deref() },
        false => Packs::Copy { skips_damage: options.skip_damaged_images },
    };
    if !options.serve_first && backup.snapshot.bytes() >= LARGE_BYTES {
        copy::suggest_serving_first(options);
    }
    let Restored { has_lost_seat, skipped } = restoration::restore_backup(backup, home, packs, copies)?;
    backup.progress.finish_and_clear();
    report_restore(home, &skipped, options.serve_first.then_some(backup.repository))?;
    if has_lost_seat {
        tell!("This core node starts as a member. If the core still certifies, run `tessera promote` for it.");
        tell!("Otherwise recover the core, beginning with `tessera recovery survey` on each restored core node.");
    }
    Ok(skipped.is_empty())
}
