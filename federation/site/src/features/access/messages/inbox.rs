//! Receives messages, and passes each to its topic's service once.

use std::sync::{Arc, Mutex};

use tessera_consensus::NodeId;
use tessera_consensus::kernel;
use tessera_consensus::wire::v1::Role;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::wire::v2::{Message, SiteReply, Topic};
use tessera_storage::engine::Batch;

use crate::features::reconciliation::Reconciliation;
use crate::ledger::Ledger;
use crate::store::{Prefix, Store};
use crate::{Result, SiteConfig, lock};

pub trait MessageHandler: Send + Sync + 'static {
    /// Adds the message's effect to `batch` and submits it. Returns `false`, and submits nothing, if it rejects
    /// the message. After an error the sender repeats it.
    fn receive(&self, message: &Message, batch: Batch) -> Result<bool>;
}

pub struct Inbox {
    pub reconciliation: Arc<Reconciliation>,
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) handlers: Vec<(Topic, Arc<dyn MessageHandler>)>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) receiving: Mutex<()>,
}

impl Inbox {
    /// Answers the node that the transport has authenticated.
    pub async fn receive(&self, from: NodeId, message: &Message) -> SiteReply {
        let code = match self.apply(from, message) {
            Ok(None) if self.store.sync().await.is_ok() => return SiteReply::Delivered,
            Ok(refusal) => refusal.unwrap_or(RefusalCode::HOLDER_FAULT),
            Err(error) => {
                tracing::error!(%error, "failed to store another site's message");
                RefusalCode::HOLDER_FAULT
            }
        };
        SiteReply::Refused { code, reasons: Vec::new() }
    }

    fn apply(&self, from: NodeId, message: &Message) -> Result<Option<RefusalCode>> {
        let sender = kernel::node(self.ledger.state(), &from)?.filter(|it| it.is_active() && it.role != Role::Observer);
        let Some(sender) = sender else { return Ok(Some(RefusalCode::NOT_A_MEMBER)) };
        if !sender.represents(&message.from) || !self.config.is_own(&message.to) {
            return Ok(Some(RefusalCode::WRONG_PARTY));
        }
        let Some((_, handler)) = self.handlers.iter().find(|(topic, _)| *topic == message.topic) else {
            return Ok(Some(RefusalCode::MALFORMED));
        };
        let (_receiving, mut batch) = (lock(&self.receiving), Batch::new());
        let name = [message.id.as_bytes(), message.from.as_str().as_bytes()].concat();
        if self.store.get::<()>(Prefix::ReceivedMessages, &name)?.is_some() {
            return Ok(None);
        }
        self.store.put(&mut batch, Prefix::ReceivedMessages, &name, &());
        Ok((!handler.receive(message, batch)?).then_some(RefusalCode::DENIED))
    }
}
