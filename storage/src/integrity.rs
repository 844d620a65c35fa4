//! Read-only checks that tell a new, an intact and a damaged RocksDB directory apart.
//!
//! RocksDB's own open is destructive: it creates a database wherever `CURRENT` is missing, rotates its message log,
//! cuts off the write-ahead log and deletes every table that the manifest does not list. These checks run first, and
//! write nothing.

use std::fs::{self, File};
use std::io::{self, ErrorKind};
use std::path::Path;

use rocksdb::{ColumnFamilyDescriptor, DB, Options};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

use crate::engine::EngineError;
use crate::rocks::engine_error;
use crate::synced::{self, ManifestMark};

const CURRENT: &str = "CURRENT";
const MANIFEST_PREFIX: &str = "MANIFEST-";
/// RocksDB writes this manifest before `CURRENT`, and replaces it before the first open returns.
const INITIAL_MANIFEST: &str = "MANIFEST-000001";

/// Locks the directory until the file is closed. The checks need this because a database that is in use changes under
/// them, and RocksDB's own lock is taken only by its destructive open.
pub(crate) fn lock(directory: &Path) -> Result<File, EngineError> {
    let file = File::open(directory).map_err(|error| io_error(directory, &error))?;
    match flock(&file, FlockOperation::NonBlockingLockExclusive) {
        Err(Errno::WOULDBLOCK) => Err(EngineError::Locked { directory: directory.display().to_string() }),
        // Some network file systems cannot lock a directory. RocksDB's lock still excludes a second writer.
        Ok(()) | Err(_) => Ok(file),
    }
}

/// Whether the directory holds a database or the remains of one. What a crash leaves before RocksDB has first written
/// `CURRENT` is neither.
pub(crate) fn holds_database(directory: &Path) -> Result<bool, EngineError> {
    let is_evidence = |name: &String| {
        [CURRENT, synced::FILE].contains(&name.as_str())
            || [".sst", ".log"].iter().any(|extension| name.ends_with(extension))
            || name.starts_with("OPTIONS-")
            || (name.starts_with(MANIFEST_PREFIX) && name != INITIAL_MANIFEST)
    };
    Ok(file_names(directory)?.iter().any(is_evidence))
}

/// Checks an existing database and returns the names of its tables.
pub(crate) fn check(directory: &Path, database: &Options, table: &Options) -> Result<Vec<String>, EngineError> {
    let synced = synced::read(directory).map_err(|error| io_error(&synced::path(directory), &error))?;
    check_manifest(directory, synced.manifest)?;
    let names = DB::list_cf(database, directory).map_err(|error| read_error(&error))?;
    let descriptors = names.iter().map(|name| ColumnFamilyDescriptor::new(name, table.clone()));
    let db = DB::open_cf_descriptors_read_only(database, directory, descriptors, false)
        .map_err(|error| read_error(&error))?;
    check_table_files(directory, &db)?;
    let found = db.latest_sequence_number();
    match synced.sequence.filter(|synced| *synced > found) {
        Some(synced) => Err(EngineError::LostWrites { directory: directory.display().to_string(), found, synced }),
        None => Ok(names),
    }
}

/// The file name and the number of the manifest that `CURRENT` names.
pub(crate) fn current_manifest(directory: &Path) -> Result<(String, u64), EngineError> {
    let path = directory.join(CURRENT);
    let bytes = fs::read(&path).map_err(|error| missing_or_io(&path, &error))?;
    let name = std::str::from_utf8(&bytes).ok().and_then(|text| text.strip_suffix('\n'));
    let number = name.and_then(|name| name.strip_prefix(MANIFEST_PREFIX)?.parse().ok());
    let (name, number) = name.zip(number).ok_or_else(|| damaged(&path, "does not name a manifest"))?;
    Ok((name.to_owned(), number))
}

/// RocksDB reads a truncated manifest as an older state, and would delete the tables written since.
fn check_manifest(directory: &Path, synced: Option<ManifestMark>) -> Result<(), EngineError> {
    let (name, number) = current_manifest(directory)?;
    let path = directory.join(&name);
    let bytes = file_bytes(&path)?;
    if bytes == 0 {
        return Err(damaged(&path, "is empty"));
    }
    if let Some(synced) = synced.filter(|synced| synced.number == number && synced.bytes > bytes) {
        return Err(damaged(&path, &format!("has {bytes} bytes instead of at least {}", synced.bytes)));
    }
    // Earlier versions wrote a new initial manifest among the files of a database that had lost `CURRENT`.
    let was_used = |name: &String| name == synced::FILE || name.ends_with(".sst");
    if name == INITIAL_MANIFEST && file_names(directory)?.iter().any(was_used) {
        return Err(damaged(&path, "describes an empty database, but the directory holds an older one"));
    }
    Ok(())
}

/// RocksDB opens only some of the table files at startup.
fn check_table_files(directory: &Path, db: &DB) -> Result<(), EngineError> {
    for table in db.live_files().map_err(|error| read_error(&error))? {
        let path = directory.join(table.name.trim_start_matches('/'));
        let bytes = file_bytes(&path)?;
        if bytes != table.size as u64 {
            return Err(damaged(&path, &format!("has {bytes} bytes instead of {}", table.size)));
        }
    }
    Ok(())
}

fn file_names(directory: &Path) -> Result<Vec<String>, EngineError> {
    let entries = match fs::read_dir(directory) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(|error| io_error(directory, &error))?,
    };
    let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
    names.collect::<io::Result<_>>().map_err(|error| io_error(directory, &error))
}

fn file_bytes(path: &Path) -> Result<u64, EngineError> {
    fs::metadata(path).map(|metadata| metadata.len()).map_err(|error| missing_or_io(path, &error))
}

/// RocksDB reports a missing file as an I/O error.
fn read_error(error: &rocksdb::Error) -> EngineError {
    match engine_error(error) {
        EngineError::Io { detail } if detail.contains("No such file or directory") => EngineError::Corrupt { detail },
        other => other,
    }
}

fn missing_or_io(path: &Path, error: &io::Error) -> EngineError {
    if error.kind() == ErrorKind::NotFound { damaged(path, "is missing") } else { io_error(path, error) }
}

fn damaged(path: &Path, fault: &str) -> EngineError {
    EngineError::Corrupt { detail: format!("{} {fault}", path.display()) }
}

pub(crate) fn io_error(path: &Path, error: &io::Error) -> EngineError {
    let detail = format!("{}: {error}", path.display());
    match error.kind() {
        ErrorKind::StorageFull | ErrorKind::QuotaExceeded => EngineError::DiskFull { detail },
        _ => EngineError::Io { detail },
    }
}

#[cfg(test)]
#[path = "integrity_tests.rs"]
mod tests;
