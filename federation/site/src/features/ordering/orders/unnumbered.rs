//! Matches a registration with a study for which only the patient ID was typed at the scanner.
//!
//! A matched order takes the study's UID, so later studies and registrations do not change the match.

use std::sync::Arc;

use tessera_clinical::Day;
use tessera_clinical::catalogue::Catalogue;
use tessera_clinical::internal::may_be_scan_of;

use super::reception::CODING_SCHEME;
use super::service::is_open;
use super::studies::{day_of, fulfils, has_modality, narrow};
use super::{Order, OrderState, Orders};
use crate::Result;
use crate::catalogue::{StudyRecord, summary};
use crate::features::assessment::Versioned;

/// Stands for the history of a study whose registration is uncertain.
pub(super) const UNMATCHED: &str =
    "【未能对应检查登记】无法确定本检查对应该患者的哪一条登记，病史未带入，请申请医院补充。";
/// In an emergency, the patient may be examined first.
const REGISTERED_LATER_MS_MAX: u64 = 3_600_000;

/// A patient's orders and studies at one site.
struct Visit {
    orders: Vec<Arc<Order>>,
    studies: Vec<StudyRecord>,
    items: Arc<Versioned<Catalogue>>,
    utc_offset_hours: i8,
}

impl Visit {
    fn is_waiting(&self, order: &Order) -> bool {
        is_open(order) && !self.studies.iter().any(|it| fulfils(it, order, &self.orders))
    }

    /// False only if both state a region, and the regions differ.
    fn may_have_region(&self, study: &StudyRecord, order: &Order) -> bool {
        let texts = study.body_parts.iter().chain([&study.description.study_description]);
        let item = self.items.value.item(&order.details.procedure_code);
        item.is_none_or(|item| may_be_scan_of(item, texts.map(String::as_str)))
    }

    /// Whether a study without an order has a registration's modality, and arrived on its day or the next.
    /// A scanner's protocol can name the wrong region, so that rules out only a study that preceded the registration.
    fn may_be_for(&self, study: &StudyRecord, order: &Order) -> bool {
        let arrived = Day::at(study.first_received_ms, self.utc_offset_hours);
        order.details.procedure_scheme == CODING_SCHEME
            && has_modality(study, order)
            && Day::parse(&order.details.scheduled_date).is_some_and(|day| (0..=1).contains(&arrived.since(day)))
            && day_of(study).is_none_or(|day| day >= order.first_day)
            && order.placed.0.saturating_sub(study.first_received_ms) <= REGISTERED_LATER_MS_MAX
            && (study.first_received_ms >= order.placed.0 || self.may_have_region(study, order))
            && !self.orders.iter().any(|it| fulfils(study, it, &self.orders))
    }

    /// Performed registrations count if none waits, since a scanner may split an examination into several studies.
    fn candidates(&self, study: &StudyRecord) -> Vec<Arc<Order>> {
        let mut found = Vec::from_iter(self.orders.iter().filter(|it| self.may_be_for(study, it)).cloned());
        narrow(&mut found, |it| self.is_waiting(it));
        found
    }

    /// The only study that may be a registration's, if it can be no other order's.
    fn certain_study(&self, order: &Order) -> Option<&StudyRecord> {
        let mut possible = self.studies.iter().filter(|it| self.may_be_for(it, order));
        let study = possible.next()?;
        let is_rival = |it: &Arc<Order>| {
            let is_other_systems = it.details.procedure_scheme != CODING_SCHEME && has_modality(study, it);
            it.id != order.id && self.is_waiting(it) && (is_other_systems || self.may_be_for(study, it))
        };
        let is_certain = possible.next().is_none()
            && self.is_waiting(order)
            && !self.orders.iter().any(is_rival)
            && study.description.accession.is_empty()
            && study.first_received_ms >= order.placed.0
            && self.may_have_region(study, order)
            && summary::demographics(&study.description).conflicts(&order.details.patient.demographics()).is_empty();
        is_certain.then_some(study)
    }
}

impl Orders {
    fn visit_of(&self, order: &Order) -> Result<Visit> {
        let aliases = self.input.aliases(&order.patient)?;
        let mut orders = self.book.of_patient(&aliases);
        orders.retain(|it| it.site == order.site && it.state != OrderState::Cancelled);
        let studies = self.studies_of(&order.site, &aliases)?;
        Ok(Visit { orders, studies, items: self.standards.catalogue()?, utc_offset_hours: self.utc_offset_hours()? })
    }

    /// The UIDs of the studies that fulfil an order.
    pub(super) fn studies_for(&self, order: &Order) -> Result<Vec<String>> {
        let Visit { orders, mut studies, .. } = self.visit_of(order)?;
        studies.retain(|it| order.state != OrderState::Cancelled && fulfils(it, order, &orders));
        Ok(studies.into_iter().map(|it| it.description.study).collect())
    }

    /// Closes an open registration with the study that is certain to be its own.
    pub(super) fn match_unnumbered(&self, order: &Order) -> Result<()> {
        if !is_open(order) || order.details.procedure_scheme != CODING_SCHEME {
            return Ok(());
        }
        let visit = self.visit_of(order)?;
        let Some(study) = visit.certain_study(order) else { return Ok(()) };
        self.book.update(order.id, |it| {
            if is_open(it) && it.details == order.details {
                let study_uid = study.description.study.clone();
                *it = self.closed(Order { study_uid, ..it.clone() }, OrderState::Performed);
            }
        })
    }

    /// The most urgent of the registrations that a study without an order may be for.
    pub(super) fn possible_registration(&self, study: &StudyRecord) -> Result<Option<Arc<Order>>> {
        let Some(any) = self.of_same_patient(study)?.pop() else { return Ok(None) };
        Ok(self.visit_of(&any)?.candidates(study).into_iter().min_by_key(|it| it.urgency()))
    }

    /// Whether a study has arrived that may be an open registration's, and cannot be matched with it.
    pub(super) fn has_unmatched_study(&self, order: &Order) -> Result<bool> {
        if !is_open(order) {
            return Ok(false);
        }
        let visit = self.visit_of(order)?;
        Ok(visit.studies.iter().any(|it| visit.may_be_for(it, order)) && visit.certain_study(order).is_none())
    }
}
