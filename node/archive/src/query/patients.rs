//! Derives the PATIENT level from this site's own studies.

use tessera_site::catalogue::{self, Description, LocalPatient, StudyRecord};

use super::cancellation::Cancellation;
use super::{Query, QueryError, candidates};
use crate::access::Access;

/// A patient of this site, with counts of all of the patient's studies that the caller may see.
pub struct PatientMatch {
    /// That of the newest matching study.
    pub description: Description,
    pub studies: u64,
    pub series: u64,
    pub objects: u64,
}

/// An own study, unless it was deleted in its PACS. No search by patient finds such a one.
fn listed(access: &Access, uid: &str) -> Result<Option<StudyRecord>, QueryError> {
    Ok(if catalogue::declared::is_deleted(access.view(), uid)? { None } else { access.own_study(uid)? })
}

/// Counts a patient's own studies, series and instances. `None` for what a PACS does not count. Blocks for the disk.
pub fn patient_counts(access: &Access, patient: &LocalPatient) -> Result<[Option<u64>; 3], QueryError> {
    let mut counts = [Some(0_u64); 3];
    for uid in candidates::studies_of(access.view(), patient) {
        let Some(study) = listed(access, &uid?)? else { continue };
        for (count, more) in counts.iter_mut().zip([1, study.series, study.objects]) {
            *count = count.filter(|_| more > 0).map(|it| it + u64::from(more));
        }
    }
    Ok(counts)
}

/// Returns a matching study's patient if the study is the patient's first match by UID. Each patient is thus listed
/// once, without a set of those already seen. Studies without a patient ID are different patients'.
pub(super) fn patient_of(
    access: &Access,
    query: &Query,
    study: StudyRecord,
    cancellation: &Cancellation,
) -> Result<Option<PatientMatch>, QueryError> {
    let StudyRecord { description, patient, series, objects, .. } = study;
    let uid = description.study.clone();
    let mut found = PatientMatch { description, studies: 1, series: series.into(), objects: objects.into() };
    if patient.patient_id.is_empty() {
        return Ok(Some(found));
    }
    for other in candidates::studies_of(access.view(), &patient) {
        cancellation.check_waiting()?;
        let other = other?;
        if other == uid {
            continue;
        }
        let Some(study) = listed(access, &other)? else { continue };
        let is_match = query.matches_study(&study);
        if is_match && other < uid {
            return Ok(None);
        }
        found.studies += 1;
        found.series += u64::from(study.series);
        found.objects += u64::from(study.objects);
        if is_match && study.description.study_date > found.description.study_date {
            found.description = study.description;
        }
    }
    Ok(Some(found))
}
