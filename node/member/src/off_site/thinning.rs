//! Deletes old snapshots, and the chunks that only they need. It reads only the pages in which they differ from the rest.
//!
//! Whatever names a chunk is deleted after it, so the next pass finishes an interrupted one, even on another machine.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Mutex;

use tessera_base::locked;
use tessera_base::workers;

use super::capture::Source;
use super::expiry::Expiry;
use crate::backup::manifest::{self, Chunks, Entry, Manifest, Shelf};
use crate::backup::repository::{Repository, SNAPSHOTS, unless_damaged};
use crate::backup::snapshot::{Chunk, ChunkId};

const SNAPSHOTS_PER_PASS_MAX: usize = 4096;
/// Snapshots that are no longer listed, and whose chunks may remain.
const THINNED: &str = "thinned";

/// Deletes nothing if a page that stays cannot be read. Returns the time of the oldest snapshot that is left, or `None`
/// if the newest is not the node's `own`.
pub(super) fn thin(
    repository: &Repository,
    source: &dyn Source,
    own: impl Fn(&String) -> bool,
    expiry: Expiry,
) -> anyhow::Result<Option<u64>> {
    let names = repository.manifests()?;
    let Some(head) = names.last().filter(|head| own(head)) else { return Ok(None) };
    let (mut spared, retained) = (expiry.held(repository)?, expiry.retained(&names));
    spared.extend(repository.read_manifest(head)?.preserved);
    let doomed = names.iter().filter(|name| !retained.contains(name) && !spared.contains(*name));
    let mut doomed: BTreeSet<&String> = doomed.take(SNAPSHOTS_PER_PASS_MAX).collect();
    let unreadable = damaged(repository, names.iter().filter(|name| !doomed.contains(name)))?;
    doomed.extend(unreadable);
    let unfinished = BTreeSet::from_iter(repository.store().list(THINNED)?);
    if !doomed.is_empty() || !unfinished.is_empty() {
        delete(repository, source, &names, &doomed, &unfinished)?;
    }
    let oldest = names.iter().find(|name| !doomed.contains(name)).unwrap_or(head);
    Ok(Some(repository.read_manifest(oldest)?.created_ms))
}

/// Such a snapshot restores nothing, and would stop every thinning until it expires.
fn damaged<'n>(
    repository: &Repository,
    names: impl Iterator<Item = &'n String> + Send,
) -> anyhow::Result<Vec<&'n String>> {
    let found = Mutex::new(Vec::new());
    workers::for_each(names, |name, _| {
        if unless_damaged(repository.read_manifest(name))?.is_none() {
            locked(&found).push(name);
        }
        Ok(())
    })?;
    Ok(std::mem::take(&mut *locked(&found)))
}

/// Finds what an earlier machine had uploaded for a snapshot that it never wrote, and whose serial number `writer`
/// has since used. `None` if `writer` has no snapshot yet.
pub(super) fn abandoned(repository: &Repository, writer: u32) -> anyhow::Result<Option<BTreeSet<ChunkId>>> {
    let names = repository.manifests()?;
    for name in &names {
        let serial = manifest::serial(name);
        let own = [serial.unwrap_or(0).to_be_bytes(), writer.to_be_bytes()].concat();
        let Manifest { files, shelves, .. } = unless_damaged(repository.read_manifest(name))?.unwrap_or_default();
        let chunks = files.into_values().flat_map(|entry| match entry.chunks {
            Chunks::Inline(chunks) => chunks,
            Chunks::Page(page) => vec![page],
        });
        if chunks.chain(shelves.into_values().map(|(page, _)| page)).any(|chunk| chunk.id.starts_with(&own)) {
            let is_only = names.iter().filter(|other| manifest::serial(other) == serial).count() == 1;
            let ids = repository.chunks_with(&own[..size_of::<u32>()])?;
            return Ok(Some(ids.into_iter().filter(|id| is_only && !id.starts_with(&own)).collect()));
        }
    }
    Ok(None)
}

fn delete(
    repository: &Repository,
    source: &dyn Source,
    names: &[String],
    doomed: &BTreeSet<&String>,
    unfinished: &BTreeSet<String>,
) -> anyhow::Result<()> {
    let [dead, live] = [(); 2].map(|()| Mutex::new(Reached::default()));
    workers::for_each(names.iter(), |name, _| {
        match repository.read_manifest(name) {
            read if doomed.contains(name) => locked(&dead).add_manifest(unless_damaged(read)?.unwrap_or_default()),
            read => locked(&live).add_manifest(read?),
        }
        Ok(())
    })?;
    let [mut dead, mut live] = [&dead, &live].map(|it| std::mem::take(&mut *locked(it)));
    for name in unfinished {
        let read = repository.read_manifest_at(&format!("{THINNED}/{name}"));
        dead.add_manifest(unless_damaged(read)?.unwrap_or_default().0);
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
    let roots = unlist(repository, doomed, unfinished)?;
    live.ids.append(&mut live.pages);
    for level in [dead.ids, dead.pages, shelves] {
        workers::for_each(level.difference(&live.ids), |id, _| repository.delete_chunk(id))?;
    }
    workers::for_each(roots.iter(), |name, _| repository.store().delete(name))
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
