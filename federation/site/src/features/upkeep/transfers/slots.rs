//! Decides when a transfer may run. Nobody waits for a slot while holding a study's lock.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use super::pool::{Pool, Slot};
use super::{Driver, Entry, Phase, Queue, Record, Source, Table};
use crate::catalogue::StudyGuard;
use crate::lock;

/// Together they leave one of the sessions that a holder allows a node for reports and for joining readers.
const READERS_MAX: usize = 5;
const BACKGROUND_MAX: usize = 2;
const TAKE_OVER_POLL: Duration = Duration::from_millis(200);

pub(super) struct Slots {
    readers: Arc<Pool>,
    background: Arc<Pool>,
}

impl Default for Slots {
    fn default() -> Self {
        Self { readers: Pool::new(READERS_MAX), background: Pool::new(BACKGROUND_MAX) }
    }
}

impl Slots {
    /// A transfer that a request waits for displaces the oldest reader's that none waits for. An emergency displaces
    /// an awaited one if it must.
    fn displaced_by<'a>(&self, id: &str, table: &'a mut Table) -> Option<&'a mut Entry> {
        let is_emergency = table.get(id).filter(|it| it.is_awaited() || it.is_emergency())?.is_emergency();
        let has_slot = |it: &Entry| it.slot.as_ref().is_some_and(|it| self.readers.owns(it));
        let candidates = table.values_mut().filter(|it| has_slot(it) && !it.is_emergency());
        candidates
            .filter(|it| is_emergency || !it.is_awaited())
            .min_by_key(|it| (it.is_awaited(), it.now.record.requested_ms))
    }
}

impl Entry {
    fn is_awaited(&self) -> bool {
        self.waiters.iter().any(|waiter| !waiter.is_canceled())
    }

    fn is_emergency(&self) -> bool {
        matches!(self.now.record.source, Source::Emergency { .. })
    }
}

impl Queue {
    pub(super) async fn await_turn(&self, record: &Record, guard: Option<StudyGuard>) -> (Option<Slot>, StudyGuard) {
        if record.is_background {
            drop(guard);
            let slot = self.slots.background.acquire().await;
            return (Some(slot), self.catalogue.lock_study(&record.study).await);
        }
        let (caller, retrieval) = (record.caller(), &self.retrieval);
        let lock_study = || retrieval.lock_for_reader(&caller, &record.study, record.source.purpose());
        let guard = match guard {
            Some(guard) => guard,
            None => lock_study().await,
        };
        if guard.is_joining() {
            return (None, guard);
        }
        let slot = self.slots.readers.try_acquire().or_else(|| self.take_over(&record.id));
        if slot.is_some() || matches!(record.source, Source::Emergency { .. }) {
            return (slot, guard);
        }
        drop(guard);
        (Some(self.await_reader_slot(&record.id).await), lock_study().await)
    }

    async fn await_reader_slot(&self, id: &str) -> Slot {
        let mut freed = pin!(self.slots.readers.acquire());
        loop {
            if let Some(slot) = self.runtime.timeout(TAKE_OVER_POLL, &mut freed).await.or_else(|| self.take_over(id)) {
                return slot;
            }
        }
    }

    /// Takes another transfer's slot, and queues that transfer again.
    fn take_over(&self, id: &str) -> Option<Slot> {
        let mut table = lock(&self.table);
        let displaced = self.slots.displaced_by(id, &mut table)?;
        let slot = displaced.slot.take();
        displaced.now.phase = Phase::Queued;
        Driver::replace(self, displaced).start(None);
        slot
    }
}

#[cfg(test)]
mod tests {
    use futures::channel::oneshot;
    use tessera_policy::Role;

    use super::*;
    use crate::Caller;

    #[derive(Clone, Copy, Debug, PartialEq)]
    enum Kind {
        Idle,
        Awaited,
        Emergency,
        Background,
    }

    /// The place among the running transfers, oldest first, of the one that a new transfer displaces.
    fn displaced(running: &[Kind], new: Kind) -> Option<u64> {
        let (slots, mut table, mut requests) = (Slots::default(), Table::new(), Vec::new());
        let caller = Caller::operator("county-a".parse().expect("a site"), "li", Role::Physician);
        for (place, &kind) in running.iter().chain([&new]).enumerate() {
            let source = match kind {
                Kind::Emergency => Source::Emergency { case: String::new(), patient: String::new() },
                _ => Source::Review { assignment: String::new() },
            };
            let (study, is_background) = ("1.2.3".into(), kind == Kind::Background);
            let mut entry =
                Entry::new(Record::new(String::new(), caller.clone(), study, source, is_background, place as u64));
            let pool = if is_background { &slots.background } else { &slots.readers };
            entry.slot = pool.try_acquire().filter(|_| place < running.len());
            let (waiter, request) = oneshot::channel();
            entry.waiters.push(waiter);
            requests.extend((kind == Kind::Awaited).then_some(request));
            // The newest has the first ID, so that the table's order decides nothing.
            table.insert((running.len() - place).to_string(), entry);
        }
        slots.displaced_by("0", &mut table).map(|it| it.now.record.requested_ms)
    }

    #[test]
    fn a_waiting_reader_displaces_an_idle_one_and_an_emergency_any() {
        use Kind::{Awaited, Background, Emergency, Idle};
        for (running, new, expected) in [
            (&[Idle; READERS_MAX][..], Awaited, Some(0)),
            (&[Background, Emergency, Awaited, Idle, Idle], Awaited, Some(3)),
            (&[Awaited; READERS_MAX], Awaited, None),
            (&[Idle; READERS_MAX], Idle, None),
            (&[Awaited, Idle], Emergency, Some(1)),
            (&[Emergency, Awaited, Awaited], Emergency, Some(1)),
            (&[Emergency; READERS_MAX], Emergency, None),
        ] {
            assert_eq!(displaced(running, new), expected, "{new:?} after {running:?}");
        }
    }
}
