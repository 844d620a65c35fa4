//! `tessera restore`, and what it says about backups and continuous copies alike.

mod backup;
mod copy;
mod recover;

use std::path::PathBuf;
use std::time::Instant;

use anyhow::{bail, ensure};
use tessera_base::internal::spawn_blocking;
use tessera_base::say;
use tessera_base::say::tell;
use tessera_base::time::beijing;
use tessera_member::backup::drill::Drilled;
use tessera_member::backup::manifest::Manifest;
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

fn scratch(options: &cli::Restore) -> PathBuf {
    options.scratch.clone().unwrap_or_else(std::env::temp_dir)
}

fn warn(text: &Message) {
    say::error(&say::localised(text));
}

fn flaws(manifest: &Manifest) -> Vec<Message> {
    let packs = manifest.missing.iter().chain(manifest.flaws.keys());
    packs.map(|pack| message!("image pack {pack} was damaged or absent on the node when it was to be copied")).collect()
}

fn tell_reach(until_ms: u64) {
    tell!("The records are complete until {}.", beijing(until_ms));
}

/// Whether the command restores, and does not only list or check.
fn restores(options: &cli::Restore) -> bool {
    !(options.list || options.verify || options.drill)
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
        tell!("{} evicted objects are in the continuous copies, and were not read.", drilled.evicted_objects);
    }
    Ok(())
}
