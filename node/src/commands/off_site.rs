//! `tessera off-site`, and `tessera restore --sheet`.

use std::io::Read;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use indicatif::HumanBytes;
use tessera_api::off_site::OffSiteStatus;
use tessera_base::config::{Config, OffSiteConfig};
use tessera_base::home::{Home, write_new};
use tessera_base::say;
use tessera_base::say::{say, tell};
use tessera_base::time::rfc3339;
use tessera_member::backup::journal;
use tessera_member::backup::repository::{Damaged, Repository};
use tessera_member::backup::restore::Backup;
use tessera_member::off_site;
use tessera_member::off_site::sheet::{Location, Sheet};
use tessera_site::message;
use tessera_site::text::Message;

use super::backup;
use crate::cli::{self, NamedCopy, OffSite};

const SHEET_BYTES_MAX: u64 = 64 * 1024;

pub async fn run(command: OffSite) -> anyhow::Result<()> {
    match command {
        OffSite::Status(listing) => {
            let copies = super::call(&listing.dir, tessera_api::status::status()).await?.off_site;
            if listing.json {
                return super::json(&copies);
            }
            if copies.is_empty() {
                tell!("There is no off-site copy. Add an [[off_site]] section to the configuration.");
            }
            copies.iter().for_each(show);
        }
        OffSite::Sheet { copy, out } => write_sheet(&copy, out.as_deref())?,
        OffSite::Check(copy) => {
            let (home, _, copy) = choose(&copy)?;
            off_site::request_check(&home, &copy.name)?;
            tell!("The node reads {} back in the background. `tessera off-site status` shows the result.", copy.name);
        }
        OffSite::Release { copy, snapshot } => {
            let (home, _, copy) = choose(&copy)?;
            off_site::release(&home, &copy.name, &snapshot)?;
            tell!("Released {snapshot}. It will be deleted like any other old snapshot.");
        }
    }
    Ok(())
}

pub fn summary(copy: &OffSiteStatus) -> Message {
    let state = match (copy.copied_at, copy.unprotected_seconds) {
        (None, _) if copy.failure.is_some() => "unavailable; do not rely on it".into(),
        (_, 0) if copy.failure.is_some() => "failing; it had every image at its last success".into(),
        (None, _) => message!("not yet complete, {} to upload", HumanBytes(copy.pending_bytes)),
        (_, 0) => "every image is protected".into(),
        (_, seconds) => message!("the oldest unprotected image is {seconds} s old"),
    };
    let has_gaps = copy.missing_packs + copy.damaged_chunks > 0;
    message!(
        "{:<20} {state}{}",
        Message::verbatim(&copy.name),
        if has_gaps { ", except for damaged or missing data" } else { "" }
    )
}

fn show(copy: &OffSiteStatus) {
    let time = |seconds: Option<u64>| seconds.map_or("never".into(), |it| rfc3339(it * 1000));
    tell!("{}", summary(copy));
    tell!("  location   {} {}", copy.kind, copy.location);
    tell!("  complete   {}, {}", time(copy.copied_at), HumanBytes(copy.stored_bytes));
    tell!("  read back  {}, {} damaged chunks remain", time(copy.checked_at), copy.damaged_chunks);
    copy.preserved.iter().for_each(|snapshot| tell!("  preserved  {snapshot}"));
    copy.failure.iter().for_each(|why| tell!("  failed     {why}"));
}

fn choose(copy: &NamedCopy) -> anyhow::Result<(Home, Config, OffSiteConfig)> {
    let home = Home::new(&copy.dir.dir);
    let config = Config::read(&home.config())?;
    home.check_owner()?;
    ensure!(!config.off_site.is_empty(), "there is no off-site copy: add an [[off_site]] section to the configuration");
    let mut named = config.off_site.iter().filter(|it| copy.name.as_ref().is_none_or(|name| *name == it.name));
    let (Some(chosen), None) = (named.next().cloned(), named.next()) else {
        let names: Vec<&str> = config.off_site.iter().map(|it| it.name.as_str()).collect();
        bail!(message!("choose a copy with --name: {}", names.join(", ")));
    };
    Ok((home, config, chosen))
}

fn write_sheet(copy: &NamedCopy, out: Option<&Path>) -> anyhow::Result<()> {
    let (home, config, copy) = choose(copy)?;
    let sheet = Sheet::of(&home, &home.load_secrets()?.site, &copy)?;
    let text = sheet.text(&config.name, &config.default_site().legal_name)?;
    match out {
        None => say::lines(&text),
        Some(out) => {
            // It is printed from Windows, whose older editors need both.
            write_new(out, format!("\u{feff}{}", text.replace('\n', "\r\n")).as_bytes(), 0o600)?;
            tell!("Wrote {}. Print it, lock it away outside the server room, and delete the file.", out.display());
        }
    }
    sheet.record_printed(&home)
}

fn read_sheet(path: &Path, options: &cli::Restore) -> anyhow::Result<Sheet> {
    let (mut bytes, failed) = (Vec::new(), || message!("cannot read the recovery sheet {}", path.display()));
    std::fs::File::open(path).and_then(|it| it.take(SHEET_BYTES_MAX).read_to_end(&mut bytes)).with_context(failed)?;
    let text = tessera_table::decode_text(&bytes).ok().context("save it as plain text").with_context(failed)?;
    let mut sheet = Sheet::parse(&text).with_context(failed)?;
    if let Some(file) = &options.off_site.secret_key_file {
        let Location::S3(bucket) = &mut sheet.location else { bail!("--secret-key-file is only for a copy in S3") };
        bucket.secret_key = off_site::read_secret_key(file)?;
        options.off_site.access_key_id.iter().for_each(|id| bucket.access_key_id.clone_from(id));
    }
    Ok(sheet)
}

/// Blocks.
pub fn restore(sheet: &Path, options: &cli::Restore) -> anyhow::Result<()> {
    let mut sheet = read_sheet(sheet, options)?;
    let printed = options.from.clone().map(|it| std::mem::replace(&mut sheet.location, Location::Directory(it)));
    let repository = &sheet.open(options.off_site.ca_file.as_deref(), options.off_site.approval.as_deref())?;
    if options.list {
        return list(repository);
    }
    let name = backup::find(repository, options.backup.as_deref())?;
    let manifest = repository.read_manifest(&name).context("cannot read the snapshot; choose another with --backup")?;
    let (node, time) = (&manifest.node_name, rfc3339(manifest.created_ms));
    tell!("Snapshot {name} of {node}, taken at {time}: {}", HumanBytes(manifest.bytes()));
    manifest.preserved.iter().for_each(|it| tell!("The snapshot {it} may hold data that this one lacks."));
    let snapshot = repository.expand(&manifest, options.verify, |error| {
        if !(options.skip_damaged_images && error.is::<Damaged>()) {
            return Err(error);
        }
        say::error(&format!("skipped: {error}. `tessera status` will name the affected studies"));
        Ok(())
    })?;
    let flawed = manifest.missing.iter().chain(manifest.flaws.keys());
    let flawed =
        flawed.map(|pack| format!("image pack {pack} was damaged or absent on the node when it was to be copied"));
    let backup = Backup { repository, snapshot, progress: backup::progress() };
    if options.verify {
        let damage: Vec<String> = flawed.chain(journal::download(repository, None)?).chain(backup.verify()?).collect();
        drop(backup);
        damage.iter().for_each(|it| say::error(it));
        ensure!(damage.is_empty(), "the copy is damaged. If the node still works, run `tessera off-site check` there");
        tell!("Every file matches its checksum.");
        return Ok(());
    }
    flawed.for_each(|it| say::error(&it));
    if options.drill {
        ensure!(
            manifest.missing.is_empty(),
            message!("the drill failed: this copy lacks {} image packs", manifest.missing.len())
        );
        if let packs @ 1.. = off_site::sample_evicted(repository, &manifest)? {
            tell!("Read a sample of {packs} evicted image packs. Only --verify reads them all.");
        }
        return backup::practise(backup, options);
    }
    backup::restore_into(backup, options)?;
    let home = Home::new(&options.dir.dir);
    off_site::record_restore(&home, &sheet.name, &name)?;
    sheet.location = printed.unwrap_or(sheet.location);
    if options.off_site.secret_key_file.is_none() {
        sheet.record_printed(&home)?;
    }
    restore_credentials(&home, &sheet).unwrap_or_else(|error| say::error(&say::whole(&error)));
    if let Some(directory) = &options.from {
        tell!(
            "If the copy has moved, set directory = {:?} for {} in {}.",
            std::path::absolute(directory)?,
            sheet.name,
            home.config().display()
        );
    }
    if manifest.had_key_file {
        tell!("No key file protects the restored keys. Before you start the node, run `tessera protect-keys` again.");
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

fn list(repository: &Repository) -> anyhow::Result<()> {
    for name in repository.snapshots()? {
        match repository.read_manifest(&name) {
            Ok(it) => say!("{name}  {}  {}", it.node_name, HumanBytes(it.bytes())),
            Err(error) => say!("{name}  {}", say::whole(&error)),
        }
    }
    Ok(())
}
