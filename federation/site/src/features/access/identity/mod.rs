//! Patient identity at this site: under which identifiers a study belongs, and when that is in doubt.
//!
//! - [`Identities`] answers that from the catalogue and the crosswalk, without the network
//! - [`PatientInput`] interprets identifiers as people type them
//! - [`Links`] writes links between a person's identifiers to the ledger
//! - [`Reconciler`] finds studies whose ledger records no longer match their identity
//! - [`CrosswalkLoader`] and [`IdentityReview`] are the operator's operations
//! - [`IdentityFeed`] applies what a hospital information system says about its patients, and [`Merges`] undoes its merges

mod aliases;
mod confinement;
mod conflicts;
mod crosswalk;
mod decisions;
mod details;
mod error;
mod events;
mod feed;
mod input;
mod issuers;
mod links;
mod local_patients;
mod lookalikes;
mod merges;
mod reconcile;
mod resolve;
mod respelling;
mod review;
mod rows;
mod separation;
mod spelling;
mod stale_links;

pub use crosswalk::{Contradiction, CrosswalkLoader, CrosswalkReport, LoadCrosswalk, RowWarning};
pub use decisions::{Attributes, Decided, IdentityAction, IdentityDecision};
pub use error::IdentityError;
pub(crate) use feed::compete;
pub use feed::{FeedOutcome, IdentityFeed, PatientRecord};
pub use input::{Hint, PatientInput};
pub(crate) use links::CONFIRMED;
pub use links::Links;
pub use merges::{Listed, MergeEntry, Merges, Undone};
pub(crate) use merges::{PatientOrders, Placed};
pub use reconcile::Reconciler;
pub use resolve::Identities;
pub use review::{IdentityIssue, IdentityReview, IssueDetail, OpenReviews, Page};
pub(crate) use spelling::is_other_reading;
#[cfg(test)]
pub(crate) use {links::Basis, reconcile::ScanState};
