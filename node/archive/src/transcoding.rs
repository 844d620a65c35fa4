//! Reads stored objects selectively, and in another transfer syntax.

use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use tessera_dicom::identifiers::Uid;
use tessera_dicom::pixels::Demand;
use tessera_dicom::source::{Source, in_file};
use tessera_dicom::syntax::TransferSyntax;
use tessera_dicom::transcode::{Target, TranscodeError, Transcoded};
use tessera_site::catalogue::ObjectRecord;
use tessera_storage::pixels::{GROUP_BYTES, ObjectHash, PixelStore, StoreError};

use crate::Archive;

/// The unit in which the store decrypts. Most objects' attributes fit into one.
const SEGMENT_BYTES: u64 = 64 << 10;

/// Decrypts one segment after a seek, and more the longer the reading goes on. Pixels that are skipped cost nothing.
/// It keeps all that the store had to decode, so reading on never decodes a group again.
pub struct SparseReader {
    store: Arc<PixelStore>,
    hash: ObjectHash,
    size: u64,
    position: u64,
    buffer: Bytes,
    buffer_at: u64,
}

impl Archive {
    pub fn sparse_reader(&self, record: &ObjectRecord) -> SparseReader {
        let (store, hash) = (self.pixels.clone(), ObjectHash::blake3(record.hash));
        SparseReader { store, hash, size: record.size, position: 0, buffer: Bytes::new(), buffer_at: 0 }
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

    /// The same in JPEG-LS Lossless.
    pub fn in_jpeg_ls(&self, record: &ObjectRecord, demand: Demand) -> Result<Transcoded<'static>, TranscodeError> {
        let syntax = Uid::parse(&record.receipt.transfer_syntax);
        let syntax = syntax.map_err(|error| TranscodeError::Read(io::Error::other(error.to_string())))?;
        Transcoded::open_jpeg_ls(&|| Ok(self.source(record, &syntax)), &syntax, demand)
    }
}

impl SparseReader {
    /// The bytes of these ranges, in chunks of at most a group. Stop at the first error.
    pub fn chunks(&mut self, mut ranges: Vec<Range<u64>>) -> impl Iterator<Item = Result<Bytes, StoreError>> {
        std::iter::from_fn(move || {
            let range = ranges.iter_mut().find(|range| range.start < range.end)?;
            Some(self.first_of(range.clone()).inspect(|chunk| range.start += chunk.len() as u64))
        })
    }

    /// The first bytes of a range that is not empty, without a copy: at least one, and at most to the end of a group.
    fn first_of(&mut self, range: Range<u64>) -> Result<Bytes, StoreError> {
        if range.is_empty() || range.end > self.size {
            return Err(StoreError::OutOfRange { offset: range.start, end: range.end, object_bytes: self.size });
        }
        if !self.buffered().contains(&range.start) {
            let end = (range.start + 1).next_multiple_of(GROUP_BYTES).min(range.end);
            let (at, bytes) = self.store.read_some(&self.hash, range.start, end - range.start)?;
            (self.buffer_at, self.buffer) = (at, bytes.into());
        }
        let end = range.end.min(self.buffered().end);
        Ok(self.buffer.slice((range.start - self.buffer_at) as usize..(end - self.buffer_at) as usize))
    }

    fn buffered(&self) -> Range<u64> {
        self.buffer_at..self.buffer_at + self.buffer.len() as u64
    }
}

impl Read for SparseReader {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        if self.position >= self.size {
            return Ok(0);
        }
        let ahead = if self.position == self.buffered().end { 4 * self.buffer.len() as u64 } else { 0 };
        let end = (self.position + ahead.max(1)).next_multiple_of(SEGMENT_BYTES).min(self.size);
        let count = (&self.first_of(self.position..end).map_err(io::Error::other)?[..]).read(out)?;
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
