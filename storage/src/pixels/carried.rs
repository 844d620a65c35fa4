//! Keeps a second copy of an object's sealed record in the index, until the copies of the store have its pack.
//!
//! The index is copied sooner than the packs, and in the order of its writes. So an object that is *carried* before
//! anything refers to it is never missing after a restore.
//!
//! Table [`OBJECTS`]; numbers are big-endian:
//! ```text
//! 'N' hash algorithm, hash 32          -> the number of pieces 8
//! 'n' hash algorithm, hash 32, piece 8 -> up to 1 MiB of the record
//! ```

use crate::engine::{Batch, EngineError, View};
use crate::pixels::error::StoreError;
use crate::pixels::hash::ObjectHash;
use crate::pixels::index::OBJECTS;
use crate::pixels::read::READ_BYTES_MAX;
use crate::pixels::store::PixelStore;

const PIECE_BYTES: usize = 1 << 20;

fn count_key(hash: &ObjectHash) -> Vec<u8> {
    [b"N".as_slice(), &hash.to_bytes()].concat()
}

fn piece_key(hash: &ObjectHash, piece: u64) -> Vec<u8> {
    [b"n".as_slice(), &hash.to_bytes(), &piece.to_be_bytes()].concat()
}

/// The keys of an object's rows, that of their count first. None unless it is carried.
pub(crate) fn keys(view: &dyn View, hash: &ObjectHash) -> Result<Vec<Vec<u8>>, EngineError> {
    let Some(count) = view.get(OBJECTS, &count_key(hash))? else { return Ok(Vec::new()) };
    let pieces = (0..count.try_into().map_or(0, u64::from_be_bytes)).map(|piece| piece_key(hash, piece));
    Ok([count_key(hash)].into_iter().chain(pieces).collect())
}

pub(crate) fn hashes(view: &dyn View) -> Result<Vec<ObjectHash>, EngineError> {
    let rows = view.scan_prefix(OBJECTS, b"N", usize::MAX)?;
    Ok(rows.iter().filter_map(|(key, _)| ObjectHash::from_bytes(&key[1..]).ok()).collect())
}

/// `None` if its writing was interrupted.
pub(crate) fn record(view: &dyn View, hash: &ObjectHash) -> Result<Option<Vec<u8>>, EngineError> {
    let pieces: Result<Option<Vec<_>>, _> =
        keys(view, hash)?.iter().skip(1).map(|key| view.get(OBJECTS, key)).collect();
    Ok(pieces?.map(|pieces| pieces.concat()))
}

impl PixelStore {
    /// Carries a stored object, unless it exceeds [`READ_BYTES_MAX`].
    pub fn carry(&self, hash: &ObjectHash) -> Result<(), StoreError> {
        let record = self.core.open_object(hash)?;
        if record.header.body_bytes > READ_BYTES_MAX {
            return Ok(());
        }
        let (raw, mut batch) = (record.raw()?, Batch::new());
        batch.put(OBJECTS, count_key(hash), (raw.len().div_ceil(PIECE_BYTES) as u64).to_be_bytes());
        for (content, piece) in raw.chunks(PIECE_BYTES).zip(0..) {
            batch.put(OBJECTS, piece_key(hash, piece), content);
            self.core.engine.submit(std::mem::take(&mut batch))?;
        }
        Ok(())
    }

    pub fn carried(&self) -> Result<Vec<ObjectHash>, StoreError> {
        Ok(hashes(self.core.engine.as_ref())?)
    }

    pub fn stop_carrying(&self, hash: &ObjectHash) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        for key in keys(self.core.engine.as_ref(), hash)? {
            batch.delete(OBJECTS, key);
        }
        Ok(self.core.engine.submit(batch).map(drop)?)
    }
}
