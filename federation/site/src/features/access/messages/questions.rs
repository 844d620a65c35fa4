//! Questions: messages that are answered at once, and neither queued nor stored.

use tessera_consensus::SiteId;
use tessera_federation::MessageId;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, SiteReply, Topic};

use super::Messages;
use crate::Result;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unanswered {
    Unreachable,
    /// The site's release does not know the topic.
    OldRelease,
}

impl Messages {
    pub(crate) async fn ask<A: Format>(&self, lane: (SiteId, SiteId, Topic), body: Vec<u8>) -> Result<A, Unanswered> {
        match self.reply_to(lane, body).await {
            Some(SiteReply::Answered(bytes)) => A::from_bytes(&bytes).map_err(|_| Unanswered::Unreachable),
            Some(SiteReply::Refused { code: RefusalCode::MALFORMED, .. }) => Err(Unanswered::OldRelease),
            _ => Err(Unanswered::Unreachable),
        }
    }

    /// The reply as it came; `None` if the site cannot be reached.
    pub(crate) async fn reply_to(
        &self,
        (from, to, topic): (SiteId, SiteId, Topic),
        body: Vec<u8>,
    ) -> Option<SiteReply> {
        let message = Message { id: MessageId::from_bytes(self.runtime.random()), from, to, topic, body };
        self.send(message).await.ok().flatten()
    }
}
