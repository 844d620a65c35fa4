//! Site-to-site messages, which bypass the ledger.
//!
//! A service queues a message in the same write as the change that causes it. [`Messages`] repeats it until the
//! recipient has stored its effect, and [`Inbox`] applies each one once. Messages of one sender, recipient and topic
//! arrive in order. The transport encrypts them from node to node, also through a relay. A rejected message leaves
//! that order, and is kept and repeated, because a restored recipient may take it once it has reconciled.

mod awaited;
mod inbox;
mod questions;
mod sending;
mod undelivered;

use strum::{IntoStaticStr, VariantNames};

pub(crate) use awaited::{Awaited, Parties};
pub use inbox::{Inbox, MessageHandler};
pub use questions::Unanswered;
pub use sending::{Messages, Queued};
pub use undelivered::{Failure, Undelivered};

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "message.", serialize_all = "snake_case")]
pub enum MessageError {
    #[error("{} messages to this site are undelivered; try again when it is reachable", sending::QUEUED_MAX)]
    QueueFull,
}
