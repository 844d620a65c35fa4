//! Shows the conflict rules the catalogue as it will be once a decision on an issuer is applied.
//!
//! A preview therefore runs the same rules as the identity review does afterwards.

use std::collections::{BTreeMap, BTreeSet};

use tessera_policy::Identifier;

use super::Identities;
use crate::Result;
use crate::catalogue::stated_issuers::{self, Stated};
use crate::catalogue::{self, StudyRecord};

/// Under which patients the rules find the studies.
#[derive(Clone, Copy)]
pub(super) enum Filing<'a> {
    Current,
    After(&'a Refiling),
}

/// A decision on an issuer that has not been applied. It keeps only UIDs, because it may concern a whole archive.
pub(crate) struct Refiling {
    stated: Stated,
    is_ignored: bool,
    /// The studies that get another patient.
    studies: BTreeSet<String>,
    /// The same studies, by their new patient ID.
    arrivals: BTreeMap<Identifier, Vec<String>>,
}

impl Refiling {
    pub fn new(stated: &Stated, is_ignored: bool) -> Self {
        Self { stated: stated.clone(), is_ignored, studies: BTreeSet::new(), arrivals: BTreeMap::new() }
    }
}

/// What a [`Refiling`] does, in studies.
#[derive(Default)]
pub(crate) struct RefilingOutcome {
    pub changed: u64,
    /// They gain a link, and need no review.
    pub linked: u64,
    pub unlinked: u64,
    /// The refiled studies that need review, and the others that need it only afterwards.
    pub conflicts: u64,
}

impl Identities {
    /// Adds those of `studies` that the decision changes.
    pub(crate) fn plan_refiling(&self, refiling: &mut Refiling, studies: &[StudyRecord]) -> Result<()> {
        for study in studies {
            let Some(refiled) = self.refiled(refiling, study)? else { continue };
            let uid = refiled.description.study;
            let issuer = self.issuers.of_study(&refiled.site, &refiled.patient.issuer);
            if let Ok(local) = Identifier::hospital(issuer, &refiled.patient.patient_id) {
                refiling.arrivals.entry(local).or_default().push(uid.clone());
            }
            refiling.studies.insert(uid);
        }
        Ok(())
    }

    /// Judges each study with all the others in their new places.
    pub(crate) fn outcome_of(&self, refiling: &Refiling) -> Result<RefilingOutcome> {
        let filing = Filing::After(refiling);
        let mut outcome = RefilingOutcome::default();
        // The studies of the patients who gain or lose one.
        let mut neighbours = BTreeSet::new();
        for uid in &refiling.studies {
            let Some(study) = catalogue::study(self.catalogue.view(), uid)? else { continue };
            let Some(refiled) = self.refiled(refiling, &study)? else { continue };
            let before = self.resolve(&study)?;
            let after = self.resolve(&refiled)?;
            let old_group = self.group_of(&study, &before.local)?;
            let new_group = self.group_in(filing, &refiled, &after.local)?;
            let is_conflict = self.needs_review_among(&new_group, &refiled, &after)?;
            outcome.changed += 1;
            outcome.conflicts += u64::from(is_conflict);
            outcome.linked += u64::from(!is_conflict && !before.is_linked() && after.is_linked());
            outcome.unlinked += u64::from(before.is_linked() && !after.is_linked());
            for (other, _) in old_group.studies.into_iter().chain(new_group.studies) {
                if !refiling.studies.contains(&other.description.study) {
                    neighbours.insert(other.description.study);
                }
            }
        }
        for uid in &neighbours {
            outcome.conflicts += u64::from(self.enters_review(filing, uid)?);
        }
        Ok(outcome)
    }

    /// Whether a study that keeps its patient needs review in `filing`, and not at present.
    fn enters_review(&self, filing: Filing<'_>, uid: &str) -> Result<bool> {
        let Some(study) = catalogue::study(self.catalogue.view(), uid)? else { return Ok(false) };
        let resolution = self.resolve(&study)?;
        let group = self.group_in(filing, &study, &resolution.local)?;
        Ok(self.needs_review_among(&group, &study, &resolution)? && !self.needs_review(&study, &resolution)?)
    }

    /// [`Self::studies_of`] in a filing.
    pub(super) fn studies_in(&self, filing: Filing<'_>, local: &Identifier) -> Result<Vec<StudyRecord>> {
        let mut studies = self.studies_of(local)?;
        let Filing::After(refiling) = filing else { return Ok(studies) };
        studies.retain(|study| !refiling.studies.contains(&study.description.study));
        for uid in refiling.arrivals.get(local).into_iter().flatten() {
            let Some(study) = catalogue::study(self.catalogue.view(), uid)? else { continue };
            studies.extend(self.refiled(refiling, &study)?);
        }
        Ok(studies)
    }

    fn refiled(&self, refiling: &Refiling, study: &StudyRecord) -> Result<Option<StudyRecord>> {
        Ok(stated_issuers::refiled(self.catalogue.view(), study, &refiling.stated, refiling.is_ignored)?)
    }
}
