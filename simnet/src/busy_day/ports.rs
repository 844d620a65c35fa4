//! The ports of a site in a federation without faults.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::time::Duration;

use futures::future::{self, BoxFuture};
use openraft::AsyncRuntime;
use rand::SeedableRng;
use rand_chacha::ChaCha20Rng;
use tessera_clinical::facts::ImageFacts;
use tessera_consensus::clock::Clocks;
use tessera_consensus::follow::{FollowReply, FollowRequest};
use tessera_consensus::kernel::Outcome;
use tessera_consensus::wire::v1::Submission;
use tessera_consensus::{LedgerIndex, NodeId, UnixMillis};
use tessera_federation::blind::budget::DAY_MS;
use tessera_federation::outbox::SubmitOutcome;
use tessera_federation::retrieve::{Failure, Summary};
use tessera_federation::wire::v1::{BlindAnswer, BlindRequest, HpkeSealed};
use tessera_federation::wire::v2::{SiteReply, SiteRequest};
use tessera_site::Site;
use tessera_site::catalogue::copies::CopyId;
use tessera_site::catalogue::corrections::Corrected;
use tessera_site::catalogue::{ObjectRecord, StudyRecord};
use tessera_site::ledger::Changes;
use tessera_site::ports::{
    ImageError, Images, PeerError, PeerReply, Peers, Runtime, StudyCorrection, Transfer, Transfers,
};

use crate::clock::now_us;
use crate::founding::EPOCH;
use crate::runtime::{Life, NodeRuntime, lock};

/// The first midnight UTC after [`EPOCH`].
pub const START: UnixMillis = UnixMillis((EPOCH.0 / DAY_MS + 1) * DAY_MS);
const ROUND_TRIP: Duration = Duration::from_millis(50);

/// What all nodes share: the time, the tasks and the links.
#[derive(Default)]
pub struct Environment {
    pub life: Life,
    pub sites: Mutex<BTreeMap<NodeId, Weak<Site>>>,
    /// The commands for the next batch.
    pub submitted: Mutex<Vec<Submission>>,
    /// A core node that answers nobody.
    pub unreachable: Mutex<Option<NodeId>>,
    /// The time that has passed without any timer firing, as in a suspended machine.
    skipped_ms: AtomicU64,
    next_seed: AtomicU64,
}

impl Environment {
    pub fn now(&self) -> UnixMillis {
        self.clocks().wall
    }

    pub fn skip_to_midnight(&self) {
        self.skipped_ms.fetch_add(DAY_MS - self.now().0 % DAY_MS, Ordering::Relaxed);
    }
}

impl Runtime for Environment {
    fn clocks(&self) -> Clocks {
        let boot_ms = now_us() / 1_000 + self.skipped_ms.load(Ordering::Relaxed);
        Clocks { wall: START.plus_ms(boot_ms), boot_ms }
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        Box::pin(NodeRuntime::sleep(duration))
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.life.spawn(task);
    }

    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>) {
        work();
    }

    fn rng(&self) -> ChaCha20Rng {
        ChaCha20Rng::seed_from_u64(self.next_seed.fetch_add(1, Ordering::Relaxed))
    }
}

/// One node's links, and its images, which exist only in the catalogue.
pub struct NodePorts {
    pub environment: Arc<Environment>,
    pub node: NodeId,
}

fn unused<T: Send + 'static>() -> PeerReply<'static, T> {
    Box::pin(future::ready(Err(PeerError("this run exchanges only commands and keys".into()))))
}

impl Peers for NodePorts {
    fn connected(&self) -> Vec<NodeId> {
        Vec::new()
    }

    /// The submitter reads real outcomes from the ledger, so these only say that the commands were accepted.
    fn submit_locally(&self, submissions: &[Submission]) -> Option<BoxFuture<'_, Vec<SubmitOutcome>>> {
        lock(&self.environment.submitted).extend_from_slice(submissions);
        let accepted = SubmitOutcome::Placed { index: LedgerIndex(0), outcome: Outcome::Applied };
        Some(Box::pin(future::ready(vec![accepted; submissions.len()])))
    }

    fn submit(&self, _: NodeId, _: Vec<Submission>) -> PeerReply<'_, Vec<SubmitOutcome>> {
        unused()
    }

    fn evaluate(&self, node: NodeId, request: BlindRequest) -> PeerReply<'_, BlindAnswer> {
        Box::pin(async move {
            NodeRuntime::sleep(ROUND_TRIP).await;
            let site = lock(&self.environment.sites).get(&node).and_then(Weak::upgrade);
            let site = site.filter(|_| *lock(&self.environment.unreachable) != Some(node));
            let site = site.ok_or_else(|| PeerError("unreachable".into()))?;
            site.base.evaluator.evaluate(self.node, &request).await.map_err(|error| PeerError(error.to_string()))
        })
    }

    fn blinding_keys(&self, _: NodeId) -> PeerReply<'_, Option<HpkeSealed>> {
        unused()
    }

    fn follow(&self, _: NodeId, _: FollowRequest) -> PeerReply<'_, FollowReply> {
        unused()
    }

    fn ask_site(&self, _: NodeId, _: SiteRequest) -> PeerReply<'_, SiteReply> {
        unused()
    }

    fn report_fault(&self, node: NodeId, what: &dyn Display) {
        panic!("the honest node {} was accused: {what}", node.short());
    }
}

impl Images for NodePorts {
    fn correct(&self, _: &StudyRecord, _: &StudyCorrection, _: &dyn Fn(u64)) -> Result<Corrected, ImageError> {
        Err(ImageError("this run stores no images".into()))
    }

    fn inspect(&self, object: &ObjectRecord, _: bool) -> Result<Option<ImageFacts>, ImageError> {
        let it = &object.description;
        Ok(Some(ImageFacts::sample(&it.modality, &it.study_description, &it.series_description)))
    }

    fn evict_expired_copies(&self, _: UnixMillis) -> Result<Vec<CopyId>, ImageError> {
        Ok(Vec::new())
    }
}

impl Transfers for NodePorts {
    fn fetch(&self, _: Transfer) -> BoxFuture<'_, Result<Summary, Failure>> {
        unreachable!("this run fetches nothing")
    }

    fn access_changed(&self, _: Changes) {}
}
