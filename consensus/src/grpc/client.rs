//! The dialling side: connections to each core node by what they are for ([`Purpose`]), opened when needed, reused, and opened
//! again after a loss with growing pauses. Raft's [`Transport`] in `node`, and the members' way to the core. How a connection
//! carries calls is in [`conversation`](super::conversation).
//!
//! Not here: retries of calls. Who calls knows whether a call may be repeated.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};
use std::time::{Duration, Instant};

use hyper_util::rt::TokioIo;
use openraft::base::BoxFuture;
use rustls::pki_types::{IpAddr, Ipv4Addr, ServerName};
use tokio::net::TcpStream;
use tokio::runtime::Handle;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint, Uri};

use super::conversation::Conversation;
use super::proto::answer::Outcome;
use super::reach::Reach;
use super::server::{HANDSHAKE_TIMEOUT, KEEPALIVE};
use super::tls::{Allowed, Identity, TlsError, client_config};
use super::{Call, proto};
use crate::ids::NodeId;
use crate::lock;
use crate::raft::network::{Method, Transport, TransportError};
use crate::raft::types::{CoreNode, RaftId};
use crate::raft::wire::MESSAGE_BYTES_MAX;

/// What is larger has a connection of its own.
const SMALL_BYTES_MAX: usize = 32 * 1024;
/// Pause after the first dial; it doubles with each further one, until the other side takes calls.
const REDIAL_MIN: Duration = Duration::from_millis(100);
/// Longest pause between dials.
const REDIAL_MAX: Duration = Duration::from_secs(5);

/// What a connection is for. A leader's heartbeats must wait behind nothing, or its followers elect another.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Purpose {
    /// Submissions are answered when they are committed: without a majority, that takes as long as their callers wait.
    submits: bool,
    /// On a slow line, what is large is long on its way.
    is_large: bool,
}

/// Calls core nodes. Clones share the connections.
#[derive(Clone)]
pub struct GrpcTransport {
    shared: Arc<Shared>,
}

struct Shared {
    runtime: Handle,
    identity: Identity,
    allowed: Allowed,
    /// By address, too: a node that moves is another to dial.
    lines: Mutex<BTreeMap<(NodeId, String, Purpose), Line>>,
    /// Addresses that replace those of the nodes' seats.
    redirects: Mutex<BTreeMap<NodeId, String>>,
    reach: Reach,
}

/// A connection, and what is said on it.
struct Line {
    channel: Channel,
    pauses: SharedPauses,
    conversation: Conversation,
}

impl Line {
    fn new(channel: Channel, pauses: SharedPauses) -> Self {
        let conversation = Self::converse(&channel, &pauses);
        Self { channel, pauses, conversation }
    }

    fn converse(channel: &Channel, pauses: &SharedPauses) -> Conversation {
        let pauses = pauses.clone();
        Conversation::begin(channel.clone(), move || *lock(&pauses) = Pauses::default())
    }
}

impl GrpcTransport {
    /// `allowed` says which key each node has; it is asked at every handshake. Connections are kept on the caller's runtime.
    pub fn new(identity: Identity, allowed: Allowed) -> Self {
        Self::on(Handle::current(), identity, allowed)
    }

    /// The same with its connections on this runtime, whoever calls first.
    pub fn on(runtime: Handle, identity: Identity, allowed: Allowed) -> Self {
        let (lines, redirects, reach) = Default::default();
        Self { shared: Arc::new(Shared { runtime, identity, allowed, lines, redirects, reach }) }
    }

    /// From now on, calls these nodes at these addresses and all others at those of their seats.
    pub fn redirect(&self, addresses: BTreeMap<NodeId, String>) {
        *lock(&self.shared.redirects) = addresses;
    }

    /// One call and its answer.
    pub async fn request(
        &self,
        peer: &CoreNode,
        call: Call,
        bytes: Vec<u8>,
        timeout: Duration,
    ) -> Result<Vec<u8>, TransportError> {
        let outcome = self.attempt(peer, call, bytes, timeout).await;
        self.shared.reach.note(peer, &outcome);
        outcome
    }

    /// Asks for a node's status. A failure is not logged: the caller reports it.
    pub async fn probe(&self, peer: &CoreNode, timeout: Duration) -> Result<Vec<u8>, TransportError> {
        self.attempt(peer, Call::Status, Vec::new(), timeout).await
    }

    async fn attempt(
        &self,
        peer: &CoreNode,
        call: Call,
        bytes: Vec<u8>,
        timeout: Duration,
    ) -> Result<Vec<u8>, TransportError> {
        let unreachable = |reason: String| TransportError::Unreachable { peer: peer.name.clone(), reason };
        if bytes.len() > MESSAGE_BYTES_MAX {
            // It would end the stream, and all calls on it.
            let reason = format!("a request of {} bytes exceeds a core node's size limit", bytes.len());
            return Err(TransportError::Refused { peer: peer.name.clone(), reason });
        }
        let purpose = Purpose { submits: call == Call::Raft(Method::Submit), is_large: bytes.len() > SMALL_BYTES_MAX };
        let conversation = self.conversation(peer, purpose).map_err(unreachable)?;
        let answered = tokio::time::timeout(timeout, conversation.ask(call, bytes, timeout)).await;
        let timed_out = |_| TransportError::Timeout { peer: peer.name.clone(), after: timeout };
        match answered.map_err(timed_out)?.map_err(unreachable)? {
            Outcome::Body(body) => Ok(body),
            Outcome::Refusal(proto::Refusal { reason, passes: true }) => Err(unreachable(reason)),
            Outcome::Refusal(proto::Refusal { reason, .. }) => {
                Err(TransportError::Refused { peer: peer.name.clone(), reason })
            }
        }
    }

    fn conversation(&self, peer: &CoreNode, purpose: Purpose) -> Result<Conversation, String> {
        let _there = self.shared.runtime.enter();
        let redirect = lock(&self.shared.redirects).get(&peer.node).cloned();
        let moved = redirect.map(|address| CoreNode { address, ..peer.clone() });
        let peer = moved.as_ref().unwrap_or(peer);
        let mut lines = lock(&self.shared.lines);
        let key = (peer.node, peer.address.clone(), purpose);
        if let Some(line) = lines.get_mut(&key) {
            if line.conversation.has_ended() {
                line.conversation = Line::converse(&line.channel, &line.pauses);
            }
            return Ok(line.conversation.clone());
        }
        // A node that moved has one address at a time.
        lines.retain(|(node, address, _), _| *node != peer.node || *address == peer.address);
        let line = self.dial(peer).map_err(|error| error.to_string())?;
        Ok(lines.entry(key).or_insert(line).conversation.clone())
    }

    fn dial(&self, peer: &CoreNode) -> Result<Line, DialError> {
        let endpoint = Endpoint::from_shared(format!("http://{}", peer.address))?
            .connect_timeout(HANDSHAKE_TIMEOUT)
            .http2_adaptive_window(true)
            .http2_keep_alive_interval(KEEPALIVE)
            .keep_alive_timeout(KEEPALIVE);
        let config = client_config(&self.shared.identity, self.shared.allowed.clone(), peer.node)?;
        let pauses = SharedPauses::default();
        let dialler = Dialler { address: peer.address.clone().into(), tls: config.into(), pauses: pauses.clone() };
        Ok(Line::new(endpoint.connect_with_connector_lazy(dialler), pauses))
    }
}

#[derive(Debug, thiserror::Error)]
enum DialError {
    #[error("invalid address: {0}")]
    Address(#[from] tonic::transport::Error),
    #[error(transparent)]
    Tls(#[from] TlsError),
}

impl Transport for GrpcTransport {
    fn call(
        &self,
        _: RaftId,
        peer: &CoreNode,
        method: Method,
        bytes: Vec<u8>,
        timeout: Duration,
    ) -> BoxFuture<'static, Result<Vec<u8>, TransportError>> {
        let (this, peer) = (self.clone(), peer.clone());
        Box::pin(async move { this.request(&peer, Call::Raft(method), bytes, timeout).await })
    }
}

/// Opens the connection to one node, not more often than its pauses allow.
#[derive(Clone)]
struct Dialler {
    address: Arc<str>,
    tls: TlsConnector,
    pauses: SharedPauses,
}

type SharedPauses = Arc<Mutex<Pauses>>;

/// Between dials, until the other side takes calls: it judges the caller's key only after the connection was made here.
#[derive(Default)]
struct Pauses {
    dials: u32,
    last: Option<Instant>,
}

impl Pauses {
    /// `Err`: so long not yet.
    fn dial(&mut self, now: Instant) -> Result<(), Duration> {
        let since = self.last.map_or(Duration::MAX, |last| now.saturating_duration_since(last));
        let pause = REDIAL_MIN.saturating_mul((1 << self.dials.min(10)) >> 1).min(REDIAL_MAX);
        if since < pause {
            return Err(pause - since);
        }
        *self = Self { dials: self.dials.saturating_add(1), last: Some(now) };
        Ok(())
    }
}

impl Dialler {
    async fn dial(self) -> io::Result<TokioIo<TlsStream<TcpStream>>> {
        let dialled = lock(&self.pauses).dial(Instant::now());
        dialled.map_err(|left| {
            io::Error::other(format!("{} did not respond or closed the connection; retrying in {left:?}", self.address))
        })?;
        let stream = TcpStream::connect(&*self.address).await?;
        stream.set_nodelay(true)?;
        // The name says nothing: the key does.
        let name = ServerName::IpAddress(IpAddr::V4(Ipv4Addr::from([127, 0, 0, 1])));
        Ok(TokioIo::new(self.tls.connect(name, stream).await?))
    }
}

impl tower::Service<Uri> for Dialler {
    type Response = TokioIo<TlsStream<TcpStream>>;
    type Error = io::Error;
    type Future = Pin<Box<dyn Future<Output = io::Result<Self::Response>> + Send>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, _: Uri) -> Self::Future {
        Box::pin(self.clone().dial())
    }
}
