//! Retrieval frames on an asynchronous byte stream. Memory for a body is taken as its bytes arrive.
//! Each frame's length is checked against its kind's bound before anything is allocated; what does not parse ends the
//! stream and never the node. Not here: what frames mean, which is [`crate::retrieve`]'s.

use std::io;
use std::sync::Arc;

use futures::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::wire::{decode, encode};
use tokio::time::Instant;

use super::bandwidth::{BandwidthLimit, Meter, PIECE_BYTES};
use crate::retrieve::CONTROL_BYTES_MAX;
use crate::retrieve::frame::{DATA_PREFIX_BYTES, Frame, FrameError, HEADER_BYTES, Header, Message};
use crate::retrieve::groups::GROUP_BYTES;
use crate::retrieve::wire::v2::KIND_EXTENSION;

/// Why no frame was read.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// The stream ended or broke.
    #[error("the stream ended: {0}")]
    Ended(#[from] io::Error),
    #[error(transparent)]
    Garbage(#[from] FrameError),
}

/// A frame of version 1, or an extension message of version 2.
pub enum Packet<M, X> {
    Frame(Frame<M>),
    Extension(X),
}

/// How one stream is read and written.
#[derive(Clone, Default)]
pub struct Framing {
    pub has_extensions: bool,
    pub read_limit: Option<BandwidthLimit>,
    pub write_limit: Option<BandwidthLimit>,
    pub(super) meter: Arc<Meter>,
}

impl Framing {
    /// Reads one frame.
    pub async fn read<M: Message, X: Serialize + DeserializeOwned>(
        &self,
        io: &mut (impl AsyncRead + Unpin),
    ) -> Result<Packet<M, X>, ReadError> {
        let mut head = [0; HEADER_BYTES];
        io.read_exact(&mut head).await?;
        if let [KIND_EXTENSION, length @ ..] = head
            && self.has_extensions
        {
            let (got, limit) = (u32::from_be_bytes(length) as usize, CONTROL_BYTES_MAX);
            if got > limit {
                return Err(FrameError::TooLong { got, limit }.into());
            }
            let body = self.read_body(io, got).await?;
            return Ok(Packet::Extension(decode("extension message", &body, limit).map_err(FrameError::from)?));
        }
        let header = Header::parse(head)?;
        let mut prefix = [0; DATA_PREFIX_BYTES];
        io.read_exact(&mut prefix[..header.prefix_bytes()]).await?;
        let body = self.read_body(io, header.body_bytes()).await?;
        Ok(Packet::Frame(Frame::from_parts(header, prefix, body)?))
    }

    async fn read_body(&self, io: &mut (impl AsyncRead + Unpin), length: usize) -> io::Result<Vec<u8>> {
        let (mut body, mut since) = (Vec::with_capacity(length.min(GROUP_BYTES)), Instant::now());
        while body.len() < length {
            let have = body.len();
            let piece = (length - have).min(PIECE_BYTES);
            if let Some(limit) = &self.read_limit {
                limit.take(piece).await;
            }
            body.resize(have + piece, 0);
            io.read_exact(&mut body[have..]).await?;
            let now = Instant::now();
            self.meter.add(piece, now - since);
            since = now;
        }
        Ok(body)
    }

    /// Writes one frame; flushing is the caller's matter.
    pub async fn write<M: Message, X: Serialize>(
        &self,
        io: &mut (impl AsyncWrite + Unpin),
        packet: Packet<M, X>,
    ) -> io::Result<()> {
        let (head, body) = match packet {
            Packet::Frame(frame) => frame.to_parts(),
            Packet::Extension(message) => {
                let body = encode(&message);
                ([&[KIND_EXTENSION][..], &(body.len() as u32).to_be_bytes()].concat(), body)
            }
        };
        for part in [head, body] {
            let Some(limit) = &self.write_limit else {
                io.write_all(&part).await?;
                continue;
            };
            for piece in part.chunks(PIECE_BYTES) {
                limit.take(piece.len()).await;
                io.write_all(piece).await?;
            }
        }
        Ok(())
    }
}
