//! Rolls a node's database back, and lets the sites reconcile.

use tessera_federation::MessageId;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, SiteReply, SiteRequest, Topic};
use tessera_storage::memory::{MemoryEngine, MemoryImage};

use super::{A, B, Backup, C, CLINIC, World, ok, ready};
use crate::features::reconciliation::wire::Body;

impl World {
    /// Restores a node's database, and confirms its restrictions. Its replica has caught up.
    pub fn roll_back(&mut self, node: usize, backup: &MemoryImage) {
        self.commit();
        self.restart_with(node, |host| host.disk = MemoryEngine::restore(backup).auto_flush(true));
        self[node].restrictions().open(None, true).expect("a working disk");
        self.commit_times(2);
        ok(self[node].restrictions().confirm(&self[node].caller(), "checked"));
    }

    /// Runs the reconciliation workers, and delivers what can be delivered.
    pub fn reconcile(&self) {
        for exchange in [A, B, C, CLINIC].repeat(6).into_iter().map(|node| &self[node].exchange) {
            let (reconciliation, messages) = (&exchange.inbox.reconciliation, &exchange.messages);
            reconciliation.ask().and_then(|()| reconciliation.answer()).expect("a working disk");
            messages.queued().expect("a working disk").iter().for_each(|it| _ = ok(messages.deliver(it)));
            ok(messages.repeat_rejected());
            exchange.consultations.exchange.check_deliveries().expect("a working disk");
        }
    }

    /// Sends a message that no service has made.
    pub fn forge(&self, from: usize, to: usize, body: &Body) -> SiteReply {
        self.forge_on(Topic::RETURNED, from, to, body)
    }

    pub fn forge_on(&self, topic: Topic, from: usize, to: usize, body: &impl Format) -> SiteReply {
        let id = MessageId::from_bytes(self[from].base.ports.runtime.random());
        let message = Message { id, from: self[from].site_id(), to: self[to].site_id(), topic, body: body.to_bytes() };
        ready(self[to].answer(self[from].id(), SiteRequest::Deliver(message)))
    }

    /// Restores a backup that states its time, so that the node asks with its points.
    pub fn restore_with_points(&mut self, node: usize, backup: &Backup) {
        let began = self.now();
        self.restore_stating(node, backup, Some(began));
        self.journal(node);
        self[node].confirm_restrictions();
        self[node].exchange.inbox.reconciliation.ask().expect("a working disk");
    }

    /// The period of the point that a node has from another.
    pub fn point_at(&self, node: usize, from: usize) -> Option<u64> {
        let point = self[node].exchange.inbox.reconciliation.point_of(&self[from].id());
        point.expect("a working disk").map(|point| point.period)
    }

    /// Gives each node that has none a continuous copy, without which it keeps no point.
    pub fn attach_copies(&self) {
        for node in [A, B, C, CLINIC] {
            self.copy_of(node);
        }
    }

    /// Each node has a continuous copy, and tells the others its point.
    pub fn tell_points(&self) {
        self.attach_copies();
        for node in [A, B, C, CLINIC] {
            ok(self[node].exchange.inbox.reconciliation.tell_points());
        }
    }
}
