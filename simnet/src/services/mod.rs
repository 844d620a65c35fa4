//! Runs the shipped site services ([`tessera_site`]) on a simulated node.
//!
//! - `runtime`, `peers`, `archive`, `pacs`: the site's ports on simulated time, links and disks
//! - `workload`: what modalities and operators do at the hospital
//! - `desk`, `fetch`: what patients and physicians ask for
//! - `access`, `access_checks`: policy changes, encounters and break-glass, and what must hold of them
//! - `orders`, `order_checks`, `recorded`: doctors' order checks and decisions, and that each is counted once
//! - `reviews`, `review_checks`: peer review, and that each of its messages takes effect once
//! - `consultations`, `consultation_checks`, `readings`: consultations, and their four invariants
//! - `pins`: that a reader lacks only evidence that its holder has pinned
//! - `filing`: that every signed report is filed once
//! - `pool`, `shared_node`: hosted reading, and a county that reads on its township's node
//! - `films`, `devices`: cloud films and DICOM devices, and what they must not open
//! - `steps`, `merges`, `merge_checks`: the plan's script, its wrong merges, and that no access outlasts their undoing
//! - `lease_checks`: that a refused copy closes within one lease, even if no recall arrives
//! - `harvest`, `transfer_checks`: that a PACS's studies are indexed once, and that no queued transfer is lost
//! - `index_keys`: a dealer that cheats, and that resharing keeps the key
//! - `township`, `handover`: a second site of a node, and the steps that carry it to another
//! - `restores`: what must outlast a restore from backup
//! - `regulator`, `oversight_checks`: an observer that counts what hospitals seal to it, and accuses no honest one
//! - `witness`, `casebook`: what the run has seen from outside the nodes
//! - `checks`: what must hold of a site while it runs and at the end
//!
//! The services run as async tasks. The node's [`Driver`](crate::driver::Driver) carries the retrieval sessions, and the
//! tasks reach it through [`Request`]s.

mod access;
mod access_checks;
mod archive;
mod bookings;
mod casebook;
mod checks;
mod consultation_checks;
mod consultations;
mod continuous;
mod desk;
mod devices;
mod fetch;
mod filing;
mod films;
mod handover;
mod harvest;
mod index_keys;
mod lease_checks;
mod merge_checks;
mod merges;
mod operator;
mod order_checks;
mod orders;
mod oversight_checks;
mod pacs;
mod peers;
mod pins;
mod pool;
mod readings;
mod recorded;
mod referrals;
mod regulator;
mod restores;
mod review_checks;
mod reviews;
mod runtime;
mod shared_node;
mod steps;
mod township;
mod transfer_checks;
mod witness;
mod workload;

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::channel::{mpsc, oneshot};
use rand::Rng;
use rand_chacha::ChaCha8Rng;
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::{Kind, SiteDeclaration};
use tessera_consensus::{Lane, UnixMillis};
use tessera_federation::outbox::Outbox;
use tessera_federation::retrieve::{Failure, HolderInput, Intent, Summary};
use tessera_policy::Role;
use tessera_site::catalogue::Catalogue;
use tessera_site::clock::SharedClock;
use tessera_site::features::harvest::Harvests;
use tessera_site::store::{Prefix, Store, VAULT, Vault};
use tessera_site::submission::CommandContext;
use tessera_site::{Caller, LocalSite, Ports, Site, SiteConfig, SiteError, SiteSetup, StorageError};
use tessera_storage::engine::{Batch, Engine, Table, Ticket};

pub(crate) use archive::{object_record, store_copy};
pub(crate) use peers::SITE_METHOD;
pub(crate) use witness::{Promised, Witness, patient_of};
pub(crate) use workload::steps_done;

use crate::clock::{MachineClock, now_us, true_time};
use crate::driver::Event;
use crate::fetching::{Fetched, Order};
use crate::founding::Identity;
use crate::journal::Promise;
use crate::mutation::Mutation;
use crate::network::Host;
use crate::node::{DiskHealth, SimCore, Surroundings};
use crate::plan::{LOOK_SLOWNESS_MAX, stream};
use crate::runtime::{Life, lock};
use crate::serving::AccessState;

/// The simulated hospital's own notes: how far its workload has come, and what its operator has left to do.
const NOTES: Table = "workload";
/// The tables of a site's engine, besides the outbox.
pub(crate) const TABLES: [Table; 4] =
    [tessera_site::catalogue::CATALOGUE, tessera_site::catalogue::copies::COPIES, VAULT, NOTES];

const QUIET_PERIOD_MS: u64 = 200;
const DAY_MS: u64 = 86_400_000;
/// For this long everybody is quick, so that contracts and policies are soon in force in a slow plan too.
const SETUP_US: u64 = 60_000_000;

/// The outcome of one attempt at a drill's step. The error says what it still waits for.
pub(crate) type Tried<T = ()> = Result<T, Box<dyn std::error::Error + Send + Sync>>;

pub(crate) fn require(holds: bool, otherwise: impl Into<String>) -> Tried {
    if holds { Ok(()) } else { Err(otherwise.into().into()) }
}

/// What a site's task needs from the driver.
pub(crate) enum Request {
    /// Run a retrieval session for the site.
    Transfer {
        intent: Box<Intent>,
        done: oneshot::Sender<Result<Summary, Failure>>,
    },
    /// Ask a holder directly, as a node would that does not run the shipped checks.
    DishonestFetch {
        order: Order,
        answer: oneshot::Sender<Fetched>,
    },
    /// The holder service has answered a session. `before` is the state when a decision began.
    Answered {
        session: u64,
        input: Box<HolderInput>,
        before: Option<AccessState>,
    },
    AccessChanged,
    /// An error that only a faulty or full disk excuses.
    Failed(Promise, String),
}

/// Carries [`Request`]s to the driver.
pub(crate) struct Mailbox {
    requests: Mutex<VecDeque<Request>>,
    events: mpsc::UnboundedSender<Event>,
}

impl Mailbox {
    pub fn post(&self, request: Request) {
        lock(&self.requests).push_back(request);
        // This fails only when the process has ended.
        let _ = self.events.unbounded_send(Event::Sooner);
    }

    pub fn take(&self) -> Option<Request> {
        lock(&self.requests).pop_front()
    }
}

/// What one process of a node gives its site.
pub(crate) struct Process<'a> {
    pub identity: &'a Identity,
    pub world: &'a Surroundings,
    pub witness: &'a Arc<Witness>,
    pub replica: &'a Arc<Replica>,
    pub core: Option<SimCore>,
    pub clock: &'a MachineClock,
    pub health: &'a Arc<DiskHealth>,
    pub life: &'a Life,
    /// How many processes the node has had before.
    pub run: u32,
    pub events: mpsc::UnboundedSender<Event>,
}

/// A site's storage, which is opened before Raft because the clock is loaded from it.
pub(crate) struct Storage {
    catalogue: Arc<Catalogue>,
    pub store: Arc<Store>,
}

impl Storage {
    pub fn open(host: Host, replica: &Replica, seed: u64, run: u32) -> Self {
        Self::on(replica.engine().clone(), &host.to_string(), replica, seed, run)
    }

    fn on(engine: Arc<dyn Engine>, owner: &str, replica: &Replica, seed: u64, run: u32) -> Self {
        let catalogue = Catalogue::new(engine);
        let site_key = stream(seed, &format!("site key of {owner}")).random();
        let nonces = runtime::fork(&mut stream(seed, &format!("nonces of {owner}, run {run}")));
        let store = Store::new(catalogue.engine().clone(), Vault::new(&site_key, replica.federation(), nonces));
        Self { catalogue, store }
    }
}

/// One process's site.
pub(crate) struct Services {
    host: Host,
    pub site: Arc<Site>,
    pub mailbox: Arc<Mailbox>,
    pub witness: Arc<Witness>,
    pub peers: Arc<peers::SimulatedPeers>,
    archive: Arc<archive::SimulatedArchive>,
    harvests: Option<Arc<Harvests>>,
    regulator: Option<regulator::Regulator>,
    runtime: Arc<runtime::SimulatedRuntime>,
    world: Arc<Surroundings>,
    health: Arc<DiskHealth>,
    is_staff_at_work: AtomicBool,
    /// In true time.
    started: UnixMillis,
}

pub(crate) fn site_config(identity: &Identity) -> SiteConfig {
    let local = |SiteDeclaration { id, legal_name }| LocalSite { issuer: id.as_str().to_uppercase(), id, legal_name };
    SiteConfig {
        sites: identity.join.join.sites.iter().cloned().map(local).collect(),
        shared_issuers: witness::SHARED_ISSUERS.map(str::to_owned).to_vec(),
        quiet_period_ms: QUIET_PERIOD_MS,
        consent_code_days: 30,
        working_copy_ms: 3 * DAY_MS,
        session_idle_ms: DAY_MS,
        is_level_3: false,
    }
}

const fn forgotten_at_start(mutation: Option<Mutation>) -> &'static [Prefix] {
    match mutation {
        Some(Mutation::ForgetsBudgets) => &[Prefix::KeysEvaluated],
        Some(Mutation::ForgetsCases) => &[Prefix::Consultations, Prefix::ActiveConsultations],
        _ => &[],
    }
}

impl Services {
    /// Opens the site, and starts its workers and the hospital's workload.
    pub fn start(process: Process<'_>, storage: Storage, clock: SharedClock) -> Result<Arc<Self>, SiteError> {
        let Process { identity, witness, replica, health, run, .. } = process;
        let (host, world) = (identity.host, Arc::new(process.world.clone()));
        let (mutation, Storage { catalogue, store }) = (world.plan.mutation, storage);
        let mut rng = stream(world.plan.seed, &format!("site of {host}, run {run}"));
        let mut config = site_config(identity);
        handover::configure(&mut config, host, witness);
        catalogue.upgrade(&[(identity.site.clone(), config.default_site().issuer.clone())])?;
        for prefix in forgotten_at_start(mutation) {
            let mut batch = Batch::new();
            batch.delete_range(VAULT, [*prefix as u8], [*prefix as u8 + 1]);
            store.submit(batch)?;
        }
        let entropy = if mutation == Some(Mutation::ReuseSequence) { 0 } else { rng.random() };
        let key = identity.command.clone();
        let outbox = Outbox::open(store.engine().clone(), replica.federation(), identity.node, key, entropy)?;
        let mailbox = Arc::new(Mailbox { requests: Mutex::default(), events: process.events.clone() });
        let runtime = Arc::new(runtime::SimulatedRuntime::new(&process, runtime::fork(&mut rng)));
        let peers = Arc::new(peers::SimulatedPeers::new(&process, world.clone()));
        let outcomes = Arc::new(checks::OutcomeCheck::new(host, world.clone(), witness.clone()));
        let archive =
            Arc::new(archive::SimulatedArchive::new(catalogue.clone(), mailbox.clone(), process.clock.clone()));
        let site = Arc::new(Site::open(SiteSetup {
            config,
            node: identity.node,
            role: identity.role,
            sealing: witness.sealing_key(host),
            domain: peers.believed_domain(),
            rules: world.rules.clone(),
            local_rules: None,
            replica: replica.clone(),
            catalogue,
            store,
            outbox: Arc::new(outbox),
            clock,
            ports: Ports {
                runtime: runtime.clone(),
                peers: peers.clone(),
                images: archive.clone(),
                transfers: archive.clone(),
            },
            outcome_handler: Some(outcomes.clone()),
        })?);
        peers.attach(&site);
        outcomes.attach(&site);
        let services = Arc::new(Self {
            host,
            harvests: harvest::open(&process, &site),
            regulator: regulator::Regulator::start(&process, &site)?,
            site,
            mailbox,
            witness: witness.clone(),
            peers,
            archive,
            runtime,
            world,
            health: health.clone(),
            is_staff_at_work: AtomicBool::new(true),
            started: true_time(),
        });
        services.open_journal()?;
        services.start_tasks(rng, run);
        Ok(services)
    }

    fn start_tasks(self: &Arc<Self>, rng: ChaCha8Rng, run: u32) {
        self.site.ledger_advanced();
        self.consultations().writer.notices.enable();
        self.check_pending_transfers();
        if self.script().shared_keys.is_some_and(|it| it.bad_dealer == Some(self.host)) {
            self.spawn(Self::deal_badly);
        }
        self.site.start();
        self.start_filing();
        self.start_harvest();
        self.spawn(Self::confirm_restore);
        self.spawn(|this| async move {
            let failure = this.site.supervisor.failure().await;
            this.mailbox.post(Request::Failed(Promise::NothingLost, failure.to_string()));
        });
        self.spawn(|this| this.run_workload(rng));
        let consultants = stream(self.world.plan.seed, &format!("consultants of {}, run {run}", self.host));
        self.spawn(|this| this.run_consultations(consultants));
        self.spawn(|this| async move {
            if !this.site.base.ledger.is_observer() {
                let rng = |who: &str| stream(this.world.plan.seed, &format!("{who} of {}, run {run}", this.host));
                let staff = this.clone().run_staff(rng("staff"));
                let films = this.run_films(rng("film desk"));
                futures::join!(
                    staff,
                    films,
                    this.run_doctor(rng("doctor")),
                    this.run_reviews(rng("reviewers")),
                    this.run_script()
                );
            }
            this.is_staff_at_work.store(false, Ordering::SeqCst);
        });
    }

    /// Starts a task that ends with the process.
    pub fn spawn<F: Future<Output = ()> + Send + 'static>(self: &Arc<Self>, task: impl FnOnce(Arc<Self>) -> F) {
        self.site.base.ports.runtime.spawn(Box::pin(task(self.clone())));
    }

    /// The process has ended by itself: none of the site's tasks runs again.
    pub fn stop(&self) {
        self.runtime.stop();
    }

    fn is_at_work(&self) -> bool {
        self.steps_done().is_ok_and(|steps| steps < self.world.plan.commands)
    }

    /// How many times as long people pause now as in a plan of a minute.
    fn slowness(&self) -> u32 {
        if now_us() < SETUP_US { 1 } else { self.world.plan.slowness() }
    }

    /// A pause before somebody looks or tries again.
    fn paced(&self, pause: Duration) -> Duration {
        pause * self.slowness().min(LOOK_SLOWNESS_MAX)
    }

    pub fn caller(&self) -> Caller {
        Caller::operator(self.site.base.config.default_site().id.clone(), "physician-1", Role::Physician)
    }

    /// Judges an operation's error. Refusals and outages are part of a run; errors of the site's own data are not.
    pub fn judge(&self, error: &SiteError) {
        let is_own_fault = match error {
            SiteError::Storage(StorageError::OutboxFull(_)) => false,
            SiteError::Storage(_) | SiteError::Identity(_) => true,
            SiteError::Input(_) => {
                !matches!(error.code(), "input.unknown_site" | "input.site_left" | "input.too_many_proposals")
            }
            SiteError::Consent(_) => matches!(error.code(), "consent.rejected" | "consent.foreign_denial"),
            _ => false,
        };
        if is_own_fault {
            self.mailbox.post(Request::Failed(Promise::NothingLost, format!("{}: {error}", error.code())));
        }
    }

    /// Queues a command about the federation's nodes, as the node's process does, unless this node has done so before.
    pub fn submit_once(&self, kind: Kind, public: Vec<u8>) -> Result<Ticket, SiteError> {
        let key = [b"submitted ", &kind.0.to_be_bytes()[..], blake3::hash(&public).as_bytes()].concat();
        let (base, mut batch) = (&self.site.base, Batch::new());
        if base.catalogue.view().get(NOTES, &key)?.is_some() {
            return base.store.submit(batch);
        }
        batch.put(NOTES, key, []);
        base.commands.enqueue(vec![CommandContext::None.draft(Lane::Urgent, kind, public, None)], batch)
    }
}
