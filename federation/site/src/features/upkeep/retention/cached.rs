//! Keeps the images that legal holds and consultations need in the cache of a harvested PACS.

use futures::lock::MutexGuard;
use tessera_policy::Identifier;

use super::holds::LEGAL_HOLDS;
use super::{Hold, Retention};
use crate::Result;
use crate::catalogue::declared::{Job, Lane};
use crate::catalogue::{StudyRecord, cache};

impl Retention {
    /// No hold is placed until the guard is dropped.
    pub(crate) async fn lock_holds(&self) -> MutexGuard<'_, ()> {
        self.changing.lock().await
    }

    /// Whether a study is held, in an open case, or the evidence of a reading at this node, which shares its bytes.
    pub(crate) fn needs_images(&self, study: &StudyRecord) -> Result<bool> {
        let uid = &study.description.study;
        let is_in_case = self.cases.with_study(uid)?.iter().any(|case| {
            // Otherwise automatic priors would in time bring the whole PACS here.
            let is_evidence =
                case.state.chosen_studies().any(|it| it.uid.as_str() == uid) || case.evidence().any(|it| it.0 == *uid);
            case.state.is_open
                || (is_evidence
                    && case.state.assignments.iter().any(|it| self.audit.config.is_own(&it.offer.expert.site)))
        });
        let holds = LEGAL_HOLDS.all(&self.store)?;
        Ok(is_in_case || (!holds.is_empty() && self.covering(&holds, &self.ties_of_study(study)?)?.is_some()))
    }

    /// Has those of a patient's studies retrieved that a new hold covers and that are only in the PACS.
    pub(super) fn retrieve_held(&self, hold: &Hold, patient: impl IntoIterator<Item = Identifier>) -> Result<()> {
        for study in self.identities.studies_under(&Vec::from_iter(self.person(patient)?))?.iter() {
            if cache::is_in_pacs(self.catalogue.view(), study)?
                && self.covering(std::slice::from_ref(hold), &self.ties_of_study(study)?)?.is_some()
            {
                self.catalogue.schedule(&study.description.study, Lane::Live, Job::default())?;
            }
        }
        Ok(())
    }
}
