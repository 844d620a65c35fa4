//! Keeps an order's prompt, candidates and prefetches from outliving the crosswalk rows that led to them.

use tessera_storage::engine::Batch;

use super::{Order, Orders};
use crate::Result;
use crate::features::validity::{Derived, Viewer};

impl Orders {
    /// Whether the viewer may still use what was found for an order.
    pub(crate) fn holds(&self, viewer: Viewer<'_>, order: &Order) -> Result<bool> {
        let validity = &self.book.validity;
        Ok(validity.check(viewer, &validity.stored(Derived::Order, &order.id)?.unwrap_or_default())?.is_none())
    }

    /// Stores an order's present grounds. If the earlier ones no longer hold, it starts over and this returns `false`.
    pub(super) fn renew_grounds(&self, order: &Order) -> Result<bool> {
        let (validity, mut batch) = (&self.book.validity, Batch::new());
        // In this order, so that a row which is removed in between is noticed later.
        let (grounds, holds) = (validity.of_patient(&order.patient)?, self.holds(Viewer::Node, order)?);
        if !holds {
            self.book.update(order.id, |it| it.start_over(self.book.now()))?;
        }
        validity.put(&mut batch, Derived::Order, &order.id, &grounds);
        self.book.store.submit(batch).map(|_| holds)
    }

    /// Renews grounds that no longer hold, and derives those of an earlier release's order.
    pub(super) fn review_grounds(&self, order: &Order) -> Result<()> {
        if self.book.validity.stored(Derived::Order, &order.id)?.is_none() || !self.holds(Viewer::Node, order)? {
            self.renew_grounds(order)?;
        }
        Ok(())
    }
}
