//! Batches that the engine has taken and RocksDB has not yet: they go there together, before the next sync at the latest.
//!
//! RocksDB keeps every version of a row in memory and searches a place for each, which is most of what a small batch costs. Of
//! many batches together it gets the last version of each row alone, in the order of the keys, and mostly on the flusher's thread.
//! Nothing is less safe for it: before a sync RocksDB's log lies in this process's memory too.
//!
//! Invariants:
//! 1. What is handed on is whole batches, all that were taken until then, in one write; one such write at a time. So the
//!    database always holds a prefix of them.
//! 2. A row is found here until the database has it.
//! 3. After a write that failed nothing is handed on any more.
//!
//! Not here: scans and snapshots. Before those, what is here is handed on.

use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::engine::{Batch, EngineError, KeyBytes, Operation, Table};

/// With so much gathered, who submits the next batch hands it on first, bytes.
const BYTES_MAX: usize = 4 * 1024 * 1024;
/// What a row takes beside its key and value.
const ROW_BYTES: usize = 64;
/// A deleted range counts for so much, since every read looks at each.
const RANGE_BYTES: usize = BYTES_MAX / 64;

/// What some batches together do to one table: first the ranges go, then the rows change.
#[derive(Default)]
pub(crate) struct Changes {
    pub deleted: Vec<Range<Vec<u8>>>,
    /// Where each one's value is; `None`: it is deleted.
    rows: HashMap<KeyBytes, Option<Range<usize>>>,
    /// One behind the other, so that a batch's own small pieces of memory are free for the next one at once.
    values: Vec<u8>,
}

pub(crate) type Tables = BTreeMap<Table, Changes>;

impl Changes {
    pub fn deletes(&self, key: &[u8]) -> bool {
        self.deleted.iter().any(|range| range.start[..] <= *key && *key < range.end[..])
    }

    fn get(&self, key: &[u8]) -> Option<Option<Vec<u8>>> {
        let row = self.rows.get(key).map(|place| self.value(place).map(<[u8]>::to_vec));
        row.or_else(|| self.deletes(key).then_some(None))
    }

    /// Keys with their values, in no order.
    pub fn rows(&self) -> impl Iterator<Item = (&[u8], Option<&[u8]>)> {
        self.rows.iter().map(|(key, place)| (&key[..], self.value(place)))
    }

    fn value(&self, place: &Option<Range<usize>>) -> Option<&[u8]> {
        Some(&self.values[place.clone()?])
    }

    pub fn set(&mut self, key: &[u8], value: Option<&[u8]>) {
        let begins = self.values.len();
        self.values.extend_from_slice(value.unwrap_or_default());
        self.rows.insert(KeyBytes::from_slice(key), value.map(|_| begins..self.values.len()));
    }
}

/// See the module's header.
#[derive(Default)]
pub(crate) struct Unwritten {
    waiting: Mutex<Waiting>,
    /// Held by who hands on; why that failed, if it ever did.
    failure: Mutex<Option<EngineError>>,
}

#[derive(Default)]
struct Waiting {
    gathered: Tables,
    bytes: usize,
    /// Older than what is gathered.
    on_its_way: Arc<Tables>,
}

/// Nothing under these locks stops half-way, so a poisoned one holds what is sound.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Unwritten {
    /// Readers see all of it from now on, and saw none before.
    pub fn add(&self, batch: Batch) {
        let Waiting { gathered, bytes, .. } = &mut *lock(&self.waiting);
        *bytes += batch.bytes_len() + ROW_BYTES * batch.len();
        for operation in batch.into_operations() {
            let changes = gathered.entry(operation.table()).or_default();
            match operation {
                Operation::Put { key, value, .. } => changes.set(&key, Some(&value)),
                Operation::Delete { key, .. } => changes.set(&key, None),
                Operation::DeleteRange { from, to, .. } if from < to => {
                    changes.rows.retain(|key, _| key[..] < from[..] || to[..] <= key[..]);
                    changes.deleted.push(from..to);
                    *bytes += RANGE_BYTES;
                }
                Operation::DeleteRange { .. } => {}
            }
        }
    }

    pub fn is_full(&self) -> bool {
        lock(&self.waiting).bytes >= BYTES_MAX
    }

    /// Whether the database lacks something of this table.
    pub fn concerns(&self, table: Table) -> bool {
        let waiting = lock(&self.waiting);
        waiting.gathered.contains_key(table) || waiting.on_its_way.contains_key(table)
    }

    /// The row, or that there is none; `None` where the database knows.
    pub fn get(&self, table: Table, key: &[u8]) -> Option<Option<Vec<u8>>> {
        let waiting = lock(&self.waiting);
        [&waiting.gathered, &*waiting.on_its_way].into_iter().find_map(|tables| tables.get(table)?.get(key))
    }

    /// When this succeeds the database has all that was added before the call. Others add and read meanwhile.
    /// `write` is told how many bytes that is at the most.
    pub fn hand_on(&self, write: impl FnOnce(&Tables, usize) -> Result<(), EngineError>) -> Result<(), EngineError> {
        let mut failure = lock(&self.failure);
        failure.clone().map_or(Ok(()), Err)?;
        let mut waiting = lock(&self.waiting);
        if waiting.gathered.is_empty() {
            return Ok(());
        }
        let tables = Arc::new(std::mem::take(&mut waiting.gathered));
        let bytes = std::mem::take(&mut waiting.bytes);
        waiting.on_its_way = tables.clone();
        drop(waiting);
        write(&tables, bytes).inspect_err(|error| *failure = Some(error.clone()))?;
        lock(&self.waiting).on_its_way = Arc::default();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn add(unwritten: &Unwritten, fill: impl FnOnce(&mut Batch) -> &mut Batch) {
        let mut batch = Batch::new();
        fill(&mut batch);
        unwritten.add(batch);
    }

    /// Of the keys a to d: the value, `-` for none, `?` where the database knows.
    fn seen(unwritten: &Unwritten) -> String {
        let shown = |row: Option<Vec<u8>>| row.map_or('-', |value| value[0].into());
        (b'a'..=b'd').map(|key| unwritten.get("t", &[key]).map_or('?', shown)).collect()
    }

    #[test]
    fn a_row_is_found_until_the_database_has_it_and_the_newest_counts() {
        let unwritten = Unwritten::default();
        add(&unwritten, |batch| batch.put("t", "a", "1").put("t", "b", "1").put("t", "c", "1"));
        let meanwhile = |_: &Tables, _| {
            assert!(unwritten.concerns("t") && !unwritten.concerns("other"));
            assert_eq!(seen(&unwritten), "111?");
            add(&unwritten, |batch| batch.put("t", "b", "2").delete_range("t", "b", "d").put("t", "c", "2"));
            assert_eq!(seen(&unwritten), "1-2?");
            Ok(())
        };
        assert_eq!(unwritten.hand_on(meanwhile), Ok(()));
        assert_eq!(seen(&unwritten), "?-2?");
        assert_eq!(unwritten.hand_on(|_, _| Ok(())), Ok(()));
        assert!(!unwritten.concerns("t"));
    }

    /// Else a sync would call durable what a reader had failed to write.
    #[test]
    fn nothing_follows_a_write_that_failed() {
        let (unwritten, broken) = (Unwritten::default(), Err(EngineError::Io { detail: "simulated".to_owned() }));
        add(&unwritten, |batch| batch.put("t", "a", "1"));
        assert_eq!(unwritten.hand_on(|_, _| broken.clone()), broken);
        assert_eq!(unwritten.hand_on(|_, _| Ok(())), broken);
        add(&unwritten, |batch| batch.put("t", "b", "2"));
        assert_eq!(unwritten.hand_on(|_, _| panic!("written behind a hole")), broken);
    }
}
