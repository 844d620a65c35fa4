//! Recalls: a holder tells a site that what it disclosed no longer stands.
//!
//! The ledger shows neither marks nor hidden studies, and not which identity a disclosure rested on. So the holder keeps
//! each disclosure's grounds in a watch list, and [`Recalls`] sends a message when one fails. At the recipient,
//! [`RecallNotices`] closes the working copy and tells its users. A consultation has its own messages instead.

mod notices;
mod recovery;
mod sending;

pub use notices::{Notice, RecallNotices};
pub use sending::Recalls;
pub(crate) use sending::WATCHED_MS;

pub use crate::features::provenance::{Cause, Label, Position, Recall};
