//! Downloads of pruned entries from a peer that serves one request of a node at a time.

use std::fmt::Display;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::future::BoxFuture;
use tessera_consensus::follow::{self, Bundle, FollowReply, FollowRequest, Giving};
use tessera_consensus::replica::ReplicaError;
use tessera_consensus::wire::v1::Submission;
use tessera_consensus::{LedgerIndex, NodeId};
use tessera_federation::outbox::SubmitOutcome;
use tessera_federation::wire::v1::{BlindAnswer, BlindRequest, HpkeSealed};
use tessera_federation::wire::v2::{SiteReply, SiteRequest};

use super::harness::{A, B, C, CLINIC, SECOND_MS, World, patient};
use crate::ledger::{Ledger, PrunedEntries};
use crate::lock;
use crate::ports::{PeerError, PeerReply, Peers, Runtime};

const TRANSFER_TIME: Duration = Duration::from_millis(400);

/// The only peer that hospital A reaches. It admits requests as a real node does.
struct Archive {
    node: NodeId,
    asker: NodeId,
    ledger: Arc<Ledger>,
    runtime: Arc<dyn Runtime>,
    giving: Mutex<Giving>,
}

impl Peers for Archive {
    fn connected(&self) -> Vec<NodeId> {
        vec![self.node]
    }

    fn follow(&self, node: NodeId, mut request: FollowRequest) -> PeerReply<'_, FollowReply> {
        Box::pin(async move {
            if node != self.node {
                return Err(PeerError("unreachable".into()));
            }
            let is_admitted = lock(&self.giving).admit(self.asker, &mut request);
            if is_admitted {
                self.runtime.sleep(TRANSFER_TIME).await;
                lock(&self.giving).leave(&self.asker);
            }
            Ok(follow::serve(self.ledger.replica(), &request).expect("a working disk"))
        })
    }

    fn submit_locally(&self, _: &[Submission]) -> Option<BoxFuture<'_, Vec<SubmitOutcome>>> {
        None
    }

    fn submit(&self, _: NodeId, _: Vec<Submission>) -> PeerReply<'_, Vec<SubmitOutcome>> {
        unreachable!("a download submits nothing")
    }

    fn evaluate(&self, _: NodeId, _: BlindRequest) -> PeerReply<'_, BlindAnswer> {
        unreachable!("a download needs no keys")
    }

    fn blinding_keys(&self, _: NodeId) -> PeerReply<'_, Option<HpkeSealed>> {
        unreachable!("a download needs no keys")
    }

    fn ask_site(&self, _: NodeId, _: SiteRequest) -> PeerReply<'_, SiteReply> {
        unreachable!("a download asks no site")
    }

    fn report_fault(&self, _: NodeId, what: &dyn Display) {
        panic!("an honest node was accused: {what}");
    }
}

struct Scene {
    world: World,
    archive: Arc<Archive>,
    entries: Arc<PrunedEntries>,
}

impl Scene {
    /// Hospital A has pruned its ledger, and reaches only `peer`.
    fn new(peer: usize) -> Self {
        let world = World::new();
        for number in [1, 2] {
            world.grant(C, &patient(number));
        }
        world.prune(A);
        let runtime: Arc<dyn Runtime> = world[A].host.runtime.clone();
        let archive = Arc::new(Archive {
            node: world[peer].id(),
            asker: world[A].id(),
            ledger: world[peer].base.ledger.clone(),
            runtime: runtime.clone(),
            giving: Mutex::default(),
        });
        let entries = Arc::new(PrunedEntries::new(world[A].base.ledger.clone(), archive.clone(), runtime));
        Self { world, archive, entries }
    }

    fn missing(&self) -> Vec<LedgerIndex> {
        let replica = self.world[A].replica();
        let is_pruned = |index: &LedgerIndex| matches!(replica.entry(*index), Err(ReplicaError::Elsewhere { .. }));
        (0..replica.size().0).map(LedgerIndex).filter(is_pruned).collect()
    }

    fn start_download(&self, index: LedgerIndex) {
        let entries = self.entries.clone();
        let download = async move { entries.restore(vec![index]).await.expect("a working disk") };
        self.archive.runtime.spawn(Box::pin(download));
    }
}

#[test]
fn concurrent_downloads_take_turns_at_an_archive_outside_the_core() {
    let scene = Scene::new(CLINIC);
    let missing = scene.missing();
    let wanted = [missing[0], missing[missing.len() - 1]];
    for index in wanted {
        scene.start_download(index);
    }
    scene.world.executor.advance(15 * SECOND_MS);
    for index in wanted {
        assert!(!scene.missing().contains(&index), "entry {} is missing", index.0);
    }
}

#[test]
fn a_download_waits_for_a_busy_core_node() {
    let scene = Scene::new(B);
    let wanted = scene.missing()[0];
    let archive = &scene.archive;
    // A request that no download made holds hospital A's place.
    assert!(lock(&archive.giving).admit(archive.asker, &mut Bundle::new(0).request()));
    scene.start_download(wanted);
    scene.world.executor.advance(5 * SECOND_MS);
    assert!(scene.missing().contains(&wanted));

    lock(&archive.giving).leave(&archive.asker);
    scene.world.executor.advance(5 * SECOND_MS);
    assert!(!scene.missing().contains(&wanted));
}
