//! Site-to-site messages: one request and one reply on a stream, each preceded by its length.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use futures::{AsyncReadExt, AsyncWriteExt, StreamExt};
use libp2p::{PeerId, Stream, StreamProtocol};
use libp2p_stream::Control;
use tessera_consensus::NodeId;
use tessera_consensus::places::Places;
use tokio::time::timeout;

use super::directory::Directory;
use super::handle::NetError;
use super::streams;
use crate::retrieve::wire::v1::RefusalCode;
use crate::wire::Format;
use crate::wire::v2::{SiteReply, SiteRequest};
use crate::wire::v3::{StorageRefusal, StorageReply, StorageRequest};

const EXCHANGES_MAX: usize = 64;
const EXCHANGES_OF_MEMBER_MAX: usize = 8;

/// A request with a stream protocol, and so with limits, of its own.
pub(super) trait Request: Format + Send + Sync + 'static {
    type Reply: Format + Send + Sync;
    const PROTOCOL: StreamProtocol;
    /// For a whole exchange, including the other site's decision.
    const TIMEOUT: Duration;
    const MALFORMED: Self::Reply;

    /// Whether a node may ask this with its previous transport key.
    fn is_open_to_former_key(&self) -> bool {
        false
    }
}

impl Request for SiteRequest {
    type Reply = SiteReply;
    const PROTOCOL: StreamProtocol = StreamProtocol::new("/tessera/message/1");
    const TIMEOUT: Duration = Duration::from_secs(30);
    const MALFORMED: SiteReply = SiteReply::Refused { code: RefusalCode::MALFORMED, reasons: Vec::new() };
}

impl Request for StorageRequest {
    type Reply = StorageReply;
    const PROTOCOL: StreamProtocol = StreamProtocol::new("/tessera/storage/1");
    const TIMEOUT: Duration = Duration::from_secs(90);
    const MALFORMED: StorageReply = StorageReply::Refused(StorageRefusal::Malformed);

    fn is_open_to_former_key(&self) -> bool {
        matches!(self, Self::Get { .. } | Self::List { .. })
    }
}

pub(super) async fn write(stream: &mut Stream, message: &impl Format) -> io::Result<()> {
    let bytes = message.to_bytes();
    let length = u32::try_from(bytes.len()).map_err(io::Error::other)?;
    stream.write_all(&[&length.to_be_bytes()[..], &bytes].concat()).await?;
    stream.flush().await
}

/// A message that cannot be decoded is [`io::ErrorKind::InvalidData`].
pub(super) async fn read<T: Format>(stream: &mut Stream) -> io::Result<T> {
    let mut length = [0; 4];
    stream.read_exact(&mut length).await?;
    let length = u32::from_be_bytes(length) as usize;
    if length > T::BYTES_MAX {
        return Err(io::Error::new(io::ErrorKind::InvalidData, format!("the {} has {length} bytes", T::WHAT)));
    }
    let mut bytes = vec![0; length];
    stream.read_exact(&mut bytes).await?;
    T::from_bytes(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error.to_string()))
}

pub(super) async fn exchange<R: Request>(control: Control, peer: PeerId, request: &R) -> Result<R::Reply, NetError> {
    let exchange = async {
        let mut stream = streams::open_for(control, peer, R::PROTOCOL).await?;
        write(&mut stream, request).await.map_err(|error| NetError::NoReply(error.to_string()))?;
        read(&mut stream).await.map_err(|error| match error.kind() {
            io::ErrorKind::InvalidData => NetError::Garbage(error.to_string()),
            _ => NetError::NoReply(error.to_string()),
        })
    };
    timeout(R::TIMEOUT, exchange).await.unwrap_or_else(|_| Err(NetError::NoReply("timed out".into())))
}

/// Answers requests until the network ends. A stream beyond the limits is closed, and its sender retries.
pub(super) async fn serve<R: Request, A, F>(
    mut control: Control,
    directory: Arc<Directory>,
    answer: A,
) -> Result<(), NetError>
where
    A: Fn(NodeId, R) -> F + Clone + Send + 'static,
    F: Future<Output = R::Reply> + Send,
{
    let mut incoming = control.accept(R::PROTOCOL).map_err(|error| NetError::Stream(error.to_string()))?;
    let places = Places::new(EXCHANGES_MAX, EXCHANGES_OF_MEMBER_MAX);
    while let Some((peer, stream)) = incoming.next().await {
        let former = directory.former(&peer);
        let Some((node, place)) =
            former.or(directory.node(&peer)).and_then(|node| Some((node, places.take_for(node).ok()?)))
        else {
            continue;
        };
        let answer = answer.clone();
        let exchange = async move {
            let (_place, mut stream) = (place, streams::greet(stream).await?);
            let reply = match read::<R>(&mut stream).await {
                Ok(request) if former.is_some() && !request.is_open_to_former_key() => return stream.close().await,
                Ok(request) => answer(node, request).await,
                // It may be a request of a later release.
                Err(error) if error.kind() == io::ErrorKind::InvalidData => R::MALFORMED,
                Err(error) => return Err(error),
            };
            write(&mut stream, &reply).await?;
            stream.close().await
        };
        tokio::spawn(async move {
            if let Err(error) = timeout(R::TIMEOUT, exchange).await.unwrap_or_else(|late| Err(late.into())) {
                tracing::debug!(?node, %error, "a site's request was not answered");
            }
        });
    }
    Ok(())
}
