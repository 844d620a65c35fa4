//! The search index: one row for each own study and complete working copy, sorted by date and UID. It only selects
//! candidates: the catalogue's record decides whether a study matches.
//!
//! A changed row is journalled in its study's batch, and later merged into its [block](blocks). Both are in the
//! catalogue's table, so they are encrypted, backed up and restored with it. Memory holds the journal, the copies
//! and the blocks' Bloom filters.

mod blocks;
mod changes;
mod engine;
mod filter;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard, RwLockWriteGuard};
use std::time::Instant;

use tessera_site::catalogue::copies::COPIES;
use tessera_site::catalogue::{self, CATALOGUE, CatalogueError};
use tessera_storage::engine::{Batch, Engine, EngineError, Ticket, View};

use self::blocks::{BLOCK_ROWS_MAX, Blocks, Rows};
use self::changes::{Changes, Row};
pub(super) use self::filter::Filter;
use super::QueryError;
use super::cancellation::{self, Cancellation};
use crate::Archive;

/// The records that are read at a time.
const PAGE: usize = 256;
/// Rows that wait to be merged, so that one rewrite of a block takes many.
const JOURNAL_ROWS_MAX: usize = 4 * BLOCK_ROWS_MAX;
/// Followed by a row's key.
const JOURNAL: &[u8] = b"Ij";

struct State {
    blocks: Blocks,
    journal: Rows,
    /// Merging goes round the journal, and continues here.
    merged_until: Vec<u8>,
    copies: Rows,
    /// The row key of each copy, by the key of its record.
    copy_keys: BTreeMap<Vec<u8>, Vec<u8>>,
}

impl State {
    fn set_copy(&mut self, record: Vec<u8>, row: Option<Row>) {
        if let Some(old) = self.copy_keys.remove(&record) {
            self.copies.remove(&old);
        }
        if let Some((key, cells)) = row {
            self.copy_keys.insert(record, key.clone());
            self.copies.insert(key, cells);
        }
    }

    /// Moves the next rows of the journal into their block.
    fn merge_next(&mut self, engine: &dyn Engine) -> Result<(), EngineError> {
        let mut next = self.journal.range(self.merged_until.clone()..).peekable();
        let bound = next.peek().map(|(key, _)| self.blocks.bound_of(key));
        let next = next.take_while(|(key, _)| Some(self.blocks.bound_of(key)) == bound).take(BLOCK_ROWS_MAX);
        let (rows, mut batch) = (Vec::from_iter(next.map(|(key, cells)| (key.clone(), cells.clone()))), Batch::new());
        self.merged_until = rows.last().map(|(key, _)| [key.as_slice(), &[0]].concat()).unwrap_or_default();
        let bounds = self.blocks.merge(engine, &mut batch, &rows, true)?;
        rows.iter().for_each(|(key, _)| _ = batch.delete(CATALOGUE, [JOURNAL, key].concat()));
        engine.submit(batch)?;
        self.blocks.bounds.extend(bounds);
        rows.iter().for_each(|(key, _)| _ = self.journal.remove(key));
        Ok(())
    }

    /// Searches the last block in `range` that may match. Returns how far that went, and the keys.
    fn find_last(
        &self,
        view: &dyn View,
        filter: &Filter,
        range: &Range<Vec<u8>>,
    ) -> Result<(Vec<u8>, Vec<Vec<u8>>), EngineError> {
        match self.blocks.last_candidate(filter, range) {
            Some(bound) => Ok((bound.clone(), blocks::find(view, bound, filter)?)),
            None => Ok(Default::default()),
        }
    }
}

pub struct StudyIndex {
    engine: Arc<dyn Engine>,
    state: RwLock<State>,
}

impl StudyIndex {
    /// Returns the stored index, and the engine that all writers must use from now on.
    pub fn attach(inner: Arc<dyn Engine>) -> Result<(Arc<Self>, Arc<dyn Engine>), EngineError> {
        let (journal, merged_until, copies, copy_keys) = Default::default();
        let mut state = State { blocks: Blocks::open(&*inner)?, journal, merged_until, copies, copy_keys };
        for (key, cells) in inner.scan_prefix(CATALOGUE, JOURNAL, usize::MAX)? {
            state.journal.insert(key[JOURNAL.len()..].to_vec(), catalogue::load(&cells).map_err(blocks::damaged)?);
        }
        let mut from = b"c".to_vec();
        while let page = inner.scan(COPIES, &from, Some(b"d"), PAGE)?
            && let Some((last, _)) = page.last()
        {
            from = [last.as_slice(), &[0]].concat();
            page.iter().for_each(|(key, value)| state.set_copy(key.clone(), changes::copy_row(key, value)));
        }
        let index = Arc::new(Self { engine: inner.clone(), state: RwLock::new(state) });
        Ok((index.clone(), Arc::new(engine::IndexingEngine { inner, index })))
    }

    fn read(&self) -> RwLockReadGuard<'_, State> {
        self.state.read().unwrap_or_else(PoisonError::into_inner)
    }

    fn write(&self) -> RwLockWriteGuard<'_, State> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn submit(&self, mut batch: Batch) -> Result<Ticket, EngineError> {
        let Changes { studies, copies } = Changes::of(&*self.engine, &batch)?;
        if studies.is_empty() && copies.is_empty() {
            return self.engine.submit(batch);
        }
        studies.iter().for_each(|(key, cells)| catalogue::store(&mut batch, [JOURNAL, key].concat(), cells));
        let mut state = self.write();
        let ticket = self.engine.submit(batch)?;
        state.journal.extend(studies);
        copies.into_iter().for_each(|(record, row)| state.set_copy(record, row));
        while state.journal.len() > JOURNAL_ROWS_MAX {
            if let Err(error) = state.merge_next(&*self.engine) {
                tracing::warn!(%error, "failed to compact the search index; will retry");
                break;
            }
        }
        Ok(ticket)
    }

    /// Indexes the studies that an earlier release stored. Only one build may run at a time. Blocks for the disk.
    fn build(&self, cancellation: &Cancellation) -> Result<(), QueryError> {
        for step in [Self::upgrade_block, Self::build_page] {
            while step(self).map_err(CatalogueError::from)? {
                cancellation.check_waiting()?;
            }
        }
        Ok(())
    }

    /// Gives one block of release 0.3 or 0.4 its Bloom filter, and at the end deletes that release's tokens. Returns
    /// whether more may remain.
    fn upgrade_block(&self) -> Result<bool, EngineError> {
        let state = self.read();
        let mut batch = Batch::new();
        let blooms = state.blocks.add_bloom(&*self.engine, &mut batch)?;
        drop(state);
        let has_more = !blooms.is_empty();
        if !has_more {
            blocks::delete_legacy_tokens(&*self.engine, &mut batch)?;
        }
        // A merge may have given the block a newer filter meanwhile.
        let mut state = self.write();
        if !batch.is_empty() && blooms.iter().all(|(bound, _)| state.blocks.bounds[bound].is_empty()) {
            self.engine.submit(batch)?;
            state.blocks.bounds.extend(blooms);
        }
        Ok(has_more)
    }

    /// Returns whether more may remain.
    pub(super) fn build_page(&self) -> Result<bool, EngineError> {
        let (engine, mut header, mut rows) = (&*self.engine, self.read().blocks.header.clone(), Vec::new());
        let Some(from) = &header.unbuilt else { return Ok(false) };
        let page = engine.scan(CATALOGUE, &catalogue::key(b'd', &[from.as_slice()]), Some(b"e"), BLOCK_ROWS_MAX)?;
        for uid in page.iter().filter_map(|(key, _)| key.rsplit(|byte| *byte == 0).next()) {
            rows.extend(engine.get(CATALOGUE, &catalogue::key(b's', &[uid]))?.as_deref().and_then(changes::study_row));
        }
        rows.sort();
        // A study that has changed since it was read has a newer row, in the journal or already in its block.
        let (mut state, mut batch, mut bounds) = (self.write(), Batch::new(), Vec::new());
        for rows in rows.chunk_by(|one, other| state.blocks.bound_of(&one.0) == state.blocks.bound_of(&other.0)) {
            bounds.extend(state.blocks.merge(engine, &mut batch, rows, false)?);
        }
        header.unbuilt = page.get(BLOCK_ROWS_MAX - 1).map(|(last, _)| [&last[1..], &[0]].concat());
        header.put(&mut batch);
        engine.submit(batch)?;
        state.blocks.bounds.extend(bounds);
        state.blocks.header = header;
        Ok(true)
    }

    /// Returns the last keys in `range` whose rows may pass the filter, in descending order, and shortens the range to
    /// what remains to be searched. It may return none although more remain.
    ///
    /// Without terms, and until the index is built, own studies are exactly those in the catalogue's index by date.
    pub(super) fn take_last(
        &self,
        view: &dyn View,
        filter: &Filter,
        range: &mut Range<Vec<u8>>,
    ) -> Result<Vec<Vec<u8>>, CatalogueError> {
        let state = self.read();
        let is_filtered = !filter.0.is_empty() && state.blocks.header.unbuilt.is_none();
        let (start, stored) = if is_filtered { state.find_last(view, filter, range)? } else { by_date(view, range)? };
        let start = start.max(range.start.clone());
        let taken = start.clone()..std::mem::replace(&mut range.end, start);
        let mut keys = BTreeSet::from_iter(stored.into_iter().filter(|key| taken.contains(key)));
        for rows in is_filtered.then_some(&state.journal).into_iter().chain([&state.copies]) {
            keys.extend(
                rows.range(taken.clone()).filter(|(_, cells)| filter.accepts(cells)).map(|(key, _)| key.clone()),
            );
        }
        Ok(keys.into_iter().rev().collect())
    }
}

impl Archive {
    /// The UIDs of the own studies between two dates (inclusive) whose accession number may be the text, or end with
    /// it. `None` if the index cannot tell, as while it is being built. Blocks for the disk.
    pub fn accession_candidates(
        &self,
        text: &str,
        is_suffix: bool,
        [first, last]: &[String; 2],
    ) -> Result<Option<Vec<String>>, CatalogueError> {
        let is_built = self.index.read().blocks.header.unbuilt.is_none();
        let Some(filter) = Filter::of_accession(text, is_suffix).filter(|_| is_built) else { return Ok(None) };
        let (mut unread, mut uids) = (first.clone().into_bytes()..format!("{last}\x01").into_bytes(), Vec::new());
        while !unread.is_empty() {
            for key in self.index.take_last(self.catalogue().view(), &filter, &mut unread)? {
                // A copy's key has further parts.
                if let [_, uid] = Vec::from_iter(key.split(|byte| *byte == 0))[..] {
                    uids.push(String::from_utf8_lossy(uid).into_owned());
                }
            }
        }
        Ok(Some(uids))
    }
}

/// Like [`State::find_last`], without a filter.
fn by_date(view: &dyn View, range: &Range<Vec<u8>>) -> Result<(Vec<u8>, Vec<Vec<u8>>), EngineError> {
    let [from, to] = [&range.start, &range.end].map(|key| catalogue::key(b'd', &[key.as_slice()]));
    let keys =
        Vec::from_iter(view.scan_back(CATALOGUE, &from, Some(&to), PAGE)?.iter().map(|(key, _)| key[1..].to_vec()));
    Ok((keys.get(PAGE - 1).cloned().unwrap_or_default(), keys))
}

/// Completes an archive's index after an upgrade. Until then, searches are complete but slow.
pub async fn build_index(archive: Arc<Archive>) {
    let started = Instant::now();
    let build = cancellation::run(move |cancellation| archive.index.build(cancellation));
    match build.await {
        Ok(()) => tracing::info!(ms = started.elapsed().as_millis(), "search index built"),
        Err(error) => {
            tracing::error!(%error, "cannot build the search index; searches stay slow until the node restarts")
        }
    }
}
