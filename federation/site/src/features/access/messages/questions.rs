//! Questions: messages that are answered at once, and neither queued nor stored.

use serde_bytes::ByteBuf;
use tessera_consensus::wire::v1::Role;
use tessera_consensus::{NodeId, SiteId, kernel};
use tessera_federation::MessageId;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, SiteReply, SiteRequest, Topic};

use super::{Inbox, Messages};
use crate::Result;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Unanswered {
    Unreachable,
    /// The site's release does not know the topic.
    OldRelease,
}

impl Messages {
    pub(crate) async fn ask<A: Format>(
        &self,
        (from, to, topic): (SiteId, SiteId, Topic),
        body: Vec<u8>,
    ) -> Result<A, Unanswered> {
        let node = self.ledger.node_of(&to).ok().flatten().ok_or(Unanswered::Unreachable)?.join.node_id();
        let message = Message { id: MessageId::from_bytes(self.runtime.random()), from, to, topic, body };
        match self.peers.ask_site(node, SiteRequest::Deliver(message)).await {
            Ok(SiteReply::Answered(bytes)) => A::from_bytes(&bytes).map_err(|_| Unanswered::Unreachable),
            Ok(SiteReply::Refused { code: RefusalCode::MALFORMED, .. }) => Err(Unanswered::OldRelease),
            _ => Err(Unanswered::Unreachable),
        }
    }
}

impl Inbox {
    /// Runs `answer` only if the authenticated node speaks for the question's sender.
    pub(crate) async fn answer<A: Format>(
        &self,
        from: NodeId,
        question: &Message,
        answer: impl Future<Output = Result<A>>,
    ) -> SiteReply {
        let sender = kernel::node(self.ledger.state(), &from).ok().flatten();
        let is_member =
            sender.is_some_and(|it| it.is_active() && it.role != Role::Observer && it.represents(&question.from));
        if !is_member || !self.config.is_own(&question.to) || question.from == question.to {
            return SiteReply::Refused { code: RefusalCode::WRONG_PARTY, reasons: Vec::new() };
        }
        match answer.await {
            Ok(answer) => SiteReply::Answered(ByteBuf::from(answer.to_bytes())),
            Err(error) => {
                tracing::debug!(%error, "failed to answer another site's question");
                SiteReply::Refused { code: RefusalCode::HOLDER_FAULT, reasons: Vec::new() }
            }
        }
    }
}
