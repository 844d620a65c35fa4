//! Keeps the schedules of one kind of item in step with its records, and makes the attempts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use futures::future::{self, Either};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use tessera_consensus::UnixMillis;
use tessera_storage::engine::Batch;

use super::schedule::{Schedule, Slot};
use super::{AnyQueue, Blocks, Deliveries, Outcome, Place, Policy, QueueStatus, Records};
use crate::retry::{RETRY_PAUSE_MAX, retry_on_error};
use crate::store::{Store, tables};
use crate::{DAY_MS, Result, lock};

/// Long enough to outlast a weekend.
const EXPIRY_SHOWN_MS: u64 = 3 * DAY_MS;
/// A batch that has not been submitted after this long is taken to have failed.
const STAGED_MS: u64 = 600_000;
/// Up to this many staged items are still looked for after that, in case the machine was suspended.
const STAGED_KEPT: usize = 32;

tables! {
    /// Delivery queue: how many of its items were dropped undelivered lately, and when the last one was.
    EXPIRED_DELIVERIES: Table<str, (u64, UnixMillis)> {
        number: 325, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is one for each queue"),
    }
}

struct Entry<T> {
    item: Arc<T>,
    destination: Vec<u8>,
    key: Vec<u8>,
    slot: Slot,
    since: UnixMillis,
}

/// An item whose batch may not have been submitted yet.
struct Staged<T> {
    entry: Arc<Entry<T>>,
    at: u64,
    delay_ms: u64,
}

struct State<T> {
    is_loaded: bool,
    staged: Vec<Staged<T>>,
    entries: BTreeMap<Vec<u8>, Arc<Entry<T>>>,
    by_age: BTreeSet<(UnixMillis, Vec<u8>)>,
    schedules: BTreeMap<Vec<u8>, Schedule>,
}

impl<T> State<T> {
    fn new(staged: Vec<Staged<T>>) -> Self {
        let (entries, by_age, schedules) = Default::default();
        Self { is_loaded: false, staged, entries, by_age, schedules }
    }

    fn schedule(&mut self, entry: &Entry<T>) -> &mut Schedule {
        self.schedules.entry(entry.destination.clone()).or_default()
    }

    fn insert(&mut self, policy: &Policy, entry: Arc<Entry<T>>, now: u64, delay_ms: u64) {
        self.forget(&entry.slot.1);
        self.schedule(&entry).insert(policy, (&entry.key, &entry.slot), now, delay_ms);
        self.by_age.insert((entry.since, entry.slot.1.clone()));
        self.entries.insert(entry.slot.1.clone(), entry);
    }

    fn forget(&mut self, id: &[u8]) {
        if let Some(entry) = self.entries.remove(id) {
            self.by_age.remove(&(entry.since, id.to_vec()));
            self.schedule(&entry).remove(&entry.key, &entry.slot);
        }
    }

    /// Whether the item has been neither removed nor queued again.
    fn is_current(&self, entry: &Arc<Entry<T>>) -> bool {
        self.entries.get(&entry.slot.1).is_some_and(|it| Arc::ptr_eq(it, entry))
    }
}

pub(crate) struct Queue<T> {
    shared: Arc<Deliveries>,
    policy: Policy,
    records: Box<dyn Records<T>>,
    place: fn(&T) -> Place,
    state: Mutex<State<T>>,
}

impl<T> Queue<T> {
    pub fn new(
        shared: &Arc<Deliveries>,
        policy: Policy,
        records: impl Records<T> + 'static,
        place: fn(&T) -> Place,
    ) -> Arc<Self> {
        let state = Mutex::new(State::new(Vec::new()));
        Arc::new(Self { shared: shared.clone(), policy, records: Box::new(records), place, state })
    }

    fn store(&self) -> &Store {
        &self.shared.clock.store
    }

    fn now(&self) -> u64 {
        self.shared.clock.runtime.monotonic().0
    }

    fn entry(&self, item: T) -> Arc<Entry<T>> {
        let (Place { destination, key, rank, since, .. }, id) = ((self.place)(&item), self.records.id(&item));
        let (key, since) = (key.unwrap_or_else(|| id.clone()), since.unwrap_or_else(|| self.shared.clock.now()));
        Arc::new(Entry { item: Arc::new(item), destination, key, slot: (rank, id), since })
    }

    /// The state, with every item that has been submitted.
    fn state(&self) -> Result<MutexGuard<'_, State<T>>> {
        let (mut state, now) = (lock(&self.state), self.now());
        if !state.is_loaded {
            for item in self.records.all(self.store())? {
                state.insert(&self.policy, self.entry(item), now, 0);
            }
            state.is_loaded = true;
        }
        // Newest first: if a batch is submitted meanwhile, no item is found without those before it.
        let found = state.staged.iter().rev().map(|it| self.records.contains(self.store(), &it.entry.item));
        let found = found.collect::<Result<Vec<_>>>()?;
        for (it, is_stored) in std::mem::take(&mut state.staged).into_iter().zip(found.iter().rev()) {
            if *is_stored {
                state.staged.retain(|earlier| earlier.entry.slot.1 != it.entry.slot.1);
                state.insert(&self.policy, it.entry, now, it.delay_ms);
            } else if found.len() <= STAGED_KEPT || now < it.at + STAGED_MS {
                state.staged.push(it);
            }
        }
        Ok(state)
    }

    /// Adds an item to a batch. Call [`Self::wake`] after submitting it.
    pub fn put(&self, batch: &mut Batch, item: T) {
        self.put_delayed(batch, item, Duration::ZERO);
    }

    /// The delay ends with [`Self::retry`] or a restart.
    pub fn put_delayed(&self, batch: &mut Batch, item: T, delay: Duration) {
        self.records.put(self.store(), batch, &item);
        let staged = Staged { entry: self.entry(item), at: self.now(), delay_ms: delay.as_millis() as u64 };
        lock(&self.state).staged.push(staged);
    }

    /// Wakes every queue of the site.
    pub fn wake(&self) {
        self.shared.wake();
    }

    /// Submits a batch together with an item's deletion. An item that has replaced it stays.
    pub fn remove(&self, batch: Batch, item: &T) -> Result<()> {
        self.delete(&mut *self.state()?, batch, item).map(|()| self.wake())
    }

    fn delete(&self, state: &mut State<T>, mut batch: Batch, item: &T) -> Result<()> {
        let (id, is_stored) = (self.records.id(item), self.records.contains(self.store(), item)?);
        // A replacement may be submitted at any moment, and must not be deleted in its place.
        if is_stored && !state.staged.iter().any(|it| it.entry.slot.1 == id && self.now() < it.at + STAGED_MS) {
            self.records.delete(self.store(), &mut batch, item)?;
        }
        if !batch.is_empty() {
            self.store().submit(batch)?;
        }
        if is_stored {
            state.forget(&id);
        }
        Ok(())
    }

    /// Has an item tried without its pause. It keeps its order.
    pub fn retry(&self, item: &T) -> Result<()> {
        let mut state = self.state()?;
        if let Some(entry) = state.entries.get(&self.records.id(item)).cloned() {
            state.schedule(&entry).hurry(&entry.key);
            self.wake();
        }
        Ok(())
    }

    /// Reads every record, in no meaningful order.
    pub fn stored(&self) -> Result<Vec<T>> {
        self.records.all(self.store())
    }

    /// The waiting items that are wanted, by rank. It reads no record.
    pub fn select(&self, is_wanted: impl Fn(&T) -> bool) -> Result<Vec<Arc<T>>> {
        let mut all = Vec::from_iter(self.state()?.entries.values().filter(|it| is_wanted(&it.item)).cloned());
        all.sort_by_key(|it| it.slot.0);
        Ok(all.iter().map(|it| it.item.clone()).collect())
    }

    /// The items of the same key that this one has passed, or waits for.
    pub fn ahead_of(&self, item: &T) -> Result<Vec<Arc<T>>> {
        let state = self.state()?;
        let Some(entry) = state.entries.get(&self.records.id(item)) else { return Ok(Vec::new()) };
        let slots = state.schedules[&entry.destination].slots(&entry.key).take_while(|it| **it != entry.slot);
        Ok(slots.map(|(_, id)| state.entries[id].item.clone()).collect())
    }

    /// How many items wait for the wanted destinations.
    pub fn waiting(&self, is_wanted: impl Fn(&[u8]) -> bool) -> Result<usize> {
        Ok(self.state()?.schedules.iter().filter(|(to, _)| is_wanted(to)).map(|(_, it)| it.waiting).sum())
    }

    fn expired(&self) -> Result<u64> {
        let stored = EXPIRED_DELIVERIES.get(self.store(), self.policy.name)?;
        Ok(stored.filter(|(_, at)| self.shared.clock.now().since(*at) < EXPIRY_SHOWN_MS).map_or(0, |it| it.0))
    }

    fn expire(&self, state: &mut State<T>) -> Result<()> {
        let Policy { name, action, lifetime_ms: Some(lifetime_ms), .. } = self.policy else { return Ok(()) };
        let now = self.shared.clock.now();
        while let Some((_, id)) = state.by_age.first().filter(|it| now.since(it.0) >= lifetime_ms).cloned() {
            let (item, mut batch) = (state.entries[&id].item.clone(), Batch::new());
            if (self.place)(&item).is_stopped {
                self.delete(state, batch, &item)?;
            } else if self.records.contains(self.store(), &item)? {
                EXPIRED_DELIVERIES.put(self.store(), &mut batch, name, &(self.expired()? + 1, now));
                self.delete(state, batch, &item)?;
                tracing::error!(
                    queue = name,
                    "failed to {action} for {} hours; it is dropped",
                    lifetime_ms / 3_600_000
                );
            }
            state.forget(&id);
        }
        Ok(())
    }

    /// Passes on the items to try now, and returns the time until more are due.
    fn begin(&self, mut start: impl FnMut(Arc<Entry<T>>)) -> Result<Option<Duration>> {
        let (state, now) = (&mut *self.state()?, self.now());
        retry_on_error(self.expire(state), "an expired delivery")?;
        state.schedules.retain(|_, it| it.waiting + it.busy > 0);
        for schedule in state.schedules.values_mut() {
            while let Some((_, id)) = schedule.begin(&self.policy, now) {
                start(state.entries[&id].clone());
            }
        }
        let due = state.schedules.values().filter_map(|it| it.due(&self.policy)).min();
        Ok(due.map(|due| Duration::from_millis(due.saturating_sub(now))))
    }

    /// Only a disk failure is an error.
    async fn attempt<F>(&self, entry: Arc<Entry<T>>, send: &impl Fn(Arc<T>) -> F) -> Result<()>
    where
        F: Future<Output = Result<Outcome>>,
    {
        let sent = async {
            // Nobody may learn of a change that a power failure could still undo.
            self.store().sync().await?;
            if self.policy.awaits_copy {
                self.store().copied().await;
            }
            let is_stored = self.records.contains(self.store(), &entry.item)?;
            if is_stored { send(entry.item.clone()).await } else { Ok(Outcome::Abandoned) }
        };
        let outcome = match sent.await.and_then(|outcome| self.settle(&entry, outcome)) {
            Err(error) if error.is_disk_failure() => return Err(error),
            outcome => outcome.unwrap_or_else(|error| Outcome::failed(Blocks::Key, crate::text::Message::of(&error))),
        };
        let (mut state, policy) = (lock(&self.state), &self.policy);
        let outcome = if state.is_current(&entry) { outcome } else { Outcome::Done };
        if let Some(error) = state.schedule(&entry).end(policy, (&entry.key, &entry.slot), self.now(), outcome) {
            tracing::warn!(queue = policy.name, error = error.as_str(), "failed to {}; will retry", policy.action);
        }
        Ok(())
    }

    fn settle(&self, entry: &Arc<Entry<T>>, outcome: Outcome) -> Result<Outcome> {
        let mut state = self.state()?;
        if state.is_current(entry) && !matches!(outcome, Outcome::Retry { .. }) {
            if matches!(outcome, Outcome::Done) {
                self.delete(&mut state, Batch::new(), &entry.item)?;
            }
            state.forget(&entry.slot.1);
        }
        Ok(outcome)
    }

    /// Ends the wanted items' pauses, and tries what is due until nothing is. Returns whether anything was queued.
    #[cfg(test)]
    pub async fn round<F>(&self, is_hurried: impl Fn(&T) -> bool, send: impl Fn(Arc<T>) -> F) -> Result<bool>
    where
        F: Future<Output = Result<Outcome>>,
    {
        let (all, mut due) = (self.select(|_| true)?, Vec::new());
        all.iter().filter(|it| is_hurried(it)).try_for_each(|it| self.retry(it))?;
        while let Some(entry) = self.begin(|it| due.insert(0, it)).map(|_| due.pop())? {
            self.attempt(entry, &send).await?;
        }
        Ok(!all.is_empty())
    }
}

impl<T: Send + Sync + 'static> Queue<T> {
    /// The worker. `send` makes one attempt in bounded time. Only a disk failure ends it.
    pub async fn run<F>(self: &Arc<Self>, send: impl Fn(Arc<T>) -> F) -> Result<()>
    where
        F: Future<Output = Result<Outcome>>,
    {
        self.register();
        let (runtime, mut attempts) = (&self.shared.clock.runtime, FuturesUnordered::new());
        loop {
            let changed = self.shared.changed.listen();
            let pause = match self.begin(|entry| attempts.push(self.attempt(entry, &send))) {
                Err(error) if !error.is_disk_failure() => {
                    tracing::warn!(queue = self.policy.name, %error, "failed to read a delivery queue; will retry");
                    Some(RETRY_PAUSE_MAX)
                }
                pause => pause?,
            };
            let woken =
                future::select(changed, pause.map_or_else(|| future::pending().boxed(), |it| runtime.sleep(it)));
            if attempts.is_empty() {
                woken.await;
            } else if let Either::Left((Some(result), _)) = future::select(attempts.next(), woken).await {
                result?;
            }
        }
    }

    fn register(self: &Arc<Self>) {
        lock(&self.shared.running).insert(self.policy.name, Arc::<Self>::downgrade(self));
        let mut state = lock(&self.state);
        // The previous worker has panicked during its attempts.
        if state.schedules.values().any(|it| it.busy > 0) {
            *state = State::new(std::mem::take(&mut state.staged));
        }
    }
}

impl<T: Send + Sync> AnyQueue for Queue<T> {
    fn status(&self) -> Result<QueueStatus> {
        let state = self.state()?;
        Ok(QueueStatus {
            name: self.policy.name,
            waiting: state.entries.len(),
            oldest: state.by_age.first().map(|it| it.0),
            last_error: state.schedules.values().flat_map(Schedule::errors).max().map(|it| it.2.clone()),
            expired: self.expired()?,
        })
    }
}
