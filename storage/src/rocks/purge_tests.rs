//! Purges a real database whose files and levels are scaled down.

use std::fs;

use tempfile::TempDir;

use super::*;
use crate::rocks::COMPACTION_FILES_MAX;
use crate::{Batch, Engine, EngineOptions, RocksEngine, Table, View};

const TABLE: Table = "rows";
const FILE_BYTES: u64 = 32 * 1024;
const VALUE_BYTES: usize = 1000;

struct Database {
    engine: RocksEngine,
    directory: TempDir,
}

/// Keys with gaps between them.
fn key(row: u32) -> [u8; 4] {
    (row * 2).to_be_bytes()
}

fn key_after(row: u32) -> [u8; 4] {
    (row * 2 + 1).to_be_bytes()
}

/// Bytes that cannot be compressed, so that they appear in the files as they are.
fn value(seed: u32) -> Vec<u8> {
    let mut value = vec![0; VALUE_BYTES];
    blake3::Hasher::new().update(&seed.to_be_bytes()).finalize_xof().fill(&mut value);
    value
}

impl Database {
    fn open(directory: TempDir, tables: &[Table]) -> Self {
        RocksEngine::keep_changes(directory.path(), true).unwrap();
        let options = EngineOptions { sync: false, reserve_bytes: 0, ..EngineOptions::default() };
        let engine = RocksEngine::open(directory.path(), tables, options).unwrap();
        let database = Self { engine, directory };
        database.set_option("disable_auto_compactions", "true");
        database.set_option("target_file_size_base", &FILE_BYTES.to_string());
        database.set_option("max_bytes_for_level_base", &(2 * FILE_BYTES).to_string());
        database.set_option("max_compaction_bytes", &(COMPACTION_FILES_MAX * FILE_BYTES).to_string());
        database
    }

    /// All rows are on the bottom level.
    fn with_rows(rows: u32) -> Self {
        let database = Self::open(TempDir::new().unwrap(), &[TABLE]);
        let mut batch = Batch::new();
        for row in 0..rows {
            batch.put(TABLE, key(row), value(row));
        }
        database.write(batch);
        database.family().compact(&Span { first: Vec::new(), last: None }).unwrap();
        database
    }

    fn family(&self) -> Family<'_> {
        let store = &*self.engine.store;
        Family { store, name: TABLE, handle: store.db.cf_handle(TABLE).unwrap() }
    }

    fn set_option(&self, name: &str, value: &str) {
        self.engine.store.db.set_options_cf(self.family().handle, &[(name, value)]).unwrap();
    }

    fn write(&self, batch: Batch) {
        self.engine.submit(batch).unwrap();
        self.engine.sync().unwrap();
    }

    fn flush(&self) {
        self.engine.store.db.flush_cf(self.family().handle).unwrap();
    }

    /// Purges, and returns the size of the table files that an off-site copy would have to upload.
    fn purge(&self) -> usize {
        let files = || self.engine.store.db.live_files().unwrap().into_iter();
        let before = BTreeSet::from_iter(files().map(|file| file.name));
        self.engine.purge().unwrap();
        files().filter(|file| !before.contains(&file.name)).map(|file| file.size).sum()
    }

    /// The names of the files that hold the beginning of `value`.
    fn files_with(&self, value: &[u8]) -> Vec<String> {
        let needle = &value[..16];
        let mut names = Vec::new();
        for folder in [self.directory.path().to_owned(), self.directory.path().join(history::ARCHIVE)] {
            for entry in fs::read_dir(folder).unwrap().map(Result::unwrap) {
                let content = fs::read(entry.path()).unwrap_or_default();
                if content.windows(needle.len()).any(|window| window == needle) {
                    names.push(entry.file_name().to_string_lossy().into_owned());
                }
            }
        }
        names
    }
}

/// Inserts a hundred rows all over the table, as a month does to an index with random keys.
fn scattered_insertions(rows: u32) -> Batch {
    let mut batch = Batch::new();
    for step in 0..100 {
        batch.put(TABLE, key_after(step * (rows / 100)), value(rows + step));
    }
    batch
}

/// The three ways to erase row 150, and how many of 300 rows each leaves.
fn erasures() -> [(Batch, usize); 3] {
    let mut overwrite = Batch::new();
    let mut delete = Batch::new();
    let mut delete_range = Batch::new();
    overwrite.put(TABLE, key(150), b"other");
    delete.delete(TABLE, key(150));
    delete_range.delete_range(TABLE, key(100), key(200));
    [(overwrite, 300), (delete, 299), (delete_range, 200)]
}

#[test]
fn a_purge_rewrites_what_changed_whatever_the_size() {
    for rows in [2_000, 8_000] {
        let database = Database::with_rows(rows);
        let mut batch = scattered_insertions(rows);
        batch.put(TABLE, key(rows / 4), b"other");
        batch.delete(TABLE, key(rows / 2));
        batch.delete_range(TABLE, key(rows * 3 / 4), key(rows * 3 / 4 + 3));
        database.write(batch);
        let rewritten = database.purge();
        assert!(rewritten < 1_200 * VALUE_BYTES, "{rewritten} bytes for {rows} rows");
        assert_eq!(database.purge(), 0, "nothing is left for the next purge");
    }
}

#[test]
fn insertions_alone_make_a_purge_rewrite_nothing() {
    let database = Database::with_rows(300);
    database.write(scattered_insertions(300));
    database.flush();
    assert_eq!(database.purge(), 0);
}

#[test]
fn an_erased_value_leaves_every_file() {
    for (erasure, rows_left) in erasures() {
        let database = Database::with_rows(300);
        database.write(erasure);
        assert!(!database.files_with(&value(150)).is_empty());
        database.purge();
        assert_eq!(database.files_with(&value(150)), Vec::<String>::new());
        assert_eq!(database.engine.scan(TABLE, b"", None, usize::MAX).unwrap().len(), rows_left);
    }
}

#[test]
fn an_erased_value_leaves_after_a_restart_even_in_a_table_that_is_not_listed() {
    for (erasure, _) in erasures() {
        let database = Database::with_rows(300);
        database.write(erasure);
        let Database { engine, directory } = database;
        drop(engine);
        let database = Database::open(directory, &[]);
        database.purge();
        assert_eq!(database.files_with(&value(150)), Vec::<String>::new());
    }
}

#[test]
fn a_value_that_a_snapshot_kept_leaves_by_itself_or_with_the_next_purge() {
    for is_purged_again in [false, true] {
        for (erasure, _) in erasures() {
            let database = Database::with_rows(300);
            let snapshot = database.engine.snapshot();
            database.write(erasure);
            database.purge();
            assert_eq!(snapshot.get(TABLE, &key(150)), Ok(Some(value(150))));
            if is_purged_again {
                drop(snapshot);
                database.purge();
            } else {
                database.set_option("disable_auto_compactions", "false");
                let mut later = Batch::new();
                later.put(TABLE, key(300), b"later");
                database.write(later);
                drop(snapshot);
                settle(&database.engine.store).unwrap();
            }
            assert_eq!(database.files_with(&value(150)), Vec::<String>::new());
        }
    }
}

#[test]
fn versions_within_one_file_are_purged_before_between_and_after_the_old_rows() {
    for place in [&[][..], &key_after(150)[..], &key(999)[..]] {
        let database = Database::with_rows(300);
        let mut first = Batch::new();
        let mut second = Batch::new();
        first.put(TABLE, place, value(999));
        second.put(TABLE, place, b"other");
        database.write(first);
        let snapshot = database.engine.snapshot();
        database.write(second);
        database.flush();
        drop(snapshot);
        database.purge();
        assert_eq!(database.files_with(&value(999)), Vec::<String>::new());
    }
}

#[test]
fn a_deletion_that_covers_nothing_does_not_keep_its_key_in_a_table_file() {
    let secret = value(999);
    let deleted_key = [&key(150)[..], &secret[..16]].concat();
    let mut delete = Batch::new();
    let mut delete_range = Batch::new();
    delete.delete(TABLE, &deleted_key);
    delete_range.delete_range(TABLE, &deleted_key, key(151));
    for deletion in [delete, delete_range] {
        let database = Database::with_rows(300);
        let is_in_table = || database.files_with(&secret).iter().any(|name| name.ends_with(".sst"));
        database.write(deletion);
        database.flush();
        assert!(is_in_table());
        database.purge();
        assert!(!is_in_table());
    }
}

#[test]
fn a_purge_fails_if_one_of_its_compactions_does() {
    let database = Database::with_rows(300);
    let mut deletion = Batch::new();
    deletion.delete(TABLE, key(150));
    database.write(deletion);
    database.flush();
    // Directories take the names of the next table files.
    for number in 0..200 {
        drop(fs::create_dir(database.directory.path().join(format!("{number:06}.sst"))));
    }
    assert_eq!(background_failures(&database.engine.store), Ok(0));
    assert!(database.engine.purge().is_err());
    assert!(background_failures(&database.engine.store).unwrap() > 0);
}

#[test]
fn no_file_is_rewritten_for_its_age_and_filters_are_partitioned() {
    let database = Database::with_rows(1);
    let paths = fs::read_dir(database.directory.path()).unwrap().map(|entry| entry.unwrap().path());
    let newest = paths.filter(|path| path.to_string_lossy().contains("/OPTIONS-")).max().unwrap();
    let text = fs::read_to_string(newest).unwrap();
    let (_, options) = text.split_once(&format!("[CFOptions \"{TABLE}\"]")).unwrap();
    for expected in ["ttl=0", "periodic_compaction_seconds=0", "partition_filters=true"] {
        assert!(options.lines().any(|line| line.trim() == expected), "{expected}");
    }
}
