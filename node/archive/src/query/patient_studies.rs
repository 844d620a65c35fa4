//! Lists a patient's studies at all sites, merging the catalogue with the patient's history from the ledger.
//!
//! A study appears once, however many sites hold it: as local if the original or an open copy is here, and otherwise
//! as remote. If the history cannot be looked up, the local studies are still listed, with a warning.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tessera_api::history::{HistoryDone, HistoryStudy};
use tessera_api::sensitivity::Visibility;
use tessera_policy::IdentifierKind;
use tessera_site::catalogue::copies::{CopyRecord, OfPatient, Shown};
use tessera_site::catalogue::{self, Description, LocalPatient, StudyRecord};
use tessera_site::internal::is_held_notice;

use super::attributes::{ISSUER_OF_PATIENT_ID, Level, PATIENT_ID, STUDY_DATE, STUDY_INSTANCE_UID, TagNumber};
use super::cancellation::{self, Cancellation};
use super::search::has_report;
use super::{
    Coverage, Found, LocalStudy, Matches, Query, QueryError, RemoteStudy, StudyMatch, Warning, candidates, paging,
};
use crate::access::Access;

/// The study-level attributes that are known for a remote study, besides its modalities.
const KNOWN_REMOTELY: [TagNumber; 4] = [STUDY_INSTANCE_UID, STUDY_DATE, PATIENT_ID, ISSUER_OF_PATIENT_ID];

/// The patient that a query names by an exact ID and issuer.
pub(super) struct QueriedPatient {
    patient_id: String,
    issuer: String,
}

impl QueriedPatient {
    pub fn of(query: &Query) -> Option<Self> {
        let (patient_id, issuer) = (query.exact(PATIENT_ID)?, query.exact(ISSUER_OF_PATIENT_ID)?);
        Some(Self { patient_id: patient_id.to_owned(), issuer: issuer.to_owned() })
    }

    /// Formats the identifier as commands take it: `resident:..`, `insurance:REGION/..` or `hospital:ISSUER/..`.
    pub fn command_form(&self) -> String {
        let kind = |text: &str| text.parse::<IdentifierKind>().ok();
        match self.issuer.split_once(':') {
            None if kind(&self.issuer).is_some_and(IdentifierKind::is_person_wide) => {
                format!("{}:{}", self.issuer, self.patient_id)
            }
            Some((name, issuer)) if kind(name).is_some() => format!("{name}:{issuer}/{}", self.patient_id),
            _ => format!("hospital:{}/{}", self.issuer, self.patient_id),
        }
    }
}

/// A study of the list. An own study is read again when its turn comes, because a patient ID can have any number.
enum Listed {
    Own { date: String, uid: String, patient: LocalPatient },
    Other(Box<StudyMatch>),
}

impl Listed {
    fn date(&self) -> &str {
        match self {
            Self::Own { date, .. } => date,
            Self::Other(study) => match &**study {
                StudyMatch::Local(study) => &study.description.study_date,
                StudyMatch::Remote(study) => &study.description.study_date,
            },
        }
    }

    /// `None` if the study has been moved to another patient meanwhile. Blocks for the disk.
    fn read(self, access: &Access) -> Result<Option<StudyMatch>, QueryError> {
        match self {
            Self::Own { uid, patient, .. } => {
                let study = catalogue::study(access.view(), &uid)?.filter(|study| study.patient == patient);
                Ok(study.map(|study| StudyMatch::Local(LocalStudy::new(access, study))))
            }
            Self::Other(study) => Ok(Some(*study)),
        }
    }
}

/// What the list has for one study UID.
enum Entry {
    Match(Listed),
    NoMatch,
    /// A remote study, on which one of the conditions cannot be checked.
    Unmatchable,
    /// A remote study that may have a report, such as one in its holder's PACS.
    Unassessed,
}

/// Returns the page that the query asks for.
pub(super) async fn page(
    access: &Arc<Access>,
    query: Query,
    patient: QueriedPatient,
    user: &str,
) -> Result<(Found<StudyMatch>, Coverage), QueryError> {
    let (Found { matches, mut warnings }, coverage) = list(access, query.clone(), patient, user).await?;
    let (access, page) = (access.clone(), paging::page(matches, &query, &mut warnings));
    let read = move |_: &Cancellation| page.into_iter().filter_map(|it| it.read(&access).transpose()).collect();
    Ok((Found { matches: cancellation::run(read).await?, warnings }, coverage))
}

pub(super) async fn stream(
    access: &Arc<Access>,
    query: Query,
    patient: QueriedPatient,
    user: &str,
) -> Result<Matches<StudyMatch>, QueryError> {
    let (Found { matches, warnings }, _) = list(access, query, patient, user).await?;
    let (access, mut listed) = (access.clone(), matches.into_iter());
    Ok(Matches::new(warnings, move |_| listed.next().map(|it| it.read(&access).map(Vec::from_iter)).transpose()))
}

/// Only the lookup is made in a clinician's name, so a program sees nothing of the working copies.
async fn look_up(access: &Access, query: &Query, patient: String, user: &str) -> Result<HistoryDone, String> {
    let clinician = match &query.for_clinician {
        Some(name) => access.of_clinician(&patient, name).await?,
        None => None,
    };
    let mut history = clinician.as_deref().unwrap_or(access).history_with_timeout(patient, user.to_owned()).await?;
    if query.omits_concealed || clinician.is_some() {
        // A hidden study is listed only because of its copy, and has no ledger record to give it a visibility.
        history.studies.retain(|study| study.visibility == Visibility::Open && (study.certified || !study.copy_here));
    }
    // C-FIND has no warnings: it would report this as a failure, after which some devices discard every match.
    if query.omits_concealed
        && let Some(held) = history.coded_missing.iter().find(|line| is_held_notice(line))
    {
        history.missing.retain(|text| text != held.as_str());
    }
    Ok(history)
}

async fn list(
    access: &Arc<Access>,
    query: Query,
    patient: QueriedPatient,
    user: &str,
) -> Result<(Found<Listed>, Coverage), QueryError> {
    let identifier = query.history_of.clone().unwrap_or_else(|| patient.command_form());
    let (history, failure) = match look_up(access, &query, identifier, user).await {
        Ok(history) => (history, None),
        Err(reason) => (HistoryDone::default(), Some(Warning::HistoryFailed(reason))),
    };
    let (access, HistoryDone { studies, as_of, missing, .. }) = (access.clone(), history);
    let merge = move |cancellation: &Cancellation| {
        Merge { access: &access, query: &query, patient: &patient }.run(&studies, cancellation)
    };
    let mut found = cancellation::run(merge).await?;
    found.warnings.extend(failure.into_iter().chain(missing.into_iter().map(Warning::HistoryIncomplete)));
    Ok((found, Coverage::Federation { as_of }))
}

struct Merge<'a> {
    access: &'a Access,
    query: &'a Query,
    patient: &'a QueriedPatient,
}

impl Merge<'_> {
    /// Merges the studies under the patient's local ID with those of the history. Blocks for the disk.
    fn run(&self, history: &[HistoryStudy], cancellation: &Cancellation) -> Result<Found<Listed>, QueryError> {
        let by_uid = by_uid(history);
        let patient = LocalPatient::of(&self.patient.issuer, &self.patient.patient_id);
        let locals = candidates::studies_of(self.access.view(), &patient).collect::<Result<Vec<_>, _>>()?;
        let mut warnings = self.query.warnings(Level::Study);
        warnings.extend(self.access.moving_sites().map(Warning::HistoryIncomplete));
        let is_hidden = |uid: &&String| {
            let is_visible = |own: Option<StudyRecord>| own.is_some_and(|own| self.access.may_see(&own));
            self.access.is_restricted() && !catalogue::study(self.access.view(), uid).is_ok_and(is_visible)
        };
        let locals: BTreeSet<&str> = locals.iter().filter(|uid| !is_hidden(uid)).map(String::as_str).collect();
        let uids: BTreeSet<&str> = by_uid.keys().chain(&locals).copied().collect();
        let (mut matches, mut unmatchable, mut unassessed) = (Vec::new(), 0, 0);
        let (mut linked, mut colliding) = (Vec::new(), Vec::new());
        for uid in uids {
            cancellation.check_waiting()?;
            let (records, is_local) = (by_uid.get(uid).map(Vec::as_slice).unwrap_or_default(), locals.contains(uid));
            match self.entry(uid, is_local, records)? {
                Entry::Match(study) => {
                    // A study under the local patient ID is the patient's regardless of any link.
                    linked.extend(link_warning(uid, records).filter(|_| !is_local));
                    if let Listed::Other(other) = &study
                        && matches!(**other, StudyMatch::Remote(RemoteStudy { collides: true, .. }))
                    {
                        colliding.push(Warning::Collision { study: uid.to_owned() });
                    }
                    matches.push(study);
                }
                Entry::NoMatch => {}
                Entry::Unmatchable => unmatchable += 1,
                Entry::Unassessed => unassessed += 1,
            }
        }
        warnings.extend((unmatchable > 0).then_some(Warning::RemoteUnmatched(unmatchable)));
        warnings.extend((unassessed > 0).then_some(Warning::ReportsUnknown(unassessed)));
        warnings.extend(linked.into_iter().chain(colliding));
        // The sort is stable, so studies of one date stay in UID order.
        matches.sort_by(|a, b| b.date().cmp(a.date()));
        Ok(Found { matches, warnings })
    }

    fn entry(&self, uid: &str, is_local: bool, records: &[&HistoryStudy]) -> Result<Entry, QueryError> {
        let found = self.access.study_of_patient(uid, is_local, records)?;
        if self.query.only_with_reports && !self.has_report(&found, records)? {
            let is_unassessed = found.shown.is_none() && records.iter().all(|record| record.assessment.is_none());
            let may_match = is_unassessed && matches!(self.remote(records, found.collides), Entry::Match(_));
            return Ok(if may_match { Entry::Unassessed } else { Entry::NoMatch });
        }
        let listed = match found.shown {
            Some(Shown::Own(_)) if catalogue::declared::is_deleted(self.access.view(), uid)? => {
                return Ok(Entry::NoMatch);
            }
            Some(Shown::Own(own)) if self.matches_local(&own) => {
                Listed::Own { date: own.description.study_date, uid: uid.to_owned(), patient: own.patient }
            }
            Some(Shown::Copy(copy)) if !found.collides && self.matches_local(&copy.study) => {
                Listed::Other(Box::new(StudyMatch::Local(self.copy(*copy, records))))
            }
            Some(_) if !found.collides => return Ok(Entry::NoMatch),
            _ => return Ok(self.remote(records, found.collides)),
        };
        Ok(Entry::Match(listed))
    }

    fn has_report(&self, found: &OfPatient, records: &[&HistoryStudy]) -> Result<bool, QueryError> {
        let is_listed = records.iter().any(|record| record.assessment.as_ref().is_some_and(|it| it.has_report));
        match &found.shown {
            Some(Shown::Own(own)) => has_report(self.access, own, None),
            Some(Shown::Copy(copy)) if !is_listed => has_report(self.access, &copy.study, Some(&copy.id)),
            _ => Ok(is_listed),
        }
    }

    fn matches_local(&self, study: &StudyRecord) -> bool {
        self.query.matches_except_patient(&study.description, Level::Study)
            && self.query.matches_modalities(study.modalities.iter())
    }

    /// Lists a working copy under the patient ID of the query, not the holder's.
    fn copy(&self, copy: CopyRecord, records: &[&HistoryStudy]) -> LocalStudy {
        let holder = records.iter().find(|record| record.site == copy.id.holder.as_str());
        let mut study = LocalStudy::new(self.access, copy.study);
        study.holder = holder.map_or(copy.id.holder.as_str(), |record| &record.site_name).to_owned();
        study.description.patient_id.clone_from(&self.patient.patient_id);
        study.description.issuer.clone_from(&self.patient.issuer);
        study
    }

    fn remote(&self, records: &[&HistoryStudy], collides: bool) -> Entry {
        let (Some(first), Some(newest)) = (records.first(), records.iter().max_by_key(|record| record.revision)) else {
            return Entry::Unmatchable;
        };
        let known = self.describe(first);
        let (checkable, unknown): (Vec<_>, Vec<_>) =
            self.query.conditions_at(Level::Study).partition(|(condition, _)| KNOWN_REMOTELY.contains(&condition.tag));
        let is_match = checkable.iter().all(|(condition, attribute)| condition.rule.matches(&attribute.text(&known)))
            && self.query.matches_modalities(records.iter().flat_map(|record| &record.modalities));
        // A study that fails a checkable condition is excluded, whatever the other conditions would say.
        if !is_match {
            return Entry::NoMatch;
        }
        if !unknown.is_empty() {
            return Entry::Unmatchable;
        }
        Entry::Match(Listed::Other(Box::new(StudyMatch::Remote(RemoteStudy {
            description: self.describe(newest),
            modalities: newest.modalities.clone(),
            body_region: newest.body_region.clone(),
            objects: newest.objects,
            holders: records.iter().map(|record| record.site_name.clone()).collect(),
            collides,
            is_unavailable: records.iter().all(|record| record.unavailable),
        }))))
    }

    fn describe(&self, record: &HistoryStudy) -> Description {
        Description {
            study: record.study_uid.clone(),
            study_date: record.study_date.clone(),
            study_description: match () {
                () if record.identity_in_doubt => "身份待核实 IDENTITY UNDER REVIEW",
                () if record.incomplete => "图像不完整 INCOMPLETE",
                () => "",
            }
            .into(),
            patient_id: self.patient.patient_id.clone(),
            issuer: self.patient.issuer.clone(),
            ..Default::default()
        }
    }
}

/// Warns if every record of a study was reached through a link.
fn link_warning(uid: &str, records: &[&HistoryStudy]) -> Option<Warning> {
    let links: Option<Vec<String>> = records.iter().map(|record| record.by_link(&record.under)).collect();
    Some(Warning::Linked { study: uid.to_owned(), link: links?.into_iter().next()? })
}

/// Groups records by study. A study has one record for each site that holds it.
fn by_uid(studies: &[HistoryStudy]) -> BTreeMap<&str, Vec<&HistoryStudy>> {
    let mut by_uid: BTreeMap<&str, Vec<&HistoryStudy>> = BTreeMap::new();
    for study in studies {
        by_uid.entry(&study.study_uid).or_default().push(study);
    }
    by_uid
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn issuers_may_name_a_kind() {
        let table = [
            ("110105194912310021", "resident", "resident:110105194912310021"),
            ("E1234", "passport", "passport:E1234"),
            ("42", "HOSP-A", "hospital:HOSP-A/42"),
            ("887766", "insurance:510100", "insurance:510100/887766"),
            ("42", "hospital:HOSP-A", "hospital:HOSP-A/42"),
            ("42", "hospital", "hospital:hospital/42"),
            ("42", "urn:oid:1.2", "hospital:urn:oid:1.2/42"),
        ];
        for (patient_id, issuer, expected) in table {
            let patient = QueriedPatient { patient_id: patient_id.into(), issuer: issuer.into() };
            assert_eq!(patient.command_form(), expected);
        }
    }
}
