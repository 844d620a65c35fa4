//! Which study a film's session opens, and which of its objects.

use std::collections::BTreeSet;
use std::convert::Infallible;

use tessera_consensus::UnixMillis;

use super::{FilmError, Portal, Visit};
use crate::catalogue::{ObjectRecord, StudyRecord};
use crate::features::patients::Particulars;
use crate::features::reports::{Standing, standings};
use crate::ports::ReportFacts;
use crate::{Result, message};

/// Leaves out the reports that are preliminary, replaced or unreadable. For a final report, `predecessors` returns the
/// SOP Instance UIDs of those that it replaces; for any other, `None`.
pub fn without_drafts(
    mut objects: Vec<ObjectRecord>,
    predecessors: impl Fn(&ObjectRecord) -> Option<Vec<String>>,
) -> Vec<ObjectRecord> {
    let facts = |predecessors| ReportFacts { is_doctors: true, is_final: true, predecessors, issued: String::new() };
    let Ok(all) = standings(&objects, |it| Ok::<_, Infallible>(predecessors(it).map(facts)));
    let others = all.into_iter().filter(|(_, standing)| *standing != Standing::Current);
    let others = BTreeSet::from_iter(others.map(|(it, _)| it.description.sop_instance.clone()));
    objects.retain(|it| !others.contains(&it.description.sop_instance));
    objects
}

impl Portal {
    /// The legal name of the hospital that issued the link.
    pub fn hospital(&self, visit: &Visit) -> String {
        self.links.hospital(&visit.link)
    }

    pub fn study(&self, visit: &Visit) -> Result<StudyRecord> {
        Ok(self.links.study(&visit.link.subject)?.ok_or(FilmError::NoSession)?)
    }

    /// The sex and age of the film's patient. It may block.
    pub fn particulars(&self, visit: &Visit) -> Result<Particulars> {
        self.links.validity.identities.particulars(&self.study(visit)?)
    }

    /// Audits a download before it begins, and returns the time for its sharing mark. An error must refuse it.
    pub async fn record_download(&self, visit: &Visit, objects: usize) -> Result<UnixMillis> {
        // An expert must not use up the allowance with which the patient signs in to revoke the link.
        self.admit_costly(visit.sharing_id())?;
        let detail = message!("cloud film download: {objects} objects");
        self.links.audit.log_export(&visit.caller(), &visit.link.subject.concerning(), detail).await?;
        Ok(UnixMillis(self.links.now_ms()))
    }
}
