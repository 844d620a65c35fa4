//! The task that owns the swarm: carries out the node's orders and hands on what comes in.
//!
//! It never waits for the node: what the node has no room for is refused or dropped, as the module's header says. By which way
//! members are reached is in [`ways`].

use std::collections::{BTreeSet, HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use libp2p::core::transport::ListenerId;
use libp2p::gossipsub;
use libp2p::request_response::{self, InboundRequestId, Message, OutboundFailure, OutboundRequestId, ResponseChannel};
use libp2p::swarm::dial_opts::{DialOpts, PeerCondition};
use libp2p::swarm::{ConnectionId, SwarmEvent};
use libp2p::{Multiaddr, PeerId, Swarm, identity, ping};
use tessera_consensus::NodeId;
use tessera_consensus::keys::SigningKey;
use tessera_consensus::places::Places;
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::announcements::{self, Announcements};
use super::behaviour::{self, Behaviour, BehaviourEvent};
use super::codec::{Asked, is_garbage};
use super::dialer::Dialer;
use super::directory::{self, Directory};
use super::floods::Floods;
use super::handle::{Answer, Command, GossipVerdict, NetError, NetEvent, ReplySender, StartError};
use super::relay::{self, Relay};
use super::reservations::Reservations;
use super::visitors::Visitors;
use super::wire::{PeerReply, RequestRefusal};
use super::{GOSSIP_WAITING_MAX, NetConfig, REQUESTS_OF_MEMBER_MAX, REQUESTS_WAITING_MAX, streams};

mod ways;

/// How often it is looked whom to dial.
const DIAL_CHECK: Duration = Duration::from_millis(100);
/// How long a listener may take to say on which address it listens.
const LISTEN_TIMEOUT: Duration = Duration::from_secs(10);
/// Answers of the node that wait.
const ANSWERS_MAX: usize = 256;

/// What [`start`] leaves to the handle.
pub struct Started {
    pub streams: libp2p_stream::Control,
    pub listening: Vec<Multiaddr>,
    pub relay: Option<Arc<Relay>>,
    pub reservations: Arc<Reservations>,
}

struct Worker {
    config: NetConfig,
    swarm: Swarm<Behaviour>,
    topic: gossipsub::TopicHash,
    directory: Arc<Directory>,
    dialer: Dialer,
    started: Instant,
    events: mpsc::Sender<NetEvent>,
    /// Events that found no room; in order before any newer one. Requests and gossip among them hold a place each.
    late: VecDeque<NetEvent>,
    request_places: Arc<Places<NodeId>>,
    gossip_places: Arc<Semaphore>,
    answers: mpsc::Sender<Answer>,
    waiting: HashMap<OutboundRequestId, oneshot::Sender<Result<PeerReply, NetError>>>,
    /// Answers on their way out.
    leaving: HashMap<InboundRequestId, oneshot::Sender<()>>,
    floods: Floods,
    /// Who waits until a member is connected that was dialled for that.
    visitors: Visitors,
    /// Connections through relays.
    relayed: HashMap<ConnectionId, PeerId>,
    relays: Vec<NodeId>,
    /// When this node last waited at one of them.
    reached_ms: Option<u64>,
    reservations: Arc<Reservations>,
    announcements: Arc<Announcements>,
    control: libp2p_stream::Control,
    /// What runs beside for as long as the network does: serving; waiting at relays; exchanges with neighbours.
    _serving: JoinSet<()>,
    waiting_at: JoinSet<()>,
    exchanges: JoinSet<()>,
    /// Connected members under the names that they had when they connected.
    up: HashMap<PeerId, NodeId>,
}

/// Listens and starts the tasks.
pub async fn start(
    config: NetConfig,
    directory: Arc<Directory>,
    orders: mpsc::Receiver<Command>,
    events: mpsc::Sender<NetEvent>,
) -> Result<Started, StartError> {
    let mut seed = config.transport_seed;
    let keypair =
        identity::Keypair::ed25519_from_bytes(&mut seed).map_err(|error| StartError::Transport(error.to_string()))?;
    let mut swarm = behaviour::swarm(config.federation, &keypair, config.proxy.clone())?;
    let listening = listen(&mut swarm, &config.listen).await?;
    let mut control = swarm.behaviour().streams.new_control();
    let accept = |control: &mut libp2p_stream::Control, protocol| {
        control.accept(protocol).map_err(|error| StartError::Transport(error.to_string()))
    };
    for (protocol, has_extensions) in [(streams::PROTOCOL, false), (streams::EXTENDED_PROTOCOL, true)] {
        let incoming = accept(&mut control, protocol)?;
        tokio::spawn(streams::accept(incoming, has_extensions, Arc::clone(&directory), events.downgrade()));
    }
    let mut serving = JoinSet::new();
    let me = keypair.public().to_peer_id();
    let key = SigningKey::from_seed(config.transport_seed);
    let announcements = Arc::new(Announcements::new(config.federation, key, me, Arc::clone(&directory)));
    serving.spawn(Arc::clone(&announcements).serve(accept(&mut control, announcements::PROTOCOL)?));
    let relay =
        config.relay.clone().map(|budget| Arc::new(Relay::new(budget, control.clone(), Arc::clone(&directory))));
    if let Some(relay) = &relay {
        serving.spawn(Arc::clone(relay).serve(accept(&mut control, relay::PROTOCOL)?));
    }
    let reservations = Arc::new(Reservations::new(Arc::clone(&directory), control.clone()));
    let (answers, replies) = mpsc::channel(ANSWERS_MAX);
    let worker = Worker {
        dialer: Dialer::new(me, !config.listen.is_empty()),
        topic: behaviour::topic(config.federation).hash(),
        config,
        swarm,
        directory,
        started: Instant::now(),
        events,
        late: VecDeque::new(),
        request_places: Places::new(REQUESTS_WAITING_MAX, REQUESTS_OF_MEMBER_MAX),
        gossip_places: Arc::new(Semaphore::new(GOSSIP_WAITING_MAX)),
        answers,
        waiting: HashMap::new(),
        leaving: HashMap::new(),
        floods: Floods::default(),
        visitors: Visitors::default(),
        relayed: HashMap::new(),
        relays: Vec::new(),
        reached_ms: None,
        reservations: Arc::clone(&reservations),
        announcements,
        control: control.clone(),
        _serving: serving,
        waiting_at: JoinSet::new(),
        exchanges: JoinSet::new(),
        up: HashMap::new(),
    };
    tokio::spawn(worker.run(orders, replies));
    Ok(Started { streams: control, listening, relay, reservations })
}

/// Binds all addresses and waits until each listener named one.
async fn listen(swarm: &mut Swarm<Behaviour>, addresses: &[String]) -> Result<Vec<Multiaddr>, StartError> {
    let mut waiting: HashMap<ListenerId, String> = HashMap::new();
    for text in addresses {
        let parsed: Multiaddr = text.parse().map_err(|_| StartError::Address { address: text.clone() })?;
        let listener = swarm
            .listen_on(parsed)
            .map_err(|error| StartError::Listen { address: text.clone(), why: error.to_string() })?;
        waiting.insert(listener, text.clone());
    }
    let mut listening = Vec::new();
    let until = Instant::now() + LISTEN_TIMEOUT;
    while let Some(address) = waiting.values().next().cloned() {
        let failed = |why: String| StartError::Listen { address, why };
        match tokio::time::timeout_at(until, swarm.select_next_some()).await {
            Ok(SwarmEvent::NewListenAddr { listener_id, address }) => {
                waiting.remove(&listener_id);
                listening.push(address);
            }
            Ok(SwarmEvent::ListenerClosed { reason: Err(error), .. }) => return Err(failed(error.to_string())),
            Ok(SwarmEvent::ListenerError { error, .. }) => return Err(failed(error.to_string())),
            Ok(_) => {}
            Err(_) => return Err(failed("no listening address after ten seconds".into())),
        }
    }
    Ok(listening)
}

impl Worker {
    async fn run(mut self, mut orders: mpsc::Receiver<Command>, mut replies: mpsc::Receiver<Answer>) {
        let mut dial_check = tokio::time::interval(DIAL_CHECK);
        dial_check.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            let events = self.events.clone();
            tokio::select! {
                event = self.swarm.select_next_some() => self.take_swarm_event(event),
                order = orders.recv() => match order {
                    Some(order) => self.take_order(order),
                    None => break,
                },
                Some(answer) = replies.recv() => self.take_answer(answer),
                room = events.reserve(), if !self.late.is_empty() => match (room, self.late.pop_front()) {
                    (Ok(room), Some(event)) => room.send(event),
                    _ => break,
                },
                _ = dial_check.tick() => {
                    self.dial();
                    self.listen_again();
                }
                _ = events.closed() => break,
            }
        }
    }

    fn now_ms(&self) -> u64 {
        self.started.elapsed().as_millis() as u64
    }

    fn dial(&mut self) {
        for (peer, addresses) in self.dialer.due(self.now_ms()) {
            let condition = PeerCondition::DisconnectedAndNotDialing;
            let options = DialOpts::peer_id(peer).condition(condition).addresses(addresses).build();
            if let Err(error) = self.swarm.dial(options) {
                tracing::debug!(%peer, %error, "failed to dial");
                self.dialer.failed(&peer, self.now_ms());
            }
        }
        self.dial_relays();
    }

    fn take_order(&mut self, order: Command) {
        match order {
            Command::Visit { node, up } => self.visit(node, up),
            Command::Request { peer, request, reply } => {
                if self.up.contains_key(&peer) {
                    let id = self.swarm.behaviour_mut().requests.send_request(&peer, Asked::Request(request));
                    self.waiting.insert(id, reply);
                } else {
                    // The connection was lost while the order waited; whoever asked no longer waiting is no matter.
                    let _ = reply.send(Err(NetError::NoReply("the connection was lost".into())));
                }
            }
            Command::Publish { bytes } => {
                if let Err(error) = self.swarm.behaviour_mut().gossip.publish(self.topic.clone(), bytes) {
                    tracing::debug!(%error, "failed to publish gossip");
                }
            }
            Command::SetMembers { members, done } => {
                self.set_members(directory::resolve(&self.config.node, &members, &self.config.extra_addresses));
                // Whoever gave the order may have stopped waiting for it.
                let _ = done.send(());
            }
            Command::SetRelays { relays } => self.set_relays(relays),
        }
    }

    fn set_members(&mut self, members: Vec<(NodeId, PeerId, Vec<Multiaddr>)>) {
        let before = self.directory.peers();
        let now: BTreeSet<PeerId> = members.iter().map(|(_, peer, _)| *peer).collect();
        let names: Vec<(NodeId, PeerId)> = members.iter().map(|(node, peer, _)| (*node, *peer)).collect();
        self.directory.replace(&names);
        let replaced = Vec::from_iter(self.up.keys().copied().filter(|peer| self.directory.former(peer).is_some()));
        replaced.into_iter().for_each(|peer| self.peer_down(peer));
        let admission = &mut self.swarm.behaviour_mut().admission;
        for new in now.difference(&before) {
            admission.allow_peer(*new);
        }
        for gone in before.difference(&now) {
            self.swarm.behaviour_mut().admission.disallow_peer(*gone);
            // The admission closes its connections too, on its next turn; here it takes effect with the order. An
            // error means that there is none.
            let _ = self.swarm.disconnect_peer_id(*gone);
        }
        let addresses = members.iter().filter(|(.., addresses)| !addresses.is_empty());
        let addresses = addresses.map(|(_, peer, addresses)| (*peer, addresses.clone())).collect();
        self.swarm.behaviour_mut().visits.set_addresses(addresses);
        self.dialer.set_targets(members.into_iter().map(|(_, peer, addresses)| (peer, addresses)));
        self.prefer_relays();
        self.announcements.retain_members();
        if now.difference(&before).next().is_some() {
            // What neighbours told of the new ones was passed over.
            self.exchanges = JoinSet::new();
            let up: Vec<PeerId> = self.up.keys().copied().collect();
            up.into_iter().for_each(|peer| self.exchange(peer));
        }
        self.dial();
    }

    fn take_answer(&mut self, answer: Answer) {
        let behaviour = self.swarm.behaviour_mut();
        match answer {
            Answer::Reply { request, channel, reply, place, leaving } => {
                // Otherwise it is too late: the peer has given up or is gone.
                if behaviour.requests.send_response(channel, *reply).is_ok() {
                    self.leaving.insert(request, leaving);
                }
                drop(place);
            }
            Answer::Gossip { message, from, acceptance } => {
                behaviour.gossip.report_message_validation_result(&message, &from, acceptance);
            }
        }
    }

    fn take_swarm_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        match event {
            SwarmEvent::Behaviour(event) => self.take_behaviour_event(event),
            SwarmEvent::ConnectionEstablished { peer_id, connection_id, endpoint, num_established, .. } => {
                if num_established.get() == 1 {
                    self.peer_up(peer_id);
                }
                self.prefer_direct(peer_id, connection_id, &endpoint, num_established.get() as usize);
            }
            SwarmEvent::ConnectionClosed { peer_id, connection_id, num_established, cause, .. } => {
                if self.relayed.remove(&connection_id).is_some() {
                    tracing::debug!(peer = %peer_id, ?cause, "relayed connection closed");
                }
                if num_established == 0 {
                    self.peer_down(peer_id);
                }
            }
            SwarmEvent::OutgoingConnectionError { connection_id, peer_id: Some(peer), error } => {
                self.could_not_dial(peer, connection_id, &error);
            }
            SwarmEvent::IncomingConnectionError { error, send_back_addr, .. } => {
                tracing::debug!(%send_back_addr, %error, "connection refused");
            }
            _ => {}
        }
    }

    fn peer_up(&mut self, peer: PeerId) {
        // Admission let it in, so it is in the directory, unless it was just removed or has its previous key.
        let Some(node) = self.directory.node(&peer) else { return };
        self.dialer.connected(&peer, self.now_ms());
        self.up.insert(peer, node);
        self.directory.set_connected(node, true);
        self.exchange(peer);
        self.emit(NetEvent::PeerUp(node));
    }

    fn peer_down(&mut self, peer: PeerId) {
        self.dialer.disconnected(&peer, self.now_ms());
        self.visitors.lost(&peer);
        if let Some(node) = self.up.remove(&peer) {
            // The node may be connected under a newer key.
            if !self.up.values().any(|other| *other == node) {
                self.directory.set_connected(node, false);
                self.emit(NetEvent::PeerDown(node));
            }
        }
    }

    fn take_behaviour_event(&mut self, event: BehaviourEvent) {
        match event {
            // A peer that does not speak ping is no dead one.
            BehaviourEvent::Ping(ping::Event { result: Err(ping::Failure::Unsupported), .. }) => {}
            BehaviourEvent::Ping(ping::Event { peer, connection, result: Err(error) }) => {
                self.close_dead(peer, connection, &error);
            }
            BehaviourEvent::Gossip(gossipsub::Event::Message { propagation_source, message_id, message }) => {
                self.take_gossip(propagation_source, message_id, message.data);
            }
            BehaviourEvent::Requests(event) => self.take_request_event(event),
            _ => {}
        }
    }

    fn close_dead(&mut self, peer: PeerId, connection: ConnectionId, error: &ping::Failure) {
        tracing::debug!(%peer, %error, "the connection is dead");
        self.swarm.close_connection(connection);
    }

    fn listen_again(&mut self) {
        for peer in self.floods.over(self.now_ms()) {
            self.swarm.behaviour_mut().gossip.remove_blacklisted_peer(&peer);
            // A connection that began meanwhile has no gossip on it, and never gets any.
            let _ = self.swarm.disconnect_peer_id(peer);
        }
    }

    fn take_gossip(&mut self, from: PeerId, message: gossipsub::MessageId, bytes: Vec<u8>) {
        let Some(node) = self.directory.node(&from) else { return };
        if self.floods.is_flooding(from, self.now_ms()) {
            tracing::warn!(?node, "a member exceeded the gossip rate limit; ignoring its gossip for a minute");
            self.swarm.behaviour_mut().gossip.blacklist_peer(&from);
        }
        let Ok(place) = Arc::clone(&self.gossip_places).try_acquire_owned() else {
            return tracing::debug!(?node, "gossip queue full; dropping a message");
        };
        let verdict = GossipVerdict { message, from, answers: self.answers.clone(), _place: place };
        self.emit(NetEvent::Gossip { from: node, bytes, verdict });
    }

    fn take_request_event(&mut self, event: request_response::Event<Asked, PeerReply>) {
        use request_response::Event;
        match event {
            Event::Message { peer, message: Message::Request { request_id, request, channel }, .. } => match request {
                Asked::Request(request) => self.take_request(peer, request_id, request, channel),
                // Without the channel nothing is answered.
                Asked::Garbage(why) => self.take_garbage(peer, why),
            },
            Event::Message { message: Message::Response { request_id, response }, .. } => {
                self.settle(request_id, Ok(response));
            }
            Event::OutboundFailure { request_id, error, .. } => self.settle(request_id, Err(no_reply(&error))),
            Event::InboundFailure { peer, request_id, error, .. } => {
                tracing::debug!(%peer, %error, "a peer's request failed");
                self.leaving.remove(&request_id);
            }
            Event::ResponseSent { request_id, .. } => drop(self.leaving.remove(&request_id)),
        }
    }

    fn take_request(
        &mut self,
        peer: PeerId,
        id: InboundRequestId,
        request: Box<super::PeerRequest>,
        channel: ResponseChannel<PeerReply>,
    ) {
        let follower = || self.directory.former(&peer).filter(|_| matches!(*request, super::PeerRequest::Follow(_)));
        let Some(from) = self.directory.node(&peer).or_else(follower) else { return };
        let Ok(place) = self.request_places.take_for(from) else {
            let busy = PeerReply::Refused(RequestRefusal::Busy);
            // Too late for the peer is no matter here.
            let _ = self.swarm.behaviour_mut().requests.send_response(channel, busy);
            return;
        };
        let reply = ReplySender { request: id, channel, answers: self.answers.clone(), place };
        self.emit(NetEvent::Request { from, request, reply });
    }

    /// Told where there is room for it: a peer that sends much garbage need not be told of each time.
    fn take_garbage(&mut self, peer: PeerId, why: String) {
        let Some(from) = self.directory.node(&peer) else { return };
        if self.late.is_empty() {
            let told = self.events.try_send(NetEvent::Garbage { from, why });
            tracing::debug!(%peer, told = told.is_ok(), "a peer sent a malformed message");
        }
    }

    fn settle(&mut self, id: OutboundRequestId, result: Result<PeerReply, NetError>) {
        if let Some(waiting) = self.waiting.remove(&id) {
            // Whoever asked may have stopped waiting.
            let _ = waiting.send(result);
        }
    }

    /// Hands an event to the node, after those that found no room before.
    fn emit(&mut self, event: NetEvent) {
        if !self.late.is_empty() {
            return self.late.push_back(event);
        }
        match self.events.try_send(event) {
            Ok(()) => {}
            Err(mpsc::error::TrySendError::Full(event)) => self.late.push_back(event),
            // The node no longer listens; the worker is about to end.
            Err(mpsc::error::TrySendError::Closed(_)) => {}
        }
    }
}

fn no_reply(error: &OutboundFailure) -> NetError {
    match error {
        OutboundFailure::Io(error) if is_garbage(error) => NetError::Garbage(error.to_string()),
        OutboundFailure::Io(error) => NetError::NoReply(error.to_string()),
        other => NetError::NoReply(other.to_string()),
    }
}
