//! Heals a converted pack from a copy of the pack that it replaced, which is all that an older backup has.
//!
//! The records cannot be written in place: the codec may encode them differently now, and a salt must never seal two
//! plaintexts. They go into a new pack, and the damaged ones become [blank](crate::pixels::blanking).

use std::collections::{BTreeMap, BTreeSet};
use std::os::unix::fs::FileExt;
use std::sync::Arc;

use crate::engine::Batch;
use crate::pixels::blanking::UNDATED;
use crate::pixels::cold::PackCopy;
use crate::pixels::draft::Draft;
use crate::pixels::error::{DamageKind, StoreError};
use crate::pixels::hash::ObjectHash;
use crate::pixels::index::{self, Entry, OBJECTS};
use crate::pixels::pack::PackFile;
use crate::pixels::read::OpenRecord;
use crate::pixels::record::{HEADER_BYTES, Header, PackKind, Place, ReceiptId, RecordKind, encode_pack_header};
use crate::pixels::restored::mark;
use crate::pixels::store::PixelStore;
use crate::pixels::survey::DamagedPack;
use crate::pixels::walk::Contents;

/// What a record has in common with its original.
type Identity = (ReceiptId, ObjectHash);

fn identity(header: &Header) -> Identity {
    (header.receipt, header.hash)
}

/// The records of the damaged pack whose headers are readable.
#[derive(Default)]
struct Remains {
    flawed: BTreeMap<Identity, OpenRecord>,
    others: BTreeSet<Identity>,
}

impl DamagedPack {
    fn is_flawed_at(&self, place: Place) -> bool {
        place.pack == self.pack && self.flaws.iter().any(|flaw| flaw.range.contains(&place.offset))
    }
}

impl PixelStore {
    /// As [`Self::repair`], with a copy of the pack that [`Self::converted_from`] names.
    pub fn repair_from_original(&self, damaged: &mut DamagedPack, copy: Box<dyn PackCopy>) -> Result<(), StoreError> {
        let (pack, view) = (damaged.pack, self.core.engine.as_ref());
        let Some(source) = self.converted_from(pack)? else { return Ok(()) };
        let (_claim, end) = (self.core.claim(pack)?, copy.bytes());
        let original = Contents::read(&self.core, Arc::new(PackFile::Copy(copy)), source, end)?;
        let (remains, mut draft) = (self.remains(damaged)?, Draft::new(&self.core)?);
        for record in original.records() {
            match self.add_if_lost(&mut draft, &record, damaged, &remains) {
                // The copy is damaged there too.
                Err(StoreError::Damaged { .. }) => {}
                added => added?,
            }
        }
        let headers = || draft.records.iter().map(|(header, _)| header);
        let healed = Vec::from_iter(headers().filter_map(|it| remains.flawed.get(&identity(it))));
        // Otherwise every retry would add the same receipts again.
        if !healed.is_empty() || headers().any(|it| it.kind == RecordKind::Object) {
            draft.finish(source, self.modified(pack))?;
            self.publish(&draft, source, None)?;
            self.core.end_compaction(source)?;
        }
        self.patch(damaged, source, &healed)?;
        let surveyed = Vec::from_iter(damaged.flaws.iter().map(|flaw| flaw.range.clone()));
        damaged.flaws = self.check_pack(pack, false)?;
        damaged.lost.retain(|_, hash| self.is_placed_in(hash, pack) != Ok(false));
        // Damage that is newer than the survey may have taken objects that `lost` does not list.
        let is_surveyed = damaged.flaws.iter().all(|flaw| surveyed.contains(&flaw.range));
        if is_surveyed && damaged.lost.is_empty() && index::gaps(view, pack)?.is_empty() {
            self.write_off(damaged)?;
        }
        Ok(())
    }

    fn remains(&self, damaged: &DamagedPack) -> Result<Remains, StoreError> {
        let mut remains = Remains::default();
        if self.core.packs.readable(damaged.pack)?.is_none() {
            return Ok(remains);
        }
        for record in Contents::of_pack(&self.core, damaged.pack)?.iter().flat_map(Contents::records) {
            // The next start still needs the envelope of a record in a gap.
            if damaged.is_flawed_at(record.place) && !index::is_in_gap(self.core.engine.as_ref(), record.place)? {
                remains.flawed.insert(identity(&record.header), record);
            } else {
                remains.others.insert(identity(&record.header));
            }
        }
        Ok(remains)
    }

    /// Adds only what the index or the damaged pack confirms: the copy may be from before a restore.
    fn add_if_lost(
        &self,
        draft: &mut Draft<'_>,
        record: &OpenRecord,
        damaged: &DamagedPack,
        remains: &Remains,
    ) -> Result<(), StoreError> {
        let header = &record.header;
        let flawed = remains.flawed.get(&identity(header)).map(|it| it.header.kind);
        let is_gone = !remains.others.contains(&identity(header));
        let is_lost = match (header.kind, index::entry(self.core.engine.as_ref(), &header.hash)?) {
            (RecordKind::Object, Some(Entry::Live { place, receipt, .. } | Entry::Damaged { place, receipt, .. })) => {
                damaged.is_flawed_at(place) && header.receipt >= receipt
            }
            (RecordKind::Receipt, Some(Entry::Live { .. } | Entry::Damaged { .. })) => is_gone,
            (RecordKind::Tombstone, Some(Entry::Forgotten { receipt })) => is_gone && receipt == header.receipt,
            _ => false,
        };
        if is_lost || flawed == Some(header.kind) {
            draft.add(record, &mut |_| Ok(()))
        } else if flawed == Some(RecordKind::Receipt) {
            draft.add_sealed(self.seal_envelope_of(record)?)
        } else {
            Ok(())
        }
    }

    /// Rewrites a damaged pack header, and marks the records that live elsewhere now as blank.
    fn patch(&self, damaged: &DamagedPack, source: u64, healed: &[&OpenRecord]) -> Result<(), StoreError> {
        let (keys, path) = (&self.core.keys, self.core.packs.path(damaged.pack));
        let marker = |it: &&OpenRecord| (it.place.offset + HEADER_BYTES as u64, it.blank_marker(keys).to_vec());
        let mut patches = Vec::from_iter(healed.iter().map(marker));
        if damaged.flaws.iter().any(|flaw| flaw.damage.what == DamageKind::PackHeader) {
            patches.push((0, encode_pack_header(PackKind::Converted { source }, keys).to_vec()));
        }
        if patches.is_empty() {
            return Ok(());
        }
        let (file, mut batch) = (self.core.packs.open_for_append(damaged.pack)?, Batch::new());
        let written = patches.iter().try_for_each(|(offset, bytes)| file.write_all_at(bytes, *offset));
        written.map_err(|error| StoreError::io("repairing a pack", &path, &error))?;
        self.or_end(file.sync_all().map_err(|error| StoreError::sync(&path, &error)))?;
        batch.put(OBJECTS, mark(UNDATED, damaged.pack), []);
        Ok(self.core.engine.submit(batch).map(drop)?)
    }
}
