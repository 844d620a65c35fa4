//! Continuous, encrypted copies of the node in a directory, an S3 store or a partner hospital.
//!
//! A worker runs rounds. Each captures the databases, uploads what was appended to the packs, and writes a
//! [manifest](crate::backup::manifest). It takes no lock, so compaction and backups go on meanwhile.

mod capture;
mod check;
pub mod journal;
mod location;
mod packs;
mod round;
mod s3;
pub mod sheet;
mod state;
mod status;
#[cfg(test)]
mod tests;
mod thinning;
mod upload;
mod worker;
mod writer;

pub use check::sample_evicted;
pub use location::{open, open_at};
pub use s3::read_secret_key;
pub use state::{expect_copy, is_resending, record_rebuild, record_restore, release, request_check, resend};
pub use status::{coded_warnings, copied_ms, status, warnings, write_metrics};
pub use worker::run;
