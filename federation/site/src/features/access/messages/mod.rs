//! Site-to-site messages, which bypass the ledger.
//!
//! A service queues a message in the same write as the change that causes it. [`Messages`] repeats it until the
//! recipient has stored its effect, and its inbox applies each one once. Messages of one sender, recipient and topic
//! arrive in order. The transport encrypts them from node to node, also through a relay. A rejected message leaves
//! that order, and is kept and repeated, because a restored recipient may take it once it has reconciled.

mod awaited;
mod exchanges;
mod questions;
mod receiving;
mod sending;
mod undelivered;

use strum::{IntoStaticStr, VariantNames};

pub(crate) use awaited::{AWAITED_SITES, Awaited, NODE_RESTORED, Parties};
pub(crate) use exchanges::{Exchanged, note_exchange};
pub use questions::Unanswered;
pub use receiving::MessageHandler;
pub(crate) use receiving::RECEIVED_MESSAGES;
pub use sending::{Messages, Queued};
pub use undelivered::{Failure, Undelivered};

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "message.", serialize_all = "snake_case")]
pub enum MessageError {
    #[error("{} messages to this site are undelivered; try again when it is reachable", sending::QUEUED_MAX)]
    QueueFull,
}
