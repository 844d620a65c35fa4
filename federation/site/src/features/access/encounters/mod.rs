//! Encounters: which clinician is treating which patient at present.
//!
//! - [`EncounterBook`] holds the open ones, for the lookups and fetches that rest on them
//! - [`Encounters`] has the operations: open, list, close, and acting for an encounter's clinician
//!
//! An encounter stays at its site. A holder gets only this node's signed word for it.

mod events;
mod service;
mod visits;

pub use events::VisitEvent;
pub use service::{Encounters, OpenEncounter};
pub use visits::Visit;

pub use crate::features::encounter_book::{Encounter, EncounterBook, EncounterError, EncounterId};
