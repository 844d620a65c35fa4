//! A physician's request for another hospital's images: the patient's history, then a fetch of the newest study there.

use std::sync::Arc;

use futures::channel::oneshot;
use tessera_policy::Purpose;
use tessera_site::features::disclosure::{DisclosureError, FetchStudy};
use tessera_site::{Result, SiteError};

use super::witness::presented_id;
use super::{Request, Services};
use crate::fetching::{Fetched, Order};
use crate::network::Host;

impl Services {
    pub fn fetch(self: &Arc<Self>, order: Order, answer: oneshot::Sender<Fetched>) {
        self.spawn(|this| async move {
            let fetched = match this.fetch_newest(order).await {
                Ok(fetched) => fetched,
                Err(SiteError::Disclosure(DisclosureError::Refused { code, .. })) => Fetched::Refused(code),
                // The holder must refuse too, without relying on the requester's own check.
                Err(SiteError::Disclosure(DisclosureError::RevokedHere { .. } | DisclosureError::OptedOut { .. })) => {
                    this.world.journal.event("fetch refused by the requester", &[&this.host.bytes()]);
                    return this.mailbox.post(Request::DishonestFetch { order, answer });
                }
                Err(error) => {
                    this.judge(&error);
                    Fetched::NotNow
                }
            };
            // The physician may have left.
            let _ = answer.send(fetched);
        });
    }

    /// Asks a node without this site's own checks.
    pub async fn ask_directly(&self, patient: u16, holder: Host) -> Fetched {
        let (answer, answered) = oneshot::channel();
        self.mailbox.post(Request::DishonestFetch { order: Order { patient, holder, lie: None }, answer });
        answered.await.unwrap_or(Fetched::NotNow)
    }

    pub async fn fetch_newest(&self, order: Order) -> Result<Fetched> {
        let (caller, patient) = (self.caller(), presented_id(order.patient).reveal_command_form());
        let holder = &self.world.founding.identity(order.holder).site;
        let history = self.site.history.of(&caller, &patient).await?;
        let at_holder = history.studies.into_iter().filter(|entry| entry.site == *holder && entry.is_certified);
        let Some(study) = at_holder.filter_map(|entry| entry.study).next_back() else { return Ok(Fetched::NotNow) };
        let study = study.study_uid.to_string();
        let guard = self.site.base.catalogue.lock_study(&study).await;
        let request = FetchStudy { patient, study, purpose: Purpose::Treatment, holder: Some(holder.to_string()) };
        self.site.disclosure.retrieval.fetch(&caller, &request, Arc::new(drop), &guard).await.map(|_| Fetched::Images)
    }
}
