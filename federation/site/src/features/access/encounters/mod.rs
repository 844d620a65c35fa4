//! Encounters: which clinician is treating which patient at present.
//!
//! - [`EncounterBook`] holds the open ones, for the lookups and fetches that rest on them
//! - [`Encounters`] has the operations: open, list, close, and acting for an encounter's clinician
//!
//! An encounter stays at its site. A holder gets only this node's signed word for it.

mod book;
mod events;
mod service;
mod visits;

use strum::{IntoStaticStr, VariantNames};

use crate::message;

pub(crate) use book::LAST_VISITS;
pub use book::{Encounter, EncounterBook, EncounterId};
pub use events::VisitEvent;
pub use service::{Encounters, OpenEncounter};
pub use visits::Visit;

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "encounter.", serialize_all = "snake_case")]
pub enum EncounterError {
    #[error("name the account of the physician or radiologist who treats the patient")]
    ClinicianRequired,
    #[error("{}", message!("{_0} is not an enabled physician or radiologist account of this site"))]
    InvalidClinician(String),
    #[error("a clinician can open only their own encounters")]
    OtherClinician,
    #[error("{}", message!("an encounter must last 1 to {_0} hours"))]
    InvalidHours(u32),
    #[error("the visit number must have at most {} characters, on one line", service::REFERENCE_CHARS_MAX)]
    InvalidReference,
    #[error("this node has {} open encounters, which is the limit", book::OPEN_MAX)]
    TooMany,
    #[error("no such encounter is open; it may have expired")]
    NotFound,
    #[error("the encounter is another patient's")]
    OtherPatient,
    #[error("only a program can act for an encounter's clinician")]
    NotAProgram,
}
