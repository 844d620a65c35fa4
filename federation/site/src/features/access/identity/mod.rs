//! Changes to patient identity at this site. [`Identities`] answers with the result.
//!
//! - [`Reconciler`] finds studies whose ledger records no longer match their identity
//! - [`CrosswalkLoader`] and [`IdentityReview`] are the operator's operations
//! - [`IdentityFeed`] applies what a hospital information system says about its patients, and [`Merges`] undoes its merges

mod child_ages;
mod confinement;
mod crosswalk;
mod decisions;
mod events;
mod feed;
mod lookalikes;
mod merges;
pub(crate) mod newborn_review;
mod newborns;
mod real_names;
mod reconcile;
mod review;

pub use crosswalk::{Contradiction, CrosswalkLoader, CrosswalkReport, LoadCrosswalk, RowWarning};
pub use decisions::{Attributes, Decided, IdentityAction, IdentityDecision};
pub use feed::{FeedOutcome, IdentityFeed, PatientRecord};
pub use merges::{Listed, MergeEntry, Merges, Undone};
pub(crate) use merges::{PatientOrders, Placed};
pub use reconcile::Reconciler;
#[cfg(test)]
pub(crate) use reconcile::ScanState;
pub use review::{IdentityIssue, IdentityReview, IssueDetail, OpenReviews, Page};

pub use crate::features::patients::{Hint, Identities, IdentityError, Links, Particulars, PatientInput};
