//! Deletes old backups, except one that may have the last copy of some images.
//!
//! A backup carries over the lost packs that the database expects. A restored or rebuilt database may not know of them
//! all, so the last backup of its predecessor is compared with the next one.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Context, bail};

use super::packs::number_of;
use super::report::Report;
use super::repository::{Repository, SNAPSHOTS, unless_damaged};
use super::snapshot::{Chunk, Snapshot};
use crate::restrictions::GENERATION;

fn chunks_by_path(snapshot: &Snapshot) -> BTreeMap<&str, &[Chunk]> {
    snapshot.files.iter().map(|file| (file.path.as_str(), file.chunks.as_slice())).collect()
}

/// The path of a pack that a restore or rebuild between the two backups has lost, wholly or in part.
fn forgotten_pack(repository: &Repository, older: &Snapshot, newer: &Snapshot) -> Option<String> {
    let after = chunks_by_path(newer);
    if chunks_by_path(older).get(GENERATION) == after.get(GENERATION) {
        return None;
    }
    let pending = Report::of(repository, newer).unwrap_or_default().pending;
    let mut packs = older.files.iter().filter(|file| number_of(&file.path).is_some_and(|it| !pending.contains(&it)));
    let forgotten = packs.find(|pack| !after.get(pack.path.as_str()).is_some_and(|it| it.starts_with(&pack.chunks)));
    forgotten.map(|pack| pack.path.clone())
}

/// The newest backup of each of these packs.
fn last_with(repository: &Repository, mut packs: BTreeSet<u64>) -> anyhow::Result<BTreeSet<String>> {
    let (mut names, mut found) = (repository.snapshots()?, BTreeSet::new());
    while let Some(name) = names.pop().filter(|_| !packs.is_empty()) {
        let Some(snapshot) = unless_damaged(repository.read_snapshot(&name))? else { continue };
        let held = snapshot.files.iter().filter_map(|file| packs.take(&number_of(&file.path)?));
        found.extend(held.map(|_| name.clone()));
    }
    Ok(found)
}

/// Returns how many backups it deleted. If it spared one, it deletes the others and then reports that as an error.
/// It also keeps the last copies of the `originals`, which a repair needs.
pub(super) fn prune(repository: &Repository, keep: usize, originals: BTreeSet<u64>) -> anyhow::Result<usize> {
    const FAILED: &str = "the backup is complete, but older ones could not be deleted";
    let (mut spared, mut newer) = (BTreeMap::new(), None);
    for name in repository.snapshots()?.into_iter().rev().skip(keep.saturating_sub(1)) {
        let Some(older) = unless_damaged(repository.read_snapshot(&name)).context(FAILED)? else { continue };
        spared.extend(newer.and_then(|newer| forgotten_pack(repository, &older, &newer)).map(|pack| (name, pack)));
        newer = Some(older);
    }
    let mut kept = last_with(repository, originals).context(FAILED)?;
    kept.extend(spared.keys().cloned());
    kept.extend(repository.held_snapshots().context(FAILED)?);
    let pruned = repository.prune(keep, &kept).context(FAILED)?;
    let Some((name, pack)) = spared.pop_last() else { return Ok(pruned) };
    bail!(
        "backup {name} was not deleted: it may hold images that the node lacks since its restore or rebuild ({pack}). \
         Restore it, or give it up by deleting {}",
        repository.root().join(SNAPSHOTS).join(&name).display()
    )
}
