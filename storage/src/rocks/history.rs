//! What a database keeps so that it can hand out its changes: the newest records in memory, the write-ahead logs that
//! RocksDB has archived, and the list of its sessions.
//!
//! It does so while the file `CHANGES` exists, whichever program opens it. The file has 16 bytes for each session: its
//! ID and the sequence number at which it began, both little-endian.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::Path;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};

use ring::rand::{SecureRandom, SystemRandom};
use rocksdb::{Options, WriteBatch};

use crate::changes::Cursor;

pub(super) const FILE: &str = "CHANGES";
/// RocksDB chooses this name.
pub(super) const ARCHIVE: &str = "archive";
const ARCHIVE_MEGABYTES_MAX: u64 = 1024;
const ARCHIVE_AGE_MAX: Duration = Duration::from_secs(24 * 3600);
const EXPIRY_INTERVAL: Duration = Duration::from_secs(10);
const TAIL_BYTES_MAX: usize = 8 << 20;
const SESSIONS_MAX: usize = 128;

pub(super) struct History {
    /// Where each session began. The last is the present one.
    sessions: Vec<Cursor>,
    tail: Mutex<Tail>,
    expired_at: Mutex<Instant>,
}

#[derive(Default)]
struct Tail {
    /// Each with the sequence number of its first change.
    records: VecDeque<(u64, Vec<u8>)>,
    bytes: usize,
}

/// Returns whether the database keeps its changes.
pub(super) fn configure(directory: &Path, options: &mut Options) -> bool {
    let is_kept = directory.join(FILE).exists();
    if is_kept {
        options.set_wal_size_limit_mb(ARCHIVE_MEGABYTES_MAX);
    }
    is_kept
}

pub(super) fn switch(directory: &Path, is_kept: bool) -> io::Result<()> {
    let path = directory.join(FILE);
    match (path.exists(), is_kept) {
        (false, true) => fs::create_dir_all(directory).and_then(|()| fs::write(path, b"")),
        (true, false) => remove_logs(directory, Duration::ZERO).and_then(|()| fs::remove_file(path)),
        _ => Ok(()),
    }
}

/// Removes the archived logs that are at least so old, or dated in the future.
pub(super) fn remove_logs(directory: &Path, age: Duration) -> io::Result<()> {
    let unless_gone = |error: io::Error| if error.kind() == ErrorKind::NotFound { Ok(()) } else { Err(error) };
    let remove = |log: fs::DirEntry| match log.metadata()?.modified()?.elapsed() {
        Ok(found) if found < age => Ok(()),
        _ => fs::remove_file(log.path()),
    };
    let logs = fs::read_dir(directory.join(ARCHIVE));
    logs.and_then(|mut logs| logs.try_for_each(|log| remove(log?).or_else(unless_gone))).or_else(unless_gone)
}

fn encode(sessions: &[Cursor]) -> Vec<u8> {
    sessions.iter().flat_map(|it| [it.session, it.sequence]).flat_map(u64::to_le_bytes).collect()
}

fn decode(bytes: &[u8]) -> Vec<Cursor> {
    let session = |bytes: &[u8]| {
        Some(Cursor::new(u64::from_le_bytes(*bytes.first_chunk()?), u64::from_le_bytes(*bytes.last_chunk()?)))
    };
    bytes.chunks(16).filter(|bytes| bytes.len() == 16).filter_map(session).collect()
}

impl History {
    /// A checkpoint from before a table was created cannot take the later records, so that ends all earlier sessions.
    pub fn begin(directory: &Path, sequence: u64, has_same_tables: bool) -> io::Result<Self> {
        let (path, mut id) = (directory.join(FILE), [0; 8]);
        SystemRandom::new().fill(&mut id).map_err(|_| io::Error::other("the system has no random numbers"))?;
        let mut sessions = if has_same_tables { decode(&fs::read(&path)?) } else { Vec::new() };
        sessions.drain(..sessions.len().saturating_sub(SESSIONS_MAX));
        sessions.push(Cursor::new(u64::from_le_bytes(id), sequence));
        let mut file = File::create(path)?;
        // A full disk must not keep the database closed. An empty list only costs the copy a new checkpoint.
        file.write_all(&encode(&sessions)).or_else(|_| file.set_len(0))?;
        file.sync_all()?;
        Ok(Self { sessions, tail: Mutex::default(), expired_at: Mutex::new(Instant::now()) })
    }

    pub fn session(&self) -> u64 {
        self.sessions.last().map_or(0, |it| it.session)
    }

    /// Whether every later session began with all changes up to `cursor`.
    pub fn includes(&self, cursor: Cursor) -> bool {
        self.sessions.iter().any(|it| it.session == cursor.session) && !self.has_lost(cursor)
    }

    pub fn has_lost(&self, cursor: Cursor) -> bool {
        let own = self.sessions.iter().position(|it| it.session == cursor.session);
        let later = own.map_or(self.sessions.len() - 1, |own| own + 1);
        self.sessions[later..].iter().any(|it| it.sequence < cursor.sequence)
    }

    pub fn keep(&self, first: u64, batch: &WriteBatch) {
        if batch.is_empty() {
            return;
        }
        let record = [&first.to_le_bytes()[..], &batch.data()[8..]].concat();
        let mut tail = self.tail.lock().unwrap_or_else(PoisonError::into_inner);
        tail.bytes += record.len();
        tail.records.push_back((first, record));
        while tail.bytes > TAIL_BYTES_MAX {
            tail.bytes -= tail.records.pop_front().map_or(0, |(_, oldest)| oldest.len());
        }
    }

    /// The record that begins with this change, if it is still in memory.
    pub fn recent(&self, first: u64) -> Option<Vec<u8>> {
        let tail = self.tail.lock().unwrap_or_else(PoisonError::into_inner);
        let index = tail.records.binary_search_by_key(&first, |(first, _)| *first).ok()?;
        Some(tail.records[index].1.clone())
    }

    /// RocksDB looks at the age of its archive only when it flushes, which an idle database does not do for weeks.
    pub fn expire(&self, directory: &Path, is_space_low: bool) {
        let mut expired_at = self.expired_at.lock().unwrap_or_else(PoisonError::into_inner);
        if expired_at.elapsed() >= EXPIRY_INTERVAL {
            *expired_at = Instant::now();
            drop(remove_logs(directory, if is_space_low { Duration::ZERO } else { ARCHIVE_AGE_MAX }));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_list_of_sessions_has_frozen_bytes() {
        let bytes = hex::decode("01020000000000000300000000000000").unwrap();
        assert_eq!(decode(&bytes), [Cursor::new(0x0201, 3)]);
        assert_eq!(encode(&decode(&bytes)), bytes);
    }
}
