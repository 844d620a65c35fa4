//! Remembers the values that a program has removed from an order, so that no late message brings them back.

use std::collections::BTreeMap;

use tessera_storage::engine::Batch;

use super::{Order, OrderDetails, OrderRequest, Orders};
use crate::features::work_items::OrderId;
use crate::store::tables;
use crate::{REMOVED, Result};

/// By the value's position in `OrderDetails::texts`.
type Times = BTreeMap<u8, String>;

tables! {
    /// Order: its program's time of the last removal of each value.
    ORDER_REMOVALS: Table<OrderId, Times> {
        number: 686, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Order, restore: Backup, correction: Impersonal, deletion: With(|order: &Order| [order.id]),
    }
}

impl OrderDetails {
    pub(super) fn without_removed(mut self) -> Self {
        self.texts().into_iter().filter(|it| **it == REMOVED).for_each(String::clear);
        self
    }
}

impl Orders {
    pub(super) fn note_removals(&self, request: &OrderRequest, order: &Order, batch: &mut Batch) -> Result<()> {
        let (store, mut details) = (&self.book.store, request.details.clone());
        let removed = Vec::from_iter((0_u8..).zip(details.texts()).filter(|it| *it.1 == REMOVED).map(|it| it.0));
        if !removed.is_empty() {
            let mut times = ORDER_REMOVALS.get(store, &order.id)?.unwrap_or_default();
            for position in removed {
                let time = times.entry(position).or_default();
                *time = request.sent.clone().max(time.clone());
            }
            ORDER_REMOVALS.put(store, batch, &order.id, &times);
        }
        Ok(())
    }

    /// The details of the early change that a tombstone keeps, as they were reported.
    pub(super) fn with_removals(&self, mut details: OrderDetails, tombstone: &Order) -> Result<OrderDetails> {
        let times = ORDER_REMOVALS.get(&self.book.store, &tombstone.id)?.unwrap_or_default();
        for (position, value) in (0_u8..).zip(details.texts()) {
            if times.contains_key(&position) {
                REMOVED.clone_into(value);
            }
        }
        Ok(details)
    }

    /// A late request's details, without those that were removed since.
    pub(super) fn still_stated(&self, late: &OrderRequest, order: &Order) -> Result<OrderDetails> {
        let times = ORDER_REMOVALS.get(&self.book.store, &order.id)?.unwrap_or_default();
        let mut details = late.details.clone();
        for (position, value) in (0_u8..).zip(details.texts()) {
            if times.get(&position).is_some_and(|it| *it >= late.sent) {
                value.clear();
            }
        }
        Ok(details)
    }
}
