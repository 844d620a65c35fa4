//! Finds a person in the ledger, for histories, consents and fetches.
//!
//! - [`Persons`] collects the records under all linked identifiers
//! - [`UnreadableRecords`] remembers records that their author wrote wrongly

mod arrivals;
mod looks;
mod person;
mod unreadable;

pub(crate) use arrivals::{Arrivals, Awaited};
pub use person::{Gap, IDENTIFIERS_MAX, Person, Persons};
pub use unreadable::{UnreadableRecord, UnreadableRecords};
