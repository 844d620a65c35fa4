//! Shows the conflict rules the catalogue as it will be once a decision on an issuer is applied.
//!
//! A preview therefore runs the same rules as the identity review does afterwards.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use tessera_policy::{Identifier, Resolution};

use super::Identities;
use super::conflicts::Group;
use crate::Result;
use crate::catalogue::stated_issuers::{self, Stated};
use crate::catalogue::{self, StudyRecord};

/// Under which patients the rules find the studies.
#[derive(Clone, Copy)]
pub(super) enum Filing<'a> {
    Current,
    After(&'a Refiling),
}

/// Study UIDs by their patient ID, whatever its issuer.
type StudiesById = BTreeMap<String, BTreeSet<String>>;

fn add_by_id(studies: &mut StudiesById, study: &StudyRecord) {
    studies.entry(study.patient.patient_id.clone()).or_default().insert(study.description.study.clone());
}

/// The groups of one patient ID. Each is read once, because a phantom's ID can have thousands of studies.
struct Groups<'a> {
    identities: &'a Identities,
    filing: Filing<'a>,
    by_patient: BTreeMap<Identifier, Group>,
}

impl<'a> Groups<'a> {
    const fn new(identities: &'a Identities, filing: Filing<'a>) -> Self {
        Self { identities, filing, by_patient: BTreeMap::new() }
    }

    fn of(&mut self, study: &StudyRecord, local: &Identifier) -> Result<&Group> {
        let group = match self.by_patient.entry(local.clone()) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => unknown.insert(self.identities.group_in(self.filing, study, local)?),
        };
        Ok(group)
    }

    fn needs_review(&mut self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        let identities = self.identities;
        identities.needs_review_among(self.of(study, &resolution.local)?, study, resolution)
    }

    fn studies(&self) -> impl Iterator<Item = &StudyRecord> {
        self.by_patient.values().flat_map(|group| &group.studies).map(|(study, _)| study)
    }
}

/// A decision on an issuer that has not been applied. It keeps only UIDs, because it may concern a whole archive.
pub(crate) struct Refiling {
    stated: Stated,
    is_ignored: bool,
    /// The studies that get another patient.
    studies: BTreeSet<String>,
    /// The same studies, in the order in which they are judged.
    by_patient_id: StudiesById,
    /// The same studies, by their new patient.
    arrivals: BTreeMap<Identifier, Vec<String>>,
}

impl Refiling {
    pub fn new(stated: &Stated, is_ignored: bool) -> Self {
        Self {
            stated: stated.clone(),
            is_ignored,
            studies: BTreeSet::new(),
            by_patient_id: StudiesById::new(),
            arrivals: BTreeMap::new(),
        }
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
            add_by_id(&mut refiling.by_patient_id, study);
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
        let mut outcome = RefilingOutcome::default();
        // The studies of the patients who gain or lose one.
        let mut neighbours = StudiesById::new();
        for uids in refiling.by_patient_id.values() {
            let mut old_groups = Groups::new(self, Filing::Current);
            let mut new_groups = Groups::new(self, Filing::After(refiling));
            for uid in uids {
                let Some(study) = catalogue::study(self.catalogue.view(), uid)? else { continue };
                let Some(refiled) = self.refiled(refiling, &study)? else { continue };
                let before = self.resolve(&study)?;
                let after = self.resolve(&refiled)?;
                old_groups.of(&study, &before.local)?;
                let is_conflict = new_groups.needs_review(&refiled, &after)?;
                outcome.changed += 1;
                outcome.conflicts += u64::from(is_conflict);
                outcome.linked += u64::from(!is_conflict && !before.is_linked() && after.is_linked());
                outcome.unlinked += u64::from(before.is_linked() && !after.is_linked());
            }
            for other in old_groups.studies().chain(new_groups.studies()) {
                if !refiling.studies.contains(&other.description.study) {
                    add_by_id(&mut neighbours, other);
                }
            }
        }
        for uids in neighbours.values() {
            outcome.conflicts += self.entering_review(refiling, uids)?;
        }
        Ok(outcome)
    }

    /// How many of these studies, which keep their patient, need review afterwards and not at present.
    fn entering_review(&self, refiling: &Refiling, uids: &BTreeSet<String>) -> Result<u64> {
        let mut old_groups = Groups::new(self, Filing::Current);
        let mut new_groups = Groups::new(self, Filing::After(refiling));
        let mut count = 0;
        for uid in uids {
            let Some(study) = catalogue::study(self.catalogue.view(), uid)? else { continue };
            let resolution = self.resolve(&study)?;
            if new_groups.needs_review(&study, &resolution)? && !old_groups.needs_review(&study, &resolution)? {
                count += 1;
            }
        }
        Ok(count)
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
