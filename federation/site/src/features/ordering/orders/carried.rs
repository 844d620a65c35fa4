//! Carries clinicians' screening warnings from a patient's cancelled orders to the open ones.
//!
//! Whoever may cancel an order and place it again cannot clear a warning that way. Reassuring answers are asked again,
//! because the order may have been cancelled for naming the wrong patient.

use std::collections::BTreeMap;

use tessera_policy::Identifier;
use tessera_storage::engine::{Batch, Ticket};

use super::authorship::with_warnings_of;
use super::service::is_open;
use super::{Answered, Order, OrderState, Orders, PersonIds};
use crate::Result;
use crate::features::work_items::OrderId;
use crate::store::tables;

tables! {
    /// Order: the screening warnings of its patient's cancelled orders, and that patient.
    ORDER_CARRIED_ANSWERS: Table<OrderId, (Identifier, Answered)> {
        number: 713, scope: Node, key: By(|id| id.to_vec()), format: Frozen, indexes: [],
        owner: Order, restore: Backup, correction: Kept, deletion: With(|order: &Order| [order.id]),
    }
}

impl Orders {
    /// Stores orders that were placed, changed or cancelled. Hold the lock.
    pub(super) fn put_orders(&self, changed: Vec<Order>, mut batch: Batch) -> Result<Ticket> {
        for order in changed.iter().filter(|order| !order.is_tombstone()) {
            self.carry_warnings(&mut batch, order, &changed)?;
        }
        self.book.put(changed, batch)
    }

    /// They count until a clinician answers for the order, and do not follow it to another person.
    pub(crate) fn carried_answers(&self, order: &Order, person: &PersonIds) -> Result<Option<Answered>> {
        let stored = ORDER_CARRIED_ANSWERS.get(&self.book.store, &order.id)?;
        Ok(stored.filter(|(patient, _)| person.has_answered(patient, order)).map(|(_, answered)| answered))
    }

    fn carry_warnings(&self, batch: &mut Batch, order: &Order, changed: &[Order]) -> Result<()> {
        let person = self.person_ids([&order.patient])?;
        let stored = self.own_orders(&order.site, Some(&person));
        let mut orders = BTreeMap::from_iter(stored.iter().map(|(id, stored)| (*id, &**stored)));
        for new in changed {
            if new.site == order.site && person.certain.contains(&new.patient) && !new.is_tombstone() {
                orders.insert(new.id, new);
            } else {
                orders.remove(&new.id);
            }
        }
        let mut warnings = Vec::new();
        for cancelled in orders.values().filter(|order| order.state == OrderState::Cancelled) {
            warnings.extend(self.layers_of(cancelled, &person, None)?.into_own());
        }
        if warnings.is_empty() {
            return Ok(());
        }
        for open in orders.values().filter(|order| is_open(order)) {
            let carried = warnings.iter().fold(self.carried_answers(open, &person)?, with_warnings_of);
            if let Some(carried) = carried {
                ORDER_CARRIED_ANSWERS.put(&self.book.store, batch, &open.id, &(open.patient.clone(), carried));
            }
        }
        Ok(())
    }
}
