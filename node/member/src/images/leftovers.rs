//! Keeps the images that only a source with older records has. The node imports them as it does an old machine's.
//!
//! Each folder in `leftovers/` has the layout of a node's directory.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use tessera_base::home::{Home, remove_if_there, replace};
use tessera_storage::pixels::{Restoring, SiteKey};

use super::download;
use super::listing::Listing;
use crate::backup::manifest::SHELF_PACKS;
use crate::backup::repository::{Repository, names_in, unless_damaged};
use crate::backup::target;
use crate::databases::open_archive;

const FOLDER: &str = "leftovers";
/// Where a standby keeps the packs that its primary has lost without deleting them.
const KEPT: &str = "standby/kept";
/// The packs in which a restore wrote zeros for damaged chunks, in JSON.
const FLAWED: &str = "flawed-packs.json";

fn folders_in(directory: &Path) -> Vec<PathBuf> {
    names_in(directory).unwrap_or_default().into_iter().map(|name| directory.join(name)).collect()
}

/// The folders that the node has yet to import.
pub fn leftovers(home: &Home) -> Vec<PathBuf> {
    folders_in(&home.root().join(FOLDER))
}

pub fn remove_leftovers(folder: &Path) -> anyhow::Result<()> {
    target::remove(folder)
}

pub(crate) fn kept(home: &Home) -> Vec<PathBuf> {
    folders_in(&home.root().join(KEPT))
}

/// A new folder for [`kept`] packs.
pub(super) fn keeping(home: &Home) -> Home {
    Home::new(home.root().join(KEPT).join(tessera_base::time::now_ms().to_string()))
}

/// At a promotion, the node gets what its standby has kept.
pub(crate) fn hand_over_kept(home: &Home) -> anyhow::Result<()> {
    for folder in kept(home) {
        target::rename(&folder, &home.root().join(FOLDER).join(folder.file_name().unwrap_or_default()))?;
    }
    Ok(())
}

/// How much of each pack the restored records name.
pub(crate) struct Indexed(BTreeMap<u64, u64>);

impl Indexed {
    /// The databases must be complete and closed.
    pub fn read(home: &Home) -> anyhow::Result<Self> {
        let secrets = home.load_secrets()?;
        let engine = open_archive(home, &secrets.site)?;
        let store = Restoring::open(&home.pixels(), SiteKey::new(*secrets.site), &engine)?;
        Ok(Self(store.indexed()?.into_iter().map(|(pack, indexed)| (pack, indexed.bytes)).collect()))
    }

    /// An older pack that the records do not name was compacted.
    fn is_exceeded_by(&self, pack: u64, bytes: u64) -> bool {
        match self.0.get(&pack) {
            Some(indexed) => bytes > *indexed,
            None => Some(&pack) > self.0.keys().next_back(),
        }
    }

    /// Only the newest packs grow.
    fn first_open_shelf(&self) -> u64 {
        self.0.keys().next_back().map_or(0, |pack| (pack / SHELF_PACKS).saturating_sub(1))
    }
}

/// Downloads the packs that reach beyond the restored records. Returns whether there are any. Blocks.
pub(crate) fn collect(
    home: &Home,
    indexed: &Indexed,
    repository: &Repository,
    listing: &Listing,
) -> anyhow::Result<bool> {
    let name = blake3::hash(repository.root().as_os_str().as_encoded_bytes()).to_hex();
    let folder = Home::new(home.root().join(FOLDER).join(&name[..16]));
    let mut has_any = false;
    for number in listing.0.keys().filter(|number| **number >= indexed.first_open_shelf()) {
        let shelf = unless_damaged(listing.shelf(Some(repository), *number))?.flatten().unwrap_or_default();
        for (pack, entry) in shelf.iter().filter(|(pack, entry)| indexed.is_exceeded_by(**pack, entry.bytes)) {
            has_any = true;
            // The import skips and counts what is damaged.
            unless_damaged(download::fetch((repository, &folder), (*pack, entry), Some(&mut Vec::new()), &|| false))?;
        }
    }
    Ok(has_any)
}

pub(super) fn record_flawed(home: &Home, packs: &BTreeSet<u64>) -> anyhow::Result<()> {
    if packs.is_empty() {
        return Ok(());
    }
    let all = packs | &flawed(home);
    Ok(replace(&home.root().join(FLAWED), &serde_json::to_vec(&all)?, 0o600)?)
}

/// The packs that another source may heal.
pub(crate) fn flawed(home: &Home) -> BTreeSet<u64> {
    let json = fs::read(home.root().join(FLAWED)).unwrap_or_default();
    serde_json::from_slice(&json).unwrap_or_default()
}

pub(crate) fn forget_flawed(home: &Home) -> anyhow::Result<()> {
    Ok(remove_if_there(&home.root().join(FLAWED))?)
}
