//! This site's own records about consents: those that the ledger has not accepted yet, and those revoked here.

use std::sync::{Arc, Mutex, MutexGuard};

use serde::{Deserialize, Serialize};
use tessera_consensus::LedgerSize;
use tessera_consensus::kernel::Rejection;
use tessera_federation::wire::v1::ConsentDetails;
use tessera_policy::{ConsentId, Identifier};
use tessera_storage::engine::Batch;

use super::terms::is_denial;
use crate::ledger::Ledger;
use crate::store::{Prefix, Store, VaultError};
use crate::{Result, SiteError, StorageError, lock};

/// Pending consents that are read at a time.
const PENDING_MAX: usize = 100_000;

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
    ledger: Arc<Ledger>,
    size_at_start: LedgerSize,
    updating: Mutex<()>,
}

impl ConsentRecords {
    pub(crate) fn new(store: Arc<Store>, ledger: Arc<Ledger>) -> Self {
        Self { size_at_start: ledger.replica().size(), store, ledger, updating: Mutex::default() }
    }

    /// Held from reading a pending consent until its change is submitted.
    pub(super) fn lock(&self) -> MutexGuard<'_, ()> {
        lock(&self.updating)
    }

    pub(crate) fn pending(&self, consent: &ConsentId) -> Result<Option<PendingConsent>> {
        self.store.get(Prefix::PendingConsents, consent.as_bytes())
    }

    pub(super) fn all_pending(&self) -> Result<Vec<PendingConsent>> {
        self.store.all(Prefix::PendingConsents, PENDING_MAX)
    }

    /// The denials that the ledger does not have yet, under the identifiers that `is_wanted` accepts.
    pub(crate) fn pending_denials(&self, is_wanted: impl Fn(&Identifier) -> bool) -> Result<Vec<ConsentDetails>> {
        let counts = |it: &PendingConsent| is_denial(&it.details.terms) && !it.is_revoked && is_wanted(&it.identifier);
        Ok(self.all_pending()?.into_iter().filter(counts).map(|pending| pending.details).collect())
    }

    /// How many consents wait to be resubmitted.
    pub fn queued_retries(&self) -> Result<u64> {
        Ok(self.all_pending()?.iter().filter(|pending| pending.state == PendingState::Conflicted).count() as u64)
    }

    pub(super) fn put_pending(&self, batch: &mut Batch, pending: &PendingConsent) {
        self.store.put(batch, Prefix::PendingConsents, pending.details.consent.as_bytes(), pending);
    }

    pub(super) fn delete_pending(&self, batch: &mut Batch, consent: &ConsentId) {
        self.store.delete(batch, Prefix::PendingConsents, consent.as_bytes());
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
        match self.store.get(Prefix::LocalRevocations, consent.as_bytes()) {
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
        self.store.put(batch, Prefix::LocalRevocations, consent.as_bytes(), &revocation);
        Ok(())
    }
}
