//! Raft, following and peers. The workflows are in
//! [`tessera_site`].
//!
//! - [`core`], [`seat`]: Raft and certification on a core node, and whether it is a voter
//! - [`following`], [`retention`], [`audit`]: receiving, pruning and verifying the ledger
//! - [`peers`], [`relays`], [`witnesses`]: the peer network
//! - [`membership`], [`addresses`], [`sites`], [`rotation`], [`convictions`]: commands about the federation's nodes
//! - [`status`], [`voters`]: what the node shows of all this

pub mod activation;
pub mod adapters;
pub mod addresses;
pub mod audit;
mod batch_ends;
mod briefing;
pub(crate) mod claim;
pub mod convictions;
mod copied;
pub mod core;
pub mod epochs;
mod follow_requests;
pub mod following;
mod former;
pub mod hosting;
#[cfg(test)]
mod liars_tests;
pub mod membership;
pub mod peers;
pub(crate) mod pending_recovery;
mod proposal_room;
pub mod purging;
pub mod relays;
pub mod retention;
mod rollbacks;
pub mod rotation;
pub(crate) mod rotation_file;
#[cfg(test)]
mod safety_tests;
pub mod seat;
pub(crate) mod seat_keys;
mod site_setup;
pub mod sites;
pub mod status;
mod succession;
pub mod time_evidence;
pub mod voters;
pub mod witnesses;
#[cfg(test)]
mod witnesses_tests;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::atomic::AtomicBool;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use anyhow::Context;
use peers::Peers;
use tessera_archive::Archive;
use tessera_base::config::Config;
use tessera_base::home::{Home, Secrets};
use tessera_base::warnings::{Disagreement, Recurring};
use tessera_base::{locked, rng};
use tessera_consensus::follow::{self, Input, News};
use tessera_consensus::replica::{self, Replica};
use tessera_consensus::wire::v1::{Genesis, Kind, Role, SignedJoin};
use tessera_consensus::{Epoch, Lane, NodeId, kernel};
use tessera_federation::machine::Machine;
use tessera_federation::net::Downloads;
use tessera_federation::retrieve::Identity;
use tessera_federation::wire::v1::STUDY;
use tessera_site::Site;
use tessera_site::ledger::Ledger;
use tessera_site::store::{Store, Vault};
use tessera_site::submission::CommandContext;
use tessera_site::text::Message;
use tessera_storage::engine::{Batch, Ticket};
use tessera_storage::rocks::{EngineOptions, RocksEngine};
use tokio::sync::{mpsc, watch};

use crate::member::adapters::{NetTransfers, Network};

/// How long a caller waits for something newer to be certified.
const CERTIFIED_WAIT: Duration = Duration::from_secs(10);
/// The ledger is synced less often than the archive, because what a crash loses comes again from Raft's log or from peers.
const LEDGER_LAG_MAX: Duration = Duration::from_millis(200);

/// Shared by the tasks that replicate the ledger. They announce its progress to the site, and serve images from the archive.
pub struct Member {
    pub config: Config,
    pub home: Home,
    pub secrets: Secrets,
    pub node: NodeId,
    pub role: Role,
    pub archive: Arc<Archive>,
    pub replica: Arc<Replica>,
    pub site: Arc<Site>,
    pub copies: Arc<crate::copy_progress::Copies>,
    pub(crate) conversion: crate::conversion_state::ConversionState,
    pub voters: voters::Voters,
    pub(crate) contacts: Mutex<claim::Contacts>,
    rollbacks: Mutex<rollbacks::Rollbacks>,
    pub restrictions: Arc<crate::restrictions::Mirror>,
    hosting: hosting::Hosting,
    network: Arc<Network>,
    transfers: Arc<NetTransfers>,

    /// Why no newer entries are applied.
    ledger_waits: Recurring,
    /// Set once a failure to store certificates is logged; they arrive several times a second.
    certificates_fail: AtomicBool,
    /// During a snapshot download: the entries received, and their total.
    arriving: Mutex<Option<(u64, u64)>>,
    /// Peers that wait here for entries.
    awaiting: Mutex<follow::Awaiting>,
    giving: Mutex<follow::Giving>,
    passed_on: Mutex<follow::PassedOn>,
    follower: OnceLock<mpsc::Sender<Input>>,

    pub settled: watch::Sender<core::Settled>,
    /// The epoch in which the other core nodes left this one behind.
    overtaken: watch::Sender<Option<Epoch>>,
    seat_lost: Mutex<Option<String>>,
    /// Nodes that a recovery survey connects to, although the restored ledger does not know them.
    pub surveyed: Mutex<Vec<SignedJoin>>,
    /// The names of the nodes for which the only core node's recovery waits.
    pub(crate) awaited_by_recovery: Mutex<Vec<String>>,
    /// Set if the core certified another ledger than this node's.
    divergence: OnceLock<Message>,
    disagreement: Disagreement,
}

/// Opens a federation's ledger in `home`, and creates it from the genesis if it is not there.
pub fn open_ledger(home: &Home, genesis: Genesis) -> anyhow::Result<Replica> {
    let federation = genesis.federation_id();
    let mut tables = replica::TABLES.to_vec();
    tables.push(tessera_consensus::raft::state_machine::RAFT_APPLIED);
    let ledger = home.ledger(federation);
    let engine =
        RocksEngine::open(&ledger, &tables, EngineOptions { lag_max: LEDGER_LAG_MAX, ..EngineOptions::default() })
            .map_err(|error| audit::with_way_back(home, federation, error.is_damage(), error))?;
    Replica::open(Arc::new(engine), genesis, Arc::new(Machine))
        .map(|replica| replica.knowing(known_protocol()))
        .map_err(|error| audit::with_way_back(home, federation, error.is_damage(), error))
}

/// The newest protocol version that this program supports. Tests let a development build claim the next one; a release
/// build never does.
fn known_protocol() -> u32 {
    let stands_in = cfg!(debug_assertions) && std::env::var_os("TESSERA_TEST_NEXT_PROTOCOL").is_some();
    kernel::gates::PROTOCOL_VERSION + u32::from(stands_in)
}

impl Member {
    /// Opens the ledger and the site of the federation that is installed in `home`.
    pub fn open(
        home: Home,
        config: Config,
        secrets: Secrets,
        own: &SignedJoin,
        genesis: Genesis,
        archive: Arc<Archive>,
    ) -> anyhow::Result<Arc<Self>> {
        let (federation, node) = (genesis.federation_id(), own.node_id());
        let replica = Arc::new(open_ledger(&home, genesis)?);
        let store = Store::new(archive.engine().clone(), Vault::new(&secrets.site, federation, rng()));
        if replica.is_diverged() {
            anyhow::ensure!(epochs::give_in(&replica, &**archive.engine(), store.vault())?, following::DIVERGED);
        }
        let role = kernel::node(replica.view(), &node)?.map_or(own.join.role, |record| record.role);
        let network = Arc::new(Network::new(replica.clone()));
        let sites = config.site.iter().map(|site| site.id.clone()).collect();
        let settings = config.transfers.clone().unwrap_or_default();
        let transfers = Arc::new(NetTransfers {
            downloads: Downloads::new(settings.download_limit(), settings.compression()),
            uploads: Default::default(),
            network: network.clone(),
            archive: archive.clone(),
            identity: Identity { federation, node, sites, command_key: secrets.command.clone() },
            changes: watch::Sender::default(),
        });
        let site = Arc::new(site_setup::open(&secrets, role, &replica, store, &transfers)?);
        let restrictions = crate::restrictions::open(&home, &site)?;
        former::carry_over(&home, &site)?;
        let copies = Arc::new(crate::copy_progress::Copies::new(&config.off_site));
        if !config.off_site.is_empty() {
            site.base.store.attach_copy(copies.clone());
        }
        let (folder, progress) = (home.clone(), copies.clone());
        site.pinned_evidence().attach_backups(move || crate::backup_state::protected_until(&folder, &progress));
        Ok(Arc::new(Self {
            copies,
            voters: voters::Voters::default(),
            conversion: Default::default(),
            contacts: Mutex::default(),
            rollbacks: Mutex::default(),
            restrictions,
            hosting: hosting::Hosting::default(),
            ledger_waits: Recurring::default(),
            certificates_fail: AtomicBool::new(false),
            arriving: Mutex::default(),
            awaiting: Mutex::default(),
            giving: Mutex::default(),
            passed_on: Mutex::new(follow::PassedOn::after(replica.certificate().as_ref())),
            follower: OnceLock::new(),
            settled: watch::Sender::default(),
            overtaken: watch::Sender::default(),
            seat_lost: Mutex::default(),
            surveyed: Mutex::default(),
            awaited_by_recovery: Mutex::default(),
            divergence: OnceLock::new(),
            disagreement: Disagreement::default(),
            config,
            home,
            secrets,
            node,
            role,
            archive,
            replica,
            site,
            network,
            transfers,
        }))
    }

    pub fn ledger(&self) -> &Ledger {
        &self.site.base.ledger
    }

    fn vault(&self) -> &Vault {
        self.site.base.store.vault()
    }

    pub fn peers(&self) -> anyhow::Result<&Peers> {
        self.network.peers()
    }

    /// This node's Raft instance, while it is a voter.
    pub fn core(&self) -> Option<core::CoreHandle> {
        self.network.core()
    }

    /// Records that a member sent what no honest node sends.
    pub fn suspect(&self, peer: NodeId, what: &dyn Display) {
        self.network.report_fault(peer, what);
    }

    pub fn peer_name(&self, peer: &NodeId) -> String {
        self.ledger().node_name(peer)
    }

    /// Records that two nodes hold different ledgers. People must find out which is wrong.
    pub fn set_divergence(&self, what: String) {
        self.note_divergence(what.into());
    }

    fn note_divergence(&self, what: Message) {
        if self.divergence.set(what).is_ok() {
            let what = self.divergence.get().map(Message::as_str);
            tracing::error!(what, "the local ledger diverges from another node's");
        }
    }

    /// Queues a command about the federation's nodes in the urgent lane.
    fn enqueue(&self, kind: Kind, public: Vec<u8>) -> tessera_site::Result<Ticket> {
        let draft = CommandContext::None.draft(Lane::Urgent, kind, public, None);
        self.site.base.commands.enqueue(vec![draft], Batch::new())
    }

    /// Called when a core node's replica has applied a batch. Registrations, which are nearly all that is written, concern
    /// nobody before they are certified, except peers that wait for the entries.
    pub fn committed(&self, kinds: &BTreeSet<Kind>) {
        if kinds.iter().any(|kind| *kind != STUDY) || !locked(&self.awaiting).is_empty() {
            self.advanced();
        }
    }

    /// Called when the replica has applied entries or stored a certificate.
    pub fn advanced(&self) {
        self.site.ledger_advanced();
    }

    /// The certified size, as soon as it exceeds `beyond` or after a while.
    pub async fn await_certified(&self, beyond: u64) -> anyhow::Result<u64> {
        let certified = || self.ledger().progress().certified_size;
        let more = self.ledger().wait_for(|| Some(certified()).filter(|size| *size > beyond));
        Ok(tokio::time::timeout(CERTIFIED_WAIT, more).await.unwrap_or_else(|_| certified()))
    }

    /// Passes a certificate that a peer has shown to the follower.
    pub fn hear_of(&self, news: News) {
        if let Some(follower) = self.follower.get() {
            let full = follower.try_send(Input::Gossip { from: self.node, news }).is_err();
            tracing::trace!(full, "checkpoint announcement for the follower");
        }
    }

    pub fn set_follower(&self, inputs: mpsc::Sender<Input>) {
        let set_before = self.follower.set(inputs).is_err();
        debug_assert!(!set_before, "the follower is set once");
    }

    /// The newest certified checkpoint, with its signatures.
    pub fn certified_note(&self) -> anyhow::Result<String> {
        let certificate = self.replica.certificate();
        Ok(certificate.context("no checkpoint is certified yet; retry when the core is available")?.note().to_owned())
    }
}
