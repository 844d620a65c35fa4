//! This site's own records about consents: those that the ledger has not accepted yet, and those revoked here.

use std::sync::{Arc, Mutex, MutexGuard};

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_consensus::kernel::Rejection;
use tessera_consensus::{FederationId, LedgerSize};
use tessera_federation::history::FoundConsent;
use tessera_federation::machine;
use tessera_federation::wire::v1::ConsentDetails;
use tessera_policy::{ConsentId, ConsentTerms, Identifier, Purpose};
use tessera_storage::engine::Batch;

use super::renumbered::DeniedPatients;
use super::terms::is_denial;
use crate::features::former::CARRIED_DENIALS;
use crate::ledger::Ledger;
use crate::store::moving::moves;
use crate::store::{Ordered, Store, VaultError, tables};
use crate::{Result, SiteError, StorageError, lock};

tables! {
    /// Consent: the identifier that it was recorded under.
    pub(super) CONSENTS: Table<ConsentId, Identifier> {
        number: Prefix::Consents, scope: Node, key: By(|it| it.as_bytes().to_vec()), format: Frozen, indexes: [],
        owner: Patient, restore: Recovered, correction: Kept, deletion: Never("it is evidence"),
    }
    /// Consent: what this node recorded, until the ledger accepts it.
    PENDING_CONSENTS: Table<ConsentId, PendingConsent> {
        number: Prefix::PendingConsents, scope: Federation, key: By(|it| it.as_bytes().to_vec()), format: Frozen,
        indexes: [BY_PATIENT], owner: Patient, restore: Recovered, correction: Follows,
        deletion: When("the ledger has it"),
    }
    /// Consent: that it was revoked at this site, whatever the ledger says.
    LOCAL_REVOCATIONS: Table<ConsentId, LocalRevocation> {
        number: Prefix::LocalRevocations, scope: Federation, key: By(|it| it.as_bytes().to_vec()), format: Frozen,
        indexes: [], owner: Patient, restore: Restriction, correction: Kept, deletion: Never("it is a restriction"),
    }
    /// Identifier: itself, if the patient has had a code or a grant for research.
    pub(crate) RESEARCH_PATIENTS: Table<Identifier, Identifier> {
        number: Prefix::ResearchPatients, scope: Node, key: By(Identifier::canonical_bytes), format: Frozen,
        indexes: [],
        owner: Patient, restore: Backup, correction: Kept, deletion: Never("it only says whose consents to check"),
    }
}

moves! {
    find [CONSENTS, LOCAL_REVOCATIONS] |packer, found: &FoundConsent| {
        // A refused attempt on another site's denial leaves a record too, which that site's node would carry out.
        if found.details.author == *packer.site || !is_denial(&found.details.terms) {
            packer.copy(&LOCAL_REVOCATIONS, &found.details.consent)?;
        }
        if found.details.author == *packer.site {
            packer.sharing(false, |packer| packer.take(&CONSENTS, &found.details.consent))?;
        }
    }
    find [PENDING_CONSENTS] |packer, site: &SiteId| {
        for it in PENDING_CONSENTS.select(packer.store, |it| it.details.author == *site)? {
            let id = it.details.consent;
            packer.patient(&it.identifier)?;
            packer.take(&CONSENTS, &id)?;
            packer.copy(&LOCAL_REVOCATIONS, &id)?;
            if machine::consent(packer.ledger.state(), &id)?.is_none() {
                packer.give(&PENDING_CONSENTS, &id, &PendingConsent { state: PendingState::Conflicted, ..it });
            }
            PENDING_CONSENTS.delete(packer.store, &mut packer.removal, &id);
        }
    }
    find [RESEARCH_PATIENTS] |packer, patient: &Identifier| {
        packer.take(&RESEARCH_PATIENTS, patient)?;
    }
    adopt LOCAL_REVOCATIONS |to| {
        to.put_and_replay()?;
    }
}

static BY_PATIENT: Ordered<PendingConsent> =
    Ordered { name: "patient", terms: |it| vec![it.identifier.canonical_bytes()], position: |_| 0 };

/// A consent that this node recorded, until the ledger accepts it.
#[derive(Serialize, Deserialize)]
pub(crate) struct PendingConsent {
    pub identifier: Identifier,
    pub details: ConsentDetails,
    pub state: PendingState,
    /// The patient revoked it while it was pending.
    pub is_revoked: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PendingState {
    Queued,
    /// Another record took its slot, or its key was unavailable, so it must be queued again.
    Conflicted,
    /// With the number of the ledger's rejection.
    Rejected(u16),
}

/// The patient revoked a consent at this site. It authorises nothing here, whatever the ledger says.
#[derive(Clone, Copy, Serialize, Deserialize)]
struct LocalRevocation {
    /// Why the ledger rejected the revocation.
    rejected: Option<u16>,
    /// The size of the ledger when the patient first asked.
    size: u64,
}

pub struct ConsentRecords {
    store: Arc<Store>,
    pub(super) ledger: Arc<Ledger>,
    size_at_start: LedgerSize,
    updating: Mutex<()>,
    pub(super) denied: Mutex<DeniedPatients>,
}

/// Notes the patient of a code or a grant, if it is for research.
pub(crate) fn note_consent(store: &Store, patient: &Identifier, terms: &ConsentTerms) -> Result<()> {
    if !is_denial(terms) && terms.purposes().covers(Purpose::Research) {
        RESEARCH_PATIENTS.write(store, patient, patient)?;
    }
    Ok(())
}

impl ConsentRecords {
    pub(crate) fn new(store: Arc<Store>, ledger: Arc<Ledger>) -> Self {
        Self {
            size_at_start: ledger.replica().size(),
            store,
            ledger,
            updating: Mutex::default(),
            denied: Mutex::default(),
        }
    }

    /// The identifier under which this node recorded a consent.
    pub(crate) fn recorded_under(&self, consent: &ConsentId) -> Result<Option<Identifier>> {
        CONSENTS.get(&self.store, consent)
    }

    /// Held from reading a pending consent until its change is submitted.
    pub(super) fn lock(&self) -> MutexGuard<'_, ()> {
        lock(&self.updating)
    }

    pub(crate) fn pending(&self, consent: &ConsentId) -> Result<Option<PendingConsent>> {
        PENDING_CONSENTS.get(&self.store, consent)
    }

    pub(super) fn all_pending(&self) -> Result<Vec<PendingConsent>> {
        PENDING_CONSENTS.all(&self.store)
    }

    /// The denials that the ledger does not have yet. After a join, thousands can be pending.
    pub(crate) fn pending_denials_under<'a>(
        &self,
        identifiers: impl IntoIterator<Item = &'a Identifier>,
    ) -> Result<Vec<ConsentDetails>> {
        let (terms, mut denials) = (identifiers.into_iter().map(Identifier::canonical_bytes).collect(), Vec::new());
        for found in PENDING_CONSENTS.ordered(&self.store, &BY_PATIENT, terms, None)? {
            let (_, PendingConsent { details, is_revoked, .. }) = found?;
            denials.extend((is_denial(&details.terms) && !is_revoked).then_some(details));
        }
        Ok(denials)
    }

    /// The federations in which this node has pending consents.
    pub(crate) fn federations(&self) -> Result<Vec<FederationId>> {
        PENDING_CONSENTS.federations(&self.store)
    }

    /// Whether one of this node's own denials was lifted here, in this federation or in a former one.
    pub(super) fn was_ever_lifted(&self, denial: &ConsentId) -> Result<bool> {
        for federation in LOCAL_REVOCATIONS.federations(&self.store)? {
            if Self::new(self.store.in_federation(federation), self.ledger.clone()).is_revoked_here(denial)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    #[cfg(test)]
    pub(crate) fn pending_denials(&self, is_wanted: impl Fn(&Identifier) -> bool) -> Result<Vec<ConsentDetails>> {
        let counts = |it: &PendingConsent| is_denial(&it.details.terms) && !it.is_revoked && is_wanted(&it.identifier);
        Ok(self.all_pending()?.into_iter().filter(counts).map(|pending| pending.details).collect())
    }

    /// How many consents wait to be resubmitted.
    pub fn queued_retries(&self) -> Result<u64> {
        Ok(self.all_pending()?.iter().filter(|pending| pending.state == PendingState::Conflicted).count() as u64)
    }

    pub(super) fn put_pending(&self, batch: &mut Batch, pending: &PendingConsent) {
        PENDING_CONSENTS.put(&self.store, batch, &pending.details.consent, pending);
        if pending.is_revoked || matches!(pending.state, PendingState::Rejected(_)) {
            CARRIED_DENIALS.delete(&self.store, batch, &pending.details.consent);
        }
    }

    pub(super) fn delete_pending(&self, batch: &mut Batch, consent: &ConsentId) {
        PENDING_CONSENTS.delete(&self.store, batch, consent);
        CARRIED_DENIALS.delete(&self.store, batch, consent);
    }

    pub fn is_revoked_here(&self, consent: &ConsentId) -> Result<bool> {
        Ok(self.local_revocation(consent)?.is_some())
    }

    /// The size of the ledger when the consent was first revoked here. A fetch on a larger ledger did not rest on it.
    pub(crate) fn revoked_here_at(&self, consent: &ConsentId) -> Result<Option<u64>> {
        Ok(self.local_revocation(consent)?.map(|revocation| revocation.size))
    }

    pub(super) fn revocation_rejected(&self, consent: &ConsentId) -> Result<Option<Rejection>> {
        Ok(self.local_revocation(consent)?.and_then(|revocation| revocation.rejected).map(Rejection))
    }

    /// A record that cannot be read still shows that the patient revoked. It counts as made when this process started,
    /// so that it closes the copies that were fetched before.
    fn local_revocation(&self, consent: &ConsentId) -> Result<Option<LocalRevocation>> {
        match LOCAL_REVOCATIONS.get(&self.store, consent) {
            Err(SiteError::Storage(StorageError::Vault(VaultError::Corrupt))) => {
                Ok(Some(LocalRevocation { rejected: None, size: self.size_at_start.0 }))
            }
            read => read,
        }
    }

    /// Revoking again keeps the first size, because what was fetched in between rests on another consent.
    pub(super) fn put_revoked(
        &self,
        batch: &mut Batch,
        consent: &ConsentId,
        rejected: Option<Rejection>,
    ) -> Result<()> {
        let size = self.revoked_here_at(consent)?.unwrap_or_else(|| self.ledger.replica().size().0);
        let revocation = LocalRevocation { rejected: rejected.map(|rejection| rejection.0), size };
        LOCAL_REVOCATIONS.put(&self.store, batch, consent, &revocation);
        Ok(())
    }
}
