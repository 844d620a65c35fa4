//! Summaries of the archive for an operator's overview.

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_api::history::HistoryDone;
use tessera_site::catalogue::copies::{self, CopyState};
use tessera_site::catalogue::{self, StudyRecord};
use tessera_site::features::audit::Concerning;

use super::attributes::Level;
use super::candidates::Candidates;
use super::{Query, QueryError, cancellation, listing};
use crate::Archive;
use crate::access::Access;

/// Returns the `limit` newest of the archive's studies that the caller may see.
pub async fn latest_studies(access: &Arc<Access>, limit: usize) -> Result<Vec<StudyRecord>, QueryError> {
    let reader = access.clone();
    let studies: Vec<StudyRecord> = cancellation::run(move |cancellation| {
        let (view, mut studies) = (reader.view(), Vec::new());
        let mut candidates = Candidates::new(view, &Query::default(), Level::Study)?;
        while studies.len() < limit
            && let Some(it) = candidates.next(reader.archive(), cancellation)?
        {
            if !catalogue::declared::is_deleted(view, &it.uid)? {
                studies.extend(catalogue::study(view, &it.uid)?.filter(|study| reader.may_see(study)));
            }
        }
        Ok(studies)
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
