//! Answers `priorsOf=UID`: the studies open in the viewer, and the other studies of the same person.
//!
//! A patient ID alone does not name a person, so priors are derived from the open study instead. In doubt a study is
//! left out: the console's history still lists it.

use std::collections::{BTreeMap, BTreeSet};

use tessera_policy::{Demographics, is_placeholder_patient_id};
use tessera_site::catalogue::copies::{self, CopyRecord};
use tessera_site::catalogue::{self, StudyRecord};
use tessera_storage::engine::View;

use super::attributes::{Level, Place, study_item};
use super::query::{Query, RESULTS_MAX};
use super::search::{self, Found};
use crate::http::error::HttpError;
use crate::http::fetching::{self, Cause, Held, Presence};
use crate::http::{Federated, Service, Shared, blocking, whose};

/// A study that is open in the viewer, with its priors by UID.
struct OpenStudy {
    study: StudyRecord,
    priors: BTreeMap<String, StudyRecord>,
}

/// The open studies first, then the priors that all of them share, newest first.
pub async fn search(service: &Shared, query: &Query, cause: &Cause, place: &Place<'_>) -> Result<Found, HttpError> {
    let mut warnings = search::told(query, Level::Study);
    let mut open = Vec::new();
    for uid in &query.priors_of {
        if let Presence::Here(held) = service.presence(uid, cause).await? {
            open.extend(open_study(service, uid, held, &cause.user, &mut warnings).await?);
        }
    }
    let is_shared = |uid: &String| open.iter().all(|open| open.priors.contains_key(uid));
    let shared = open.first().into_iter().flat_map(|first| &first.priors).filter(|(uid, _)| is_shared(uid));
    let mut priors: Vec<&StudyRecord> = shared.map(|(_, study)| study).collect();
    priors.sort_by(|a, b| b.description.study_date.cmp(&a.description.study_date));
    let studies = open.iter().map(|open| &open.study).chain(priors);
    let studies = search::page(studies.filter(|study| search::matches(query, study)).collect(), query, &mut warnings);
    let item = |study| study_item(study, search::holder_of(&service.archive, study), None, place);
    Ok(Found { items: studies.into_iter().map(item).collect(), warnings })
}

async fn open_study(
    service: &Shared,
    uid: &str,
    held: Held,
    user: &str,
    warnings: &mut Vec<String>,
) -> Result<Option<OpenStudy>, HttpError> {
    let (shared, uid) = (service.clone(), uid.to_owned());
    let Some(mut found) = blocking(move || Candidates::find(&shared, &uid, held)).await? else { return Ok(None) };
    if found.is_truncated {
        warnings.push(format!("only {RESULTS_MAX} studies of the patient were searched for priors"));
    }
    if !found.unconfirmed.is_empty() {
        match service.all_records(&identifier(&found.open), user).await {
            Ok(records) => {
                found.unconfirmed.retain(|copy| whose::is_among(records.iter(), &copy.id));
                found.confirmed.extend(found.unconfirmed.into_iter().map(|copy| copy.study));
            }
            Err(why) => warnings.push(format!("working copies are not listed as priors: {why}")),
        }
    }
    let priors = without_contradictions(&found.open, found.confirmed);
    Ok(Some(OpenStudy { study: found.open, priors }))
}

/// Studies that are filed under the same patient as the open one.
struct Candidates {
    open: StudyRecord,
    confirmed: Vec<StudyRecord>,
    /// Working copies that count only if the patient's history lists them.
    unconfirmed: Vec<CopyRecord>,
    is_truncated: bool,
}

impl Candidates {
    /// Blocks for the catalogue.
    fn find(service: &Service, uid: &str, held: Held) -> Result<Option<Self>, HttpError> {
        let (view, federated) = (&**service.archive.engine(), &*service.federated);
        let open = match &held {
            Held::Own => catalogue::study(view, uid)?,
            Held::Copy(copy, _) => Some(copy.study.clone()),
        };
        let Some(open) = open else { return Ok(None) };
        let mut found = Self { open, confirmed: Vec::new(), unconfirmed: Vec::new(), is_truncated: false };
        if is_placeholder_patient_id(&found.open.description.patient_id) {
            return Ok(Some(found));
        }
        match &held {
            Held::Own => found.add_for_own_study(view, federated)?,
            Held::Copy(open, _) => {
                let copies = open_copies(view, federated, |copy| federated.are_one_patients(open, copy))?;
                found.confirmed.extend(copies.into_iter().map(|copy| copy.study));
            }
        }
        Ok(Some(found))
    }

    fn add_for_own_study(&mut self, view: &dyn View, federated: &dyn Federated) -> Result<(), HttpError> {
        let uids = catalogue::studies_of(view, &self.open.patient, RESULTS_MAX + 1)?;
        self.is_truncated = uids.len() > RESULTS_MAX;
        for uid in uids.iter().take(RESULTS_MAX) {
            self.confirmed.extend(catalogue::study(view, uid)?.filter(|study| study.site == self.open.site));
        }
        if federated.is_known_as(&self.open, &identifier(&self.open)) {
            // `may_be_own_patients` is also true where this node cannot tell, so it only narrows the choice.
            self.unconfirmed = open_copies(view, federated, |copy| federated.may_be_own_patients(copy, &self.open))?;
        }
        Ok(())
    }
}

/// The chosen working copies that may be shown, newest first. One with the UID of a local study is left out, because
/// the viewer would open the local study.
fn open_copies(
    view: &dyn View,
    federated: &dyn Federated,
    is_chosen: impl Fn(&CopyRecord) -> bool,
) -> Result<Vec<CopyRecord>, HttpError> {
    let mut chosen = Vec::new();
    for copy in copies::newest_first(copies::all(view)?) {
        let is_shown = is_chosen(&copy) && fetching::is_open(federated, &copy);
        if is_shown && catalogue::study(view, &copy.study.description.study)?.is_none() {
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
    let description = &study.description;
    Demographics::read(&description.patient_name, &description.sex, &description.birth_date)
}
