//! Finds the ledger records of a study that this node wrote after its backup, under any of the patient's identifiers.

use std::collections::BTreeSet;

use tessera_consensus::Lane;
use tessera_federation::history::{self, FoundStudy, History};
use tessera_policy::{Identifier, Resolution};
use tessera_storage::engine::Batch;

use super::erasure::erasure_draft;
use super::registrations::WITHDRAWALS;
use super::{Registrar, Registration, RegistrationError};
use crate::Result;
use crate::catalogue::{Description, StudyRecord};
use crate::patient_keys::{Caching, Priority};
use crate::store::journal::wire::Kind;

fn is_of(found: &FoundStudy, study: &StudyRecord) -> bool {
    found.details.site.as_str() == study.site
        && found.details.shown.as_ref().is_some_and(|it| it.study_uid.as_str() == study.description.study)
}

impl Registrar {
    async fn histories(
        &self,
        uid: &str,
        resolution: &Resolution,
        priority: Priority,
    ) -> Result<Vec<(Identifier, History)>> {
        let mut identifiers = BTreeSet::from_iter(self.identities.former_identifiers(&resolution.local)?);
        identifiers.extend(resolution.linked.iter().chain([&resolution.local]).cloned());
        identifiers.extend(self.registrations.withdrawals(uid)?.earlier.into_iter().map(|(identifier, _)| identifier));
        let mut all = Vec::new();
        for identifier in identifiers {
            let keys = self.keys.for_reading_as(&identifier, Caching::Store, priority).await?;
            all.push((identifier, history::look_up(self.ledger.replica(), &keys)?));
        }
        Ok(all)
    }

    /// Takes up the current record of a study that seems unregistered, so that it gets no second one. Returns whether
    /// there was one; the next round then continues or withdraws it.
    pub(super) async fn adopt_lost_record(
        &self,
        study: &StudyRecord,
        resolution: &Resolution,
        priority: Priority,
    ) -> Result<bool> {
        let uid = &study.description.study;
        if self.store.restored().is_none() || self.registrations.get(uid)?.is_some() {
            return Ok(false);
        }
        let (histories, mut batch) = (self.histories(uid, resolution, priority).await?, Batch::new());
        let mut withdrawals = self.registrations.withdrawals(uid)?;
        // The machine may have been lost before it saw the correction's withdrawal certified.
        let is_corrected = self.store.restriction::<Description>(Kind::Patient, uid.as_bytes())?.is_some();
        for (identifier, history) in histories {
            let is_new = |it: &FoundStudy| {
                is_of(it, study) && withdrawals.earlier.iter().all(|(_, record)| *record != it.details.record)
            };
            if let Some(FoundStudy { details, place, .. }) = history.current().into_iter().find(|it| is_new(it)) {
                let (site, patient, record, revision) =
                    (details.site.clone(), study.patient.clone(), details.record, details.revision);
                self.registrations.put(
                    &mut batch,
                    &Registration { study: uid.clone(), site, patient, identifier, record, revision, tag: place.tag },
                );
                return self.store.submit(batch).map(|_| true);
            }
            // A record that was withdrawn only to be replaced must not be continued.
            for record in
                BTreeSet::from_iter(history.studies.iter().filter(|it| is_new(it)).map(|it| it.details.record))
            {
                if is_corrected || self.is_replaced(record)? {
                    withdrawals.earlier.push((identifier.clone(), record));
                    WITHDRAWALS.write(&self.store, uid, &withdrawals)?;
                }
            }
        }
        Ok(false)
    }

    /// Erases the records of an erased study that no local registration names.
    pub(super) async fn erase_lost_records(&self, study: &StudyRecord, resolution: &Resolution) -> Result<()> {
        let uid = &study.description.study;
        if self.store.restored().is_none() || !self.registrations.has_erasure_decision(uid)? {
            return Ok(());
        }
        let (known, mut drafts) = (self.registrations.get(uid)?.map(|it| it.record), Vec::new());
        for (_, history) in self.histories(uid, resolution, Priority::Live).await? {
            let lost = history.studies.iter().filter(|it| is_of(it, study) && Some(it.details.record) != known);
            for (site, record) in BTreeSet::from_iter(lost.map(|it| (&it.details.site, it.details.record))) {
                for tag in history
                    .records_of(site, record)
                    .map_err(|it| RegistrationError::RecordsUnreadable(it.cause.clone()))?
                {
                    drafts.extend(self.ledger.foreign(&tag)?.is_none().then(|| erasure_draft(tag, Lane::Urgent)));
                }
            }
        }
        self.commands.enqueue(drafts, Batch::new()).map(drop)
    }
}
