//! A node from outside: its disks, its lives, and how one is started and ended.
//!
//! What survives a crash is here (disks, the watermark beside the log, the wall clock); what does not is in
//! [`crate::driver`], inside a [`Life`].

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use rand::Rng;
use rand_chacha::ChaCha8Rng;
use tessera_consensus::kernel::{DOMAIN, Domain, Entry, Verdict, erasure::Term};
use tessera_consensus::raft::cluster::{Core, StartError};
use tessera_consensus::raft::log_store;
use tessera_consensus::raft::state_machine::{RAFT_APPLIED, begins_here, has_left, leave};
use tessera_consensus::raft::watermark::MemoryWatermark;
use tessera_consensus::replica::{self, Replica, ReplicaError};
use tessera_consensus::state::Transaction;
use tessera_consensus::wire::DecodeError;
use tessera_consensus::wire::v1::Role;
use tessera_consensus::{Epoch, LedgerSize, UnixMillis};
use tessera_federation::outbox::{OUTBOX, Outbox, OutboxError};
use tessera_policy::Rules;
use tessera_storage::engine::{EngineError, Table};
use tessera_storage::memory::{MemoryEngine, MemoryImage};

use crate::clock::{MachineClock, true_time};
use crate::commons::{self, Commons};
use crate::disk::{Disk, Lies};
use crate::fetching::COPIES;
use crate::founding::Founding;
use crate::hospital::HOSPITAL;
use crate::journal::{Journal, Promise};
use crate::matter::{CATALOGUE, Catalogue, catalogue};
use crate::mutation::Mutation;
use crate::network::{CoreLine, Host, Network};
use crate::next::{NEXT, NextMachine};
use crate::oracle::Oracle;
use crate::people::Doors;
use crate::plan::{Plan, stream};
use crate::rotation::KeyFile;
use crate::runtime::{Life, NodeRuntime, lock};
use crate::services::{self, Services, Witness};
use crate::tongues::Tongues;
use crate::truth::Truth;

mod boot;
mod health;
mod recovering;

use boot::{BootSetup, SeatSetup, boot};
pub use health::DiskHealth;

/// The signing guard has a disk of its own, as it has a file of its own beside the checkpoint key.
pub const GUARD: Table = "signing_guard";
pub const GUARD_KEY: &[u8] = b"guard";
/// How often core nodes keep a state that they give as a whole.
const SNAPSHOT_EVERY_MS: u64 = 5_000;
/// The entry that a forgetful machine forgets.
const FORGOTTEN: u64 = 9;

pub type SimCore = Core<NodeRuntime, CoreLine>;

/// Why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum BootError {
    #[error(transparent)]
    Replica(#[from] ReplicaError),
    #[error(transparent)]
    Core(#[from] StartError),
    #[error(transparent)]
    Outbox(#[from] OutboxError),
    #[error("cannot read the signing guard: {0}")]
    Guard(#[from] DecodeError),
    #[error(transparent)]
    Engine(#[from] EngineError),
}

/// What all nodes share.
#[derive(Clone)]
pub struct Surroundings {
    pub commons: Commons,
    pub founding: Arc<Founding>,
    pub network: Network,
    pub journal: Journal,
    pub oracle: Oracle,
    pub truth: Truth,
    pub doors: Doors,
    pub rules: Arc<Rules>,
    pub plan: Plan,
}

/// A machine with its disks.
pub struct Node {
    pub host: Host,
    pub clock: MachineClock,
    surroundings: Surroundings,
    /// The ledger, the outbox and the catalogue.
    ledger: Disk,
    /// Core nodes: the Raft log.
    raft: Option<Disk>,
    /// Core nodes: the signing guard.
    guard: Option<Disk>,
    watermark: Arc<MemoryWatermark>,
    health: Arc<DiskHealth>,
    tongues: Tongues,
    /// Core nodes: whether they still vote and sign.
    has_seat: bool,
    /// The newest epoch of which it has forgotten what it said there: it has no seat in that, nor in those before.
    forgot: Option<Epoch>,
    /// Whether its ledger goes on without the Raft log of that epoch.
    has_left: bool,
    /// The epoch that log, watermark and seat are of.
    epoch: Epoch,
    /// Those of other epochs: a ledger that lost what was not synced may be in one of them again.
    others: BTreeMap<Epoch, (Disk, Arc<MemoryWatermark>, bool)>,
    faults: ChaCha8Rng,
    lives: u32,
    running: Option<Running>,
    backup: Option<MemoryImage>,
    key_file: KeyFile,
    /// The newest version of the protocol that its program knows.
    knows: u32,
    /// How many times as long its disks take.
    slower: u32,
    is_frozen: bool,
    /// Since when it runs with nothing wrong of its own; `None`: something is.
    well_since: Option<UnixMillis>,
    /// Set if it runs the shipped services instead of the load generator.
    witness: Option<Arc<Witness>>,
}

/// What a running node shows.
pub struct Running {
    life: Life,
    pub replica: Arc<Replica>,
    pub core: Option<SimCore>,
    pub outbox: Arc<Outbox>,
    pub(crate) services: Option<Arc<Services>>,
}

impl Node {
    /// A node that runs the load generator.
    pub fn new(host: Host, surroundings: Surroundings) -> Self {
        Self::with_services(host, surroundings, None)
    }

    pub(crate) fn with_services(host: Host, surroundings: Surroundings, witness: Option<Arc<Witness>>) -> Self {
        let Surroundings { founding, journal, plan, .. } = &surroundings;
        let is_core = founding.identity(host).role == Role::Core;
        let rng = |part: &str| stream(plan.seed, &format!("{part} of {host}"));
        let mut tables = vec![OUTBOX, CATALOGUE, HOSPITAL, COPIES];
        tables.extend(services::TABLES.into_iter().filter(|_| witness.is_some()));
        match is_core {
            true => tables.extend(replica::TABLES.into_iter().chain([RAFT_APPLIED])),
            false => tables.push(commons::OWN),
        }
        let lies = match plan.mutation {
            Some(Mutation::IgnoreFailedSync) => Lies::AfterFailedSync,
            Some(Mutation::KeepsWhatIsErased) => Lies::AboutErasing,
            Some(Mutation::SuccessBeforeFsync) if !is_core => Lies::Always,
            _ => Lies::Never,
        };
        let ledger = Disk::new(format!("{host} ledger"), &tables, lies, rng("ledger disk"), journal.clone());
        let raft = is_core.then(|| {
            let lies = match plan.mutation {
                Some(Mutation::AcknowledgeBeforeFsync) => Lies::Always,
                _ => lies,
            };
            Disk::new(format!("{host} raft"), &log_store::TABLES, lies, rng("raft disk"), journal.clone())
        });
        let guard =
            is_core.then(|| Disk::new(format!("{host} guard"), &[GUARD], lies, rng("guard disk"), journal.clone()));
        let faults = rng("disk faults");
        let health = Arc::new(DiskHealth::default());
        if plan.mutation == Some(Mutation::ForgetfulMachine) && host == Host(2) {
            health.errs_from.store(FORGOTTEN, Ordering::Relaxed);
        }
        // The site services activate the protocol at the start, as a new federation does, unless the plan does it later.
        let knows = if witness.is_some() && !plan.has_upgrade() { NEXT } else { plan.knows(host) };
        let tongues = Tongues::new(plan.mutation);
        Self {
            host,
            clock: MachineClock::ordinary(plan.clocks_apart_ms, &mut rng("clock")),
            surroundings,
            ledger,
            raft,
            guard,
            watermark: Arc::default(),
            health,
            tongues,
            has_seat: is_core,
            forgot: None,
            has_left: false,
            epoch: Epoch(0),
            others: BTreeMap::new(),
            faults,
            lives: 0,
            running: None,
            backup: None,
            key_file: KeyFile::default(),
            knows,
            slower: 1,
            is_frozen: false,
            well_since: None,
            witness,
        }
    }

    pub fn knows(&self) -> u32 {
        self.knows
    }

    /// From its next life on it runs the newest program.
    pub fn upgrade(&mut self) {
        self.knows = NEXT;
    }

    /// How many lives have begun.
    pub fn lives(&self) -> u32 {
        self.lives
    }

    pub fn running(&self) -> Option<&Running> {
        self.running.as_ref()
    }

    pub(crate) fn services(&self) -> Option<&Arc<Services>> {
        self.running.as_ref()?.services.as_ref()
    }

    /// Writes that a crash now may lose: of the Raft log, or of the records of a node that follows.
    pub fn unsynced(&self) -> usize {
        self.raft.as_ref().unwrap_or(&self.ledger).unsynced()
    }

    fn disks(&self) -> impl Iterator<Item = &Disk> {
        [Some(&self.ledger), self.raft.as_ref(), self.guard.as_ref()].into_iter().flatten()
    }

    /// From now on all its disks take this many times as long.
    pub fn slow_down(&mut self, factor: u32) {
        self.slower = factor;
        self.feel();
        self.disks().for_each(|disk| disk.slow_down(factor));
    }

    /// The same for its Raft log alone.
    pub fn slow_down_log(&self, factor: u32) {
        self.raft.iter().for_each(|disk| disk.slow_down(factor));
    }

    /// One of its disks fails at the next sync.
    pub fn fail_sync(&mut self) {
        let count = self.disks().count();
        let which = self.faults.random_range(0..count);
        self.health.has_failed.store(true, Ordering::Relaxed);
        self.feel();
        self.disks().nth(which).expect("one of its disks").fail_next_sync();
    }

    /// Some of its disks are full, or all have room again.
    pub fn fill(&mut self, is_full: bool) {
        self.health.are_full.store(is_full, Ordering::Relaxed);
        self.feel();
        let count = self.disks().count();
        let some = if is_full { self.faults.random_range(1..1_u32 << count) } else { 0 };
        self.disks().enumerate().for_each(|(at, disk)| disk.fill(some & (1 << at) != 0));
    }

    /// It sends wrong pixels, or right ones again.
    pub fn lie(&self, lies: bool) {
        self.health.lies.store(lies, Ordering::Relaxed);
    }

    /// It withholds sealed bodies, or serves them again.
    pub fn withhold(&self, withholds: bool) {
        self.health.withholds.store(withholds, Ordering::Relaxed);
    }

    /// It lies about the ledger, or is honest again.
    pub fn forge(&self, forges: bool) {
        self.health.forges.store(forges, Ordering::Relaxed);
    }

    /// It floods the others, or is calm again.
    pub fn flood(&self, floods: bool) {
        self.health.floods.store(floods, Ordering::Relaxed);
    }

    /// From this entry on its software errs; `None`: it was mended.
    pub fn err(&self, from: Option<LedgerSize>) {
        self.health.errs_from.store(from.map_or(u64::MAX, |from| from.0), Ordering::Relaxed);
    }

    /// While it leads, these get other entries than the rest; nobody does when there are none.
    pub fn speak_with_two_tongues(&self, others: Vec<Host>) {
        self.tongues.split(others);
    }

    /// Something of its own went wrong, or is right again.
    fn feel(&mut self) {
        let has_trouble = self.is_frozen || self.slower > 1 || self.health.ends_processes() || self.health.are_full();
        self.well_since = (!has_trouble).then(|| self.well_since.unwrap_or_else(true_time));
    }

    /// While others may be cut off: whoever is well itself goes on.
    pub fn must_go_on(&self) {
        let Surroundings { oracle, founding, plan, .. } = &self.surroundings;
        // Who finds that its ledger is not the certified one has to end.
        let (Some(since), Some(running), false) = (self.well_since, &self.running, self.is_misled()) else { return };
        if let Some(services) = &running.services {
            let checked = services.steps_done().and_then(|steps| {
                oracle.keeps_ingesting(self.host, since, steps, plan);
                services.check_reads()
            });
            return checked.unwrap_or_else(|error| services.judge(&error));
        }
        let (matters, site) = (self.matters(), &founding.identity(self.host).site);
        oracle.goes_on(self.host, since, &matters, plan);
        oracle.reads(self.host, site, &founding.patients, &running.replica, &matters);
    }

    pub fn is_full(&self) -> bool {
        self.health.are_full()
    }

    /// The process is stopped, or goes on.
    pub fn freeze(&mut self, stopped: bool) {
        self.is_frozen = stopped;
        self.feel();
        let Some(running) = &self.running else { return };
        if stopped { running.life.freeze() } else { running.life.thaw() }
    }

    /// Its operator asks for other keys, or gives that up.
    pub fn renew_keys(&self, asks: bool) {
        self.key_file.draw_next(asks);
    }

    pub(crate) fn key_changes(&self) -> u32 {
        self.key_file.changes()
    }

    /// Whether it still goes by the ones before.
    pub fn awaits_keys(&self) -> bool {
        self.key_file.has_next()
    }

    /// Whether it waits to be started again, for the core or its keys changed.
    pub fn turns(&self) -> bool {
        self.health.turns.load(Ordering::Relaxed)
    }

    /// Whether its disks let it start.
    pub fn may_start(&self) -> bool {
        !self.health.has_failed() && !self.health.are_full()
    }

    /// The epoch that its ledger is in.
    pub fn signs_in(&self) -> Option<Epoch> {
        Some(self.running.as_ref()?.replica.core().ok()?.epoch())
    }

    /// Takes a seat in the core's epoch where its ledger stands at the beginning of that, and has it from then on.
    fn follow_core(&mut self) -> Result<(), BootError> {
        let is_overtaken = self.health.is_overtaken.swap(false, Ordering::Relaxed);
        let replica =
            Replica::open(self.ledger.mount(), self.surroundings.founding.genesis.clone(), machine(&self.health))?;
        if is_overtaken {
            leave(&replica, replica.core()?.epoch())?;
        }
        self.has_left = has_left(&replica).map_err(StartError::from)?;
        let epoch = replica.core()?.epoch();
        if epoch == self.epoch {
            return Ok(());
        }
        let (raft, watermark, has_seat) = match self.others.remove(&epoch) {
            Some(known) => known,
            None => {
                let begins = begins_here(&replica).map_err(StartError::from)?;
                (self.raft_disk(epoch), Arc::default(), begins && self.forgot.is_none_or(|forgot| epoch > forgot))
            }
        };
        let raft = self.raft.replace(raft).expect("a core node");
        let watermark = std::mem::replace(&mut self.watermark, watermark);
        self.others.insert(self.epoch, (raft, watermark, std::mem::replace(&mut self.has_seat, has_seat)));
        self.epoch = epoch;
        Ok(())
    }

    fn raft_disk(&self, Epoch(epoch): Epoch) -> Disk {
        let Surroundings { plan, journal, .. } = &self.surroundings;
        let rng = stream(plan.seed, &format!("raft disk of {}, epoch {epoch}", self.host));
        Disk::new(format!("{} raft", self.host), &log_store::TABLES, Lies::Never, rng, journal.clone())
    }

    /// Starts a life on what the disks hold.
    pub async fn boot(&mut self) -> Result<(), BootError> {
        self.health.turns.store(false, Ordering::Relaxed);
        if self.health.is_damaged.swap(false, Ordering::Relaxed) {
            // What is its own stays: outbox, catalogue, what patients said.
            self.ledger.empty(&[commons::OWN])?;
        }
        if self.raft.is_some() {
            self.follow_core()?;
        }
        if self.guard.as_ref().is_some_and(|guard| guard.unsynced() > 0) {
            self.surroundings.journal.event("start with an unsynced signing guard", &[&self.host.bytes()]);
        }
        let life = Life::new();
        let seat = match (&mut self.raft, &mut self.guard) {
            (Some(raft), Some(guard)) if self.has_seat && !self.has_left => Some(SeatSetup {
                raft: raft.mount(),
                guard: (guard.mount(), guard.probe()),
                watermark: self.watermark.clone(),
                tongues: self.tongues.clone(),
            }),
            _ => None,
        };
        let setup = life.own(boot(BootSetup {
            host: self.host,
            clock: self.clock.clone(),
            life: life.clone(),
            surroundings: self.surroundings.clone(),
            lives: self.lives,
            ledger: self.ledger.mount(),
            ledger_probe: self.ledger.probe(),
            health: self.health.clone(),
            key_file: self.key_file.clone(),
            knows: self.knows,
            seat,
            witness: self.witness.clone(),
        }));
        self.lives += 1;
        match setup.await {
            Ok(running) => {
                if self.forgot.is_some() && running.core.is_some() {
                    self.surroundings.journal.event("new seat for who had forgotten", &[&self.host.bytes()]);
                }
                running.services.iter().for_each(|it| it.continue_copy(self.ledger.memory()));
                self.running = Some(running);
                (self.is_frozen, self.well_since) = (false, None);
                self.feel();
            }
            Err(error) => {
                life.end();
                return Err(error);
            }
        }
        Ok(())
    }

    /// Power is lost: the process is gone at once, the disks keep what they had synced and a little more. Returns
    /// how many writes were lost from the Raft log and from the ledger.
    pub fn crash(&mut self) -> (usize, usize) {
        self.end_life();
        lock(&self.health.clock).take();
        self.health.has_failed.store(false, Ordering::Relaxed);
        if let Some(guard) = &mut self.guard {
            guard.crash();
        }
        for (raft, ..) in self.others.values_mut() {
            raft.crash();
        }
        (self.raft.as_mut().map_or(0, Disk::crash), self.ledger.crash())
    }

    /// A backup is made while it runs.
    pub fn back_up(&mut self) {
        self.backup = Some(self.ledger.copy());
        self.witness.iter().for_each(|witness| witness.backed_up(self.host));
        self.running.iter().flat_map(|it| &it.services).for_each(|it| it.begin_copy(self.ledger.memory()));
    }

    /// Its machine is lost, and the newest backup takes its place; false if there is none. What it took since is gone
    /// from it, though perhaps not from the ledger. `epoch`: the newest that the core has or is about to have.
    pub fn put_back(&mut self, epoch: Epoch) -> bool {
        let Some(backup) = self.backup.take() else { return false };
        let backup = self.witness.as_ref().and_then(|it| it.replay_copy(self.host)).unwrap_or(backup);
        self.crash();
        self.health.is_damaged.store(false, Ordering::Relaxed);
        self.ledger.put_back(&backup);
        (self.has_seat, self.forgot) = (false, Some(epoch));
        self.others.clear();
        let forgets = self.guard.as_ref().is_none_or(|guard| guard.empty(&[GUARD]).is_ok());
        let restored = MemoryEngine::restore(&backup);
        let kept = match &self.witness {
            Some(witness) => {
                witness.restored(self.host);
                (0..services::steps_done(&restored).expect("a backup can be read")).collect()
            }
            None => catalogue(&restored).into_keys().collect(),
        };
        self.surroundings.oracle.put_back(self.host, &kept);
        self.surroundings.truth.put_back(self.host);
        forgets
    }

    /// Bits flip in its ledger. Before the next start it is removed, as the process says when it meets them.
    pub fn damage_ledger(&mut self) {
        self.health.is_damaged.store(true, Ordering::Relaxed);
        self.feel();
    }

    /// Ends the life without a word, keeping the disks as they are.
    pub fn end_life(&mut self) {
        self.surroundings.network.hang_up(self.host);
        self.surroundings.doors.close(self.host);
        if let Some(running) = self.running.take() {
            running.life.end();
            running.services.iter().for_each(|services| services.note_pending_transfers());
            running.services.iter().for_each(|services| services.report_panics());
            self.report(running.life.take_panics());
        }
    }

    /// Reports what panicked in the present life.
    pub fn report_panics(&self) {
        self.services().into_iter().for_each(|services| services.report_panics());
        self.report(self.running.as_ref().map(|running| running.life.take_panics()).unwrap_or_default());
    }

    fn report(&self, panics: Vec<String>) {
        for panic in panics {
            self.surroundings.journal.breach(Promise::NoPanic, format!("{}: {panic}", self.host));
        }
    }

    /// The catalogue of a running node's origin; nothing when its disk has failed and the process is about to end.
    pub fn matters(&self) -> Catalogue {
        let view = self.running.as_ref().map(|running| running.replica.view());
        view.filter(|view| view.get(CATALOGUE, &[]).is_ok()).map(catalogue).unwrap_or_default()
    }
}

fn machine(health: &Arc<DiskHealth>) -> Arc<dyn Domain> {
    Arc::new(Erring { machine: NextMachine, health: health.clone() })
}

/// The machine with a fault in its software, from some entry on: it writes something else than the others.
struct Erring {
    machine: NextMachine,
    health: Arc<DiskHealth>,
}

impl Domain for Erring {
    fn found(&self, parameters: &[u8], state: &mut Transaction<'_>) -> Result<(), DecodeError> {
        self.machine.found(parameters, state)
    }

    fn apply(&self, entry: &Entry<'_>, state: &mut Transaction<'_>) -> Result<Verdict, EngineError> {
        if entry.index.0 >= self.health.errs_from.load(Ordering::Relaxed) {
            state.put([DOMAIN, b'?'], entry.index.0.to_be_bytes());
            return Ok(Verdict::Applied);
        }
        self.machine.apply(entry, state)
    }

    fn term(&self, parameters: &[u8]) -> Result<Option<Term>, DecodeError> {
        self.machine.term(parameters)
    }
}
