//! Decides when a transfer may run. Nobody waits for a slot while holding a study's lock.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use tessera_site::catalogue::StudyGuard;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};

use super::{Driver, Entry, Phase, Queue, Record, Source};
use crate::member::locked;

/// Together they leave one of the sessions that a holder allows a node for reports and for joining readers.
const READERS_MAX: usize = 5;
const BACKGROUND_MAX: usize = 2;
const TAKE_OVER_POLL: Duration = Duration::from_millis(200);

pub(super) type Slot = OwnedSemaphorePermit;

pub(super) struct Slots {
    readers: Arc<Semaphore>,
    background: Arc<Semaphore>,
}

impl Default for Slots {
    fn default() -> Self {
        Self { readers: Arc::new(Semaphore::new(READERS_MAX)), background: Arc::new(Semaphore::new(BACKGROUND_MAX)) }
    }
}

impl Entry {
    fn is_awaited(&self) -> bool {
        self.waiters.iter().any(|waiter| !waiter.is_closed())
    }

    fn is_emergency(&self) -> bool {
        matches!(self.now.record.source, Source::Emergency { .. })
    }
}

impl Queue {
    pub(super) async fn await_turn(
        self: &Arc<Self>,
        record: &Record,
        lock: Option<StudyGuard>,
    ) -> (Option<Slot>, StudyGuard) {
        if record.is_background {
            drop(lock);
            let slot = self.slots.background.clone().acquire_owned().await.ok();
            return (slot, self.site.base.catalogue.lock_study(&record.study).await);
        }
        let (caller, retrieval) = (record.caller(), &self.site.disclosure.retrieval);
        let lock_study = || retrieval.lock_for_reader(&caller, &record.study, record.source.purpose());
        let lock = match lock {
            Some(lock) => lock,
            None => lock_study().await,
        };
        if lock.is_joining() {
            return (None, lock);
        }
        let slot = self.slots.readers.clone().try_acquire_owned().ok().or_else(|| self.take_over(&record.id));
        if slot.is_some() || matches!(record.source, Source::Emergency { .. }) {
            return (slot, lock);
        }
        drop(lock);
        (self.await_reader_slot(&record.id).await, lock_study().await)
    }

    async fn await_reader_slot(self: &Arc<Self>, id: &str) -> Option<Slot> {
        let mut freed = pin!(self.slots.readers.clone().acquire_owned());
        loop {
            if let Ok(slot) = tokio::time::timeout(TAKE_OVER_POLL, &mut freed).await {
                return slot.ok();
            }
            if let Some(slot) = self.take_over(id) {
                return Some(slot);
            }
        }
    }

    /// A transfer that a request waits for takes the slot of the oldest that none waits for, which is queued again. An
    /// emergency takes an awaited one's if it must.
    fn take_over(self: &Arc<Self>, id: &str) -> Option<Slot> {
        let mut table = locked(&self.table);
        let is_emergency = table.get(id).filter(|it| it.is_awaited() || it.is_emergency())?.is_emergency();
        let has_slot = |it: &Entry| it.slot.as_ref().is_some_and(|it| Arc::ptr_eq(it.semaphore(), &self.slots.readers));
        let candidates = table.values_mut().filter(|it| has_slot(it) && !it.is_emergency());
        let displaced = candidates
            .filter(|it| is_emergency || !it.is_awaited())
            .min_by_key(|it| (it.is_awaited(), it.now.record.requested_ms))?;
        let slot = displaced.slot.take();
        displaced.now.phase = Phase::Queued;
        Driver::replace(self, displaced).start(None);
        slot
    }
}
