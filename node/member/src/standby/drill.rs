//! A standby's drill: opens a checkpoint as a start would, and reads it. No worker, listener or peer network starts.

use std::fs;

use anyhow::ensure;
use rand::seq::IndexedRandom;
use tessera_api::standby::StandbyDrill;
use tessera_base::home::{Home, replace};
use tessera_site::message;
use tessera_site::text::Message;
use tessera_storage::engine::Engine;
use tessera_storage::pixels::{Salvage, SiteKey};

use super::folder::{DRILL_RESULT, Folder};
use crate::backup::manifest::pack_path;
use crate::backup::source::PACKS;
use crate::backup::{target, upgrade};
use crate::founding::installed;
use crate::member::Member;
use crate::restoration::Restoration;

const SAMPLED_PACKS: usize = 64;
const SAMPLED_OBJECTS: usize = 8;

pub fn last(folder: &Folder) -> Option<StandbyDrill> {
    folder.read::<(u64, Option<StandbyDrill>)>(DRILL_RESULT).ok()?.1
}

/// The databases' tables are hard links, so it takes little time and space.
pub(super) fn write_checkpoint(folder: &Folder, restoration: &mut Restoration) -> anyhow::Result<()> {
    let (home, to) = (&folder.home, folder.checkpoint());
    let files = Vec::from_iter(restoration.manifest().iter().flat_map(|it| it.1.files.keys().cloned()));
    let (engines, federation) = (restoration.engines()?, installed(home)?.1.federation_id());
    target::remove(to.root())?;
    // The marker keeps anybody from starting what a killed drill leaves behind.
    replace(&to.restoring(), b"", 0o600)?;
    let databases = Vec::from_iter(files.iter().filter_map(|path| path.strip_suffix("CURRENT")));
    for path in files.iter().filter(|path| !databases.iter().any(|it| path.starts_with(it))) {
        replace(&to.root().join(path), &fs::read(home.root().join(path))?, 0o600)?;
    }
    for (engine, path) in engines.into_iter().zip([to.database(), to.ledger(federation)]) {
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        engine.checkpoint(&path)?;
    }
    Ok(())
}

/// Returns what it read. The checkpoint stays open, so this needs a process of its own, with a tokio runtime.
pub fn read(home: &Home, open_services: impl FnOnce(&Member) -> anyhow::Result<()>) -> anyhow::Result<Message> {
    let checkpoint = Folder::of(home).checkpoint();
    crate::restrictions::import(&checkpoint, home.root())?;
    let opened = upgrade::open_and_read(checkpoint, open_services)?;
    let unreadable: u64 = opened.tables.values().map(|it| it.unreadable).sum();
    ensure!(
        unreadable == 0,
        message!("the standby cannot read {unreadable} records: install the primary's release on it")
    );
    Ok(message!(
        "the databases opened in {} s; read {} studies, {} ledger entries and a sample of {} images",
        opened.start.as_secs(),
        opened.studies,
        opened.ledger_entries,
        sample_images(home)?
    ))
}

fn sample_images(home: &Home) -> anyhow::Result<usize> {
    if !home.root().join(PACKS).exists() {
        return Ok(0);
    }
    let (store, mut count) = (Salvage::new(&home.pixels(), SiteKey::new(*home.load_secrets()?.site)), 0);
    let packs = store.packs()?;
    for pack in packs.choose_multiple(&mut rand::rng(), SAMPLED_PACKS) {
        let ((mut objects, damaged), path) = (store.records(*pack)?, home.root().join(pack_path(*pack)));
        objects.retain(|it| it.object_bytes().is_some());
        let sample = Vec::from_iter(objects.choose_multiple(&mut rand::rng(), SAMPLED_OBJECTS));
        // The primary may have compacted the pack meanwhile.
        ensure!(
            (damaged == 0 && sample.iter().all(|it| it.verify().is_ok())) || !path.exists(),
            message!(
                "{} is damaged: if the primary reports no damage, check the standby's disk and set the standby up again",
                path.display()
            )
        );
        count += sample.len();
    }
    Ok(count)
}
