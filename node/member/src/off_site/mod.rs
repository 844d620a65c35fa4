//! Continuous, encrypted copies of the node in a directory, an S3 store or a partner hospital.
//!
//! The databases' changes go into a [`log`]. Rounds upload what was appended to the packs, now and then checkpoints of
//! the databases, and write a [manifest](crate::backup::manifest). They take no lock, so compaction and backups go on.

mod capture;
mod check;
mod expiry;
pub(crate) mod fence;
pub mod journal;
mod location;
pub mod log;
mod pace;
mod packs;
mod recovery_code;
mod round;
mod s3;
pub mod sheet;
pub(crate) mod start_again;
mod state;
pub(crate) mod status;
#[cfg(test)]
mod tests;
mod thinning;
mod trial;
pub(crate) mod upkeep;
mod upload;
mod worker;
mod writer;

pub use crate::copy_progress::Copies;
pub use capture::keep_changes;
pub use check::sample_evicted;
pub use expiry::hold;
pub use location::{open, open_at};
pub use s3::read_secret_key;
pub use state::{expect_copy, is_resending, record_rebuild, record_restore, release, request_check, resend};
pub use status::{coded_warnings, copied_ms, status, warnings, write_metrics};
pub(crate) use status::{last_known, reached_ms};
pub use trial::try_out;
pub use upkeep::upkeep_findings;
pub use worker::run;
