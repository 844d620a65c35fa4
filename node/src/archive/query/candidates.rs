//! Selects the studies that may match a query, using the catalogue's indexes and never an unbounded scan.
//!
//! A study UID, an instance UID or a patient ID leads directly to its studies. Any other query reads the index by date,
//! up to [`CANDIDATES_MAX`] studies.

use std::collections::BTreeSet;

use tessera_site::catalogue::copies::{self, CopyRecord, CopyState};
use tessera_site::catalogue::{self, LocalPatient};
use tessera_storage::engine::View;

use super::attributes::{ISSUER_OF_PATIENT_ID, Level, PATIENT_ID, SOP_INSTANCE_UID, STUDY_DATE, STUDY_INSTANCE_UID};
use super::{Query, QueryError, Warning};

/// The most studies that one search reads.
pub(super) const CANDIDATES_MAX: usize = 20_000;
/// The most issuers that are tried for a patient ID without an issuer.
pub(super) const ISSUERS_MAX: usize = 256;

/// A study that may match.
pub(super) struct Candidate {
    date: String,
    pub uid: String,
    /// `None` for one of this site's own studies.
    pub copy: Option<CopyRecord>,
}

impl Candidate {
    fn own((date, uid): (String, String)) -> Self {
        Self { date, uid, copy: None }
    }

    pub fn copy(copy: CopyRecord) -> Self {
        let d = &copy.study.description;
        Self { date: d.study_date.clone(), uid: d.study.clone(), copy: Some(copy) }
    }

    /// Orders like the index by date, and the copies of one study by the time of their fetch.
    pub fn sort_key(&self) -> (&str, &str, u64) {
        (&self.date, &self.uid, self.copy.as_ref().map_or(0, CopyRecord::fetched_ms))
    }
}

/// Returns the own studies that may match, with a warning if there may be more. `wanted` is the number that suffices
/// if every candidate matches.
pub(super) fn own_studies(
    view: &dyn View,
    query: &Query,
    level: Level,
    wanted: usize,
) -> Result<(Vec<Candidate>, Option<Warning>), QueryError> {
    if let Some(uids) = query.listed_values(STUDY_INSTANCE_UID) {
        return Ok((by_uid(view, uids)?, None));
    }
    if let Some(instances) = query.listed_values(SOP_INSTANCE_UID).filter(|_| level == Level::Instance) {
        let mut uids = BTreeSet::new();
        for instance in instances {
            uids.extend(catalogue::object(view, instance)?.map(|object| object.description.study));
        }
        return Ok((by_uid(view, &uids)?, None));
    }
    if let Some(patient_id) = query.exact(PATIENT_ID) {
        let (uids, truncated) = studies_of_patient_id(view, patient_id, query.exact(ISSUER_OF_PATIENT_ID))?;
        return Ok((by_uid(view, &uids)?, truncated.then_some(Warning::PatientTruncated)));
    }
    // Without other conditions every candidate matches, so there is no need to read beyond the page.
    let only_dates = query.conditions().iter().all(|condition| condition.tag == STUDY_DATE);
    let bound = if only_dates { wanted.min(CANDIDATES_MAX) } else { CANDIDATES_MAX };
    let (from, to) = query.dates().map_or(("", "99999999"), |range| (&*range.from, &*range.to));
    let found = catalogue::studies_by_date(view, from, to, bound)?;
    let truncated = (found.len() == CANDIDATES_MAX).then_some(Warning::RangeTruncated);
    Ok((found.into_iter().map(Candidate::own).collect(), truncated))
}

/// Returns those of `uids` that are own studies.
fn by_uid(view: &dyn View, uids: &BTreeSet<String>) -> Result<Vec<Candidate>, QueryError> {
    let mut candidates = Vec::new();
    for uid in uids {
        let study = catalogue::study(view, uid)?;
        candidates.extend(study.map(|study| Candidate::own((study.description.study_date, uid.clone()))));
    }
    Ok(candidates)
}

/// Returns the studies with a patient ID, under one issuer or any, and whether there may be more.
fn studies_of_patient_id(
    view: &dyn View,
    patient_id: &str,
    issuer: Option<&str>,
) -> Result<(BTreeSet<String>, bool), QueryError> {
    let mut issuers = match issuer {
        Some(issuer) => vec![issuer.to_owned()],
        None => catalogue::issuers(view, ISSUERS_MAX + 1)?,
    };
    let mut truncated = issuers.len() > ISSUERS_MAX;
    issuers.truncate(ISSUERS_MAX);
    let mut uids = BTreeSet::new();
    for issuer in issuers {
        let patient = LocalPatient::of(&issuer, patient_id);
        uids.extend(catalogue::studies_of(view, &patient, CANDIDATES_MAX + 1)?);
    }
    while uids.len() > CANDIDATES_MAX {
        truncated = true;
        uids.pop_last();
    }
    Ok((uids, truncated))
}

/// Returns the complete copies that match and do not share an own study's UID. The caller checks whether they may be
/// shown, which costs more. A patient ID without an issuer is local: at another site it is another person's.
pub(super) fn matching_copies(view: &dyn View, query: &Query) -> Result<Vec<Candidate>, QueryError> {
    if query.exact(PATIENT_ID).is_some() && query.exact(ISSUER_OF_PATIENT_ID).is_none() {
        return Ok(Vec::new());
    }
    let all = match query.listed_values(STUDY_INSTANCE_UID) {
        Some(uids) => {
            let copies: Result<Vec<_>, _> = uids.iter().map(|uid| copies::of_study(view, uid)).collect();
            copies?.into_iter().flatten().collect()
        }
        None => copies::all(view)?,
    };
    let mut matching = Vec::new();
    for copy in all {
        let may_match = copy.state == CopyState::Complete && query.matches_study(&copy.study);
        if may_match && catalogue::study(view, &copy.study.description.study)?.is_none() {
            matching.push(Candidate::copy(copy));
        }
    }
    Ok(matching)
}

#[cfg(test)]
mod tests {
    use tessera_storage::MemoryEngine;
    use tessera_storage::engine::{Batch, Engine};

    use super::*;

    #[test]
    fn a_search_reads_no_more_candidates_than_its_bound() {
        let engine = MemoryEngine::open(&[catalogue::CATALOGUE]).expect("an engine");
        let mut batch = Batch::new();
        for number in 0..CANDIDATES_MAX + 5 {
            let key = format!("d20260101\0{number}");
            batch.put(catalogue::CATALOGUE, key.into_bytes(), []);
        }
        engine.submit(batch).expect("submitted");
        let query = Query::default();
        let table = [(3, 3, false), (usize::MAX, CANDIDATES_MAX, true)];
        for (wanted, expected, truncated) in table {
            let (found, warning) = own_studies(&engine, &query, Level::Study, wanted).expect("candidates");
            assert_eq!((found.len(), warning.is_some()), (expected, truncated), "{wanted}");
        }
    }
}
