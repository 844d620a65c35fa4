//! Withdraws the record of a study that was corrected or is registered under the wrong identifier, so that the study
//! can be registered again, and of one that was deleted in its PACS.
//!
//! The ledger does not say why a record was withdrawn, and a restored node that finds no reason never registers the study
//! again. So the reason is in the journal's copies before the withdrawal leaves this node.

use tessera_consensus::Lane;
use tessera_federation::RecordId;
use tessera_federation::blind::{Binding, Part};
use tessera_federation::history::{self, FoundStudy};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, AmendmentChange, AmendmentDetails, AmendmentPublic};
use tessera_policy::Resolution;
use tessera_storage::engine::Batch;

use super::registrations::{REGISTRATIONS, WITHDRAWALS, Withdrawals};
use super::{Registrar, Registration};
use crate::Result;
use crate::catalogue::{StudyRecord, declared, holds};
use crate::patient_keys::Caching;
use crate::store::WithdrawnStudy;
use crate::store::journal::wire::Kind;
use crate::submission::CommandContext;

impl Registrar {
    /// Returns `true` once no outdated record is in the way, and `false` while its withdrawal is pending.
    pub(super) async fn withdraw_outdated(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        let uid = &study.description.study;
        self.forget_if_replaced(uid)?;
        let is_corrected = holds::is_corrected(self.catalogue.view(), uid)?;
        let mut withdrawals = self.registrations.withdrawals(uid)?;
        let known = match self.registrations.get(uid)? {
            Some(known) if !self.registrations.is_erased(&known)? => known,
            _ if is_corrected => return self.end_correction(uid, Batch::new()).map(|()| true),
            _ => return Ok(true),
        };
        if withdrawals.pending.is_some_and(|tag| self.commands.is_reserved(Lane::Bulk, &tag)) {
            return Ok(false);
        }
        let is_deleted = declared::is_deleted(self.catalogue.view(), uid)?;
        if !is_corrected && !is_deleted && withdrawals.pending.is_none() {
            if self.registrations.is_withdrawn(uid)? {
                return Ok(true);
            }
            // Once decided, a replacement is completed: a lost machine's withdrawal may yet reach the ledger.
            if !self.is_replaced(known.record)? && !self.identities.is_misplaced(&known.identifier, resolution)? {
                return Ok(true);
            }
            // The study stays findable under a usable identifier for as long as the new key cannot be obtained.
            if known.identifier.defect().is_none() {
                self.keys.for_writing(&resolution.local).await?;
            }
        }
        let keys = self.keys.for_reading(&known.identifier, Caching::Store).await?;
        match self.registrations.newest_in_ledger(&keys, &known.site, uid, Some(known.record))? {
            Some(found) if found.withdrawn.is_none() => {
                self.withdraw(study, &known, &found, withdrawals).await.map(|()| false)
            }
            // The registration stays, so that the record can still be erased.
            _ if is_deleted && !is_corrected => Ok(true),
            found => {
                // After a restore from backup, the ledger's record may be a later one than this node knows.
                let later = found.map(|found| found.details.record).filter(|record| *record != known.record);
                withdrawals.earlier.extend(later.map(|record| (known.identifier.clone(), record)));
                // The denials of the patient whom a study was moved away from do not concern it.
                if !is_corrected || known.patient == study.patient {
                    self.identities.add_former(&resolution.local, &known.identifier)?;
                }
                self.forget_registration(&known, withdrawals, Batch::new()).map(|()| true)
            }
        }
    }

    async fn withdraw(
        &self,
        study: &StudyRecord,
        known: &Registration,
        found: &FoundStudy,
        mut withdrawals: Withdrawals,
    ) -> Result<()> {
        let mut batch = Batch::new();
        if let Some(foreign) = self.ledger.foreign(&found.place.tag)? {
            // Retrying cannot help. A corrected study stays paused, and the status names it.
            self.registrations.put_rejected(&mut batch, &known.study, &foreign.to_string());
            return self.close_foreign(study, batch);
        }
        if !self.secure_reason(found.details.record, &known.study).await? {
            return Ok(());
        }
        let (key, site) = (self.keys.for_writing(&known.identifier).await?, &known.site);
        let (allocator, mut rng) = (self.commands.allocator(), self.runtime.rng());
        let slot = allocator.next_free(&key, site, v1::AMENDMENT, Lane::Bulk)?;
        let presence = slot.presence.map(|tag| history::presence(&key, v1::AMENDMENT, site, tag, &mut rng));
        let public =
            AmendmentPublic { version: v1::VERSION, tag: slot.tag, of: found.place.tag, kind: v1::WITHDRAW, presence };
        let (record, manifest) = (found.details.record, found.details.manifest);
        let details =
            AmendmentDetails::new(record, site.clone(), self.clock.now(), AmendmentChange::Withdraw, manifest);
        let sealed = key.seal_format(Binding::tag(v1::AMENDMENT, Part::Details, &slot.tag), &details, &mut rng);
        withdrawals.pending = Some(slot.tag);
        WITHDRAWALS.put(&self.store, &mut batch, &known.study, &withdrawals);
        let draft = CommandContext::None.draft(Lane::Bulk, v1::AMENDMENT, public.to_bytes(), Some(sealed.to_bytes()));
        allocator.enqueue(draft, batch).map(drop)
    }

    /// Whether the journal says that a record ends only so that its study can be registered again.
    pub(super) fn is_replaced(&self, record: RecordId) -> Result<bool> {
        Ok(self.store.restriction::<String>(Kind::ReplacedRecord, record.as_bytes())?.is_some())
    }

    /// Brings the reason for a withdrawal into the journal's copies. Returns `false` if the next round does so.
    async fn secure_reason(&self, record: RecordId, uid: &str) -> Result<bool> {
        let view = self.catalogue.view();
        let has_reason =
            holds::is_corrected(view, uid)? || declared::is_deleted(view, uid)? || self.is_replaced(record)?;
        if !has_reason {
            let mut batch = Batch::new();
            self.store.restrict(&mut batch, Kind::ReplacedRecord, record.as_bytes(), &uid);
            self.store.submit(batch)?;
            // The reasons of all this round's studies are then copied together.
            if self.store.has_journal_copy() {
                self.catalogue.wake_registrar();
                return Ok(false);
            }
        }
        self.store.copy_journal().await.map(|()| true)
    }

    /// The record is withdrawn or erased, so the study counts as unregistered. Its next record includes every correction so far.
    pub(super) fn forget_registration(
        &self,
        known: &Registration,
        mut withdrawals: Withdrawals,
        mut batch: Batch,
    ) -> Result<()> {
        withdrawals.pending = None;
        self.store.restrict(&mut batch, Kind::ReplacedRecord, known.record.as_bytes(), &known.study);
        withdrawals.earlier.push((known.identifier.clone(), known.record));
        WITHDRAWALS.put(&self.store, &mut batch, &known.study, &withdrawals);
        REGISTRATIONS.delete(&self.store, &mut batch, &known.study);
        self.end_correction(&known.study, batch)
    }

    /// Deletes what is left of an emptied study, whose ledger record is withdrawn by now. Returns whether it was one.
    pub(super) fn remove_emptied(&self, uid: &str) -> Result<bool> {
        let (_writing, mut batch) = (self.catalogue.lock(), Batch::new());
        // A study that was emptied during this round still has its correction, and its record in the ledger.
        if holds::is_corrected(self.catalogue.view(), uid)?
            || !crate::catalogue::removal::finish(self.catalogue.view(), uid, &mut batch)?
        {
            return Ok(false);
        }
        self.store.delete_owned(&mut batch, &WithdrawnStudy(uid.to_owned()))?;
        self.store.submit(batch)?;
        Ok(true)
    }

    fn end_correction(&self, study: &str, mut batch: Batch) -> Result<()> {
        holds::remove_correction(&mut batch, study);
        self.store.submit(batch).map(drop)
    }
}
