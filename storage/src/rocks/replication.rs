//! Hands out a database's [changes](crate::changes), and applies them to a checkpoint of it.

use std::path::{Path, PathBuf};
use std::sync::atomic::Ordering;

use rocksdb::WriteBatch;

use super::RocksEngine;
use super::history::{self, History};
use crate::changes::{Changes, Cursor, ReplayError};
use crate::engine::{EngineError, wait_durable};
use crate::integrity;

/// The sequence numbers of a record's first and last change.
fn span(record: &[u8]) -> Option<(u64, u64)> {
    let (first, rest) = record.split_first_chunk()?;
    let (first, count) = (u64::from_le_bytes(*first), u32::from_le_bytes(*rest.first_chunk()?));
    Some((first, first.checked_add(count.checked_sub(1)?.into())?))
}

impl RocksEngine {
    /// Sets whether the database in `directory` keeps its [`Changes`], from its next opening on.
    pub fn keep_changes(directory: &Path, is_kept: bool) -> Result<(), EngineError> {
        let _lock = directory.exists().then(|| integrity::lock(directory)).transpose()?;
        history::switch(directory, is_kept).map_err(|error| integrity::io_error(directory, &error))
    }

    /// Where it keeps them. A backup needs neither path.
    pub fn change_files(directory: &Path) -> [PathBuf; 2] {
        [history::FILE, history::ARCHIVE].map(|name| directory.join(name))
    }

    /// The sequence number of the newest change that RocksDB has. Submitted batches count after [`Self::sync`].
    pub fn sequence(&self) -> u64 {
        self.store.db.latest_sequence_number()
    }

    /// Blocks until all that was submitted or replayed is durable.
    pub fn sync(&self) -> Result<(), EngineError> {
        wait_durable(self, self.flusher.submit(|| ())?)
    }

    /// Applies records of the database that this one is a checkpoint of, and skips those that it has. Nothing else
    /// may have been written here, because that takes their sequence numbers.
    pub fn replay(&self, records: &[Vec<u8>]) -> Result<(), ReplayError> {
        self.hand_on()?;
        self.store.look_at_free_space()?;
        for record in records {
            let ((next, last), has) = (span(record).ok_or(ReplayError::Malformed)?, self.sequence());
            if last <= has {
                continue;
            }
            if next != has + 1 {
                return Err(ReplayError::Gap { has, next });
            }
            self.store.check_reserve(|| false)?;
            self.store.write(WriteBatch::from_data(record)).inspect_err(|error| self.flusher.kill(error))?;
            self.store.hot.clear();
            self.flusher.submit(|| ())?;
        }
        Ok(())
    }

    /// The records after `sequence` in the write-ahead logs. RocksDB's iterator passes over missing logs in silence,
    /// ends at an error as at the end, and yields the empty batch that it writes after a torn log.
    fn logged(&self, sequence: u64) -> impl Iterator<Item = Vec<u8>> {
        let batches = self.store.db.get_updates_since(sequence).into_iter().flatten().map_while(Result::ok);
        batches.filter(|(_, batch)| !batch.is_empty()).map(|(_, batch)| batch.data().to_vec())
    }
}

impl Changes for RocksEngine {
    fn written(&self) -> u64 {
        self.sequence()
    }

    fn has_lost(&self, cursor: Cursor) -> bool {
        self.store.history.as_ref().is_some_and(|history| history.has_lost(cursor))
    }

    fn cut(&self) -> Result<Cursor, EngineError> {
        let durable = || self.store.durable_sequence.load(Ordering::SeqCst);
        self.hand_on()?;
        if durable() < self.sequence() {
            self.sync()?;
        }
        Ok(Cursor::new(self.store.history.as_ref().map_or(0, History::session), durable()))
    }

    fn read(&self, cursor: &mut Cursor, cut: Cursor, bytes: usize) -> Option<Vec<Vec<u8>>> {
        let history =
            self.store.history.as_ref().filter(|it| it.includes(*cursor) && cursor.sequence <= cut.sequence)?;
        let (mut sequence, mut records, mut total, mut logged) = (cursor.sequence, Vec::new(), 0, None);
        while sequence < cut.sequence && total < bytes {
            let record = match history.recent(sequence + 1) {
                Some(record) => {
                    logged = None;
                    record
                }
                None => logged.get_or_insert_with(|| self.logged(sequence)).next()?,
            };
            sequence = span(&record).filter(|(first, _)| *first == sequence + 1)?.1;
            total += record.len();
            records.push(record);
        }
        *cursor = Cursor::new(cut.session, sequence);
        Some(records)
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::{Batch, Engine, EngineOptions, Table, View};

    fn open(directory: &Path, tables: &[Table]) -> RocksEngine {
        RocksEngine::open(directory, tables, EngineOptions { reserve_bytes: 0, ..EngineOptions::default() }).unwrap()
    }

    fn keeping(directory: &Path) -> RocksEngine {
        RocksEngine::keep_changes(directory, true).unwrap();
        open(directory, &["a", "b"])
    }

    fn write(engine: &RocksEngine, key: u8, bytes: usize) -> Cursor {
        let mut batch = Batch::new();
        batch.put("a", [key], vec![key; bytes]).delete_range("b", [0], [key]).put("b", [key], b"").put("a", b"", [key]);
        engine.submit(batch).unwrap();
        engine.cut().unwrap()
    }

    fn since(engine: &RocksEngine, mut cursor: Cursor) -> Option<Vec<Vec<u8>>> {
        engine.read(&mut cursor, engine.cut().unwrap(), usize::MAX)
    }

    #[test]
    fn a_checkpoint_follows_its_database_across_restarts_and_beyond_the_memory() {
        let scratch = tempfile::tempdir().unwrap();
        let [original, copy] = ["original", "copy"].map(|name| scratch.path().join(name));
        let mut engine = keeping(&original);
        let mut cursor = engine.cut().unwrap();
        let at_checkpoint = write(&engine, 1, 10);
        engine.checkpoint(&copy).unwrap();
        let copy = open(&copy, &["a", "b"]);
        assert_eq!((copy.sequence(), copy.get("a", b"")), (at_checkpoint.sequence, Ok(Some(vec![1]))));
        assert!(copy.changes().is_none());
        for keys in [2..4, 4..4, 4..5, 5..16] {
            drop(engine);
            engine = open(&original, &["a", "b"]);
            for key in keys {
                write(&engine, key, 1 << 20);
            }
        }
        let (all, cut) = (since(&engine, cursor).unwrap(), engine.cut().unwrap());
        assert!(matches!(copy.replay(&all[2..]), Err(ReplayError::Gap { .. })));
        assert_eq!(copy.replay(&[vec![1; 11]]), Err(ReplayError::Malformed));
        for expected in all.chunks(1) {
            assert!(engine.read(&mut cursor, cut, 1).unwrap() == expected);
            copy.replay(expected).unwrap();
        }
        copy.replay(&all[..3]).unwrap();
        assert_eq!((cursor, copy.sequence(), copy.get("a", b"")), (cut, cut.sequence, Ok(Some(vec![15]))));
        assert!(["a", "b"].iter().all(|it| copy.scan_prefix(it, b"", 99) == engine.scan_prefix(it, b"", 99)));
    }

    #[test]
    fn a_cursor_ends_with_a_purge_a_rollback_or_a_new_table() {
        let scratch = tempfile::tempdir().unwrap();
        let [original, older] = ["original", "older"].map(|name| scratch.path().join(name));
        let engine = keeping(&original);
        let first = write(&engine, 1, 10);
        engine.checkpoint(&older).unwrap();
        fs::copy(original.join(history::FILE), older.join(history::FILE)).unwrap();
        let second = write(&engine, 2, 10);
        drop(engine);

        let rolled_back = keeping(&older);
        assert_eq!(write(&rolled_back, 3, 10).sequence, second.sequence);
        assert!(since(&rolled_back, first).is_some() && since(&rolled_back, second).is_none());
        assert_eq!([first, second].map(|it| rolled_back.has_lost(it)), [false, true]);

        let engine = keeping(&original);
        assert!(since(&engine, first).is_some());
        engine.purge().unwrap();
        let third = write(&engine, 3, 10);
        assert!(since(&engine, first).is_none() && since(&engine, second).is_some());
        drop(engine);
        assert!(since(&open(&original, &["a", "b", "c"]), third).is_none());

        RocksEngine::keep_changes(&original, false).unwrap();
        assert!(open(&original, &[]).changes().is_none());
        assert_eq!(fs::read_dir(original.join(history::ARCHIVE)).unwrap().count(), 0);
    }
}
