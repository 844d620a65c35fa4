//! Receives messages, and passes each to its topic's service once.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use futures::TryFutureExt;
use serde_bytes::ByteBuf;
use tessera_consensus::kernel::{self, NodeRecord};
use tessera_consensus::wire::v1::Role;
use tessera_consensus::{NodeId, SiteId};
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, SiteReply, Topic};
use tessera_storage::engine::Batch;

use crate::features::former::is_namesake;
use crate::features::leases::Leases;
use crate::features::messages::{MessageHandler, NODE_RESTORED, RECEIVED_MESSAGES};
use crate::features::reconciliation::Reconciliation;
use crate::features::reconciliation::wire::NodeRequest;
use crate::ledger::Ledger;
use crate::store::Store;
use crate::{Result, SiteConfig, lock};

pub struct Inbox {
    pub reconciliation: Arc<Reconciliation>,
    pub(crate) leases: Arc<Leases>,
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) handlers: Vec<(Topic, Arc<dyn MessageHandler>)>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) receiving: Mutex<()>,
}

impl Inbox {
    /// Answers the node that the transport has authenticated.
    pub async fn receive(&self, from: NodeId, message: &Message) -> SiteReply {
        let is_repeat = RECEIVED_MESSAGES.contains(&self.store, &(message.id, message.from.clone())).unwrap_or(true);
        let code = match self.store.acknowledge(async { self.apply(from, message) }).await.0 {
            Ok(None) if self.store.sync().await.is_ok() => {
                if is_repeat {
                    // Its first delivery may still be waiting.
                    self.store.copied().await;
                }
                return SiteReply::Delivered;
            }
            Ok(refusal) => refusal.unwrap_or(RefusalCode::HOLDER_FAULT),
            Err(error) => {
                tracing::error!(%error, "failed to store another site's message");
                RefusalCode::HOLDER_FAULT
            }
        };
        SiteReply::Refused { code, reasons: Vec::new() }
    }

    /// Runs `answer` only if the authenticated node speaks for the question's sender.
    pub(crate) async fn answer<A: Format>(
        &self,
        from: NodeId,
        question: &Message,
        answer: impl Future<Output = Result<A>>,
    ) -> SiteReply {
        self.answer_if_known(from, question, answer.map_ok(Some)).await
    }

    /// The same for a matter that another node of the site may know. Without an answer, the sender asks that next.
    pub(crate) async fn answer_if_known<A: Format>(
        &self,
        from: NodeId,
        question: &Message,
        answer: impl Future<Output = Result<Option<A>>>,
    ) -> SiteReply {
        let sender = kernel::node(self.ledger.state(), &from).ok().flatten();
        let is_member =
            sender.is_some_and(|it| it.is_active() && it.role != Role::Observer && it.represents(&question.from));
        let is_namesake = is_namesake(&self.store, &self.ledger, &question.from).unwrap_or(true);
        if !is_member || is_namesake || !self.is_here(&question.to).unwrap_or(false) || question.from == question.to {
            return SiteReply::Refused { code: RefusalCode::WRONG_PARTY, reasons: Vec::new() };
        }
        if self.store.is_moving(&self.ledger, &question.to).unwrap_or(true) {
            return SiteReply::Refused { code: RefusalCode::BEHIND, reasons: Vec::new() };
        }
        match answer.await {
            Ok(Some(answer)) => SiteReply::Answered(ByteBuf::from(answer.to_bytes())),
            Ok(None) => SiteReply::Refused { code: RefusalCode::DENIED, reasons: Vec::new() },
            Err(error) => {
                tracing::debug!(%error, "failed to answer another site's question");
                SiteReply::Refused { code: RefusalCode::HOLDER_FAULT, reasons: Vec::new() }
            }
        }
    }

    /// A sender that is refused tries again, and reaches a moved site once it knows of the move.
    fn is_here(&self, site: &SiteId) -> Result<bool> {
        Ok(self.config.is_own(site) && self.ledger.moved_away(site)?.is_none())
    }

    /// Whether each pair of sites in a restored node's request could exchange a message by itself.
    fn admits_all_pairs(&self, sender: &NodeRecord, message: &Message) -> Result<bool> {
        let Ok(request) = NodeRequest::from_bytes(&message.body) else { return Ok(false) };
        for restored in BTreeSet::from_iter(request.pairs.iter().map(|(restored, _)| restored)) {
            if !sender.represents(restored) || is_namesake(&self.store, &self.ledger, restored)? {
                return Ok(false);
            }
        }
        for asked in BTreeSet::from_iter(request.pairs.iter().map(|(_, asked)| asked)) {
            if !self.is_here(asked)? || self.store.is_moving(&self.ledger, asked)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn apply(&self, from: NodeId, message: &Message) -> Result<Option<RefusalCode>> {
        let sender = kernel::node(self.ledger.state(), &from)?.filter(|it| it.is_active() && it.role != Role::Observer);
        let Some(sender) = sender else { return Ok(Some(RefusalCode::NOT_A_MEMBER)) };
        // The sender then asks for each pair, so that one site holds up no other.
        if message.topic == NODE_RESTORED && !self.admits_all_pairs(&sender, message)? {
            return Ok(Some(RefusalCode::MALFORMED));
        }
        if !sender.represents(&message.from) || !self.is_here(&message.to)? {
            return Ok(Some(RefusalCode::WRONG_PARTY));
        }
        if is_namesake(&self.store, &self.ledger, &message.from)? {
            return Ok(Some(RefusalCode::WRONG_PARTY));
        }
        if self.store.is_moving(&self.ledger, &message.to)? {
            return Ok(Some(RefusalCode::BEHIND));
        }
        let Some((_, handler)) = self.handlers.iter().find(|(topic, _)| *topic == message.topic) else {
            return Ok(Some(RefusalCode::MALFORMED));
        };
        let (_receiving, mut batch) = (lock(&self.receiving), Batch::new());
        let key = (message.id, message.from.clone());
        if RECEIVED_MESSAGES.contains(&self.store, &key)? {
            return Ok(None);
        }
        RECEIVED_MESSAGES.put(&self.store, &mut batch, &key, &());
        self.reconciliation.note_received(&mut batch, message)?;
        Ok((!handler.receive(message, batch)?).then_some(RefusalCode::DENIED))
    }
}
