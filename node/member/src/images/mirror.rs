//! Keeps the packs of a directory without a running node equal to a manifest's.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::PathBuf;

use anyhow::ensure;
use tessera_base::home::{Home, remove_if_there, replace};
use tessera_consensus::wire::{decode, encode};
use tessera_site::message;

use super::download::{self, Stop};
use crate::backup::manifest::{Manifest, SHELF_PACKS};
use crate::backup::repository::{Damaged, Repository};
use crate::backup::snapshot::ChunkId;

/// By shelf, the page that its packs were last made equal to. `None` while it is mirrored for the first time.
type Mirrored = BTreeMap<u64, Option<ChunkId>>;

fn state_file(home: &Home) -> PathBuf {
    download::folder(home).join("mirrored")
}

pub(super) fn mirrored(home: &Home) -> Mirrored {
    fs::read(state_file(home)).ok().and_then(|it| decode("shelves", &it, it.len()).ok()).unwrap_or_default()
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
        match fill(repository, manifest, home, number, stop) {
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
    Ok(())
}

/// Downloads what a shelf lacks, and returns its surplus files. A damaged pack does not hold up the others.
fn fill(
    repository: &Repository,
    manifest: &Manifest,
    home: &Home,
    number: u64,
    stop: Stop,
) -> anyhow::Result<Vec<PathBuf>> {
    let (shelf, mut surplus, mut outcome) = (repository.read_shelf(manifest, number)?, Vec::new(), Ok(()));
    for pack in (number * SHELF_PACKS..(number + 1) * SHELF_PACKS).rev() {
        ensure!(!stop(), message!("the node is stopping"));
        let path = download::local(home, pack);
        let found = path.metadata().and_then(|it| Ok((it.len(), it.modified()?))).ok();
        match shelf.get(&pack).filter(|entry| !entry.is_evicted) {
            Some(entry) if found == Some((entry.bytes, download::modified(entry))) => {}
            Some(entry) => match download::fetch((repository, home), (pack, entry), None, stop) {
                Err(error) if error.is::<Damaged>() => outcome = Err(error),
                fetched => fetched?,
            },
            // This may be the last copy of it.
            None if manifest.missing.contains(&pack) => {}
            None => surplus.extend([path, download::draft(home, pack)].into_iter().filter(|it| it.exists())),
        }
    }
    outcome.map(|()| surplus)
}
