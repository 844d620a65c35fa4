//! The change log: the write batches of the archive database and the ledger, in sealed and hash-chained segments.
//!
//! The ledger is cut after the archive and shipped before it, so every prefix of the log is a state that a power
//! failure could have left. A lineage is one unbroken log. A new one begins, with a new base, whenever the databases do
//! not continue the last segment, so that no name is ever written with two contents.

mod reader;
mod segment;
mod shipper;
mod upkeep;

pub use reader::{End, Reader, end_of, is_last_of_lineage};
pub use segment::Segment;
pub(crate) use segment::has as has_segment;
pub(super) use shipper::Shipper;
pub(super) use upkeep::{check, check_listed, thin};

pub use crate::backup::manifest::{Mark, Position};

/// A running node that reaches its copy writes a segment at least this often.
pub const HEARTBEAT_MS: u64 = 60_000;
