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

use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};
use std::ops::Range;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::engine::{Batch, EngineError, KeyBytes, Operation, Table, key_head};

/// With so much gathered, who submits the next batch hands it on first, bytes.
const BYTES_MAX: usize = 8 * 1024 * 1024;
/// What a row takes beside its key and value.
const ROW_BYTES: usize = 64;
/// A deleted range counts for so much, since every read looks at each.
const RANGE_BYTES: usize = BYTES_MAX / 64;

/// What some batches together do to one table: first the ranges go, then the rows change.
#[derive(Default)]
pub(crate) struct Changes {
    pub deleted: Vec<Range<Vec<u8>>>,
    /// Every version, the newest last.
    rows: Vec<Row>,
    /// Their keys and values.
    bytes: Vec<u8>,
    /// Made when somebody looks for a row: of most tables nobody does, so soon.
    index: Mutex<Index>,
}

/// Places in [`Changes::bytes`]; without a value it is deleted.
struct Row {
    key: Range<usize>,
    value: Option<Range<usize>>,
}

/// Which is the newest of each key among the first `rows`.
#[derive(Default)]
struct Index {
    newest: HashMap<KeyBytes, usize>,
    rows: usize,
}

pub(crate) type Tables = BTreeMap<Table, Changes>;

/// A key with its value.
type Version<'c> = (&'c [u8], Option<&'c [u8]>);

impl Changes {
    pub fn deletes(&self, key: &[u8]) -> bool {
        self.deleted.iter().any(|range| range.start[..] <= *key && *key < range.end[..])
    }

    fn get(&self, key: &[u8]) -> Option<Option<Vec<u8>>> {
        let mut index = lock(&self.index);
        for number in std::mem::replace(&mut index.rows, self.rows.len())..self.rows.len() {
            index.newest.insert(KeyBytes::from_slice(self.version(number).0), number);
        }
        let row = index.newest.get(key).map(|number| self.version(*number).1.map(<[u8]>::to_vec));
        row.or_else(|| self.deletes(key).then_some(None))
    }

    fn version(&self, number: usize) -> Version<'_> {
        let Row { key, value } = &self.rows[number];
        (&self.bytes[key.clone()], value.clone().map(|value| &self.bytes[value]))
    }

    /// The numbers of each row's newest version, and of some older ones before it.
    fn latest(&self) -> Vec<usize> {
        let index = lock(&self.index);
        index.newest.values().copied().chain(index.rows..self.rows.len()).collect()
    }

    /// Who takes these one after the other has the newest of each row.
    pub fn versions(&self) -> impl Iterator<Item = Version<'_>> {
        self.latest().into_iter().map(|number| self.version(number))
    }

    /// The newest version of each row, in the order of the keys.
    pub fn rows(&self) -> Vec<Version<'_>> {
        let ranked = |number| (key_head(self.version(number).0), self.version(number).0, Reverse(number));
        let mut rows: Vec<_> = self.latest().into_iter().map(ranked).collect();
        rows.sort_unstable();
        rows.dedup_by_key(|(head, key, _)| (*head, *key));
        rows.into_iter().map(|(.., Reverse(number))| self.version(number)).collect()
    }

    pub fn set(&mut self, key: &[u8], value: Option<&[u8]>) {
        let mut keep = |part: &[u8]| {
            self.bytes.extend_from_slice(part);
            self.bytes.len() - part.len()..self.bytes.len()
        };
        self.rows.push(Row { key: keep(key), value: value.map(keep) });
    }

    /// Keeps room for a few times as much as it had, no more.
    fn clear(&mut self) {
        let index = self.index.get_mut().unwrap_or_else(PoisonError::into_inner);
        index.newest.shrink_to(4 * self.rows.len());
        self.rows.shrink_to(4 * self.rows.len());
        self.bytes.shrink_to(4 * self.bytes.len());
        index.newest.clear();
        index.rows = 0;
        self.rows.clear();
        self.bytes.clear();
        self.deleted.clear();
    }

    fn delete(&mut self, range: Range<&[u8]>) {
        self.rows.retain(|row| !range.contains(&&self.bytes[row.key.clone()]));
        self.index = Mutex::default();
        self.deleted.push(range.start.to_vec()..range.end.to_vec());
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
    /// Empty, with the memory of what was handed on last: fresh memory costs more than filling it.
    spare: Tables,
}

/// Nothing under these locks stops half-way, so a poisoned one holds what is sound.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Unwritten {
    /// Readers see all of it from now on, and saw none before.
    pub fn add(&self, batch: Batch) {
        let Waiting { gathered, bytes, spare, .. } = &mut *lock(&self.waiting);
        *bytes += batch.bytes_len() + ROW_BYTES * batch.len();
        for operation in batch.operations() {
            let changes =
                gathered.entry(operation.table()).or_insert_with_key(|table| spare.remove(table).unwrap_or_default());
            match operation {
                Operation::Put { key, value, .. } => changes.set(key, Some(value)),
                Operation::Delete { key, .. } => changes.set(key, None),
                Operation::DeleteRange { from, to, .. } if from < to => {
                    changes.delete(from..to);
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
        let mut spare = Arc::into_inner(tables).filter(|_| bytes < BYTES_MAX).unwrap_or_default();
        spare.values_mut().for_each(Changes::clear);
        lock(&self.waiting).spare = spare;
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

    #[test]
    fn the_database_gets_the_newest_version_whether_or_not_somebody_looked_for_it() {
        let unwritten = Unwritten::default();
        // The second time in the memory of the first.
        for looks in [true, false] {
            add(&unwritten, |batch| batch.put("t", "c", "1").put("t", "a", "1").put("t", "c", "2").put("t", "b", "1"));
            assert!(!looks || seen(&unwritten) == "112?");
            add(&unwritten, |batch| batch.put("t", "a", "2").delete("t", "b").put("t", "a", "3"));
            let write = |tables: &Tables, _| {
                let newest: [Version<'_>; 3] = [(b"a", Some(b"3")), (b"b", None), (b"c", Some(b"2"))];
                assert_eq!(tables["t"].rows(), newest);
                assert_eq!(tables["t"].versions().collect::<BTreeMap<_, _>>(), newest.into());
                Ok(())
            };
            assert_eq!(unwritten.hand_on(write), Ok(()));
        }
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
