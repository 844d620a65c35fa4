//! What a service needs to receive messages. The site's inbox passes each one to it once.

use tessera_consensus::SiteId;
use tessera_federation::MessageId;
use tessera_federation::wire::v2::Message;
use tessera_storage::engine::Batch;

use crate::Result;
use crate::store::tables;

tables! {
    /// Message ID and sender: that the message has had its effect here.
    pub(crate) RECEIVED_MESSAGES: Table<(MessageId, SiteId), ()> {
        number: Prefix::ReceivedMessages, scope: Node,
        key: By(|(id, from)| [id.as_bytes(), from.as_str().as_bytes()].concat()), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal,
        deletion: Never("a sender may restore a backup of any age and repeat the message, which has no time or \
            sequence number by which to refuse it"),
    }
}

pub trait MessageHandler: Send + Sync + 'static {
    /// Adds the message's effect to `batch` and submits it. Returns `false`, and submits nothing, if it rejects
    /// the message. After an error the sender repeats it.
    fn receive(&self, message: &Message, batch: Batch) -> Result<bool>;
}
