//! Patient lookups across sites, from the local replica.
//!
//! - [`Persons`] collects everything that the ledger has under a person's linked identifiers
//! - [`History`] turns that into the list of studies
//! - [`LookupLog`] records every lookup before it is answered
//! - [`UnreadableRecords`] remembers records that their author wrote wrongly

mod concealed;
mod filed;
pub(crate) mod held;
mod newer;
pub(crate) mod prompt;
pub(crate) mod recognitions;
mod studies;
pub(crate) mod watch;

pub use studies::{History, HistoryEntry, LinkPath, PatientHistory};

pub use crate::features::audit::{ChainCheck, Lookup, LookupError, LookupLog, LookupReport, Occasion};
pub use crate::features::persons::{Gap, IDENTIFIERS_MAX, Person, Persons, UnreadableRecord, UnreadableRecords};
