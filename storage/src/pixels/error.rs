//! What can go wrong with stored pixels, in words that say what to do. One enum for storing, reading and keeping:
//! whoever calls maps it to one table of statuses.
//!
//! Cloned to every caller of a group, hence text instead of sources.

use std::io;
use std::path::Path;

use thiserror::Error;

use crate::engine::EngineError;
use crate::pixels::hash::ObjectHash;
use crate::pixels::record::Place;

/// Why the pixel store could not do what was asked.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum StoreError {
    #[error("the pixel store in {directory} is in use by another process: stop that process, then retry")]
    Locked { directory: String },
    #[error(
        "the site key does not match the pixel store in {directory}: restore the key that the store was created with"
    )]
    WrongKey { directory: String },
    #[error(
        "cannot check the site key: {directory} contains packs but no readable KEY file; restore the KEY file from a \
         backup"
    )]
    KeyFileMissing { directory: String },
    #[error("pack {pack} has a newer format: run the program version that wrote it, or a later one")]
    NewerFormat { pack: u64 },
    #[error(
        "the disk is nearly full, so new objects are refused: {} MB are free and {} MB are reserved; free space or \
         enlarge the disk",
        .free_bytes / 1_000_000,
        .limit_bytes / 1_000_000
    )]
    WatermarkReached { free_bytes: u64, limit_bytes: u64 },
    #[error("the disk is full: free space or enlarge it, then send again ({detail})")]
    DiskFull { detail: String },
    #[error("envelope of {bytes} bytes exceeds the limit of {bytes_max}")]
    EnvelopeTooLarge { bytes: u64, bytes_max: u64 },
    #[error("object of {bytes} bytes exceeds the limit of {bytes_max}: read or write it as a stream")]
    ObjectTooLarge { bytes: u64, bytes_max: u64 },
    #[error("object {hash} not found")]
    NotFound { hash: ObjectHash },
    #[error("byte range {offset}..{end} is outside the object ({object_bytes} bytes)")]
    OutOfRange { offset: u64, end: u64, object_bytes: u64 },
    #[error("{damage}: restore the object from a copy")]
    Damaged { damage: Damage },
    #[error("the group hashes do not match {hash}: try another holder")]
    GroupsMismatch { hash: ObjectHash },
    #[error("group {index} of {hash} does not match its hash: fetch it again")]
    GroupMismatch { hash: ObjectHash, index: u64 },
    #[error("{missing} groups of {hash} have not arrived yet")]
    Incomplete { hash: ObjectHash, missing: u64 },
    #[error("another transfer is already receiving {hash}")]
    PartialInUse { hash: ObjectHash },
    #[error(
        "partial objects would take {needed_bytes} bytes, the limit is {limit_bytes}: finish or cancel running \
         transfers"
    )]
    PartialsFull { needed_bytes: u64, limit_bytes: u64 },
    #[error("cannot compact pack {pack} yet: it is being written or is not fully catalogued")]
    PackInUse { pack: u64 },
    #[error("the operation was cancelled")]
    BrokenOff,
    #[error("the system random number generator failed")]
    NoRandomness,
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error("{action} failed: check the disk and the directory's permissions ({detail})")]
    Io { action: String, detail: String },
    #[error(
        "failed to sync written data to disk: check the disk; the node is stopping because it cannot continue safely \
         ({detail})"
    )]
    SyncFailed { detail: String },
    #[error("the pixel store stopped after a failed write; restart the process to reopen it ({cause})")]
    Dead { cause: String },
    #[error("the images are temporarily unavailable: they are in a remote store that cannot be read now; retry later")]
    Unavailable { detail: String },
}

/// A place in a pack that does not hold what it should.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("pack {} at byte {}: {what}{}", place.pack(), place.offset(), named(hash))]
pub struct Damage {
    pub place: Place,
    /// The object concerned, where its header is readable.
    pub hash: Option<ObjectHash>,
    pub what: DamageKind,
}

/// What is wrong at a damaged place.
#[derive(Clone, Copy, Debug, Error, PartialEq, Eq)]
pub enum DamageKind {
    #[error("unreadable record header")]
    Header,
    #[error("the body is unreadable or does not match its hash")]
    Body,
    #[error("the group hashes are unreadable or do not match the object hash")]
    Groups,
    #[error("the envelope is unreadable")]
    Envelope,
    #[error("the file ends in the middle of the record")]
    CutShort,
    #[error("the pack's header is unreadable")]
    PackHeader,
    #[error("the pack is missing, cannot be opened, or is truncated")]
    PackShortened,
}

fn named(hash: &Option<ObjectHash>) -> String {
    hash.map_or_else(String::new, |hash| format!(" (object {hash})"))
}

impl StoreError {
    /// The [`Self::Unavailable`] among an error's causes, if any.
    pub fn unavailable_in<'e>(error: &'e (dyn std::error::Error + 'static)) -> Option<&'e Self> {
        if let Some(found @ Self::Unavailable { .. }) = error.downcast_ref() {
            return Some(found);
        }
        match error.downcast_ref::<io::Error>() {
            Some(wrapper) => Self::unavailable_in(wrapper.get_ref()?),
            None => Self::unavailable_in(error.source()?),
        }
    }

    /// A failed sync, a full disk included: what the pages hold now is unknown, so the store ends (see `flusher`).
    pub(crate) fn sync(path: &Path, error: &io::Error) -> Self {
        Self::SyncFailed { detail: format!("{}: {error}", path.display()) }
    }

    /// Names what was being done, and tells a full disk from other failures.
    pub(crate) fn io(action: &str, path: &Path, error: &io::Error) -> Self {
        if let Some(known) = error.get_ref().and_then(|cause| cause.downcast_ref::<Self>()) {
            return known.clone();
        }
        let detail = format!("{}: {error}", path.display());
        let full = matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded);
        if full { Self::DiskFull { detail } } else { Self::Io { action: action.to_owned(), detail } }
    }
}
