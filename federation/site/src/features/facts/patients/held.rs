//! Finds the studies that are held out of an adult's history, because they may be a child's.

use std::collections::BTreeSet;

use tessera_policy::Identifier;
use tessera_policy::internal::sole_study;

use super::{IDENTITY_REVIEW, Identities};
use crate::Result;
use crate::catalogue::{self, Phase, StudyRecord};

impl Identities {
    /// The studies with one of a person's patient IDs that these identifiers do not find, because they may be a
    /// child's. Each comes with the identifier that finds it.
    pub(crate) fn held_from(&self, identifiers: &[Identifier]) -> Result<Vec<(StudyRecord, Identifier)>> {
        // If all of a patient ID's studies are held, none supports its row.
        let mut patient_ids = BTreeSet::from_iter(identifiers.iter().cloned());
        for identifier in identifiers {
            patient_ids.extend(self.in_rows_with(identifier)?);
        }
        let mut held = Vec::new();
        for patient_id in &patient_ids {
            for study in self.studies_of(patient_id)? {
                if study.fetched_from.is_some() || !self.may_need_review(&study)? {
                    continue;
                }
                let resolution = self.resolve(&study)?;
                if self.suggests_child(&study, &resolution)? && !identifiers.contains(&resolution.local) {
                    held.push((study, resolution.local));
                }
            }
        }
        Ok(held)
    }

    /// The registrar marks a study for review before it closes it, so an ordinary study need not be resolved.
    fn may_need_review(&self, study: &StudyRecord) -> Result<bool> {
        let is_open = matches!(study.phase, Phase::Receiving { .. });
        Ok(is_open || IDENTITY_REVIEW.contains(&self.store, &study.description.study)?)
    }

    /// [`Self::studies_under`], and the studies that have one of these identifiers to themselves.
    pub(crate) fn studies_in_history(&self, identifiers: &[Identifier]) -> Result<Vec<StudyRecord>> {
        let mut studies = self.studies_under(identifiers)?;
        for uid in identifiers.iter().filter_map(sole_study) {
            if let Some(study) = catalogue::study(self.catalogue.view(), uid)?
                && study.fetched_from.is_none()
                && self.belongs_to(&study, identifiers)
            {
                studies.push(study);
            }
        }
        Ok(studies)
    }
}
