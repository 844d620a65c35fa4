//! Keeps this site's ledger records in line with the crosswalk and the images.
//!
//! A study must be registered under one of its present identifiers, and a link must rest on a row that the images bear
//! out. Where that no longer holds, the study is reopened, and the registrar withdraws the record or the link and
//! registers the study again. Disclosure never waits for this: a holder decides by the present identifiers.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};
use tessera_consensus::Lane;
use tessera_federation::RecordId;
use tessera_federation::blind::{Binding, KeyAsk, Part};
use tessera_federation::history::{self, FoundStudy};
use tessera_federation::outbox::Draft;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, AmendmentChange, AmendmentDetails, AmendmentPublic, Tag};
use tessera_policy::{Identifier, Resolution, UnlinkedReason};
use tessera_site::catalogue::{self, StudyRecord, holds, summary};
use tessera_storage::engine::Batch;

use crate::founding::rng;
use crate::member::links::Undoing;
use crate::member::registrar::{Registration, matter_of_nothing};
use crate::member::vault::Shelf;
use crate::member::{Member, locked};

/// Raised when the identity rules change, so that every stored study is checked again.
const RULES_VERSION: u32 = 1;
/// Studies that the scan checks in one round.
const SCAN_PAGE: usize = 256;
/// Identifier keys that the scan may use in a day: half of the smallest budget, so that clinical lookups go on.
const SCAN_KEYS_PER_DAY: u64 = 1_000;
const DAY_MS: u64 = 86_400_000;
/// Paused studies that are counted to notice a new one.
const PAUSED_COUNTED_MAX: usize = 1024;
const SCAN: &[u8] = b"scan";

/// How far the stored studies have been checked against the present rules and configuration.
#[derive(Serialize, Deserialize)]
struct Scan {
    rules: (u32, String),
    /// The last study that was checked; `None` when all were.
    after: Option<String>,
    /// The day, counted from 1970, and how many identifier keys the scan has caused to be requested on it.
    spent: (u64, u64),
    /// Some study had to wait for another day's keys, so the scan is repeated.
    is_repeated: bool,
}

/// A study's withdrawn records.
#[derive(Default, Serialize, Deserialize)]
struct Withdrawals {
    earlier: Vec<(Identifier, RecordId)>,
    /// The tag of the withdrawal of the present record, once it has been written.
    pending: Option<Tag>,
}

impl Member {
    /// Checks a patient's studies after their rows or images changed.
    pub(in crate::member) fn revisit_patient(&self, local: &Identifier) -> anyhow::Result<()> {
        self.studies_of(local)?.iter().try_for_each(|study| self.revisit(study))
    }

    /// Lists a study for review if it needs that, and reopens it if its ledger records are out of date.
    pub(super) fn revisit(&self, study: &StudyRecord) -> anyhow::Result<()> {
        let (uid, resolution) = (&study.description.study, self.resolve(study)?);
        self.list_for_review(study, &resolution)?;
        let is_outdated = self.is_outdated(study, &resolution)?;
        let _writing = self.archive.catalogue().lock();
        if is_outdated && let Some(mut study) = catalogue::study(&**self.archive.engine(), uid)? {
            let mut batch = Batch::new();
            catalogue::reopen(&mut study, &mut batch);
            self.archive.submit(batch)?;
        }
        Ok(())
    }

    /// One round of background work: notices new holds, and checks a page of studies after an upgrade or a change of
    /// the configured issuers. Blocks for the disk.
    pub(in crate::member) fn reconcile_identities(&self) -> anyhow::Result<()> {
        let view = &**self.archive.engine();
        let paused = holds::studies_with_resends(view, PAUSED_COUNTED_MAX)?.len();
        if self.identities.paused.swap(paused, Ordering::Relaxed) != paused {
            self.refuses_more();
        }
        let (rules, today) = ((RULES_VERSION, self.identities.issuers.fingerprint()), self.recorded_now().0 / DAY_MS);
        let stored = self.vault.get::<Scan>(view, Shelf::IdentityScan, SCAN)?.filter(|scan| scan.rules == rules);
        let mut scan =
            stored.unwrap_or(Scan { rules, after: Some(String::new()), spent: (today, 0), is_repeated: false });
        if scan.spent.0 != today {
            scan.spent = (today, 0);
            if scan.after.is_none() && std::mem::take(&mut scan.is_repeated) {
                scan.after = Some(String::new());
            }
        }
        if scan.after.is_some() { self.scan_page(scan) } else { Ok(()) }
    }

    fn scan_page(&self, mut scan: Scan) -> anyhow::Result<()> {
        let after = scan.after.unwrap_or_default();
        let (studies, mut batch) =
            (catalogue::studies_after(&**self.archive.engine(), &after, SCAN_PAGE)?, Batch::new());
        for study in &studies {
            let stated = summary::demographics(&study.description);
            // A later object may have identified the patient.
            if stated.is_unidentified() || stated.name().is_none() {
                summary::mark_stale(&mut batch, &study.description.study);
            }
            let resolution = self.resolve(study)?;
            let keys = self.keys_lacking(study, &resolution)?;
            if scan.spent.1 + keys > SCAN_KEYS_PER_DAY {
                scan.is_repeated = true;
                self.list_for_review(study, &resolution)?;
            } else {
                scan.spent.1 += keys;
                self.revisit(study)?;
            }
        }
        scan.after = studies.last().filter(|_| studies.len() == SCAN_PAGE).map(|last| last.description.study.clone());
        self.vault.put(&mut batch, Shelf::IdentityScan, SCAN, &scan);
        self.archive.submit(batch)?;
        Ok(self.archive.catalogue().refresh_stale_studies()?)
    }

    /// At most how many keys it takes to bring a registered study's records up to date.
    fn keys_lacking(&self, study: &StudyRecord, resolution: &Resolution) -> anyhow::Result<u64> {
        if !self.is_outdated(study, resolution)? {
            return Ok(0);
        }
        let mut lacking = 0;
        for identifier in resolution.linked.iter().chain([&resolution.local]) {
            for year in self.domain.founding_year..=self.this_year() {
                lacking += u64::from(self.kept_key(&KeyAsk { identifier: identifier.clone(), year })?.is_none());
            }
        }
        Ok(lacking)
    }

    /// Whether a registered study's record or links differ from what its identifiers call for.
    fn is_outdated(&self, study: &StudyRecord, resolution: &Resolution) -> anyhow::Result<bool> {
        let Some(known) = self.registration(&study.description.study)? else { return Ok(false) };
        for other in &resolution.linked {
            if !self.is_linked(&resolution.local, other)? {
                return Ok(true);
            }
        }
        Ok(self.is_misplaced(&known, resolution)? || !self.stale_links(&resolution.local)?.is_empty())
    }

    /// The identifier without this site's scope, while studies of `local` are still registered under it.
    pub(in crate::member) fn not_yet_scoped(&self, local: &Identifier) -> anyhow::Result<Option<Identifier>> {
        let Some(unscoped) = self.identities.issuers.unscoped(local) else { return Ok(None) };
        for study in self.studies_of(local)? {
            if self.registration(&study.description.study)?.is_some_and(|known| known.identifier == unscoped) {
                return Ok(Some(unscoped));
            }
        }
        Ok(None)
    }

    /// Whether a study is registered under an identifier that is no longer its own.
    fn is_misplaced(&self, known: &Registration, resolution: &Resolution) -> anyhow::Result<bool> {
        let under = &known.identifier;
        if *under == resolution.local {
            return Ok(false);
        }
        // A dispute between two rows does not say which is wrong, so the record stays until one is removed.
        let is_disputed = resolution.stopped.contains(&UnlinkedReason::Disputed(under.unified().kind()))
            && self.crosswalk_of(&resolution.local)?.identifiers_of(&resolution.local).any(|other| other == under);
        Ok(under.defect().is_some() || !(resolution.linked.contains(under) || is_disputed))
    }

    /// This site's links in the ledger, from or for a patient ID, that no supported row backs any more.
    fn stale_links(&self, local: &Identifier) -> anyhow::Result<Vec<(Identifier, Identifier)>> {
        let crosswalk = self.crosswalk_of(local)?;
        let (mut kept, mut dropped) = (Vec::new(), self.former_identifiers(local)?);
        for other in crosswalk.identifiers_of(local) {
            let is_disputed = !crosswalk.states(local, other) && other.defect().is_none();
            dropped.retain(|former| former != other);
            if is_disputed || self.is_supported(&crosswalk, local, other)? { &mut kept } else { &mut dropped }
                .push(other.clone());
        }
        let all = || kept.iter().chain(&dropped);
        let mut candidates: Vec<(&Identifier, &Identifier)> = dropped.iter().map(|other| (local, other)).collect();
        // Links between two of the patient's other identifiers, unless another patient ID has both.
        for (one, other) in dropped.iter().flat_map(|one| all().map(move |other| (one, other))) {
            if one != other && !self.have_a_patient_id_in_common(one, other)? {
                candidates.extend([(one, other), (other, one)]);
            }
        }
        let unscoped = self.identities.issuers.unscoped(local);
        candidates.extend(unscoped.iter().flat_map(|unscoped| all().map(move |other| (unscoped, other))));
        let mut stale = Vec::new();
        for (one, other) in candidates {
            if self.is_linked(one, other)? {
                stale.push((one.clone(), other.clone()));
            }
        }
        Ok(stale)
    }

    pub(in crate::member) fn have_a_patient_id_in_common(
        &self,
        one: &Identifier,
        other: &Identifier,
    ) -> anyhow::Result<bool> {
        let theirs = self.paired_with(other)?;
        Ok(self.paired_with(one)?.iter().any(|paired| paired.1 && theirs.contains(paired)))
    }

    /// Removes a patient's stale links from the ledger. Returns `false` if one is still pending and must be retried.
    pub(in crate::member) async fn remove_stale_links(self: &Arc<Self>, local: &Identifier) -> anyhow::Result<bool> {
        let mut is_done = true;
        for (one, other) in self.stale_links(local)? {
            // A denial may lie at either end.
            self.add_former(local, &one)?;
            self.add_former(local, &other)?;
            is_done &= self.unlink(&one, &other).await? != Undoing::NotYet;
        }
        Ok(is_done)
    }

    fn withdrawals(&self, study: &str) -> anyhow::Result<Withdrawals> {
        Ok(self.vault.get(&**self.archive.engine(), Shelf::Withdrawals, study.as_bytes())?.unwrap_or_default())
    }

    /// The records of a study that were withdrawn so that it could be registered again, with their identifiers.
    pub(in crate::member) fn withdrawn_records(&self, study: &str) -> anyhow::Result<Vec<(Identifier, RecordId)>> {
        Ok(self.withdrawals(study)?.earlier)
    }

    /// Withdraws a study's record if the study was corrected or is misplaced. Returns `true` once no such record is in
    /// the way, and `false` while the withdrawal is pending.
    pub(in crate::member) async fn withdraw_outdated(
        self: &Arc<Self>,
        study: &StudyRecord,
        resolution: &Resolution,
    ) -> anyhow::Result<bool> {
        let uid = &study.description.study;
        let (is_corrected, mut withdrawals) =
            (holds::is_corrected(&**self.archive.engine(), uid)?, self.withdrawals(uid)?);
        let known = match self.registration(uid)? {
            Some(known) if !self.was_erased(&known)? => known,
            _ => return self.end_correction(uid, is_corrected),
        };
        if withdrawals.pending.is_some_and(|tag| self.is_reserved(Lane::Bulk, &tag)) {
            return Ok(false);
        }
        if !is_corrected && withdrawals.pending.is_none() {
            if self.is_taken_out(uid)? || !self.is_misplaced(&known, resolution)? {
                return Ok(true);
            }
            // The study stays findable under a usable identifier for as long as the new key cannot be had.
            if known.identifier.defect().is_none() {
                self.writing_key(&resolution.local).await?;
            }
        }
        let keys = self.keys_of(&known.identifier, true).await?;
        let found = history::registered(&self.replica, &keys, &known.site, uid)?;
        match found {
            Some(found) if found.withdrawn.is_none() => {
                self.withdraw(&known, &found, withdrawals).await.map(|()| false)
            }
            _ => {
                // After a restore from backup, the ledger's record may be a later one than this directory knows.
                let later = found.map(|found| found.details.record).filter(|record| *record != known.record);
                withdrawals.earlier.extend(later.map(|record| (known.identifier.clone(), record)));
                // The denials of the patient whom a study was moved away from do not concern it.
                if !is_corrected || known.patient == study.patient {
                    self.add_former(&resolution.local, &known.identifier)?;
                }
                self.forget_registration(&known, withdrawals).map(|()| true)
            }
        }
    }

    fn end_correction(&self, study: &str, is_corrected: bool) -> anyhow::Result<bool> {
        if is_corrected {
            let mut batch = Batch::new();
            holds::remove_correction(&mut batch, study);
            self.archive.submit(batch)?;
        }
        Ok(true)
    }

    async fn withdraw(
        &self,
        known: &Registration,
        found: &FoundStudy,
        mut withdrawals: Withdrawals,
    ) -> anyhow::Result<()> {
        if let Some(foreign) = self.foreign(&found.place.tag)? {
            // Retrying cannot help. A corrected study stays paused, and the status names it.
            let mut batch = Batch::new();
            self.note_rejected(&known.study, &foreign.to_string(), &mut batch);
            self.archive.submit(batch)?;
            return self.close_only(&known.study);
        }
        let key = self.writing_key(&known.identifier).await?;
        let _placing = locked(&self.placing);
        let is_reserved = |tag: &Tag| self.is_reserved(Lane::Bulk, tag);
        let free = history::next_free(&self.replica, &key, &known.site, v1::AMENDMENT, &is_reserved)?;
        let presence = free.presence.map(|tag| history::presence(&key, v1::AMENDMENT, &known.site, tag, &mut rng()));
        let public =
            AmendmentPublic { version: v1::VERSION, tag: free.tag, of: found.place.tag, kind: v1::WITHDRAW, presence };
        let (record, manifest) = (found.details.record, found.details.manifest);
        let details =
            AmendmentDetails::new(record, known.site.clone(), self.recorded_now(), AmendmentChange::Withdraw, manifest);
        let sealed = key.seal_format(Binding::tag(v1::AMENDMENT, Part::Details, &free.tag), &details, &mut rng());
        let (public, sealed) = (public.to_bytes(), Some(sealed.to_bytes()));
        withdrawals.pending = Some(free.tag);
        let mut batch = Batch::new();
        self.vault.put(&mut batch, Shelf::Withdrawals, known.study.as_bytes(), &withdrawals);
        self.enqueue_placed(
            Draft { lane: Lane::Bulk, kind: v1::AMENDMENT, public, sealed, matter: matter_of_nothing() },
            batch,
        )?;
        Ok(())
    }

    /// The record is withdrawn, so the study counts as unregistered. Any correction until now is in its next record.
    fn forget_registration(&self, known: &Registration, mut withdrawals: Withdrawals) -> anyhow::Result<()> {
        withdrawals.pending = None;
        withdrawals.earlier.push((known.identifier.clone(), known.record));
        let mut batch = Batch::new();
        self.vault.put(&mut batch, Shelf::Withdrawals, known.study.as_bytes(), &withdrawals);
        self.vault.delete(&mut batch, Shelf::Registrations, known.study.as_bytes());
        holds::remove_correction(&mut batch, &known.study);
        Ok(self.archive.submit(batch)?)
    }
}
