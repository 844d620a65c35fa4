//! `tessera restore`, and what it says about backups and continuous copies alike.

mod backup;
mod copy;

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{bail, ensure};
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::internal::spawn_blocking;
use tessera_base::say;
use tessera_base::say::{say, tell};
use tessera_member::backup::drill::{self, Drilled};
use tessera_member::backup::repository::Repository;
use tessera_site::message;
use tessera_site::text::Message;

use crate::cli;

pub async fn run(options: cli::Restore) -> anyhow::Result<()> {
    spawn_blocking(move || match &options.off_site.sheet {
        Some(sheet) => copy::run(sheet, &options),
        None => backup::run(&options),
    })
    .await?
}

/// The name of the wanted backup, or of the newest.
pub(super) fn find(repository: &Repository, wanted: Option<&str>) -> anyhow::Result<String> {
    let has_number =
        |name: &str, it: &str| name.trim_start_matches('0').starts_with(&format!("{}-", it.trim_start_matches('0')));
    let is_wanted = |name: &String| wanted.is_none_or(|it| name == it || has_number(name, it));
    let Some(name) = repository.snapshots()?.into_iter().rfind(is_wanted) else {
        bail!(message!("{} has no such backup: --list shows the complete ones", repository.root().display()));
    };
    Ok(name)
}

fn looks_for_newer(options: &cli::Restore) -> bool {
    !options.only && options.backup.is_none()
}

fn scratch(options: &cli::Restore) -> PathBuf {
    options.scratch.clone().unwrap_or_else(std::env::temp_dir)
}

fn warn(text: &Message) {
    say::error(&say::localised(text));
}

fn unfinished(home: &Home, error: anyhow::Error) -> anyhow::Error {
    match home.restoring().exists() {
        true => error.context("the restore is not finished; remove the cause and run it again to continue"),
        false if home.config().exists() => error,
        false => error.context("nothing was restored"),
    }
}

fn report_drill(drilled: &Drilled, began: Instant) -> anyhow::Result<()> {
    ensure!(
        drilled.damaged_studies.is_empty(),
        message!(
            "these studies were already damaged when they were backed up; send them to the node again: {}",
            drilled.damaged_studies.join(", ")
        )
    );
    tell!(
        "Drill passed in {:.0} s: restored and read {} studies, {} objects and {} ledger entries.",
        began.elapsed().as_secs_f64(),
        drilled.studies,
        drilled.objects,
        drilled.ledger_entries
    );
    if drilled.evicted_objects > 0 {
        tell!("{} evicted objects are in the off-site copies, and were not read.", drilled.evicted_objects);
    }
    Ok(())
}

/// `images_at` is where the images still are, if they were not copied.
fn report_restore(home: &Home, skipped: &[String], images_at: Option<&Repository>) -> anyhow::Result<()> {
    let shown = home.root().display();
    skipped.iter().for_each(|damage| warn(&message!("skipped: {damage}")));
    if let Some(repository) = images_at {
        tell!(
            "The images are still in {}. The node reads them there and copies them back: keep it connected until \
             `tessera missing-images` shows that none remain.",
            repository.root().display()
        );
    } else if !skipped.is_empty() {
        tell!("Reading all images to find the affected studies. Send these to the node again:");
        drill::read_back(home)?.damaged_studies.iter().for_each(|study| say!("  {study}"));
    }
    if let Ok(config) = Config::read(&home.config()) {
        let sites = Vec::from_iter(config.site.iter().map(|it| it.id.as_str())).join(", ");
        tell!("The backup has these sites: {sites}. Add any later one again, and check its hosting.");
    }
    tell!("Restored and verified {shown}. Make sure that no other copy of this node runs, then start it:");
    say!("  {}", home.start_command());
    tell!("{}", tessera_member::restrictions::AFTER_RESTORE);
    Ok(())
}
