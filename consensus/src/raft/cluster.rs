//! A core node as it runs: log, state machine, openraft, proposer and the watch over its own clock and disk, put together.
//!
//! Generic over runtime and transport; `node` and `simnet` start the same thing. The first core is that of the
//! genesis: the node in the lowest seat founds the Raft cluster with all of them, once. In later epochs each node of the core
//! does, with the same seats. A core node that comes back catches up from the others' logs, which keep for it what it
//! lacks ([`super::shortening`]).

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::future::Either;
use openraft::async_runtime::Instant as _;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{InitializeError, RaftError};
use openraft::raft::VoteRequest;
use openraft::type_config::TypeConfigExt;
use openraft::{AsyncRuntime, Config, Raft, SnapshotPolicy};
use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Engine, EngineError};

use super::admission::CLOCK_SKEW_MS_MAX;
use super::aside::Aside;
use super::inbound::{Inbound, InboundError, Judge};
use super::intake::{SubmitError, SubmitResult};
use super::log_store::{LogError, LogStore, Waits};
use super::network::{Method, NetworkFactory, PeerBook, Transport};
use super::proposer::{Proposer, Submitter};
use super::shortening::{Keeping, Shortening};
use super::state_machine::{AppliedListener, StateMachine, StateMachineError, begins_here, has_left, origin};
use super::types::{CoreNode, LeaderId, LogId, RaftId, TypeConfig, Vote};
use super::watermark::Watermark;
use super::wire::{self, APPEND_ENTRIES_MAX, MESSAGE_BYTES_MAX, WireLogId};
use super::{Dates, WallClock};
use crate::ids::{Epoch, LedgerSize, NodeId, UnixMillis};
use crate::kernel::{self, CoreSeat, epochs};
use crate::replica::{Replica, ReplicaError};
use crate::wire::DecodeError;
use crate::wire::bounded::AtMost;
use crate::wire::v1::{BATCH_COMMANDS_MAX, Submission};

/// Commands that are forwarded to the leader may take this long until they are committed.
pub const SUBMIT_TIMEOUT: Duration = Duration::from_secs(30);
/// How often a leader looks whether its clock or its disk is what keeps the core from going on.
const LEADER_WATCH: Duration = Duration::from_secs(1);
/// After so long without an answer from a majority a leader makes way: some of the others may have one, and keep to this
/// leader for as long as they hear it. With slow heartbeats it waits for three of them.
const MAJORITY_SILENT_MAX: Duration = Duration::from_secs(3);
/// After so long in which its disk makes nothing durable a node is no leader for anybody.
const DISK_SILENT_MAX: Duration = Duration::from_secs(10);
/// A node whose ledger has no room may be a candidate at one of so many looks. That comes about only where the others found no
/// leader: its log may be the longest, and they need it to elect one of themselves.
const STANDS_EVERY: u64 = 5;
/// How long a node whose clock was refused leaves the leadership to others.
const ABSTENTION: Duration = Duration::from_secs(10);

/// Raft's rhythm, milliseconds. Heartbeats well below the election timeouts, those well above a round trip.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Timing {
    pub heartbeat_ms: u64,
    pub election_ms_min: u64,
    pub election_ms_max: u64,
}

impl Timing {
    /// The round trip for which the default timing is made.
    pub const DEFAULT_ROUND_TRIP_MS: u64 = 100;

    /// The timing of a core whose longest round trip is `round_trip_ms`. openraft gives a heartbeat only one interval
    /// for its answer, and a vote only the shortest election timeout.
    pub const fn for_round_trip(round_trip_ms: u64) -> Self {
        Self {
            heartbeat_ms: round_trip_ms * 3 / 2,
            election_ms_min: round_trip_ms * 4,
            election_ms_max: round_trip_ms * 8,
        }
    }
}

impl Default for Timing {
    fn default() -> Self {
        Self::for_round_trip(Self::DEFAULT_ROUND_TRIP_MS)
    }
}

/// What a core node is started with.
pub struct CoreSetup<T> {
    pub seat: RaftId,
    pub node: NodeId,
    /// The Raft directory's own engine, with the tables of [`super::log_store::TABLES`].
    pub raft_engine: Arc<dyn Engine>,
    pub watermark: Arc<dyn Watermark>,
    /// Its engine has the table [`super::state_machine::RAFT_APPLIED`] too.
    pub replica: Arc<Replica>,
    pub clock: WallClock,
    /// By which this node dates batches when it leads ([`crate::clock::TrustedClock::dating`]). What is dated too late
    /// is refused by the others until that time has come, and stays in the log of who wrote it. Where a majority needs that one,
    /// because another is gone, nobody else can be elected meanwhile, and nothing is registered.
    pub dates: Dates,
    pub transport: T,
    pub listener: AppliedListener,
    pub timing: Timing,
    pub keeping: Keeping,
    pub aside: Aside,
}

/// Why a core node did not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error(transparent)]
    Log(#[from] LogError),
    #[error(transparent)]
    StateMachine(#[from] StateMachineError),
    #[error(
        "the Raft log ends at {log:?}, but the ledger was applied up to {applied}: the Raft directory was lost or \
         restored from backup, so this core node cannot vote with it"
    )]
    LogBehindLedger { log: Option<LogId>, applied: LogId },
    #[error(
        "the ledger was applied up to {applied:?}, but the Raft log starts after {purged}: the ledger was restored \
         from backup, so this core node cannot vote with it"
    )]
    LedgerBehindLog { applied: Option<LogId>, purged: LogId },
    #[error("cannot read the core membership from the ledger: {0}")]
    Ledger(#[from] ReplicaError),
    #[error("Raft ID {0} is not in the ledger's core")]
    NotInCore(RaftId),
    #[error(
        "this node cannot take part in Raft in epoch {0:?}: it entered the epoch as an ordinary member or abandoned \
         its Raft log"
    )]
    NoPart(Epoch),
    #[error("invalid Raft timing configuration: {0}")]
    Timing(String),
    #[error("cannot start Raft: {0}")]
    Raft(String),
}

impl StartError {
    /// Whether this node remembers less than it once confirmed, so that it may not vote any more.
    pub fn is_loss_of_memory(&self) -> bool {
        matches!(
            self,
            Self::Log(LogError::LogShorterThanDurable { .. })
                | Self::LogBehindLedger { .. }
                | Self::LedgerBehindLog { .. }
        )
    }

    /// Whether nothing but the ledger was lost, which may have been removed because it was damaged.
    pub const fn spares_the_guard(&self) -> bool {
        matches!(self, Self::LedgerBehindLog { .. })
    }
}

/// What a core node says of itself and of the core.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CoreStatus {
    pub seat: RaftId,
    pub leader: Option<RaftId>,
    pub term: u64,
    /// Index of the last entry of the Raft log, and of the last one applied.
    pub last_index: Option<u64>,
    pub applied: Option<WireLogId>,
    pub size: LedgerSize,
    /// When each other core node last spoke to this one.
    pub heard: BTreeMap<RaftId, UnixMillis>,
    /// Core nodes that refuse this leader's batches because of its clock, in their words.
    pub clock_refusals: BTreeMap<RaftId, String>,
    /// Why Raft has stopped here, if it has.
    pub stopped: Option<String>,
}

/// A running core node. Clones are handles to the same one.
pub struct Core<Rt: AsyncRuntime, T> {
    seat: RaftId,
    members: Arc<BTreeMap<RaftId, CoreNode>>,
    raft: Raft<TypeConfig<Rt>, StateMachine>,
    log: LogStore,
    replica: Arc<Replica>,
    inbound: Inbound<Rt>,
    submitter: Submitter,
    transport: T,
    book: PeerBook,
    clock: WallClock,
}

impl<Rt: AsyncRuntime, T: Clone> Clone for Core<Rt, T> {
    fn clone(&self) -> Self {
        Self {
            seat: self.seat,
            members: self.members.clone(),
            raft: self.raft.clone(),
            log: self.log.clone(),
            replica: self.replica.clone(),
            inbound: self.inbound.clone(),
            submitter: self.submitter.clone(),
            transport: self.transport.clone(),
            book: self.book.clone(),
            clock: self.clock.clone(),
        }
    }
}

/// The seats of the core that signs now, by the ledger.
pub fn seats(replica: &Replica) -> Result<BTreeMap<RaftId, CoreNode>, ReplicaError> {
    let mut seats = BTreeMap::new();
    let core = epochs::record(replica.view(), replica.core()?.epoch())?;
    for CoreSeat { raft_id, node, address, .. } in core.map(|core| core.seats).unwrap_or_default() {
        if let Some(record) = kernel::node(replica.view(), &node)? {
            seats.insert(RaftId(raft_id), CoreNode { node, name: record.join.join.name, address });
        }
    }
    Ok(seats)
}

fn config(replica: &Replica, timing: Timing) -> Result<Arc<Config>, StartError> {
    let config = Config {
        cluster_name: replica.federation().short(),
        heartbeat_interval: timing.heartbeat_ms,
        election_timeout_min: timing.election_ms_min,
        election_timeout_max: timing.election_ms_max,
        max_payload_entries: APPEND_ENTRIES_MAX as u64,
        // Both when this node's own task says so ([`super::shortening`]).
        snapshot_policy: SnapshotPolicy::Never,
        max_in_snapshot_log_to_keep: u64::MAX,
        // Snapshots are references; a follower that lags gets entries as long as the log has them.
        replication_lag_threshold: u64::MAX,
        enable_pre_vote: Some(true),
        // A leader that returns asks for votes again: its state may be older than what it has told others.
        enable_leader_restore: Some(false),
        // A follower that was put back from a copy is stopped by its watermark and by admission; the leader, which
        // did nothing wrong, goes on.
        allow_log_reversion: Some(true),
        ..Config::default()
    };
    Ok(Arc::new(config.validate().map_err(|error| StartError::Timing(error.to_string()))?))
}

impl<Rt: AsyncRuntime, T: Transport> Core<Rt, T> {
    /// Starts Raft on what the directories hold, founding the cluster where this is the lowest seat of a new core.
    pub async fn start(setup: CoreSetup<T>) -> Result<Self, StartError> {
        let CoreSetup {
            seat,
            node,
            raft_engine,
            watermark,
            replica,
            clock,
            dates,
            transport,
            listener,
            timing,
            keeping,
            aside,
        } = setup;
        let members = seats(&replica)?;
        if members.get(&seat).is_none_or(|own| own.node != node) {
            return Err(StartError::NotInCore(seat));
        }
        // Asked again at each start: of a node that lost power the record of where the epoch began may be gone.
        if has_left(&replica)? || !begins_here(&replica)? {
            return Err(StartError::NoPart(replica.core()?.epoch()));
        }
        let log = LogStore::open(raft_engine, watermark, origin(&replica)?)?;
        let machine = StateMachine::open(replica.clone(), log.clone(), listener, aside)?;
        check_log_reaches(&log, &machine)?;
        log.is_applied(machine.last_applied());
        let others = members.keys().copied().filter(|other| *other != seat).collect();
        let book = PeerBook::new(others, log.clone());
        let factory = NetworkFactory::new(seat, transport.clone(), book.clone(), clock.clone());
        let raft = Raft::new(seat, config(&replica, timing)?, factory, log.clone(), machine).await;
        let raft = raft.map_err(|error| StartError::Raft(error.to_string()))?;
        // The core of a later epoch may have to do without its lowest seat.
        if replica.core()?.epoch() > Epoch(0) || members.keys().next() == Some(&seat) {
            found(&raft, members.clone()).await?;
        }
        let members = Arc::new(members);
        let judge = Judge::new(log.clone(), replica.clone(), &members, clock.clone());
        let inbound = Inbound::new(raft.clone(), judge, book.clone(), aside);
        let (proposer, submitter) = Proposer::new(node, raft.clone(), log.clone(), replica.clone(), dates, aside);
        drop(TypeConfig::<Rt>::spawn(proposer.run()));
        let core = Self { seat, members, raft, log, replica, inbound, submitter, transport, book, clock };
        let shortening = Shortening {
            raft: core.raft.clone(),
            log: core.log.clone(),
            replica: core.replica.clone(),
            book: core.book.clone(),
            clock: core.clock.clone(),
            keeping,
        };
        drop(TypeConfig::<Rt>::spawn(shortening.run()));
        let watch = LeaderWatch {
            seat,
            raft: core.raft.clone(),
            log: core.log.clone(),
            ledger: core.replica.engine().clone(),
            book: core.book.clone(),
            clock: core.clock.clone(),
            silence_max: MAJORITY_SILENT_MAX.max(Duration::from_millis(3 * timing.heartbeat_ms)),
        };
        drop(TypeConfig::<Rt>::spawn(watch.run()));
        Ok(core)
    }

    /// To this node's own proposer. Nobody waits there for its disk: it leads no more soon.
    async fn submit_here(&self, submissions: Vec<Submission>) -> Vec<SubmitResult> {
        let count = submissions.len();
        let leads_on = || self.waits_for_room().is_none() && !self.book.is_stuck();
        if !leads_on() {
            return vec![Err(SubmitError::NotLeader { leader: None }); count];
        }
        let mut submitted = pin!(self.submitter.submit(submissions));
        loop {
            let look = pin!(TypeConfig::<Rt>::sleep(LEADER_WATCH));
            match futures::future::select(submitted.as_mut(), look).await {
                Either::Left((results, _)) => return results,
                Either::Right(_) if !leads_on() => {
                    return vec![Err(SubmitError::LeaderChanged); count];
                }
                Either::Right(_) => {}
            }
        }
    }

    /// Submits commands to the leader, wherever it is; one answer for each, in their order.
    pub async fn submit(&self, submissions: Vec<Submission>) -> Vec<SubmitResult> {
        let count = submissions.len();
        let same = |error: SubmitError| vec![Err(error); count];
        let leader = match self.leader() {
            Some(leader) if leader == self.seat => return self.submit_here(submissions).await,
            Some(leader) => leader,
            None => return same(SubmitError::NotLeader { leader: None }),
        };
        let Some(peer) = self.members.get(&leader) else {
            return same(SubmitError::NotLeader { leader: Some(leader) });
        };
        let body = wire::to_bytes(&submissions);
        let answer = self.transport.call(leader, peer, Method::Submit, body, SUBMIT_TIMEOUT).await;
        let results = answer
            .map_err(|error| error.to_string())
            .and_then(|bytes| receipts_from_bytes(&bytes).map_err(|error| error.to_string()));
        match results {
            Ok(results) if results.len() == count => results,
            Ok(_) => same(SubmitError::Unreachable(format!("{} responded for different commands", peer.name))),
            Err(reason) => same(SubmitError::Unreachable(reason)),
        }
    }

    /// Answers another core node, whom the connection proved to hold the seat `sender`.
    pub async fn serve(&self, sender: RaftId, method: Method, body: &[u8]) -> Result<Vec<u8>, InboundError> {
        if method != Method::Submit {
            // Boxed, or each command would take the room of that.
            return Box::pin(self.inbound.serve(sender, method, body)).await;
        }
        // Forwarded once and no further: the sender believed that this node leads.
        let submissions = submissions_from_bytes(body)?;
        Ok(wire::to_bytes(&self.submit_here(submissions).await))
    }

    /// Who is in which seat, for as long as this Raft runs.
    pub fn members(&self) -> &BTreeMap<RaftId, CoreNode> {
        &self.members
    }

    /// The seat that leads, as far as this node knows.
    pub fn leader(&self) -> Option<RaftId> {
        self.raft.metrics().borrow_watched().current_leader
    }

    pub fn seat(&self) -> RaftId {
        self.seat
    }

    /// Why this node's part in Raft waits, if its disk has no room.
    pub fn waits_for_room(&self) -> Option<String> {
        self.log.waits_for_room()
    }

    /// Whether this node refuses its leader, who says that it once confirmed more than its log holds.
    pub fn is_rolled_back(&self) -> bool {
        self.book.is_rolled_back()
    }

    pub fn status(&self) -> CoreStatus {
        // First: it may wait for a batch, and Raft waits for whoever looks at its metrics.
        let size = self.replica.size();
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        CoreStatus {
            seat: self.seat,
            leader: metrics.current_leader,
            term: metrics.current_term,
            last_index: metrics.last_log_index,
            applied: metrics.last_applied.map(Into::into),
            size,
            heard: self.book.last_heard(),
            clock_refusals: self.book.clock_refusals(),
            stopped: metrics.running_state.as_ref().err().map(ToString::to_string),
        }
    }

    /// Completes when Raft has stopped here, with the reason: a failed write, or a shutdown. A core node whose Raft
    /// has stopped for another reason than its own shutdown must end: it may have lost what it confirmed.
    pub async fn stopped(&self) -> String {
        // They end with Raft, and change seldom.
        let mut standing = self.raft.server_metrics();
        while standing.changed().await.is_ok() {}
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.running_state.as_ref().err().map_or_else(|| "Raft has stopped".into(), ToString::to_string)
    }

    /// openraft's own handle, for waiting and metrics.
    pub fn raft(&self) -> &Raft<TypeConfig<Rt>, StateMachine> {
        &self.raft
    }

    /// Stops Raft; what is submitted and not durable is completed by the engine.
    pub async fn shutdown(&self) {
        if let Err(error) = self.raft.shutdown().await {
            tracing::warn!(%error, "Raft did not stop cleanly");
        }
    }
}

/// Parses a forwarded or remote submission.
pub fn submissions_from_bytes(body: &[u8]) -> Result<Vec<Submission>, DecodeError> {
    let submissions: AtMost<Submission, BATCH_COMMANDS_MAX> = wire::from_bytes("submissions", body, MESSAGE_BYTES_MAX)?;
    Ok(submissions.0)
}

/// Parses the answer to a submission.
pub fn receipts_from_bytes(body: &[u8]) -> Result<Vec<SubmitResult>, DecodeError> {
    let receipts: AtMost<SubmitResult, BATCH_COMMANDS_MAX> = wire::from_bytes("receipts", body, MESSAGE_BYTES_MAX)?;
    Ok(receipts.0)
}

/// What was applied here lay in this log first, except where another node's snapshot took its place; and the log loses
/// nothing that the ledger lacks.
fn check_log_reaches(log: &LogStore, machine: &StateMachine) -> Result<(), StartError> {
    if let Some(purged) = log.purged().filter(|purged| machine.last_applied() < Some(*purged)) {
        return Err(StartError::LedgerBehindLog { applied: machine.last_applied(), purged });
    }
    let Some(applied) = machine.last_applied().filter(|applied| log.last_log_id() < Some(*applied)) else {
        return Ok(());
    };
    if machine.installed()? == Some(applied) {
        return Ok(());
    }
    Err(StartError::LogBehindLedger { log: log.last_log_id(), applied })
}

async fn found<Rt: AsyncRuntime>(
    raft: &Raft<TypeConfig<Rt>, StateMachine>,
    members: BTreeMap<RaftId, CoreNode>,
) -> Result<(), StartError> {
    if raft.is_initialized().await.map_err(|error| StartError::Raft(error.to_string()))? {
        return Ok(());
    }
    match raft.initialize(members).await {
        Ok(()) | Err(RaftError::APIError(InitializeError::NotAllowed(_))) => Ok(()),
        Err(error) => Err(StartError::Raft(error.to_string())),
    }
}

/// Steps down when a majority does not answer this leader, which openraft leaves to the others, and those that hear it elect
/// nobody. Steps down when its ledger has no room, and until it has is seldom one to stand: it would lead and apply nothing. Where its
/// disk does not answer at all it can't even do that: it falls silent ([`PeerBook::is_stuck`]), and the others elect one of them.
///
/// Steps down too when a majority cannot be had because of this leader's clock, or because its newest batches became
/// too old while it had nobody to send them to (a new term makes those acceptable again). Refusals alone say nothing:
/// while entries are committed, it is the clock of who refuses that is wrong, or its word.
struct LeaderWatch<Rt: AsyncRuntime> {
    seat: RaftId,
    raft: Raft<TypeConfig<Rt>, StateMachine>,
    log: LogStore,
    ledger: Arc<dyn Engine>,
    book: PeerBook,
    clock: WallClock,
    silence_max: Duration,
}

impl<Rt: AsyncRuntime> LeaderWatch<Rt> {
    async fn run(self) {
        // Where the commitment stood when it last moved, was complete, or was held up by no clock; and when that was.
        let mut moved: (Option<LogId>, UnixMillis) = (None, (self.clock)());
        // Looks that found no room, since this node last led.
        let mut without_room = 0_u64;
        // When a majority last answered this leader; at first, when it began to lead.
        let mut heard = TypeConfig::<Rt>::now();
        let mut synced = (self.log.synced(), TypeConfig::<Rt>::now());
        loop {
            TypeConfig::<Rt>::sleep(LEADER_WATCH).await;
            if self.raft.metrics().borrow_watched().running_state.is_err() {
                return;
            }
            if !matches!(synced.0.try_recv(), Ok(None)) {
                synced = (self.log.synced(), TypeConfig::<Rt>::now());
            }
            let is_stuck = synced.1.elapsed() > DISK_SILENT_MAX;
            if is_stuck != self.book.is_stuck() {
                tracing::error!(is_stuck, "this core node's disk stalled or recovered");
                self.book.stick(is_stuck);
                self.raft.runtime_config().elect(!is_stuck);
            }
            if is_stuck {
                continue;
            }
            if self.ledger_lacks_room() {
                let leads = self.raft.as_leader().is_ok();
                without_room = if leads { 1 } else { without_room + 1 };
                self.raft.runtime_config().elect(without_room.is_multiple_of(STANDS_EVERY));
                if leads {
                    self.give_way("its ledger disk is full", self.raft.voter_ids()).await;
                }
                continue;
            }
            if std::mem::take(&mut without_room) > 0 {
                self.raft.runtime_config().elect(true);
            }
            heard = match self.raft.as_leader() {
                Ok(leader) => leader.last_quorum_acked().map_or(heard, |acked| acked.max(heard)),
                Err(_) => TypeConfig::<Rt>::now(),
            };
            if heard.elapsed() > self.silence_max {
                self.give_way("a majority is not responding", self.raft.voter_ids()).await;
                continue;
            }
            let (now, committed) = ((self.clock)(), self.log.committed());
            let refusing: BTreeSet<RaftId> = self.book.clock_refusals().into_keys().collect();
            let blamed = !refusing.is_empty() && self.raft.as_leader().is_ok();
            let waits = blamed && committed < self.log.last_log_id();
            if !waits || committed != moved.0 {
                moved = (committed, now);
            }
            let stalled = now.since(moved.1) > CLOCK_SKEW_MS_MAX;
            if blamed && (self.blocks_majority(refusing.len()) || stalled) {
                let aged = self.log.tip().is_some_and(|tip| now.since(tip.time) > CLOCK_SKEW_MS_MAX);
                self.step_down(refusing, aged).await;
                moved = (committed, (self.clock)());
            }
        }
    }

    /// The disk is asked too: the last batch may have fitted, and the next may be long in coming.
    fn ledger_lacks_room(&self) -> bool {
        let full = self.ledger.check_room().err().filter(|error| matches!(error, EngineError::DiskFull { .. }));
        self.log.note_waiting(Waits::Ledger, full.as_ref().map(ToString::to_string));
        full.is_some() || self.log.waits(Waits::StateMachine)
    }

    fn blocks_majority(&self, refusing: usize) -> bool {
        let voters = self.raft.voter_ids().count();
        voters - (voters / 2 + 1) < refusing
    }

    /// Grants a vote to another, as in a handing-over of the leadership: that ends this term, and whoever is elected next
    /// sends what remains under a new one. It is safe like every granted vote. Whoever does not lead any more, though
    /// openraft's metrics still say so, leaves its successor alone.
    async fn give_way(&self, why: &str, others: impl IntoIterator<Item = RaftId>) {
        let Some(other) = others.into_iter().find(|seat| *seat != self.seat) else { return };
        let Some(LeaderId { term, node_id }) = self.log.vote().map(|vote| vote.leader_id) else { return };
        if node_id != self.seat {
            return;
        }
        tracing::error!(%other, why, "this core node is stepping down as leader");
        let mut request = VoteRequest::new(Vote::new(term + 1, other), self.log.last_log_id());
        request.leadership_transfer = true;
        if let Err(error) = self.raft.vote(request).await {
            tracing::warn!(%error, "failed to step down as leader");
        }
    }

    /// Gives way to one of those who refuse.
    async fn step_down(&self, refusing: BTreeSet<RaftId>, aged: bool) {
        let words = self.book.clock_refusals().into_values().next().unwrap_or_default();
        self.give_way(&format!("its batches are refused because of their timestamps: {words}"), refusing).await;
        self.book.forget_clock_refusals();
        if !aged {
            self.raft.runtime_config().elect(false);
            TypeConfig::<Rt>::sleep(ABSTENTION).await;
            self.raft.runtime_config().elect(true);
        }
    }
}
