//! Makes orders follow their patient through updates, merges and undone merges.

use std::any::Any;

use futures::future::BoxFuture;
use tessera_clinical::Day;
use tessera_policy::Identifier;

use super::service::is_open;
use super::studies::fulfils;
use super::{Order, OrderRequest, OrderState, Orders, Unapplied};
use crate::catalogue::StudyRecord;
use crate::features::identity::{FeedOutcome, IdentityFeed, Listed, PatientOrders, PatientRecord, Placed};
use crate::features::work_items::OrderId;
use crate::{Caller, Result, SiteError};

fn listed_order(order: &Order) -> Listed {
    let (it, study_uid) = (order.details.clone(), order.study_uid.clone());
    Listed { study_uid, accession: it.accession, date: it.scheduled_date, description: it.procedure_text }
}

impl IdentityFeed {
    /// Applies one message's orders, with what it says about their patient. The patient comes first, since an order's
    /// check looks them up under these documents.
    pub async fn report_orders(
        &self,
        program: &Caller,
        patient: (&PatientRecord, &[String]),
        mut requests: Vec<OrderRequest>,
    ) -> Result<(FeedOutcome, Vec<Unapplied>)> {
        let orders = <dyn Any>::downcast_ref::<Orders>(&*self.merges.orders);
        let orders = orders.ok_or_else(|| SiteError::inconsistent("the identity feed has no orders"))?;
        let sent = requests.first().map(|it| it.sent.clone()).unwrap_or_default();
        let apply = |latest| async move {
            requests.iter_mut().for_each(|it| it.details.patient.clone_from(&latest));
            orders.apply(program, &requests).await
        };
        self.report_with(program, patient, &sent, apply).await
    }
}

impl PatientOrders for Orders {
    fn today(&self) -> Result<Day> {
        self.standards.today()
    }

    fn on_patient_changed<'a>(
        &'a self,
        program: &'a Caller,
        prior_id: &'a str,
        patient: &'a PatientRecord,
    ) -> BoxFuture<'a, Result<()>> {
        Box::pin(self.update_patient(program, prior_id, patient))
    }

    fn patients_under(&self, id: &Identifier) -> Placed {
        let orders = self.book.of_patient(std::slice::from_ref(id));
        orders.iter().filter(|it| is_open(it)).map(|it| (it.id, it.details.patient.clone())).collect()
    }

    fn give_back(&self, placed: &Placed, from: &[Identifier]) -> Result<Vec<Listed>> {
        for order in self.book.of_patient(from) {
            let Some(patient) = placed.get(&order.id) else { continue };
            let local = self.input.local_patient(&order.site, &patient.issuer, &patient.patient_id)?;
            self.book.update(order.id, |it| {
                (it.patient, it.details.patient) = (local, patient.clone());
                it.start_over(self.book.now());
            })?;
        }
        Ok(placed
            .iter()
            .filter_map(|(id, patient)| self.book.get(*id).filter(|it| it.details.patient == *patient))
            .map(|it| listed_order(&it))
            .collect())
    }

    fn suspend_others(&self, ids: &[Identifier], kept: &Placed) -> Result<Vec<Listed>> {
        let mut others = self.book.of_patient(ids);
        others.retain(|it| is_open(it) && !kept.contains_key(&it.id));
        for order in &others {
            self.book.update(order.id, |it| {
                it.details.clinician.clear();
                it.start_over(self.book.now());
            })?;
        }
        Ok(others.iter().map(|it| listed_order(it)).collect())
    }

    fn is_fulfilled_by(&self, order: OrderId, study: &StudyRecord) -> bool {
        let order = self.book.get(order).filter(|it| it.state != OrderState::Cancelled);
        order.is_some_and(|it| fulfils(study, &it, &self.book.with_numbers(it.details.numbers())))
    }
}
