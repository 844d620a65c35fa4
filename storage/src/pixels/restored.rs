//! The packs of a restored store that are not on its disk.
//!
//! A *pending* pack is read from the cold tier until it has been copied back. A *lacking* pack is one of which the
//! copy had less than the index names; the objects beyond its file's end are *missing*.
//!
//! Table [`OBJECTS`]; numbers in keys are big-endian:
//! ```text
//! 'p'        -> reserved 8 | pending 8: see `Bounds`
//! 'm' pack 8 -> nothing: the pack is lacking
//! 'k' pack 8 -> nothing: compaction or conversion has begun to move its records
//! ```

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::engine::{Batch, EngineError, View, wait_durable};
use crate::pixels::cold::{ColdTier, EvictedPack, PackCopy};
use crate::pixels::core::Core;
use crate::pixels::error::StoreError;
use crate::pixels::hash::ObjectHash;
use crate::pixels::index::{self, Entry, IndexChanges, OBJECTS};
use crate::pixels::pack::PackFile;
use crate::pixels::record::{Header, PACK_HEADER_BYTES, Place, RecordKind};
use crate::pixels::seal::Keyring;
use crate::pixels::store::PixelStore;
use crate::pixels::tally::{Tally, TallyChanges};
use crate::pixels::walk::{Step, Walk};

const BOUNDS_KEY: &[u8] = b"p";
pub(crate) const LACKING: u8 = b'm';
pub(crate) const COMPACTING: u8 = b'k';

/// Both are zero in a store that was never restored.
#[derive(Clone, Copy, Default)]
pub(crate) struct Bounds {
    /// The old machine may have written to packs up to this number, so this one never does.
    pub(crate) reserved: u64,
    /// No pack beyond this number is pending.
    pub(crate) pending: u64,
}

impl Bounds {
    pub(crate) fn read(view: &dyn View) -> Result<Self, EngineError> {
        match view.get(OBJECTS, BOUNDS_KEY)?.as_deref().map(<[u8]>::as_chunks::<8>) {
            None => Ok(Self::default()),
            Some((&[reserved, pending], [])) => {
                Ok(Self { reserved: u64::from_le_bytes(reserved), pending: u64::from_le_bytes(pending) })
            }
            Some(_) => Err(EngineError::Corrupt { detail: "the bounds of the restored packs".into() }),
        }
    }

    pub(crate) fn put(self, batch: &mut Batch) {
        batch.put(OBJECTS, BOUNDS_KEY, [self.reserved, self.pending].map(u64::to_le_bytes).concat());
    }
}

pub(crate) fn mark(kind: u8, pack: u64) -> Vec<u8> {
    [[kind].as_slice(), &pack.to_be_bytes()].concat()
}

pub(crate) fn marked(view: &dyn View, kind: u8) -> Result<BTreeSet<u64>, EngineError> {
    let rows = view.scan_prefix(OBJECTS, &[kind], usize::MAX)?;
    Ok(rows.iter().filter_map(|(key, _)| key.last_chunk().copied().map(u64::from_be_bytes)).collect())
}

pub(crate) fn is_lacking(view: &dyn View, pack: u64) -> Result<bool, EngineError> {
    Ok(view.get(OBJECTS, &mark(LACKING, pack))?.is_some())
}

/// The length of a pack without a file, if it is pending.
pub(crate) fn pending_bytes(view: &dyn View, pack: u64) -> Result<Option<u64>, EngineError> {
    if pack > Bounds::read(view)?.pending || is_lacking(view, pack)? || index::stub(view, pack)?.is_some() {
        return Ok(None);
    }
    Ok(Some(index::expected_bytes(view, pack)?).filter(|bytes| *bytes > 0))
}

/// Opens a pack without a file: a pending one, or an evicted one whose stub is still only in the index.
pub(crate) fn open_remote(
    view: &dyn View,
    pack: u64,
    tier: Option<Arc<dyn ColdTier>>,
) -> Result<Option<PackFile>, EngineError> {
    Ok(match index::stub(view, pack)? {
        Some(stub) => Some(PackFile::Copy(Box::new(EvictedPack { stub, tier }))),
        None => pending_bytes(view, pack)?.map(|bytes| PackFile::Copy(Box::new(PendingPack { pack, bytes, tier }))),
    })
}

struct PendingPack {
    pack: u64,
    bytes: u64,
    tier: Option<Arc<dyn ColdTier>>,
}

impl PackCopy for PendingPack {
    fn bytes(&self) -> u64 {
        self.bytes
    }

    fn read_at(&self, out: &mut [u8], offset: u64) -> Result<(), String> {
        self.tier.as_ref().ok_or("no remote store is configured")?.read_pending(self.pack, out, offset)
    }
}

/// The objects in a pack's file whose headers are intact, and where its last whole record ends.
pub(crate) fn objects_in_file(
    path: &Path,
    pack: u64,
    keys: &Keyring,
) -> Result<(Vec<(Header, Place)>, u64), StoreError> {
    let failed = |error| StoreError::io("reading a pack", path, &error);
    let file = File::open(path).map_err(failed)?;
    let (end, mut objects) = (file.metadata().map_err(failed)?.len(), Vec::new());
    let mut walk = Walk { file: Arc::new(PackFile::Local(file)), pack, offset: PACK_HEADER_BYTES as u64, end, keys };
    loop {
        match walk.next().map_err(failed)? {
            Step::Record(it) if it.header.kind == RecordKind::Object && !it.is_blank(keys) => {
                objects.push((it.header, it.place));
            }
            Step::Record(_) | Step::Damage(_) => {}
            Step::Newer => return Err(StoreError::NewerFormat { pack }),
            Step::Unfinished(_) | Step::End => return Ok((objects, walk.offset.min(end))),
        }
    }
}

impl Core {
    /// Whether the restore did not bring the record at `place`.
    pub(crate) fn lacks(&self, place: Place) -> Result<bool, StoreError> {
        Ok(self.has_lacking.load(Ordering::SeqCst)
            && is_lacking(self.engine.as_ref(), place.pack)?
            && place.offset >= self.packs.file_bytes(place.pack)?)
    }
}

impl PixelStore {
    /// Whether the store was restored without its packs, and [`Self::end_pending`] is yet to come.
    pub fn has_pending(&self) -> Result<bool, StoreError> {
        Ok(Bounds::read(self.core.engine.as_ref())?.pending > 0)
    }

    pub fn is_pending(&self, pack: u64) -> Result<bool, StoreError> {
        Ok(!self.core.packs.exists(pack) && pending_bytes(self.core.engine.as_ref(), pack)?.is_some())
    }

    /// The pending packs with their lengths.
    pub fn pending_packs(&self) -> Result<BTreeMap<u64, u64>, StoreError> {
        let (view, mut pending) = (self.core.engine.as_ref(), BTreeMap::new());
        for pack in self.packs_without_files()? {
            pending.extend(pending_bytes(view, pack)?.map(|bytes| (pack, bytes)));
        }
        Ok(pending)
    }

    fn packs_without_files(&self) -> Result<Vec<u64>, StoreError> {
        let (known, local) = (index::expected_packs(self.core.engine.as_ref())?, self.core.packs.list()?);
        Ok(known.into_keys().filter(|pack| local.binary_search(pack).is_err()).collect())
    }

    /// Moves the synced file of a pending pack into the store, verifies it and notes its damage. Returns false, and
    /// leaves the file, if it is not the pack that the index describes.
    pub fn install(&self, pack: u64, draft: &Path) -> Result<bool, StoreError> {
        let view = self.core.engine.as_ref();
        if !self.is_pending(pack)? {
            return Ok(false);
        }
        for (header, place) in objects_in_file(draft, pack, &self.core.keys)?.0 {
            if index::entry(view, &header.hash)?.is_none() && !index::is_in_gap(view, place)? {
                return Ok(false);
            }
        }
        self.or_end(self.core.packs.adopt(draft, pack))?;
        self.core.keep_checkpoint();
        self.core.packs.close(pack);
        self.verify_pack(pack).map(|_| true)
    }

    /// Writes the stubs of the evicted packs. Afterwards, a pack that is still absent counts as lost.
    pub fn end_pending(&self, stop: &dyn Fn() -> bool) -> Result<(), StoreError> {
        let (engine, absent, mut batch) = (self.core.engine.as_ref(), self.packs_without_files()?, Batch::new());
        for pack in &absent {
            if stop() {
                return Err(StoreError::BrokenOff);
            }
            self.core.restore_stub(*pack)?;
        }
        Bounds { pending: 0, ..Bounds::read(engine)? }.put(&mut batch);
        wait_durable(engine, engine.submit(batch)?)?;
        absent.into_iter().for_each(|pack| self.core.packs.close(pack));
        Ok(())
    }

    /// Whether objects may be missing.
    pub fn has_lacking(&self) -> bool {
        self.core.has_lacking.load(Ordering::SeqCst)
    }

    pub fn lacking_packs(&self) -> Result<BTreeSet<u64>, StoreError> {
        Ok(marked(self.core.engine.as_ref(), LACKING)?)
    }

    /// Whether the restore brought the object's index entry without its bytes, and it has not been sent again.
    pub fn is_missing(&self, hash: &ObjectHash) -> Result<bool, StoreError> {
        match index::entry(self.core.engine.as_ref(), hash)? {
            Some(Entry::Live { place, .. }) => self.core.lacks(place),
            // A repair may have written only a part of it.
            Some(Entry::Damaged { place, .. }) => Ok(is_lacking(self.core.engine.as_ref(), place.pack)?),
            _ => Ok(false),
        }
    }

    /// Scans the whole index.
    pub fn missing_objects(&self) -> Result<BTreeSet<ObjectHash>, StoreError> {
        let (lacking, mut missing) = (self.lacking_packs()?, BTreeSet::new());
        index::for_each_place(self.core.engine.as_ref(), |hash, place| {
            missing.extend((lacking.contains(&place.pack) && self.is_missing(&hash) != Ok(false)).then_some(hash));
        })?;
        Ok(missing)
    }

    /// Forgets an object if it is missing. It keeps its receipt number, so bytes that are just arriving outrank this.
    pub fn abandon_missing(&self, hash: &ObjectHash) -> Result<(), StoreError> {
        let (engine, _turn) = (self.core.engine.as_ref(), self.core.changing_index());
        if let Some(Entry::Live { receipt, .. } | Entry::Damaged { receipt, .. }) = index::entry(engine, hash)?
            && self.is_missing(hash)?
        {
            let (mut changes, mut batch) = (IndexChanges::default(), Batch::new());
            let tombstone = Header { receipt, ..self.header(RecordKind::Tombstone, *hash, &[])? };
            changes.add(engine, &tombstone, self.core.growing())?;
            changes.put(&mut batch);
            engine.submit(batch)?;
        }
        Ok(())
    }

    /// Accepts the lacking packs as they are. The caller has found that no object is missing any more.
    pub fn end_lacking(&self) -> Result<(), StoreError> {
        let engine = self.core.engine.as_ref();
        for pack in self.lacking_packs()? {
            let (bytes, mut batch) = (self.core.packs.file_bytes(pack)?, Batch::new());
            let objects = (bytes > 0).then(|| objects_in_file(&self.core.packs.path(pack), pack, &self.core.keys));
            let left = Tally::of(&objects.transpose()?.unwrap_or_default().0, bytes);
            let (turn, mut tallies) = (self.core.changing_index(), TallyChanges::default());
            if self.core.packs.is_evicted(pack) {
                // It was repaired before.
            } else if bytes == 0 {
                self.core.put_removed(&mut batch, &mut tallies, pack)?;
            } else {
                index::put_watermark(&mut batch, pack, bytes.min(index::watermark(engine, pack)?));
                index::put_end(&mut batch, pack, bytes);
                let tally = tallies.of(engine, pack)?;
                (tally.end, tally.saved) = (left.end, left.saved);
            }
            self.core.submit_tallied(std::mem::take(&mut batch), tallies)?;
            drop(turn);
            self.check_pack(pack, false)?;
            batch.delete(OBJECTS, mark(LACKING, pack));
            engine.submit(batch)?;
        }
        self.core.has_lacking.store(false, Ordering::SeqCst);
        Ok(())
    }
}
