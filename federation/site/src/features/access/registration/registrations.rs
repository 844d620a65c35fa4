//! This node's own records of what it has registered, withdrawn and erased.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tessera_consensus::kernel::erasure;
use tessera_consensus::replica::Replica;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::blind::IdentifierKey;
use tessera_federation::history::{self, FoundStudy};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{Manifest, Tag};
use tessera_federation::{RecordId, machine};
use tessera_policy::Identifier;
use tessera_storage::engine::Batch;

use crate::Result;
use crate::catalogue::{self, Catalogue, LocalPatient, Phase, declared};
use crate::ledger::Ledger;
use crate::store::OwnStudy;
use crate::store::moving::moves;
use crate::store::{Store, WithdrawnStudy, tables};

tables! {
    /// Study UID: its newest registration.
    pub(super) REGISTRATIONS: Table<str, Registration> {
        number: Prefix::Registrations, scope: Federation, key: By(text), format: Frozen, indexes: [], owner: Study,
        restore: Recovered, correction: Follows,
        deletion: When("its ledger record is withdrawn after a correction or deletion, or concealed"),
    }
    /// Record and revision: the manifest and its salt.
    pub(super) MANIFESTS: Table<[u8], StoredManifest> {
        number: Prefix::Manifests, scope: Federation, key: By(<[u8]>::to_vec), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Impersonal,
        deletion: Never("it proves what was registered and disclosed"),
    }
    /// Tag: the study whose registration under it is pending.
    PENDING_REGISTRATIONS: Table<Tag, String> {
        number: Prefix::PendingRegistrations, scope: Federation, key: By(|tag| tag.to_key().to_vec()), format: Frozen,
        indexes: [], owner: Study, restore: Backup, correction: Impersonal,
        deletion: When("the registration is certified or rejected"),
    }
    /// Study UID: why it cannot be registered.
    REJECTED_REGISTRATIONS: Table<str, RejectedStudy> {
        number: Prefix::RejectedRegistrations, scope: Federation, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Impersonal, deletion: With(|study: &WithdrawnStudy| [&*study.0]),
    }
    /// Study UID: who had its ledger records erased, and why.
    pub(super) ERASURES: Table<str, ErasureDecision> {
        number: Prefix::Erasures, scope: Node, key: By(text), format: Frozen, indexes: [], owner: Study,
        restore: Restriction, correction: Kept, deletion: Never("the study must stay undisclosed if it is sent again"),
    }
    /// Study UID: its withdrawn ledger records and their identifiers.
    pub(super) WITHDRAWALS: Table<str, Withdrawals> {
        number: Prefix::Withdrawals, scope: Federation, key: By(text), format: Frozen, indexes: [], owner: Study,
        restore: Backup, correction: Kept, deletion: Never("an erasure must find those records"),
    }
    /// Study UID: the tags of the ledger records that are being erased to conceal it.
    pub(super) CONCEALMENTS: Table<str, Vec<Tag>> {
        number: Prefix::Concealments, scope: Federation, key: By(text), format: Frozen, indexes: [], owner: Study,
        restore: Backup, correction: Impersonal, deletion: When("their erasure is certified"),
    }
}

moves! {
    find [REGISTRATIONS, ERASURES, WITHDRAWALS, CONCEALMENTS] |packer, study: &OwnStudy| {
        packer.take(&REGISTRATIONS, &study.0)?;
        packer.take(&ERASURES, &study.0)?;
        packer.take(&WITHDRAWALS, &study.0)?;
        packer.take(&CONCEALMENTS, &study.0)?;
    }
    find [MANIFESTS] |packer, study: &OwnStudy| {
        let (known, withdrawn) = (REGISTRATIONS.get(packer.store, &study.0)?, WITHDRAWALS.get(packer.store, &study.0)?);
        let newest = known.as_ref().map_or(0, |it| it.revision);
        let records = known.map(|it| (it.identifier, it.record)).into_iter();
        for (identifier, record) in records.chain(withdrawn.unwrap_or_default().earlier) {
            packer.patient(&identifier)?;
            (1..=newest).try_for_each(|revision| packer.take(&MANIFESTS, &manifest_name(record, revision)))?;
        }
    }
    find [MANIFESTS] |packer, found: &tessera_federation::history::FoundStudy| {
        let name = manifest_name(found.details.record, found.details.revision);
        if found.withdrawn.is_some() {
            packer.sharing(false, |packer| packer.take(&MANIFESTS, &name))?;
        }
    }
    adopt ERASURES |to| {
        to.put_and_replay()?;
    }
}

/// A study's newest registration.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Registration {
    pub study: String,
    pub site: SiteId,
    pub patient: LocalPatient,
    /// The identifier that it is registered under.
    pub identifier: Identifier,
    pub record: RecordId,
    pub revision: u32,
    pub tag: Tag,
}

/// The manifest of one revision, as the ledger commits to it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct StoredManifest {
    #[serde(with = "serde_bytes")]
    pub manifest: Vec<u8>,
    pub salt: [u8; 16],
}

/// A study that cannot be registered, for a reason that a retry would not remove. It is tried again when another of its
/// objects arrives.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RejectedStudy {
    pub study: String,
    pub why: String,
}

/// Who decided to erase a study's records, why and when.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(super) struct ErasureDecision {
    pub by: String,
    pub reason: String,
    pub at: UnixMillis,
}

/// A study's records that were withdrawn so that it could be registered again.
#[derive(Default, Serialize, Deserialize)]
pub(super) struct Withdrawals {
    pub earlier: Vec<(Identifier, RecordId)>,
    /// The tag of the withdrawal of the present record, once it has been queued.
    pub pending: Option<Tag>,
}

pub struct Registrations {
    pub(crate) store: Arc<Store>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) ledger: Arc<Ledger>,
}

fn manifest_name(record: RecordId, revision: u32) -> Vec<u8> {
    [record.as_bytes().as_slice(), &revision.to_be_bytes()].concat()
}

impl Registrations {
    pub fn get(&self, study: &str) -> Result<Option<Registration>> {
        REGISTRATIONS.get(&self.store, study)
    }

    pub(super) fn put(&self, batch: &mut Batch, registration: &Registration) {
        REGISTRATIONS.put(&self.store, batch, &registration.study, registration);
    }

    pub fn manifest(&self, record: RecordId, revision: u32) -> Result<Option<StoredManifest>> {
        MANIFESTS.get(&self.store, &manifest_name(record, revision))
    }

    pub(crate) fn put_manifest(&self, batch: &mut Batch, manifest: &Manifest, salt: [u8; 16]) {
        let stored = StoredManifest { manifest: manifest.to_bytes(), salt };
        MANIFESTS.put(&self.store, batch, &manifest_name(manifest.record, manifest.revision), &stored);
    }

    /// The newest revision of a study in the ledger. An existence-only record does not show its UID, so it is found by
    /// the ID that this node knows.
    pub(super) fn newest_in_ledger(
        &self,
        keys: &[IdentifierKey],
        site: &SiteId,
        uid: &str,
        known: Option<RecordId>,
    ) -> Result<Option<FoundStudy>> {
        let by_uid = history::registered(self.ledger.replica(), keys, site, uid)?;
        if known.is_none() || by_uid.as_ref().map(|found| found.details.record) == known {
            return Ok(by_uid);
        }
        let studies = history::studies_of_site(self.ledger.replica(), keys, site)?.into_iter();
        let by_id = studies.filter(|found| Some(found.details.record) == known);
        Ok(by_id.chain(by_uid).max_by_key(|found| found.place.index))
    }

    /// Whether a registration under this tag is queued and not certified yet.
    pub(super) fn is_pending(&self, tag: &Tag) -> Result<bool> {
        PENDING_REGISTRATIONS.contains(&self.store, tag)
    }

    pub(super) fn put_pending(&self, batch: &mut Batch, registration: &Registration) {
        PENDING_REGISTRATIONS.put(&self.store, batch, &registration.tag, &registration.study);
    }

    pub(super) fn delete_pending(&self, batch: &mut Batch, tag: &Tag) {
        PENDING_REGISTRATIONS.delete(&self.store, batch, tag);
    }

    /// Whether a study is still being received, or its registration is not certified yet.
    pub fn is_awaited(&self, study: &str) -> Result<bool> {
        let record = catalogue::study(self.catalogue.view(), study)?;
        if record.is_some_and(|record| matches!(record.phase, Phase::Receiving { .. })) {
            return Ok(true);
        }
        self.get(study)?.map_or(Ok(false), |known| self.is_pending(&known.tag))
    }

    /// Without the studies that were withdrawn or erased since, which will never be registered.
    pub fn rejected(&self) -> Result<Vec<RejectedStudy>> {
        let mut all = REJECTED_REGISTRATIONS.all(&self.store)?;
        all.sort_by(|one, other| one.study.cmp(&other.study));
        let standing = |it: RejectedStudy| self.is_withdrawn(&it.study).map(|is_gone| (!is_gone).then_some(it));
        all.into_iter().map(standing).filter_map(Result::transpose).collect()
    }

    /// A study's registration and the salt of its record, if the ledger has certified the study as it is now.
    pub(crate) fn certified(&self, study: &str) -> Result<Option<(Registration, [u8; 16])>> {
        let Some(known) = self.get(study)? else { return Ok(None) };
        let is_rejected = REJECTED_REGISTRATIONS.contains(&self.store, study)?;
        let stands = machine::tag(self.ledger.state(), &known.tag)?.is_some_and(|record| {
            record.ended.is_none() && record.withdrawn.is_none() && self.ledger.is_certified(record.index)
        });
        if !stands || is_rejected || self.is_awaited(study)? || self.is_withdrawn(study)? {
            return Ok(None);
        }
        Ok(self.manifest(known.record, known.revision)?.map(|stored| (known, stored.salt)))
    }

    pub(super) fn put_rejected(&self, batch: &mut Batch, study: &str, why: &str) {
        let rejected = RejectedStudy { study: study.to_owned(), why: why.to_owned() };
        REJECTED_REGISTRATIONS.put(&self.store, batch, study, &rejected);
    }

    pub(super) fn clear_rejected(&self, study: &str) -> Result<()> {
        if REJECTED_REGISTRATIONS.contains(&self.store, study)? {
            REJECTED_REGISTRATIONS.remove(&self.store, study)?;
        }
        Ok(())
    }

    pub(crate) fn is_removed_here(&self, study: &str) -> Result<bool> {
        Ok(self.has_erasure_decision(study)?
            || declared::is_deleted(self.catalogue.view(), study)?
            || catalogue::removal::is_emptied(self.catalogue.view(), study)?)
    }

    pub(crate) fn has_erasure_decision(&self, study: &str) -> Result<bool> {
        ERASURES.contains(&self.store, study)
    }

    /// Whether a study is withdrawn or erased, here, in its PACS or by the ledger. It is then disclosed to nobody.
    pub fn is_withdrawn(&self, study: &str) -> Result<bool> {
        if self.is_removed_here(study)? {
            return Ok(true);
        }
        // Concealment erases the record, but the study remains.
        if CONCEALMENTS.contains(&self.store, study)? {
            return Ok(false);
        }
        let Some(known) = self.get(study)? else { return Ok(false) };
        Ok(machine::tag(self.ledger.state(), &known.tag)?.is_some_and(|record| record.withdrawn.is_some()))
    }

    /// Whether a study's record is being withdrawn only so that the study can be registered again.
    pub(crate) fn is_being_replaced(&self, study: &str) -> Result<bool> {
        let is_outdated =
            catalogue::holds::is_corrected(self.catalogue.view(), study)? || self.withdrawals(study)?.pending.is_some();
        Ok(is_outdated && !self.is_removed_here(study)?)
    }

    /// Whether a study is withdrawn without a replacement.
    pub fn is_retracted(&self, study: &str) -> Result<bool> {
        // Asked twice, because a replacement may end between the first two answers.
        Ok(self.is_withdrawn(study)? && !self.is_being_replaced(study)? && self.is_withdrawn(study)?)
    }

    /// Whether an operator erased a study, by a decision here or by the ledger. A withdrawal alone is no erasure.
    pub(super) fn is_erased(&self, known: &Registration) -> Result<bool> {
        if self.has_erasure_decision(&known.study)? {
            return Ok(true);
        }
        let Some(record) = machine::tag(self.ledger.state(), &known.tag)? else { return Ok(false) };
        Ok(erasure::erased_by(self.ledger.state(), record.index)?.is_some())
    }

    /// Records the erasures that only a former federation's ledger shows, and returns their number. `visit` gets the
    /// identifier of each registration there.
    pub(crate) fn carry_erasures(
        &self,
        (store, replica): (&Store, &Replica),
        at: UnixMillis,
        mut visit: impl FnMut(&Identifier) -> Result<()>,
    ) -> Result<u64> {
        let mut count = 0;
        for known in REGISTRATIONS.scan(store) {
            let Registration { study, tag, identifier, .. } = known?;
            visit(&identifier)?;
            let record = machine::tag(replica.view(), &tag)?.filter(|it| it.withdrawn.is_some());
            if let Some(record) = record
                && erasure::erased_by(replica.view(), record.index)?.is_some()
                && !CONCEALMENTS.contains(store, &study)?
                && !self.has_erasure_decision(&study)?
            {
                let reason = format!("federation:{}", replica.federation().short());
                ERASURES.write(&self.store, &study, &ErasureDecision { by: String::new(), reason, at })?;
                count += 1;
            }
        }
        Ok(count)
    }

    pub(super) fn withdrawals(&self, study: &str) -> Result<Withdrawals> {
        Ok(WITHDRAWALS.get(&self.store, study)?.unwrap_or_default())
    }
}
