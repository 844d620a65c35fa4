//! Reads stored objects in order, a few groups ahead, so that decrypting and decoding use several processors and overlap
//! with sending.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;
use tessera_base::internal::{Blocking, spawn_blocking};
use tessera_site::catalogue::ObjectRecord;
use tessera_storage::pixels::{GROUP_BYTES, ObjectHash, PixelStore, StoreError};
use tokio::runtime::Handle;

use crate::http::error::HttpError;

/// Groups of one response that are being read or wait to be sent.
const GROUPS_AHEAD_MAX: usize = 3;

pub struct ReadAhead<'a> {
    store: &'a Arc<PixelStore>,
    /// Each group's object, offset and length.
    unread: Box<dyn Iterator<Item = (ObjectHash, u64, u64)> + 'a>,
    reading: VecDeque<Blocking<Result<Vec<u8>, StoreError>>>,
}

/// The offsets of an object's groups.
pub fn groups(record: &ObjectRecord) -> impl Iterator<Item = u64> + use<> {
    (0..record.size.max(1)).step_by(GROUP_BYTES as usize)
}

impl<'a> ReadAhead<'a> {
    pub fn new(store: &'a Arc<PixelStore>, records: impl Iterator<Item = &'a ObjectRecord> + 'a) -> Self {
        let of = |it: &'a ObjectRecord| {
            groups(it).map(move |at| (ObjectHash::blake3(it.hash), at, GROUP_BYTES.min(it.size - at)))
        };
        Self { store, unread: Box::new(records.flat_map(of)), reading: VecDeque::new() }
    }

    /// Blocks. The first group is read on this thread, so a single image needs no other.
    pub fn next_group(&mut self) -> Result<Bytes, HttpError> {
        let first = if self.reading.is_empty() { self.unread.next() } else { None };
        for (hash, at, bytes) in self.unread.by_ref().take(GROUPS_AHEAD_MAX - self.reading.len()) {
            let store = self.store.clone();
            self.reading.push_back(spawn_blocking(move || store.read_range(&hash, at, bytes)));
        }
        if let Some((hash, at, bytes)) = first {
            return Ok(self.store.read_range(&hash, at, bytes)?.into());
        }
        let reading = self.reading.pop_front().ok_or_else(|| HttpError::Internal("no group is left".into()))?;
        Ok(Handle::current().block_on(reading).map_err(|error| HttpError::Internal(error.to_string()))??.into())
    }
}
