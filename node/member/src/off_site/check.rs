//! Reads random chunks back, and has damaged ones replaced.

use rand::seq::IteratorRandom;

use super::state::{Folder, Resend};
use crate::backup::manifest::{Chunks, Entry, Manifest, SHELF_PACKS, Shelf};
use crate::backup::repository::{Repository, unless_damaged};
use crate::backup::snapshot::Chunk;

/// How many shelves, packs of each, other files, and chunks of each file are read.
#[derive(Clone, Copy)]
pub(super) struct Sample {
    shelves: usize,
    packs: usize,
    files: usize,
    chunks: usize,
}

impl Sample {
    pub const DAILY: Self = Self { shelves: 4, packs: 4, files: 16, chunks: 4 };
    const DRILL: Self = Self { shelves: 32, packs: 16, files: 0, chunks: 1 };
    pub const ALL: Self = Self { shelves: usize::MAX, packs: usize::MAX, files: usize::MAX, chunks: usize::MAX };
}

fn choose<T>(items: impl ExactSizeIterator<Item = T>, count: usize) -> Vec<T> {
    let count = count.min(items.len());
    items.choose_multiple(&mut tessera_base::rng(), count)
}

/// Returns how many chunks are damaged.
pub(super) fn check(repository: &Repository, folder: &Folder, sample: Sample) -> anyhow::Result<usize> {
    // A long check outlasts the snapshot that it began with.
    let newest = || repository.manifests()?.last().map_or(Ok(Default::default()), |it| repository.read_manifest(it));
    let (manifest, mut count) = (newest()?, 0);
    let mut report = |pack: Option<u64>, chunks: Vec<Chunk>| {
        count += chunks.len();
        chunks.iter().try_for_each(|chunk| folder.write(&Resend { pack, id: chunk.id }.file(), b""))
    };
    for (path, entry) in choose(manifest.files.iter(), sample.files) {
        report(None, still_damaged(repository, entry, sample, || Ok(newest()?.files.remove(path)))?)?;
    }
    for number in choose(manifest.shelves.keys(), sample.shelves) {
        let Some((page, _)) = newest()?.shelves.remove(number) else { continue };
        let Some(shelf) = unless_damaged(repository.read_page::<Shelf>(&page))? else {
            report(Some(number * SHELF_PACKS), vec![page])?;
            continue;
        };
        for (pack, entry) in choose(shelf.iter(), sample.packs) {
            let now = || Ok(repository.read_shelf(&newest()?, *number)?.remove(pack));
            report(Some(*pack), still_damaged(repository, entry, sample, now)?)?;
        }
    }
    Ok(count)
}

/// Reads a chunk of some evicted packs, which a restore leaves in the copy. Returns of how many.
pub fn sample_evicted(repository: &Repository, manifest: &Manifest) -> anyhow::Result<usize> {
    let (sample, mut count) = (Sample::DRILL, 0);
    for number in choose(manifest.shelves.keys(), sample.shelves) {
        let mut shelf = repository.read_shelf(manifest, *number)?;
        shelf.retain(|_, entry| entry.is_evicted);
        for (pack, entry) in choose(shelf.iter(), sample.packs) {
            anyhow::ensure!(
                damaged(repository, entry, sample)?.is_empty(),
                "the evicted image pack {pack} is damaged or absent in this copy; list all damage with --verify"
            );
            count += 1;
        }
    }
    Ok(count)
}

/// What was thinned during the check is no damage, so an entry that has changed is read as it is `now`.
fn still_damaged(
    repository: &Repository,
    entry: &Entry,
    sample: Sample,
    now: impl FnOnce() -> anyhow::Result<Option<Entry>>,
) -> anyhow::Result<Vec<Chunk>> {
    let found = damaged(repository, entry, sample)?;
    if found.is_empty() {
        return Ok(found);
    }
    match now()? {
        Some(now) if now == *entry => Ok(found),
        Some(now) => damaged(repository, &now, Sample::ALL),
        None => Ok(Vec::new()),
    }
}

fn damaged(repository: &Repository, entry: &Entry, sample: Sample) -> anyhow::Result<Vec<Chunk>> {
    let chunks = match (unless_damaged(repository.read_chunks(&entry.chunks))?, &entry.chunks) {
        (None, Chunks::Page(page)) => return Ok(vec![*page]),
        (chunks, _) => chunks.unwrap_or_default(),
    };
    let (mut damaged, mut content) = (Vec::new(), Vec::new());
    for chunk in choose(chunks.into_iter(), sample.chunks) {
        damaged.extend(unless_damaged(repository.read_chunk(&chunk, &mut content))?.is_none().then_some(chunk));
        // Healing reads all of an evicted pack.
        if entry.is_evicted && !damaged.is_empty() {
            break;
        }
    }
    Ok(damaged)
}
