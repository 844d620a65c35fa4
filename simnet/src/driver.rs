//! A node from inside: one task that carries out what the shipped sans-IO parts decide (certifier, follower, outbox)
//! and hands Raft its calls. The simulator's counterpart of the `node` crate's loops.
//!
//! One event at a time, in the order of arrival. What a step puts out is done before the next event; what one part
//! tells another (a certificate that the certifier made and the follower keeps) goes through the same queue.

use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::channel::{mpsc, oneshot};
use openraft::async_runtime::watch::WatchReceiver;
use rand::Rng;
use rand_chacha::ChaCha8Rng;
use tessera_consensus::certify::{self, BatchEnd, Certifier};
use tessera_consensus::checkpoint::{Certificate, SigningGuard};
use tessera_consensus::follow::{self, ENTRIES_AWAITED_MS, FollowReply, FollowRequest, Follower, News};
use tessera_consensus::kernel::membership::changed_at;
use tessera_consensus::kernel::{self, Outcome, epochs};
use tessera_consensus::keys::SigningKey;
use tessera_consensus::raft::intake::{SubmitError, SubmitResult};
use tessera_consensus::raft::network::TransportError;
use tessera_consensus::raft::types::RaftId;
use tessera_consensus::replica::{Replica, ReplicaError};
use tessera_consensus::wire::v1::Submission;
use tessera_consensus::{Epoch, LedgerIndex, LedgerSize, NodeId, UnixMillis};
use tessera_federation::retrieve::frame::Frame;
use tessera_federation::retrieve::wire::v1::ToHolder;
use tessera_federation::retrieve::{Desk, HolderInput, RequesterInput};
use tessera_storage::engine::Engine;

use crate::clock::{MachineClock, now_us};
use crate::commons::{Commons, Shelf};
use crate::disk::Probe;
use crate::fetching::{Fetched, Fetching, Order};
use crate::founding::Founding;
use crate::hospital::{Done, Errand, Hospital};
use crate::journal::{Journal, Promise};
use crate::keys::Asking;
use crate::matter::CATALOGUE;
use crate::mutation::Mutation;
use crate::network::{Calls, Content, Host, Message, Network, Packet, Part, method};
use crate::node::{DiskHealth, SimCore};
use crate::oracle::Oracle;
use crate::origin::Origin;
use crate::rotation::KeyFile;
use crate::runtime::{Life, lock};
use crate::serving::Served;
use crate::truth::Truth;

mod certifying;
mod following;
mod site;
mod waking;

pub use waking::Inlet;

/// Pause before the ledger is tried again on a disk without room.
const ROOM_PAUSE: Duration = Duration::from_secs(1);

/// What happens to a node.
#[derive(Debug)]
pub enum Event {
    Packet(Packet),
    /// Raft applied a batch.
    Applied(BatchEnd),
    GuardDurable(SigningGuard),
    /// There may be room for entries that were refused.
    TryAgain,
    /// Something is due earlier than the task would wake, or the site has a request.
    Sooner,
    /// This core node's own submission was answered.
    Submitted {
        number: u64,
        results: Vec<SubmitResult>,
    },
    /// Somebody comes in and wants something done.
    Errand {
        errand: Errand,
        answer: oneshot::Sender<Done>,
    },
    /// Somebody here wants to see images of another hospital.
    Fetch {
        order: Order,
        answer: oneshot::Sender<Fetched>,
    },
    /// An answer to a retrieval that is served here.
    Served {
        number: u64,
        input: HolderInput,
    },
    ServedLeft {
        number: u64,
        is_data: bool,
    },
    /// An answer to a retrieval of this node's own.
    Fetched {
        number: u64,
        input: RequesterInput,
    },
    FetchingLeft {
        number: u64,
    },
}

/// See the module's header.
pub struct Driver {
    pub host: Host,
    pub clock: MachineClock,
    /// Who is in which seat of the core.
    pub seats: BTreeMap<RaftId, Host>,
    /// The core's, when this life began.
    pub epoch: Epoch,
    /// That of the core which signs now.
    pub signing: Epoch,
    /// Where the ledger was when the certifier heard of it last.
    pub fed: LedgerSize,
    pub replica: Arc<Replica>,
    /// Where the ledger lies that this node has in common with the other followers.
    pub shelf: Option<Arc<Shelf>>,
    pub follower: Follower,
    /// Where notes are read.
    pub commons: Commons,
    pub core: Option<SimCore>,
    pub certifier: Option<Certifier>,
    /// A guard record that its disk had no room for.
    pub guard_waits: Option<SigningGuard>,
    /// Where the guard record goes, and a look at what of it is durable.
    pub guard_disk: Option<(Arc<dyn Engine>, Probe)>,
    pub mutation: Option<Mutation>,
    pub origin: Origin,
    /// What this process signs with, and the file that it is from.
    pub command_key: SigningKey,
    pub key_file: KeyFile,
    pub calls: Calls,
    pub network: Network,
    pub founding: Arc<Founding>,
    pub oracle: Oracle,
    pub journal: Journal,
    pub life: Life,
    pub events: mpsc::UnboundedSender<Event>,
    pub leader: Option<RaftId>,
    /// When the certifier last had something to say.
    pub certified_at: UnixMillis,
    pub health: Arc<DiskHealth>,
    /// It stumbled over a disk of its own, with which a process ends.
    pub has_ended: Cell<bool>,
    /// Whether it was told that Raft has stopped.
    pub raft_stopped: bool,
    /// The newest change of the membership that its connections follow.
    pub admitted: Option<LedgerIndex>,
    /// How many nodes that are.
    pub sites: usize,
    pub asked: Asked,
    pub lobby: Lobby,
    /// What other core nodes' clocks showed when they asked for signatures.
    pub asked_at: BTreeMap<Host, UnixMillis>,
    pub hospital: Hospital,
    /// For identifier keys.
    pub asking: Option<Asking>,
    pub truth: Truth,
    /// A look at what is durable of ledger, outbox and catalogue.
    pub ledger_probe: Probe,
    pub retrievals: Retrievals,
    pub rng: ChaCha8Rng,
    /// When the parts were last told that time has passed.
    pub ticked: UnixMillis,
    /// When the task wakes without an event, microseconds since the beginning.
    pub wakes_us: u64,
}

/// Retrievals under way, by the numbers of their streams.
#[derive(Default)]
pub struct Retrievals {
    pub desk: Desk,
    pub served: BTreeMap<u64, Served>,
    pub own: BTreeMap<u64, Fetching>,
    /// How often patients took something back here.
    pub taken_back: u64,
    /// Changes of consents that running transfers were told of.
    pub changes_told: u64,
    /// What this node sent as its newest request.
    pub request_before: Option<Frame<ToHolder>>,
}

/// Followers that wait for entries which this node has not got yet, and what they ask.
#[derive(Default)]
pub struct Lobby {
    awaiting: follow::Awaiting,
    awaited: Vec<Awaited>,
    giving: follow::Giving,
    /// Until when entries are on their way to whom, microseconds.
    given: Vec<(NodeId, u64)>,
}

impl Lobby {
    pub fn waiting(&self) -> usize {
        self.awaited.len()
    }

    /// Whether entries are going to be on their way to this node.
    fn is_to_give(&mut self, to: NodeId, request: &mut FollowRequest) -> bool {
        let now_us = now_us();
        self.given.extract_if(.., |(_, until_us)| *until_us <= now_us).for_each(|(node, _)| self.giving.leave(&node));
        self.giving.admit(to, request)
    }
}

/// A follower's question that waits for entries.
struct Awaited {
    from: Host,
    number: u64,
    request: FollowRequest,
    until: UnixMillis,
}

/// The question to each host that waits for its answer.
#[derive(Default)]
pub struct Asked {
    waiting: BTreeMap<Host, u64>,
}

impl Asked {
    /// A new question, which ends the one before. Nothing else in this world has its number: no answer to an earlier life, or to
    /// what a node asks beside its follower, is taken for one to it.
    fn note(&mut self, host: Host, number: u64) -> u64 {
        self.waiting.insert(host, number);
        number
    }

    /// Whether this answer is awaited; no second one is.
    fn take_if(&mut self, host: Host, number: u64) -> bool {
        let awaited = self.waiting.get(&host) == Some(&number);
        if awaited {
            self.waiting.remove(&host);
        }
        awaited
    }
}

/// A checkpoint as somebody told it.
enum Heard {
    Note(String),
    News(News),
}

/// What the parts are told next.
pub enum Task {
    Follow(follow::Input),
    Certify(certify::Input),
}

impl Driver {
    pub fn others(&self) -> impl Iterator<Item = Host> + use<> {
        let me = self.host;
        (1..=self.founding.identities.len() as u16).map(Host).filter(move |host| *host != me)
    }

    fn tick(&mut self, now: UnixMillis) {
        self.work(Task::Follow(follow::Input::Tick));
        let leader = self.core.as_ref().and_then(|core| core.leader());
        if leader != self.leader {
            self.leader = leader;
            let node = leader.and_then(|seat| self.seats.get(&seat)).map(|host| self.founding.identity(*host).node);
            self.work(Task::Certify(certify::Input::LeaderChanged { leader: node }));
        }
        if let Some(guard) = self.guard_waits.take() {
            let mut tasks = VecDeque::new();
            self.persist_guard(guard, &mut tasks);
            tasks.into_iter().for_each(|task| self.work(task));
        }
        self.work(Task::Certify(certify::Input::Tick));
        self.look_whether_raft_runs();
        if self.health.has_failed()
            && let Err(error) = self.replica.view().get(CATALOGUE, &[])
        {
            return self.end(&error);
        }
        let generates_load = self.services().is_none();
        if generates_load {
            self.generate_load(now);
        }
        self.spread_lies();
        self.flood();
        self.look_at_bounds();
        self.forge_command();
        self.tick_served();
        self.tick_fetching();
        if generates_load && let Err(error) = self.hospital.keep_floor(now, self.clock.read()) {
            self.cannot(&error);
        }
    }

    fn generate_load(&mut self, now: UnixMillis) {
        let amended = self.origin.amended();
        match self.origin.due(now) {
            Ok(Some((number, submissions))) => self.submit(number, submissions),
            Ok(None) => {}
            Err(error) => self.breach(Promise::NothingLost, &error),
        }
        self.ask_for_keys();
        if self.origin.amended() != amended {
            self.tell_served_of_changes();
        }
    }

    /// Nothing that the network does or a disk delays may stop a node's Raft.
    fn look_whether_raft_runs(&mut self) {
        let Some(core) = &self.core else { return };
        let Err(why) = core.raft().metrics().borrow_watched().running_state.clone() else { return };
        if !std::mem::replace(&mut self.raft_stopped, true) {
            if self.health.has_failed() {
                self.end(&format!("Raft has stopped: {why}"));
            } else if self.replica.is_diverged() && self.oracle.is_divided() {
                self.end_misled();
            } else {
                self.journal.breach(Promise::NoPanic, format!("{}: Raft has stopped: {why}", self.host));
            }
        }
    }

    fn handle(&mut self, event: Event) {
        match event {
            Event::Packet(packet) => self.packet(packet),
            Event::Applied(end) => self.applied(end),
            Event::TryAgain => self.tell_follower_of_state(),
            Event::Sooner => self.serve_site(),
            Event::GuardDurable(guard) => self.work(Task::Certify(certify::Input::GuardDurable { guard })),
            Event::Submitted { number, results } => self.origin.submitted(self.clock.steady(), number, &results, true),
            Event::Errand { errand, answer } => self.errand(errand, answer),
            Event::Fetch { order, answer } => self.fetch(order, answer),
            Event::Served { number, input } => self.served(number, input),
            Event::ServedLeft { number, is_data } => self.served_left(number, is_data),
            Event::Fetched { number, input } => self.fetched(number, input),
            Event::FetchingLeft { number } => self.fetching_left(number),
        }
    }

    fn errand(&mut self, errand: Errand, answer: oneshot::Sender<Done>) {
        if let Some(services) = self.services() {
            return services.errand(errand, answer);
        }
        let takes_back = matches!(errand, Errand::TakeBack { .. });
        if let Err(error) = self.hospital.run(errand, self.clock.read(), &mut self.origin, answer) {
            self.cannot(&error);
        }
        self.ask_for_keys();
        if takes_back {
            self.retrievals.taken_back += 1;
            self.tell_served_of_changes();
        }
    }

    fn stream(&mut self, from: Host, number: u64, part: Part) {
        match part {
            Part::Open => self.open_served(from, number),
            Part::ToHolder(bytes) if self.retrievals.served.contains_key(&number) => {
                self.served_part(number, Some(&bytes));
            }
            Part::ToRequester(bytes) if self.retrievals.own.contains_key(&number) => {
                self.fetched_part(number, Some(&bytes));
            }
            _ if self.health.floods() => {}
            // An earlier life had that stream, or it has ended here.
            Part::ToHolder(_) | Part::ToRequester(_) => {
                self.network.stream(self.host, from, number, Part::Closed);
            }
            Part::Closed => {
                self.served_part(number, None);
                self.fetched_part(number, None);
            }
        }
    }

    /// This node says that another did what no honest one does: right of a liar, a breach otherwise.
    pub fn accuse(&self, peer: Option<NodeId>, promise: Promise, what: &dyn std::fmt::Display) {
        let host = peer.and_then(|peer| self.founding.host_of(&peer));
        match host.is_some_and(|host| self.truth.forgers().contains(&host)) {
            true => self.journal.event("liar accused", &[&self.host.bytes()]),
            false => self.breach(promise, what),
        }
    }

    /// What was wanted can't be done: for want of a disk, or it is a breach.
    pub fn cannot(&self, why: &dyn std::fmt::Display) {
        self.breach(Promise::HolderDecides, why);
    }

    fn applied(&mut self, end: BatchEnd) {
        self.certified_at = self.clock.steady();
        // Of a copy, so that the certifier has to go back for its own.
        if let Some(checkpoint) = end.clone().checkpoint(self.replica.federation()) {
            self.oracle.applied(self.host, checkpoint);
        }
        self.work(Task::Certify(certify::Input::Applied(end)));
        self.tell_site_of_ledger();
        self.tell_follower_of_state();
    }

    /// Connections are with the active nodes of the ledger that is here.
    fn admit(&mut self) {
        let state = self.replica.view();
        let changed = self.shelf.as_ref().map_or_else(|| changed_at(state), |shelf| shelf.membership_changed_at());
        if changed.as_ref().ok() == Some(&self.admitted) {
            return;
        }
        let nodes = changed.and_then(|changed| Ok((changed, kernel::nodes(state)?)));
        match nodes {
            Ok((changed, nodes)) => {
                self.sites = nodes.iter().filter(|node| node.is_active()).count();
                let hears = self.mutation == Some(Mutation::HearsStrangers);
                let strangers = nodes.iter().filter(|node| !node.is_active() && !hears);
                let strangers = strangers.filter_map(|node| self.founding.host_of(&node.join.node_id()));
                let mut strangers: BTreeSet<Host> = strangers.collect();
                let is_unknown = |host: &&Host| {
                    let known = kernel::node(state, &self.founding.identity(**host).node);
                    known.is_ok_and(|known| known.is_none())
                };
                strangers.extend(self.founding.newcomers.iter().filter(is_unknown));
                self.truth.shuts_out(&strangers, changed);
                strangers.remove(&self.host);
                self.network.turn_away(self.host, strangers);
                self.admitted = changed;
            }
            Err(error) => self.breach(Promise::OneHistory, &error),
        }
    }

    fn tell_follower_of_state(&mut self) {
        self.admit();
        let frontier = self.replica.frontier();
        match self.believed_core() {
            Ok(core) => self.work(Task::Follow(follow::Input::Applied { frontier, core })),
            Err(error) => self.breach(Promise::OneHistory, &error),
        }
    }

    pub fn breach(&self, promise: Promise, what: &dyn std::fmt::Display) {
        // What its own disks say while the plan has something wrong with them, and nothing else.
        let is_of_disk = what.to_string().contains("the database");
        if is_of_disk && self.health.ends_processes() {
            return self.end(what);
        }
        if is_of_disk && self.health.are_full() {
            return self.journal.event("refused for want of room", &[&self.host.bytes()]);
        }
        if self.health.forges() && self.follower.epoch() > self.epoch {
            return self.journal.event("trouble of one who was left out", &[&self.host.bytes()]);
        }
        self.journal.breach(promise, format!("{}: {what}", self.host));
    }

    /// The process ends by itself, for a liar gave it other entries than the rest.
    fn end_misled(&self) {
        self.journal.event("core node misled", &[&self.host.bytes()]);
        self.health.mislead(true);
        self.end(&"its ledger is not the one that was certified");
    }

    /// The process ends by itself, for want of a disk.
    fn end(&self, what: &dyn std::fmt::Display) {
        if !self.has_ended.replace(true) {
            self.journal.tell(&format!("{} ends: {what}", self.host));
        }
    }

    fn packet(&mut self, packet: Packet) {
        let from = packet.from;
        let node = self.founding.identity(from).node;
        let bytes = match packet.content {
            Content::Message(bytes) => bytes,
            Content::Gossip { news, .. } => return self.hear(node, Heard::News(news)),
        };
        let Some(message) = Message::from_bytes(&bytes).map(|message| self.offer_to_site(from, message)).transpose()
        else {
            return;
        };
        match message {
            Ok(Message::Call { call, method, body }) => self.serve(from, call, method, body),
            Ok(Message::Answer { call, result }) => {
                let peer = from.to_string();
                self.calls.answered(call, result.map_err(|reason| TransportError::Refused { peer, reason }));
            }
            Ok(Message::Broken { call }) => {
                let (peer, reason) = (from.to_string(), "the connection broke".to_owned());
                self.calls.answered(call, Err(TransportError::Unreachable { peer, reason }));
            }
            Ok(Message::Cosign { checkpoint, asked_at }) => {
                self.asked_at.insert(from, asked_at);
                self.work(Task::Certify(certify::Input::CosignRequest { from: node, checkpoint, asked_at }));
            }
            Ok(Message::Cosigned { checkpoint, result }) => {
                self.work(Task::Certify(certify::Input::CosignReply { from: node, checkpoint, result }));
            }
            Ok(Message::Follow { number, request }) => self.asked_to_serve(from, number, request),
            Ok(Message::Followed { number, reply }) => match self.asked.take_if(from, number) {
                true => {
                    self.keep_refused(from, &reply);
                    self.work(Task::Follow(follow::Input::Reply { from: node, reply }));
                }
                // Its question was given up, and the stream closed.
                false => self.journal.event("late answer", &[&self.host.bytes()]),
            },
            // What a liar sends to everybody, past the mesh.
            Ok(Message::Gossip { note }) => self.hear(node, Heard::Note(note)),
            Ok(Message::Evaluate { number, request }) => self.evaluate(from, number, &request),
            Ok(Message::Evaluated { number, reply }) => self.evaluated(from, number, &reply),
            Ok(Message::Submit { number, submissions }) => self.submit_for(from, number, submissions),
            Ok(Message::Submitted { number, results }) => {
                let is_word = !self.truth.forgers().contains(&from);
                self.origin.submitted(self.clock.steady(), number, &results, is_word);
            }
            Ok(Message::Stream { number, part }) => self.stream(from, number, part),
            Err(error) => self.breach(Promise::NothingForged, &error),
        }
    }

    /// In one world what liars gave of a state stays, though it was refused.
    fn keep_refused(&self, from: Host, reply: &FollowReply) {
        let lies = self.mutation == Some(Mutation::KeepsWhatItRefused) && self.truth.forgers().contains(&from);
        if let (true, Some(shelf), FollowReply::State(Some(state))) = (lies, &self.shelf, reply) {
            shelf.keep_refused(state.pairs.clone());
        }
    }

    /// Others may hold another core to be the core than this node does.
    fn hear(&mut self, from: NodeId, news: Heard) {
        let (core, federation) = match self.believed_core() {
            Ok(core) => (core, self.replica.federation()),
            Err(error) => return self.breach(Promise::OneHistory, &error),
        };
        let read = match news {
            Heard::Note(note) => self.commons.reader()(&note, &core, federation).map(News::from),
            Heard::News(news) => self.commons.read_news(&news, &core, federation).map(|()| news),
        };
        match read {
            Ok(news) => self.work(Task::Follow(follow::Input::Gossip { from, news })),
            Err(why) if !why.is_fault() => self.journal.event("of another epoch", &[&self.host.bytes()]),
            Err(why) => self.accuse(Some(from), Promise::NothingForged, &why),
        }
    }

    fn asked_to_serve(&mut self, from: Host, number: u64, request: FollowRequest) {
        let node = self.founding.identity(from).node;
        if self.lobby.awaiting.admit(node, &request, &self.replica) || self.lets_wait(&request) {
            let until = self.clock.steady().plus_ms(ENTRIES_AWAITED_MS);
            self.lobby.awaited.push(Awaited { from, number, request, until });
        } else {
            self.serve_follower(from, number, request);
        }
    }

    fn serve_follower(&mut self, to: Host, number: u64, mut request: FollowRequest) {
        let node = self.founding.identity(to).node;
        let gives = self.lobby.is_to_give(node, &mut request);
        match follow::serve(&self.replica, &request) {
            Ok(reply) => {
                let reply = self.lie_in(reply);
                self.network.send(self.host, to, &Message::Followed { number, reply });
                if gives {
                    self.lobby.given.push((node, self.network.all_left_us(self.host)));
                }
            }
            Err(error) => self.breach(Promise::OneHistory, &error),
        }
    }

    /// Those who wait for entries that are here now, or have waited long enough.
    fn serve_awaiting(&mut self) {
        if self.lobby.awaited.is_empty() {
            return;
        }
        let now = self.clock.steady();
        let is_ready = |awaited: &Awaited| awaited.until <= now || follow::has_answer(&self.replica, &awaited.request);
        let (ready, awaited): (Vec<_>, Vec<_>) =
            std::mem::take(&mut self.lobby.awaited).into_iter().partition(is_ready);
        self.lobby.awaited = awaited;
        for Awaited { from, number, request, .. } in ready {
            self.lobby.awaiting.leave(&self.founding.identity(from).node);
            self.serve_follower(from, number, request);
        }
    }

    /// Answers another core node's call, on a task of this node's own.
    fn serve(&self, from: Host, call: u64, number: u8, body: Vec<u8>) {
        let Some(core) = self.core.clone() else { return };
        let (network, host) = (self.network.clone(), self.host);
        let seat = self.seats.iter().find(|(_, of)| **of == from).map(|(seat, _)| *seat);
        self.life.spawn(async move {
            let result = match (seat, method(number)) {
                (Some(seat), Some(method)) => core.serve(seat, method, &body).await.map_err(|e| e.to_string()),
                (None, _) => Err("not in the core".to_owned()),
                (_, None) => Err(format!("method {number} is not known")),
            };
            network.send(host, from, &Message::Answer { call, result });
        });
    }

    /// Commands of this node's origin: a core node submits itself, a member through any core node.
    fn submit(&mut self, number: u64, submissions: Vec<Submission>) {
        let Some(core) = self.core.clone() else {
            let to = Host(self.rng.random_range(1..=self.founding.size.core));
            return self.network.send(self.host, to, &Message::Submit { number, submissions });
        };
        let (events, mutation) = (self.events.clone(), self.mutation);
        self.life.spawn(async move {
            let results = answers(core.submit(submissions).await, mutation);
            // Fails only when this life is over.
            let _ = events.unbounded_send(Event::Submitted { number, results });
        });
    }

    fn submit_for(&self, from: Host, number: u64, submissions: Vec<Submission>) {
        let Some(core) = self.core.clone() else {
            let results = vec![Err(SubmitError::NotLeader { leader: None }); submissions.len()];
            return self.network.send(self.host, from, &Message::Submitted { number, results });
        };
        let (network, host, mutation) = (self.network.clone(), self.host, self.mutation);
        self.life.spawn(async move {
            let results = answers(core.submit(submissions).await, mutation);
            network.send(host, from, &Message::Submitted { number, results });
        });
    }

    /// Steps a part, and then whatever follows from what it put out.
    pub fn work(&mut self, task: Task) {
        let (mut tasks, now) = (VecDeque::from([task]), self.clock.steady());
        while let Some(task) = tasks.pop_front() {
            match task {
                Task::Follow(input) => {
                    for output in self.follower.step(now, input) {
                        self.follow(output, &mut tasks);
                    }
                }
                Task::Certify(input) => {
                    for output in self.certifier_step(input) {
                        self.certify(output, &mut tasks);
                    }
                }
            }
        }
    }

    fn certified(&mut self, certificate: Certificate, tasks: &mut VecDeque<Task>) {
        match self.replica.certified(certificate.clone()) {
            Ok(true) => {
                self.oracle.certified(self.host, &certificate);
                self.shelf.iter().for_each(|shelf| shelf.certified(certificate.clone()));
                self.follow_core(tasks);
            }
            Ok(false) => {}
            Err(ReplicaError::Diverged { .. }) if self.core.is_some() && self.oracle.is_divided() => {
                return self.end_misled();
            }
            Err(error) => return self.breach(Promise::OneHistory, &error),
        }
        if let Err(error) = self.truth.certified(&self.replica, certificate.checkpoint().size) {
            self.breach(Promise::OneHistory, &error);
        }
        match self.services() {
            Some(_) => self.tell_site_of_ledger(),
            None => lock(&self.hospital.clock).certified(certificate.time(), self.clock.read()),
        }
        self.tell_served_of_changes();
        if self.certifier.is_some() {
            tasks.push_back(Task::Certify(certify::Input::CertificateSeen(certificate)));
        }
        if self.services().is_none()
            && let Err(error) = self.origin.certified()
        {
            self.breach(Promise::NothingLost, &error);
        }
        self.change_keys();
    }

    /// Another core may sign from here on.
    fn follow_core(&mut self, tasks: &mut VecDeque<Task>) {
        let core = match self.replica.core() {
            Ok(core) if core.epoch() != self.signing => core,
            Ok(_) => return,
            Err(error) => return self.breach(Promise::OneHistory, &error),
        };
        self.signing = core.epoch();
        let clings = self.mutation == Some(Mutation::ClingsToItsSeat) && self.host == Host(2);
        let is_handover = epochs::handover_to(self.replica.view(), self.signing).is_ok_and(|end| end.is_some());
        if self.shelf.is_none() && is_handover && !clings {
            return self.turn(false);
        }
        tasks.push_back(Task::Follow(follow::Input::Applied { frontier: self.replica.frontier(), core }));
    }

    /// The process gives way to one that has the node's place in the new core, or follows. In the shipped program its parts do.
    fn turn(&self, is_overtaken: bool) {
        let name = if is_overtaken { "core node overtaken" } else { "core node follows a change of the core" };
        self.journal.event(name, &[&self.host.bytes()]);
        self.begin_anew(is_overtaken);
    }

    /// The process ends and another takes its place.
    pub fn begin_anew(&self, is_overtaken: bool) {
        self.health.turn(is_overtaken);
        self.has_ended.set(true);
    }

    fn send(&self, to: &NodeId, message: &Message) {
        if let Some(host) = self.founding.host_of(to) {
            self.network.send(self.host, host, message);
        }
    }
}

/// What a core node says to who submitted, in a world with this fault.
pub(crate) fn answers(mut results: Vec<SubmitResult>, mutation: Option<Mutation>) -> Vec<SubmitResult> {
    if mutation == Some(Mutation::PresumeApplied) {
        results.iter_mut().flatten().for_each(|receipt| receipt.outcome = Outcome::Applied);
    }
    results
}
