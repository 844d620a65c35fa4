//! Downloads ledger entries that were pruned here, in bundles, from peers that have them.
//!
//! This happens before a patient's records are read, so readers need not know about pruning. If no peer answers,
//! a history reports what is missing and a holder refuses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::follow::{Bundle, Coming};
use tessera_consensus::replica::ReplicaError;
use tessera_consensus::{LedgerIndex, NodeId};
use tessera_federation::blind::IdentifierKey;
use tessera_federation::history;
use tessera_storage::engine::EngineError;

use super::Ledger;
use crate::Result;
use crate::ports::{Peers, Runtime};

/// How long a lookup waits for pruned entries.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(15);
/// One round for the entries that name the sites, one for their records, and two for new arrivals and busy peers.
const ROUNDS_MAX: usize = 4;
const BUSY_PAUSE: Duration = Duration::from_millis(250);
const BUSY_RETRIES_MAX: usize = 8;

pub struct PrunedEntries {
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

impl PrunedEntries {
    /// Downloads the pruned entries under these keys. Returns whether all are here now.
    pub async fn restore_for(&self, keys: &[IdentifierKey]) -> Result<bool> {
        if !self.ledger.is_pruned() {
            return Ok(true);
        }
        let rounds = async {
            for _ in 0..ROUNDS_MAX {
                let missing: Vec<LedgerIndex> =
                    Vec::from_iter(history::look_up(self.ledger.replica(), keys)?.elsewhere());
                if missing.is_empty() {
                    return Ok(true);
                }
                self.download(missing).await?;
            }
            Ok(false)
        };
        self.runtime.timeout(DOWNLOAD_TIMEOUT, rounds).await.unwrap_or(Ok(false))
    }

    /// Downloads those of these entries that were pruned. One that no peer supplies in time stays missing.
    pub async fn restore(&self, mut indices: Vec<LedgerIndex>) -> Result<()> {
        indices.retain(|index| matches!(self.ledger.replica().entry(*index), Err(ReplicaError::Elsewhere { .. })));
        if indices.is_empty() {
            return Ok(());
        }
        self.runtime.timeout(DOWNLOAD_TIMEOUT, self.download(indices)).await.unwrap_or(Ok(()))
    }

    async fn download(&self, indices: Vec<LedgerIndex>) -> Result<()> {
        let mut bundles: BTreeMap<u64, BTreeSet<LedgerIndex>> = BTreeMap::new();
        for index in indices {
            bundles.entry(Bundle::of(index)).or_default().insert(index);
        }
        for (number, wanted) in bundles {
            let store = |bundle: &Bundle| {
                self.ledger.replica().keep_entries(number, bundle.entries(), |index, _| wanted.contains(&index))
            };
            self.download_bundle(number, store).await?;
        }
        Ok(())
    }

    /// Asks one peer after another for a bundle until `store` accepts it. Returns whether it did.
    pub async fn download_bundle(
        &self,
        number: u64,
        store: impl Fn(&Bundle) -> Result<bool, ReplicaError> + Send + Sync,
    ) -> Result<bool> {
        // Connected peers first, a different one for each bundle; then the core, which has everything.
        let mut peers = self.peers.connected();
        let first = number as usize % peers.len().max(1);
        peers.rotate_left(first);
        let core: Vec<NodeId> = self.ledger.core_nodes()?.into_iter().filter(|node| !peers.contains(node)).collect();
        for peer in peers.into_iter().chain(core) {
            let Some(bundle) = self.request_bundle(peer, number).await? else { continue };
            match store(&bundle) {
                Ok(false) => {}
                // Reading goes on with the entries that are here.
                Err(ReplicaError::Engine(EngineError::DiskFull { .. })) => return Ok(false),
                stored => return Ok(stored?),
            }
        }
        Ok(false)
    }

    async fn request_bundle(&self, peer: NodeId, number: u64) -> Result<Option<Bundle>> {
        let (mut bundle, mut retries) = (Bundle::new(number), 0);
        loop {
            let Ok(reply) = self.peers.follow(peer, bundle.request()).await else { return Ok(None) };
            match bundle.take(reply, self.ledger.replica())? {
                Ok(Coming::More) => {}
                Ok(Coming::Whole) => return Ok(Some(bundle)),
                // A peer that sent the beginning has the rest, and is only busy.
                Ok(Coming::Nothing) if !bundle.entries().is_empty() && retries < BUSY_RETRIES_MAX => {
                    retries += 1;
                    self.runtime.sleep(BUSY_PAUSE).await;
                }
                Ok(Coming::Nothing) => return Ok(None),
                Err(fault) => {
                    self.peers.report_fault(peer, &fault);
                    return Ok(None);
                }
            }
        }
    }
}
