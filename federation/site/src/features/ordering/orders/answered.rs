//! Finds the orders that a result answers.

use std::cmp::Reverse;
use std::sync::Arc;

use tessera_federation::RecognitionId;
use tessera_policy::Identifier;

use super::accessions::mismatches;
use super::studies::fulfils;
use super::{Order, OrderState, Orders};
use crate::Result;
use crate::catalogue::{StudyRecord, summary};
use crate::features::patients::compete;

impl Orders {
    /// The likeliest first. `ids` are the study's patient's, with the ID in its images first. In another numbering, an
    /// order with the study's accession number counts if name and birth date agree.
    pub(crate) fn fulfilled_by(&self, study: &StudyRecord, ids: &[Identifier]) -> Result<Vec<Arc<Order>>> {
        let (mut all, named) = (self.book.of_patient(ids), summary::demographics(&study.description));
        for order in self.book.with_numbers(std::iter::once(&study.description.accession)) {
            let numbers = self.input.person_wide(&order.patient)?;
            let is_unlinked = ids.iter().all(|it| it.issuer() != order.patient.issuer());
            let competes = ids.iter().any(|one| numbers.iter().any(|other| compete(one, other)));
            if is_unlinked && !competes && mismatches(&named, &order.details.patient.demographics()).is_empty() {
                all.push(order);
            }
        }
        all.retain(|it| it.state != OrderState::Cancelled && !it.is_tombstone());
        let mut found = Vec::from_iter(all.iter().filter(|it| fulfils(study, it, &all)).cloned());
        found.sort_by_key(|it| (it.study_uid != study.description.study, Reverse(it.placed)));
        Ok(found)
    }

    /// Those of a patient's orders that raised a prompt, newest first, and whether any has further examinations.
    pub(crate) fn prompted(&self, prompt: &RecognitionId, ids: &[Identifier]) -> Result<(Vec<Arc<Order>>, bool)> {
        let (mut found, mut is_part) = (Vec::new(), false);
        for order in self.book.of_patient(ids) {
            if self.book.prompts(&order)?.contains(prompt) {
                is_part |= self.book.part_prompts(&order)?.is_some();
                found.push(order);
            }
        }
        found.sort_by_key(|it| Reverse(it.placed));
        Ok((found, is_part))
    }
}
