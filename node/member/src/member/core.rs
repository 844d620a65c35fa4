//! A core node's part: Raft over gRPC, and certification.
//!
//! The certifier is a sans-IO machine; this task feeds it and carries out what it says, in its order. The signing
//! guard is a small file in the core directory, synced before the signature that it covers leaves the house, and
//! never part of a backup.
//!
//! Each epoch of the ledger has a core of its own ([`tessera_consensus::kernel::epochs`]), and a node its [`Part`] in it, or
//! none. One task keeps that as the ledger says; who follows the ledger waits for it where an epoch begins, because a
//! part begins exactly there.

use std::fmt::Display;
use std::io::ErrorKind;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use serde::{Deserialize, Serialize};
use tessera_base::connections::Places;
use tessera_base::home::{replace, sync_entry_of};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::{clocks, monotonic, now_ms};
use tessera_base::{locked, runtimes};
use tessera_consensus::certify::{Certifier, CosignResult, Identity, Input, Output, ReplyFault, View};
use tessera_consensus::checkpoint::{Certificate, Checkpoint, SigningGuard};
use tessera_consensus::follow::News;
use tessera_consensus::grpc::client::GrpcTransport;
use tessera_consensus::grpc::server::{CoreService, ServiceError, Services, serve};
use tessera_consensus::grpc::tls::{self, Allowed, Peer};
use tessera_consensus::grpc::watermark::FileWatermark;
use tessera_consensus::grpc::{self, Call, GrpcCore};
use tessera_consensus::kernel::membership::changed_at;
use tessera_consensus::kernel::rotation::has_vacated_seat;
use tessera_consensus::kernel::{self, epochs};
use tessera_consensus::raft::cluster::{CoreSetup, Timing, seats};
use tessera_consensus::raft::intake::SubmitResult;
use tessera_consensus::raft::shortening::Keeping;
use tessera_consensus::raft::state_machine::{AppliedListener, begins_here, has_left, leave};
use tessera_consensus::raft::types::CoreNode;
use tessera_consensus::raft::{Dates, log_store};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::Submission;
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{Epoch, LedgerIndex, LedgerSize, NodeId, UnixMillis};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::BlindRequest;
use tessera_site::message;
use tessera_storage::engine::{Engine, EngineError};
use tessera_storage::rocks::{EngineOptions, RocksEngine};
use tokio::net::TcpListener;
use tokio::runtime::Handle;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::MissedTickBehavior;
use tokio_util::task::AbortOnDropHandle;

use super::audit::raft_log_error;
use super::batch_ends::BatchEnds;
use super::epochs::{directory, forget_logs};
use super::rollbacks::Rollbacks;
use super::seat::GUARD;
use crate::member::Member;

/// Inputs that wait for the certifier.
const INPUTS_MAX: usize = 1024;
/// Requests of one node to cosign, at once: it needs one, and another where it gave one up.
const COSIGNING_OF_NODE_MAX: usize = 8;
/// How often time is told to the certifier.
const TICK: Duration = Duration::from_millis(50);
/// How long another core node may take to cosign.
const COSIGN_TIMEOUT: Duration = Duration::from_secs(2);
const MESSAGE_BYTES_MAX: usize = 256 * 1024;
/// Pause before the signing guard is written again, where the system has nothing for it.
const GUARD_PAUSE: Duration = Duration::from_secs(1);

/// From the last certificate of a core until its Raft ends here: the others may need what this node has, to come as far.
const FAREWELL: Duration = Duration::from_millis(300);

/// How long the address of the core's network may still be taken when this node's part in another core begins.
const ADDRESS_FREE_WITHIN: Duration = Duration::from_secs(2);

/// Pause before the ledger is tried again on a disk without room.
const ROOM_PAUSE: Duration = Duration::from_secs(1);
const RAFT_ENDS_WITHIN: Duration = Duration::from_secs(5);

/// The running core of this node. Clones are handles to the same one.
#[derive(Clone)]
pub struct CoreHandle {
    raft: GrpcCore,
    log_engine: Arc<dyn Engine>,
    inputs: mpsc::Sender<Asked>,
    transport: GrpcTransport,
    /// Set while the others dial this node at an address that it has left.
    has_moved: Arc<AtomicBool>,
}

/// An input, and where the reply to a cosign request goes.
type Asked = (Input, Option<oneshot::Sender<CosignResult>>);

impl CoreHandle {
    pub async fn submit(&self, submissions: Vec<Submission>) -> Vec<SubmitResult> {
        self.raft.submit(submissions).await
    }

    /// Applies the core nodes' address changes.
    pub fn update_addresses(&self, member: &Member) -> anyhow::Result<()> {
        self.transport.redirect(member.moved_core_nodes()?);
        self.has_moved.store(member.has_unpublished_core_address()?, Ordering::Relaxed);
        Ok(())
    }

    /// A follower that has moved hears from no leader, so it submits through other core nodes, as a member does.
    pub fn takes_submissions(&self) -> bool {
        !self.has_moved.load(Ordering::Relaxed) || self.raft.leader() == Some(self.raft.seat())
    }

    /// The database of the Raft log.
    pub fn log_engine(&self) -> &dyn Engine {
        &*self.log_engine
    }

    /// The name of the core node that leads.
    pub fn leader(&self) -> Option<String> {
        self.raft.members().get(&self.raft.leader()?).map(|node| node.name.clone())
    }

    /// Why this node's part in Raft waits, if its disk has no room.
    pub fn waits_for_room(&self) -> Option<String> {
        self.raft.waits_for_room()
    }

    pub(super) fn is_rolled_back(&self) -> bool {
        self.raft.is_rolled_back()
    }

    /// A certificate came from elsewhere.
    pub fn certificate_seen(&self, certificate: Certificate) {
        let full = self.inputs.try_send((Input::CertificateSeen(certificate), None)).is_err();
        tracing::trace!(full, "certificate for the certifier");
    }
}

/// What one core node asks another to sign, and what its own clock shows.
#[derive(Serialize, Deserialize)]
struct CosignAsk {
    checkpoint: Checkpoint,
    asked_at: UnixMillis,
}

struct Service {
    member: Arc<Member>,
    raft: GrpcCore,
    inputs: mpsc::Sender<Asked>,
    /// For requests to cosign: no node fills the certifier's queue.
    cosigning: Arc<Places<NodeId>>,
    general: Handle,
}

impl Service {
    fn new(member: Arc<Member>, raft: GrpcCore, inputs: mpsc::Sender<Asked>) -> Self {
        let cosigning = Places::new(INPUTS_MAX / 2, COSIGNING_OF_NODE_MAX);
        Self { member, raft, inputs, cosigning, general: Handle::current() }
    }

    /// For what computes, or may wait for the replica: calls arrive on Raft's thread, where heartbeats would wait behind it.
    async fn elsewhere<T: Send + 'static>(
        &self,
        work: impl Future<Output = T> + Send + 'static,
    ) -> Result<T, ServiceError> {
        let done = AbortOnDropHandle::new(self.general.spawn(work)).await;
        done.map_err(|ended| ServiceError::Unavailable(ended.to_string()))
    }
}

#[tonic::async_trait]
impl CoreService for Service {
    async fn submit(&self, _: Peer, submissions: Vec<Submission>) -> Vec<SubmitResult> {
        self.raft.submit(submissions).await
    }

    async fn cosign(&self, peer: Peer, ask: Vec<u8>) -> Result<Vec<u8>, ServiceError> {
        let invalid = |error: &dyn std::fmt::Display| ServiceError::Invalid(error.to_string());
        let ask: CosignAsk = decode("cosign request", &ask, MESSAGE_BYTES_MAX).map_err(|e| invalid(&e))?;
        let CosignAsk { checkpoint, asked_at } = ask;
        let place = self.cosigning.take_for(peer.node);
        let _place = place.map_err(|full| ServiceError::Exhausted(format!("cosign requests: {full}")))?;
        let (sender, receiver) = oneshot::channel();
        let asked = (Input::CosignRequest { from: peer.node, checkpoint, asked_at }, Some(sender));
        self.inputs.try_send(asked).map_err(|_| ServiceError::Exhausted("the certifier is busy".into()))?;
        let result = receiver.await.map_err(|_| ServiceError::Unavailable("superseded by another request".into()))?;
        Ok(encode(&result))
    }

    async fn announce_checkpoint(&self, _: Peer, news: Vec<u8>) -> Result<(), ServiceError> {
        let member = self.member.clone();
        let news = self.elsewhere(async move { member.read_news(&news) }).await?;
        let news = news.map_err(|error| ServiceError::Invalid(error.to_string()))?;
        // Whether it contradicts what is here shows in the task that follows, which ends the node.
        self.member.hear_of(news);
        Ok(())
    }

    async fn status(&self, _: Peer) -> Result<Vec<u8>, ServiceError> {
        let (member, raft) = (self.member.clone(), self.raft.clone());
        self.elsewhere(async move { crate::member::voters::own_report(&member, raft.status()) }).await
    }

    async fn blind_evaluate(&self, peer: Peer, request: Vec<u8>) -> Result<Vec<u8>, ServiceError> {
        if has_vacated_seat(self.member.replica.view(), &peer.node).unwrap_or(true) {
            return Err(ServiceError::Unavailable("a takeover has replaced the keys of its seat".into()));
        }
        let request = BlindRequest::from_bytes(&request).map_err(|error| ServiceError::Invalid(error.to_string()))?;
        let member = self.member.clone();
        let answer =
            self.elsewhere(async move { member.site.base.evaluator.evaluate(peer.node, &request).await }).await?;
        Ok(answer.map_err(|error| ServiceError::Unavailable(error.to_string()))?.to_bytes())
    }
}

/// What two round trips take longer than the fixed timeouts allow for.
fn extra_delay(member: &Member) -> Duration {
    Duration::from_millis(2 * member.config.core.extra_delay_ms())
}

/// The keys that may speak to this core node: those of the core.
pub fn allowed(member: &Member) -> anyhow::Result<Allowed> {
    let mut peers = Vec::new();
    for (seat, core) in seats(&member.replica)? {
        let record = kernel::node(member.replica.view(), &core.node)?.context("a core node has no ledger record")?;
        peers.push((record.keys.transport, Peer { node: core.node, seat: Some(seat) }));
    }
    Ok(Allowed::new(peers))
}

/// What this node does in the core of one epoch.
pub struct Part {
    /// They end only with an error, with which the node must end: it may have lost what it confirmed.
    tasks: JoinSet<anyhow::Result<()>>,
    raft: GrpcCore,
    allowed: Allowed,
}

/// Whether this node has a part in the core, and in which epoch that was found out.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Settled {
    pub epoch: Epoch,
    pub votes: bool,
}

/// Finds out whether this node has a part in the core that signs now, and begins it.
pub async fn settle(member: &Arc<Member>) -> anyhow::Result<Option<Part>> {
    let epoch = member.replica.core()?.epoch();
    let part = start(member, epoch).await?;
    if part.is_some() {
        member.site.supervisor.spawn("blinding keys", &member.site.base.evaluator, |evaluator| async move {
            if let Err(error) = evaluator.obtain_keys().await {
                tracing::error!(%error, "failed to obtain the blinding keys; other core nodes answer lookups");
            }
            anyhow::Ok(())
        });
    }
    if part.is_some() || member.replica.core()?.member(&member.node).is_none() {
        *locked(&member.seat_lost) = None;
    }
    member.settled.send_replace(Settled { epoch, votes: part.is_some() });
    Ok(part)
}

/// Keeps this node's part in the core as the ledger says, for ever.
pub async fn keep(member: Arc<Member>, mut part: Option<Part>) -> anyhow::Result<()> {
    let (mut advanced, mut overtaken) = (member.ledger().on_advance(), member.overtaken.subscribe());
    loop {
        tokio::select! {
            ended = next_end(&mut part) => return ended,
            () = &mut advanced => advanced = member.ledger().on_advance(),
            changed = overtaken.changed() => {
                changed?;
                let epoch = member.replica.core()?.epoch();
                if part.is_none() || *overtaken.borrow_and_update() != Some(epoch) {
                    continue;
                }
                tracing::warn!("the other core nodes are in a newer epoch; following until caught up");
                end(&member, part.take()).await;
                while let Err(error) = leave(&member.replica, epoch) {
                    ensure!(matches!(error, EngineError::DiskFull { .. }), error);
                    tokio::time::sleep(ROOM_PAUSE).await;
                }
                member.settled.send_modify(|settled| settled.votes = false);
            }
        }
        let epoch = member.replica.core()?.epoch();
        if epoch == member.settled.borrow().epoch {
            continue;
        }
        if part.is_some() {
            tokio::time::sleep(FAREWELL + extra_delay(&member)).await;
        }
        end(&member, part.take()).await;
        part = settle(&member).await?;
        tracing::info!(epoch = epoch.0, votes = part.is_some(), "a new core has taken over the ledger");
    }
}

/// The first task that ends; never, without any.
async fn next_end(part: &mut Option<Part>) -> anyhow::Result<()> {
    match part {
        Some(part) => part.tasks.join_next().await.context("no task")?.context("a core task panicked")?,
        None => std::future::pending().await,
    }
}

async fn end(member: &Member, part: Option<Part>) {
    let Some(mut part) = part else { return };
    member.network.set_core(None);
    // Connections that are open yet are worth nothing any more.
    part.allowed.replace([]);
    part.tasks.shutdown().await;
    // It may wait for room on its disk; nothing that it still does counts.
    let ended = tokio::time::timeout(RAFT_ENDS_WITHIN, part.raft.shutdown()).await;
    tracing::debug!(in_time = ended.is_ok(), "stopped participating in the core");
}

/// Starts Raft, the core's network and certification, if this node has a seat.
async fn start(member: &Arc<Member>, epoch: Epoch) -> anyhow::Result<Option<Part>> {
    let members = seats(&member.replica)?;
    let Some(seat) = members.iter().find(|(_, node)| node.node == member.node).map(|(seat, _)| *seat) else {
        return Ok(None);
    };
    if has_left(&member.replica)? {
        return Ok(None);
    }
    let of = |epoch| directory(&member.home, member.replica.federation(), epoch);
    let directory = of(epoch);
    std::fs::create_dir_all(directory.join("raft"))?;
    if let Some(before) = epochs::handover_to(member.replica.view(), epoch)? {
        member.carry_seat_over(before.before.epoch, &of(before.before.epoch), &directory)?;
    }
    if !begins_here(&member.replica)? {
        member.lose_seat("this node was absent when the current epoch began", false)?;
        return Ok(None);
    }
    if !member.take_seat(&directory)? {
        return Ok(None);
    }
    if has_vacated_seat(member.replica.view(), &member.node)? {
        return lost(member, &"a takeover has replaced the keys of its seat", true);
    }
    let (identity, allowed) = (tls::Identity::new(&member.secrets.transport)?, allowed(member)?);
    let transport = GrpcTransport::on(runtimes::of_raft(), identity, allowed.clone());
    let mut tasks = JoinSet::new();
    let (inputs, receiver) = mpsc::channel(INPUTS_MAX);
    // First where the ledger stands: what Raft applies again or anew comes behind it, in order.
    let ends = Arc::new(BatchEnds::default());
    ends.push(member.replica.checkpoint()?.into());
    let raft_directory = directory.join("raft");
    let raft_engine = match RocksEngine::open(&raft_directory, &log_store::TABLES, EngineOptions::default()) {
        Ok(engine) => Arc::new(engine),
        // It confirmed what it no longer has.
        Err(error @ EngineError::LostWrites { .. }) => return lost(member, &error, false),
        Err(error) => return Err(raft_log_error(&raft_directory, error)),
    };
    let starting = grpc::start(CoreSetup {
        seat,
        node: member.node,
        raft_engine: raft_engine.clone(),
        watermark: Arc::new(FileWatermark::open(&directory.join("watermark"))?),
        replica: member.replica.clone(),
        clock: Arc::new(|| UnixMillis(now_ms())),
        dates: dating(member),
        transport: transport.clone(),
        listener: listening(member, ends.clone()),
        timing: Timing::for_round_trip(member.config.core.round_trip_ms),
        keeping: Keeping::default(),
        aside: runtimes::ASIDE,
    });
    let raft = match runtimes::of_raft().spawn(starting).await? {
        Ok(raft) => raft,
        Err(error) if error.is_loss_of_memory() => return lost(member, &error, error.spares_the_guard()),
        Err(error) => return Err(error.into()),
    };
    forget_logs(&member.home, member.replica.federation(), epoch)?;
    let service = Service::new(member.clone(), raft.clone(), inputs.clone());
    if let Some(listen) = member.config.core.listen {
        let listener = bind(listen).await.with_context(|| format!("[core] listen {listen}"))?;
        let identity = tls::Identity::new(&member.secrets.transport)?;
        let services = Services { allowed: allowed.clone(), raft: Arc::new(raft.clone()), core: Arc::new(service) };
        let serving = async move {
            serve(listener, &identity, services)
                .await
                .map(|never| match never {})
                .context("the core network server failed")
        };
        tasks.spawn_on(serving, &runtimes::of_raft());
    }
    let (has_moved, log_engine) = (Arc::default(), raft_engine);
    let handle =
        CoreHandle { raft: raft.clone(), log_engine, inputs: inputs.clone(), transport: transport.clone(), has_moved };
    handle.update_addresses(member)?;
    member.network.set_core(Some(handle));
    let driver = Driver::new(member.clone(), raft.clone(), transport, inputs, ends, directory.join(GUARD))?;
    tasks.spawn(driver.run(receiver));
    let stopping = raft.clone();
    tasks.spawn(async move { anyhow::bail!("Raft has stopped: {}; restart the node", stopping.stopped().await) });
    Ok(Some(Part { tasks, raft, allowed }))
}

fn listening(member: &Arc<Member>, ends: Arc<BatchEnds>) -> AppliedListener {
    let member = Arc::downgrade(member);
    Arc::new(move |applied| {
        let Some(member) = member.upgrade() else { return };
        ends.push(applied.end.clone());
        member.committed(&applied.kinds);
    })
}

fn dating(member: &Arc<Member>) -> Dates {
    let member = Arc::downgrade(member);
    Arc::new(move || locked(member.upgrade()?.site.base.clock.state()).dating(clocks()))
}

/// `knows`: what it signed.
fn lost(member: &Member, why: &dyn Display, knows: bool) -> anyhow::Result<Option<Part>> {
    member.lose_seat(&why.to_string(), knows).map(|()| None)
}

/// The core before may not have given the address back yet.
async fn bind(address: SocketAddr) -> std::io::Result<TcpListener> {
    let deadline = Instant::now() + ADDRESS_FREE_WITHIN;
    loop {
        match TcpListener::bind(address).await {
            Err(error) if error.kind() == ErrorKind::AddrInUse && Instant::now() < deadline => {
                tokio::time::sleep(TICK).await;
            }
            bound => return bound,
        }
    }
}

fn count_sites(replica: &Replica) -> Result<(usize, Option<LedgerIndex>), EngineError> {
    let moment = replica.moment();
    let active = kernel::nodes(moment.view())?.iter().filter(|node| node.is_active()).count();
    Ok((active, changed_at(moment.view())?))
}

/// Runs the certifier.
struct Driver {
    member: Arc<Member>,
    raft: GrpcCore,
    transport: GrpcTransport,
    inputs: mpsc::Sender<Asked>,
    ends: Arc<BatchEnds>,
    certifier: Certifier,
    guard: PathBuf,
    /// Who waits for an answer about what; at most one request and one that it replaced of each core node.
    waiting: Vec<(NodeId, Checkpoint, oneshot::Sender<CosignResult>)>,
    leader: Option<NodeId>,
    /// Active nodes, and the entry that changed them last.
    sites: (usize, Option<LedgerIndex>),
    /// Where the ledger was when the certifier heard of it last.
    fed: LedgerSize,
}

impl Driver {
    fn new(
        member: Arc<Member>,
        raft: GrpcCore,
        transport: GrpcTransport,
        inputs: mpsc::Sender<Asked>,
        ends: Arc<BatchEnds>,
        guard: PathBuf,
    ) -> anyhow::Result<Self> {
        let record = match std::fs::read(&guard) {
            Ok(bytes) => {
                SigningGuard::from_bytes(&bytes).context("the signing guard is corrupt; this node cannot sign")?
            }
            // It is made with the seat ([`super::seat`]): nobody signs without memory of what was signed.
            Err(error) => return Err(error).context(format!("cannot read the signing guard {}", guard.display())),
        };
        // A process that was killed may have written it just now: what is signed under it must not outlive it.
        sync_entry_of(&guard)?;
        let core = member.replica.core()?;
        *locked(&member.rollbacks) = Rollbacks::begin(core.epoch(), record.last().map_or(0, |it| it.1));
        let own = core.member(&member.node).context("this node is not a core node")?;
        let identity = Identity {
            node: member.node,
            federation: member.replica.federation(),
            name: own.name.clone(),
            checkpoint_key: super::seat_keys::of_seat(&member.home, &member.secrets, &own.checkpoint_key),
        };
        let certifier = Certifier::new(identity, record, member.replica.certificate(), UnixMillis(now_ms()));
        let certifier = certifier.agreeing(locked(member.site.base.clock.state()).agreed());
        let certifier = certifier.allowing_delay(member.config.core.extra_delay_ms());
        let sites = count_sites(&member.replica)?;
        let (waiting, leader) = (Vec::new(), None);
        Ok(Self { member, raft, transport, inputs, ends, certifier, guard, waiting, leader, sites, fed: LedgerSize(0) })
    }

    async fn run(mut self, mut receiver: mpsc::Receiver<Asked>) -> anyhow::Result<()> {
        let mut tick = tokio::time::interval(TICK);
        tick.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                _ = tick.tick() => {
                    self.look_for_the_leader().await?;
                    if changed_at(self.member.replica.view())? != self.sites.1 {
                        self.sites = count_sites(&self.member.replica)?;
                    }
                    self.step(Input::Tick).await?;
                }
                () = self.ends.gathered() => self.take_batch_ends().await?,
                asked = receiver.recv() => {
                    let Some((input, reply)) = asked else { return Ok(()) };
                    if let (Input::CosignRequest { from, checkpoint, .. }, Some(reply)) = (&input, reply) {
                        self.waiting.retain(|(.., reply)| !reply.is_closed());
                        self.waiting.push((*from, *checkpoint, reply));
                    }
                    self.step(input).await?;
                }
            }
        }
    }

    async fn look_for_the_leader(&mut self) -> anyhow::Result<()> {
        let leader = self.raft.leader().and_then(|seat| self.raft.members().get(&seat)).map(|node| node.node);
        if leader != self.leader {
            self.leader = leader;
            self.step(Input::LeaderChanged { leader }).await?;
        }
        Ok(())
    }

    async fn step(&mut self, input: Input) -> anyhow::Result<()> {
        self.take_batch_ends().await?;
        self.step_once(input).await
    }

    /// What was applied is known before anything else is judged.
    async fn take_batch_ends(&mut self) -> anyhow::Result<()> {
        for end in self.ends.take() {
            self.step_once(Input::Applied(end)).await?;
        }
        Ok(())
    }

    async fn step_once(&mut self, input: Input) -> anyhow::Result<()> {
        let mut inputs = vec![input];
        while let Some(input) = inputs.pop() {
            if let Input::Applied(end) = &input {
                self.fed = end.size;
            }
            let cores = self.member.replica.cores(self.fed)?;
            let clock = *locked(self.member.site.base.clock.state());
            let outputs =
                self.certifier.step_guarded(&clock, clocks(), input, View { cores: &cores, sites: self.sites.0 });
            for output in outputs {
                inputs.extend(self.carry_out(output).await?);
            }
        }
        Ok(())
    }

    /// Carries out one output; what follows from it at once is the next input.
    async fn carry_out(&mut self, output: Output) -> anyhow::Result<Option<Input>> {
        match output {
            Output::PersistGuard { guard } => {
                self.keep_guard(&guard).await?;
                locked(&self.member.rollbacks).signed(guard.last().map_or(0, |it| it.1));
                return Ok(Some(Input::GuardDurable { guard }));
            }
            Output::SendRequest { to, checkpoint, asked_at } => self.ask(to, CosignAsk { checkpoint, asked_at }),
            Output::SendReply { to, checkpoint, result } => {
                let asked = self.waiting.iter().position(|(from, about, _)| (from, about) == (&to, &checkpoint));
                if let Some(asked) = asked {
                    let gone = self.waiting.remove(asked).2.send(result).is_err();
                    tracing::trace!(gone, "cosigned");
                }
            }
            Output::Certified(certificate) => self.publish(certificate)?,
            Output::Divergence { ours, theirs, peer: None } => {
                tracing::error!(?ours, ?theirs, "this core node's ledger diverges from the certified ledger");
                return Err(self.member.diverged());
            }
            Output::Divergence { ours, theirs, peer } => {
                let who = peer.map_or_else(String::new, |peer| self.member.peer_name(&peer));
                let what = message!(
                    "the ledgers of this core node and {who} diverge at size {}: {ours:?} here, {theirs:?} there. If \
                     certification has stopped, the core's operators can begin a new epoch (`tessera recovery`)",
                    ours.size.0
                );
                let (known, now_ms) = (&self.member.disagreement, monotonic().0);
                if known.get(self.member.replica.certified_size().0, now_ms).is_none() {
                    tracing::error!(what = what.as_str(), "the local ledger diverges from another node's");
                }
                known.set_coded(what, ours.size.0, now_ms);
            }
            Output::Evidence(evidence) => self.member.convict(&evidence),
            // This node's own clock may be the one that is wrong; who is behind or ahead is not accused.
            Output::FaultyReply { peer, fault: fault @ ReplyFault::Clock { .. } } => {
                tracing::info!(peer = self.member.peer_name(&peer), %fault, "cosignature ignored");
            }
            Output::FaultyReply { peer, fault } => {
                self.member.suspect(peer, &format_args!("invalid cosignature: {fault}"));
            }
        }
        Ok(None)
    }

    /// Nothing is signed before it is on the disk. A system that has no room or no open file for it now may have some
    /// again; so this node signs nothing meanwhile, and goes on.
    async fn keep_guard(&self, guard: &SigningGuard) -> anyhow::Result<()> {
        let mut waited = false;
        loop {
            // The runtime's threads are not for fsync.
            let (path, bytes) = (self.guard.clone(), guard.to_bytes());
            match spawn_blocking(move || replace(&path, &bytes, 0o600)).await? {
                Ok(()) => break,
                Err(error) if error.is_for_now() => {
                    if !std::mem::replace(&mut waited, true) {
                        tracing::warn!(%error, "signing paused until the signing guard can be written");
                    }
                    let why = message!("until the signing guard can be written: {error}");
                    self.member.ledger_waits.set_coded(why, monotonic().0);
                    tokio::time::sleep(GUARD_PAUSE).await;
                }
                Err(error) => return Err(error).context("cannot write the signing guard"),
            }
        }
        if waited {
            self.member.ledger_waits.clear();
        }
        Ok(())
    }

    fn ask(&self, to: NodeId, ask: CosignAsk) {
        let Some(peer) = self.raft.members().values().find(|node| node.node == to).cloned() else { return };
        let (member, transport, inputs) = (self.member.clone(), self.transport.clone(), self.inputs.clone());
        tokio::spawn(async move {
            let timeout = COSIGN_TIMEOUT + extra_delay(&member);
            let answer = transport.request(&peer, Call::Cosign, encode(&ask), timeout).await;
            let Ok(bytes) = answer else { return };
            match decode::<CosignResult>("cosign reply", &bytes, MESSAGE_BYTES_MAX) {
                Ok(result) => {
                    let reply = Input::CosignReply { from: to, checkpoint: ask.checkpoint, result };
                    let gone = inputs.send((reply, None)).await.is_err();
                    tracing::trace!(gone, "cosign reply");
                }
                Err(error) => member.suspect(to, &error),
            }
        });
    }

    /// Keeps a new certificate, and tells the other core nodes and the gossip.
    fn publish(&self, certificate: Certificate) -> anyhow::Result<()> {
        let before = self.member.replica.certified_size();
        let news = News::of(&self.member.replica, certificate.clone(), before).unwrap_or_else(|error| {
            tracing::error!(%error, "failed to read entries to announce; peers will request them");
            certificate.clone().into()
        });
        self.member.take_certificate(certificate)?;
        let bytes = news.to_bytes();
        let others = self.raft.members().values().filter(|node| node.node != self.member.node);
        for peer in others.cloned().collect::<Vec<CoreNode>>() {
            let (transport, bytes) = (self.transport.clone(), bytes.clone());
            let timeout = COSIGN_TIMEOUT + extra_delay(&self.member);
            tokio::spawn(async move {
                let sent = transport.request(&peer, Call::AnnounceCheckpoint, bytes, timeout).await;
                tracing::trace!(ok = sent.is_ok(), "announced");
            });
        }
        self.member.pass_on(&news);
        Ok(())
    }
}
