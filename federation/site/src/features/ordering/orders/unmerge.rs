//! Gives orders back to their patient when a merge is undone.

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_policy::Identifier;

use super::service::is_open;
use super::studies::fulfils;
use super::{Order, OrderId, OrderState, Orders};
use crate::Result;
use crate::catalogue::StudyRecord;
use crate::features::identity::PatientRecord;

/// Orders, each with the patient whom it named.
type Placed = BTreeMap<OrderId, PatientRecord>;

impl Orders {
    /// The open orders of a patient ID, which a merge would move.
    pub(crate) fn patients_under(&self, id: &Identifier) -> Placed {
        let orders = self.book.of_patient(std::slice::from_ref(id));
        orders.iter().filter(|it| is_open(it)).map(|it| (it.id, it.details.patient.clone())).collect()
    }

    /// Gives the orders that are under one of `from` their earlier patient. Returns all that have that patient now.
    pub(crate) fn give_back(&self, placed: &Placed, from: &[Identifier]) -> Result<Vec<Arc<Order>>> {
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
            .collect())
    }

    /// Takes the clinician from the open orders that are not among `kept`, and returns them. They stay on the worklist,
    /// but nothing is looked up for them until they are sent again.
    pub(crate) fn suspend_others(&self, ids: &[Identifier], kept: &Placed) -> Result<Vec<Arc<Order>>> {
        let mut others = self.book.of_patient(ids);
        others.retain(|it| is_open(it) && !kept.contains_key(&it.id));
        for order in &others {
            self.book.update(order.id, |it| {
                it.details.clinician.clear();
                it.start_over(self.book.now());
            })?;
        }
        Ok(others)
    }

    pub(crate) fn is_fulfilled_by(&self, order: OrderId, study: &StudyRecord) -> bool {
        let order = self.book.get(order).filter(|it| it.state != OrderState::Cancelled);
        order.is_some_and(|it| fulfils(study, &it, &self.book.with_numbers(it.details.numbers())))
    }
}
