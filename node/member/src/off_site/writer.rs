//! The snapshot that is being written, and its commit.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Instant;

use anyhow::ensure;
use tessera_base::workers;
use tessera_consensus::wire::encode;

use super::upload::{Target, Uploader};
use crate::backup::manifest::{self, Chunks, Entry, Manifest, Mark, Position, SHELF_PACKS, Shelf};
use crate::backup::repository::{Repository, SNAPSHOTS, unless_damaged};

const INLINE_CHUNKS_MAX: usize = 2;
const CACHED_SHELVES_MAX: usize = 16;
/// A snapshot is written after so many segments, so that the loss of the log's end is noticed.
const UNMARKED_SEGMENTS_MAX: u64 = 360;
const FOREIGN_HEAD: &str = "its newest snapshot is not the one that this node wrote. Check that its disk is mounted \
    and that no other copy of this node runs, then restart the node";
const WENT_BACK: &str = "it has gone back to an earlier state, as when a file server is rolled back. This node has \
    lost nothing: check that the right disk is mounted, then restart the node to bring the copy up to date";

/// Says why `found` is not the snapshot that was `written` last.
fn unexpected_head(found: Option<&String>, written: Option<&String>) -> &'static str {
    let serial = |name: Option<&String>| name.and_then(|name| manifest::serial(name));
    if found.is_some() && serial(found) < serial(written) { WENT_BACK } else { FOREIGN_HEAD }
}

pub(super) struct Writer<'t> {
    pub uploader: Uploader<'t>,
    pub manifest: Manifest,
    /// `None` while the manifest has no whole base.
    pub mark: Option<Mark>,
    /// Becomes the end in the mark when a snapshot is written.
    pub log_end: Option<Position>,
    /// Whether the copy has data that this directory never held, as after a restore of an older backup.
    pub has_diverged: bool,
    pub committed_at: Instant,
    committed: Option<(Manifest, Option<Mark>)>,
    head: Option<String>,
    newest_complete: Option<String>,
    shelves: BTreeMap<u64, Shelf>,
    changed: BTreeSet<u64>,
}

impl<'t> Writer<'t> {
    /// Only a node that has just started `may_take_over`, or two copies of it would do so in turn for ever.
    pub fn open(target: &'t Target, repository: Repository, may_take_over: bool) -> anyhow::Result<Self> {
        let (names, own) = (repository.manifests()?, target.state().heads);
        let head = names.last().cloned();
        let is_foreign = head.as_ref().is_some_and(|head| !own.contains(head));
        ensure!(may_take_over || !is_foreign, unexpected_head(head.as_ref(), own.first()));
        let newest = newest_intact(&repository, names.iter())?;
        let base = newest_intact(&repository, names.iter().filter(|name| own.contains(name)))?;
        let has_diverged = is_foreign || (head.is_some() && base.is_none());
        let preserved = newest.as_ref().map(|it| it.0.preserved.clone()).unwrap_or_default();
        // A snapshot whose upload timed out may still arrive, so its number is not used again.
        let serial = head.iter().chain(&own).filter_map(|it| manifest::serial(it)).max().unwrap_or(0).saturating_add(1);
        let (manifest, mark) = base.or(newest).unwrap_or_default();
        let mut writer = Self {
            uploader: Uploader { target, repository, serial },
            manifest: Manifest { preserved, ..manifest },
            mark: mark.filter(|_| !has_diverged),
            log_end: None,
            has_diverged,
            committed_at: Instant::now(),
            committed: None,
            newest_complete: names.into_iter().rfind(|name| manifest::is_complete(name)),
            head,
            shelves: BTreeMap::new(),
            changed: BTreeSet::new(),
        };
        if is_foreign {
            writer.preserve();
        } else {
            writer.uploader.repository.delete_chunks_with(&writer.uploader.id_prefix())?;
        }
        Ok(writer)
    }

    /// Keeps the newest snapshot from being thinned, because the next one lacks something that it has.
    pub fn preserve(&mut self) {
        let name = self.newest_complete.clone().filter(|name| !self.manifest.preserved.contains(name));
        self.manifest.preserved.extend(name);
    }

    pub fn shelf(&mut self, number: u64) -> anyhow::Result<&mut Shelf> {
        if !self.shelves.contains_key(&number) {
            if self.shelves.len() >= CACHED_SHELVES_MAX + self.changed.len() {
                self.shelves.retain(|number, _| self.changed.contains(number));
            }
            let shelf = unless_damaged(self.uploader.repository.read_shelf(&self.manifest, number))?;
            if shelf.is_none() {
                self.preserve();
                self.changed.insert(number);
            }
            self.shelves.insert(number, shelf.unwrap_or_default());
        }
        Ok(self.shelves.entry(number).or_default())
    }

    pub fn pack(&mut self, pack: u64) -> anyhow::Result<Option<Entry>> {
        Ok(self.shelf(pack / SHELF_PACKS)?.get(&pack).cloned())
    }

    /// The pack's shelf is written again, even if the entry is the same.
    pub fn set_pack(&mut self, pack: u64, entry: Option<Entry>) -> anyhow::Result<()> {
        let shelf = self.shelf(pack / SHELF_PACKS)?;
        shelf.remove(&pack);
        shelf.extend(entry.map(|entry| (pack, entry)));
        self.changed.insert(pack / SHELF_PACKS);
        Ok(())
    }

    pub fn check_head(&self) -> anyhow::Result<()> {
        let found = self.uploader.repository.manifests()?.pop();
        ensure!(found == self.head, unexpected_head(found.as_ref(), self.head.as_ref()));
        Ok(())
    }

    pub fn lineage(&self) -> Option<u64> {
        self.mark.as_ref().map(|mark| mark.base.lineage)
    }

    fn is_committed(&self) -> bool {
        let is_same = |(manifest, mark): &(Manifest, Option<Mark>)| *manifest == self.manifest && *mark == self.mark;
        self.changed.is_empty() && self.committed.as_ref().is_some_and(is_same)
    }

    pub fn follows_complete(&self) -> bool {
        self.head == self.newest_complete
    }

    /// Whether it differs from the last complete snapshot.
    pub fn is_changed(&self) -> bool {
        !self.is_committed() || !self.follows_complete()
    }

    /// Writes the changed pages and then the snapshot, unless nothing has changed.
    pub fn commit(&mut self, created_ms: u64, is_complete: bool) -> anyhow::Result<()> {
        let (is_changed, log_end) = (self.is_changed(), self.log_end.filter(|it| Some(it.lineage) == self.lineage()));
        if let Some((mark, end)) = self.mark.as_mut().zip(log_end)
            && is_complete
            && (is_changed || end.number >= mark.end.number + UNMARKED_SEGMENTS_MAX)
        {
            mark.end = end;
        }
        let is_same = self.is_committed();
        self.committed_at = Instant::now();
        if is_same && (!is_complete || self.follows_complete()) {
            return Ok(());
        }
        self.write_pages()?;
        self.check_head()?;
        self.manifest.created_ms = created_ms;
        let (target, name) = (self.uploader.target, manifest::name(self.uploader.serial, created_ms, is_complete));
        target.update(|state| state.heads.push(name.clone()))?;
        let bytes = self.uploader.repository.write_manifest(&name, &self.manifest, self.mark.as_ref())?;
        target.reserve(bytes, Instant::now());
        target.update(|state| {
            state.heads = vec![name.clone()];
            if is_complete {
                state.based_lineage = self.lineage();
            }
            if let Some(end) = log_end.filter(|end| Some(end.lineage) == state.lineage) {
                state.segment = state.segment.max(end.number);
            }
            (state.stored_bytes, state.preserved) = (self.manifest.bytes(), self.manifest.preserved.clone());
        })?;
        if is_complete {
            self.newest_complete = Some(name.clone());
            target.progress.set(|it| (it.snapshot, it.lineage) = (name.clone(), self.lineage()));
        }
        (self.head, self.committed, self.has_diverged) =
            (Some(name), Some((self.manifest.clone(), self.mark.clone())), false);
        self.uploader.serial = self.uploader.serial.saturating_add(1);
        Ok(())
    }

    fn write_pages(&mut self) -> anyhow::Result<()> {
        let packs = self.shelves.values_mut().flat_map(|shelf| shelf.values_mut());
        workers::for_each(packs.chain(self.manifest.files.values_mut()), |entry, _| {
            if let Chunks::Inline(chunks) = &entry.chunks
                && chunks.len() > INLINE_CHUNKS_MAX
            {
                entry.chunks = Chunks::Page(self.uploader.put(&mut encode(chunks))?);
            }
            Ok(())
        })?;
        for number in std::mem::take(&mut self.changed) {
            let shelf = &self.shelves[&number];
            let bytes = shelf.values().map(|entry| entry.bytes).sum();
            self.manifest.shelves.insert(number, (self.uploader.put(&mut encode(shelf))?, bytes));
        }
        Ok(())
    }
}

fn newest_intact<'n>(
    repository: &Repository,
    names: impl DoubleEndedIterator<Item = &'n String>,
) -> anyhow::Result<Option<(Manifest, Option<Mark>)>> {
    let read = |name| repository.read_manifest_at(&format!("{SNAPSHOTS}/{name}"));
    names.rev().find_map(|name| unless_damaged(read(name)).transpose()).transpose()
}
