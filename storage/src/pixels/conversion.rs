//! Replaces a complete pack with one in which its objects are compressed.
//!
//! 1. A draft is written, verified and synced in `incoming/`. A start removes it.
//! 2. The old pack is marked as being compacted, and the draft becomes the pack with the highest number. A start
//!    indexes it; the old pack then holds only duplicates, which its next conversion drops.
//! 3. One batch moves the index entries and marks the old pack as replaced. A start removes such a pack.
//! 4. Once that batch is durable, the old pack is removed.
//!
//! Records keep their receipt numbers, so whatever is deleted or stored again meanwhile outranks them.
//!
//! Table [`OBJECTS`]: `'K' pack 8 -> successor 8, or zero`: the pack is replaced, but its file may still exist.

use std::collections::BTreeSet;
use std::time::SystemTime;

use crate::engine::{Batch, EngineError, Ticket, wait_durable};
use crate::pixels::blanking;
use crate::pixels::compression::{ChoosePacking, Packing, is_worthwhile};
use crate::pixels::core::{Claim, Core};
use crate::pixels::draft::Draft;
use crate::pixels::error::StoreError;
use crate::pixels::index::{self, Entry, IndexChanges, OBJECTS};
use crate::pixels::read::OpenRecord;
use crate::pixels::reclaim::{Fate, Pace};
use crate::pixels::record::{Header, Place, ReceiptId, RecordKind};
use crate::pixels::restored::{self, COMPACTING, mark};
use crate::pixels::store::PixelStore;
use crate::pixels::tally::{Tally, TallyChanges};
use crate::pixels::walk::Contents;

pub(crate) const REPLACED: u8 = b'K';

/// A pack's verified replacement. Dropping it changes nothing.
#[must_use]
pub struct Conversion<'a> {
    store: &'a PixelStore,
    pack: u64,
    bytes: u64,
    /// `None` if the pack is not worth replacing.
    draft: Option<Draft<'a>>,
    _claim: Claim<'a>,
}

impl PixelStore {
    /// Completes the growing pack if it awaits conversion. Returns whether it did.
    pub fn close_for_conversion(&self) -> Result<bool, StoreError> {
        let growing = self.core.growing().pack;
        let is_due = Tally::read(self.core.engine.as_ref(), growing)?.is_due;
        if is_due { self.appender.roll_and_wait().map(|()| true) } else { Ok(false) }
    }

    /// Writes a pack's replacement. It may run beside everything else, and notes the damage that stops it.
    ///
    /// `pace` hears the bytes that are read, at most 1 MiB at a time, and cancels the work with an error. So does the
    /// lack of [`Self::set_compression`].
    pub fn convert(&self, pack: u64, pace: Pace<'_>) -> Result<Conversion<'_>, StoreError> {
        self.check_alive()?;
        let choose = self.core.compression().ok_or(StoreError::BrokenOff)?.choose;
        let claim = self.core.claim(pack)?;
        if restored::is_lacking(self.core.engine.as_ref(), pack)? {
            return Err(StoreError::PackInUse { pack });
        }
        let bytes = self.core.noting(self.check_removable(pack))?;
        let draft = self.core.noting(self.draft(pack, choose, pace))?;
        Ok(Conversion { store: self, pack, bytes, draft, _claim: claim })
    }

    fn draft(&self, pack: u64, choose: ChoosePacking, pace: Pace<'_>) -> Result<Option<Draft<'_>>, StoreError> {
        let Some(contents) = Contents::of_pack(&self.core, pack)? else { return Ok(None) };
        for (range, damage) in &contents.unreadable {
            if !index::is_written_off(self.core.engine.as_ref(), pack, range)? {
                return Err(StoreError::Damaged { damage: damage.clone() });
            }
        }
        if !self.may_shrink(&contents, choose, pace)? {
            return Ok(None);
        }
        let mut draft = Draft::new(&self.core)?;
        for mut record in contents.records() {
            match self.fate_in_conversion(&record, pace)? {
                Fate::Keep => {
                    record.header = self.moved_header(&record)?;
                    draft.add(&record, pace)?;
                }
                Fate::KeepEnvelope => draft.add_sealed(self.seal_envelope_of(&record)?)?,
                Fate::Drop => {}
                Fate::Damaged(damage) => return Err(StoreError::Damaged { damage }),
            }
        }
        if !is_worthwhile(contents.end, draft.end) {
            return Ok(None);
        }
        draft.finish(pack, self.modified(pack))?;
        Ok(Some(draft))
    }

    /// Eviction takes this for the pack's age.
    pub(crate) fn modified(&self, pack: u64) -> Option<SystemTime> {
        self.core.packs.path(pack).metadata().and_then(|it| it.modified()).ok()
    }

    /// Spares the copy of a pack whose objects are nearly all compressed already.
    fn may_shrink(&self, contents: &Contents<'_>, choose: ChoosePacking, pace: Pace<'_>) -> Result<bool, StoreError> {
        let mut least = contents.end;
        for record in contents.records().filter(|it| it.header.is_plain_object()) {
            if matches!(self.fate(&record)?, Fate::Keep) {
                let first = record.group(0)?;
                pace(first.len() as u64)?;
                if choose(&record.envelope()?, &first) == Packing::Skip {
                    continue;
                }
            }
            least -= record.header.body_bytes;
            if is_worthwhile(contents.end, least) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A record that an interrupted conversion has copied is dropped, but only if that copy verifies.
    fn fate_in_conversion(&self, record: &OpenRecord, pace: Pace<'_>) -> Result<Fate, StoreError> {
        let fate = self.fate(record)?;
        if !matches!(fate, Fate::KeepEnvelope) || self.core.place_of_twin(&record.header)?.is_none() {
            return Ok(fate);
        }
        match self.core.open_object(&record.header.hash).and_then(|twin| twin.verify_paced(pace)) {
            Ok(()) => Ok(Fate::Drop),
            Err(StoreError::Damaged { .. } | StoreError::NotFound { .. }) => Ok(Fate::Keep),
            Err(error) => Err(error),
        }
    }

    /// Gives a finished draft its number and indexes it durably. The same batch takes `replaced` out of the index.
    /// The caller ends the compaction of `source`.
    pub(crate) fn publish(&self, draft: &Draft<'_>, source: u64, replaced: Option<u64>) -> Result<(), StoreError> {
        let core = &self.core;
        core.begin_compaction(source)?;
        let new = (!draft.records.is_empty()).then(|| core.take_pack_number());
        if let Some(pack) = new {
            self.or_end(core.packs.adopt(&draft.spool.path, pack))?;
        }
        let switch = || -> Result<Ticket, EngineError> {
            let (_turn, mut batch, mut tallies) = (core.changing_index(), Batch::new(), TallyChanges::default());
            if let Some(pack) = new {
                core.put_converted(&mut batch, &mut tallies, (pack, source), &draft.records)?;
            }
            if let Some(pack) = replaced {
                core.put_removed(&mut batch, &mut tallies, pack)?;
                batch.put(OBJECTS, mark(COMPACTING, pack), []);
                batch.put(OBJECTS, mark(REPLACED, pack), new.unwrap_or(0).to_le_bytes());
            }
            core.submit_tallied(batch, tallies)
        };
        let submitted = switch();
        if let Some(pack) = new {
            match submitted {
                Ok(_) => {}
                Err(EngineError::DiskFull { .. } | EngineError::BatchTooLarge { .. }) => {
                    self.or_end(core.packs.remove(pack))?;
                }
                // The batch may be on the disk nevertheless, so both packs stay for the next start.
                Err(error) => return Err(error.into()),
            }
            core.pack_is_made(pack);
        }
        Ok(wait_durable(core.engine.as_ref(), submitted?)?)
    }
}

impl Conversion<'_> {
    /// Replaces the pack, or notes that this does not pay. Returns the bytes freed. The caller keeps backups from running.
    pub fn commit(self) -> Result<u64, StoreError> {
        match self.replace() {
            Err(StoreError::Engine(EngineError::DiskFull { detail })) => Err(StoreError::DiskFull { detail }),
            result => result,
        }
    }

    fn replace(&self) -> Result<u64, StoreError> {
        let Self { store, pack, bytes, .. } = *self;
        let (core, engine, mut batch) = (&store.core, store.core.engine.as_ref(), Batch::new());
        store.check_alive()?;
        if store.check_removable(pack)? != bytes {
            return Err(StoreError::PackInUse { pack });
        }
        let Some(draft) = &self.draft else {
            let (_turn, mut tallies) = (core.changing_index(), TallyChanges::default());
            tallies.of(engine, pack)?.is_due = false;
            return Ok(core.submit_tallied(batch, tallies).map(|_| 0)?);
        };
        index::put_watermark(&mut batch, pack, bytes);
        engine.submit(batch)?;
        core.packs.remove_stub(pack)?;
        store.publish(draft, pack, Some(pack))?;
        store.or_end(core.packs.remove(pack))?;
        core.unmark_replaced(pack)?;
        core.end_compaction(pack)?;
        Ok(bytes.saturating_sub(draft.end))
    }
}

impl Core {
    /// Where the index has the object, if that record has the same receipt number.
    fn place_of_twin(&self, header: &Header) -> Result<Option<Place>, EngineError> {
        Ok(match index::entry(self.engine.as_ref(), &header.hash)? {
            Some(Entry::Live { place, receipt, .. } | Entry::Damaged { place, receipt, .. }) => {
                (header.kind == RecordKind::Object && receipt == header.receipt).then_some(place)
            }
            _ => None,
        })
    }

    /// Indexes the first records of a converted pack as catalogued.
    fn put_converted(
        &self,
        batch: &mut Batch,
        tallies: &mut TallyChanges,
        (pack, source): (u64, u64),
        records: &[(Header, u64)],
    ) -> Result<(), EngineError> {
        let (view, mut changes) = (self.engine.as_ref(), IndexChanges::default());
        let tally = tallies.of(view, pack)?;
        tally.source = source;
        for (header, offset) in records {
            changes.add(view, header, Place { pack, offset: *offset })?;
            tally.count(header, *offset, true);
        }
        changes.put(batch);
        if let Some((header, offset)) = records.last() {
            index::put_watermark(batch, pack, offset + header.record_bytes());
        }
        Ok(())
    }

    fn unmark_replaced(&self, pack: u64) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        batch.delete(OBJECTS, mark(REPLACED, pack));
        Ok(self.engine.submit(batch).map(drop)?)
    }

    /// At a start, removes the packs whose conversion was interrupted after step 3. If a successor is not whole, the
    /// index is pointed back at the old pack.
    pub(crate) fn remove_replaced(&self) -> Result<(), StoreError> {
        let view = self.engine.as_ref();
        for (pack, successor) in index::offsets(view, &[REPLACED])? {
            self.skip_pack(pack);
            if self.packs.file_bytes(successor)? < index::expected_bytes(view, successor)? {
                self.point_back(pack, successor)?;
            } else if self.packs.path(pack).exists() {
                self.packs.remove(pack)?;
            }
            self.unmark_replaced(pack)?;
        }
        Ok(())
    }

    fn point_back(&self, pack: u64, successor: u64) -> Result<(), StoreError> {
        if !self.packs.path(pack).exists() {
            return Ok(());
        }
        let (objects, end) = restored::objects_in_file(&self.packs.path(pack), pack, &self.keys)?;
        let mut batch = Batch::new();
        Tally::of(&objects, end).put(&mut batch, pack);
        index::put_watermark(&mut batch, pack, end);
        batch.put(OBJECTS, mark(blanking::UNDATED, pack), []);
        for (header, place) in objects {
            if self.place_of_twin(&header)?.is_some_and(|it| it.pack == successor) {
                let Header { hash, receipt, body_bytes, .. } = header;
                index::put_entry(&mut batch, &hash, Entry::Live { place, receipt, body_bytes });
            }
        }
        Ok(self.engine.submit(batch).map(drop)?)
    }

    /// At a start, indexes what the catalogue already has of a converted pack that the index does not know: a scan would
    /// file withdrawn objects again. Returns the offset from which the pack must be scanned.
    pub(crate) fn adopt_converted(&self, pack: u64, source: u64) -> Result<u64, StoreError> {
        let view = self.engine.as_ref();
        let Some(contents) = Contents::of_pack(self, pack)? else { return Ok(0) };
        let readable = contents.unreadable.first().map_or(u64::MAX, |it| it.0.start);
        let whole = contents.records().take_while(|it| it.place.offset < readable && !it.is_blank(&self.keys));
        let mut records = &contents.headers[..whole.count()];
        if view.get(OBJECTS, &mark(COMPACTING, source))?.is_none() {
            // The index is older than the conversion. The records have kept their order, and their numbers.
            let catalogued = self.catalogued_receipts(source)?;
            while let Some(((last, _), before)) = records.split_last()
                && !catalogued.contains(&last.receipt)
                && !self.was_catalogued_in(source, last)?
            {
                records = before;
            }
        }
        let (mut batch, mut tallies) = (Batch::new(), TallyChanges::default());
        self.put_converted(&mut batch, &mut tallies, (pack, source), records)?;
        self.submit_tallied(batch, tallies)?;
        Ok(index::watermark(view, pack)?)
    }

    /// The catalogued records of a pack, if it is on this disk and has no gap.
    fn catalogued_receipts(&self, pack: u64) -> Result<BTreeSet<ReceiptId>, StoreError> {
        let view = self.engine.as_ref();
        if self.packs.readable(pack)?.is_none() || !index::gaps(view, pack)?.is_empty() {
            return Ok(BTreeSet::new());
        }
        let (watermark, contents) = (index::watermark(view, pack)?, Contents::of_pack(self, pack)?);
        Ok(contents.iter().flat_map(|it| &it.headers).filter(|it| it.1 < watermark).map(|it| it.0.receipt).collect())
    }

    /// Whether this record of `source` and all before it are catalogued.
    fn was_catalogued_in(&self, source: u64, header: &Header) -> Result<bool, EngineError> {
        let view = self.engine.as_ref();
        let Some(Place { pack, offset }) = self.place_of_twin(header)? else { return Ok(false) };
        Ok((pack == source || Tally::read(view, pack)?.source == source)
            && offset < index::watermark(view, pack)?
            && index::gaps(view, pack)?.is_empty())
    }
}
