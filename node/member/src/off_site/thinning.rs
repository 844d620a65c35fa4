//! Deletes old snapshots, and the chunks that only they need. It reads only the pages in which they differ from the rest.
//!
//! Whatever names a chunk is deleted after it, so the next pass finishes an interrupted one, even on another machine.

use std::collections::{BTreeMap, BTreeSet};

use super::capture::Source;
use crate::backup::manifest::{self, Chunks, Entry, Manifest, Shelf};
use crate::backup::repository::{Repository, SNAPSHOTS, unless_damaged};
use crate::backup::snapshot::{Chunk, ChunkId};
use crate::backup::workers;

/// Where the day and the hour are in a snapshot's name.
const DAY: std::ops::Range<usize> = 11..19;
const HOUR: std::ops::Range<usize> = 11..22;
const SNAPSHOTS_PER_PASS_MAX: usize = 1024;
/// Snapshots that are no longer listed, and whose chunks may remain.
const THINNED: &str = "thinned";

/// All snapshots of the last two hours, and the first of 24 hours and of `days` days. Only periods with a snapshot
/// count, so neither a wrong clock nor a long outage expires them all.
fn retained(names: &[String], days: usize) -> BTreeSet<&String> {
    let complete: Vec<&String> = names.iter().filter(|name| manifest::is_complete(name)).collect();
    let hours = complete.chunk_by(|one, other| one[HOUR] == other[HOUR]).rev().take(24).collect::<Vec<_>>();
    let days = complete.chunk_by(|one, other| one[DAY] == other[DAY]).rev().take(days);
    let firsts = hours.iter().copied().chain(days).map(|period| period[0]);
    firsts.chain(hours.iter().take(2).flat_map(|hour| hour.iter().copied())).chain(names.last()).collect()
}

/// Deletes nothing if a page that stays cannot be read. Returns false if the newest snapshot is not the node's `own`.
pub(super) fn thin(
    repository: &Repository,
    source: &dyn Source,
    own: impl Fn(&String) -> bool,
    days: usize,
) -> anyhow::Result<bool> {
    let names = repository.manifests()?;
    let Some(head) = names.last().filter(|head| own(head)) else { return Ok(false) };
    let (preserved, retained) = (repository.read_manifest(head)?.preserved, retained(&names, days));
    let doomed = names.iter().filter(|name| !retained.contains(name) && !preserved.contains(name));
    let doomed: BTreeSet<&String> = doomed.take(SNAPSHOTS_PER_PASS_MAX).collect();
    let unfinished = BTreeSet::from_iter(repository.store().list(THINNED)?);
    if doomed.is_empty() && unfinished.is_empty() {
        return Ok(true);
    }
    let (mut dead, mut live) = (Reached::default(), Reached::default());
    for name in &names {
        match repository.read_manifest(name) {
            read if doomed.contains(name) => dead.add_manifest(unless_damaged(read)?.unwrap_or_default()),
            read => live.add_manifest(read?),
        }
    }
    for name in &unfinished {
        let read = repository.read_sealed::<Manifest>(&format!("{THINNED}/{name}"));
        dead.add_manifest(unless_damaged(read)?.unwrap_or_default());
    }
    let mut shelves = BTreeSet::new();
    for (number, pages) in std::mem::take(&mut dead.shelves) {
        let kept = live.shelves.remove(&number).unwrap_or_default();
        if pages.iter().any(|page| !kept.contains(page)) {
            let mut packs = BTreeSet::<u64>::new();
            for page in pages.iter().filter(|page| !kept.contains(page)) {
                let shelf: Shelf = unless_damaged(repository.read_page(page))?.unwrap_or_default();
                packs.extend(shelf.keys());
                dead.add_shelf(shelf);
                shelves.insert(page.id);
            }
            // The node reads an evicted pack by its chunks' IDs, even if damage has cost the snapshots its entry.
            // Its other chunks must go, because no redaction reaches them.
            for pack in packs {
                match source.evicted_chunks(pack) {
                    Ok(ids) => live.ids.extend(ids),
                    Err(_) => drop(dead.files.remove(&manifest::pack_path(pack))),
                }
            }
            kept.iter().try_for_each(|page| repository.read_page(page).map(|shelf| live.add_shelf(shelf)))?;
        }
    }
    for (path, versions) in std::mem::take(&mut dead.files) {
        let kept = live.files.remove(&path).unwrap_or_default();
        if versions.iter().any(|version| !kept.contains(version)) {
            for version in versions.iter().filter(|version| !kept.contains(version)) {
                unless_damaged(dead.add_chunks(repository, version))?;
            }
            kept.iter().try_for_each(|version| live.add_chunks(repository, version))?;
        }
    }
    let roots = unlist(repository, &doomed, &unfinished)?;
    live.ids.append(&mut live.pages);
    for level in [dead.ids, dead.pages, shelves] {
        workers::for_each(level.difference(&live.ids), |id, _| repository.delete_chunk(id))?;
    }
    roots.iter().try_for_each(|name| repository.store().delete(name))?;
    Ok(true)
}

/// Moves snapshots out of the list, so that every listed one stays whole. Returns what to delete after the chunks.
/// A full store must still be thinned, so there they stay listed until then.
fn unlist(
    repository: &Repository,
    doomed: &BTreeSet<&String>,
    unfinished: &BTreeSet<String>,
) -> anyhow::Result<BTreeSet<String>> {
    let (store, mut is_full) = (repository.store(), false);
    let mut roots = BTreeSet::from_iter(unfinished.iter().map(|name| format!("{THINNED}/{name}")));
    for name in doomed {
        let (listed, moved) = (format!("{SNAPSHOTS}/{name}"), format!("{THINNED}/{name}"));
        if !is_full
            && roots.insert(moved.clone())
            && let Some(content) = store.get(&listed)?
        {
            is_full = store.put(&moved, &content).is_err();
        }
        if is_full {
            roots.insert(listed);
        } else {
            store.delete(&listed)?;
        }
    }
    Ok(roots)
}

/// The distinct versions of each shelf and file in some snapshots, and the chunks found in them so far.
#[derive(Default)]
struct Reached {
    shelves: BTreeMap<u64, Vec<Chunk>>,
    files: BTreeMap<String, Vec<Chunks>>,
    /// The pages that list the chunks in `ids`.
    pages: BTreeSet<ChunkId>,
    ids: BTreeSet<ChunkId>,
}

fn add_distinct<T: PartialEq>(versions: &mut Vec<T>, version: T) {
    if !versions.contains(&version) {
        versions.push(version);
    }
}

impl Reached {
    fn add_manifest(&mut self, manifest: Manifest) {
        manifest.files.into_iter().for_each(|(path, entry)| self.add_file(path, entry));
        for (number, (page, _)) in manifest.shelves {
            add_distinct(self.shelves.entry(number).or_default(), page);
        }
    }

    fn add_shelf(&mut self, shelf: Shelf) {
        shelf.into_iter().for_each(|(pack, entry)| self.add_file(manifest::pack_path(pack), entry));
    }

    fn add_file(&mut self, path: String, entry: Entry) {
        add_distinct(self.files.entry(path).or_default(), entry.chunks);
    }

    fn add_chunks(&mut self, repository: &Repository, chunks: &Chunks) -> anyhow::Result<()> {
        if let Chunks::Page(page) = chunks {
            self.pages.insert(page.id);
        }
        self.ids.extend(repository.read_chunks(chunks)?.iter().map(|chunk| chunk.id));
        Ok(())
    }
}
