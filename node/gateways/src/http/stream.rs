//! Bodies that a blocking thread writes while the client reads: constant memory whatever is sent, because the queue
//! between the two is short and the writer waits.
//!
//! A failure in the middle breaks the connection: without length or closing boundary the client sees that the
//! answer is not whole. The number of transfers is bounded; who comes later waits a little, then hears so. A client
//! that takes nothing for [`CLIENT_WAIT`] loses its place, so that no number of idle connections can hold them all.

use std::io::{self, Read};
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use bytes::Bytes;
use futures::future::ready;
use futures::stream::{self, Stream, StreamExt};
use tessera_archive::access::CopyUnavailable;
use tessera_base::internal::spawn_blocking;
use tessera_dicom::frames::FrameReadError;
use tessera_dicom::pixels::PixelError;
use tessera_dicom::source::SourceError;
use tokio::runtime::Handle;
use tokio::sync::mpsc::error::{SendTimeoutError, TrySendError};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};
use tokio_stream::wrappers::ReceiverStream;

use super::error::HttpError;

/// Transfers at one time; each holds a blocking thread and three to six chunks.
const STREAMS_MAX: usize = 96;
/// Bytes of a chunk; the pixel store reads as much at once.
pub(super) const CHUNK_BYTES: usize = 1 << 20;
/// Bytes that are queued as one. A client must take as much within [`CLIENT_WAIT`]: some 35 kbit/s.
const PIECE_BYTES: usize = 256 << 10;
/// A rest up to this size goes with the last piece: an image is a round number of bytes and a short header.
const REST_BYTES_MAX: usize = PIECE_BYTES / 16;
/// Pieces between writer and client: two chunks.
const QUEUE_PIECES: usize = 2 * CHUNK_BYTES / PIECE_BYTES;
/// How long a request waits for its turn.
const TURN_WAIT: Duration = Duration::from_secs(20);
/// How long a client may take nothing of what waits for it.
const CLIENT_WAIT: Duration = Duration::from_secs(60);

pub struct Streams {
    places: Arc<Semaphore>,
    client_wait: Duration,
}

impl Default for Streams {
    fn default() -> Self {
        Self::new(STREAMS_MAX, CLIENT_WAIT)
    }
}

/// Why a writer ends early.
#[derive(Debug, thiserror::Error)]
pub enum StreamError {
    #[error("the client disconnected")]
    Gone,
    #[error("the client read too slowly for {} s", .0.as_secs())]
    Idle(Duration),
    #[error("access to the working copy ended during the transfer: {0}")]
    Closed(CopyUnavailable),
    #[error(transparent)]
    Failed(#[from] HttpError),
}

impl StreamError {
    /// The answer, if nothing has been sent yet.
    pub(super) fn into_status(self) -> HttpError {
        match self {
            Self::Failed(error) => error,
            Self::Closed(_) => HttpError::Refused(self.to_string()),
            Self::Gone | Self::Idle(_) => HttpError::ClientLeft,
        }
    }
}

impl From<SourceError> for StreamError {
    fn from(error: SourceError) -> Self {
        Self::Failed(PixelError::from(error).into())
    }
}

impl From<FrameReadError> for StreamError {
    fn from(error: FrameReadError) -> Self {
        Self::Failed(PixelError::from(error).into())
    }
}

impl From<io::Error> for StreamError {
    fn from(error: io::Error) -> Self {
        error.downcast().unwrap_or_else(|error| Self::Failed(error.into()))
    }
}

/// Bytes with the short head that precedes them, if any. The connection sends both in one write.
type Piece = [Bytes; 2];

/// Where a writer puts its bytes.
pub struct Sink {
    judge: Box<dyn FnMut() -> Result<(), StreamError> + Send>,
    pieces: mpsc::Sender<Piece>,
    client_wait: Duration,
}

impl Sink {
    pub fn send(&mut self, bytes: impl Into<Bytes>) -> Result<(), StreamError> {
        self.send_after(Bytes::new(), bytes.into())
    }

    /// Sends a short `head` and `bytes` as one chunk.
    pub(super) fn send_after(&mut self, mut head: Bytes, mut bytes: Bytes) -> Result<(), StreamError> {
        if head.is_empty() && bytes.is_empty() {
            return Ok(());
        }
        (self.judge)()?;
        while !(head.is_empty() && bytes.is_empty()) {
            let count = if bytes.len() > PIECE_BYTES + REST_BYTES_MAX { PIECE_BYTES } else { bytes.len() };
            match self.pieces.try_send([std::mem::take(&mut head), bytes.split_to(count)]) {
                Ok(()) => {}
                Err(TrySendError::Closed(_)) => return Err(StreamError::Gone),
                Err(TrySendError::Full(piece)) => {
                    self.send_when_there_is_room(piece)?;
                    // While it waited the patient may have taken back what it rests on.
                    (self.judge)()?;
                }
            }
        }
        Ok(())
    }

    fn send_when_there_is_room(&self, piece: Piece) -> Result<(), StreamError> {
        let sending = self.pieces.send_timeout(piece, self.client_wait);
        // Writers run on blocking threads, where waiting so is allowed.
        Handle::current().block_on(sending).map_err(|error| match error {
            SendTimeoutError::Timeout(_) => StreamError::Idle(self.client_wait),
            SendTimeoutError::Closed(_) => StreamError::Gone,
        })
    }

    /// All of a reader, chunk by chunk.
    pub fn copy(&mut self, reader: &mut dyn Read) -> Result<(), StreamError> {
        loop {
            let mut chunk = Vec::with_capacity(CHUNK_BYTES);
            if reader.take(CHUNK_BYTES as u64).read_to_end(&mut chunk)? == 0 {
                return Ok(());
            }
            self.send(chunk)?;
        }
    }
}

impl Streams {
    pub fn new(places: usize, client_wait: Duration) -> Self {
        Self { places: Arc::new(Semaphore::new(places)), client_wait }
    }

    /// A place for one body. To be taken before what goes into the body is read, which may be much.
    pub async fn turn(&self) -> Result<OwnedSemaphorePermit, HttpError> {
        let turn = tokio::time::timeout(TURN_WAIT, self.places.clone().acquire_owned()).await;
        turn.map_err(|_| HttpError::Busy)?.map_err(|closed| HttpError::Internal(closed.to_string()))
    }

    /// A place, if one is free now.
    pub(super) fn free_turn(&self) -> Option<OwnedSemaphorePermit> {
        self.places.clone().try_acquire_owned().ok()
    }

    /// A body that `write` writes on a blocking thread; `judge` says before each chunk whether it may still go out.
    /// Returns when the first piece is ready, so that a failure before it still becomes a status.
    pub async fn body(
        &self,
        turn: OwnedSemaphorePermit,
        judge: impl FnMut() -> Result<(), StreamError> + Send + 'static,
        write: impl FnOnce(&mut Sink) -> Result<(), StreamError> + Send + 'static,
    ) -> Result<Body, HttpError> {
        let (pieces, mut receiver) = mpsc::channel(QUEUE_PIECES);
        let mut sink = Sink { judge: Box::new(judge), pieces, client_wait: self.client_wait };
        let writing = spawn_blocking(move || {
            let _turn = turn;
            write(&mut sink).inspect_err(|error| match error {
                StreamError::Gone => {}
                StreamError::Failed(HttpError::Internal(cause)) => tracing::warn!(cause, "transfer aborted"),
                error => tracing::warn!(%error, "transfer aborted"),
            })
        });
        // The end is told apart from the pieces: their queue may be full, and the writer waits no longer.
        let ending = async { writing.await.unwrap_or_else(|panic| Err(HttpError::Internal(panic.to_string()).into())) };
        let Some(first) = receiver.recv().await else {
            return ending.await.map(|()| Body::empty()).map_err(StreamError::into_status);
        };
        let failure = stream::once(ending).filter_map(|ending| ready(ending.err().map(|it| Err(io::Error::other(it)))));
        let pieces = stream::once(ready(first)).chain(ReceiverStream::new(receiver));
        Ok(Body::from_stream(pieces.flat_map(parts).chain(failure)))
    }
}

/// The parts of a body that are in memory.
pub(super) fn parts(parts: impl IntoIterator<Item = Bytes>) -> impl Stream<Item = io::Result<Bytes>> {
    stream::iter(parts.into_iter().filter(|part| !part.is_empty()).map(Ok))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DEADLINE: Duration = Duration::from_secs(30);
    const LITTLE: Duration = Duration::from_millis(20);
    const LONG_CHUNK_BYTES: usize = 4 * QUEUE_PIECES * PIECE_BYTES;

    #[tokio::test]
    async fn a_client_that_takes_nothing_loses_its_place() {
        let streams = Streams::new(1, LITTLE);
        let endless = |sink: &mut Sink| loop {
            sink.send(vec![0; 16])?;
        };
        let body = streams.body(streams.turn().await.expect("a place"), || Ok(()), endless).await.expect("a body");
        let place = tokio::time::timeout(DEADLINE, streams.turn()).await.expect("in time");
        drop(place.expect("the place is free again"));
        // And the client, should it come back, sees that the answer is not whole.
        let rest = axum::body::to_bytes(body, 1 << 20).await;
        assert!(rest.is_err(), "{rest:?}");
    }

    #[tokio::test]
    async fn a_chunk_longer_than_the_queue_reaches_a_client_whole() {
        let streams = Streams::new(1, DEADLINE);
        let turn = streams.turn().await.expect("a place");
        let body = streams.body(turn, || Ok(()), |sink| sink.send(vec![7; LONG_CHUNK_BYTES])).await.expect("a body");
        let bytes = axum::body::to_bytes(body, LONG_CHUNK_BYTES).await.expect("all");
        assert_eq!(bytes.len(), LONG_CHUNK_BYTES);
    }

    #[tokio::test]
    async fn a_client_that_stops_within_a_chunk_loses_its_place() {
        let streams = Streams::new(1, LITTLE);
        let turn = streams.turn().await.expect("a place");
        let body = streams.body(turn, || Ok(()), |sink| sink.send(vec![7; LONG_CHUNK_BYTES])).await.expect("a body");
        let mut pieces = body.into_data_stream();
        let first = pieces.next().await.expect("a piece").expect("its bytes");
        assert_eq!(first.len(), PIECE_BYTES);
        drop(streams.turn().await.expect("the place is free again"));
        let rest = axum::body::to_bytes(Body::from_stream(pieces), LONG_CHUNK_BYTES).await;
        assert!(rest.is_err(), "the answer looks whole");
    }

    #[tokio::test]
    async fn a_client_that_reads_gets_everything() {
        let streams = Streams::new(1, DEADLINE);
        let turn = streams.turn().await.expect("a place");
        let body = streams.body(turn, || Ok(()), |sink| (0..100u8).try_for_each(|number| sink.send(vec![number; 10])));
        let bytes = axum::body::to_bytes(body.await.expect("a body"), 1 << 20).await.expect("all");
        assert_eq!((bytes.len(), bytes[999]), (1000, 99));
    }
}
