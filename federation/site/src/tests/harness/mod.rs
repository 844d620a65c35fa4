//! A federation in one thread, without Raft or real time.
//!
//! The commands that the nodes submit become one batch of every replica, certified with the core's own keys. Peers and
//! disks answer at once, so an operation waits only for the ledger or the clock. By default no worker runs, and
//! [`World::commit`] does their rounds in a fixed order; [`World::with_workers`] starts the real ones instead.

mod access;
mod actions;
mod assessed;
mod backups;
mod copies;
mod executor;
mod false_time;
mod filing;
mod fixtures;
mod founding;
mod joining;
mod node;
mod ports;
mod reconciling;
mod transfers;

use std::mem::take;
use std::ops::Index;
use std::pin::pin;
use std::sync::Arc;

use futures::FutureExt;
use rand::SeedableRng;
use rand_chacha::ChaCha20Rng;
use tessera_consensus::checkpoint::{Certificate, SignedCheckpoint, cosign};
use tessera_consensus::kernel::KIND_MEMBERSHIP;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::wire::v1::{self, Role};
use tessera_consensus::{Lane, UnixMillis};
use tessera_policy::{ConsentId, Identifier};
use tessera_storage::engine::Batch;

pub use access::STUDY;
pub use assessed::{EXAMINED, examined};
pub use backups::Backup;
pub use executor::{Executor, START};
pub use fixtures::{identifier, image, image_of, object, patient, study_of, treatment_at_b};
pub use founding::{FRESHNESS_LIMIT_MS, site_id};
pub use node::Node;

use self::founding::Credentials;
use self::node::Host;
use self::ports::Network;
use crate::features::consent::{RevokeConsent, Revoked};
use crate::ports::Runtime;
use crate::{Result, lock};

pub const A: usize = 0;
pub const B: usize = 1;
pub const C: usize = 2;
/// Not in the core, so it asks its peers for patient keys.
pub const CLINIC: usize = 3;
pub const REGULATOR: usize = 4;
const FOUNDERS: [(&str, Role); 5] = [
    ("hospital-a", Role::Core),
    ("hospital-b", Role::Core),
    ("hospital-c", Role::Core),
    ("clinic", Role::Member),
    ("regulator", Role::Observer),
];

pub const SECOND_MS: u64 = 1_000;
pub const HOUR_MS: u64 = 3_600_000;
pub const QUIET_PERIOD_MS: u64 = 30_000;
/// Commits after which an operation counts as stuck.
const COMMITS_MAX: usize = 100;

/// The output of an operation that must not wait.
#[track_caller]
pub fn ready<T>(operation: impl Future<Output = T>) -> T {
    operation.now_or_never().expect("the operation does not wait")
}

/// The value of an operation that must succeed without waiting.
#[track_caller]
pub fn ok<T>(operation: impl Future<Output = Result<T>>) -> T {
    ready(operation).expect("the operation succeeds")
}

/// The code of a result's error, or `None` on success.
pub fn error_code<T>(result: Result<T>) -> Option<&'static str> {
    result.err().map(|error| error.code())
}

pub struct World {
    nodes: Vec<Node>,
    pub executor: Executor,
    pub network: Arc<Network>,
    has_workers: bool,
}

impl Index<usize> for World {
    type Output = Node;

    fn index(&self, index: usize) -> &Node {
        &self.nodes[index]
    }
}

impl World {
    /// Three core hospitals, a clinic and a regulator.
    pub fn new() -> Self {
        Self::with_sites_at_a(&["hospital-a"])
    }

    /// Node A represents these sites, which may include another node's.
    pub fn with_sites_at_a(sites: &[&str]) -> Self {
        Self::found(sites, true)
    }

    /// The genesis has no index keys, and the core has yet to generate them.
    pub fn without_keys() -> Self {
        Self::found(&["hospital-a"], false)
    }

    fn found(sites: &[&str], has_keys: bool) -> Self {
        let (executor, network) = (Executor::default(), Arc::<Network>::default());
        let mut rng = executor.runtime().rng();
        let founders = FOUNDERS.map(|(name, role)| {
            let own = [name];
            Credentials::generate(name, role, if name == FOUNDERS[A].0 { sites } else { &own }, &mut rng)
        });
        let genesis = founding::genesis(&founders, has_keys, &mut rng);
        let hosts = founders.map(|founder| Host::new(founder, genesis.clone(), executor.runtime(), network.clone()));
        let world = Self { nodes: hosts.into_iter().map(Node::open).collect(), executor, network, has_workers: false };
        world.commit();
        world
    }

    /// Every node runs its workers, and they have done their first rounds.
    pub fn with_workers() -> Self {
        Self::new().start_workers()
    }

    pub fn start_workers(self) -> Self {
        let world = Self { has_workers: true, ..self };
        world.nodes.iter().for_each(|node| node.start());
        world.commit();
        world
    }

    /// The true time.
    pub fn now(&self) -> UnixMillis {
        self.executor.now()
    }

    /// Crashes a node and opens it again.
    pub fn restart(&mut self, index: usize) {
        self.restart_with(index, |_| {});
    }

    pub fn restart_with(&mut self, index: usize, change: impl FnOnce(&mut Host)) {
        assert!(!self.has_workers, "workers cannot be stopped");
        let mut host = self[index].host.crashed();
        change(&mut host);
        self.nodes[index] = Node::open(host);
    }

    /// Admits another observer, which copies the ledger and becomes `REGULATOR`.
    pub fn admit_regulator(&mut self) {
        let new =
            Credentials::generate("province", Role::Observer, &["province"], &mut ChaCha20Rng::from_seed([7; 32]));
        let admission = Proposed::new([7; 16], Change::Admit(Box::new(new.join.clone()))).to_bytes();
        [A, B].iter().for_each(|node| self[*node].enqueue(KIND_MEMBERSHIP, admission.clone(), None));
        self.commit();
        let genesis = self[A].replica().genesis().clone();
        let mut host = Host::new(new, genesis, self.executor.runtime(), self.network.clone());
        host.ledger_disk = self[REGULATOR].host.crashed().ledger_disk;
        self.nodes[REGULATOR] = Node::open(host);
        self.commit();
    }

    /// Lets a second pass, so that the certificate is newer than the last one, and commits.
    pub fn commit(&self) {
        self.executor.advance(SECOND_MS);
        self.commit_instantly();
    }

    pub fn commit_times(&self, count: usize) {
        (0..count).for_each(|_| self.commit());
    }

    /// Applies and certifies one batch everywhere, and lets the nodes act on it. No timer fires.
    pub fn commit_instantly(&self) {
        self.apply_uncertified();
        let certificate = self.certificate(self.now());
        for node in &self.nodes {
            node.take_certificate(certificate.clone());
            if !self.has_workers {
                node.run_workers_once();
            }
        }
        self.executor.run_until_stalled();
    }

    /// Applies one batch everywhere. Without workers it has up to 128 commands of each node and lane.
    pub fn apply_uncertified(&self) {
        self.apply_dated(self.now());
    }

    fn apply_dated(&self, time: UnixMillis) {
        self.executor.run_until_stalled();
        for node in self.nodes.iter().filter(|_| !self.has_workers) {
            for lane in Lane::ALL {
                ok(node.submitter.submit(lane));
            }
        }
        let batch = v1::Batch {
            version: v1::VERSION,
            previous: *self[A].replica().federation().hash(),
            time,
            proposer: self[A].id(),
            submissions: take(&mut lock(&self.network.submitted)),
        };
        for node in &self.nodes {
            node.replica().apply_batch(&batch, Batch::new()).expect("the batch applies");
            node.ledger_advanced();
        }
    }

    /// A certificate of the whole ledger, dated `time`.
    pub fn certificate(&self, time: UnixMillis) -> Certificate {
        let replica = self[A].replica();
        let checkpoint = replica.checkpoint().expect("a checkpoint");
        let core = replica.core().expect("a core");
        let signatures = (A..=CLINIC).filter(|node| core.member(&self[*node].id()).is_some()).map(|signer| {
            let name = FOUNDERS[signer].0.parse().expect("a signer's name");
            cosign(&checkpoint, &name, &self[signer].host.credentials.checkpoint, time.seconds())
        });
        let signed = SignedCheckpoint::new(checkpoint, signatures.collect()).expect("a note");
        signed.verify(&core, replica.federation()).expect("a certificate")
    }

    /// Commits for as long as an operation waits.
    pub fn while_committing<T>(&self, operation: impl Future<Output = T>) -> T {
        let mut operation = pin!(operation);
        for _ in 0..COMMITS_MAX {
            if let Some(output) = operation.as_mut().now_or_never() {
                return output;
            }
            self.commit();
        }
        panic!("the operation is stuck");
    }

    /// Lets the ledger grow by entries that have no effect.
    pub fn commit_filler(&self, count: u64) {
        self[B].enqueue_filler(count);
        while self[B].outbox().waiting() > 0 {
            self.commit();
        }
    }

    /// Commits a 30-day grant to hospital B for treatment, attested by `recorder`.
    pub fn grant(&self, recorder: usize, patient: &Identifier) -> ConsentId {
        let consent = self[recorder].record_grant(patient);
        self.commit();
        consent
    }

    pub fn grant_for(&self, recorder: usize, patient: &Identifier, ms: u64, code: Option<&str>) -> ConsentId {
        let consent = self[recorder].record_grant_for(patient, ms, code);
        self.commit();
        consent
    }

    /// The patient revokes a consent at a site, and may say who they are.
    pub fn revoke(&self, at: usize, consent: ConsentId, patient: Option<&Identifier>) -> Result<Revoked> {
        let request = RevokeConsent { consent, patient: patient.map(Identifier::reveal_command_form) };
        self.while_committing(self[at].consent.consents.revoke(&self[at].caller(), request))
    }

    /// Runs the registrar to its end: a withdrawal, the new record and a tag conflict each take a round.
    pub fn register(&self, at: usize) {
        for _ in 0..3 {
            self[at].register_quiet();
            self.commit();
        }
    }
}

/// The items of a list, read in pages of two. Every page but the last must be full.
pub fn paged<T>(mut read: impl FnMut(crate::store::Paging) -> crate::store::Page<T>) -> Vec<T> {
    let (mut all, mut after) = (Vec::new(), None);
    loop {
        let page = read(crate::store::Paging::new(after, 2));
        assert!(page.items.len() == 2 || (page.items.len() < 2 && page.next.is_none()));
        all.extend(page.items);
        let Some(next) = page.next else { return all };
        assert!(after.replace(next) < Some(next));
    }
}
