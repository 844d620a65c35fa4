//! The node's side of the network: starting it, asking, gossiping, opening streams; and what comes in.
//!
//! A [`NetHandle`] is cheap to clone; the network ends when the last one is gone. Nothing here blocks: a full queue
//! makes the caller wait (orders) or is answered *busy* (requests of others).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use libp2p::gossipsub::{MessageAcceptance, MessageId};
use libp2p::request_response::{InboundRequestId, ResponseChannel};
use libp2p::{Multiaddr, PeerId};
use tessera_consensus::NodeId;
use tessera_consensus::places::Place;
use tokio::sync::{OwnedSemaphorePermit, mpsc, oneshot};

use super::directory::Directory;
use super::relay::Relay;
use super::reservations::{Reservation, Reservations};
use super::streams::{self, PeerStream};
use super::wire::{PeerReply, PeerRequest};
use super::{COMMANDS_MAX, EVENTS_MAX, NetConfig, Peer, messages, signals, worker};
use crate::wire::v2::{SiteReply, SiteRequest};
use crate::wire::v3::{StorageReply, StorageRequest};

/// Why the network does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("{address:?} is not a multiaddress; write for example /ip4/0.0.0.0/tcp/4001")]
    Address { address: String },
    #[error("cannot listen on {address}: {why}")]
    Listen { address: String, why: String },
    #[error("cannot set up the encrypted transport: {0}")]
    Transport(String),
    #[error("cannot set up gossip: {0}")]
    Gossip(String),
}

/// Why an order to the network failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NetError {
    #[error("the peer is not connected")]
    NotConnected(NodeId),
    #[error("the peer cannot be reached: {0}")]
    Unreachable(String),
    #[error("the peer did not respond: {0}")]
    NoReply(String),
    #[error("the peer's response is malformed: {0}")]
    Garbage(String),
    #[error("the peer did not accept the stream: {0}")]
    Stream(String),
    #[error("the peer does not support that protocol: {0}")]
    Unknown(String),
    #[error("the peer did not accept the stream within {0} s")]
    Silent(u64),
    #[error("the gossip message has {got} bytes, the limit is {limit}")]
    TooLong { got: usize, limit: usize },
    #[error("the network has shut down")]
    Ended,
}

/// Who waits for a connection; told why, where there is none.
pub(super) type Visitor = oneshot::Sender<Result<PeerId, String>>;

/// What the node orders.
pub(super) enum Command {
    Request {
        peer: PeerId,
        request: Box<PeerRequest>,
        reply: oneshot::Sender<Result<PeerReply, NetError>>,
    },
    /// Dials it, if it is not connected; dropped when there is no way to it.
    Visit {
        node: NodeId,
        up: Visitor,
    },
    Publish {
        bytes: Vec<u8>,
    },
    SetMembers {
        members: BTreeMap<NodeId, Peer>,
        done: oneshot::Sender<()>,
    },
    SetRelays {
        relays: Vec<NodeId>,
    },
}

/// What the node answers to what came in.
pub(super) enum Answer {
    Reply {
        request: InboundRequestId,
        channel: ResponseChannel<PeerReply>,
        reply: Box<PeerReply>,
        place: Place<NodeId>,
        /// Dropped when the answer has left, or never will.
        leaving: oneshot::Sender<()>,
    },
    Gossip {
        message: MessageId,
        from: PeerId,
        acceptance: MessageAcceptance,
    },
}

/// What comes in.
pub enum NetEvent {
    /// The first connection to a member.
    PeerUp(NodeId),
    /// The last connection to it is gone.
    PeerDown(NodeId),
    Request {
        from: NodeId,
        request: Box<PeerRequest>,
        reply: ReplySender,
    },
    /// A gossip message; it is passed on only if the verdict says so.
    Gossip {
        from: NodeId,
        bytes: Vec<u8>,
        verdict: GossipVerdict,
    },
    /// Another node opened a retrieval stream here.
    Stream(PeerStream),
    /// A member sent a request that is no message of the protocol; nothing was answered.
    Garbage {
        from: NodeId,
        why: String,
    },
}

impl std::fmt::Debug for NetEvent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            NetEvent::PeerUp(node) => write!(f, "up {node:?}"),
            NetEvent::PeerDown(node) => write!(f, "down {node:?}"),
            NetEvent::Request { from, request, .. } => write!(f, "request of {from:?}: {request:?}"),
            NetEvent::Gossip { from, bytes, .. } => write!(f, "gossip from {from:?}: {} bytes", bytes.len()),
            NetEvent::Stream(stream) => write!(f, "stream from {:?}", stream.node()),
            NetEvent::Garbage { from, why } => write!(f, "garbage from {from:?}: {why}"),
        }
    }
}

/// Takes the answer to one request. Dropped unused, it makes the peer's request fail at once.
pub struct ReplySender {
    pub(super) request: InboundRequestId,
    pub(super) channel: ResponseChannel<PeerReply>,
    pub(super) answers: mpsc::Sender<Answer>,
    /// Its place among the requests that wait.
    pub(super) place: Place<NodeId>,
}

impl ReplySender {
    /// Returns when the answer has left, or nobody waits for it any more.
    pub async fn send(self, reply: PeerReply) {
        let Self { request, channel, answers, place } = self;
        let (leaving, left) = oneshot::channel();
        // When the network has ended, nobody waits for the reply any more.
        let _ = answers.send(Answer::Reply { request, channel, reply: Box::new(reply), place, leaving }).await;
        let _ = left.await;
    }
}

/// What a node thinks of a gossip message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// Valid and new: pass it on.
    Accept,
    /// Of no use here, and nobody's fault.
    Ignore,
    /// Wrong: whoever sent it should have known.
    Reject,
}

/// Takes the verdict on one gossip message. Dropped unused, the message goes no further.
pub struct GossipVerdict {
    pub(super) message: MessageId,
    pub(super) from: PeerId,
    pub(super) answers: mpsc::Sender<Answer>,
    /// Its place among the messages that wait; given back with this.
    pub(super) _place: OwnedSemaphorePermit,
}

impl GossipVerdict {
    pub async fn give(self, verdict: Verdict) {
        let acceptance = match verdict {
            Verdict::Accept => MessageAcceptance::Accept,
            Verdict::Ignore => MessageAcceptance::Ignore,
            Verdict::Reject => MessageAcceptance::Reject,
        };
        // When the network has ended, there is nobody to pass it on to.
        let _ = self.answers.send(Answer::Gossip { message: self.message, from: self.from, acceptance }).await;
    }
}

/// The door to the network.
pub struct Net;

impl Net {
    /// Listens, and from [`NetHandle::set_members`] on admits and dials members. Must be called inside a tokio
    /// runtime; the tasks that it starts end when the last handle is dropped.
    pub async fn start(config: NetConfig) -> Result<(NetHandle, mpsc::Receiver<NetEvent>), StartError> {
        let (commands, orders) = mpsc::channel(COMMANDS_MAX);
        let (event_sender, events) = mpsc::channel(EVENTS_MAX);
        let directory = Arc::new(Directory::default());
        let started = worker::start(config, Arc::clone(&directory), orders, event_sender).await?;
        let handle = NetHandle {
            commands,
            directory,
            streams: started.streams,
            listening: started.listening.into(),
            relay: started.relay,
            reservations: started.reservations,
            signals: Arc::default(),
        };
        Ok((handle, events))
    }
}

/// See the module's header.
#[derive(Clone)]
pub struct NetHandle {
    commands: mpsc::Sender<Command>,
    directory: Arc<Directory>,
    streams: libp2p_stream::Control,
    listening: Arc<[Multiaddr]>,
    relay: Option<Arc<Relay>>,
    reservations: Arc<Reservations>,
    signals: Arc<signals::Queues>,
}

impl NetHandle {
    /// One that is not connected is dialled, where it can be.
    async fn reach(&self, node: NodeId) -> Result<PeerId, NetError> {
        if let Some(peer) = self.directory.connected_peer(&node) {
            return Ok(peer);
        }
        let (up, reached) = oneshot::channel();
        self.commands.send(Command::Visit { node, up }).await.map_err(|_| NetError::Ended)?;
        let reached = tokio::time::timeout(Duration::from_millis(super::VISIT_TIMEOUT_MS), reached).await;
        match reached {
            Ok(Ok(reached)) => reached.map_err(NetError::Unreachable),
            _ => Err(NetError::NotConnected(node)),
        }
    }

    /// Asks a member.
    pub async fn request(&self, node: NodeId, request: PeerRequest) -> Result<PeerReply, NetError> {
        let peer = self.reach(node).await?;
        let (reply, answer) = oneshot::channel();
        let command = Command::Request { peer, request: Box::new(request), reply };
        self.commands.send(command).await.map_err(|_| NetError::Ended)?;
        answer.await.map_err(|_| NetError::Ended)?
    }

    /// Gossips to whoever is connected; with nobody connected it is lost, and followers ask by themselves.
    pub async fn publish(&self, bytes: Vec<u8>) -> Result<(), NetError> {
        let (got, limit) = (bytes.len(), super::GOSSIP_BYTES_MAX - super::behaviour::GOSSIP_ENVELOPE_BYTES);
        if got > limit {
            return Err(NetError::TooLong { got, limit });
        }
        self.commands.send(Command::Publish { bytes }).await.map_err(|_| NetError::Ended)
    }

    /// Opens a retrieval stream to a member, whoever dialled.
    pub async fn open_stream(&self, node: NodeId) -> Result<PeerStream, NetError> {
        let peer = self.reach(node).await?;
        streams::open(self.streams.clone(), node, peer).await
    }

    /// Opens a retrieval stream in the newest version that the member knows.
    pub(super) async fn open_extended_stream(&self, node: NodeId) -> Result<PeerStream, NetError> {
        streams::open_extended(self.streams.clone(), node, self.reach(node).await?).await
    }

    /// Sends a request to another site's node, and waits for its reply.
    pub async fn ask_site(&self, node: NodeId, request: &SiteRequest) -> Result<SiteReply, NetError> {
        messages::exchange(self.streams.clone(), self.reach(node).await?, request).await
    }

    /// Answers other sites' requests until the network ends. Call it once.
    pub async fn answer_sites<A, F>(&self, answer: A) -> Result<(), NetError>
    where
        A: Fn(NodeId, SiteRequest) -> F + Clone + Send + 'static,
        F: Future<Output = SiteReply> + Send,
    {
        messages::serve(self.streams.clone(), Arc::clone(&self.directory), answer).await
    }

    /// Queues a signal, which may be lost. Must be called inside a tokio runtime.
    pub fn signal(&self, node: NodeId, bytes: Vec<u8>) {
        let Some(queue) = self.signals.push(node, bytes) else { return };
        let this = self.clone();
        let opening = async move {
            let peer = this.reach(node).await?;
            streams::open_for(this.streams.clone(), peer, signals::PROTOCOL).await
        };
        tokio::spawn(signals::send(opening, queue));
    }

    /// Passes on other nodes' signals until the network ends. Call it once.
    pub async fn take_signals(&self, take: impl Fn(NodeId, Vec<u8>) + Clone + Send + 'static) -> Result<(), NetError> {
        signals::serve(self.streams.clone(), Arc::clone(&self.directory), take).await
    }

    /// Sends a request to the partner that stores this node's off-site copy.
    pub async fn ask_storage(&self, node: NodeId, request: &StorageRequest) -> Result<StorageReply, NetError> {
        messages::exchange(self.streams.clone(), self.reach(node).await?, request).await
    }

    /// Answers other nodes' storage requests until the network ends. Call it once.
    pub async fn answer_storage<A, F>(&self, answer: A) -> Result<(), NetError>
    where
        A: Fn(NodeId, StorageRequest) -> F + Clone + Send + 'static,
        F: Future<Output = StorageReply> + Send,
    {
        messages::serve(self.streams.clone(), Arc::clone(&self.directory), answer).await
    }

    /// The active members, this node included or not. Connections to all others are closed before this returns.
    pub async fn set_members(&self, members: BTreeMap<NodeId, Peer>) -> Result<(), NetError> {
        let (done, waited) = oneshot::channel();
        self.commands.send(Command::SetMembers { members, done }).await.map_err(|_| NetError::Ended)?;
        waited.await.map_err(|_| NetError::Ended)
    }

    /// Members at which this node waits for others that can't dial it, the preferred one first; at most [`super::RELAYS_MAX`]
    /// count.
    pub async fn set_relays(&self, relays: Vec<NodeId>) -> Result<(), NetError> {
        self.commands.send(Command::SetRelays { relays }).await.map_err(|_| NetError::Ended)
    }

    /// How it stands with them.
    pub fn reservations(&self) -> Vec<(NodeId, Reservation)> {
        self.reservations.all()
    }

    /// How many members wait at this relay, and how many circuits it carries; `None`: it is none.
    pub fn relay_load(&self) -> Option<(usize, usize)> {
        self.relay.as_ref().map(|relay| relay.load())
    }

    pub fn connected(&self) -> Vec<NodeId> {
        self.directory.connected()
    }

    /// The addresses on which this node really listens.
    pub fn listening(&self) -> Vec<String> {
        self.listening.iter().map(ToString::to_string).collect()
    }
}
