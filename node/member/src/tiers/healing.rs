//! Rewrites the damaged chunks of evicted packs from the other copies, under the IDs that stubs and snapshots name.
//!
//! It shares a thread with redaction, and zeroes every deleted object itself, so a stale source brings none back.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::time::{Duration, Instant};

use anyhow::Context;
use tessera_archive::cold::RemoteCopy;
use tessera_base::{locked, say};
use tessera_consensus::wire::encode;
use tessera_site::catalogue;
use tessera_storage::pixels::PackRecords;

use super::sources::{Sources, chunks_of, zero};
use super::{Evictor, RETRY_STEPS};
use crate::backup::manifest::{Chunks, SHELF_PACKS};
use crate::backup::repository::{Repository, unless_damaged};
use crate::backup::snapshot::{Chunk, ChunkId};
use crate::off_site::{self, upkeep};

/// One scan of the index finds the records of so many packs.
const SCANNED_PACKS_MAX: usize = 256;

/// A pack, and the name of the copy in which it is damaged.
type Case = (u64, String);
type Hashes = BTreeSet<[u8; 32]>;

#[derive(Default)]
struct Attempt {
    at: Option<Instant>,
    /// The chunks that were damaged when it ended.
    left: BTreeSet<ChunkId>,
    /// The objects that no copy has, and their studies.
    lost: Hashes,
    studies: BTreeSet<String>,
}

#[derive(Default)]
pub(super) struct Healing {
    attempts: BTreeMap<Case, Attempt>,
    records: BTreeMap<u64, PackRecords>,
    /// The damaged chunks of the last step for which no stub was found.
    unplaced: BTreeSet<ChunkId>,
    /// When the bandwidth limit allows the next pack.
    free_at: Option<Instant>,
}

impl Evictor {
    /// Returns whether it has worked on a pack. Those that have failed come last.
    pub(super) fn heal_one(&self, healing: &mut Healing) -> anyhow::Result<bool> {
        self.place_failed_reads(healing)?;
        let (cases, pixels) = (self.cases()?, self.member.archive.pixels());
        let packs = BTreeSet::from_iter(cases.keys().map(|(pack, _)| *pack));
        healing.attempts.retain(|case, _| cases.contains_key(case));
        healing.records.retain(|pack, _| packs.contains(pack));
        self.report_losses(healing)?;
        let next = cases.keys().map(|case| (healing.attempts.get(case).and_then(|it| it.at), case)).min();
        let due = next.filter(|(at, _)| at.is_none_or(|at| at.elapsed() / RETRY_STEPS >= self.interval));
        let Some((_, case)) = due.filter(|_| healing.free_at <= Some(Instant::now())) else { return Ok(false) };
        let (pack, name) = case;
        if !healing.records.contains_key(pack) {
            let next = packs.range(*pack..).chain(packs.range(..*pack)).take(SCANNED_PACKS_MAX);
            healing.records = pixels.evicted_records(&next.copied().collect())?;
        }
        let (attempt, began) = (healing.attempts.entry(case.clone()).or_default(), Instant::now());
        let outcome = self.heal(case, &cases[case], healing.records.entry(*pack).or_default(), attempt);
        attempt.at = Some(Instant::now());
        match outcome {
            Ok(bytes) => {
                let rate = self.member.config.off_site.iter().find(|it| it.name == *name);
                healing.free_at =
                    rate.and_then(|it| it.bytes_per_second).map(|it| began + Duration::from_secs(bytes / it));
            }
            Err(error) => tracing::warn!(pack, name, error = say::whole(&error), "failed to heal a pack; will retry"),
        }
        Ok(true)
    }

    /// The known damage to evicted packs. The copy's own worker resends the others from the disk.
    fn cases(&self) -> anyhow::Result<BTreeMap<Case, BTreeSet<ChunkId>>> {
        let mut cases = BTreeMap::<Case, BTreeSet<ChunkId>>::new();
        for config in &self.member.config.off_site {
            for (pack, id) in upkeep::damaged_chunks(&self.member.home, &config.name) {
                if !self.path(pack).exists() && self.member.archive.pixels().is_evicted(pack)? {
                    cases.entry((pack, config.name.clone())).or_default().insert(id);
                }
            }
        }
        Ok(cases)
    }

    fn copies_of(&self, pack: u64) -> anyhow::Result<Vec<RemoteCopy>> {
        self.member.archive.pixels().stub(pack)?.map_or(Ok(Vec::new()), |stub| RemoteCopy::of_locator(&stub.locator))
    }

    /// A read knows only its chunk, so this searches the stubs for the pack.
    fn place_failed_reads(&self, healing: &mut Healing) -> anyhow::Result<()> {
        let mut failed = std::mem::take(&mut *locked(&self.repositories.damaged));
        healing.unplaced.retain(|id| failed.remove(id));
        if !failed.is_empty() {
            failed = &failed - &self.cases()?.into_values().flatten().collect::<BTreeSet<_>>();
        }
        let mut packs = if failed.is_empty() { Vec::new() } else { self.member.archive.pixels().evicted_packs()? };
        while let Some(pack) = packs.pop().filter(|_| !failed.is_empty()) {
            for copy in self.copies_of(pack)? {
                for (chunk, _) in chunks_of(&copy).filter(|(chunk, _)| failed.remove(&chunk.id)) {
                    off_site::resend(&self.member.home, &copy.name, pack, &chunk);
                }
            }
        }
        healing.unplaced.append(&mut failed);
        Ok(())
    }

    fn report_losses(&self, healing: &Healing) -> anyhow::Result<()> {
        self.member.config.off_site.iter().try_for_each(|config| {
            let attempts = healing.attempts.iter().filter(|((_, name), _)| *name == config.name);
            upkeep::record_lost(&self.member.home, &config.name, &attempts.flat_map(|(_, it)| &it.studies).collect())
        })
    }

    /// Returns how many bytes it has uploaded. New damage has the whole pack read, and a retry only what is left.
    fn heal(
        &self,
        (pack, name): &Case,
        known: &BTreeSet<ChunkId>,
        records: &PackRecords,
        attempt: &mut Attempt,
    ) -> anyhow::Result<u64> {
        let (home, copies, is_retry) = (&self.member.home, self.copies_of(*pack)?, *known == attempt.left);
        let own = copies.iter().find(|it| it.name == *name).context("the pack was not evicted to this copy")?;
        let mut sources = Sources::new(&*self.repositories, &copies);
        let (mut left, mut lost, mut bytes) = (BTreeSet::new(), Hashes::new(), 0);
        for (chunk, span) in chunks_of(own).filter(|(chunk, _)| !is_retry || known.contains(&chunk.id)) {
            if sources.chunk(name, chunk)?.is_some() {
                continue;
            }
            match self.rebuild(*pack, &span, records, &mut sources)? {
                Ok(content) => {
                    self.repositories.with(name, |it| it.heal(&chunk, content))?;
                    bytes += u64::from(chunk.bytes);
                }
                Err(hashes) => {
                    off_site::resend(home, name, *pack, &chunk);
                    left.insert(chunk.id);
                    lost.extend(hashes);
                }
            }
        }
        let shelf = self.repositories.with(name, |it| heal_page(it, *pack, own))?;
        left.extend(shelf.filter(|id| known.contains(id)));
        known.difference(&left).try_for_each(|id| upkeep::record_healed(home, name, *pack, *id))?;
        locked(&self.repositories.damaged).retain(|id| own.chunks.iter().all(|(it, _)| it != id));
        if lost != attempt.lost {
            attempt.studies = self.studies_of(&lost)?;
        }
        tracing::info!(pack, name, bytes, lost = lost.len(), "evicted pack checked for healing");
        (attempt.left, attempt.lost) = (left, lost);
        Ok(bytes)
    }

    /// The bytes of `span`, or the objects in it that no copy has. Lost bytes that nothing needs any more are zeros.
    fn rebuild(
        &self,
        pack: u64,
        span: &Range<u64>,
        records: &PackRecords,
        sources: &mut Sources,
    ) -> anyhow::Result<Result<Vec<u8>, Hashes>> {
        let (pixels, (mut content, holes)) = (self.member.archive.pixels(), sources.read(span)?);
        let (ends, mut lost) = (records.keys().copied().skip(1).chain([u64::MAX]), Hashes::new());
        for ((&start, hash), end) in records.iter().zip(ends) {
            let touches = |range: &Range<u64>| range.start < end && start < range.end;
            if !touches(span) {
                continue;
            }
            if let Some(deleted) = pixels.deleted_range(hash, start..end, |it| sources.read(&it).map(|it| it.0))? {
                zero(&mut content, span, &deleted);
            } else if holes.iter().any(touches) && pixels.is_placed_in(hash, pack)? {
                lost.insert(*hash.digest());
            }
        }
        let is_whole = holes.is_empty() || (lost.is_empty() && !records.is_empty());
        Ok(if is_whole { Ok(content) } else { Err(lost) })
    }

    fn studies_of(&self, hashes: &Hashes) -> anyhow::Result<BTreeSet<String>> {
        let mut studies = BTreeSet::new();
        if !hashes.is_empty() {
            let view = self.member.archive.catalogue().view();
            catalogue::objects_of_hashes(view, hashes, |it| studies.extend([it.description.study.clone()]))?;
        }
        Ok(studies)
    }
}

/// Rewrites the page that lists the pack's chunks, if it is damaged. Returns the shelf's page, which a round replaces.
fn heal_page(repository: &Repository, pack: u64, copy: &RemoteCopy) -> anyhow::Result<Option<ChunkId>> {
    let Some(newest) = repository.manifests()?.pop() else { return Ok(None) };
    let (manifest, number) = (repository.read_manifest(&newest)?, pack / SHELF_PACKS);
    let shelf = unless_damaged(repository.read_shelf(&manifest, number))?.unwrap_or_default();
    if let Some(Chunks::Page(page)) = shelf.get(&pack).map(|entry| &entry.chunks)
        && unless_damaged(repository.read_page::<Vec<Chunk>>(page))?.is_none()
    {
        let content = encode(&Vec::from_iter(chunks_of(copy).map(|(chunk, _)| chunk)));
        anyhow::ensure!(content.len() == page.bytes as usize, "the snapshot and the stub list different chunks");
        repository.heal(page, content)?;
    }
    Ok(manifest.shelves.get(&number).map(|(page, _)| page.id))
}
