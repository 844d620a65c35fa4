//! Queues messages durably, and delivers them. An unreachable site holds up no other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tessera_consensus::wire::encode;
use tessera_consensus::{NodeId, SiteId, UnixMillis};
use tessera_federation::MessageId;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, SiteReply, SiteRequest, Topic};
use tessera_storage::engine::{Batch, Ticket};

use super::{MessageError, NODE_RESTORED, Parties, note_exchange};
use crate::clock::Clock;
use crate::delivery::{Blocks, InTable, Outcome, Place, Policy, Queue};
use crate::ledger::Ledger;
use crate::ports::{Peers, Runtime};
use crate::retry::ROUND_PAUSE;
use crate::store::moving::{Unfinished, moves};
use crate::store::{Store, tables};
use crate::{Result, lock};
use event_listener::{Event, EventListener};

/// Undelivered messages from one site to another.
pub(super) const QUEUED_MAX: usize = 2_000;
const SENDING: Policy = Policy {
    name: "messages",
    action: "deliver a message",
    backoff_ms: (500, 20_000),
    concurrency: 1,
    lifetime_ms: None,
    awaits_copy: true,
};
const REPEATING: Policy = Policy { name: "rejected-messages", backoff_ms: (250, 600_000), ..SENDING };

tables! {
    /// Message ID: the sender, recipient and topic of a message that waits for another site.
    QUEUED_MESSAGES: Table<MessageId, Queued> {
        number: Prefix::QueuedMessages, scope: Federation, key: By(|id| id.as_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Node, restore: Backup, correction: Impersonal, deletion: When("the site has answered"),
    }
    /// Message ID: the same for a message that the site has rejected.
    REJECTED_MESSAGES: Table<MessageId, Queued> {
        number: Prefix::RejectedMessages, scope: Federation, key: By(|id| id.as_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Node, restore: Backup, correction: Impersonal,
        deletion: When("the site takes it, or no working copy can depend on it"),
    }
    /// Message ID: the same for a delivered recall, which is sent again if that site is restored.
    DELIVERED_RECALLS: Table<MessageId, Queued> {
        number: Prefix::DeliveredRecalls, scope: Federation, key: By(|id| id.as_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Node, restore: Backup, correction: Impersonal,
        deletion: When("no working copy can depend on it"),
    }
    /// Message ID: its content.
    MESSAGE_BODIES: Table<MessageId, ByteBuf> {
        number: Prefix::MessageBodies, scope: Federation, key: By(|id| id.as_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Node, restore: Backup, correction: Kept, deletion: When("its message is"),
    }
}

moves! {
    find [QUEUED_MESSAGES, REJECTED_MESSAGES, DELIVERED_RECALLS] |packer, _: &Unfinished| {
        packer.scan(&QUEUED_MESSAGES, |it| (&it.lane.0, it.id))?;
        packer.scan(&REJECTED_MESSAGES, |it| (&it.lane.0, it.id))?;
        packer.scan(&DELIVERED_RECALLS, |it| (&it.lane.0, it.id))?;
    }
    find [MESSAGE_BODIES] |packer, message: &Queued| {
        packer.take(&MESSAGE_BODIES, &message.id)?;
    }
}

/// Sender, recipient and topic.
type Lane = (SiteId, SiteId, Topic);

/// Adds to a batch what replaces a refused message with this body.
type Fallback = fn(&Messages, &mut Batch, &[u8]) -> Result<()>;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Queued {
    pub(super) id: MessageId,
    pub(super) order: u64,
    lane: Lane,
    /// The ID of whatever the message is about.
    pub about: [u8; 16],
    pub since: UnixMillis,
}

impl Queued {
    pub const fn recipient(&self) -> &SiteId {
        &self.lane.1
    }

    pub const fn topic(&self) -> Topic {
        self.lane.2
    }

    pub(crate) const fn id(&self) -> MessageId {
        self.id
    }

    pub(crate) fn parties(&self) -> Parties {
        (self.lane.0.clone(), self.lane.1.clone())
    }

    /// Each lane is a destination. Its name starts with the recipient and the topic, so that these can be counted.
    fn place(&self, key: &[u8]) -> Place {
        let (from, to, topic) = &self.lane;
        let (destination, key) = (encode(&(to, topic, from)), Some(key.to_vec()));
        Place { destination, key, rank: (0, self.order), since: Some(self.since), ..Place::default() }
    }
}

pub struct Messages {
    pub(super) store: Arc<Store>,
    pub(super) ledger: Arc<Ledger>,
    pub(super) clock: Arc<Clock>,
    pub(super) peers: Arc<dyn Peers>,
    pub(super) runtime: Arc<dyn Runtime>,
    next_order: AtomicU64,
    pub(super) queue: Arc<Queue<Queued>>,
    pub(super) rejections: Arc<Queue<Queued>>,
    /// The sites whose last delivery failed, with the monotonic time of the first failure.
    failing: Mutex<BTreeMap<SiteId, UnixMillis>>,
    /// The topics that a site has refused because its release does not know them.
    pub(super) unsupported: Mutex<BTreeSet<(SiteId, Topic)>>,
    attempted: Event,
    /// For [`NODE_RESTORED`].
    fallback: OnceLock<Fallback>,
}

impl Messages {
    /// A site's nodes, unless what is addressed to the site may be meant for a hospital of a former federation.
    fn recipients(&self, site: &SiteId) -> Result<Vec<tessera_consensus::kernel::NodeRecord>> {
        let is_namesake = crate::features::former::is_namesake(&self.store, &self.ledger, site)?;
        if is_namesake { Ok(Vec::new()) } else { self.ledger.nodes_of(site) }
    }

    /// The node that a site's messages go to first.
    pub(crate) fn first_node(&self, site: &SiteId) -> Result<Option<NodeId>> {
        Ok(self.recipients(site)?.first().map(|node| node.join.node_id()))
    }

    pub(crate) fn set_fallback(&self, fallback: Fallback) {
        self.fallback.get_or_init(|| fallback);
    }

    pub(crate) fn open(base: &crate::Base) -> Result<Self> {
        let this = Self {
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            peers: base.ports.peers.clone(),
            runtime: base.ports.runtime.clone(),
            next_order: AtomicU64::new(0),
            queue: Queue::new(&base.deliveries, SENDING, InTable(&QUEUED_MESSAGES, |it| it.id), |it| it.place(&[])),
            rejections: Queue::new(&base.deliveries, REPEATING, InTable(&REJECTED_MESSAGES, |it| it.id), |it| {
                it.place(&it.about)
            }),
            failing: Mutex::default(),
            unsupported: Mutex::default(),
            attempted: Event::new(),
            fallback: OnceLock::new(),
        };
        let last = this.queued()?.iter().chain(&this.rejected()?).map(|it| it.order).max();
        this.next_order.store(last.map_or(0, |last| last + 1), Ordering::Relaxed);
        Ok(this)
    }

    /// The messages that wait for delivery, oldest first.
    pub fn queued(&self) -> Result<Vec<Queued>> {
        Ok(self.queue.select(|_| true)?.into_iter().map(Arc::unwrap_or_clone).collect())
    }

    /// How many messages wait for a site.
    pub(crate) fn waiting_for(&self, to: &SiteId) -> Result<usize> {
        self.queue.waiting(|lane| lane.starts_with(&encode(to)))
    }

    /// Refuses new work for a site that has a long backlog. Replies need not ask.
    pub(crate) fn require_room(&self, from: &SiteId, to: &SiteId) -> Result<()> {
        // Recalls wait for as long as the site runs release 0.2.
        let (all, recalls, sender) = (encode(to), encode(&(to, Topic::RECALL)), encode(from));
        let waiting = self
            .queue
            .waiting(|lane| lane.starts_with(&all) && lane.ends_with(&sender) && !lane.starts_with(&recalls))?;
        if waiting < QUEUED_MAX { Ok(()) } else { Err(MessageError::QueueFull.into()) }
    }

    /// Adds a message to a batch, which must then go to [`Self::submit`], or be followed by [`Self::wake`].
    pub(crate) fn put(&self, batch: &mut Batch, lane: Lane, about: [u8; 16], body: &impl Format) -> Result<()> {
        body.validate()?;
        let (id, order) =
            (MessageId::from_bytes(self.runtime.random()), self.next_order.fetch_add(1, Ordering::Relaxed));
        self.queue.put(batch, Queued { id, order, lane, about, since: self.clock.now() });
        MESSAGE_BODIES.put(&self.store, batch, &id, &ByteBuf::from(body.to_bytes()));
        Ok(())
    }

    pub(crate) fn submit(&self, batch: Batch) -> Result<Ticket> {
        self.store.submit(batch).inspect(|_| self.queue.wake())
    }

    pub(crate) fn wake(&self) {
        self.queue.wake();
    }

    /// How long deliveries to a site have been failing; `None` if the last one succeeded, or there was none.
    pub fn failing_for_ms(&self, site: &SiteId) -> Option<u64> {
        lock(&self.failing).get(site).map(|since| self.runtime.monotonic().since(*since))
    }

    /// Completes after the next attempt to deliver any message.
    pub(crate) fn on_attempt(&self) -> EventListener {
        self.attempted.listen()
    }

    pub(crate) fn delivered_recall(&self, id: &MessageId) -> Result<Option<Queued>> {
        DELIVERED_RECALLS.get(&self.store, id)
    }

    pub(crate) fn delivered_recalls(&self) -> impl Iterator<Item = Result<Queued>> {
        DELIVERED_RECALLS.scan(&self.store)
    }

    /// Queues recalls that a restored site was sent. They keep their IDs, so it applies only those that it lost.
    pub(crate) fn repeat_recalls(&self, mut delivered: Vec<Queued>) -> Result<()> {
        delivered.sort_by_key(|it| (it.since, it.order));
        let mut batch = Batch::new();
        for it in delivered {
            DELIVERED_RECALLS.delete(&self.store, &mut batch, &it.id);
            self.queue.put(&mut batch, Queued { order: self.next_order.fetch_add(1, Ordering::Relaxed), ..it });
        }
        self.submit(batch).map(drop)
    }

    /// Changes the delivered recalls of one disclosure.
    pub(crate) fn edit_recalls<T: Format>(&self, about: &[u8; 16], edit: impl Fn(&mut T)) -> Result<()> {
        for Queued { id, .. } in DELIVERED_RECALLS.select(&self.store, |it| it.about == *about)? {
            let Some(bytes) = MESSAGE_BODIES.get(&self.store, &id)? else { continue };
            let mut body = T::from_bytes(&bytes)?;
            edit(&mut body);
            MESSAGE_BODIES.write(&self.store, &id, &ByteBuf::from(body.to_bytes()))?;
        }
        Ok(())
    }

    /// Deletes the delivered recalls and the rejected messages that were queued before this time.
    pub(crate) fn prune(&self, before: UnixMillis) -> Result<()> {
        for table in [&DELIVERED_RECALLS, &REJECTED_MESSAGES] {
            for Queued { id, .. } in table.select(&self.store, |it| it.since < before)? {
                let mut batch = Batch::new();
                table.delete(&self.store, &mut batch, &id);
                MESSAGE_BODIES.delete(&self.store, &mut batch, &id);
                self.store.submit(batch)?;
            }
        }
        Ok(())
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        let (queued, rejected) = (self.queue.run(|it| self.attempt(it)), self.rejections.run(|it| self.repeat(it)));
        futures::future::try_join(queued, rejected).await.map(drop)
    }

    /// Makes one attempt, and returns whether the message has left the queue.
    #[cfg(test)]
    pub(crate) async fn deliver(&self, queued: &Queued) -> Result<bool> {
        self.store.sync().await?;
        Ok(matches!(self.attempt(Arc::new(queued.clone())).await?, Outcome::Done))
    }

    pub(super) async fn attempt(&self, queued: Arc<Queued>) -> Result<Outcome> {
        let (id, (from, to, topic)) = (queued.id, queued.lane.clone());
        let Some(body) = MESSAGE_BODIES.get(&self.store, &id)? else { return Ok(Outcome::Done) };
        // A removed hospital may return with a new node, so its messages wait for a time, and its recalls for good.
        if topic != Topic::RECALL && !self.is_recent(&queued) && self.ledger.is_departure_certified(&to)? {
            let mut batch = Batch::new();
            MESSAGE_BODIES.delete(&self.store, &mut batch, &id);
            return self.queue.remove(batch, &queued).map(|_| Outcome::Done);
        }
        let started = self.runtime.monotonic();
        let reply = self.send(Message { id, from, to, topic, body: body.into_vec() }).await?;
        self.settle(&queued, reply, started).inspect(|_| _ = self.attempted.notify(usize::MAX))
    }

    /// Tries the recipient's nodes in order, until one knows the matter. A recall goes to all, since each may have a
    /// copy. A node that does not answer may have taken the message, so no other gets it instead.
    pub(super) async fn send(&self, message: Message) -> Result<Option<SiteReply>> {
        let (mut taken, mut refusal, mut failure) = (None, None, None);
        for node in self.recipients(&message.to)? {
            match self.peers.ask_site(node.join.node_id(), SiteRequest::Deliver(message.clone())).await.ok() {
                reply @ Some(SiteReply::Refused { code: RefusalCode::DENIED, .. }) => refusal = reply,
                Some(SiteReply::Refused { code: RefusalCode::WRONG_PARTY, .. }) => {}
                reply if message.topic != Topic::RECALL => return Ok(reply),
                reply @ Some(SiteReply::Delivered) => taken = reply,
                reply => failure = Some(reply),
            }
        }
        Ok(failure.unwrap_or(taken.or(refusal)))
    }

    fn settle(&self, queued: &Queued, reply: Option<SiteReply>, started: UnixMillis) -> Result<Outcome> {
        let (to, topic, mut batch) = (queued.recipient(), queued.topic(), Batch::new());
        let is_rejected = REJECTED_MESSAGES.contains(&self.store, &queued.id)?;
        match reply {
            Some(SiteReply::Delivered) if topic == Topic::RECALL => {
                DELIVERED_RECALLS.put(&self.store, &mut batch, &queued.id, queued);
                note_exchange(&self.store, &mut batch, queued.parties(), *queued.id.as_bytes())?;
            }
            Some(SiteReply::Delivered) => {
                MESSAGE_BODIES.delete(&self.store, &mut batch, &queued.id);
                note_exchange(&self.store, &mut batch, queued.parties(), queued.about)?;
            }
            Some(SiteReply::Refused { code: RefusalCode::MALFORMED, .. }) if topic == NODE_RESTORED => {
                if let Some((fallback, body)) = self.fallback.get().zip(MESSAGE_BODIES.get(&self.store, &queued.id)?) {
                    fallback(self, &mut batch, &body)?;
                }
                MESSAGE_BODIES.delete(&self.store, &mut batch, &queued.id);
            }
            _ if is_rejected => {
                return Ok(Outcome::failed(Blocks::Nothing, crate::message!("the site {to} has rejected a message")));
            }
            Some(SiteReply::Refused { code: RefusalCode::MALFORMED, .. }) if topic >= Topic::RECALL => {
                // The site is reachable, and takes the message once it is upgraded.
                lock(&self.unsupported).insert((to.clone(), topic));
                lock(&self.failing).remove(to);
                return Ok(Outcome::failed(Blocks::Key, crate::message!("the site {to} must be upgraded first")));
            }
            Some(SiteReply::Refused { code: RefusalCode::DENIED, .. }) => {
                tracing::warn!(%to, id = %queued.id, "a site rejected a message; will retry");
                self.rejections.put_delayed(&mut batch, queued.clone(), ROUND_PAUSE);
            }
            _ => {
                lock(&self.failing).entry(to.clone()).or_insert(started);
                return Ok(Outcome::failed(Blocks::Key, self.silence(queued)?));
            }
        }
        let queue = if is_rejected { &self.rejections } else { &self.queue };
        queue.remove(batch, queued)?;
        lock(&self.failing).remove(to);
        lock(&self.unsupported).remove(&(to.clone(), topic));
        if topic == Topic::RETURNED {
            // A restored site may now take what it rejected: about the same thing, or anything once it has all.
            let has_all = self.queue.waiting(|lane| lane.starts_with(&encode(&(to, topic))))? == 0;
            let due = self.rejections.select(|it| it.recipient() == to && (has_all || it.about == queued.about))?;
            due.iter().try_for_each(|it| self.rejections.retry(it))?;
        }
        Ok(Outcome::Done)
    }
}
