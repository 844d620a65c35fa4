//! The orders: durable, and indexed in memory. A closed one stays until it expires, so that no late message reopens it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use event_listener::{Event, EventListener};
use tessera_consensus::UnixMillis;
use tessera_federation::RecognitionId;
use tessera_policy::Identifier;
use tessera_storage::engine::{Batch, Ticket};

use super::{Order, OrderError, OrderState};
use crate::clock::Clock;
use crate::features::validity::{Derived, Validity};
use crate::features::work_items::OrderId;
use crate::store::{Store, tables};
use crate::{Result, lock};

pub(super) const ORDERS_MAX: usize = 50_000;

tables! {
    /// Order: its patient, procedure and state.
    ORDERS: Table<OrderId, Order> {
        number: Prefix::Orders, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Order, restore: Backup, correction: Follows,
        deletion: When("it expires, or is closed and makes room for a new one"),
    }
    /// Order for several examinations: their prompts.
    ORDER_PROMPTS: Table<OrderId, Vec<RecognitionId>> {
        number: Prefix::OrderPrompts, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Order, restore: Backup, correction: Impersonal, deletion: With(|order: &Order| [order.id]),
    }
}

#[derive(Default)]
struct Index {
    by_id: BTreeMap<OrderId, Arc<Order>>,
    by_number: BTreeSet<(String, OrderId)>,
    by_patient: BTreeSet<(Identifier, OrderId)>,
}

impl Index {
    fn insert(&mut self, order: Order) {
        self.remove(&order.id);
        self.by_number.extend(order.details.numbers().map(|number| (number.clone(), order.id)));
        if !order.is_tombstone() {
            self.by_patient.insert((order.patient.clone(), order.id));
        }
        self.by_id.insert(order.id, Arc::new(order));
    }

    fn remove(&mut self, id: &OrderId) {
        let Some(order) = self.by_id.remove(id) else { return };
        order.details.numbers().for_each(|number| _ = self.by_number.remove(&(number.clone(), *id)));
        self.by_patient.remove(&(order.patient.clone(), *id));
    }
}

fn ids_under<K: Ord + Clone>(index: &BTreeSet<(K, OrderId)>, key: &K) -> Vec<OrderId> {
    index.range((key.clone(), [0; 16])..=(key.clone(), [u8::MAX; 16])).map(|(_, id)| *id).collect()
}

pub(crate) struct OrderBook {
    pub(super) store: Arc<Store>,
    pub(super) validity: Arc<Validity>,
    clock: Arc<Clock>,
    index: Mutex<Index>,
    updating: Mutex<()>,
    changed: Event,
}

impl OrderBook {
    pub(crate) fn open(store: Arc<Store>, validity: Arc<Validity>, clock: Arc<Clock>) -> Result<Self> {
        let mut index = Index::default();
        ORDERS.scan(&store).try_for_each(|order| order.map(|it| index.insert(it)))?;
        Ok(Self { store, validity, clock, index: Mutex::new(index), updating: Mutex::default(), changed: Event::new() })
    }

    /// The later of the two clocks, so that setting one back reopens nothing.
    pub(super) fn now(&self) -> UnixMillis {
        self.clock.wall().max(self.clock.lower_bound())
    }

    /// Held from reading an order until its change is submitted.
    pub(super) fn lock(&self) -> MutexGuard<'_, ()> {
        lock(&self.updating)
    }

    pub(super) fn on_change(&self) -> EventListener {
        self.changed.listen()
    }

    /// The orders that are wanted and have not expired.
    pub(super) fn all(&self, is_wanted: impl Fn(&Order) -> bool) -> Vec<Arc<Order>> {
        let now = self.now();
        lock(&self.index).by_id.values().filter(|it| now < it.expires && is_wanted(it)).cloned().collect()
    }

    fn select(&self, ids: impl FnOnce(&Index) -> BTreeSet<OrderId>) -> Vec<Arc<Order>> {
        let (now, index) = (self.now(), lock(&self.index));
        ids(&index).iter().filter_map(|id| index.by_id.get(id)).filter(|it| now < it.expires).cloned().collect()
    }

    pub(super) fn get(&self, id: OrderId) -> Option<Arc<Order>> {
        self.select(|_| [id].into()).pop()
    }

    pub(super) fn with_numbers<'a>(&self, numbers: impl Iterator<Item = &'a String>) -> Vec<Arc<Order>> {
        self.select(|index| numbers.flat_map(|number| ids_under(&index.by_number, number)).collect())
    }

    pub(super) fn of_patient(&self, aliases: &[Identifier]) -> Vec<Arc<Order>> {
        self.select(|index| aliases.iter().flat_map(|alias| ids_under(&index.by_patient, alias)).collect())
    }

    /// Stores orders in one write with `batch`. At the limit, closed and expired ones make room.
    pub(super) fn put(&self, orders: Vec<Order>, mut batch: Batch) -> Result<Ticket> {
        let (now, mut index) = (self.now(), lock(&self.index));
        let added = orders.iter().filter(|it| !index.by_id.contains_key(&it.id)).count();
        let (excess, mut evicted) = ((index.by_id.len() + added).saturating_sub(ORDERS_MAX), Vec::new());
        if excess > 0 {
            let done = index.by_id.values().filter(|it| it.state != OrderState::Scheduled || it.expires <= now);
            evicted.extend(done.map(|it| (it.expires, it.id)));
            evicted.sort_unstable();
            evicted.truncate(excess);
        }
        if evicted.len() < excess {
            return Err(OrderError::TooMany.into());
        }
        evicted.iter().try_for_each(|(_, id)| self.delete(&mut batch, &index.by_id[id]))?;
        orders.iter().for_each(|order| ORDERS.put(&self.store, &mut batch, &order.id, order));
        let ticket = self.store.submit(batch)?;
        evicted.iter().for_each(|(_, id)| index.remove(id));
        orders.into_iter().for_each(|order| index.insert(order));
        self.changed.notify(usize::MAX);
        Ok(ticket)
    }

    fn delete(&self, batch: &mut Batch, order: &Order) -> Result<()> {
        self.validity.delete(batch, Derived::Order, &order.id);
        ORDERS.delete(&self.store, batch, &order.id);
        self.store.delete_owned(batch, order)
    }

    /// The prompts of an order for several examinations. They count only while the order itself names the first.
    pub(super) fn part_prompts(&self, order: &Order) -> Result<Option<Vec<RecognitionId>>> {
        let stored = ORDER_PROMPTS.get(&self.store, &order.id)?;
        Ok(stored.filter(|it| it.first() == order.prompt.as_ref()))
    }

    pub(super) fn prompts(&self, order: &Order) -> Result<Vec<RecognitionId>> {
        Ok(self.part_prompts(order)?.unwrap_or_else(|| Vec::from_iter(order.prompt)))
    }

    /// Stores each part's prompt and the studies that were found, unless the order has started over since its check.
    pub(super) fn put_check(
        &self,
        order: &Order,
        parts: &[Option<RecognitionId>],
        candidates: Vec<String>,
    ) -> Result<()> {
        let (_updating, mut batch) = (self.lock(), Batch::new());
        let Some(stored) = self.get(order.id).filter(|it| (it.step, it.due) == (order.step, order.due)) else {
            return Ok(());
        };
        let prompts = Vec::from_iter(parts.iter().flatten().copied());
        ORDER_PROMPTS.set(&self.store, &mut batch, &order.id, (parts.len() > 1).then_some(&prompts));
        self.put(vec![Order { prompt: prompts.first().copied(), candidates, ..(*stored).clone() }], batch).map(drop)
    }

    /// Changes an order, unless it is gone.
    pub(super) fn update(&self, id: OrderId, change: impl FnOnce(&mut Order)) -> Result<()> {
        let _updating = self.lock();
        let Some(stored) = self.get(id) else { return Ok(()) };
        let mut order = (*stored).clone();
        change(&mut order);
        if order == *stored { Ok(()) } else { self.put(vec![order], Batch::new()).map(drop) }
    }

    /// Deletes what has expired even if the wall clock is ahead.
    pub(super) fn delete_expired(&self) -> Result<()> {
        let (certainly_past, _updating) = (self.clock.lower_bound(), self.lock());
        let (mut index, mut batch) = (lock(&self.index), Batch::new());
        let expired: Vec<_> = index.by_id.values().filter(|it| it.expires <= certainly_past).map(|it| it.id).collect();
        if !expired.is_empty() {
            expired.iter().try_for_each(|id| self.delete(&mut batch, &index.by_id[id]))?;
            self.store.submit(batch)?;
            expired.iter().for_each(|id| index.remove(id));
        }
        Ok(())
    }
}
