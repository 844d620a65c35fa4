//! A database's write batches in the order of its log, for keeping a copy of it elsewhere.
//!
//! A record is a write batch as RocksDB logs it: the sequence number of its first change (8 bytes, little-endian), the
//! number of changes (4 bytes), and the changes. It names tables by number, so it fits only a checkpoint of its database.

use thiserror::Error;

use crate::engine::EngineError;

/// The place after one record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Cursor {
    /// Random for each time that the database is opened. One that was rolled back uses its sequence numbers again.
    pub session: u64,
    pub sequence: u64,
}

impl Cursor {
    pub const fn new(session: u64, sequence: u64) -> Self {
        Self { session, sequence }
    }
}

/// `cut` and `read` block.
pub trait Changes: Send + Sync {
    /// The sequence number of the newest change, which may not be durable yet.
    fn written(&self) -> u64;

    /// Whether the database was opened without changes that it once had up to `cursor`.
    fn has_lost(&self, cursor: Cursor) -> bool;

    /// Makes all that was submitted durable, and returns the place after it.
    fn cut(&self) -> Result<Cursor, EngineError>;

    /// The records after `cursor`, which moves past them. They end at `cut`, or once they have `bytes`.
    /// `None` if they are no longer kept, or if the database does not descend from the one that `cursor` is in.
    fn read(&self, cursor: &mut Cursor, cut: Cursor, bytes: usize) -> Option<Vec<Vec<u8>>>;
}

#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[non_exhaustive]
pub enum ReplayError {
    #[error("the change log has a gap: the database ends with change {has}, and the log continues with {next}")]
    Gap { has: u64, next: u64 },
    #[error("a record of the change log is malformed")]
    Malformed,
    #[error(transparent)]
    Engine(#[from] EngineError),
}
