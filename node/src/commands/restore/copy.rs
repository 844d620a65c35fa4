//! `tessera restore --sheet`: a continuous copy.

use std::path::Path;
use std::time::Instant;

use anyhow::{Context, bail, ensure};
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::say;
use tessera_base::say::{say, tell};
use tessera_base::time::beijing;
use tessera_member::backup::journal;
use tessera_member::backup::manifest::Manifest;
use tessera_member::backup::repository::{CONTINUOUS, Repository};
use tessera_member::backup::restore::Backup;
use tessera_member::backup::source::resolve;
use tessera_member::internal::newest_intact;
use tessera_member::off_site;
use tessera_member::off_site::sheet::{Location, Sheet};
use tessera_member::restoration::Source;
use tessera_member::restoration::drill::Drill;
use tessera_site::message;
use tessera_site::text::Message;

use super::{find, flaws, recover, report_drill, restores, scratch, tell_reach, warn};
use crate::cli;
use crate::commands::backup::progress;
use crate::commands::off_site::read_sheet;
use crate::commands::upgrade;
use crate::locale::Size;

const NEWEST_LISTED: usize = 10;

pub(super) fn run(sheet: &Path, options: &cli::Restore) -> anyhow::Result<()> {
    let mut sheet = read_sheet(sheet, &options.off_site)?;
    let source = &open(&mut sheet, options)?;
    if options.list {
        return list(&source.repository, options.all);
    }
    let name = find(&source.repository, options.backup.as_deref())?;
    let name = if restores(options) && options.backup.is_none() { newest_intact(source)? } else { name };
    let read = source.repository.read_restorable(&name);
    let (manifest, _) = read.context("cannot read the snapshot; choose another with --backup")?;
    if !restores(options) || options.backup.is_some() {
        let node = &manifest.node_name;
        let time = beijing(manifest.created_ms);
        tell!("Snapshot {name} of {node}, taken at {time}: {}", Size(manifest.bytes()));
    }
    manifest.preserved.iter().for_each(|it| tell!("The snapshot {it} may hold data that this one lacks."));
    let (chosen, home) = (options.backup.is_some().then_some(name.as_str()), &Home::new(&options.dir.dir));
    if options.verify {
        return verify(source, &name, &manifest);
    }
    if options.drill {
        return practise(source, chosen, &manifest, options);
    }
    recover::run(source, chosen, options)?;
    if options.off_site.secret_key_file.is_none() {
        sheet.record_printed(home)?;
    } else {
        tell!("Put the new S3 credentials into the configuration before you start the node.");
    }
    restore_credentials(home, &sheet).unwrap_or_else(|error| say::error(&say::localised(&say::coded(&error))));
    Ok(())
}

fn open(sheet: &mut Sheet, options: &cli::Restore) -> anyhow::Result<Source> {
    let from = options.from.as_ref().map(std::path::absolute).transpose()?;
    // A backup directory may hold its continuous copy in a folder. Otherwise it only names the backups.
    let from = from.and_then(|directory| match Repository::exists(&directory) {
        true => Some(directory.join(CONTINUOUS)).filter(|inner| inner.is_dir()),
        false => Some(directory),
    });
    let printed = from.clone().map(|it| std::mem::replace(&mut sheet.location, Location::Directory(it)));
    let repository = sheet.open(options.off_site.ca_file.as_deref(), options.off_site.approval.as_deref())?;
    let mut source = Source::new(&sheet.name, repository);
    if let Some((printed, from)) = printed.zip(from) {
        let is_in_place = matches!(&printed, Location::Directory(it) if resolve(it).ok() == resolve(&from).ok());
        (sheet.location, source.moved_to) = (printed, (!is_in_place).then_some(from));
    }
    Ok(source)
}

/// The newest snapshots, and the last of each hour before them.
fn overview(names: &[String]) -> Vec<&String> {
    fn hour(name: &str) -> Option<&str> {
        name.split_once('-')?.1.get(.."YYYYMMDDThh".len())
    }
    let (older, newest) = names.split_at(names.len().saturating_sub(NEWEST_LISTED));
    older.chunk_by(|one, other| hour(one) == hour(other)).filter_map(<[String]>::last).chain(newest).collect()
}

fn list(repository: &Repository, shows_all: bool) -> anyhow::Result<()> {
    let names = repository.snapshots()?;
    let shown = if shows_all { names.iter().collect() } else { overview(&names) };
    for name in &shown {
        match repository.read_restorable(name) {
            Ok((it, _)) => say!("{name}  {}  {}  {}", it.node_name, Size(it.bytes()), beijing(it.created_ms)),
            Err(error) => say!("{name}  {}", say::localised(&say::coded(&error))),
        }
    }
    if let more @ 1.. = names.len() - shown.len() {
        warn(&message!("Add --all to list {more} more snapshots."));
    }
    Ok(())
}

fn verify(source: &Source, name: &str, manifest: &Manifest) -> anyhow::Result<()> {
    let (repository, mut faults) = (&*source.repository, flaws(manifest));
    // The node would thin the snapshot during a long check. It fails on read-only media.
    drop(off_site::hold(repository, name));
    if let Some((until_ms, gap)) = source.verify_log(name)? {
        tell_reach(until_ms);
        faults.extend(gap.map(|it| it.message()));
    }
    faults.iter().for_each(warn);
    let backup = Backup { repository, snapshot: repository.expand(manifest, true, Err)?, progress: progress() };
    let damage = [journal::download(repository, None)?, backup.verify()?].concat();
    drop(backup);
    damage.iter().for_each(|it| say::error(it));
    ensure!(faults.is_empty() && damage.is_empty(), damaged());
    tell!("Every file matches its checksum.");
    Ok(())
}

fn damaged() -> Message {
    "the copy is damaged. If the node still works, run `tessera off-site check` there".into()
}

fn practise(source: &Source, chosen: Option<&str>, manifest: &Manifest, options: &cli::Restore) -> anyhow::Result<()> {
    flaws(manifest).iter().for_each(warn);
    ensure!(
        manifest.missing.is_empty(),
        message!("the drill failed: this copy lacks {} image packs", manifest.missing.len())
    );
    if let packs @ 1.. = off_site::sample_evicted(&source.repository, manifest)? {
        tell!("Read a sample of {packs} evicted image packs. Only --verify reads them all.");
    }
    let began = Instant::now();
    let drill = Drill::begin(source, chosen, &scratch(options), progress())?;
    let position = drill.position;
    if let Some(gap) = position.gap {
        warn(&gap.message());
        bail!(damaged());
    }
    if options.upgrade {
        return upgrade::report(drill.upgrade(upgrade::open_services), began, position.time_ms, options);
    }
    let (drilled, missing) = drill.read_back()?;
    report_drill(&drilled, began)?;
    tell_reach(position.time_ms);
    if missing > 0 {
        tell!("The records name {missing} objects that have not reached the copy. See `tessera off-site status`.");
    }
    Ok(())
}

/// The file with the S3 secret key may have been lost with the machine, and the sheet shows it only as a code.
fn restore_credentials(home: &Home, sheet: &Sheet) -> anyhow::Result<()> {
    let Location::S3(bucket) = &sheet.location else { return Ok(()) };
    let copy = Config::read(&home.config())?.off_site.into_iter().find(|copy| copy.name == sheet.name);
    if copy.and_then(|it| it.secret_key_file).is_some_and(|file| !home.root().join(file).exists()) {
        let file = format!("{}.secret", sheet.name);
        tessera_base::home::replace(&home.root().join(&file), bucket.secret_key.as_bytes(), 0o600)?;
        tell!("The S3 secret key file is missing here. Set secret_key_file = \"{file}\" in the configuration.");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use tessera_member::backup::manifest::{name, serial};

    use super::*;

    #[test]
    fn a_snapshot_a_second_is_listed_by_the_hour() {
        let names = Vec::from_iter((0..7300).map(|second| name(second, u64::from(second) * 1000, true)));
        let shown = Vec::from_iter(overview(&names).into_iter().filter_map(|name| serial(name)));
        assert_eq!(shown, Vec::from_iter([3599, 7199].into_iter().chain(7289..7300)));
        assert_eq!(overview(&names[..3]).len(), 3);
    }
}
