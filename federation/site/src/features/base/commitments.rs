//! Storage commitment requests, from their acknowledgement until the device has answered their report.

use std::sync::Arc;
use std::time::Duration;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_storage::engine::Batch;

use crate::delivery::{Blocks, InTable, Outcome, Place, Policy, Queue};
use crate::store::{NodeValue, Store, tables};
use crate::{Base, DAY_MS, Result};

/// Undelivered reports of one device, and of all.
const PENDING_PER_DEVICE_MAX: usize = 1_000;
const PENDING_MAX: usize = 100_000;
/// How long a report is left to the association that requested it.
const ASSOCIATION_TIMEOUT: Duration = Duration::from_secs(30);
const POLICY: Policy = Policy {
    name: "commitments",
    action: "deliver a commitment report",
    backoff_ms: (1_000, 300_000),
    concurrency: 1,
    lifetime_ms: Some(3 * DAY_MS),
    awaits_copy: false,
};

tables! {
    /// Device and transaction UID: a storage commitment request whose report the device has not answered.
    COMMITMENTS: Table<String, Commitment> {
        number: Prefix::Commitments, scope: Node, key: By(|name| text(name)), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("the device answers, or after 72 hours"),
    }
    /// Device and transaction UID: the objects that the request lists.
    COMMITMENT_OBJECTS: Table<str, NodeValue> {
        number: Prefix::CommitmentObjects, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: With(|request: &Commitment| [request.name()]),
    }
}

/// The order of fields is part of the disk format.
#[derive(Clone, Serialize, Deserialize)]
pub struct Commitment {
    pub device: String,
    transaction: String,
    pub site: SiteId,
    pub called_ae: String,
    received_ms: u64,
}

impl Commitment {
    pub fn new(device: &str, transaction: &str, site: SiteId, called_ae: &str, received: UnixMillis) -> Self {
        let [device, transaction, called_ae] = [device, transaction, called_ae].map(str::to_owned);
        Self { device, transaction, site, called_ae, received_ms: received.0 }
    }

    fn name(&self) -> String {
        format!("{}\\{}", self.device, self.transaction)
    }

    fn place(&self) -> Place {
        let (destination, since) = (self.device.clone().into_bytes(), Some(UnixMillis(self.received_ms)));
        Place { destination, key: None, rank: (0, self.received_ms), since, ..Place::default() }
    }
}

/// Why a report was not delivered.
#[non_exhaustive]
pub enum Unreported {
    /// The device's other reports wait too.
    Unreachable(String),
    Failed(String),
}

pub struct CommitmentQueue {
    store: Arc<Store>,
    queue: Arc<Queue<Commitment>>,
}

impl CommitmentQueue {
    /// A node has one.
    pub fn new(base: &Base) -> Self {
        let queue = Queue::new(&base.deliveries, POLICY, InTable(&COMMITMENTS, Commitment::name), Commitment::place);
        Self { store: base.store.clone(), queue }
    }

    /// Stores a request durably, in place of one with the same transaction UID. Returns `false` if too many wait.
    pub async fn accept<T: Serialize + DeserializeOwned + 'static>(
        &self,
        request: &Commitment,
        objects: &T,
    ) -> Result<bool> {
        let of_device = self.queue.waiting(|device| device == request.device.as_bytes())?;
        if of_device >= PENDING_PER_DEVICE_MAX || self.queue.waiting(|_| true)? >= PENDING_MAX {
            return Ok(false);
        }
        let mut batch = Batch::new();
        COMMITMENT_OBJECTS.holding().put(&self.store, &mut batch, &request.name(), objects);
        self.queue.put_delayed(&mut batch, request.clone(), ASSOCIATION_TIMEOUT);
        let ticket = self.store.submit(batch)?;
        self.queue.wake();
        self.store.durable(ticket).await.map(|()| true)
    }

    pub fn objects<T: Serialize + DeserializeOwned + 'static>(&self, request: &Commitment) -> Result<Option<T>> {
        COMMITMENT_OBJECTS.holding().get(&self.store, &request.name())
    }

    /// The request's own association has delivered the report.
    pub fn delivered(&self, request: &Commitment) -> Result<()> {
        self.queue.remove(Batch::new(), request)
    }

    /// The request's own association will not deliver the report.
    pub fn release(&self, request: &Commitment) -> Result<()> {
        self.queue.retry(request)
    }

    /// The worker. `report` makes one attempt on a new association.
    pub async fn run<F>(&self, report: impl Fn(Arc<Commitment>) -> F) -> Result<()>
    where
        F: Future<Output = Result<(), Unreported>>,
    {
        let attempt = |request| async {
            Ok(match report(request).await {
                Ok(()) => Outcome::Done,
                Err(Unreported::Unreachable(error)) => Outcome::failed(Blocks::Destination, error),
                Err(Unreported::Failed(error)) => Outcome::failed(Blocks::Key, error),
            })
        };
        self.queue.run(attempt).await
    }
}
