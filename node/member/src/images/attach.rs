//! Compares a restored index with the packs of its snapshot, and leaves in the snapshot those on which they agree.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;

use tessera_base::home::{Home, remove_if_there};
use tessera_storage::pixels::{IndexedPack, Restoring, SiteKey};

use super::listing::Listing;
use super::sources::Origin;
use super::{download, leftovers, mirror};
use crate::backup::manifest::{SHELF_PACKS, Shelf};
use crate::backup::repository::{Repository, unless_damaged};
use crate::databases::open_archive;

struct Attachment<'a> {
    home: &'a Home,
    repository: Option<&'a Repository>,
    store: Restoring<'a>,
    indexed: BTreeMap<u64, IndexedPack>,
    local: BTreeMap<u64, u64>,
    skipped: Vec<String>,
    /// The packs in which it was.
    flawed: BTreeSet<u64>,
}

/// Lets a restored directory start with any or none of its packs. Its databases must be complete and closed. Without
/// a `repository`, it decides by what [`mirror`](super::mirror()) has brought. Returns the damaged chunks that it met. Blocks.
pub fn attach(
    home: &Home,
    origin: Origin,
    listing: &Listing,
    repository: Option<&Repository>,
) -> anyhow::Result<Vec<String>> {
    let secrets = home.load_secrets()?;
    let engine = open_archive(home, &secrets.site)?;
    let store = Restoring::open(&home.pixels(), SiteKey::new(*secrets.site), &engine)?;
    let (indexed, local) = (store.indexed()?, download::local_packs(home)?);
    let mut attachment =
        Attachment { home, repository, store, indexed, local, skipped: Vec::new(), flawed: BTreeSet::new() };
    let (mirrored, mut lacking) = (mirror::mirrored(home), BTreeSet::new());
    for number in attachment.doubtful_shelves(listing) {
        let shelf = unless_damaged(listing.shelf(repository, number))?.flatten();
        // A standby that has followed a shelf has all of it but the last moments.
        let shelf = shelf.or_else(|| mirrored.get(&number)?.map(|_| Default::default()));
        for pack in number * SHELF_PACKS..(number + 1) * SHELF_PACKS {
            lacking.extend(attachment.prepare(pack, shelf.as_deref())?.then_some(pack));
        }
    }
    let local = download::local_packs(home)?;
    if attachment.indexed.keys().any(|pack| !local.contains_key(pack) && !lacking.contains(pack)) {
        origin.record(home)?;
    }
    leftovers::record_flawed(home, &attachment.flawed)?;
    attachment.store.finish(&lacking)?;
    Ok(attachment.skipped)
}

impl Attachment<'_> {
    /// An old shelf gains no pack, so its size tells whether it agrees with the index. The two newest are always read.
    fn doubtful_shelves(&self, listing: &Listing) -> BTreeSet<u64> {
        let (mut sizes, mut doubtful) = (BTreeMap::new(), BTreeSet::from_iter(listing.0.keys().rev().take(2).copied()));
        for (pack, it) in &self.indexed {
            *sizes.entry(pack / SHELF_PACKS).or_insert(0) += it.bytes;
            if it.is_needed_first || self.local.get(pack).is_some_and(|bytes| *bytes != it.bytes) {
                doubtful.insert(pack / SHELF_PACKS);
            }
        }
        let differs = |it: &&u64| sizes.get(*it).copied().unwrap_or(0) != listing.0.get(*it).map_or(0, |shelf| shelf.1);
        doubtful.extend(sizes.keys().chain(listing.0.keys()).filter(differs));
        doubtful
    }

    /// Downloads a pack if the start must read it. Returns whether it is lacking. `shelf` is `None` if it is unknown.
    fn prepare(&mut self, pack: u64, shelf: Option<&Shelf>) -> anyhow::Result<bool> {
        let (indexed, path) = (self.indexed.get(&pack).copied().unwrap_or_default(), download::local(self.home, pack));
        let (entry, mut local) = (shelf.and_then(|it| it.get(&pack)), self.local.get(&pack).copied().unwrap_or(0));
        let held = entry.map_or(0, |entry| entry.bytes);
        if local >= held.max(indexed.bytes) {
            return Ok(false);
        }
        if self.store.is_evicted(pack)? {
            return Ok(remove_if_there(&path).map(|()| false)?);
        }
        // It may be whole where the old machine was copying it from.
        let is_elsewhere = shelf.is_none() || (held < indexed.bytes && self.store.was_pending(pack)?);
        let is_needed = !is_elsewhere && local < held && (held != indexed.bytes || indexed.is_needed_first);
        if let Some((repository, entry)) = self.repository.zip(entry).filter(|_| is_needed) {
            let skipped_before = self.skipped.len();
            let fetched = download::fetch((repository, self.home), (pack, entry), Some(&mut self.skipped), &|| false);
            local = unless_damaged(fetched)?.map_or(local, |()| held);
            if self.skipped.len() > skipped_before {
                self.flawed.insert(pack);
            }
        }
        let is_pending = local < indexed.bytes && (is_elsewhere || held >= indexed.bytes);
        if is_pending && self.local.contains_key(&pack) {
            fs::create_dir_all(download::folder(self.home))?;
            fs::rename(&path, download::draft(self.home, pack))?;
        }
        Ok(local < indexed.bytes && !is_pending)
    }
}
