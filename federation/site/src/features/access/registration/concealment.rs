//! Erases the ledger records that show more of a study than its visibility allows.
//!
//! All of the study's records are erased, earlier ones included. Once that is certified the study counts as
//! unregistered: an existence-only study then gets a new record, and a hidden one none.

use std::collections::BTreeSet;

use tessera_consensus::Lane;
use tessera_consensus::kernel::erasure;
use tessera_federation::history::{self, FoundStudy};
use tessera_federation::machine;
use tessera_federation::wire::v1::Tag;
use tessera_policy::{Resolution, VisibilityClass};
use tessera_storage::engine::Batch;

use super::erasure::erasure_draft;
use super::registrations::CONCEALMENTS;
use super::{Registrar, RegistrationError};
use crate::Result;
use crate::catalogue::{StudyRecord, holds};
use crate::patient_keys::{Caching, Priority};

impl Registrar {
    /// Returns `true` if no record shows too much, and `false` once their erasure is queued or known to be impossible.
    pub(super) async fn conceal(
        &self,
        study: &StudyRecord,
        resolution: &Resolution,
        visibility: VisibilityClass,
        priority: Priority,
    ) -> Result<bool> {
        let uid = &study.description.study;
        if visibility == VisibilityClass::Open {
            return Ok(true);
        }
        let (site, mut records) = (study.site.parse()?, self.registrations.withdrawals(uid)?.earlier);
        records.extend(self.registrations.get(uid)?.map(|known| (known.identifier, known.record)));
        let priority = if records.is_empty() { priority } else { Priority::Live };
        // After a restore from backup, the ledger may have records of the study that this node does not know.
        let (present, mut keys) = (resolution.linked.iter().chain([&resolution.local]), Vec::new());
        for identifier in records.iter().map(|(identifier, _)| identifier).chain(present).collect::<BTreeSet<_>>() {
            keys.extend(self.keys.for_reading_as(identifier, Caching::Store, priority).await?);
        }
        let found = history::look_up(self.ledger.replica(), &keys)?;
        let derived = self.registrations.concealed_record_ids(uid);
        let has_uid = |it: &&FoundStudy| match &it.details.shown {
            Some(shown) => shown.study_uid.as_str() == uid,
            None => derived.contains(&it.details.record),
        };
        let own = || found.studies.iter().filter(|it| it.details.site == site);
        let ids: BTreeSet<_> = records
            .iter()
            .map(|(_, record)| *record)
            .chain(own().filter(has_uid).map(|it| it.details.record))
            .collect();
        let mut tags = Vec::new();
        for id in &ids {
            let of_record = found.records_of(&site, *id);
            tags.extend(of_record.map_err(|problem| RegistrationError::RecordsUnreadable(problem.cause.clone()))?);
        }
        if !own().any(|it| ids.contains(&it.details.record) && it.details.visibility < visibility) {
            return Ok(true);
        }
        self.erase_records(study, resolution, visibility, tags).map(|()| false)
    }

    fn erase_records(
        &self,
        study: &StudyRecord,
        resolution: &Resolution,
        visibility: VisibilityClass,
        tags: Vec<Tag>,
    ) -> Result<()> {
        let (uid, mut batch) = (&study.description.study, Batch::new());
        for tag in &tags {
            if let Some(foreign) = self.ledger.foreign(tag)? {
                self.registrations.put_rejected(&mut batch, uid, &format!("cannot conceal the study: {foreign}"));
                return self.close_unregistered(study, resolution, visibility, batch);
            }
        }
        // A new rule may match many thousands of studies, which must not use up the quota for revocations.
        let lane = if self.classifier.classify(study)?.overridden.is_some() { Lane::Urgent } else { Lane::Bulk };
        tags.iter().try_for_each(|tag| self.registrations.journal_erasure(&mut batch, uid, *tag))?;
        CONCEALMENTS.put(&self.store, &mut batch, uid, &tags);
        self.commands.enqueue(tags.iter().map(|tag| erasure_draft(*tag, lane)).collect(), batch).map(drop)
    }

    /// Returns `false` while a concealment's erasures are not certified.
    pub(super) fn finish_concealment(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        let (uid, state) = (&study.description.study, self.ledger.state());
        let Some(tags) = CONCEALMENTS.get(&self.store, uid)? else { return Ok(true) };
        for tag in &tags {
            let erased = machine::tag(state, tag)?.map(|record| erasure::erased_by(state, record.index)).transpose()?;
            if !erased.flatten().is_some_and(|index| self.ledger.is_certified(index)) {
                return Ok(false);
            }
        }
        let mut batch = Batch::new();
        CONCEALMENTS.delete(&self.store, &mut batch, uid);
        let Some(known) = self.registrations.get(uid)? else { return self.store.submit(batch).map(|_| true) };
        // The identity may have changed during the erasure. Denials under the former identifier still count.
        let is_moved = holds::is_corrected(self.catalogue.view(), uid)? && known.patient != study.patient;
        if !is_moved && self.identities.is_misplaced(&known.identifier, resolution)? {
            self.identities.add_former(&resolution.local, &known.identifier)?;
        }
        self.forget_registration(&known, self.registrations.withdrawals(uid)?, batch).map(|()| true)
    }
}
