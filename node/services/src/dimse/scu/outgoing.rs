//! An object to send, read on a blocking thread in chunks of bounded size.

use std::io::{self, Write};
use std::sync::Arc;

use bytes::Bytes;
use tessera_base::internal::spawn_blocking;
use tessera_dicom::pixels::Demand;
use tokio::sync::mpsc;

/// A CT or MR image fits into one. A reader holds at most three: one being filled, one queued and one being sent.
const CHUNK_BYTES: usize = 1 << 20;

pub trait Outgoing: Send + Sync + 'static {
    fn sop_class(&self) -> &str;
    fn sop_instance(&self) -> &str;
    /// The stored transfer syntax, then those that the object can be converted to.
    fn syntaxes(&self) -> Vec<&str>;
    /// Writes the data set in one of [`Self::syntaxes`]. Blocks.
    fn write(&self, syntax: &str, out: &mut dyn Write) -> io::Result<()>;
    /// What [`Self::write`] writes, if that has at most `bytes_max` bytes and can be had without a copy. Blocks.
    fn read_whole(&self, _syntax: &str, _bytes_max: usize) -> Option<io::Result<Vec<u8>>> {
        None
    }
    /// Fails once the object must not be sent any more.
    fn check(&self) -> io::Result<()>;
    /// The same object, which writes JPEG-LS Lossless. `None` if it cannot be converted.
    fn encoder(&self, _demand: Demand) -> Option<Arc<dyn Outgoing>> {
        None
    }
}

/// Bytes, and whether they end the object.
type Chunk = io::Result<(Bytes, bool)>;

/// Dropping it stops the reader.
pub struct Chunks {
    object: Arc<dyn Outgoing>,
    receiver: mpsc::Receiver<Chunk>,
    first: Option<Chunk>,
}

/// Starts reading an object at once.
pub fn chunks(object: Arc<dyn Outgoing>, syntax: String) -> Chunks {
    let ((sender, receiver), read) = (mpsc::channel(1), object.clone());
    spawn_blocking(move || {
        let last = read.read_whole(&syntax, CHUNK_BYTES).unwrap_or_else(|| {
            let mut writer = ChunkWriter { buffer: Vec::with_capacity(CHUNK_BYTES), sender: sender.clone() };
            read.write(&syntax, &mut writer).map(|()| writer.buffer)
        });
        // Nobody waits for it if the transfer has ended.
        let _ = sender.blocking_send(last.map(|bytes| (Bytes::from(bytes), true)));
    });
    Chunks { object, receiver, first: None }
}

impl Chunks {
    /// Waits for the first chunk, and returns whether it could be read.
    pub(super) async fn begins(&mut self) -> bool {
        self.first = self.receiver.recv().await;
        matches!(self.first, Some(Ok(_)))
    }

    /// The next chunk and whether it is the last. Access is checked after the wait, so just before the chunk is sent.
    pub async fn next(&mut self) -> Chunk {
        let chunk = if self.first.is_some() { self.first.take() } else { self.receiver.recv().await };
        self.object.check()?;
        chunk.unwrap_or_else(|| Err(io::Error::other("the object's reader failed; see the node's log")))
    }
}

struct ChunkWriter {
    buffer: Vec<u8>,
    sender: mpsc::Sender<Chunk>,
}

impl Write for ChunkWriter {
    /// A full chunk is passed on only when more follows, so the last one is never empty.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if self.buffer.len() == CHUNK_BYTES && !bytes.is_empty() {
            let full = std::mem::replace(&mut self.buffer, Vec::with_capacity(CHUNK_BYTES));
            self.sender.blocking_send(Ok((full.into(), false))).map_err(|_| io::ErrorKind::BrokenPipe)?;
        }
        let taken = bytes.len().min(CHUNK_BYTES - self.buffer.len());
        self.buffer.extend_from_slice(&bytes[..taken]);
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
