//! Registration: from a study in the catalogue to its certified record in the ledger, and out again.
//!
//! - [`Registrations`] stores what this node has registered
//! - [`Registrar`] is the worker that registers quiet studies, withdraws outdated records and conceals sensitive ones
//! - [`RestoreCheck`] finds registrations that a restore from backup has lost
//! - [`Erasure`] erases a study's records

mod after_restore;
mod backfill;
mod closing;
mod concealment;
mod due_erasures;
mod erased_early;
mod erasure;
mod lost_records;
mod progress;
mod record;
mod references;
mod registrar;
mod registrations;
mod restore;
mod site_share;
mod withdrawal;
pub(crate) mod worker;

use strum::{IntoStaticStr, VariantNames};
use tessera_federation::history::Cause;

pub use backfill::BackfillPause;
pub use erasure::{EraseStudy, Erased, Erasure};
pub use progress::BacklogProgress;
pub(crate) use record::{modalities, shown};
pub use registrar::Registrar;
pub use registrations::{Registration, Registrations, RejectedStudy, StoredManifest};
pub use restore::{MissingStudies, RestoreCheck};
pub(crate) use restore::{last_federation, missing_digest, reopen_all, set_last_federation};
#[cfg(test)]
pub(crate) use worker::FAILURES_MAX;

use crate::ledger::ForeignRecord;
use crate::message;

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "registration.", serialize_all = "snake_case")]
pub enum RegistrationError {
    #[error("{}", message!(
        "study {study} is stored, but was not registered within {seconds} s. The node keeps trying"
    ))]
    TimedOut { study: String, seconds: u64 },
    #[error("{}", message!("this hospital has not registered study {_0}"))]
    NotRegistered(String),
    #[error("a reason is required: it is recorded with the decision")]
    ReasonRequired,
    #[error("the reason and the user name must each have at most {} characters", erasure::TEXT_CHARS_MAX)]
    TextTooLong,
    #[error(
        "the study is no longer disclosed to anyone, but its registration is still pending: retry when it is certified"
    )]
    StillPending,
    #[error("{}", message!("cannot read all of this hospital's records for the patient; retry later: {_0}"))]
    RecordsUnreadable(Cause),
    #[error("all ledger records of the study are already erased")]
    AlreadyErased,
    #[error("{}", message!("this node no longer discloses the study to anyone, but cannot erase it: {_0}"))]
    ForeignRecord(ForeignRecord),
    #[error("{}", message!(
        "study {_0} is stored, and will be registered once an operator confirms the restored node's restrictions"
    ))]
    RestoreUnconfirmed(String),
    #[error(
        "the ledger may hold further restrictions, and this node has not caught up with it; retry when the core is \
         reachable, or confirm with --without-ledger"
    )]
    LedgerUnread,
}
