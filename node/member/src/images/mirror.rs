//! Keeps the packs of a directory without a running node equal to a manifest's.
//!
//! A node drops a pack from its snapshots only when it has compacted or evicted it. A snapshot of another history lacks
//! packs for other reasons, so there they are kept aside.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::ensure;
use serde::{Deserialize, Serialize};
use tessera_base::home::{Home, remove_if_there, replace};
use tessera_consensus::wire::{decode, encode};
use tessera_site::message;

use super::download::{self, Stop};
use super::leftovers;
use crate::backup::manifest::{Chunks, Entry, Manifest, SHELF_PACKS};
use crate::backup::repository::{Damaged, Repository};
use crate::backup::snapshot::ChunkId;
use crate::backup::target;

/// By shelf, the page that its packs were last made equal to. `None` while it is mirrored for the first time.
type Mirrored = BTreeMap<u64, Option<ChunkId>>;

fn state_file(home: &Home) -> PathBuf {
    download::folder(home).join("mirrored")
}

pub(super) fn mirrored(home: &Home) -> Mirrored {
    fs::read(state_file(home)).ok().and_then(|it| decode("shelves", &it, it.len()).ok()).unwrap_or_default()
}

/// Tells whether one snapshot descends from another.
#[derive(PartialEq, Serialize, Deserialize)]
struct History {
    /// Of its newest chunk. A chunk's ID begins with its snapshot's number and its writer.
    serial: [u8; 4],
    writer: [u8; 4],
    preserved: BTreeSet<String>,
}

impl History {
    fn file(home: &Home) -> PathBuf {
        download::folder(home).join("history")
    }

    fn stored(home: &Home) -> Option<Self> {
        let bytes = fs::read(Self::file(home)).ok()?;
        decode("history", &bytes, bytes.len()).ok()
    }

    fn of(manifest: &Manifest) -> Self {
        let of_files = manifest.files.values().filter_map(|entry| match &entry.chunks {
            Chunks::Inline(chunks) => chunks.last(),
            Chunks::Page(page) => Some(page),
        });
        let pages = manifest.shelves.values().map(|(page, _)| page);
        let newest = pages.chain(of_files).map(|chunk| chunk.id).max().unwrap_or_default();
        let (numbers, _) = newest.as_chunks::<4>();
        Self { serial: numbers[0], writer: numbers[1], preserved: manifest.preserved.iter().cloned().collect() }
    }

    fn continues(&self, earlier: &Self) -> bool {
        self.writer == earlier.writer && self.serial >= earlier.serial && self.preserved.is_subset(&earlier.preserved)
    }
}

/// Adds and extends packs, newest first, and then removes those that were compacted or evicted. It resumes after any
/// error, and makes no request for an unchanged shelf. Blocks.
pub fn mirror(
    repository: &Repository,
    manifest: &Manifest,
    home: &Home,
    stop: &dyn Fn() -> bool,
) -> anyhow::Result<()> {
    let (mut state, mut dropped, mut outcome) = (mirrored(home), Vec::new(), Ok(()));
    let save = |state: &Mirrored| replace(&state_file(home), &encode(state), 0o600);
    let page = |number: u64| manifest.shelves.get(&number).map(|(page, _)| page.id);
    let history = History::of(manifest);
    let earlier = History::stored(home);
    let aside = earlier.as_ref().filter(|earlier| !history.continues(earlier)).map(|_| leftovers::keeping(home));
    let numbers = BTreeSet::from_iter(manifest.shelves.keys().chain(state.keys()).copied());
    for number in numbers.into_iter().rev() {
        match state.get(&number) {
            Some(known) if known.is_some() && *known == page(number) => continue,
            Some(_) => {}
            None => {
                state.insert(number, None);
                save(&state)?;
            }
        }
        match fill(repository, manifest, home, number, aside.as_ref(), stop) {
            Ok(surplus) if surplus.is_empty() && page(number).is_some() => {
                state.insert(number, page(number));
                save(&state)?;
            }
            Ok(surplus) => dropped.push((number, surplus)),
            Err(error) if error.is::<Damaged>() => outcome = Err(error),
            Err(error) => return Err(error),
        }
    }
    // A compacted pack goes only when the records that were moved from it are here.
    outcome?;
    for (number, surplus) in dropped {
        surplus.iter().try_for_each(|path| remove_if_there(path))?;
        state.remove(&number);
        state.extend(page(number).map(|page| (number, Some(page))));
        save(&state)?;
    }
    if earlier.as_ref() != Some(&history) {
        replace(&History::file(home), &encode(&history), 0o600)?;
    }
    Ok(())
}

/// Gives a pack a second name, which outlasts its removal or replacement.
fn link_aside(path: &Path, aside: &Home, pack: u64) -> anyhow::Result<PathBuf> {
    let kept = download::local(aside, pack);
    kept.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::hard_link(path, &kept)?;
    Ok(kept)
}

/// Like [`download::fetch`], and keeps the present file `aside` unless the new one only extends it.
fn fetch_keeping(
    repository: &Repository,
    home: &Home,
    (pack, entry): (u64, &Entry),
    aside: Option<&Home>,
    stop: Stop,
) -> anyhow::Result<()> {
    let path = download::local(home, pack);
    let Some(aside) = aside.filter(|_| path.exists()) else {
        return download::fetch((repository, home), (pack, entry), None, stop);
    };
    let kept = link_aside(&path, aside, pack)?;
    let fetched = download::fetch((repository, home), (pack, entry), None, stop);
    if path.metadata()?.ino() == kept.metadata()?.ino() {
        remove_if_there(&kept)?;
    }
    if download::local_packs(aside)?.is_empty() {
        target::remove(aside.root())?;
    }
    fetched
}

/// Downloads what a shelf lacks, and returns its surplus files. A damaged pack does not hold up the others.
fn fill(
    repository: &Repository,
    manifest: &Manifest,
    home: &Home,
    number: u64,
    aside: Option<&Home>,
    stop: Stop,
) -> anyhow::Result<Vec<PathBuf>> {
    let (shelf, mut surplus, mut outcome) = (repository.read_shelf(manifest, number)?, Vec::new(), Ok(()));
    for pack in (number * SHELF_PACKS..(number + 1) * SHELF_PACKS).rev() {
        ensure!(!stop(), message!("the node is stopping"));
        let path = download::local(home, pack);
        let found = path.metadata().and_then(|it| Ok((it.len(), it.modified()?))).ok();
        match shelf.get(&pack).filter(|entry| !entry.is_evicted) {
            Some(entry) if found == Some((entry.bytes, download::modified(entry))) => {}
            Some(entry) => match fetch_keeping(repository, home, (pack, entry), aside, stop) {
                Err(error) if error.is::<Damaged>() => outcome = Err(error),
                fetched => fetched?,
            },
            // This may be the last copy of it.
            None if manifest.missing.contains(&pack) => {}
            None => {
                if let Some(aside) = aside.filter(|_| found.is_some() && !shelf.contains_key(&pack)) {
                    target::rename(&path, &download::local(aside, pack))?;
                }
                surplus.extend([path, download::draft(home, pack)].into_iter().filter(|it| it.exists()));
            }
        }
    }
    outcome.map(|()| surplus)
}
