//! The search index: one row for each own study and complete working copy, sorted by date and UID.
//!
//! It exists only in memory, so the disk reveals nothing through it. It is built from the catalogue after each start
//! and follows every write. It only selects candidates: the catalogue's record decides whether a study matches.
//!
//! A study's key is `<date>\0<uid>`, as in the catalogue's index by date. A copy's key adds `\0` and its record's key.

mod engine;
mod filter;
mod rows;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::sync::{Arc, PoisonError, RwLock, RwLockWriteGuard};
use std::time::Instant;

use tessera_site::catalogue::copies::{COPIES, CopyRecord, CopyState};
use tessera_site::catalogue::{self, CATALOGUE, CatalogueError, StudyRecord};
use tessera_storage::engine::{Engine, EngineError, Operation, Table, View};

use self::filter::Cells;
pub(super) use self::filter::Filter;
use self::rows::Rows;
use super::QueryError;
use super::cancellation::{self, Cancellation};
use crate::Archive;

/// The records that are read at a time.
const PAGE: usize = 256;

type RecordKey = (Table, Vec<u8>);

/// The effect of one write on the index.
enum Change {
    /// A study's or a copy's record, with its new row if it has one.
    Record(RecordKey, Option<(Vec<u8>, Cells)>),
    /// A study no longer has this key.
    Removed(Vec<u8>),
}

fn row_key(study: &StudyRecord) -> Vec<u8> {
    [study.description.study_date.as_bytes(), study.description.study.as_bytes()].join(&0)
}

impl Change {
    fn of(operation: Operation<'_>) -> Option<Self> {
        let damaged = |_: &_| tracing::error!("a damaged study record is missing from searches; restore a backup");
        Some(match operation {
            Operation::Put { table: CATALOGUE, key: key @ [b's', ..], value } => {
                let study: Option<StudyRecord> = catalogue::load(value).inspect_err(damaged).ok();
                Self::Record((CATALOGUE, key.to_vec()), study.map(|study| (row_key(&study), filter::cells(&study))))
            }
            Operation::Put { table: COPIES, key: key @ [b'c', ..], value } => {
                let copy: Option<CopyRecord> = catalogue::load(value).inspect_err(damaged).ok();
                let row = |copy: CopyRecord| ([&row_key(&copy.study), key].join(&0), filter::cells(&copy.study));
                Self::Record((COPIES, key.to_vec()), copy.filter(|copy| copy.state == CopyState::Complete).map(row))
            }
            Operation::Delete { table: CATALOGUE, key: key @ [b's', ..] } => {
                Self::Record((CATALOGUE, key.to_vec()), None)
            }
            Operation::Delete { table: COPIES, key: key @ [b'c', ..] } => Self::Record((COPIES, key.to_vec()), None),
            Operation::Delete { table: CATALOGUE, key: [b'd', key @ ..] } => Self::Removed(key.to_vec()),
            _ => return None,
        })
    }
}

#[derive(Default)]
struct State {
    rows: Rows,
    is_built: bool,
    /// The row key of each copy, by the key of its record.
    copies: BTreeMap<Vec<u8>, Vec<u8>>,
    /// While the build reads a page: the records written meanwhile, of which it may have read an old version.
    written: Option<BTreeSet<RecordKey>>,
}

impl State {
    fn apply(&mut self, change: Change) {
        let (record, row) = match change {
            Change::Record(record, row) => (record, row),
            Change::Removed(key) => return self.rows.remove(&key),
        };
        if record.0 == COPIES {
            if let Some(old) = self.copies.remove(&record.1) {
                self.rows.remove(&old);
            }
            self.copies.extend(row.iter().map(|(key, _)| (record.1.clone(), key.clone())));
        }
        if let Some((key, cells)) = row {
            self.rows.put(&key, &cells);
        }
        if let Some(written) = &mut self.written {
            written.insert(record);
        }
    }
}

pub struct StudyIndex {
    state: RwLock<State>,
}

impl StudyIndex {
    /// Returns an index that has only the copies so far, and the engine that all writers must use from now on.
    pub fn attach(inner: Arc<dyn Engine>) -> Result<(Arc<Self>, Arc<dyn Engine>), EngineError> {
        let (index, mut from) = (Arc::new(Self { state: RwLock::default() }), b"c".to_vec());
        while index.read_page(&*inner, COPIES, &mut from, b"d")? {}
        Ok((index.clone(), Arc::new(engine::IndexingEngine { inner, index })))
    }

    fn write(&self) -> RwLockWriteGuard<'_, State> {
        self.state.write().unwrap_or_else(PoisonError::into_inner)
    }

    fn apply(&self, changes: Vec<Change>) {
        let mut state = self.write();
        changes.into_iter().for_each(|change| state.apply(change));
    }

    /// Indexes all own studies. Only one build may run at a time. Blocks for the disk.
    pub(super) fn build(&self, view: &dyn View, cancellation: &Cancellation) -> Result<(), QueryError> {
        let mut from = b"s".to_vec();
        while self.read_page(view, CATALOGUE, &mut from, b"t").map_err(CatalogueError::from)? {
            cancellation.check_waiting()?;
        }
        self.write().is_built = true;
        Ok(())
    }

    /// Indexes some records and advances `from` past them. Returns whether there may be more.
    fn read_page(&self, view: &dyn View, table: Table, from: &mut Vec<u8>, to: &[u8]) -> Result<bool, EngineError> {
        self.write().written = Some(BTreeSet::new());
        let page = view.scan(table, from, Some(to), PAGE);
        let read = page.iter().flatten().filter_map(|(key, value)| Change::of(Operation::Put { table, key, value }));
        let read: Vec<Change> = read.collect();
        let mut state = self.write();
        let written = state.written.take().unwrap_or_default();
        let is_current = |change: &Change| !matches!(change, Change::Record(record, _) if written.contains(record));
        read.into_iter().filter(is_current).for_each(|change| state.apply(change));
        let page = page?;
        if let Some((last, _)) = page.last() {
            *from = [last, &[0][..]].concat();
        }
        Ok(page.len() == PAGE)
    }

    /// See [`Rows::take_last`]. Until the index is built, own studies come unfiltered from the catalogue's index by date.
    pub(super) fn take_last(
        &self,
        view: &dyn View,
        filter: &Filter,
        range: &mut Range<Vec<u8>>,
    ) -> Result<Vec<Vec<u8>>, CatalogueError> {
        let state = || self.state.read().unwrap_or_else(PoisonError::into_inner);
        if state().is_built {
            return Ok(state().rows.take_last(filter, range));
        }
        let [from, to] = [&range.start, &range.end].map(|key| catalogue::key(b'd', &[key.as_slice()]));
        let page = view.scan_back(CATALOGUE, &from, Some(&to), PAGE)?;
        let mut keys: Vec<Vec<u8>> = page.iter().map(|(key, _)| key[1..].to_vec()).collect();
        let start = keys.last().filter(|_| keys.len() == PAGE).unwrap_or(&range.start).clone();
        let taken = start.clone()..std::mem::replace(&mut range.end, start);
        keys.extend(state().copies.values().filter(|key| taken.contains(*key)).cloned());
        keys.sort_by(|a, b| b.cmp(a));
        Ok(keys)
    }
}

/// Builds an archive's index, without which searches are complete but slow.
pub async fn build_index(archive: Arc<Archive>) {
    let started = Instant::now();
    let build = cancellation::run(move |cancellation| archive.index.build(archive.catalogue().view(), cancellation));
    match build.await {
        Ok(()) => tracing::info!(ms = started.elapsed().as_millis(), "search index built"),
        Err(error) => {
            tracing::error!(%error, "cannot build the search index; searches stay slow until the node restarts")
        }
    }
}
