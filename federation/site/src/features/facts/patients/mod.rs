//! Under which identifiers a study belongs, and when that is in doubt.
//!
//! - [`Identities`] answers that from the catalogue and the crosswalk, without the network
//! - [`PatientInput`] interprets identifiers as people type them
//! - [`Links`] writes links between a person's identifiers to the ledger

mod affected;
mod aliases;
mod attending;
pub(crate) mod child_ages;
mod conflicts;
mod details;
mod error;
mod held;
mod input;
mod issuers;
mod links;
mod local_patients;
mod lost_conflicts;
mod newborn_studies;
mod particulars;
mod refiling;
mod resolve;
mod respelling;
mod rows;
mod separation;
mod spelling;
mod stale_links;

pub(crate) use affected::patient_term;
pub(crate) use conflicts::{DOUBTS, IDENTITY_REVIEW, Statement, compete, may_be_borrowed};
pub use error::IdentityError;
pub(crate) use error::TEXT_CHARS_MAX;
pub use input::{Hint, PatientInput};
pub(crate) use issuers::Issuers;
#[cfg(test)]
pub(crate) use links::Basis;
pub use links::Links;
pub(crate) use links::{CONFIRMED, Unlinked};
pub use particulars::Particulars;
#[cfg(test)]
pub(crate) use particulars::STATED_AGES;
pub(crate) use refiling::{Refiling, RefilingOutcome};
pub use resolve::Identities;
pub(crate) use resolve::links_for;
pub(crate) use rows::{CROSSWALK, Row, crosswalk_from};
pub(crate) use spelling::is_other_reading;
