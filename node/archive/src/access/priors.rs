//! Selects the priors of the studies that are open in a viewer: the other studies of the same person.
//!
//! A patient ID alone does not name a person, so priors are derived from the open study instead. In doubt a study is
//! left out: the console's history still lists it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tessera_policy::{Demographics, is_placeholder_patient_id};
use tessera_site::catalogue::copies::{self, CopyRecord};
use tessera_site::catalogue::{self, StudyRecord, summary};

use super::patient_match::lists_copy;
use super::presence::{Extent, Presence};
use super::{Access, AccessError, RequestContext, StudyAccess};

/// The most own studies of a patient that are considered as priors.
pub const PRIORS_MAX: usize = 1000;

/// Why a list of priors may be incomplete.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum PriorsGap {
    /// The patient has more than [`PRIORS_MAX`] studies.
    Truncated,
    /// Working copies were left out, because the patient's history could not be looked up for this reason.
    CopiesUnverified(String),
}

/// A study that is open in the viewer, with its priors by UID.
struct OpenStudy {
    study: StudyRecord,
    priors: BTreeMap<String, StudyRecord>,
}

impl Access {
    /// Returns those of the open studies that may be shown, then the priors that all of them share, newest first.
    pub(crate) async fn with_priors(
        self: &Arc<Self>,
        open_uids: &BTreeSet<String>,
        context: &RequestContext,
    ) -> Result<(Vec<StudyRecord>, Vec<PriorsGap>), AccessError> {
        let (mut open, mut gaps) = (Vec::new(), Vec::new());
        for uid in open_uids {
            if let Presence::Open(proof) = self.presence_of(uid, context, Extent::Preview).await? {
                open.extend(self.find_priors(self.outline(proof).await?, &context.user, &mut gaps).await?);
            }
        }
        let is_shared = |uid: &String| open.iter().all(|open| open.priors.contains_key(uid));
        let shared = open.first().into_iter().flat_map(|first| &first.priors).filter(|(uid, _)| is_shared(uid));
        let mut priors: Vec<&StudyRecord> = shared.map(|(_, study)| study).collect();
        priors.sort_by(|a, b| b.description.study_date.cmp(&a.description.study_date));
        Ok((open.iter().map(|open| &open.study).chain(priors).cloned().collect(), gaps))
    }

    async fn find_priors(
        self: &Arc<Self>,
        proof: StudyAccess,
        user: &str,
        gaps: &mut Vec<PriorsGap>,
    ) -> Result<Option<OpenStudy>, AccessError> {
        let found = self.blocking(move |access| Candidates::find(access, &proof)).await?;
        let Some(mut found) = found else { return Ok(None) };
        if found.is_truncated {
            gaps.push(PriorsGap::Truncated);
        }
        if !found.unconfirmed.is_empty() {
            match self.all_records(&identifier(&found.open), user).await {
                Ok(records) => {
                    found.unconfirmed.retain(|copy| lists_copy(records.iter(), &copy.id));
                    found.confirmed.extend(found.unconfirmed.into_iter().map(|copy| copy.study));
                }
                Err(reason) => gaps.push(PriorsGap::CopiesUnverified(reason)),
            }
        }
        let priors = without_contradictions(&found.open, found.confirmed);
        Ok(Some(OpenStudy { study: found.open, priors }))
    }
}

/// Studies that are catalogued under the same patient as the open one.
struct Candidates {
    open: StudyRecord,
    confirmed: Vec<StudyRecord>,
    /// Working copies that count only if the patient's history lists them.
    unconfirmed: Vec<CopyRecord>,
    is_truncated: bool,
}

impl Candidates {
    /// Blocks for the disk.
    fn find(access: &Access, proof: &StudyAccess) -> Result<Option<Self>, AccessError> {
        let open = match proof.copy() {
            None => catalogue::study(access.view(), proof.study_uid())?,
            Some(copy) => Some(copy.study.clone()),
        };
        let Some(open) = open else { return Ok(None) };
        let mut found = Self { open, confirmed: Vec::new(), unconfirmed: Vec::new(), is_truncated: false };
        if is_placeholder_patient_id(&found.open.description.patient_id) {
            return Ok(Some(found));
        }
        match proof.copy() {
            None => found.add_for_own_study(access)?,
            Some(open) => {
                let related = access.federated.related_copies(open).map_or_else(|| copies::all(access.view()), Ok)?;
                let copies = open_copies(access, related, |copy| access.federated.are_one_patients(open, copy))?;
                found.confirmed.extend(copies.into_iter().map(|copy| copy.study));
            }
        }
        Ok(Some(found))
    }

    fn add_for_own_study(&mut self, access: &Access) -> Result<(), AccessError> {
        let (view, federated) = (access.view(), &access.federated);
        let uids = catalogue::studies_of(view, &self.open.patient, PRIORS_MAX + 1)?;
        self.is_truncated = uids.len() > PRIORS_MAX;
        for uid in uids.iter().take(PRIORS_MAX) {
            if *uid == self.open.description.study || !catalogue::declared::is_deleted(view, uid)? {
                self.confirmed.extend(catalogue::study(view, uid)?.filter(|study| study.site == self.open.site));
            }
        }
        if federated.is_known_as(&self.open, &identifier(&self.open)) {
            // Those that contradict the study would be dropped later, and comparing them reads nothing.
            let (own, mut plausible) = (demographics(&self.open), copies::all(view)?);
            plausible.retain(|copy| demographics(&copy.study).disagreements(&own).is_empty());
            // `may_be_own_patients` is also true where this node cannot tell, so it only narrows the choice.
            self.unconfirmed = open_copies(access, plausible, |copy| federated.may_be_own_patients(copy, &self.open))?;
        }
        Ok(())
    }
}

/// The chosen working copies that may be shown, newest first. One with the UID of a local study is left out, because
/// the viewer would open the local study.
fn open_copies(
    access: &Access,
    among: Vec<CopyRecord>,
    is_chosen: impl Fn(&CopyRecord) -> bool,
) -> Result<Vec<CopyRecord>, AccessError> {
    let mut chosen = Vec::new();
    for copy in copies::newest_first(among) {
        let is_shown = is_chosen(&copy) && access.is_open(&copy);
        if is_shown && access.own_study(&copy.study.description.study)?.is_none() {
            chosen.push(copy);
        }
    }
    Ok(chosen)
}

fn identifier(study: &StudyRecord) -> String {
    format!("hospital:{}/{}", study.patient.issuer, study.patient.patient_id)
}

/// Drops the candidates that contradict the open study, and then those that contradict each other: the open study says
/// too little to tell which of them is the other person.
fn without_contradictions(open: &StudyRecord, candidates: Vec<StudyRecord>) -> BTreeMap<String, StudyRecord> {
    let agree = |one: &Demographics, other: &Demographics| one.disagreements(other).is_empty();
    let of_open = demographics(open);
    let plausible: BTreeSet<Demographics> =
        candidates.iter().map(demographics).filter(|candidate| agree(candidate, &of_open)).collect();
    let undisputed: BTreeSet<&Demographics> =
        plausible.iter().filter(|one| plausible.iter().all(|other| agree(one, other))).collect();
    let mut priors = BTreeMap::new();
    for study in candidates {
        if study.description.study != open.description.study && undisputed.contains(&demographics(&study)) {
            priors.entry(study.description.study.clone()).or_insert(study);
        }
    }
    priors
}

fn demographics(study: &StudyRecord) -> Demographics {
    summary::demographics(&study.description)
}
