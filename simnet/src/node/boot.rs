//! Starts one process of a node on what its disks hold.

use std::cell::Cell;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::channel::mpsc;
use rand::Rng;
use tessera_consensus::certify::{self, Certifier};
use tessera_consensus::checkpoint::SigningGuard;
use tessera_consensus::clock::BootId;
use tessera_consensus::follow::{FAR_ENTRIES, Follower, Mode};
use tessera_consensus::raft::aside::Aside;
use tessera_consensus::raft::cluster::{Core, CoreSetup, Timing, seats};
use tessera_consensus::raft::shortening::Keeping;
use tessera_consensus::raft::types::{CoreNode, RaftId};
use tessera_consensus::raft::watermark::MemoryWatermark;
use tessera_consensus::replica::snapshots::Offering;
use tessera_consensus::replica::{Applied, Replica, ReplicaError};
use tessera_consensus::wire::v1::Role;
use tessera_consensus::{LedgerSize, UnixMillis};
use tessera_federation::outbox::OutboxError;
use tessera_site::SiteError;
use tessera_storage::engine::{Engine, EngineError};

use super::{BootError, DiskHealth, GUARD, GUARD_KEY, Running, SNAPSHOT_EVERY_MS, SimCore, Surroundings, machine};
use crate::clock::MachineClock;
use crate::commons::Shelf;
use crate::disk::{Probe, synced};
use crate::driver::{Asked, Driver, Event, Inlet, Lobby, Retrievals};
use crate::founding::{Founding, Identity};
use crate::hospital::{Hospital, SharedClock, armed, kept_clock};
use crate::keys::{Keyring, kept_budgets};
use crate::mutation::Mutation;
use crate::network::{Calls, CoreLine, Host, Inbox};
use crate::origin::{Origin, OriginSetup, Workload};
use crate::plan::stream;
use crate::rotation::KeyFile;
use crate::runtime::{Life, lock};
use crate::services::{Process, Services, Storage, Witness};
use crate::tongues::Tongues;

pub(super) struct BootSetup {
    pub host: Host,
    pub clock: MachineClock,
    pub life: Life,
    pub surroundings: Surroundings,
    pub lives: u32,
    pub ledger: Arc<dyn Engine>,
    pub ledger_probe: Probe,
    pub health: Arc<DiskHealth>,
    pub key_file: KeyFile,
    pub knows: u32,
    pub seat: Option<SeatSetup>,
    /// Set if the node runs the shipped services.
    pub witness: Option<Arc<Witness>>,
}

/// What a core node has besides.
pub(super) struct SeatSetup {
    pub raft: Arc<dyn Engine>,
    pub guard: (Arc<dyn Engine>, Probe),
    pub watermark: Arc<MemoryWatermark>,
    pub tongues: Tongues,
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

pub(super) async fn boot(mut setup: BootSetup) -> Result<Running, BootError> {
    let (host, seat, plan) = (setup.host, setup.seat.take(), &setup.surroundings.plan);
    let identity = setup.key_file.identity(setup.surroundings.founding.identity(host), plan.mutation);
    let (shelf, replica) =
        open_ledger(&identity, setup.ledger.clone(), &setup.surroundings, &setup.health, setup.knows)?;
    let (events, inbox) = mpsc::unbounded();
    let calls = Calls::default();
    let seats = seated_hosts(&replica, &setup.surroundings.founding)?;
    let storage = setup.witness.as_ref().map(|_| Storage::open(host, &replica, plan.seed, setup.lives));
    let trusted = trusted_clock(&setup, &replica, storage.as_ref())?;
    // A recovery may have left it out of the core.
    let own = seats.iter().find(|(_, of)| **of == host).map(|(seat, _)| *seat);
    let seated = match seat.zip(own) {
        Some((seat_setup, seat)) => {
            let Surroundings { founding, network, .. } = setup.surroundings.clone();
            let line =
                CoreLine { me: host, network, calls: calls.clone(), founding, tongues: seat_setup.tongues.clone() };
            let clocks = (&setup.clock, &trusted);
            Some(take_seat(seat_setup, seat, &identity, &replica, line, &events, clocks, plan.timing).await?)
        }
        None => None,
    };
    let core = seated.as_ref().map(|seated| seated.core.clone());
    let services = setup.witness.as_ref().zip(storage).map(|(witness, storage)| {
        let BootSetup { surroundings: world, clock, health, life, lives: run, .. } = &setup;
        let (identity, replica, core, events) = (&identity, &replica, core.clone(), events.clone());
        let process = Process { identity, world, witness, replica, core, clock, health, life, run: *run, events };
        Services::start(process, storage, trusted.clone()).map_err(site_failed)
    });
    let services = services.transpose()?;
    let hospital = hospital(&identity, &replica, trusted, &setup.surroundings, setup.lives)?;
    let origin = origin(&identity, &replica, &hospital, &setup, services.clone())?;
    let (life, outbox) = (setup.life.clone(), origin.outbox());
    setup.surroundings.doors.open(host, events.clone());
    let parts = Parts { identity, shelf, replica: replica.clone(), seats, seated, calls, events, hospital, origin };
    set_going(driver(setup, parts)?, inbox);
    Ok(Running { life, replica, core, outbox, services })
}

fn site_failed(error: SiteError) -> BootError {
    BootError::Engine(EngineError::Dead { cause: format!("the site does not open: {error}") })
}

/// What a driver is made of, besides its setup.
struct Parts {
    identity: Identity,
    shelf: Option<Arc<Shelf>>,
    replica: Arc<Replica>,
    seats: BTreeMap<RaftId, Host>,
    seated: Option<Seated>,
    calls: Calls,
    events: mpsc::UnboundedSender<Event>,
    hospital: Hospital,
    origin: Origin,
}

fn driver(setup: BootSetup, parts: Parts) -> Result<Driver, BootError> {
    let BootSetup { host, clock, life, surroundings, lives, ledger_probe, health, key_file, .. } = setup;
    let Parts { identity, shelf, replica, seats, seated, calls, events, hospital, origin } = parts;
    let Surroundings { commons, founding, network, journal, oracle, truth, plan, .. } = surroundings.clone();
    let (core, certifier, guard) =
        seated.map_or((None, None, None), |it| (Some(it.core), Some(it.certifier), Some(it.guard)));
    Ok(Driver {
        host,
        clock,
        seats,
        epoch: replica.core()?.epoch(),
        signing: replica.core()?.epoch(),
        fed: LedgerSize(0),
        follower: follower(&replica, core.is_some(), &identity, &surroundings)?,
        commons,
        shelf,
        replica,
        core,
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
        life,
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
    })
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
    BootSetup { surroundings: Surroundings { oracle, plan, .. }, lives, .. }: &BootSetup,
    services: Option<Arc<Services>>,
) -> Result<Origin, OutboxError> {
    let setup = OriginSetup {
        identity,
        engine: replica.engine().clone(),
        replica: replica.clone(),
        keys: hospital.keys.clone(),
        oracle: oracle.clone(),
        rng: stream(plan.seed, &format!("origin of {}, life {lives}", identity.host)),
        workload: Workload { commands: plan.commands, pause_ms_max: plan.pause_ms_max, day_ms: plan.day_ms },
        size: plan.size,
        mutation: plan.mutation,
    };
    Origin::open_with(setup, services)
}

/// What it knows of the time: where only the process gave way to the next one, as much as before.
fn trusted_clock(setup: &BootSetup, replica: &Replica, storage: Option<&Storage>) -> Result<SharedClock, BootError> {
    let BootSetup { host, health, clock, surroundings, lives, .. } = setup;
    if let Some(kept) = &*lock(&health.clock) {
        return Ok(kept.clone());
    }
    let boot_id = BootId(stream(surroundings.plan.seed, &format!("boot {lives} of {host}")).random());
    let trusted = match storage {
        Some(storage) => {
            tessera_site::clock::load(&storage.store, replica, boot_id, clock.wall()).map_err(site_failed)?
        }
        None => Arc::new(Mutex::new(armed(kept_clock(replica, boot_id, clock.wall())?, replica, clock.read())?)),
    };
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
