//! A damaged database is refused and left untouched; an interrupted creation is completed.

use std::collections::BTreeMap;
use std::path::PathBuf;

use tempfile::TempDir;

use super::*;
use crate::engine::{Batch, Engine, View, wait_durable};
use crate::rocks::{EngineOptions, RocksEngine};

/// More table files than RocksDB opens at startup.
const TABLES: [&str; 20] =
    ["a", "b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l", "m", "n", "o", "p", "q", "r", "s", "t"];

type Files = BTreeMap<String, Vec<u8>>;

fn open(directory: &Path) -> Result<RocksEngine, EngineError> {
    RocksEngine::open(directory, &TABLES, EngineOptions { reserve_bytes: 0, ..EngineOptions::default() })
}

fn files(directory: &Path) -> Files {
    let read = |name: String| (name.clone(), fs::read(directory.join(name)).unwrap());
    file_names(directory).unwrap().into_iter().map(read).collect()
}

fn directory_of(files: &Files) -> TempDir {
    let directory = TempDir::new().unwrap();
    files.iter().for_each(|(name, bytes)| fs::write(directory.path().join(name), bytes).unwrap());
    directory
}

/// A closed database with one row of each table in a table file and another in the write-ahead log.
fn used_database() -> Files {
    let directory = TempDir::new().unwrap();
    for key in [b"old", b"new"] {
        let engine = open(directory.path()).unwrap();
        let mut batch = Batch::new();
        for table in TABLES {
            batch.put(table, *key, *b"value");
        }
        wait_durable(&engine, engine.submit(batch).unwrap()).unwrap();
    }
    files(directory.path())
}

/// Returns the error message.
fn assert_refused_and_untouched(damaged: &Files, case: &str) -> String {
    let directory = directory_of(damaged);
    let mut message = String::new();
    for _ in 0..2 {
        let error = open(directory.path()).err().unwrap_or_else(|| panic!("{case}: the database opened"));
        assert!(error.is_damage(), "{case}: {error}");
        assert!(files(directory.path()) == *damaged, "{case}: the directory changed");
        message = error.to_string();
    }
    message
}

fn is_essential(name: &str) -> bool {
    name == CURRENT || name.starts_with(MANIFEST_PREFIX) || name.ends_with(".sst") || name.ends_with(".log")
}

#[test]
fn a_missing_empty_or_truncated_file_is_refused_and_nothing_is_touched() {
    let intact = used_database();
    assert_eq!(intact.keys().filter(|name| name.ends_with(".sst")).count(), TABLES.len());
    for (name, bytes) in intact.iter().filter(|(name, _)| is_essential(name)) {
        for length in [None, Some(0), Some(bytes.len() / 2), Some(bytes.len() - 1)] {
            let mut damaged = intact.clone();
            damaged.remove(name);
            damaged.extend(length.map(|length| (name.clone(), bytes[..length].to_vec())));
            let message = assert_refused_and_untouched(&damaged, &format!("{name} cut to {length:?}"));
            assert!(name.ends_with(".log") || message.contains(name), "{name}: {message}");
        }
    }
    let directory = directory_of(&intact);
    assert_eq!(open(directory.path()).unwrap().get("t", b"old"), Ok(Some(b"value".to_vec())));
}

#[test]
fn any_single_remnant_of_a_database_prevents_creation() {
    let intact = used_database();
    for kind in [CURRENT, MANIFEST_PREFIX, ".sst", ".log", "OPTIONS-", synced::FILE] {
        let mut remnant = intact.clone();
        remnant.retain(|name, _| name.contains(kind));
        assert_refused_and_untouched(&remnant, kind);
    }
}

#[test]
fn an_empty_manifest_written_over_a_database_by_an_earlier_version_is_refused() {
    let mut damaged = used_database();
    damaged.remove(CURRENT);
    let directory = directory_of(&damaged);
    let mut options = Options::default();
    options.create_if_missing(true);
    assert!(DB::open(&options, directory.path()).is_err(), "RocksDB stops at the old write-ahead log");
    let message = assert_refused_and_untouched(&files(directory.path()), "initial manifest");
    assert!(message.contains("holds an older one"), "{message}");
}

#[test]
fn a_crash_during_creation_does_not_block_the_next_open() {
    // In the order in which RocksDB writes them.
    let steps = ["LOG", "LOCK", "000000.dbtmp", "IDENTITY", INITIAL_MANIFEST, "000001.dbtmp"];
    for done in 0..=steps.len() {
        let directory =
            directory_of(&steps[..done].iter().map(|name| ((*name).to_owned(), b"torn".to_vec())).collect());
        assert_eq!(RocksEngine::exists(directory.path()), Ok(false));
        drop(open(directory.path()).unwrap_or_else(|error| panic!("after {done} steps: {error}")));
        assert_eq!(RocksEngine::exists(directory.path()), Ok(true));
    }
    // RocksDB has created the database, but neither the tables nor `SYNCED` exist yet.
    let directory = TempDir::new().unwrap();
    drop(DB::open_default(directory.path()).unwrap());
    assert_eq!(open(directory.path()).unwrap().get("a", b"key"), Ok(None));
}

#[test]
fn verification_creates_and_changes_nothing() {
    let intact = used_database();
    let directory = directory_of(&intact);
    assert_eq!(RocksEngine::verify(directory.path()), Ok(()));
    assert!(files(directory.path()) == intact);
    let absent: PathBuf = directory.path().join("absent");
    assert_eq!((RocksEngine::exists(&absent), RocksEngine::verify(&absent)), (Ok(false), Ok(())));
    assert!(!absent.exists());
    let _engine = open(directory.path()).unwrap();
    assert!(matches!(RocksEngine::verify(directory.path()), Err(EngineError::Locked { .. })));
}
