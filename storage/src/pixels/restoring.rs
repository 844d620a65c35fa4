//! Prepares a closed store whose index was restored apart from its packs. `restored` explains the terms.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::engine::{Batch, Engine, wait_durable};
use crate::pixels::conversion::REPLACED;
use crate::pixels::error::StoreError;
use crate::pixels::hash::ObjectHash;
use crate::pixels::index::{self, Entry, OBJECTS};
use crate::pixels::keyfile::write_durably;
use crate::pixels::pack::Packs;
use crate::pixels::read::OpenRecord;
use crate::pixels::record::{PACK_HEADER_BYTES, PackKind, Place, ReceiptId, encode_pack_header};
use crate::pixels::restored::{self, Bounds, COMPACTING, LACKING};
use crate::pixels::seal::{Keyring, SiteKey};
use crate::pixels::tally::{Tally, converted_from};
use crate::pixels::{blanking, carried};

/// Pack numbers that are left to what the old machine wrote after its last copied change.
const RESERVED_PACKS: u64 = 1 << 14;

/// What the index says of a pack.
#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct IndexedPack {
    pub bytes: u64,
    /// Its records are read before the store serves, so it should be on the disk.
    pub is_needed_first: bool,
}

pub struct Restoring<'a> {
    engine: &'a dyn Engine,
    keys: Keyring,
    packs: Packs,
}

impl<'a> Restoring<'a> {
    pub fn open(directory: &Path, site_key: SiteKey, engine: &'a dyn Engine) -> Result<Self, StoreError> {
        Ok(Self { engine, keys: Keyring::new(site_key), packs: Packs::open(directory)? })
    }

    pub fn indexed(&self) -> Result<BTreeMap<u64, IndexedPack>, StoreError> {
        let marked = &restored::marked(self.engine, COMPACTING)? | &restored::marked(self.engine, LACKING)?;
        let watermarks = index::offsets(self.engine, b"w")?;
        let describe = |(pack, bytes)| {
            let is_needed_first = marked.contains(&pack) || watermarks.get(&pack) != Some(&bytes);
            (pack, IndexedPack { bytes, is_needed_first })
        };
        Ok(index::expected_packs(self.engine)?.into_iter().map(describe).collect())
    }

    pub fn is_evicted(&self, pack: u64) -> Result<bool, StoreError> {
        Ok(index::stub(self.engine, pack)?.is_some())
    }

    /// Whether the old machine may not have had the pack either, because it was itself being restored.
    pub fn was_pending(&self, pack: u64) -> Result<bool, StoreError> {
        Ok(restored::pending_bytes(self.engine, pack)?.is_some())
    }

    /// Records the lacking packs. Every other absent pack is pending from now on. Repeat it after an interruption.
    pub fn finish(self, lacking: &BTreeSet<u64>) -> Result<(), StoreError> {
        lacking.iter().try_for_each(|pack| self.discard_slices(*pack))?;
        let (known, local) = (index::expected_packs(self.engine)?, self.packs.list()?);
        let highest = known.keys().next_back().max(local.last()).copied().unwrap_or(0);
        let reserved = highest.max(Bounds::read(self.engine)?.reserved) + RESERVED_PACKS;
        let is_absent = |pack: &&u64| local.binary_search(pack).is_err() && !lacking.contains(pack);
        let (pending, mut batch) = (known.keys().rfind(is_absent).copied().unwrap_or(0), Batch::new());
        for pack in lacking {
            self.cut_at_last_record(*pack)?;
            batch.put(OBJECTS, restored::mark(LACKING, *pack), []);
        }
        Bounds { reserved, pending }.put(&mut batch);
        batch.delete(OBJECTS, blanking::PASS_KEY);
        for pack in restored::marked(self.engine, REPLACED)? {
            batch.delete(OBJECTS, restored::mark(REPLACED, pack));
        }
        self.engine.submit(batch)?;
        let compacting = restored::marked(self.engine, COMPACTING)?;
        let mut compacted = local.iter().filter(|pack| !known.contains_key(pack) || compacting.contains(pack));
        compacted.try_for_each(|pack| self.undo_compaction(*pack, known.contains_key(pack)))?;
        for (hash, pack) in carried::hashes(self.engine)?.iter().zip(reserved + 1..) {
            self.unload(hash, pack)?;
        }
        Ok(wait_durable(self.engine, self.engine.submit(Batch::new())?)?)
    }

    /// Removes the beginning of a converted pack, if the pack that it replaced is here and has those objects intact.
    fn discard_slices(&self, pack: u64) -> Result<(), StoreError> {
        let Some(source) = converted_from(self.engine, pack)? else { return Ok(()) };
        let (new, old) = (self.packs.path(pack), self.packs.path(source));
        if !new.exists() || !old.exists() || index::expected_bytes(self.engine, source)? > 0 {
            return Ok(());
        }
        let Some(file) = self.packs.readable(source)? else { return Ok(()) };
        let sliced = restored::objects_in_file(&new, pack, &self.keys)?.0;
        let mut needed = BTreeSet::from_iter(sliced.iter().map(|it| it.0.hash));
        for (header, place) in restored::objects_in_file(&old, source, &self.keys)?.0 {
            if needed.remove(&header.hash) && OpenRecord::new(header, place, &file, &self.keys).verify().is_err() {
                return Ok(());
            }
        }
        if needed.is_empty() { self.packs.remove(pack) } else { Ok(()) }
    }

    /// An object is then either whole or beyond the file's end.
    fn cut_at_last_record(&self, pack: u64) -> Result<(), StoreError> {
        let path = self.packs.path(pack);
        if self.packs.file_bytes(pack)? == 0 {
            return Ok(());
        }
        let (end, file) = (restored::objects_in_file(&path, pack, &self.keys)?.1, self.packs.open_for_append(pack)?);
        let cut = file.set_len(end).and_then(|()| file.sync_all());
        cut.map_err(|error| StoreError::io("truncating an incomplete record", &path, &error))
    }

    /// The place, receipt number and length of an object that is missing.
    fn missing(&self, hash: &ObjectHash) -> Result<Option<(Place, ReceiptId, u64)>, StoreError> {
        let Some(Entry::Live { place, receipt, body_bytes }) = index::entry(self.engine, hash)? else {
            return Ok(None);
        };
        let lacks =
            restored::is_lacking(self.engine, place.pack)? && place.offset >= self.packs.file_bytes(place.pack)?;
        Ok(lacks.then_some((place, receipt, body_bytes)))
    }

    /// Points the index back at the records that compaction or conversion had moved to a place that the copy lacks.
    ///
    /// A pack that compaction had removed counts as catalogued: a scan would file its withdrawn objects again. It is
    /// due for blanking at once, because it holds deleted objects.
    fn undo_compaction(&self, pack: u64, is_known: bool) -> Result<(), StoreError> {
        let (objects, end) = restored::objects_in_file(&self.packs.path(pack), pack, &self.keys)?;
        let (mut batch, mut was_removed) = (Batch::new(), !is_known && !objects.is_empty());
        let tally = Tally::of(&objects, end);
        for (header, place) in objects {
            was_removed &= match index::entry(self.engine, &header.hash)? {
                Some(Entry::Live { place: now, receipt, .. } | Entry::Damaged { place: now, receipt, .. }) => {
                    (receipt, now) > (header.receipt, place)
                }
                Some(Entry::Forgotten { receipt }) => receipt >= header.receipt,
                None => false,
            };
            // A copy that is newer than the index is left to the start, which needs the old place to tell whether the
            // record was catalogued.
            if let Some((old, receipt, body_bytes)) = self.missing(&header.hash)?
                && (is_known || receipt != header.receipt || old > place)
            {
                index::put_entry(&mut batch, &header.hash, Entry::Live { place, receipt, body_bytes });
            }
        }
        if was_removed {
            tally.put(&mut batch, pack);
            index::put_watermark(&mut batch, pack, end);
            batch.put(OBJECTS, restored::mark(blanking::DATED, pack), 0_u64.to_be_bytes());
        }
        Ok(self.engine.submit(batch).map(drop)?)
    }

    /// Gives a carried object a pack of its own, if it is missing. The start's scan catalogues it, unless it was before.
    fn unload(&self, hash: &ObjectHash, pack: u64) -> Result<(), StoreError> {
        let Some((old, receipt, body_bytes)) = self.missing(hash)? else { return Ok(()) };
        let Some(record) = carried::record(self.engine, hash)? else { return Ok(()) };
        let content = [encode_pack_header(PackKind::Single, &self.keys).as_slice(), &record].concat();
        write_durably(&self.packs.path(pack), &content)?;
        let (place, mut batch) = (Place { pack, offset: PACK_HEADER_BYTES as u64 }, Batch::new());
        index::put_entry(&mut batch, hash, Entry::Live { place, receipt, body_bytes });
        let (objects, end) = restored::objects_in_file(&self.packs.path(pack), pack, &self.keys)?;
        Tally::of(&objects, end).put(&mut batch, pack);
        index::put_end(&mut batch, pack, content.len() as u64);
        if old.offset < index::watermark(self.engine, old.pack)? {
            index::put_watermark(&mut batch, pack, content.len() as u64);
        }
        Ok(self.engine.submit(batch).map(drop)?)
    }
}
