//! The one queue for everything that the node must deliver.
//!
//! A feature stores an item in the batch of its cause, and supplies a function that makes one attempt. The queue repeats
//! that until it succeeds, so an item arrives at least once. Items with the same key keep their order, and neither a key
//! nor a destination holds up another. The records are read once in each run; pauses and errors are not stored.

mod queue;
mod records;
mod schedule;

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use event_listener::Event;
use tessera_consensus::UnixMillis;

pub(crate) use queue::Queue;
pub(crate) use records::{InTable, Records};

use crate::clock::Clock;
use crate::text::Message;
use crate::{Result, lock};

/// How one kind of item is delivered.
pub(crate) struct Policy {
    /// Part of the disk format and of the status.
    pub name: &'static str,
    /// Completes "failed to" in the log.
    pub action: &'static str,
    /// The first pause after a failure, which doubles up to the second.
    pub backoff_ms: (u64, u64),
    /// Attempts that one destination gets at a time.
    pub concurrency: usize,
    /// An older item is dropped, which the log and the status report.
    pub lifetime_ms: Option<u64>,
    /// Its items may carry a report, which must be in the continuous copy before it leaves.
    pub awaits_copy: bool,
}

/// Where an item waits.
#[derive(Clone, Default)]
pub(crate) struct Place {
    pub destination: Vec<u8>,
    /// `None` if the item waits for no other.
    pub key: Option<Vec<u8>>,
    /// The lowest goes first.
    pub rank: (u8, u64),
    /// `None` if its record has no time.
    pub since: Option<UnixMillis>,
    /// Its user knows that it has failed, so its expiry is no news.
    pub is_stopped: bool,
}

/// What waits for an item that is not delivered.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Blocks {
    /// The key's later items pass it. After the pause, the key starts again from its first.
    Nothing,
    Key,
    Destination,
}

/// The result of one attempt.
pub(crate) enum Outcome {
    /// It was delivered, or is obsolete. Its record is deleted.
    Done,
    /// Its record stays, but it is not tried again in this run.
    Abandoned,
    /// The error names no patient. Without a pause, the policy's backoff applies.
    Retry { blocks: Blocks, error: Option<Message>, pause: Option<Duration> },
}

impl Outcome {
    pub fn failed(blocks: Blocks, error: impl Into<Message>) -> Self {
        Self::Retry { blocks, error: Some(error.into()), pause: None }
    }

    /// Nothing has failed, but the item is not ready.
    pub const fn postponed(blocks: Blocks, pause: Duration) -> Self {
        Self::Retry { blocks, error: None, pause: Some(pause) }
    }
}

#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct QueueStatus {
    pub name: &'static str,
    pub waiting: usize,
    pub oldest: Option<UnixMillis>,
    /// Of an item that still waits.
    pub last_error: Option<Message>,
    /// The items that were dropped undelivered. It returns to zero three days after the last one.
    pub expired: u64,
}

trait AnyQueue: Send + Sync {
    fn status(&self) -> Result<QueueStatus>;
}

/// What a site's queues share.
pub struct Deliveries {
    clock: Arc<Clock>,
    changed: Event,
    running: Mutex<BTreeMap<&'static str, Weak<dyn AnyQueue>>>,
}

impl Deliveries {
    pub(crate) fn new(clock: &Arc<Clock>) -> Arc<Self> {
        Arc::new(Self { clock: clock.clone(), changed: Event::new(), running: Mutex::default() })
    }

    /// Call it after submitting a batch with items of any queue.
    pub(crate) fn wake(&self) {
        self.changed.notify(usize::MAX);
    }

    /// Of each queue that has a worker, by name.
    pub fn status(&self) -> Result<Vec<QueueStatus>> {
        let queues = Vec::from_iter(lock(&self.running).values().filter_map(Weak::upgrade));
        queues.iter().map(|it| it.status()).collect()
    }
}
