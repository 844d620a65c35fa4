//! Removes deleted and overwritten rows from the table files, and rewrites little else.
//!
//! Every large table sees some deletions and some insertions at random keys, so compacting a whole table would rewrite
//! nearly all of it, and the off-site copy would upload it again. A purge instead reads each table in spans of one
//! bottom-level file, and compacts the spans in which it meets a dead entry. It relies on the files alone, so it does
//! not matter which release wrote them, or whether an earlier purge was interrupted.
//!
//! Scattered overwrites still make every span of their key range dead. That holds even if all versions lie in upper
//! levels: `CompactRange` always goes down to the bottom level, and RocksDB keeps a deletion until it gets there.
//!
//! What an open snapshot still sees is moved to the bottom level. RocksDB usually compacts it there once the snapshot is
//! released. It does not in an idle database, or after a restart until another snapshot is released; the next purge does.

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::time::Duration;

use rocksdb::perf::set_perf_stats;
use rocksdb::{
    BottommostLevelCompaction, ColumnFamily, CompactOptions, ErrorKind, LiveFile, PerfContext, PerfMetric,
    PerfStatsLevel, ReadOptions, Snapshot, WaitForCompactOptions,
};

use super::{Store, engine_error, history};
use crate::engine::EngineError;
use crate::integrity;

/// The last of RocksDB's seven levels.
const BOTTOM_LEVEL: i32 = 6;
/// A table file's index of meta blocks has this name if the file has range deletions.
const RANGE_DELETIONS_BLOCK: &[u8] = b"rocksdb.range_del";
/// That index and the footer end the file. They are not compressed, and take a few hundred bytes.
const FILE_TAIL_BYTES: u64 = 2048;
/// How often a level's files with range deletions are split, before those that remain are compacted whole.
const SPLIT_PASSES: usize = 2;
/// A busy database may never be without a compaction.
const SETTLING_MICROSECONDS_MAX: u64 = 60_000_000;

/// A range of keys that includes both ends.
struct Span {
    first: Vec<u8>,
    /// `None` for the end of the table.
    last: Option<Vec<u8>>,
}

impl Span {
    fn of(file: LiveFile) -> Self {
        Self { first: file.start_key.unwrap_or_default(), last: file.end_key }
    }
}

/// One column family.
struct Family<'a> {
    store: &'a Store,
    name: &'a str,
    handle: &'a ColumnFamily,
}

/// Purges what was deleted or overwritten before the call, in all tables.
pub(super) fn run(store: &Store) -> Result<(), EngineError> {
    let mut families = Vec::new();
    for name in &store.families {
        if let Some(handle) = store.db.cf_handle(name) {
            families.push(Family { store, name, handle });
        }
    }
    store.check_compaction_room(&Vec::from_iter(families.iter().map(|family| family.handle)))?;
    let earlier_failures = background_failures(store)?;

    // A range deletion hides dead entries from the search. Those before the snapshot are flushed and then compacted
    // with all that they cover; the search does not see later ones.
    let snapshot = store.db.snapshot();
    // A write-ahead log is deleted only when every table has been flushed.
    for family in &families {
        store.db.flush_cf(family.handle).map_err(|error| engine_error(&error))?;
    }
    let dead_spans = families.iter().map(|family| family.dead_spans(&snapshot)).collect::<Result<Vec<_>, _>>()?;
    drop(snapshot);

    for (family, spans) in families.iter().zip(dead_spans) {
        for span in spans {
            family.compact(&span)?;
        }
        family.compact_range_deletions()?;
    }
    settle(store)?;
    if background_failures(store)? > earlier_failures {
        return Err(EngineError::Io { detail: format!("a compaction failed in {}", store.directory.display()) });
    }
    history::remove_logs(&store.directory, Duration::ZERO)
        .map_err(|error| integrity::io_error(&store.directory, &error))
}

/// How many flushes and compactions have failed since the opening. The binding discards a manual compaction's result,
/// and RocksDB clears an error that it recovers from, such as a full disk.
fn background_failures(store: &Store) -> Result<u64, EngineError> {
    let count = store.db.property_int_value("rocksdb.background-errors").map_err(|error| engine_error(&error))?;
    Ok(count.unwrap_or(0))
}

/// Waits for the background compactions, which keep replaced files on the disk. Reports an error that still lasts.
fn settle(store: &Store) -> Result<(), EngineError> {
    let mut options = WaitForCompactOptions::default();
    options.set_timeout(SETTLING_MICROSECONDS_MAX);
    match store.db.wait_for_compact(&options) {
        Err(error) if error.kind() != ErrorKind::TimedOut => Err(engine_error(&error)),
        _ => Ok(()),
    }
}

impl Family<'_> {
    fn files(&self, level: i32) -> Result<Vec<LiveFile>, EngineError> {
        let mut files = self.store.db.live_files().map_err(|error| engine_error(&error))?;
        files.retain(|file| file.level == level && file.column_family_name == self.name);
        Ok(files)
    }

    /// Divides all possible keys at the ends of the bottom-level files.
    fn spans(&self) -> Result<Vec<Span>, EngineError> {
        let ends = BTreeSet::from_iter(self.files(BOTTOM_LEVEL)?.into_iter().filter_map(|file| file.end_key));
        let mut spans = Vec::new();
        let mut first = Vec::new();
        for end in ends {
            let next = successor(&end);
            spans.push(Span { first, last: Some(end) });
            first = next;
        }
        spans.push(Span { first, last: None });
        Ok(spans)
    }

    /// The spans with a dead entry. Neighbours are joined.
    fn dead_spans(&self, snapshot: &Snapshot<'_>) -> Result<Vec<Span>, EngineError> {
        let mut dead: Vec<Span> = Vec::new();
        for span in self.spans()? {
            set_perf_stats(PerfStatsLevel::EnableCount);
            let is_dead = self.has_dead_entry(&span, snapshot);
            set_perf_stats(PerfStatsLevel::Disable);
            if !is_dead? {
                continue;
            }
            match dead.last_mut() {
                Some(previous) if previous.last.as_deref().is_some_and(|last| successor(last) == span.first) => {
                    previous.last = span.last;
                }
                _ => dead.push(span),
            }
        }
        Ok(dead)
    }

    /// Whether the span holds a deletion or an older version of a row.
    ///
    /// RocksDB counts, for each thread, the entries that its iterators leave behind. Without dead entries that is exactly
    /// one for each row, so a build that does not count finds every span dead.
    fn has_dead_entry(&self, span: &Span, snapshot: &Snapshot<'_>) -> Result<bool, EngineError> {
        let mut options = ReadOptions::default();
        options.set_snapshot(snapshot);
        options.fill_cache(false);
        if let Some(last) = &span.last {
            options.set_iterate_upper_bound(successor(last));
        }
        let mut counters = PerfContext::default();
        counters.reset();
        let mut rows = self.store.db.raw_iterator_cf_opt(self.handle, options);
        rows.seek(&span.first);
        let mut passed_rows = 0;
        loop {
            rows.status().map_err(|error| engine_error(&error))?;
            let passed_entries = counters.metric(PerfMetric::InternalKeySkippedCount);
            if passed_entries != passed_rows || counters.metric(PerfMetric::InternalDeleteSkippedCount) > 0 {
                return Ok(true);
            }
            if !rows.valid() {
                return Ok(false);
            }
            rows.next();
            passed_rows += 1;
        }
    }

    /// Moves every range deletion down to the bottom level, where it is dropped.
    fn compact_range_deletions(&self) -> Result<(), EngineError> {
        for level in 0..BOTTOM_LEVEL {
            // A file of an upper level spans much of the table. Compacting one of its keys splits it into narrower
            // files on the next level, and leaves most of the bottom level alone.
            for _ in 0..SPLIT_PASSES {
                for Span { first, .. } in self.files_with_range_deletions(level)? {
                    self.compact(&Span { last: Some(first.clone()), first })?;
                }
            }
            // A background compaction may have given the files other bounds meanwhile.
            self.files_with_range_deletions(level)?.iter().try_for_each(|span| self.compact(span))?;
        }
        self.files_with_range_deletions(BOTTOM_LEVEL)?.iter().try_for_each(|span| self.compact(span))
    }

    /// A file that cannot be read is included, because a compaction may have just replaced it.
    fn files_with_range_deletions(&self, level: i32) -> Result<Vec<Span>, EngineError> {
        let mut files = self.files(level)?;
        files.retain(|file| {
            let path = self.store.directory.join(file.name.trim_start_matches('/'));
            has_range_deletions(&path, file.size as u64).unwrap_or(true)
        });
        Ok(files.into_iter().map(Span::of).collect())
    }

    /// Moves the span to the bottom level. It is forced there, because RocksDB may move a file down unread.
    fn compact(&self, span: &Span) -> Result<(), EngineError> {
        // The purge may have begun hours ago, and a checkpoint keeps the replaced files on the disk.
        self.store.check_compaction_room(&[self.handle])?;
        let mut options = CompactOptions::default();
        options.set_bottommost_level_compaction(BottommostLevelCompaction::ForceOptimized);
        self.store.db.compact_range_cf_opt(self.handle, Some(&span.first), span.last.as_ref(), &options);
        Ok(())
    }
}

/// The smallest key after `key`.
fn successor(key: &[u8]) -> Vec<u8> {
    [key, &[0]].concat()
}

/// Reads the file itself: RocksDB's list of files does not tell range deletions apart, and has counts for only some files.
fn has_range_deletions(path: &Path, file_bytes: u64) -> io::Result<bool> {
    let tail_bytes = file_bytes.min(FILE_TAIL_BYTES);
    let mut tail = vec![0; tail_bytes as usize];
    File::open(path)?.read_exact_at(&mut tail, file_bytes - tail_bytes)?;
    Ok(tail.windows(RANGE_DELETIONS_BLOCK.len()).any(|window| window == RANGE_DELETIONS_BLOCK))
}

#[cfg(test)]
#[path = "purge_tests.rs"]
mod tests;
