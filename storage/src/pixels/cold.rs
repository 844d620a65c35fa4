//! Evicted packs: a stub in `cold/` replaces the pack's file, and its bytes are read from the cold tier.
//!
//! A stub is `magic 8 | pack 8 | pack bytes 8 | locator | BLAKE3 of the rest 32`. It is kept twice, and
//! either restores the other: in the index, which backups carry, and as a file, from which the index is rebuilt. Both are
//! durable before the pack is removed, and a pack that still exists takes precedence, so a crash loses nothing.

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::engine::{Batch, wait_durable};
use crate::pixels::core::Core;
use crate::pixels::error::StoreError;
use crate::pixels::hash::ObjectHash;
use crate::pixels::index::{self, Entry};
use crate::pixels::keyfile::write_durably;
use crate::pixels::pack::create_directory;
use crate::pixels::record::Place;
use crate::pixels::store::PixelStore;
use crate::pixels::tally::TallyChanges;

const MAGIC: [u8; 8] = *b"TSRcold1";

/// Where evicted packs are read from.
pub trait ColdTier: Send + Sync {
    /// Fills `out` with verified bytes of the pack that `locator` describes, or says why that is impossible now.
    fn read_at(&self, locator: &[u8], out: &mut [u8], offset: u64) -> Result<(), String>;

    /// The same for a pack that a restore has not copied back yet.
    fn read_pending(&self, _pack: u64, _out: &mut [u8], _offset: u64) -> Result<(), String> {
        Err("no remote store is configured".into())
    }
}

/// A pack's bytes outside the store.
pub trait PackCopy: Send + Sync {
    fn bytes(&self) -> u64;

    /// Fills `out`. The range is within [`Self::bytes`].
    fn read_at(&self, out: &mut [u8], offset: u64) -> Result<(), String>;
}

/// What stays of an evicted pack.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stub {
    pub pack: u64,
    pub bytes: u64,
    /// Tells the [`ColdTier`] where the bytes are.
    pub locator: Vec<u8>,
}

impl Stub {
    pub(crate) fn encode(&self) -> Vec<u8> {
        let body = [&MAGIC[..], &self.pack.to_le_bytes(), &self.bytes.to_le_bytes(), &self.locator].concat();
        [&body[..], blake3::hash(&body).as_bytes()].concat()
    }

    pub(crate) fn decode(stored: &[u8]) -> Option<Self> {
        let (body, _) = stored.split_last_chunk::<32>().filter(|(body, hash)| blake3::hash(body) == **hash)?;
        let (pack, rest) = body.strip_prefix(&MAGIC)?.split_first_chunk()?;
        let (bytes, locator) = rest.split_first_chunk()?;
        Some(Self { pack: u64::from_le_bytes(*pack), bytes: u64::from_le_bytes(*bytes), locator: locator.to_vec() })
    }

    /// `None` if the file is missing or corrupt.
    pub(crate) fn read(path: &Path) -> io::Result<Option<Self>> {
        match std::fs::read(path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            read => Ok(Self::decode(&read?)),
        }
    }
}

pub(crate) struct EvictedPack {
    pub(crate) stub: Stub,
    pub(crate) tier: Option<Arc<dyn ColdTier>>,
}

impl PackCopy for EvictedPack {
    fn bytes(&self) -> u64 {
        self.stub.bytes
    }

    fn read_at(&self, out: &mut [u8], offset: u64) -> Result<(), String> {
        self.tier.as_ref().ok_or("no remote store is configured")?.read_at(&self.stub.locator, out, offset)
    }
}

impl PixelStore {
    /// The growing pack, and how much of it is durable.
    pub fn durable_end(&self) -> Place {
        self.core.growing()
    }

    /// Whether the pack belongs to the store, be it local, evicted or lost. False once it has been compacted.
    pub fn knows_pack(&self, pack: u64) -> Result<bool, StoreError> {
        Ok(self.core.packs.exists(pack) || index::expected_bytes(self.core.engine.as_ref(), pack)? > 0)
    }

    /// Whether the pack is evicted, or about to be.
    pub fn is_evicted(&self, pack: u64) -> Result<bool, StoreError> {
        Ok(self.stub(pack)?.is_some())
    }

    pub fn stub(&self, pack: u64) -> Result<Option<Stub>, StoreError> {
        Ok(index::stub(self.core.engine.as_ref(), pack)?)
    }

    /// Numbers of the evicted packs, ascending.
    pub fn evicted_packs(&self) -> Result<Vec<u64>, StoreError> {
        self.core.packs.list_evicted()
    }

    /// The pack that holds the object.
    pub fn pack_of(&self, hash: &ObjectHash) -> Result<Option<u64>, StoreError> {
        Ok(match index::entry(self.core.engine.as_ref(), hash)? {
            Some(Entry::Live { place, .. }) => Some(place.pack),
            _ => None,
        })
    }

    /// Whether reading the object needs the cold tier.
    pub fn is_cold(&self, hash: &ObjectHash) -> Result<bool, StoreError> {
        self.core.is_evicted(hash)
    }

    /// Replaces a complete pack with its stub. The caller has verified the pack and the copies that the stub names.
    pub fn evict(&self, stub: &Stub) -> Result<(), StoreError> {
        let _claim = self.core.claim(stub.pack)?;
        self.prepare_eviction(stub)?;
        self.core.write_stub(stub)?;
        self.or_end(self.core.packs.remove(stub.pack))?;
        self.core.keep_checkpoint();
        Ok(())
    }

    /// Makes the pack's index entries durable, so that no start has to scan it.
    pub(crate) fn prepare_eviction(&self, stub: &Stub) -> Result<(), StoreError> {
        let (pack, engine) = (stub.pack, self.core.engine.as_ref());
        if self.check_removable(pack)? != stub.bytes {
            return Err(StoreError::PackInUse { pack });
        }
        let (mut batch, mut records) = (Batch::new(), Vec::new());
        self.for_each_record(pack, |record| {
            records.push((record.header, record.place));
            Ok(())
        })?;
        index::put_watermark(&mut batch, pack, stub.bytes);
        index::put_stub(&mut batch, stub);
        let ticket = {
            let _changing = self.core.changing_index();
            records.iter().try_for_each(|(header, place)| self.core.put_evicted(&mut batch, header, *place))?;
            let mut tallies = TallyChanges::default();
            tallies.of(engine, pack)?.is_due = false;
            self.core.submit_tallied(batch, tallies)?
        };
        Ok(wait_durable(engine, ticket)?)
    }
}

impl Core {
    /// Whether the index says that the pack is evicted.
    pub(crate) fn has_stub(&self, pack: u64) -> Result<bool, StoreError> {
        Ok(self.packs.has_evicted() && index::stub(self.engine.as_ref(), pack)?.is_some())
    }

    /// Writes a missing or corrupt stub file again, if the pack is evicted. Returns whether it is.
    pub(crate) fn restore_stub(&self, pack: u64) -> Result<bool, StoreError> {
        let Some(stub) = index::stub(self.engine.as_ref(), pack)? else { return Ok(false) };
        if Stub::read(&self.packs.stub_path(pack)).ok().flatten().as_ref() != Some(&stub) {
            self.write_stub(&stub)?;
        }
        Ok(true)
    }

    pub(crate) fn write_stub(&self, stub: &Stub) -> Result<(), StoreError> {
        let path = self.packs.stub_path(stub.pack);
        let _change = self.packs.watch.own_change();
        path.parent().map_or(Ok(()), create_directory)?;
        self.packs.note_eviction();
        write_durably(&path, &stub.encode())
    }
}
