//! Patient lookups across sites, from the local replica.
//!
//! - [`Persons`] collects everything that the ledger has under a person's linked identifiers
//! - [`History`] turns that into the list of studies
//! - [`LookupLog`] records every lookup before it is answered
//! - [`UnreadableRecords`] remembers records that their author wrote wrongly

mod concealed;
mod log_digest;
mod log_index;
mod log_staging;
mod lookup_log;
mod newer;
mod person;
pub(crate) mod prompt;
pub(crate) mod recognitions;
mod studies;
mod unreadable;

use strum::{IntoStaticStr, VariantNames};

pub(crate) use log_index::LogTerm;
#[cfg(test)]
pub(crate) use lookup_log::Head;
pub use lookup_log::{ChainCheck, Lookup, LookupLog, LookupReport, Occasion};
pub use person::{Gap, IDENTIFIERS_MAX, Person, Persons};
pub use studies::{History, HistoryEntry, LinkPath, PatientHistory};
pub use unreadable::{UnreadableRecord, UnreadableRecords};

use crate::{SiteError, message};

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "lookup.", serialize_all = "snake_case")]
pub enum LookupError {
    #[error("{}", message!("lookup refused: cannot write it to the lookup log: {_0}"))]
    NotLogged(Box<SiteError>),
    #[error("{}", message!("the record of lookup {_0} is missing"))]
    RecordMissing(u64),
    #[error("{}", message!("the record of lookup {_0} was altered"))]
    RecordAltered(u64),
    #[error("the newest lookup record was altered")]
    HeadAltered,
}
