//! A node from outside: its disks, its lives, and how one is started and ended.
//!
//! What survives a crash is here (disks, the watermark beside the log, the wall clock); what does not is in
//! [`crate::driver`], inside a [`Life`].

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::atomic::Ordering;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::channel::mpsc;
use rand::Rng;
use rand_chacha::ChaCha8Rng;
use tessera_consensus::certify::{self, Certifier};
use tessera_consensus::checkpoint::SigningGuard;
use tessera_consensus::clock::BootId;
use tessera_consensus::follow::{FAR_ENTRIES, Follower, Mode};
use tessera_consensus::kernel::{DOMAIN, Domain, Entry, Verdict, erasure::Term};
use tessera_consensus::raft::aside::Aside;
use tessera_consensus::raft::cluster::{Core, CoreSetup, StartError, Timing, seats};
use tessera_consensus::raft::log_store;
use tessera_consensus::raft::shortening::Keeping;
use tessera_consensus::raft::state_machine::{RAFT_APPLIED, begins_here, has_left, leave};
use tessera_consensus::raft::types::{CoreNode, RaftId};
use tessera_consensus::raft::watermark::MemoryWatermark;
use tessera_consensus::replica::snapshots::Offering;
use tessera_consensus::replica::{self, Applied, Replica, ReplicaError};
use tessera_consensus::state::Transaction;
use tessera_consensus::wire::DecodeError;
use tessera_consensus::wire::v1::Role;
use tessera_consensus::{Epoch, LedgerSize, UnixMillis};
use tessera_federation::outbox::{OUTBOX, Outbox, OutboxError};
use tessera_policy::Rules;
use tessera_storage::engine::{Engine, EngineError, Table};
use tessera_storage::memory::{MemoryEngine, MemoryImage};

use crate::clock::{MachineClock, true_time};
use crate::commons::{self, Commons, Shelf};
use crate::disk::{Disk, Lies, Probe, synced};
use crate::driver::{Asked, Driver, Event, Inlet, Lobby, Retrievals};
use crate::fetching::COPIES;
use crate::founding::{Founding, Identity};
use crate::hospital::{HOSPITAL, Hospital, SharedClock, kept_clock};
use crate::journal::{Journal, Promise};
use crate::keys::{Keyring, kept_budgets};
use crate::matter::{CATALOGUE, Catalogue, catalogue};
use crate::mutation::Mutation;
use crate::network::{Calls, CoreLine, Host, Inbox, Network};
use crate::next::{NEXT, NextMachine};
use crate::oracle::Oracle;
use crate::origin::{Origin, OriginSetup, Workload};
use crate::people::Doors;
use crate::plan::{Plan, stream};
use crate::rotation::KeyFile;
use crate::runtime::{Life, NodeRuntime, lock};
use crate::tongues::Tongues;
use crate::truth::Truth;

mod health;
mod recovering;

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
}

/// What a running node shows.
pub struct Running {
    life: Life,
    pub replica: Arc<Replica>,
    pub core: Option<SimCore>,
    pub outbox: Arc<Outbox>,
}

impl Node {
    pub fn new(host: Host, surroundings: Surroundings) -> Self {
        let Surroundings { founding, journal, plan, .. } = &surroundings;
        let is_core = founding.identity(host).role == Role::Core;
        let rng = |part: &str| stream(plan.seed, &format!("{part} of {host}"));
        let mut tables = vec![OUTBOX, CATALOGUE, HOSPITAL, COPIES];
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
        let (tongues, knows) = (Tongues::new(plan.mutation), plan.knows(host));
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
        }));
        self.lives += 1;
        match setup.await {
            Ok(running) => {
                if self.forgot.is_some() && running.core.is_some() {
                    self.surroundings.journal.event("new seat for who had forgotten", &[&self.host.bytes()]);
                }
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
    }

    /// Its machine is lost, and the newest backup takes its place; false if there is none. What it took since is gone
    /// from it, though perhaps not from the ledger. `epoch`: the newest that the core has or is about to have.
    pub fn put_back(&mut self, epoch: Epoch) -> bool {
        let Some(backup) = self.backup.take() else { return false };
        self.crash();
        self.health.is_damaged.store(false, Ordering::Relaxed);
        self.ledger.put_back(&backup);
        (self.has_seat, self.forgot) = (false, Some(epoch));
        self.others.clear();
        let forgets = self.guard.as_ref().is_none_or(|guard| guard.empty(&[GUARD]).is_ok());
        let kept = catalogue(&MemoryEngine::restore(&backup)).into_keys().collect();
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
            self.report(running.life.take_panics());
        }
    }

    /// Reports what panicked in the present life.
    pub fn report_panics(&self) {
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

struct BootSetup {
    host: Host,
    clock: MachineClock,
    life: Life,
    surroundings: Surroundings,
    lives: u32,
    ledger: Arc<dyn Engine>,
    ledger_probe: Probe,
    health: Arc<DiskHealth>,
    key_file: KeyFile,
    knows: u32,
    seat: Option<SeatSetup>,
}

/// What a core node has besides.
struct SeatSetup {
    raft: Arc<dyn Engine>,
    guard: (Arc<dyn Engine>, Probe),
    watermark: Arc<MemoryWatermark>,
    tongues: Tongues,
}

/// A core node's part in the core.
struct Seated {
    core: SimCore,
    certifier: Certifier,
    guard: (Arc<dyn Engine>, Probe),
}

/// Core nodes keep their own ledger, the others have it in common.
fn open_ledger(
    identity: &Identity,
    ledger: Arc<dyn Engine>,
    surroundings: &Surroundings,
    health: &Arc<DiskHealth>,
    knows: u32,
) -> Result<(Option<Arc<Shelf>>, Arc<Replica>), ReplicaError> {
    let genesis = surroundings.founding.genesis.clone();
    if identity.role == Role::Core {
        // A state that is kept costs a copy of it here.
        let offering =
            Offering { entries_min: surroundings.plan.whole_from.unwrap_or(u64::MAX), every_ms: SNAPSHOT_EVERY_MS };
        let replica = Replica::open(ledger, genesis, machine(health))?.offering(offering).knowing(knows);
        return Ok((None, Arc::new(replica)));
    }
    let (shelf, replica) = Shelf::open(ledger, surroundings.commons.clone(), genesis, knows, health.clone())?;
    Ok((Some(shelf), Arc::new(replica)))
}

fn seated_hosts(replica: &Replica, founding: &Founding) -> Result<BTreeMap<RaftId, Host>, ReplicaError> {
    let host = |(seat, core): (RaftId, CoreNode)| founding.host_of(&core.node).map(|host| (seat, host));
    Ok(seats(replica)?.into_iter().filter_map(host).collect())
}

async fn boot(setup: BootSetup) -> Result<Running, BootError> {
    let BootSetup { host, clock, life, surroundings, lives, ledger, ledger_probe, health, key_file, knows, seat } =
        setup;
    let Surroundings { commons, founding, network, journal, oracle, truth, doors, plan, .. } = surroundings.clone();
    let identity = key_file.identity(founding.identity(host), plan.mutation);
    let (shelf, replica) = open_ledger(&identity, ledger, &surroundings, &health, knows)?;
    let (events, inbox) = mpsc::unbounded();
    let calls = Calls::default();
    let seats = seated_hosts(&replica, &founding)?;
    let trusted = trusted_clock(host, &health, &replica, &clock, &surroundings, lives)?;
    // A recovery may have left it out of the core.
    let own = seats.iter().find(|(_, of)| **of == host).map(|(seat, _)| *seat);
    let seated = match seat.zip(own) {
        Some((setup, seat)) => {
            let (founding, tongues) = (founding.clone(), setup.tongues.clone());
            let line = CoreLine { me: host, network: network.clone(), calls: calls.clone(), founding, tongues };
            Some(take_seat(setup, seat, &identity, &replica, line, &events, (&clock, &trusted), plan.timing).await?)
        }
        None => None,
    };
    let (core, certifier, guard) =
        seated.map_or((None, None, None), |it| (Some(it.core), Some(it.certifier), Some(it.guard)));
    let hospital = hospital(&identity, &replica, trusted, &surroundings, lives)?;
    let origin = origin(&identity, &replica, &hospital, &surroundings, lives)?;
    doors.open(host, events.clone());
    let driver = Driver {
        host,
        clock,
        seats,
        epoch: replica.core()?.epoch(),
        signing: replica.core()?.epoch(),
        fed: LedgerSize(0),
        follower: follower(&replica, core.is_some(), &identity, &surroundings)?,
        commons,
        shelf,
        replica: replica.clone(),
        core: core.clone(),
        certifier,
        guard_waits: None,
        guard_disk: guard,
        mutation: plan.mutation,
        origin,
        command_key: identity.command.clone(),
        key_file,
        calls,
        network,
        sites: founding.identities.len(),
        founding,
        oracle,
        journal,
        life: life.clone(),
        events,
        leader: None,
        certified_at: UnixMillis(0),
        health,
        has_ended: Cell::new(false),
        raft_stopped: false,
        admitted: None,
        asked: Asked::default(),
        lobby: Lobby::default(),
        asked_at: BTreeMap::new(),
        asking: None,
        hospital,
        truth,
        ledger_probe,
        retrievals: Retrievals::default(),
        rng: stream(plan.seed, &format!("driver of {host}, life {lives}")),
        ticked: UnixMillis(0),
        wakes_us: 0,
    };
    let outbox = driver.origin.outbox();
    set_going(driver, inbox);
    Ok(Running { life, replica, core, outbox })
}

/// The follower of a node: members fetch entries, core nodes get theirs by Raft and take certificates.
fn follower(
    replica: &Replica,
    is_core: bool,
    identity: &Identity,
    surroundings: &Surroundings,
) -> Result<Follower, ReplicaError> {
    let mode = if is_core { Mode::Certificates } else { Mode::Entries };
    let follower = Follower::of(replica, mode)?.for_node(identity.node).reading(surroundings.commons.reader());
    Ok(follower.far_at(surroundings.plan.whole_from.unwrap_or(FAR_ENTRIES)))
}

fn set_going(driver: Driver, inbox: Inbox<Event>) {
    let (host, life) = (driver.host, driver.life.clone());
    let (network, events, driver) = (driver.network.clone(), driver.events.clone(), Arc::new(Mutex::new(driver)));
    let inlet = Inlet { driver: Arc::downgrade(&driver), life: life.clone(), events };
    network.listen(host, Arc::new(move |packet| inlet.take(packet)));
    life.spawn(Driver::run(driver, inbox));
}

/// What it has to bring into the ledger.
fn origin(
    identity: &Identity,
    replica: &Arc<Replica>,
    hospital: &Hospital,
    Surroundings { oracle, plan, .. }: &Surroundings,
    lives: u32,
) -> Result<Origin, OutboxError> {
    Origin::open(OriginSetup {
        identity,
        engine: replica.engine().clone(),
        replica: replica.clone(),
        keys: hospital.keys.clone(),
        oracle: oracle.clone(),
        rng: stream(plan.seed, &format!("origin of {}, life {lives}", identity.host)),
        workload: Workload { commands: plan.commands, pause_ms_max: plan.pause_ms_max, day_ms: plan.day_ms },
        size: plan.size,
        mutation: plan.mutation,
    })
}

/// What it knows of the time: where only the process gave way to the next one, as much as before.
fn trusted_clock(
    host: Host,
    health: &DiskHealth,
    replica: &Replica,
    clock: &MachineClock,
    surroundings: &Surroundings,
    lives: u32,
) -> Result<SharedClock, EngineError> {
    if let Some(kept) = &*lock(&health.clock) {
        return Ok(kept.clone());
    }
    let boot_id = BootId(stream(surroundings.plan.seed, &format!("boot {lives} of {host}")).random());
    let trusted = Arc::new(Mutex::new(kept_clock(replica, boot_id, clock.wall())?));
    Ok(lock(&health.clock).insert(trusted).clone())
}

/// What people find there in this life.
fn hospital(
    identity: &Identity,
    replica: &Arc<Replica>,
    clock: SharedClock,
    surroundings: &Surroundings,
    lives: u32,
) -> Result<Hospital, BootError> {
    let (host, plan, engine) = (identity.host, &surroundings.plan, replica.engine());
    let stale = plan.mutation == Some(Mutation::DecideOnStaleState);
    Ok(Hospital {
        host,
        site: identity.site.clone(),
        clock,
        budget: kept_budgets(&**engine, surroundings.founding.domain.oprf.budget)?,
        keys: Keyring::open(engine.clone())?,
        engine: engine.clone(),
        replica: replica.clone(),
        founding: surroundings.founding.clone(),
        rules: surroundings.rules.clone(),
        floor_kept: UnixMillis(0),
        limit_ms: if stale { u64::MAX } else { plan.freshness_limit_ms },
        truth: surroundings.truth.clone(),
        rng: stream(plan.seed, &format!("hospital of {host}, life {lives}")),
        mutation: plan.mutation,
    })
}

fn certifier(
    identity: &Identity,
    guard: &dyn Engine,
    replica: &Replica,
    clock: &MachineClock,
) -> Result<Certifier, BootError> {
    let guard = guard.get(GUARD, GUARD_KEY)?.map(|bytes| SigningGuard::from_bytes(&bytes)).transpose()?;
    let guard = guard.unwrap_or_default();
    let signer = certify::Identity {
        node: identity.node,
        federation: replica.federation(),
        name: identity.signer.clone(),
        checkpoint_key: identity.checkpoint.clone(),
    };
    Ok(Certifier::new(signer, guard, replica.certificate(), clock.wall()))
}

/// A core node's log loses its beginning within any run.
const KEEPING: Keeping = Keeping { keep_ms: 2_000, entries: 8, look_every: Duration::from_millis(500) };

/// Starts Raft and the certifier. What Raft applies, and first the state that it begins with, goes to the driver.
#[allow(clippy::too_many_arguments)]
async fn take_seat(
    SeatSetup { raft, guard, watermark, .. }: SeatSetup,
    seat: RaftId,
    identity: &Identity,
    replica: &Arc<Replica>,
    transport: CoreLine,
    events: &mpsc::UnboundedSender<Event>,
    (clock, trusted): (&MachineClock, &SharedClock),
    timing: Timing,
) -> Result<Seated, BootError> {
    // As a node does: what an earlier life wrote last is signed under when it is on the disk.
    synced(&*guard.0).await?;
    let certifier = certifier(identity, &*guard.0, replica, clock)?.agreeing(lock(trusted).agreed());
    let (events, clock, dating, trusted) = (events.clone(), clock.clone(), clock.clone(), trusted.clone());
    // The driver is gone only when this life is over.
    let tell = move |end| drop(events.unbounded_send(Event::Applied(end)));
    if replica.size() > LedgerSize(0) {
        tell(replica.checkpoint()?.into());
    }
    let setup = CoreSetup {
        seat,
        node: identity.node,
        raft_engine: raft,
        watermark,
        replica: replica.clone(),
        clock: Arc::new(move || clock.wall()),
        dates: Arc::new(move || lock(&trusted).dating(dating.read())),
        transport,
        listener: Arc::new(move |done: &Applied| tell(done.end.clone())),
        timing,
        keeping: KEEPING,
        aside: Aside::IN_PLACE,
    };
    Ok(Seated { core: Core::start(setup).await?, certifier, guard })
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
