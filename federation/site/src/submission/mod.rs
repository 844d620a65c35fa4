//! Brings this node's commands into the ledger. Services queue them with [`Commands`]; the [`Submitter`] sends them to
//! the core and reports each outcome to the [`OutcomeHandler`]s.

mod commands;
mod context;
mod pacing;
mod submitter;

pub use commands::{Commands, SlotAllocator};
pub(crate) use context::is_conflict;
pub use context::{CommandContext, OutcomeHandler};
pub use pacing::{CoreRefusal, Refused, Starved};
pub use submitter::Submitter;
