//! Adds to a history what the ledger does not describe, and this site may show: its own concealed studies, and working
//! copies that their holders offered directly.

use tessera_federation::RecordId;
use tessera_federation::wire::v1::ObjectStatus;
use tessera_policy::VisibilityClass;

use super::{History, HistoryEntry, Person};
use crate::catalogue::StudyRecord;
use crate::catalogue::copies::{self, CopyId};
use crate::features::registration::shown;
use crate::features::sensitivity::Class;
use crate::{Caller, Result};

/// Describes the entry of `record` if there is one, and otherwise adds one.
fn describe(entries: &mut Vec<HistoryEntry>, study: &StudyRecord, record: RecordId, is_own: bool) -> Result<()> {
    let (site, shown) = (study.site.parse()?, shown(study, study.series, study.objects, ObjectStatus::Verified)?);
    let has_uid = |entry: &HistoryEntry| entry.study.as_ref().is_some_and(|it| it.study_uid == shown.study_uid);
    match entries.iter_mut().find(|entry| entry.site == site && (entry.record == record || has_uid(entry))) {
        Some(entry) => entry.study = entry.study.take().or(Some(shown)),
        None => entries.push(HistoryEntry {
            site,
            record,
            revision: 0,
            is_certified: false,
            is_own,
            study: Some(shown),
            assessed: None,
            class: Class::default(),
            reached_by: None,
            has_copy: false,
            incomplete_copy: None,
            collides: false,
            description: None,
        }),
    }
    Ok(())
}

impl History {
    pub(super) fn unregistered_copies(&self, person: &Person) -> Result<Vec<CopyId>> {
        let lists = person.identifiers.iter().map(|identifier| self.copies.origins.unregistered_of(identifier));
        Ok(lists.collect::<Result<Vec<_>>>()?.concat())
    }

    pub(super) fn add_concealed(
        &self,
        caller: &Caller,
        person: &Person,
        unregistered: &[CopyId],
        entries: &mut Vec<HistoryEntry>,
    ) -> Result<()> {
        for study in self.identities.studies_under(&person.identifiers)?.iter().filter(|it| caller.may_see(&it.site)) {
            let uid = &study.description.study;
            if self.classifier.visibility(study)?.max(self.classifier.published(uid)?) != VisibilityClass::Open {
                let known = self.registrations.get(uid)?.map(|known| known.record);
                let record = known.unwrap_or_else(|| self.registrations.local_record_id(uid.as_bytes()).0);
                describe(entries, study, record, true)?;
            }
        }
        let restricted = entries.iter().filter(|entry| entry.study.is_none());
        let restricted =
            restricted.map(|it| CopyId { holder: it.site.clone(), record: it.record, revision: it.revision });
        for id in restricted.chain(unregistered.iter().cloned()).collect::<Vec<_>>() {
            if let Some(copy) = copies::copy(self.catalogue.view(), &id)?
                && matches!(self.copies.why_preview_closed_to(caller, &copy, None), Ok(None))
            {
                describe(entries, &copy.study, id.record, false)?;
            }
        }
        Ok(())
    }
}
