//! Site-to-site messages, which bypass the ledger.
//!
//! A service queues a message in the same write as the change that causes it. [`Messages`] repeats it until the
//! recipient has stored its effect, and [`Inbox`] applies each one once. Messages of one sender, recipient and topic
//! arrive in order. The transport encrypts them from node to node, also through a relay.

mod inbox;
mod sending;

use strum::{IntoStaticStr, VariantNames};

pub use inbox::{Inbox, MessageHandler};
pub use sending::{Messages, Queued};

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "message.", serialize_all = "snake_case")]
pub enum MessageError {
    #[error("{} messages to this site are undelivered; try again when it is reachable", sending::QUEUED_MAX)]
    QueueFull,
}
