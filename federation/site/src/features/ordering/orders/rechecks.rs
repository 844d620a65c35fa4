//! Checks an open order again when the ledger gets a study or an assessment that its last check lacked.

use std::sync::Arc;

use tessera_storage::engine::Batch;

use super::service::is_open;
use super::{Order, OrderBook, Orders, Step};
use crate::Result;
use crate::features::persons::Awaited;
use crate::features::recognition::CheckedPart;
use crate::features::work_items::OrderId;
use crate::retry::{RETRY_PAUSE_MAX, Round, retry_on_error};
use crate::store::tables;

tables! {
    /// Order: the tags under which its patient's missing studies and assessments will arrive.
    AWAITED_PRIORS: Table<OrderId, (OrderId, Awaited)> {
        number: 410, scope: Node, key: By(|it| it.to_vec()), format: Frozen, indexes: [],
        owner: Order, restore: Backup, correction: Impersonal, deletion: With(|order: &Order| [order.id]),
    }
}

impl OrderBook {
    /// Awaits what the parts without a prompt lack. After a check that has failed, the earlier tags stay.
    pub(super) fn await_priors(&self, order: OrderId, parts: &[CheckedPart], is_complete: bool) -> Result<()> {
        let lacking = parts.iter().filter(|it| it.check.prompt.is_none()).map(|it| &it.backlogs.awaited);
        let awaited = lacking.filter(|it| !it.tags.is_empty()).cloned().reduce(Awaited::join);
        let (_updating, mut batch) = (self.lock(), Batch::new());
        let is_changed = awaited.is_some() || (is_complete && AWAITED_PRIORS.contains(&self.store, &order)?);
        if !is_changed || !self.get(order).is_some_and(|it| is_open(&it)) {
            return Ok(());
        }
        AWAITED_PRIORS.set(&self.store, &mut batch, &order, awaited.clone().map(|it| (order, it)).as_ref());
        self.store.submit(batch)?;
        self.arrivals.watch(order, awaited.unwrap_or_default())
    }

    pub(super) fn awaits_priors(&self, order: OrderId) -> Result<bool> {
        AWAITED_PRIORS.contains(&self.store, &order)
    }

    fn resume_waiting(&self) -> Result<()> {
        for stored in AWAITED_PRIORS.scan(&self.store) {
            let (order, awaited) = stored?;
            if self.get(order).is_some_and(|it| is_open(&it)) {
                self.arrivals.watch(order, awaited)?;
            }
        }
        Ok(())
    }

    /// What was found stays until the new check replaces it.
    fn recheck(&self, order: OrderId) -> Result<()> {
        let now = self.now();
        self.update(order, |it| {
            if is_open(it) {
                // A check that is under way must notice the change.
                let due = if (it.step, it.due) == (Step::Check, now) { now.plus_ms(1) } else { now };
                (it.step, it.attempts, it.due) = (Step::Check, 0, due);
            }
        })
    }
}

impl Orders {
    pub(super) async fn run_rechecks(self: Arc<Self>) -> Result<()> {
        let this = self.clone();
        self.runtime.offload(move || this.book.resume_waiting()).await?;
        loop {
            self.book.arrivals.any_due(&*self.runtime).await?;
            for order in self.book.arrivals.take_due() {
                while retry_on_error(self.book.recheck(order), "an order's next step")? == Round::Retry {
                    self.runtime.sleep(RETRY_PAUSE_MAX).await;
                }
            }
        }
    }
}
