//! Adds to a history what the ledger does not describe, and this site may show: its own concealed or unregistered
//! studies, and working copies that their holders offered directly.

use tessera_federation::RecordId;
use tessera_federation::wire::v1::ObjectStatus;
use tessera_policy::{ReleaseState, VisibilityClass};

use super::{History, HistoryEntry};
use crate::catalogue::copies::{self, CopyId};
use crate::catalogue::{Phase, StudyRecord};
use crate::features::classification::Class;
use crate::features::persons::{Gap, Person};
use crate::features::registration::shown;
use crate::{Caller, Result};

/// A working core certifies several times within this.
const CUT_OFF_MS: u64 = 15_000;

pub(super) fn is_cut_off(freshness_ms: Option<u64>) -> bool {
    freshness_ms.is_none_or(|age_ms| age_ms > CUT_OFF_MS)
}

pub(super) fn lacks_keys(gaps: &[Gap]) -> bool {
    gaps.iter().any(|gap| matches!(gap, Gap::Identifier { .. }))
}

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
    /// Whether the replica may lack what other sites have registered lately.
    pub(crate) fn is_cut_off(&self) -> bool {
        is_cut_off(self.clock.freshness_ms())
    }

    pub(super) fn unregistered_copies(&self, person: &Person) -> Result<Vec<CopyId>> {
        let lists = person.identifiers.iter().map(|identifier| self.copies.origins.unregistered_of(identifier));
        Ok(lists.collect::<Result<Vec<_>>>()?.concat())
    }

    fn own_record(&self, uid: &str) -> Result<RecordId> {
        let known = self.registrations.get(uid)?.map(|known| known.record);
        Ok(known.unwrap_or_else(|| self.registrations.local_record_id(uid.as_bytes()).0))
    }

    /// Adds own studies whose registration waits for the core, or whose records cannot be found without it.
    pub(super) fn add_unindexed(
        &self,
        caller: &Caller,
        person: &Person,
        own: &[StudyRecord],
        entries: &mut Vec<HistoryEntry>,
    ) -> Result<()> {
        // Strangers share a placeholder, so the ledger lists nothing under one either.
        let identifiers = Vec::from_iter(person.identifiers.iter().filter(|it| it.defect().is_none()).cloned());
        let identified;
        let own = if identifiers.len() == person.identifiers.len() {
            own
        } else {
            identified = self.identities.studies_in_history(&identifiers)?;
            identified.as_slice()
        };
        let (is_cut_off, lacks_keys) = (is_cut_off(self.clock.freshness_ms()), lacks_keys(&person.gaps));
        for study in own.iter().filter(|it| caller.may_see(&it.site)) {
            let (uid, listed) = (&study.description.study, entries.len());
            let is_due = is_cut_off || !matches!(study.phase, Phase::Receiving { .. });
            if (lacks_keys || (is_due && self.registrations.is_awaited(uid)?))
                && !self.registrations.is_withdrawn(uid)?
            {
                describe(entries, study, self.own_record(uid)?, true)?;
            }
            if let Some(added) = entries.get_mut(listed).and_then(|entry| entry.study.as_mut())
                && self.identities.is_under_review(study)?
            {
                added.state = ReleaseState::Complete;
            }
        }
        Ok(())
    }

    pub(super) fn add_concealed(
        &self,
        caller: &Caller,
        own: &[StudyRecord],
        unregistered: &[CopyId],
        entries: &mut Vec<HistoryEntry>,
    ) -> Result<()> {
        for study in own.iter().filter(|it| caller.may_see(&it.site)) {
            let uid = &study.description.study;
            if self.classifier.visibility(study)?.max(self.classifier.published(uid)?) != VisibilityClass::Open {
                describe(entries, study, self.own_record(uid)?, true)?;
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
