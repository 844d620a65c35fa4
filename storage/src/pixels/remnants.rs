//! Finds what deleted objects have left in packs, so that neither a pack that is mostly live nor a healed copy keeps it.
//!
//! Table [`OBJECTS`], with big-endian numbers:
//! ```text
//! 'u' pack 8 -> Unix milliseconds 8    the first deletion from a local pack; 0 if unknown
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::engine::{Batch, wait_durable};
use crate::pixels::error::StoreError;
use crate::pixels::hash::ObjectHash;
use crate::pixels::index::{self, OBJECTS};
use crate::pixels::record::{HEADER_BYTES, Header};
use crate::pixels::store::PixelStore;

/// The objects of a pack's records, by offset.
pub type PackRecords = BTreeMap<u64, ObjectHash>;

pub(crate) fn deletion_key(pack: u64) -> Vec<u8> {
    [b"u".as_slice(), &pack.to_be_bytes()].concat()
}

fn number(bytes: &[u8]) -> Option<u64> {
    bytes.try_into().ok().map(u64::from_be_bytes)
}

fn evicted_record(key: &[u8]) -> Option<(ObjectHash, u64, u64)> {
    let (hash, place) = key.split_last_chunk::<16>()?;
    Some((ObjectHash::from_bytes(hash).ok()?, number(&place[..8])?, number(&place[8..])?))
}

impl PixelStore {
    /// Notes the packs of objects that are about to be deleted, for [`Self::packs_with_deletions`].
    pub fn note_deletions(&self, hashes: &[ObjectHash], now_ms: u64) -> Result<(), StoreError> {
        let (engine, mut batch) = (self.core.engine.as_ref(), Batch::new());
        for hash in hashes {
            if let Some(key) = self.pack_of(hash)?.map(deletion_key)
                && engine.get(OBJECTS, &key)?.is_none()
            {
                batch.put(OBJECTS, key, now_ms.to_be_bytes());
            }
        }
        Ok(wait_durable(engine, engine.submit(batch)?)?)
    }

    /// The local packs that hold deleted objects, each with the time of its first deletion.
    pub fn packs_with_deletions(&self) -> Result<Vec<(u64, u64)>, StoreError> {
        let mut packs = Vec::new();
        index::for_each_row(self.core.engine.as_ref(), b'u', |key, value| {
            packs.extend(number(key).zip(number(value)))
        })?;
        packs.retain(|(pack, _)| self.core.packs.path(*pack).exists());
        Ok(packs)
    }

    /// For a pack whose noted objects turned out to be needed.
    pub fn clear_deletions(&self, pack: u64) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        batch.delete(OBJECTS, deletion_key(pack));
        Ok(self.core.engine.submit(batch).map(drop)?)
    }

    /// Has the writer begin a new pack soon, so that the growing one can be compacted.
    pub fn complete_growing_pack(&self) {
        self.appender.request_roll();
    }

    /// The records of evicted packs, apart from tombstones. It scans the records of all evicted packs.
    pub fn evicted_records(&self, packs: &BTreeSet<u64>) -> Result<BTreeMap<u64, PackRecords>, StoreError> {
        let mut found = BTreeMap::<u64, PackRecords>::new();
        index::for_each_row(self.core.engine.as_ref(), b'r', |key, _| {
            if let Some((hash, pack, offset)) = evicted_record(key).filter(|it| packs.contains(&it.1)) {
                found.entry(pack).or_default().insert(offset, hash);
            }
        })?;
        Ok(found)
    }

    /// What no copy may hold of the record that begins `span`, if its object is deleted. `read` gets bytes of the pack.
    /// If the header is lost, the record is taken to fill the span.
    pub fn deleted_range<E: From<StoreError>>(
        &self,
        hash: &ObjectHash,
        span: Range<u64>,
        read: impl FnOnce(Range<u64>) -> Result<Vec<u8>, E>,
    ) -> Result<Option<Range<u64>>, E> {
        if self.core.forgotten(hash)?.is_none() {
            return Ok(None);
        }
        let body = span.start + HEADER_BYTES as u64;
        let bytes = read(span.start..body)?;
        let header = bytes.first_chunk().and_then(|bytes| Header::decode(bytes, &self.core.keys).ok());
        Ok(Some(body..header.map_or(span.end, |header| span.start + header.record_bytes())))
    }
}
