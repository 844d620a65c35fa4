//! Queues messages durably, and delivers them. An unreachable site holds up no other.

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::StreamExt;
use futures::future::{self, Either};
use futures::stream::FuturesUnordered;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::MessageId;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::wire::Format;
use tessera_federation::wire::v2::{Message, SiteReply, SiteRequest, Topic};
use tessera_storage::engine::{Batch, Ticket};

use super::MessageError;
use crate::clock::Clock;
use crate::ledger::Ledger;
use crate::ports::{Peers, Runtime};
use crate::retry::{Backoff, Trigger};
use crate::store::{Prefix, Store};
use crate::{Result, lock};
use event_listener::{Event, EventListener};

/// Undelivered messages to one site.
pub(super) const QUEUED_MAX: usize = 2_000;
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(500);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(20);

/// Sender, recipient and topic.
type Lane = (SiteId, SiteId, Topic);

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
}

pub struct Messages {
    pub(super) store: Arc<Store>,
    pub(super) ledger: Arc<Ledger>,
    pub(super) clock: Arc<Clock>,
    pub(super) peers: Arc<dyn Peers>,
    pub(super) runtime: Arc<dyn Runtime>,
    next_order: AtomicU64,
    added: Trigger,
    /// The sites whose last delivery failed, with the monotonic time of the first failure.
    failing: Mutex<BTreeMap<SiteId, UnixMillis>>,
    /// The topics that a site has refused because its release does not know them.
    pub(super) unsupported: Mutex<BTreeSet<(SiteId, Topic)>>,
    pub(super) retry_rejected: Trigger,
    attempted: Event,
}

impl Messages {
    pub(crate) fn open(base: &crate::Base) -> Result<Self> {
        let this = Self {
            store: base.store.clone(),
            ledger: base.ledger.clone(),
            clock: base.clock.clone(),
            peers: base.ports.peers.clone(),
            runtime: base.ports.runtime.clone(),
            next_order: AtomicU64::new(0),
            added: Trigger::default(),
            failing: Mutex::default(),
            unsupported: Mutex::default(),
            retry_rejected: Trigger::default(),
            attempted: Event::new(),
        };
        this.next_order.store(this.queued()?.last().map_or(0, |last| last.order + 1), Ordering::Relaxed);
        Ok(this)
    }

    /// The messages that wait for delivery, oldest first.
    pub fn queued(&self) -> Result<Vec<Queued>> {
        self.stored(Prefix::QueuedMessages)
    }

    pub(super) fn stored(&self, prefix: Prefix) -> Result<Vec<Queued>> {
        let mut queued = Vec::new();
        self.store.vault().for_each(&**self.store.engine(), prefix, |_, it: Queued| queued.push(it))?;
        queued.sort_by_key(|it| it.order);
        Ok(queued)
    }

    /// Refuses new work for a site that has a long backlog. Replies need not ask.
    pub(crate) fn require_room(&self, to: &SiteId) -> Result<()> {
        // Recalls wait for as long as the site runs release 0.2.
        let waiting = self.queued()?.iter().filter(|it| it.recipient() == to && it.lane.2 != Topic::RECALL).count();
        if waiting < QUEUED_MAX { Ok(()) } else { Err(MessageError::QueueFull.into()) }
    }

    /// Adds a message to a batch, which must then go to [`Self::submit`], or be followed by [`Self::wake`].
    pub(crate) fn put(&self, batch: &mut Batch, lane: Lane, about: [u8; 16], body: &impl Format) -> Result<()> {
        body.validate()?;
        let (id, order) =
            (MessageId::from_bytes(self.runtime.random()), self.next_order.fetch_add(1, Ordering::Relaxed));
        self.store.put(
            batch,
            Prefix::QueuedMessages,
            id.as_bytes(),
            &Queued { id, order, lane, about, since: self.clock.now() },
        );
        self.store.put(batch, Prefix::MessageBodies, id.as_bytes(), &ByteBuf::from(body.to_bytes()));
        Ok(())
    }

    pub(crate) fn submit(&self, batch: Batch) -> Result<Ticket> {
        self.store.submit(batch).inspect(|_| self.added.fire())
    }

    pub(crate) fn wake(&self) {
        self.added.fire();
    }

    /// How long deliveries to a site have been failing; `None` if the last one succeeded, or there was none.
    pub fn failing_for_ms(&self, site: &SiteId) -> Option<u64> {
        lock(&self.failing).get(site).map(|since| self.runtime.monotonic().since(*since))
    }

    /// Completes after the next attempt to deliver any message.
    pub(crate) fn on_attempt(&self) -> EventListener {
        self.attempted.listen()
    }

    /// Queues the recalls that a restored site was sent. They keep their IDs, so it applies only those that it lost.
    pub(crate) fn repeat_recalls(&self, (from, to): &super::Parties) -> Result<()> {
        let (mut delivered, mut batch) = (self.stored(Prefix::DeliveredRecalls)?, Batch::new());
        delivered.retain(|it| it.lane.0 == *from && it.lane.1 == *to);
        delivered.sort_by_key(|it| it.since);
        for mut it in delivered {
            it.order = self.next_order.fetch_add(1, Ordering::Relaxed);
            self.store.delete(&mut batch, Prefix::DeliveredRecalls, it.id.as_bytes());
            self.store.put(&mut batch, Prefix::QueuedMessages, it.id.as_bytes(), &it);
        }
        self.submit(batch).map(drop)
    }

    /// Changes the delivered recalls of one disclosure.
    pub(crate) fn edit_recalls<T: Format>(&self, about: &[u8; 16], edit: impl Fn(&mut T)) -> Result<()> {
        for Queued { id, .. } in self.stored(Prefix::DeliveredRecalls)?.iter().filter(|it| it.about == *about) {
            let Some(bytes) = self.store.get::<ByteBuf>(Prefix::MessageBodies, id.as_bytes())? else { continue };
            let mut body = T::from_bytes(&bytes)?;
            edit(&mut body);
            self.store.write(Prefix::MessageBodies, id.as_bytes(), &ByteBuf::from(body.to_bytes()))?;
        }
        Ok(())
    }

    /// Deletes the delivered recalls and the rejected messages that were queued before this time.
    pub(crate) fn prune(&self, before: UnixMillis) -> Result<()> {
        for prefix in [Prefix::DeliveredRecalls, Prefix::RejectedMessages] {
            self.stored(prefix)?.iter().filter(|it| it.since < before).try_for_each(|it| self.move_to(it, None))?;
        }
        Ok(())
    }

    /// Keeps a message under this prefix alone, or deletes it.
    fn move_to(&self, queued: &Queued, kept: Option<Prefix>) -> Result<()> {
        let (name, mut batch) = (queued.id.as_bytes(), Batch::new());
        for prefix in [Prefix::QueuedMessages, Prefix::RejectedMessages, Prefix::DeliveredRecalls] {
            self.store.delete(&mut batch, prefix, name);
        }
        match kept {
            Some(prefix) => self.store.put(&mut batch, prefix, name, queued),
            None => self.store.delete(&mut batch, Prefix::MessageBodies, name),
        }
        self.store.submit(batch).map(drop)
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        future::try_join(self.run_lanes(), self.run_rejected()).await.map(drop)
    }

    async fn run_lanes(&self) -> Result<()> {
        let (mut running, mut busy) = (FuturesUnordered::new(), BTreeSet::new());
        loop {
            for Queued { lane, .. } in self.queued()? {
                if busy.insert(lane.clone()) {
                    running.push(self.drain(lane));
                }
            }
            if running.is_empty() {
                self.added.fired().await;
            } else if let Either::Left((Some(lane), _)) = future::select(running.next(), pin!(self.added.fired())).await
            {
                busy.remove(&lane?);
            }
        }
    }

    /// Delivers what a lane holds now. Only a disk failure is an error.
    async fn drain(&self, lane: Lane) -> Result<Lane> {
        for queued in self.queued()?.iter().filter(|it| it.lane == lane) {
            let mut backoff = Backoff::new(RETRY_PAUSE_MIN, RETRY_PAUSE_MAX);
            loop {
                match self.deliver(queued).await {
                    Ok(true) => break,
                    Err(error) if error.is_disk_failure() => return Err(error),
                    Ok(false) | Err(_) => self.runtime.sleep(backoff.next_pause()).await,
                }
            }
        }
        Ok(lane)
    }

    /// Makes one attempt, and returns whether the message has left the queue.
    pub(crate) async fn deliver(&self, queued: &Queued) -> Result<bool> {
        let (id, (from, to, topic)) = (queued.id, queued.lane.clone());
        let Some(body) = self.store.get::<ByteBuf>(Prefix::MessageBodies, id.as_bytes())? else { return Ok(true) };
        // A message must not tell of a change that a power failure could still undo.
        self.store.sync().await?;
        let (started, node) = (self.runtime.monotonic(), self.ledger.node_of(&to)?);
        let request = SiteRequest::Deliver(Message { id, from, to, topic, body: body.into_vec() });
        let reply = match node {
            Some(node) => self.peers.ask_site(node.join.node_id(), request).await.ok(),
            None => None,
        };
        self.settle(queued, reply, started).inspect(|_| _ = self.attempted.notify(usize::MAX))
    }

    fn settle(&self, queued: &Queued, reply: Option<SiteReply>, started: UnixMillis) -> Result<bool> {
        let (to, topic) = (queued.recipient(), queued.topic());
        let is_rejected = self.store.get::<Queued>(Prefix::RejectedMessages, queued.id.as_bytes())?.is_some();
        match reply {
            Some(SiteReply::Delivered) => {
                self.move_to(queued, (topic == Topic::RECALL).then_some(Prefix::DeliveredRecalls))?;
                if topic == Topic::RETURNED {
                    self.retry_rejected.fire();
                }
            }
            _ if is_rejected => return Ok(true),
            Some(SiteReply::Refused { code: RefusalCode::MALFORMED, .. }) if topic >= Topic::RECALL => {
                // The site is reachable, and takes the message once it is upgraded.
                lock(&self.unsupported).insert((to.clone(), topic));
                lock(&self.failing).remove(to);
                return Ok(false);
            }
            Some(SiteReply::Refused { code: RefusalCode::DENIED, .. }) => {
                tracing::warn!(%to, id = %queued.id, "a site rejected a message; will retry");
                self.move_to(queued, Some(Prefix::RejectedMessages))?;
                self.retry_rejected.fire();
            }
            _ => {
                lock(&self.failing).entry(to.clone()).or_insert(started);
                return Ok(false);
            }
        }
        lock(&self.failing).remove(to);
        lock(&self.unsupported).remove(&(to.clone(), topic));
        Ok(true)
    }
}
