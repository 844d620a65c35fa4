//! Summaries of the archive for an operator's overview. Both functions block for the disk.

use std::collections::BTreeMap;

use tessera_site::catalogue::{self, StudyRecord, copies};

use super::QueryError;
use crate::archive::Archive;
use crate::control::wire::HistoryDone;

/// Returns this site's own `limit` newest studies by study date.
pub fn latest_studies(archive: &Archive, limit: usize) -> Result<Vec<StudyRecord>, QueryError> {
    let view = archive.catalogue().view();
    let uids = catalogue::studies_by_date(view, "", "99999999", limit)?;
    let records: Result<Vec<_>, _> = uids.iter().map(|(_, uid)| catalogue::study(view, uid)).collect();
    Ok(records?.into_iter().flatten().collect())
}

/// Counts the objects in the working copies of a history's studies, by UID. A copy can be older than its original.
pub fn copied_objects(archive: &Archive, history: &HistoryDone) -> Result<BTreeMap<String, u32>, QueryError> {
    let view = archive.catalogue().view();
    let mut objects = BTreeMap::new();
    for study in history.studies.iter().filter(|study| study.copy_here) {
        let copies = copies::of_study(view, &study.study_uid)?;
        let of_site = copies.iter().filter(|copy| copy.id.holder.as_str() == study.site);
        objects.extend(of_site.map(|copy| copy.study.objects).max().map(|count| (study.study_uid.clone(), count)));
    }
    Ok(objects)
}
