//! Finds out what has become of a study since a prompt offered it.

use std::sync::Arc;

use tessera_clinical::recognition::Assessed;
use tessera_federation::machine;
use tessera_federation::wire::v1::Tag;

use super::{AlertKind, PriorStudy, Prompt};
use crate::Result;
use crate::features::assessment::Published;
use crate::features::identity::PatientInput;
use crate::ledger::Ledger;

/// A change, with the assessment that is the cause.
pub(super) type Change = (AlertKind, Option<Assessed>);

pub struct StudyChanges {
    pub(crate) published: Arc<Published>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) ledger: Arc<Ledger>,
}

impl StudyChanges {
    /// The prompt's candidates that are still as they were offered.
    pub fn unchanged(&self, prompt: &Prompt) -> Result<Vec<PriorStudy>> {
        let mut unchanged = Vec::new();
        for study in prompt.candidates.iter().filter(|_| !prompt.is_outdated) {
            if self.of(prompt, study, (&study.tag, Some(&study.salt)))?.is_empty() {
                unchanged.push(study.clone());
            }
        }
        Ok(unchanged)
    }

    /// Compares a record, which may be a later revision, with the study as it was offered.
    pub(super) fn of(
        &self,
        prompt: &Prompt,
        offered: &PriorStudy,
        (tag, salt): (&Tag, Option<&[u8; 16]>),
    ) -> Result<Vec<Change>> {
        let unlinked = self.is_unlinked(prompt, offered)?.then_some((AlertKind::Unlinked, None));
        let changed = match machine::tag(self.ledger.state(), tag)? {
            Some(record) if record.withdrawn.is_some() => Some((AlertKind::Withdrawn, None)),
            Some(record) if record.ended.is_some() => Some((AlertKind::Revised, None)),
            _ => {
                let is_worse = |now: &Assessed| {
                    now.quality_obstacle(prompt.item.required_grade).is_some()
                        || offered.assessed.iter().flat_map(|then| &then.items).any(|item| !now.items.contains(item))
                };
                let present = salt.map(|salt| self.published.assessment(tag, salt)).transpose()?.flatten();
                present.filter(is_worse).map(|now| (AlertKind::Reassessed, Some(Assessed { has_report: false, ..now })))
            }
        };
        Ok(unlinked.into_iter().chain(changed).collect())
    }

    fn is_unlinked(&self, prompt: &Prompt, study: &PriorStudy) -> Result<bool> {
        for link in &study.links {
            if machine::tag(self.ledger.state(), link)?.is_some_and(|record| record.ended.is_some()) {
                return Ok(true);
            }
        }
        if study.mapped_to.is_empty() {
            return Ok(false);
        }
        let present = self.input.person_wide(&prompt.patient)?;
        Ok(study.mapped_to.iter().any(|identifier| !present.contains(identifier)))
    }
}
