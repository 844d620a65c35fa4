//! `tessera off-site`, and reading a recovery sheet.

use std::io::Read;
use std::path::Path;

use anyhow::{Context, bail, ensure};
use tessera_api::off_site::OffSiteStatus;
use tessera_base::config::{Config, OffSiteConfig};
use tessera_base::home::{Home, write_new};
use tessera_base::say;
use tessera_base::say::tell;
use tessera_base::time::rfc3339;
use tessera_member::off_site;
use tessera_member::off_site::sheet::{Location, Sheet};
use tessera_site::message;
use tessera_site::text::Message;

use crate::cli::{self, NamedCopy, OffSite};
use crate::locale::{Size, term_of};

const SHEET_BYTES_MAX: u64 = 64 * 1024;

pub async fn run(command: OffSite) -> anyhow::Result<()> {
    match command {
        OffSite::Setup(options) => super::backup_setup::run(&options)?,
        OffSite::Status(listing) => {
            let copies = super::call(&listing.dir, tessera_api::status::status()).await?.off_site;
            if listing.json {
                return super::json(&copies);
            }
            if copies.is_empty() {
                tell!("There is no continuous copy. Add an [[off_site]] section to the configuration.");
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
        (None, _) => message!("not yet complete, {} to upload", Size(copy.pending_bytes)),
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
    tell!("  location   {} {}", term_of("copy", &copy.kind), copy.location);
    // The node forgets how far a copy reached when it vanishes.
    let has_vanished = copy.copied_at.is_none() && copy.failure.is_some() && copy.stored_bytes > 0;
    let complete = if has_vanished { "unknown".to_owned() } else { time(copy.copied_at) };
    tell!("  complete   {complete}, {}", Size(copy.stored_bytes));
    tell!("  read back  {}, {} damaged chunks remain", time(copy.checked_at), copy.damaged_chunks);
    copy.preserved.iter().for_each(|snapshot| tell!("  preserved  {snapshot}"));
    copy.failure.iter().for_each(|why| tell!("  failed     {}", Message::from_stored(why)));
}

fn choose(copy: &NamedCopy) -> anyhow::Result<(Home, Config, OffSiteConfig)> {
    let home = Home::new(&copy.dir.dir);
    let config = Config::read(&home.config())?;
    home.check_owner()?;
    ensure!(
        !config.off_site.is_empty(),
        "there is no continuous copy: add an [[off_site]] section to the configuration"
    );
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

pub(super) fn read_sheet(path: &Path, options: &cli::FromSheet) -> anyhow::Result<Sheet> {
    let (mut bytes, failed) = (Vec::new(), || message!("cannot read the recovery sheet {}", path.display()));
    std::fs::File::open(path).and_then(|it| it.take(SHEET_BYTES_MAX).read_to_end(&mut bytes)).with_context(failed)?;
    let text = tessera_table::decode_text(&bytes).ok().context("save it as plain text").with_context(failed)?;
    let mut sheet = Sheet::parse(&text).with_context(failed)?;
    if let Some(file) = &options.secret_key_file {
        let Location::S3(bucket) = &mut sheet.location else { bail!("--secret-key-file is only for a copy in S3") };
        bucket.secret_key = off_site::read_secret_key(file)?;
        options.access_key_id.iter().for_each(|id| bucket.access_key_id.clone_from(id));
    }
    Ok(sheet)
}
