//! Reads stored objects selectively, and in another transfer syntax.

use std::io::{self, Read, Seek, SeekFrom};
use std::sync::Arc;

use tessera_dicom::identifiers::Uid;
use tessera_dicom::source::{Source, in_file};
use tessera_dicom::syntax::TransferSyntax;
use tessera_dicom::transcode::{Target, TranscodeError, Transcoded};
use tessera_site::catalogue::ObjectRecord;
use tessera_storage::pixels::{ObjectHash, PixelStore};

use crate::Archive;

/// The unit in which the store decrypts. Most objects' attributes fit into one.
const SEGMENT_BYTES: u64 = 64 << 10;
const READ_AHEAD_BYTES_MAX: u64 = 1 << 20;

/// Decrypts one segment after a seek, and more the longer the reading goes on. Pixels that are skipped cost nothing.
pub struct SparseReader {
    store: Arc<PixelStore>,
    hash: ObjectHash,
    size: u64,
    position: u64,
    buffer: Vec<u8>,
    buffer_at: u64,
}

impl Archive {
    pub fn sparse_reader(&self, record: &ObjectRecord) -> SparseReader {
        let (store, hash) = (self.pixels.clone(), ObjectHash::blake3(record.hash));
        SparseReader { store, hash, size: record.size, position: 0, buffer: Vec::new(), buffer_at: 0 }
    }

    /// The object's data set, for walking.
    pub fn source(&self, record: &ObjectRecord, syntax: &Uid) -> Box<dyn Source> {
        in_file(self.sparse_reader(record), record.size, &TransferSyntax::of(syntax))
    }

    /// The object's data set in another transfer syntax. Decodes the first frame, so most failures come here. Blocks.
    pub fn transcoded(&self, record: &ObjectRecord, target: Target) -> Result<Transcoded<'static>, TranscodeError> {
        let syntax = Uid::parse(&record.receipt.transfer_syntax);
        let syntax = syntax.map_err(|error| TranscodeError::Read(io::Error::other(error.to_string())))?;
        Transcoded::open(&|| Ok(self.source(record, &syntax)), &syntax, target)
    }
}

impl Read for SparseReader {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.position >= self.size {
            return Ok(0);
        }
        let buffered = self.buffer_at..self.buffer_at + self.buffer.len() as u64;
        if !buffered.contains(&self.position) {
            let ahead = if self.position == buffered.end { 4 * self.buffer.len() as u64 } else { 0 };
            let start = self.position / SEGMENT_BYTES * SEGMENT_BYTES;
            let bytes = ahead.clamp(SEGMENT_BYTES, READ_AHEAD_BYTES_MAX).min(self.size - start);
            self.buffer = self.store.read_range(&self.hash, start, bytes).map_err(io::Error::other)?;
            self.buffer_at = start;
        }
        let count = (&self.buffer[(self.position - self.buffer_at) as usize..]).read(out)?;
        self.position += count as u64;
        Ok(count)
    }
}

impl Seek for SparseReader {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let target = match to {
            SeekFrom::Start(offset) => Some(offset),
            SeekFrom::End(offset) => self.size.checked_add_signed(offset),
            SeekFrom::Current(offset) => self.position.checked_add_signed(offset),
        };
        self.position = target.ok_or(io::ErrorKind::InvalidInput)?;
        Ok(self.position)
    }
}
