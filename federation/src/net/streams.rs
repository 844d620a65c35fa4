//! Streams between members: opening, and an accept loop that never waits.
//!
//! libp2p-stream drops an inbound stream when the loop that accepts them lags, which the opener sees only as a
//! stream that ends. So whoever accepts greets with one byte, and whoever opens tries again until it is greeted.
//! Retrievals run over them, and what a [relay](super::relay) is asked.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::{AsyncReadExt, AsyncWriteExt, StreamExt};
use libp2p::{PeerId, StreamProtocol};
use libp2p_stream::{Control, IncomingStreams, OpenStreamError};
use tessera_consensus::NodeId;
use tokio::sync::mpsc;
use tokio::time::timeout;

use super::directory::Directory;
use super::handle::{NetError, NetEvent};

/// The protocol's name on the wire.
pub const PROTOCOL: StreamProtocol = StreamProtocol::new("/tessera/retrieve/1");
/// The same with [extension messages](crate::retrieve::wire::v2).
pub const EXTENDED_PROTOCOL: StreamProtocol = StreamProtocol::new("/tessera/retrieve/2");
/// What the accepting side says first.
const GREETING: u8 = 1;
/// How long opening, and then the greeting, may take.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a stream that was not greeted is opened again, and the pause before, times the attempt.
const ATTEMPTS_MAX: u32 = 8;
const PAUSE: Duration = Duration::from_millis(20);

/// A stream to or from a member, by whichever connection there is.
pub struct PeerStream {
    node: NodeId,
    stream: libp2p::Stream,
    pub(super) has_extensions: bool,
}

impl PeerStream {
    /// The member at the other end, as its transport key proved.
    pub fn node(&self) -> NodeId {
        self.node
    }

    /// The bytes, for tests and for other protocols than retrieval.
    pub fn into_inner(self) -> libp2p::Stream {
        self.stream
    }
}

/// Hands inbound streams to the node; those that it has no room for are closed.
pub async fn accept(
    mut incoming: IncomingStreams,
    has_extensions: bool,
    directory: Arc<Directory>,
    events: mpsc::WeakSender<NetEvent>,
) {
    while let Some((peer, stream)) = incoming.next().await {
        let Some(events) = events.upgrade() else { break };
        let Some(node) = directory.node(&peer) else { continue };
        let Ok(room) = events.try_reserve_owned() else {
            tracing::debug!(?node, "stream limit reached");
            continue;
        };
        tokio::spawn(async move {
            match greet(stream).await {
                Ok(stream) => drop(room.send(NetEvent::Stream(PeerStream { node, stream, has_extensions }))),
                Err(error) => tracing::debug!(?node, %error, "stream failed before the handshake"),
            }
        });
    }
}

/// Says that a stream was taken.
pub async fn greet(mut stream: libp2p::Stream) -> io::Result<libp2p::Stream> {
    let greeting = async {
        stream.write_all(&[GREETING]).await?;
        stream.flush().await
    };
    timeout(STEP_TIMEOUT, greeting).await??;
    Ok(stream)
}

/// Opens a retrieval stream and waits until the other side has taken it.
pub async fn open(control: Control, node: NodeId, peer: PeerId) -> Result<PeerStream, NetError> {
    Ok(PeerStream { node, stream: open_for(control, peer, PROTOCOL).await?, has_extensions: false })
}

/// The same with extensions, if the other side knows them.
pub async fn open_extended(control: Control, node: NodeId, peer: PeerId) -> Result<PeerStream, NetError> {
    match open_for(control.clone(), peer, EXTENDED_PROTOCOL).await {
        Ok(stream) => Ok(PeerStream { node, stream, has_extensions: true }),
        Err(NetError::Unknown(_)) => open(control, node, peer).await,
        Err(error) => Err(error),
    }
}

/// The same for any protocol whose streams are [greeted](greet).
pub async fn open_for(
    mut control: Control,
    peer: PeerId,
    protocol: StreamProtocol,
) -> Result<libp2p::Stream, NetError> {
    let mut why = String::new();
    for attempt in 1..=ATTEMPTS_MAX {
        match timeout(STEP_TIMEOUT, open_once(&mut control, peer, protocol.clone())).await {
            Ok(Ok(stream)) => return Ok(stream),
            Ok(Err(error @ OpenStreamError::UnsupportedProtocol(_))) => {
                return Err(NetError::Unknown(error.to_string()));
            }
            Ok(Err(error)) => why = error.to_string(),
            Err(_) => return Err(NetError::Silent(STEP_TIMEOUT.as_secs())),
        }
        tokio::time::sleep(PAUSE * attempt).await;
    }
    Err(NetError::Stream(why))
}

async fn open_once(
    control: &mut Control,
    peer: PeerId,
    protocol: StreamProtocol,
) -> Result<libp2p::Stream, OpenStreamError> {
    let mut stream = control.open_stream(peer, protocol).await?;
    let mut greeting = [0];
    stream.read_exact(&mut greeting).await?;
    if greeting != [GREETING] {
        let why = "unknown handshake; one of the nodes needs an upgrade";
        return Err(io::Error::new(io::ErrorKind::InvalidData, why).into());
    }
    Ok(stream)
}
