//! The listening side: handshakes, the caller's name, and dispatch to Raft and to `node`'s handlers.
//!
//! Bounds: [`HANDSHAKES_MAX`] handshakes at once, each at most [`HANDSHAKE_TIMEOUT`]; [`CONNECTIONS_MAX`]
//! connections; [`CALLS_MAX`] calls at once on one. Beyond that callers wait or are cut off, the node goes on.

use std::convert::Infallible;
use std::fmt::Display;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures::StreamExt;
use futures::stream::BoxStream;
use hyper::server::conn::http2;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use hyper_util::service::TowerToHyperService;
use openraft::base::BoxFuture;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_util::task::AbortOnDropHandle;
use tonic::{Request, Response, Status, Streaming};

use super::proto::answer::Outcome;
use super::proto::core_server::{Core as CoreRpc, CoreServer};
use super::tls::{Allowed, Identity, Peer, TlsError, certificate_key, server_config};
use super::{Call, ENCODING_VERSION, GrpcCore, MESSAGE_BYTES_MAX, proto};
use crate::keys::PublicKey;
use crate::places::{Place, Places};
use crate::raft::cluster::{Core, submissions_from_bytes};
use crate::raft::inbound::InboundError;
use crate::raft::intake::SubmitResult;
use crate::raft::network::Method;
use crate::raft::types::RaftId;
use crate::raft::wire;
use crate::wire::v1::Submission;

/// Handshakes at once.
pub const HANDSHAKES_MAX: usize = 256;
/// Of them, from one address: several core nodes may be behind one.
const HANDSHAKES_OF_ADDRESS_MAX: usize = 32;
/// One handshake.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// Connections at once.
pub const CONNECTIONS_MAX: usize = 1024;
/// Of them, of one node, which needs four: a faulty one must not keep the others out.
const CONNECTIONS_OF_NODE_MAX: usize = 16;
/// Calls at once on one connection. Well below a hundred: h2 ends one on which more small frames lie unread.
pub const CALLS_MAX: usize = 64;
/// One call, forwarded submissions included, however long its caller would wait.
pub const CALL_TIMEOUT: Duration = Duration::from_secs(60);
/// A call is worked on for so much longer than its caller waits, so that one clock decides.
const GRACE: Duration = Duration::from_secs(1);
/// A silent connection is asked for a sign of life after this long, and closed after as long again.
pub const KEEPALIVE: Duration = Duration::from_secs(10);
/// Pause after the system refused a connection (no descriptors left), so that the loop does not spin.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// What strangers do is logged at most once in this long, with how many came meanwhile: a scanner must not fill the disk.
const STRANGERS_SAID_EVERY: Duration = Duration::from_secs(10);

/// Why a handler did not answer, as the caller is told.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ServiceError {
    /// The caller's bytes or their meaning.
    #[error("invalid request: {0}")]
    Invalid(String),
    /// The caller may not have it.
    #[error("permission denied: {0}")]
    Denied(String),
    /// Too much at once, or over a budget.
    #[error("resource exhausted: {0}")]
    Exhausted(String),
    /// Not now.
    #[error("unavailable: {0}")]
    Unavailable(String),
}

impl From<InboundError> for ServiceError {
    fn from(error: InboundError) -> Self {
        let words = error.to_string();
        match error {
            InboundError::Decode(_) | InboundError::TermJump { .. } | InboundError::OtherMethod => Self::Invalid(words),
            InboundError::NotTheSender { .. } | InboundError::Snapshot(_) => Self::Denied(words),
            InboundError::Waits | InboundError::Busy(_) | InboundError::Stopped(_) => Self::Unavailable(words),
        }
    }
}

/// Raft's part of a core node: what [`Core`] answers.
#[tonic::async_trait]
pub trait RaftService: Send + Sync + 'static {
    async fn serve(&self, sender: RaftId, method: Method, body: Vec<u8>) -> Result<Vec<u8>, InboundError>;
}

#[tonic::async_trait]
impl RaftService for GrpcCore {
    #[inline(never)]
    async fn serve(&self, sender: RaftId, method: Method, body: Vec<u8>) -> Result<Vec<u8>, InboundError> {
        Core::serve(self, sender, method, &body).await
    }
}

/// What `node` answers. `peer` holds the key of the connection; bodies are opaque here.
#[tonic::async_trait]
pub trait CoreService: Send + Sync + 'static {
    /// Commands of a node that is not of the core; one answer for each, in order.
    async fn submit(&self, peer: Peer, submissions: Vec<Submission>) -> Vec<SubmitResult>;
    async fn cosign(&self, peer: Peer, checkpoint: Vec<u8>) -> Result<Vec<u8>, ServiceError>;
    async fn announce_checkpoint(&self, peer: Peer, checkpoint: Vec<u8>) -> Result<(), ServiceError>;
    async fn status(&self, peer: Peer) -> Result<Vec<u8>, ServiceError>;
    async fn blind_evaluate(&self, peer: Peer, request: Vec<u8>) -> Result<Vec<u8>, ServiceError>;
}

/// The server's parts, for [`serve`].
pub struct Services {
    pub allowed: Allowed,
    pub raft: Arc<dyn RaftService>,
    pub core: Arc<dyn CoreService>,
}

/// Serves on `listener`. It ends when it is dropped, and with it all connections and what is done for their callers.
/// Boxed for the reason that [`super::start`] is.
#[inline(never)]
pub fn serve(
    listener: TcpListener,
    identity: &Identity,
    services: Services,
) -> BoxFuture<'_, Result<Infallible, TlsError>> {
    Box::pin(accept(listener, identity, services))
}

async fn accept(listener: TcpListener, identity: &Identity, services: Services) -> Result<Infallible, TlsError> {
    let acceptor = TlsAcceptor::from(server_config(identity, services.allowed.clone())?);
    let handshakes = Arc::new(Semaphore::new(HANDSHAKES_MAX));
    let open = Arc::new(Semaphore::new(CONNECTIONS_MAX));
    let of_addresses = Places::new(HANDSHAKES_MAX, HANDSHAKES_OF_ADDRESS_MAX);
    let of_nodes = Places::new(CONNECTIONS_MAX, CONNECTIONS_OF_NODE_MAX);
    let (strangers, services) = (Arc::new(Strangers::default()), Arc::new(services));
    let mut connections = JoinSet::new();
    loop {
        let handshake = handshakes.clone().acquire_owned().await;
        let place = open.clone().acquire_owned().await;
        while connections.try_join_next().is_some() {}
        let (stream, address) = match listener.accept().await {
            Ok(accepted) => accepted,
            Err(error) => {
                tracing::warn!(%error, "cannot accept a connection");
                tokio::time::sleep(ACCEPT_PAUSE).await;
                continue;
            }
        };
        // Nobody takes all places, and lets the others wait.
        let of_address = match of_addresses.take(address.ip()) {
            Ok(of_address) => of_address,
            Err(why) => {
                strangers.refused(address, &why);
                continue;
            }
        };
        let (acceptor, strangers, services) = (acceptor.clone(), strangers.clone(), services.clone());
        let of_nodes = of_nodes.clone();
        connections.spawn(async move {
            let connected = tokio::time::timeout(HANDSHAKE_TIMEOUT, shake_hands(acceptor, stream, &of_nodes)).await;
            drop((handshake, of_address));
            match connected {
                Ok(Ok((stream, key, _of_node))) => converse(stream, Handlers { key, services }).await,
                Ok(Err(error)) => strangers.refused(address, &error),
                Err(_) => strangers.refused(address, &"the handshake timed out"),
            }
            drop(place);
        });
    }
}

/// Proves the caller's key, which must be a pinned one.
async fn shake_hands(
    acceptor: TlsAcceptor,
    stream: TcpStream,
    of_nodes: &Arc<Places<PublicKey>>,
) -> io::Result<(TlsStream<TcpStream>, PublicKey, Place<PublicKey>)> {
    stream.set_nodelay(true)?;
    let stream = acceptor.accept(stream).await?;
    let certificates = stream.get_ref().1.peer_certificates().unwrap_or_default();
    let certificate = certificates.first().ok_or_else(|| io::Error::other("no certificate"))?;
    let key = certificate_key(certificate).map_err(io::Error::other)?;
    let of_node = of_nodes.take_for(key).map_err(io::Error::other)?;
    Ok((stream, key, of_node))
}

/// Until the caller ends the connection, or is silent.
async fn converse(stream: TlsStream<TcpStream>, handlers: Handlers) {
    let service = CoreServer::new(handlers)
        .max_decoding_message_size(MESSAGE_BYTES_MAX)
        .max_encoding_message_size(MESSAGE_BYTES_MAX);
    let served = http2::Builder::new(TokioExecutor::new())
        .timer(TokioTimer::new())
        // Of calls there may be `CALLS_MAX` on it.
        .max_concurrent_streams(1)
        .adaptive_window(true)
        .keep_alive_interval(KEEPALIVE)
        .keep_alive_timeout(KEEPALIVE)
        .serve_connection(TokioIo::new(stream), TowerToHyperService::new(service))
        .await;
    if let Err(error) = served {
        tracing::debug!(%error, "core network connection closed");
    }
}

/// Who was refused, for the log.
#[derive(Default)]
struct Strangers(Mutex<Unsaid>);

#[derive(Default)]
struct Unsaid {
    last: Option<Instant>,
    refused: u64,
}

impl Strangers {
    fn refused(&self, address: SocketAddr, why: &dyn Display) {
        let mut unsaid = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        unsaid.refused += 1;
        if unsaid.last.is_none_or(|last| last.elapsed() >= STRANGERS_SAID_EVERY) {
            tracing::warn!(
                %address, %why, refused = unsaid.refused,
                "refused an unauthenticated connection to the core network"
            );
            *unsaid = Unsaid { last: Some(Instant::now()), refused: 0 };
        }
    }
}

/// What is asked on one connection, by the holder of `key`.
struct Handlers {
    key: PublicKey,
    services: Arc<Services>,
}

#[tonic::async_trait]
impl CoreRpc for Handlers {
    type ConverseStream = BoxStream<'static, Result<proto::Answer, Status>>;

    async fn converse(
        &self,
        request: Request<Streaming<proto::Call>>,
    ) -> Result<Response<Self::ConverseStream>, Status> {
        let (key, services) = (self.key, self.services.clone());
        let answers = request.into_inner().map(move |call| {
            let services = services.clone();
            async move { Ok(services.answer(key, call?).await) }
        });
        Ok(Response::new(answers.buffer_unordered(CALLS_MAX).boxed()))
    }
}

impl Services {
    async fn answer(self: Arc<Self>, key: PublicKey, call: proto::Call) -> proto::Answer {
        let number = call.number;
        let says_itself = matches!(Call::of(call.method()), Some(Call::Raft(method)) if method != Method::Submit);
        let patience = Duration::from_millis(call.patience_ms.into()).min(CALL_TIMEOUT) + GRACE;
        let (allowed, only_waits) = (self.allowed.clone(), Call::of(call.method()) == Some(Call::Raft(Method::Submit)));
        let served = async move { tokio::time::timeout(patience, self.serve(&key, call)).await };
        // On a task of its own neither another call that takes long nor a caller that reads no answers holds it up. Commands are
        // worked on by the proposer's, and their answers leave together; of who reads none, [`CALLS_MAX`] lie here.
        let served = if only_waits { Ok(served.await) } else { AbortOnDropHandle::new(tokio::spawn(served)).await };
        let served = match served {
            Ok(Ok(served)) => served,
            Ok(Err(_)) => Err(ServiceError::Unavailable("the request timed out".into())),
            Err(_) => Err(ServiceError::Unavailable("the request handler failed".into())),
        };
        let outcome = served.map_or_else(
            |error| {
                // Raft's part has said so.
                if matches!(error, ServiceError::Invalid(_)) && !says_itself {
                    tracing::warn!(
                        peer = ?allowed.get(&key).map(|peer| peer.node), why = %error,
                        "refused a request from a core node"
                    );
                }
                let passes = matches!(error, ServiceError::Unavailable(_));
                Outcome::Refusal(proto::Refusal { reason: error.to_string(), passes })
            },
            Outcome::Body,
        );
        proto::Answer { number, outcome: Some(outcome) }
    }

    /// Who calls, by the set as it is now, and what.
    async fn serve(&self, key: &PublicKey, call: proto::Call) -> Result<Vec<u8>, ServiceError> {
        let peer =
            self.allowed.get(key).ok_or_else(|| ServiceError::Denied("this key is no longer admitted".into()))?;
        if call.version != ENCODING_VERSION {
            let why = format!("encoding {} is not known to this node; upgrade it", call.version);
            return Err(ServiceError::Invalid(why));
        }
        let method =
            Call::of(call.method()).ok_or_else(|| ServiceError::Invalid("the request needs a newer version".into()))?;
        match (method, peer.seat, call.body) {
            (Call::Raft(method), Some(sender), body) => Ok(self.raft.serve(sender, method, body).await?),
            (Call::Raft(Method::Submit), None, body) => {
                let submissions =
                    submissions_from_bytes(&body).map_err(|error| ServiceError::Invalid(error.to_string()))?;
                Ok(wire::to_bytes(&self.core.submit(peer, submissions).await))
            }
            (Call::Raft(_), None, _) => Err(ServiceError::Denied("only core nodes take part in Raft".into())),
            (Call::Cosign, _, body) => self.core.cosign(peer, body).await,
            (Call::AnnounceCheckpoint, _, body) => self.core.announce_checkpoint(peer, body).await.map(|()| Vec::new()),
            (Call::Status, ..) => self.core.status(peer).await,
            (Call::BlindEvaluate, _, body) => self.core.blind_evaluate(peer, body).await,
        }
    }
}
