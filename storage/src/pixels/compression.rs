//! Writes compressed records, and decides which objects become one on arrival. `record` has the format.

use std::sync::PoisonError;

use tessera_codec::{PixelLayout, compress_group, decompress};

use crate::pixels::core::Core;
use crate::pixels::error::StoreError;
use crate::pixels::hash::GROUP_BYTES;
use crate::pixels::record::{COMPRESSED_SALT_BYTES, HEADER_BYTES, Header};
use crate::pixels::seal::{Keyring, RecordKey, SEGMENT_BYTES, Stream, TAG_BYTES, random_bytes};
use crate::pixels::store::PixelStore;
use crate::pixels::tally::Backlog;

/// The first byte of a block that holds its group uncompressed.
pub(crate) const STORED_BLOCK: u8 = 0;
/// An object or a pack that would shrink by less stays as it is.
const SAVING_PERCENT_MIN: u64 = 5;

/// How an object is to be stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Packing {
    /// It is compressed already.
    Skip,
    /// A wrong layout costs only space.
    Compress(Option<PixelLayout>),
}

/// Decides by an object's envelope and its first MiB.
pub type ChoosePacking = fn(envelope: &[u8], first_group: &[u8]) -> Packing;

#[derive(Clone, Copy)]
pub(crate) struct Compression {
    pub(crate) choose: ChoosePacking,
    on_arrival: bool,
}

pub(crate) fn is_worthwhile(before: u64, after: u64) -> bool {
    after * 100 <= before * (100 - SAVING_PERCENT_MIN)
}

/// Seals one compressed record, block by block, in constant memory apart from the block table.
pub(crate) struct BlockSealer {
    header: Header,
    key: RecordKey,
    /// Plaintext of the segment that is not yet known to be the last.
    pending: Vec<u8>,
    sealed_segments: u64,
    table: Vec<u8>,
}

impl BlockSealer {
    /// Takes a new salt, because the plaintext differs from that of `original`.
    pub(crate) fn new(original: &Header, keys: &Keyring) -> Result<Self, StoreError> {
        let salt = random_bytes().ok_or(StoreError::NoRandomness)?;
        Ok(Self::with_salt(Header { salt, ..original.clone() }, keys))
    }

    pub(crate) fn with_salt(mut header: Header, keys: &Keyring) -> Self {
        header.salt[COMPRESSED_SALT_BYTES..].fill(0);
        let (key, pending) = (keys.record_key(&header.salt), Vec::with_capacity(SEGMENT_BYTES + TAG_BYTES));
        Self { header, key, pending, sealed_segments: 0, table: Vec::new() }
    }

    /// Adds the next group: as `block`, or uncompressed if it has none.
    pub(crate) fn push(&mut self, group: &[u8], block: Option<&[u8]>, out: &mut Vec<u8>) {
        if self.bytes() > 0 {
            self.table.extend(self.bytes().to_le_bytes());
        }
        if block.is_none() {
            self.write(&[STORED_BLOCK], out);
        }
        self.write(block.unwrap_or(group), out);
    }

    /// Appends the rest of the record to `out`, and returns its header.
    pub(crate) fn finish(mut self, groups: &[[u8; 32]], envelope: &[u8], out: &mut Vec<u8>) -> Header {
        let table = std::mem::take(&mut self.table);
        self.write(&table, out);
        self.header.compressed_bytes = Some(self.bytes());
        self.seal_pending(true, out);
        if self.header.groups_bytes() > 0 {
            self.key.seal_stream(Stream::Groups, groups.as_flattened(), out);
        }
        self.key.seal_stream(Stream::Envelope, envelope, out);
        self.header
    }

    fn bytes(&self) -> u64 {
        self.sealed_segments * SEGMENT_BYTES as u64 + self.pending.len() as u64
    }

    fn write(&mut self, mut bytes: &[u8], out: &mut Vec<u8>) {
        while !bytes.is_empty() {
            if self.pending.len() == SEGMENT_BYTES {
                self.seal_pending(false, out);
            }
            let (now, later) = bytes.split_at(bytes.len().min(SEGMENT_BYTES - self.pending.len()));
            self.pending.extend_from_slice(now);
            bytes = later;
        }
    }

    fn seal_pending(&mut self, last: bool, out: &mut Vec<u8>) {
        self.key.seal_segment(Stream::Body, self.sealed_segments, last, &mut self.pending);
        self.sealed_segments += 1;
        out.append(&mut self.pending);
    }
}

impl Core {
    pub(crate) fn compression(&self) -> Option<Compression> {
        *self.compression.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// `None` unless objects are compressed on arrival.
    pub(crate) fn arrival_packing(&self) -> Option<ChoosePacking> {
        self.compression().filter(|it| it.on_arrival).map(|it| it.choose)
    }
}

impl PixelStore {
    /// Enables [conversion](Self::convert), and with `on_arrival` compresses new objects on their callers' threads.
    /// Reading does not need it.
    pub fn set_compression(&self, choose: ChoosePacking, on_arrival: bool) {
        let compression = Some(Compression { choose, on_arrival });
        *self.core.compression.lock().unwrap_or_else(PoisonError::into_inner) = compression;
        let growing = self.core.growing().pack;
        let backlog = self.core.totals().backlog_of(growing);
        if backlog == Backlog::Earlier {
            // If the disk is full, this pack's further objects count as earlier ones.
            drop(self.appender.roll_and_wait());
        }
    }

    /// As [`Self::seal`], but compressed; `None` if that does not pay. Every block is decoded and compared.
    pub(crate) fn seal_compressed(
        &self,
        choose: ChoosePacking,
        plain: &Header,
        body: &[u8],
        groups: &[[u8; 32]],
        envelope: &[u8],
    ) -> Option<(Header, Vec<u8>)> {
        let pieces = body.chunks(GROUP_BYTES as usize);
        let Packing::Compress(layout) = choose(envelope, pieces.clone().next()?) else { return None };
        let mut sealer = BlockSealer::new(plain, &self.core.keys).ok()?;
        let mut record = Vec::with_capacity(HEADER_BYTES + body.len() / 2);
        record.resize(HEADER_BYTES, 0);
        for (group, index) in pieces.zip(0..) {
            let block = compress_group(group, index * GROUP_BYTES, layout.as_ref());
            let block = block.filter(|block| decompress(block, group.len()).is_ok_and(|it| it == group));
            sealer.push(group, block.as_deref(), &mut record);
        }
        let header = sealer.finish(groups, envelope, &mut record);
        // The writer's queue is bounded by the records' lengths.
        record.shrink_to_fit();
        is_worthwhile(header.body_bytes, header.stored_bytes()).then_some((header, record))
    }
}
