//! Summaries of the archive for an operator's overview.

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_api::history::HistoryDone;
use tessera_site::catalogue::copies::{self, CopyState};
use tessera_site::catalogue::{self, StudyRecord};
use tessera_site::features::audit::Concerning;

use super::{QueryError, cancellation, listing};
use crate::Archive;
use crate::access::Access;

/// Returns those of the archive's `limit` newest studies that the caller may see.
pub async fn latest_studies(access: &Arc<Access>, limit: usize) -> Result<Vec<StudyRecord>, QueryError> {
    let reader = access.clone();
    let studies: Vec<StudyRecord> = cancellation::run(move |_| {
        let mut uids = catalogue::studies_by_date(reader.view(), "", "99999999", limit)?;
        uids.retain(|(_, uid)| !catalogue::declared::is_deleted(reader.view(), uid).unwrap_or(false));
        let records: Result<Vec<_>, _> = uids.iter().map(|(_, uid)| catalogue::study(reader.view(), uid)).collect();
        Ok(records?.into_iter().flatten().filter(|study| reader.may_see(study)).collect())
    })
    .await?;
    listing::record(access, studies.iter().map(Concerning::filed).collect()).await?;
    Ok(studies)
}

/// Counts the objects in the working copies of a history's studies, by UID. A copy can be older than its original.
/// Blocks for the disk.
pub fn copied_objects(archive: &Archive, history: &HistoryDone) -> Result<BTreeMap<String, u32>, QueryError> {
    let view = archive.catalogue().view();
    let mut objects = BTreeMap::new();
    for study in history.studies.iter().filter(|study| study.copy_here) {
        let copies = copies::of_study(view, &study.study_uid)?;
        let of_site =
            copies.iter().filter(|copy| copy.id.holder.as_str() == study.site && copy.state == CopyState::Complete);
        objects.extend(of_site.map(|copy| copy.study.objects).max().map(|count| (study.study_uid.clone(), count)));
    }
    Ok(objects)
}
