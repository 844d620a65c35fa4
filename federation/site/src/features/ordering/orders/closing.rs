//! Reviews a patient's open orders whenever that patient's studies, crosswalk rows or orders change.

use std::sync::Arc;
use std::time::Duration;

use futures::future;

use super::service::is_open;
use super::{Order, Orders};
use crate::Result;
use crate::catalogue::feed::{Change, Follower};
use crate::retry::retry_on_error;

const EXPIRY_CHECK: Duration = Duration::from_secs(3600);

impl Orders {
    /// Closes the orders whose studies have arrived, restarts those that lost a link, and deletes the expired ones.
    pub async fn run_closing(self: Arc<Self>) -> Result<()> {
        let following = self.catalogue.feed.follow(Follower::Orders, &*self.runtime, |change| {
            let this = self.clone();
            self.runtime.offload(move || this.review_patient(&change))
        });
        // In this order, so that the feed keeps every change that comes too late for the sweep.
        future::try_join(following, self.sweep_then_expire()).await.map(drop)
    }

    async fn sweep_then_expire(self: &Arc<Self>) -> Result<()> {
        let this = self.clone();
        self.runtime.offload(move || this.sweep()).await?;
        let mut may_have_false_arrivals = true;
        loop {
            let (this, set_back) = (self.clone(), self.book.clock.set_back.listen());
            let expire = move || {
                let arrivals = if may_have_false_arrivals { this.correct_false_arrivals() } else { Ok(()) };
                arrivals.and(this.book.delete_expired().and_then(|()| this.correct_false_dates()))
            };
            let expired = self.runtime.offload(expire).await;
            may_have_false_arrivals &= expired.is_err();
            retry_on_error(expired, "the expiry of orders")?;
            may_have_false_arrivals |= self.runtime.timeout(EXPIRY_CHECK, set_back).await.is_some();
        }
    }

    /// The feed retries the orders that fail.
    pub(crate) fn sweep(&self) -> Result<()> {
        for order in self.book.all(|_| true) {
            let retry = |_: &_| self.catalogue.feed.remind(Follower::Orders, [Change::Patient(order.patient.clone())]);
            retry_on_error(self.review_order(&order).inspect_err(retry), "the closing of an order")?;
        }
        Ok(())
    }

    fn review_patient(&self, change: &Change) -> Result<()> {
        let (patients, mut result) = (self.input.identities.affected_by(change)?, Ok(()));
        for order in self.book.affected(&patients, change.study().map(str::to_owned)) {
            result = result.and(self.review_order(&order));
        }
        result
    }

    /// A study's change leads only to its present patient, so each order remembers its patient's studies.
    fn note_studies(&self, order: &Order) -> Result<()> {
        let identities = &self.input.identities;
        let studies = identities.studies_under(&identities.affected_by(&Change::Patient(order.patient.clone()))?)?;
        self.book.note_studies(order.id, studies.into_iter().map(|it| it.description.study));
        Ok(())
    }

    /// A step that fails holds up no other.
    fn review_order(&self, order: &Order) -> Result<()> {
        if !is_open(order) {
            return self.reopen_if_emptied(order);
        }
        let noted = self.note_studies(order);
        noted
            .and(self.review_grounds(order))
            .and(self.match_unnumbered(order))
            .and(self.close_if_performed(order, None))
    }
}
