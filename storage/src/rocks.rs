//! The real engine: RocksDB, one write-ahead log for all tables, one flusher.
//!
//! Batches gather in memory ([`crate::unwritten`]); the `flusher` thread gives them to RocksDB and syncs its log
//! (`flush_wal(true)`), so that one fsync carries everything submitted before it. RocksDB's own group commit does
//! not help a single writer that must not block.
//!
//! Choices that carry the promises of [`crate::engine`]:
//! - `PointInTime` recovery. A power cut can leave holes in the unsynced tail of the log; replay stops at the first
//!   one. `TolerateCorruptedTailRecords` would go on with the next log file and leave a hole in the order.
//! - Synced log files are tracked in the manifest, and the newest synced sequence number in a file beside the database
//!   ([`crate::synced`]), so that a log that lost *synced* bytes, by rot say, is refused and not shortened.
//! - A database is created only where none existed, and is checked read-only before RocksDB may write to it
//!   (`integrity`).
//! - Pipelined and unordered writes are off: tickets follow the order of the log.
//! - Log files are not written again (`recycle_log_file_num`), though a sync would cost less: after a power cut old bytes in a page
//!   that was lost can be taken for the end of a block, and what stands behind the hole is read.
//! - A reserve: when free space falls below it, batches that put something are refused while the engine lives on.
//!   A log write that hits the end of the disk is no longer recoverable.
//!
//! Not here: column families per caller, merge operators, TTL. Tables are fixed at open.

mod history;
mod purge;
mod read_only;
mod replication;

use std::collections::BTreeSet;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use rocksdb::checkpoint::Checkpoint;
use rocksdb::{
    BlockBasedIndexType, BlockBasedOptions, Cache, ColumnFamily, ColumnFamilyDescriptor, DB, DBCompressionType,
    DBRawIterator, DBRecoveryMode, LogLevel, Options, ReadOptions, SnapshotWithThreadMode, WriteBatch,
};
use self_cell::self_cell;

use self::history::History;
pub use self::read_only::ReadOnlyTable;
use crate::changes::Changes;
use crate::engine::{Batch, DurableCallback, Engine, EngineError, Operation, Pairs, Table, Ticket, View, check_tables};
use crate::flusher::Flusher;
use crate::hot::HotRows;
use crate::integrity;
use crate::memory::DeadView;
use crate::synced::{self, Synced};
use crate::unwritten::{Tables, Unwritten};

/// Open files of one database: a province of records fits into it.
const OPEN_FILES_MAX: i32 = 512;
/// Memory for unflushed writes across all tables, bytes.
const WRITE_BUFFER_BYTES: usize = 128 * 1024 * 1024;
/// What the filter over a table's newest rows takes of the 64 MiB that these may: 256 KiB, enough for 200,000 of them.
const MEMORY_FILTER_SHARE: f64 = 0.004;
/// A table file goes to the disk in pieces of so many bytes while it is written: else the log's syncs would wait for all of it.
const FILE_SYNC_BYTES: u64 = 1024 * 1024;
/// Log files that are kept for tables with few writes, bytes; beyond it their memory is flushed.
const LOG_BYTES_MAX: u64 = 256 * 1024 * 1024;
const CHECKPOINT_LOG_BYTES_MAX: u64 = 4 * 1024 * 1024;
/// The same for [`RocksEngine::open_large`]. Opening replays the log twice.
const SHORT_LOG_BYTES_MAX: u64 = 64 * 1024 * 1024;
/// RocksDB's own message log: files kept and bytes in each.
const MESSAGE_LOG_FILES: usize = 4;
const MESSAGE_LOG_BYTES: usize = 4 * 1024 * 1024;
/// Free space that nothing is written into any more: a log write that finds none ends the engine.
const LAST_BYTES: u64 = 16 * 1024 * 1024;
/// What may still be put where the disk was below the reserve at the opening, bytes: a program that starts notes so, and
/// takes in what its last life left. Without it a full disk would keep it from showing what is there.
const START_BYTES: u64 = 4 * 1024 * 1024;
/// With less than this left of them there is no room to speak of.
const SMALL_BATCH_BYTES: u64 = 64 * 1024;
/// Compaction and flush threads: a small machine serves DICOM at the same time.
const BACKGROUND_JOBS: i32 = 2;

/// The size at which a compaction begins the next table file.
const TABLE_FILE_BYTES: u64 = 64 * 1024 * 1024;
/// A table file overlaps about this many files of the next level, so a purge rewrites that many for one dead row.
const COMPACTION_FILES_MAX: u64 = 4;
/// A larger manifest is replaced, unless the list of files itself needs more. Every opening and checkpoint reads all of it.
const MANIFEST_BYTES_MAX: usize = 4 * 1024 * 1024;
/// A file in which half of so many neighbouring changes are deletions is written anew at once.
const DELETIONS_AMONG: usize = 16 * 1024;

/// The most space that one compaction needs while its input files still exist.
const COMPACTION_BYTES_MAX: u64 = 4 << 30;

/// How an engine is opened.
#[derive(Clone, Debug)]
pub struct EngineOptions {
    /// True: durable means that it survives a power cut. False: only the death of the process (trials, demos).
    pub sync: bool,
    /// Memory for cached blocks, bytes.
    pub block_cache_bytes: usize,
    /// Free space below which batches that put something are refused, bytes, but for 4 MiB where it was so at the opening;
    /// those that only delete, below 16 MiB.
    pub reserve_bytes: u64,
    /// Longest time for which a submitted batch stays unsynced when nobody waits for it.
    pub lag_max: Duration,
}

impl Default for EngineOptions {
    fn default() -> Self {
        Self {
            sync: true,
            block_cache_bytes: 128 * 1024 * 1024,
            reserve_bytes: 256 * 1024 * 1024,
            lag_max: Duration::from_millis(50),
        }
    }
}

/// The RocksDB engine. Dropping it syncs what was submitted and closes the database.
pub struct RocksEngine {
    // First, so that its thread has ended before the database closes.
    flusher: Flusher,
    store: Arc<Store>,
    /// For reading single rows as they are now.
    newest: ReadOptions,
}

/// A row is looked for in what is unwritten, among the hot ones, and in the database, in this order.
struct Store {
    unwritten: Unwritten,
    hot: HotRows,
    db: DB,
    tables: Vec<Table>,
    /// These include the tables that were not asked for.
    families: BTreeSet<String>,
    history: Option<History>,
    /// The sequence number of the newest durable change.
    durable_sequence: AtomicU64,
    directory: PathBuf,
    reserve_bytes: u64,
    /// Free space was below the reserve when last looked at.
    low_space: AtomicBool,
    /// It was so low that not even what deletes may be written.
    no_space: AtomicBool,
    /// What is left of [`START_BYTES`].
    start_bytes: AtomicU64,
    /// After `db`, so that the directory stays locked until the database has closed.
    _lock: File,
}

impl RocksEngine {
    /// Opens the database in `directory`, or creates one if none [exists](Self::exists). A database that fails
    /// [`Self::verify`] is refused and left untouched. Tables that exist and are not listed (written by a newer
    /// version, say) are kept and not accessible. Deleted values may stay in the files until [`Engine::purge`].
    pub fn open(directory: &Path, tables: &[Table], options: EngineOptions) -> Result<Self, EngineError> {
        Self::open_with(directory, tables, options, database_options())
    }

    /// Like [`Self::open`], for a database that is written so much that its log would slow the next opening.
    pub fn open_large(directory: &Path, tables: &[Table], options: EngineOptions) -> Result<Self, EngineError> {
        let mut database = database_options();
        database.set_max_total_wal_size(SHORT_LOG_BYTES_MAX);
        Self::open_with(directory, tables, options, database)
    }

    fn open_with(
        directory: &Path,
        tables: &[Table],
        options: EngineOptions,
        mut database: Options,
    ) -> Result<Self, EngineError> {
        check_tables(tables)?;
        std::fs::create_dir_all(directory).map_err(|error| integrity::io_error(directory, &error))?;
        let lock = integrity::lock(directory)?;
        let table_options = table_options(options.block_cache_bytes);
        let exists = Self::exists(directory)?;
        let existing = if exists { integrity::check(directory, &database, &table_options)? } else { Vec::new() };
        database.create_if_missing(!exists);
        let has_same_tables = exists && tables.iter().all(|table| existing.iter().any(|name| name == table));
        let keeps_changes = history::configure(directory, &mut database);
        let names: BTreeSet<String> =
            existing.into_iter().chain(tables.iter().map(|table| (*table).to_owned())).collect();
        let descriptors = names.iter().map(|name| ColumnFamilyDescriptor::new(name, table_options.clone()));
        let db = DB::open_cf_descriptors(&database, directory, descriptors)
            .map_err(|error| open_error(directory, &error))?;
        let sequence = db.latest_sequence_number();
        let history = keeps_changes.then(|| History::begin(directory, sequence, has_same_tables)).transpose();
        let store = Arc::new(Store {
            history: history.map_err(|error| integrity::io_error(directory, &error))?,
            durable_sequence: AtomicU64::new(sequence),
            families: names,
            unwritten: Unwritten::default(),
            hot: HotRows::default(),
            db,
            tables: tables.to_vec(),
            directory: directory.to_owned(),
            reserve_bytes: options.reserve_bytes,
            low_space: AtomicBool::new(false),
            no_space: AtomicBool::new(false),
            start_bytes: AtomicU64::new(0),
            _lock: lock,
        });
        store.look_at_free_space()?;
        if store.low_space.load(Ordering::Relaxed) {
            store.start_bytes.store(START_BYTES, Ordering::Relaxed);
        }
        let synced = Synced::open(directory).map_err(|error| store.synced_error(&error))?;
        let for_sync = Arc::clone(&store);
        let flusher =
            Flusher::start(options.lag_max, Box::new(move || for_sync.sync(options.sync.then_some(&synced))))?;
        Ok(Self { flusher, store, newest: ReadOptions::default() })
    }

    /// Whether `directory` holds a database, intact or not. The leftovers of an interrupted creation are none.
    pub fn exists(directory: &Path) -> Result<bool, EngineError> {
        integrity::holds_database(directory)
    }

    /// Checks, without writing, that no file of the database is missing or truncated and that every synced write is
    /// there. Passes if no database exists. Data blocks are verified only when they are read.
    pub fn verify(directory: &Path) -> Result<(), EngineError> {
        if !Self::exists(directory)? {
            return Ok(());
        }
        let _lock = integrity::lock(directory)?;
        let table_options = table_options(EngineOptions::default().block_cache_bytes);
        integrity::check(directory, &database_options(), &table_options).map(drop)
    }

    /// The database gets all that was submitted.
    fn hand_on(&self) -> Result<(), EngineError> {
        self.flusher.check_alive()?;
        // A log write that failed may have left half a record behind: nothing after it would be read back.
        self.store.hand_on().inspect_err(|error| self.flusher.kill(error))
    }

    /// The store, once its database has all of this table.
    fn with_all_of(&self, table: Table) -> Result<&Store, EngineError> {
        self.flusher.check_alive()?;
        if self.store.unwritten.concerns(table) {
            self.hand_on()?;
        }
        Ok(&self.store)
    }
}

fn database_options() -> Options {
    let mut options = Options::default();
    options.create_missing_column_families(true);
    options.set_manual_wal_flush(true);
    options.set_wal_recovery_mode(DBRecoveryMode::PointInTime);
    options.set_track_and_verify_wals_in_manifest(true);
    options.set_enable_pipelined_write(false);
    options.set_unordered_write(false);
    options.set_paranoid_checks(true);
    options.set_max_open_files(OPEN_FILES_MAX);
    options.set_db_write_buffer_size(WRITE_BUFFER_BYTES);
    options.set_max_total_wal_size(LOG_BYTES_MAX);
    options.set_bytes_per_sync(FILE_SYNC_BYTES);
    options.set_max_background_jobs(BACKGROUND_JOBS);
    options.set_max_manifest_file_size(MANIFEST_BYTES_MAX);
    // At the level below, the message log would quote the keys that a purge compacts.
    options.set_log_level(LogLevel::Warn);
    options.set_keep_log_file_num(MESSAGE_LOG_FILES);
    options.set_max_log_file_size(MESSAGE_LOG_BYTES);
    options
}

fn table_options(block_cache_bytes: usize) -> Options {
    let mut blocks = BlockBasedOptions::default();
    // Filters and indexes outgrow the cache. Partitioned, a read loads a few kilobytes of them, not a file's megabytes.
    blocks.set_index_type(BlockBasedIndexType::TwoLevelIndexSearch);
    blocks.set_partition_filters(true);
    blocks.set_block_cache(&Cache::new_lru_cache(block_cache_bytes));
    blocks.set_cache_index_and_filter_blocks(true);
    blocks.set_pin_l0_filter_and_index_blocks_in_cache(true);
    // Ten bits a key: one miss in a hundred reads a block in vain. Tag lookups mostly miss.
    blocks.set_bloom_filter(10.0, false);
    let mut options = Options::default();
    options.set_block_based_table_factory(&blocks);
    // The same for what is in memory yet.
    options.set_memtable_whole_key_filtering(true);
    options.set_memtable_prefix_bloom_ratio(MEMORY_FILTER_SHARE);
    options.set_compression_type(DBCompressionType::Lz4);
    options.set_target_file_size_base(TABLE_FILE_BYTES);
    options.set_max_compaction_bytes(COMPACTION_FILES_MAX * TABLE_FILE_BYTES);
    // Compacting files for their age would rewrite the whole database every month. A purge removes what was deleted.
    options.set_ttl(0);
    options.set_periodic_compaction_seconds(0);
    options.add_compact_on_deletion_collector_factory(DELETIONS_AMONG, DELETIONS_AMONG / 2, 0.5);
    options
}

fn open_error(directory: &Path, error: &rocksdb::Error) -> EngineError {
    let text: &str = error.as_ref();
    // RocksDB has no error code for this: "While lock file: .../LOCK" or "lock hold by current process".
    if text.contains("lock file") || text.contains("lock hold by current process") {
        return EngineError::Locked { directory: directory.display().to_string() };
    }
    engine_error(error)
}

pub(crate) fn engine_error(error: &rocksdb::Error) -> EngineError {
    let detail = error.as_ref().to_owned();
    if detail.contains("No space left on device") || detail.contains("Disk quota exceeded") {
        return EngineError::DiskFull { detail };
    }
    match error.kind() {
        rocksdb::ErrorKind::Corruption => EngineError::Corrupt { detail },
        _ => EngineError::Io { detail },
    }
}

impl Store {
    /// Notes how much of the manifest is durable. A failure only leaves an older note, which is still true; RocksDB may
    /// have just replaced the manifest, or the process may be out of file descriptors.
    fn note_manifest(&self, synced: &Synced) {
        if let Ok((name, number)) = integrity::current_manifest(&self.directory) {
            drop(synced.note_manifest(&self.directory.join(name), number));
        }
    }

    fn synced_error(&self, error: &std::io::Error) -> EngineError {
        EngineError::Io { detail: format!("{}: {error}", synced::path(&self.directory).display()) }
    }

    /// Without `synced` what was written only survives the process.
    fn sync(&self, synced: Option<&Synced>) -> Result<(), EngineError> {
        self.hand_on()?;
        let written = self.db.latest_sequence_number();
        self.db.flush_wal(synced.is_some()).map_err(|error| engine_error(&error))?;
        if let Some(synced) = synced {
            synced.note(written).map_err(|error| self.synced_error(&error))?;
            self.note_manifest(synced);
        }
        self.durable_sequence.store(written, Ordering::SeqCst);
        if let Some(history) = &self.history {
            history.expire(&self.directory, self.low_space.load(Ordering::Relaxed));
        }
        self.look_at_free_space()
    }

    fn free_bytes(&self) -> Result<u64, EngineError> {
        let found = rustix::fs::statvfs(&self.directory);
        let found = found.map_err(|error| EngineError::Io { detail: format!("statvfs: {error}") })?;
        Ok(found.f_bavail.saturating_mul(found.f_frsize))
    }

    /// A compaction that fills the disk would stop the engine.
    fn check_compaction_room(&self, tables: &[&ColumnFamily]) -> Result<(), EngineError> {
        let bytes = |table| self.db.property_int_value_cf(table, "rocksdb.total-sst-files-size").ok().flatten();
        let needed = self.reserve_bytes + tables.iter().filter_map(bytes).sum::<u64>().min(COMPACTION_BYTES_MAX);
        if self.free_bytes()? < needed {
            let detail = format!("compaction needs {needed} free bytes in {}", self.directory.display());
            return Err(EngineError::DiskFull { detail });
        }
        Ok(())
    }

    fn look_at_free_space(&self) -> Result<(), EngineError> {
        let free = self.free_bytes()?;
        self.low_space.store(free < self.reserve_bytes, Ordering::Relaxed);
        self.no_space.store(free < self.reserve_bytes.min(LAST_BYTES), Ordering::Relaxed);
        Ok(())
    }

    /// Looks again only while space is low: otherwise the flusher looks after each sync.
    fn check_space(&self, batch: &Batch) -> Result<(), EngineError> {
        if !self.low_space.load(Ordering::Relaxed) {
            return Ok(());
        }
        self.look_at_free_space()?;
        let put = |operation: Operation<'_>| match operation {
            Operation::Put { key, value, .. } => key.len() + value.len(),
            _ => 0,
        };
        let put: usize = batch.operations().map(put).sum();
        // What frees room may say so in a few bytes.
        let frees = batch.bytes_len() >= 2 * put;
        let starts = || {
            let take = |left: u64| left.checked_sub(put as u64);
            self.start_bytes.try_update(Ordering::Relaxed, Ordering::Relaxed, take).is_ok()
        };
        self.check_reserve(|| frees || starts())
    }

    /// By the free space as it was last seen. Below the reserve only what `may_use_it` is taken.
    fn check_reserve(&self, may_use_it: impl FnOnce() -> bool) -> Result<(), EngineError> {
        let has_room = !self.low_space.load(Ordering::Relaxed);
        if !has_room && (self.no_space.load(Ordering::Relaxed) || !may_use_it()) {
            let detail = format!("less than {} bytes free in {}", self.reserve_bytes, self.directory.display());
            return Err(EngineError::DiskFull { detail });
        }
        Ok(())
    }

    fn handle(&self, table: Table) -> Result<&ColumnFamily, EngineError> {
        // The list is checked apart from the column families: those hold tables that were not asked for, too.
        let listed = self.tables.contains(&table).then(|| self.db.cf_handle(table)).flatten();
        listed.ok_or_else(|| EngineError::UnknownTable { table: table.to_owned() })
    }

    fn hand_on(&self) -> Result<(), EngineError> {
        self.unwritten.hand_on(|tables, bytes| {
            self.write(self.compose(tables, bytes)?)?;
            self.hot.follow(tables);
            Ok(())
        })
    }

    /// One thread writes at a time.
    fn write(&self, batch: WriteBatch) -> Result<(), EngineError> {
        if let Some(history) = &self.history {
            history.keep(self.db.latest_sequence_number() + 1, &batch);
        }
        self.db.write(batch).map_err(|error| engine_error(&error))
    }

    fn compose(&self, tables: &Tables, bytes: usize) -> Result<WriteBatch, EngineError> {
        let mut composed = WriteBatch::with_capacity_bytes(bytes);
        for (table, changes) in tables {
            let handle = self.handle(table)?;
            changes.deleted.iter().for_each(|range| composed.delete_range_cf(handle, &range.start, &range.end));
            for (key, value) in changes.rows() {
                match value {
                    Some(value) => composed.put_cf(handle, key, value),
                    None => composed.delete_cf(handle, key),
                }
            }
        }
        Ok(composed)
    }

    fn get(&self, table: Table, key: &[u8], options: &ReadOptions) -> Result<Option<Vec<u8>>, EngineError> {
        self.db.get_cf_opt(self.handle(table)?, key, options).map_err(|error| engine_error(&error))
    }

    fn scan(&self, range: &Range<'_>, mut options: ReadOptions) -> Result<Pairs, EngineError> {
        if range.is_empty() {
            self.handle(range.table)?;
            return Ok(Vec::new());
        }
        // The bound lets RocksDB skip whole files behind the range.
        if let Some(to) = range.to {
            options.set_iterate_upper_bound(to);
        }
        let mut rows = self.db.raw_iterator_cf_opt(self.handle(range.table)?, options);
        rows.seek(range.from);
        collect(&mut rows, range.limit, |_| true, DBRawIterator::next)
    }

    fn scan_back(&self, range: &Range<'_>, mut options: ReadOptions) -> Result<Pairs, EngineError> {
        if range.is_empty() {
            self.handle(range.table)?;
            return Ok(Vec::new());
        }
        if let Some(to) = range.to {
            options.set_iterate_upper_bound(to);
        }
        // Without it, the iterator walks over all deleted keys below the range.
        options.set_iterate_lower_bound(range.from);
        let mut rows = self.db.raw_iterator_cf_opt(self.handle(range.table)?, options);
        rows.seek_to_last();
        collect(&mut rows, range.limit, |key| key >= range.from, DBRawIterator::prev)
    }
}

struct Range<'a> {
    table: Table,
    from: &'a [u8],
    to: Option<&'a [u8]>,
    limit: usize,
}

impl Range<'_> {
    fn is_empty(&self) -> bool {
        self.limit == 0 || self.to.is_some_and(|to| to <= self.from)
    }
}

fn collect<'a>(
    rows: &mut DBRawIterator<'a>,
    limit: usize,
    wanted: impl Fn(&[u8]) -> bool,
    step: impl Fn(&mut DBRawIterator<'a>),
) -> Result<Pairs, EngineError> {
    let mut pairs = Vec::new();
    while pairs.len() < limit {
        let Some((key, value)) = rows.item().filter(|(key, _)| wanted(key)) else { break };
        pairs.push((key.to_vec(), value.to_vec()));
        step(rows);
    }
    // An iterator that hit a damaged block looks like one at its end.
    rows.status().map_err(|error| engine_error(&error))?;
    Ok(pairs)
}

impl Engine for RocksEngine {
    fn submit(&self, batch: Batch) -> Result<Ticket, EngineError> {
        batch.check_size()?;
        if let Some(table) = batch.operations().map(Operation::table).find(|t| !self.store.tables.contains(t)) {
            return Err(EngineError::UnknownTable { table: table.to_owned() });
        }
        self.store.check_space(&batch)?;
        if self.store.unwritten.is_full() {
            self.hand_on()?;
        }
        self.flusher.submit(|| self.store.unwritten.add(batch))
    }

    fn on_durable(&self, ticket: Ticket, done: DurableCallback) {
        self.flusher.on_durable(ticket, done);
    }

    fn durable(&self) -> Ticket {
        self.flusher.durable()
    }

    fn check_room(&self) -> Result<(), EngineError> {
        self.store.look_at_free_space()?;
        self.store.check_reserve(|| self.store.start_bytes.load(Ordering::Relaxed) >= SMALL_BATCH_BYTES)
    }

    fn tidy(&self, tables: &[Table]) -> Result<(), EngineError> {
        self.hand_on()?;
        for table in tables {
            self.store.db.compact_range_cf(self.store.handle(table)?, None::<&[u8]>, None::<&[u8]>);
        }
        Ok(())
    }

    fn purge(&self) -> Result<(), EngineError> {
        self.hand_on()?;
        purge::run(&self.store)
    }

    fn changes(&self) -> Option<&dyn Changes> {
        self.store.history.is_some().then_some(self)
    }

    fn checkpoint(&self, directory: &Path) -> Result<(), EngineError> {
        self.hand_on()?;
        // A short log is copied. Flushing at frequent checkpoints would make RocksDB rewrite its tables all the time.
        let files = std::fs::read_dir(&self.store.directory).into_iter().flatten().flatten();
        let logs = files.filter(|file| file.path().extension().is_some_and(|it| it == "log"));
        let log_bytes: u64 = logs.filter_map(|log| Some(log.metadata().ok()?.len())).sum();
        let flush_from = if log_bytes < CHECKPOINT_LOG_BYTES_MAX { 1 << 40 } else { 0 };
        let created = Checkpoint::new(&self.store.db)
            .and_then(|checkpoint| checkpoint.create_checkpoint_with_log_size(directory, flush_from));
        created.map_err(|error| engine_error(&error))
    }

    fn snapshot(&self) -> Box<dyn View> {
        match self.hand_on() {
            Ok(()) => Box::new(RocksSnapshot::new(Arc::clone(&self.store), |store| Held(store.db.snapshot()))),
            Err(dead) => Box::new(DeadView(dead)),
        }
    }
}

impl View for RocksEngine {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.flusher.check_alive()?;
        if let Some(row) = self.store.unwritten.get(table, key) {
            return Ok(row);
        }
        let missing = match self.store.hot.get(table, key) {
            Ok(value) => return Ok(Some(value)),
            Err(missing) => missing,
        };
        let value = self.store.get(table, key, &self.newest)?;
        if let Some(value) = &value {
            self.store.hot.keep(missing, table, key, value);
        }
        Ok(value)
    }

    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.with_all_of(table)?.scan(&Range { table, from, to, limit }, ReadOptions::default())
    }

    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.with_all_of(table)?.scan_back(&Range { table, from, to, limit }, ReadOptions::default())
    }
}

struct Held<'a>(SnapshotWithThreadMode<'a, DB>);

self_cell!(
    /// A snapshot together with the database that it belongs to.
    struct RocksSnapshot {
        owner: Arc<Store>,
        #[not_covariant]
        dependent: Held,
    }
);

impl RocksSnapshot {
    fn read<T>(&self, read: impl FnOnce(&Store, ReadOptions) -> T) -> T {
        self.with_dependent(|store, held| {
            let mut options = ReadOptions::default();
            options.set_snapshot(&held.0);
            read(store, options)
        })
    }
}

impl View for RocksSnapshot {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.read(|store, options| store.get(table, key, &options))
    }

    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.read(|store, options| store.scan(&Range { table, from, to, limit }, options))
    }

    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.read(|store, options| store.scan_back(&Range { table, from, to, limit }, options))
    }
}

#[cfg(test)]
#[path = "rocks_tests.rs"]
mod tests;
