//! Leases: the holder of a working copy decides again for each user who opens it, and learns of every look.
//!
//! - [`Leases`] asks the holder before a look, unless that user has a decision from the last ten minutes
//! - [`Renewals`] answers at the holder, and audits the look there
//! - [`LookReports`] repeats the question later for a look that went on without an answer
//!
//! A refusal closes the copy exactly as a recall does. Without an answer, the copy's lifetime and local checks apply.

mod renewals;
mod reports;
mod requester;
mod wire;

pub(crate) use renewals::Renewals;
pub(crate) use reports::LookReports;
pub use requester::{LEASE_MS, Leases, Opened, Opening};
pub use wire::LookKind;
pub(crate) use wire::{LOOK, LOOKS_REPORTED};
