//! This node as a member of its federation: the replica, the outbox, identifier keys, and what follows from them.
//!
//! - [`core`]: Raft and certification, on a core node; [`seat`]: whether it may
//! - [`following`]: checkpoints and entries from peers; serving them; [`handing_in`]: the outbox's commands to the core
//! - [`registrar`]: from a quiet study to a certified record; [`earlier_lives`]: what this directory forgot or left;
//!   [`places`]: where its commands on their way go; [`again`]: what is written again
//! - [`history`], [`consent`], [`revocation`], [`crosswalk`], [`links`], [`contracts`]: what people ask for; [`people`]: in
//!   whose name; [`authorship`]: whose records it may change
//! - [`holder`], [`codes`], [`host`], [`requester`], [`receipts`], [`copies`], [`export`]: images between
//!   sites; [`peers`]: the network
//! - [`lookups`]: who looked whom up here; [`statistics`]: what a regulator counts; [`unreadable`]: who wrote what nobody
//!   can read; [`clock`]: what this node believes of the time
//! - [`identity`]: under which identifiers a study belongs
//! - [`vault`]: what is kept about patients, sealed
//!
//! Decisions are made in `policy`, `consensus` and `federation`; here are the tasks that carry them out.

#[path = "../../../federation/site/src/retry.rs"]
pub mod again;
#[cfg(test)]
#[path = "../../../federation/site/src/tests/retries.rs"]
mod again_tests;
pub mod audit;
#[path = "../../../federation/site/src/ledger/directory.rs"]
mod authorship;
#[path = "../../../federation/site/src/features/registration/worker.rs"]
mod awaiting;
mod batch_ends;
#[path = "../../../federation/site/src/clock.rs"]
pub mod clock;
#[path = "../../../federation/site/src/features/consent/codes.rs"]
pub mod codes;
#[path = "../../../federation/site/src/features/consent/recorder.rs"]
pub mod consent;
#[path = "../../../federation/site/src/features/consent/code_text.rs"]
mod consent_code;
#[cfg(test)]
#[path = "../../../federation/site/src/tests/consents.rs"]
mod consent_tests;
#[path = "../../../federation/site/src/features/contracts.rs"]
pub mod contracts;
pub mod convictions;
#[path = "../../../federation/site/src/features/disclosure/copies.rs"]
pub mod copies;
#[cfg(test)]
#[path = "../../../federation/site/src/tests/working_copies.rs"]
mod copies_tests;
pub mod core;
#[path = "../../../federation/site/src/features/identity/crosswalk.rs"]
pub mod crosswalk;
#[path = "../../../federation/site/src/features/consent/denials.rs"]
mod denials;
#[cfg(test)]
#[path = "../../../federation/site/src/tests/denials.rs"]
mod denials_tests;
#[path = "../../../federation/site/src/features/registration/restore.rs"]
pub mod earlier_lives;
#[path = "../../../federation/site/src/features/registration/erasure.rs"]
mod erasing;
pub mod export;
pub mod following;
#[path = "../../../federation/site/src/submission/pacing.rs"]
pub mod handing_in;
#[path = "../../../federation/site/src/features/history/person.rs"]
pub mod history;
#[cfg(test)]
#[path = "../../../federation/site/src/tests/history.rs"]
mod history_tests;
#[path = "../../../federation/site/src/features/disclosure/authoriser.rs"]
pub mod holder;
#[path = "../../../federation/site/src/features/disclosure/holder.rs"]
pub mod host;
#[path = "../../../federation/site/src/features/identity/mod.rs"]
mod identity;
pub mod keeping;
#[cfg(test)]
mod keeping_tests;
#[path = "../../../federation/site/src/patient_keys/mod.rs"]
pub mod keys;
#[cfg(test)]
mod liars_tests;
#[path = "../../../federation/site/src/features/identity/links.rs"]
pub mod links;
#[path = "../../../federation/site/src/features/history/lookup_log.rs"]
pub mod lookups;
pub mod membership;
pub mod peers;
#[path = "../../../federation/site/src/caller.rs"]
pub mod people;
#[path = "../../../federation/site/src/submission/commands.rs"]
pub mod places;
#[path = "../../../federation/site/src/features/disclosure/receipts.rs"]
pub mod receipts;
#[cfg(test)]
#[path = "../../../federation/site/src/tests/receipts.rs"]
mod receipts_tests;
#[path = "../../../federation/site/src/features/registration/registrar.rs"]
pub mod registrar;
#[path = "../../../federation/site/src/features/registration/registrations.rs"]
pub mod rejected;
pub mod relays;
#[path = "../../../federation/site/src/features/disclosure/retrieval.rs"]
pub mod requester;
#[path = "../../../federation/site/src/features/consent/revoke.rs"]
pub mod revocation;
#[path = "../../../federation/site/src/features/consent/deadlines.rs"]
mod revocation_times;
#[cfg(test)]
#[path = "../../../federation/site/src/tests/deadlines.rs"]
mod revocation_times_tests;
pub mod rotation;
#[cfg(test)]
#[path = "../../../federation/site/src/tests/safety.rs"]
mod safety_tests;
pub mod seat;
#[path = "../../../federation/site/src/features/statistics.rs"]
pub mod statistics;
pub mod status;
pub mod suspicions;
#[cfg(test)]
mod testing;
#[path = "../../../federation/site/src/features/history/unreadable.rs"]
pub mod unreadable;
#[cfg(test)]
#[path = "../../../federation/site/src/tests/unreadable.rs"]
mod unreadable_tests;
#[path = "../../../federation/site/src/store/vault.rs"]
pub mod vault;
pub mod web;
pub mod witnesses;
#[cfg(test)]
mod witnesses_tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use std::time::Duration;

use anyhow::Context;
use tessera_consensus::clock::TrustedClock;
use tessera_consensus::follow::{self, Input, News};
use tessera_consensus::kernel;
use tessera_consensus::keys::PublicKey;
use tessera_consensus::replica::{self, Replica};
use tessera_consensus::wire::v1::{Genesis, Kind, Leaf, Role, SignedJoin};
use tessera_consensus::{Epoch, LedgerIndex, LedgerSize, NodeId, SiteId, UnixMillis};
use tessera_federation::blind::{Budget, BudgetUse, OwnShare, SealingKey};
use tessera_federation::history::Reserved;
use tessera_federation::machine::{self, Machine};
use tessera_federation::net::Changes;
use tessera_federation::outbox::Outbox;
use tessera_federation::retrieve::Identity;
use tessera_federation::retrieve::wire::v1::Seen;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{AMENDMENT, CONSENT, DomainGenesis, ERASURE, REVOCATION, STUDY};
use tessera_policy::{Level, Rules};
use tessera_site::catalogue::copies::CopyId;
use tessera_storage::engine::{Ticket, wait_durable};
use tessera_storage::rocks::{EngineOptions, RocksEngine};
use tokio::sync::{Notify, mpsc, watch};

use crate::archive::Archive;
use crate::config::Config;
use crate::home::{Home, Secrets};
use crate::recovery;
use peers::Peers;
use vault::{Shelf, Vault};

/// How long somebody waits for something newer to be certified.
const CERTIFIED_WAIT: Duration = Duration::from_secs(10);
/// What a crash takes of the ledger comes again from Raft's log or from the others, so it is synced more seldom than the rest.
const LEDGER_LAG_MAX: Duration = Duration::from_millis(200);

/// How far this node's ledger is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    pub size: u64,
    pub certified_size: u64,
    pub certified_ms: u64,
    /// A certificate that is newer than this process, and than the one that it found here, was applied: the replica
    /// has caught up once.
    pub caught_up: bool,
}

/// See the module's header. Shared by all tasks.
pub struct Member {
    pub config: Config,
    pub home: Home,
    pub secrets: Secrets,
    pub node: NodeId,
    pub role: Role,
    pub domain: DomainGenesis,
    pub archive: Arc<Archive>,
    pub replica: Arc<Replica>,
    pub outbox: Outbox,
    pub vault: Vault,
    pub rules: Rules,
    pub sealing: SealingKey,
    /// The index's keys, on a node that is or was in the core.
    index_key: OnceLock<OwnShare>,
    pub progress: watch::Sender<Progress>,
    /// Running retrievals watch it.
    pub changes: watch::Sender<Changes>,
    identities: identity::Identities,
    budget: Mutex<Budget>,
    clock: Mutex<TrustedClock>,
    reserved: Mutex<Reserved>,
    /// Held from the question which places of a chain are free until they are reserved. Whoever needs the archive's
    /// writing lock too takes it after this one: a chain may be long.
    placing: Mutex<()>,
    /// Why the registrar could not register what is quiet; `None` while it can.
    registration_waits: Mutex<Option<String>>,
    /// Why no newer entries are taken.
    ledger_waits: Mutex<Option<String>>,
    /// Whether the log says already that certificates can't be kept: they come several times a second.
    certificates_fail: AtomicBool,
    /// Of a ledger that comes as a whole: entries that are here, and how many there are to come.
    arriving: Mutex<Option<(u64, u64)>>,
    /// The study at which the registrar's last round ended.
    registered_last: Mutex<String>,
    examined: Mutex<earlier_lives::Examined>,
    /// What other members were caught at.
    suspicions: Mutex<suspicions::Suspicions>,
    /// Held while a grant is recorded, so that no code is given in twice.
    granting: tokio::sync::Mutex<()>,
    /// Held while a code is handed out or spent.
    codes: Mutex<()>,
    /// Held while a lookup is written down.
    lookups: Mutex<()>,
    /// Refusals that were made here and are not in the ledger's counts.
    refusals: AtomicU64,
    /// Some consent waits to be written again.
    consents_again: AtomicBool,
    /// Some link waits to be written again.
    links_again: AtomicBool,
    /// Whether the others were told in this life which protocol this program knows.
    protocol_said: AtomicBool,
    /// Some receipt waits for its disclosure.
    receipts_wait: AtomicBool,
    /// Peers that wait here for entries.
    awaiting: Mutex<follow::Awaiting>,
    giving: Mutex<follow::Giving>,
    passed_on: Mutex<follow::PassedOn>,
    volumes: Mutex<statistics::Volumes>,
    concerns: Mutex<BTreeMap<CopyId, Arc<copies::Concerns>>>,
    unreadable: Mutex<BTreeMap<LedgerIndex, unreadable::Unreadable>>,
    outgoing: Notify,
    core_refuses: Mutex<handing_in::Refusals>,
    passed_over: Mutex<handing_in::PassedOver>,
    /// Core nodes that said that this node's budget of lookups is used up.
    blind_rests: Mutex<keys::Rests>,
    /// How often commands were handed to a core node.
    handed_in: AtomicUsize,
    at_once: Mutex<handing_in::AtOnce>,
    peers: OnceLock<Peers>,
    /// This node's part in the core, where it has one.
    core: Mutex<Option<core::CoreHandle>>,
    pub settled: watch::Sender<core::Settled>,
    /// The epoch in which the others of the core left this node behind.
    overtaken: watch::Sender<Option<Epoch>>,
    seat_lost: Mutex<Option<String>>,
    /// This node and another of the core hold different ledgers.
    divergence: OnceLock<String>,
    follower: OnceLock<mpsc::Sender<Input>>,
    /// The ledger when this process opened it.
    opened_size: LedgerSize,
}

pub fn rfc3339(ms: u64) -> String {
    let time = i64::try_from(ms / 1000).ok().and_then(|s| time::OffsetDateTime::from_unix_timestamp(s).ok());
    let format = time::macros::format_description!("[year]-[month]-[day]T[hour]:[minute]:[second]Z");
    time.and_then(|time| time.format(&format).ok()).unwrap_or_else(|| "later than the year 9999".into())
}

fn locked<T>(mutex: &Mutex<T>) -> std::sync::MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The ledger of a federation in `home`, founded where it is not there.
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

/// The newest version of the protocol that this program knows. There is no second one yet, so tests let a development build stand
/// in for the program that knows it; a release build never does.
fn known_protocol() -> u32 {
    let stands_in = cfg!(debug_assertions) && std::env::var_os("TESSERA_TEST_NEXT_PROTOCOL").is_some();
    kernel::gates::PROTOCOL_VERSION + u32::from(stands_in)
}

impl Member {
    /// Opens the ledger of the federation that is installed in `home`.
    pub fn open(
        home: Home,
        config: Config,
        secrets: Secrets,
        own: &SignedJoin,
        genesis: Genesis,
        archive: Arc<Archive>,
    ) -> anyhow::Result<Arc<Self>> {
        let federation = genesis.federation_id();
        let domain = DomainGenesis::from_bytes(&genesis.domain)?;
        let replica = Arc::new(open_ledger(&home, genesis)?);
        let node = own.node_id();
        let vault = Vault::new(&secrets.site, federation);
        if replica.is_diverged() {
            anyhow::ensure!(recovery::give_in(&replica, &**archive.engine(), &vault)?, following::DIVERGED);
        }
        earlier_lives::register_anew(&archive, &vault, federation)?;
        let entropy = rand::random();
        let outbox = Outbox::open(archive.engine().clone(), federation, node, secrets.command.clone(), entropy)?;
        let sealing = SealingKey::from_seed(&secrets.sealing);
        let index_key = keys::kept_share(&domain, &node, &sealing, &vault, &**archive.engine())?;
        let used: Vec<(NodeId, u64, u64)> = vault.all(&**archive.engine(), Shelf::Budget, kernel::NODES_MAX)?;
        let used = used.into_iter().map(|(node, day, elements)| (node, BudgetUse { day, elements }));
        let progress = Progress { size: replica.size().0, ..Progress::default() };
        let volumes = vault.get(&**archive.engine(), Shelf::Statistics, b"volumes")?.unwrap_or_default();
        Ok(Arc::new(Self {
            rules: rules(&config)?,
            identities: identity::Identities::open(&archive, &vault)?,
            budget: Mutex::new(Budget::load(domain.oprf.budget, used)),
            clock: Mutex::new(clock::kept(&vault, &**archive.engine(), &replica)?),
            progress: watch::Sender::new(progress),
            role: kernel::node(replica.view(), &node)?.map_or(own.join.role, |record| record.role),
            reserved: Mutex::new(Reserved::of_waiting(&outbox)?),
            placing: Mutex::default(),
            granting: tokio::sync::Mutex::default(),
            registration_waits: Mutex::default(),
            ledger_waits: Mutex::default(),
            certificates_fail: AtomicBool::new(false),
            arriving: Mutex::default(),
            registered_last: Mutex::default(),
            examined: Mutex::default(),
            suspicions: Mutex::default(),
            codes: Mutex::default(),
            lookups: Mutex::default(),
            refusals: AtomicU64::new(0),
            consents_again: AtomicBool::new(true),
            links_again: AtomicBool::new(true),
            receipts_wait: AtomicBool::new(true),
            protocol_said: AtomicBool::new(false),
            awaiting: Mutex::default(),
            giving: Mutex::default(),
            passed_on: Mutex::new(follow::PassedOn::after(replica.certificate().as_ref())),
            volumes: Mutex::new(volumes),
            concerns: Mutex::default(),
            unreadable: Mutex::default(),
            outgoing: Notify::new(),
            core_refuses: Mutex::default(),
            passed_over: Mutex::default(),
            blind_rests: Mutex::default(),
            handed_in: AtomicUsize::new(0),
            at_once: Mutex::default(),
            peers: OnceLock::new(),
            core: Mutex::default(),
            settled: watch::Sender::default(),
            overtaken: watch::Sender::default(),
            seat_lost: Mutex::default(),
            divergence: OnceLock::new(),
            follower: OnceLock::new(),
            changes: watch::Sender::new(Changes::default()),
            opened_size: replica.size(),
            config,
            home,
            secrets,
            node,
            domain,
            archive,
            replica,
            outbox,
            vault,
            sealing,
            index_key: index_key.map_or_else(OnceLock::new, OnceLock::from),
        }))
    }

    pub fn peers(&self) -> anyhow::Result<&Peers> {
        self.peers.get().context("the node is still starting")
    }

    /// Called when a core node's replica applied a batch, which is certified soon. New registrations, nearly all that is ever
    /// written, concern nobody until then but those who wait for the entries.
    pub fn committed(&self, kinds: &BTreeSet<Kind>) {
        if kinds.iter().any(|kind| *kind != STUDY) || !locked(&self.awaiting).is_empty() {
            return self.advanced();
        }
        self.progress.send_if_modified(|progress| {
            progress.size = self.replica.size().0;
            false
        });
    }

    /// Called when the replica applied something or took a certificate.
    pub fn advanced(&self) {
        let certificate = self.replica.certificate();
        if let Some(certificate) = &certificate {
            locked(&self.clock).certified(certificate.time(), clock::clocks());
            self.note_deadline(certificate);
        }
        self.progress.send_modify(|progress| {
            progress.size = self.replica.size().0;
            if let Some(certificate) = certificate {
                progress.certified_size = certificate.checkpoint().size.0;
                progress.certified_ms = certificate.time().0;
                let is_here = certificate.checkpoint().size <= self.replica.size();
                progress.caught_up |= is_here && locked(&self.clock).has_arrived();
            }
        });
        self.announce_changes();
    }

    /// Entries that are certified here, as soon as they are more than `beyond`, or after a while.
    pub async fn await_certified(&self, beyond: u64) -> anyhow::Result<u64> {
        let mut progress = self.progress.subscribe();
        let more = progress.wait_for(|progress| progress.certified_size > beyond);
        // Whoever wants to know more asks again.
        drop(tokio::time::timeout(CERTIFIED_WAIT, more).await);
        Ok(self.progress.borrow().certified_size)
    }

    /// Tells running retrievals what moved; rules, consents and records make them decide again.
    pub fn announce_changes(&self) {
        let count = |kind| machine::count(self.replica.view(), kind).unwrap_or_default();
        self.changes.send_modify(|changes| {
            // Read in here: whoever counted before another would else take its word back.
            let in_ledger: u64 = [CONSENT, REVOCATION, AMENDMENT, ERASURE].map(count).iter().sum();
            changes.certified += 1;
            changes.rules = in_ledger + self.refusals.load(Ordering::Relaxed);
        });
    }

    /// Something was refused here that the ledger does not say, or not yet.
    fn refuses_more(&self) {
        self.refusals.fetch_add(1, Ordering::Relaxed);
        self.announce_changes();
    }

    /// Who this node is in a retrieval.
    pub fn identity(&self) -> Identity {
        Identity {
            federation: self.replica.federation(),
            node: self.node,
            sites: self.config.site.iter().map(|site| site.id.clone()).collect(),
            command_key: self.secrets.command.clone(),
        }
    }

    /// The newest certified checkpoint that was applied here.
    pub fn seen(&self) -> Option<Seen> {
        let certificate = self.replica.certificate()?;
        let checkpoint = certificate.checkpoint();
        Some(Seen { size: checkpoint.size, root: checkpoint.root, time: certificate.time() })
    }

    /// A peer showed a certificate that may be newer than what is here: the follower looks after it.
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

    /// For answers: time of the newest certified state, and its age.
    pub fn as_of(&self) -> (Option<String>, Option<u64>) {
        let time = self.replica.certificate().map(|certificate| rfc3339(certificate.time().0));
        (time, self.trusted().ok().and_then(|(_, age)| age))
    }

    /// The newest certified checkpoint, with its signatures.
    pub fn certified_note(&self) -> anyhow::Result<String> {
        let certificate = self.replica.certificate();
        Ok(certificate.context("no checkpoint is certified yet; retry when the core is available")?.note().to_owned())
    }

    pub fn is_certified(&self, index: LedgerIndex) -> bool {
        self.replica.certified_size().contains(index)
    }

    /// Its part in the core, if it has one now.
    pub fn core(&self) -> Option<core::CoreHandle> {
        locked(&self.core).clone()
    }

    /// Core nodes other than this one.
    pub fn core_nodes(&self) -> anyhow::Result<Vec<NodeId>> {
        let seats = kernel::core(self.replica.view())?.seats;
        Ok(seats.into_iter().map(|seat| seat.node).filter(|node| *node != self.node).collect())
    }

    pub fn knows_site(&self, site: &SiteId) -> anyhow::Result<bool> {
        Ok(self.node_of(site)?.is_some())
    }

    /// The active node that speaks for a site.
    pub fn node_of(&self, site: &SiteId) -> anyhow::Result<Option<kernel::NodeRecord>> {
        let nodes = kernel::nodes(self.replica.view())?;
        Ok(nodes
            .into_iter()
            .find(|node| node.is_active() && node.join.join.sites.iter().any(|known| known.id == *site)))
    }

    pub fn site_name(&self, site: &SiteId) -> anyhow::Result<String> {
        let node = self.node_of(site)?;
        let declared = node.and_then(|node| node.join.join.sites.into_iter().find(|known| known.id == *site));
        Ok(declared.map_or_else(|| site.to_string(), |declared| declared.legal_name))
    }

    /// Sealing keys of the active regulators.
    pub fn regulators(&self) -> anyhow::Result<Vec<PublicKey>> {
        let nodes = kernel::nodes(self.replica.view())?;
        let observers = nodes.into_iter().filter(|node| node.is_active() && node.role == Role::Observer);
        Ok(observers.map(|node| node.keys.sealing).collect())
    }

    /// Waits until a change of this node's tables survives a power failure.
    pub async fn durable(&self, ticket: Ticket) -> anyhow::Result<()> {
        let engine = self.archive.engine().clone();
        Ok(tokio::task::spawn_blocking(move || wait_durable(&*engine, ticket)).await??)
    }

    /// The ledger's time of an entry.
    pub fn entry_time(&self, index: LedgerIndex) -> anyhow::Result<UnixMillis> {
        let entry = self.replica.entry(index)?.context("the state refers to an entry that is not in the ledger")?;
        Ok(Leaf::from_bytes(&entry.leaf)?.time)
    }

    /// There is something to send.
    pub fn wake_sender(&self) {
        self.outgoing.notify_one();
    }
}

fn rules(config: &Config) -> anyhow::Result<Rules> {
    let Some(path) = &config.policy.site_rules else { return Ok(Rules::federation_default()?) };
    let text = std::fs::read_to_string(path).with_context(|| path.display().to_string())?;
    Ok(Rules::parse(&[(Level::Federation, tessera_policy::FEDERATION_DEFAULT), (Level::Site, &text)])?)
}
