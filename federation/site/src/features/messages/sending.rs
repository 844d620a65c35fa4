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

/// Undelivered messages to one site.
pub(super) const QUEUED_MAX: usize = 2_000;
const RETRY_PAUSE_MIN: Duration = Duration::from_millis(500);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(20);

/// Sender, recipient and topic.
type Lane = (SiteId, SiteId, Topic);

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Queued {
    id: MessageId,
    order: u64,
    lane: Lane,
    /// The ID of whatever the message is about.
    pub about: [u8; 16],
    pub since: UnixMillis,
}

impl Queued {
    pub const fn recipient(&self) -> &SiteId {
        &self.lane.1
    }
}

pub struct Messages {
    store: Arc<Store>,
    ledger: Arc<Ledger>,
    clock: Arc<Clock>,
    peers: Arc<dyn Peers>,
    runtime: Arc<dyn Runtime>,
    next_order: AtomicU64,
    added: Trigger,
    /// The sites whose last delivery failed, with the monotonic time of the first failure.
    failing: Mutex<BTreeMap<SiteId, UnixMillis>>,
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
        };
        this.next_order.store(this.queued()?.last().map_or(0, |last| last.order + 1), Ordering::Relaxed);
        Ok(this)
    }

    /// The undelivered messages, oldest first.
    pub fn queued(&self) -> Result<Vec<Queued>> {
        let mut queued = Vec::new();
        self.store.vault().for_each(&**self.store.engine(), Prefix::QueuedMessages, |_, it: Queued| queued.push(it))?;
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

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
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
        let Some(node) = self.ledger.node_of(&to)? else { return Ok(false) };
        // A message must not tell of a change that a power failure could still undo.
        self.store.sync().await?;
        let started = self.runtime.monotonic();
        let request = SiteRequest::Deliver(Message { id, from, to, topic, body: body.into_vec() });
        match self.peers.ask_site(node.join.node_id(), request).await {
            Ok(SiteReply::Delivered) => {}
            Ok(SiteReply::Refused { code: RefusalCode::MALFORMED, .. }) if topic == Topic::RECALL => {
                // The site is reachable, and takes the recall once it is upgraded.
                lock(&self.failing).remove(queued.recipient());
                return Ok(false);
            }
            Ok(SiteReply::Refused { code: RefusalCode::DENIED, .. }) => {
                tracing::warn!(to = %queued.recipient(), %id, "a site rejected a message, which is not sent again");
            }
            _ => {
                lock(&self.failing).entry(queued.recipient().clone()).or_insert(started);
                return Ok(false);
            }
        }
        lock(&self.failing).remove(queued.recipient());
        let mut batch = Batch::new();
        self.store.delete(&mut batch, Prefix::QueuedMessages, id.as_bytes());
        self.store.delete(&mut batch, Prefix::MessageBodies, id.as_bytes());
        self.store.submit(batch).map(|_| true)
    }
}
