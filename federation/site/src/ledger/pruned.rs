//! Downloads ledger entries that were pruned here, in bundles, from peers that have them.
//!
//! This happens before a patient's records are read, so readers need not know about pruning. If no peer answers,
//! a history reports what is missing and a holder refuses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use tessera_consensus::follow::{Bundle, Coming};
use tessera_consensus::replica::ReplicaError;
use tessera_consensus::{LedgerIndex, NodeId};
use tessera_federation::blind::IdentifierKey;
use tessera_federation::history;
use tessera_storage::engine::EngineError;

use super::Ledger;
use crate::ports::{Peers, Runtime};
use crate::{Result, lock};

/// How long a lookup waits for pruned entries.
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(15);
/// One round for the entries that name the sites, one for their records, and two for new arrivals and failed requests.
const ROUNDS_MAX: usize = 4;
const BUSY_PAUSE: Duration = Duration::from_millis(250);
const BUSY_RETRIES_MAX: usize = 8;

pub struct PrunedEntries {
    ledger: Arc<Ledger>,
    peers: Arc<dyn Peers>,
    runtime: Arc<dyn Runtime>,
    /// The peers that a download is using. A peer serves one request of this node at a time.
    in_use: Mutex<BTreeSet<NodeId>>,
}

/// One download's use of a peer. It ends when dropped, so also when the download times out.
struct Turn<'a> {
    in_use: &'a Mutex<BTreeSet<NodeId>>,
    peer: NodeId,
}

impl Drop for Turn<'_> {
    fn drop(&mut self) {
        lock(self.in_use).remove(&self.peer);
    }
}

/// The result of asking one peer for a bundle.
enum Answer {
    Whole(Bundle),
    /// Another download is using the peer, so it was not asked.
    InUse,
    /// The peer lacks the bundle or is busy: its reply is the same.
    Nothing,
    /// The peer is unreachable or faulty.
    Failed,
}

impl PrunedEntries {
    pub(crate) fn new(ledger: Arc<Ledger>, peers: Arc<dyn Peers>, runtime: Arc<dyn Runtime>) -> Self {
        Self { ledger, peers, runtime, in_use: Mutex::default() }
    }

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
    ///
    /// Busy peers are asked again after a pause, for as long as a lookup waits.
    pub async fn download_bundle(
        &self,
        number: u64,
        store: impl Fn(&Bundle) -> Result<bool, ReplicaError> + Send + Sync,
    ) -> Result<bool> {
        // Connected peers first, a different one for each bundle; then the core, which has everything.
        let mut peers = self.peers.connected();
        let first = number as usize % peers.len().max(1);
        peers.rotate_left(first);
        let core = self.ledger.core_nodes()?;
        let unconnected: Vec<NodeId> = core.iter().copied().filter(|node| !peers.contains(node)).collect();
        peers.extend(unconnected);
        let deadline = self.runtime.monotonic().plus_ms(DOWNLOAD_TIMEOUT.as_millis() as u64);
        loop {
            let mut busy = Vec::new();
            for peer in peers {
                match self.request_bundle(peer, number).await? {
                    Answer::Whole(bundle) => match store(&bundle) {
                        Ok(false) => {}
                        // Reading goes on with the entries that are here.
                        Err(ReplicaError::Engine(EngineError::DiskFull { .. })) => return Ok(false),
                        stored => return Ok(stored?),
                    },
                    Answer::InUse => busy.push(peer),
                    // A core node is only busy. Others may have pruned the bundle too, and are not waited for.
                    Answer::Nothing if core.contains(&peer) => busy.push(peer),
                    Answer::Nothing | Answer::Failed => {}
                }
            }
            if busy.is_empty() || self.runtime.monotonic() >= deadline {
                return Ok(false);
            }
            self.runtime.sleep(BUSY_PAUSE).await;
            peers = busy;
        }
    }

    fn take_turn(&self, peer: NodeId) -> Option<Turn<'_>> {
        let is_free = lock(&self.in_use).insert(peer);
        if is_free { Some(Turn { in_use: &self.in_use, peer }) } else { None }
    }

    async fn request_bundle(&self, peer: NodeId, number: u64) -> Result<Answer> {
        let Some(_turn) = self.take_turn(peer) else { return Ok(Answer::InUse) };
        let (mut bundle, mut retries) = (Bundle::new(number), 0);
        loop {
            let Ok(reply) = self.peers.follow(peer, bundle.request()).await else { return Ok(Answer::Failed) };
            match bundle.take(reply, self.ledger.replica())? {
                Ok(Coming::More) => {}
                Ok(Coming::Whole) => return Ok(Answer::Whole(bundle)),
                // A peer that sent the beginning has the rest, and is only busy.
                Ok(Coming::Nothing) if !bundle.entries().is_empty() && retries < BUSY_RETRIES_MAX => {
                    retries += 1;
                    self.runtime.sleep(BUSY_PAUSE).await;
                }
                Ok(Coming::Nothing) => return Ok(Answer::Nothing),
                Err(fault) => {
                    self.peers.report_fault(peer, &fault);
                    return Ok(Answer::Failed);
                }
            }
        }
    }
}
