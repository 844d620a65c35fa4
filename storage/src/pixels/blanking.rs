//! Overwrites the records of removed objects in local packs that are not worth compacting. No other record moves.
//!
//! A *blank* record keeps its header. An authenticated marker follows, which tells it from damage, and then zeros.
//!
//! Table [`OBJECTS`], with big-endian numbers and Unix milliseconds:
//! ```text
//! 'U' pack 8 -> nothing              it has lost an object since the last `date_deletions`
//! 'u' pack 8 -> time 8               since when it awaits blanking; 0 if unknown
//! 'z' pack 8 -> (start 8, end 8)*    its blank records
//! 'B' pack 8 -> nothing              it was blanked, and may be worth compacting
//! 'Z'        -> time 8, pack 8       when the pass over all packs began, and where it continues
//! ```

use std::fs::{File, FileTimes};
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::time::Duration;

use crate::engine::{Batch, View, wait_durable};
use crate::pixels::error::StoreError;
use crate::pixels::index::{self, Entry, OBJECTS};
use crate::pixels::read::OpenRecord;
use crate::pixels::record::{HEADER_BYTES, PACK_HEADER_BYTES, RecordKind};
use crate::pixels::restored::{mark, marked};
use crate::pixels::seal::{CHECK_BYTES, Keyring};
use crate::pixels::store::PixelStore;
use crate::pixels::walk::{Step, Walk};

pub(crate) const UNDATED: u8 = b'U';
pub(crate) const DATED: u8 = b'u';
pub(crate) const BLANKED: u8 = b'z';
pub(crate) const SPARSE: u8 = b'B';
pub(crate) const PASS_KEY: &[u8] = b"Z";
/// The packs that the pass queues at a time.
const PASS_PACKS: usize = 512;
const PIECE_BYTES: u64 = 1 << 20;
/// Copies and backups notice the change by the file's time, and eviction takes that for the pack's age.
const TIME_STEP: Duration = Duration::from_secs(2);
/// Up to this much more depends on the records, so that a restored node which blanks others gets another time.
const TIME_SPREAD_NS: u64 = 500_000_000;

fn numbers(bytes: &[u8]) -> Vec<u64> {
    bytes.as_chunks::<8>().0.iter().copied().map(u64::from_be_bytes).collect()
}

pub(crate) fn blank_ranges(view: &dyn View, pack: u64) -> Result<Vec<Range<u64>>, StoreError> {
    let stored = numbers(&view.get(OBJECTS, &mark(BLANKED, pack))?.unwrap_or_default());
    Ok(stored.as_chunks::<2>().0.iter().map(|&[start, end]| start..end).collect())
}

fn is_indexed(view: &dyn View, record: &OpenRecord) -> Result<bool, StoreError> {
    let entry = index::entry(view, &record.header.hash)?;
    Ok(matches!(entry, Some(Entry::Live { place, .. } | Entry::Damaged { place, .. }) if place == record.place))
}

/// Whether a record that does not verify is no loss. An index that is older than the pack may still need a blank one.
pub(crate) fn is_given_up(view: &dyn View, keys: &Keyring, record: &OpenRecord) -> Result<bool, StoreError> {
    Ok(record.is_blank(keys) && !is_indexed(view, record)?)
}

/// Returns whether the file had anything else there.
fn overwrite(file: &File, offset: u64, wanted: &[u8]) -> io::Result<bool> {
    let mut found = vec![0; wanted.len()];
    if file.read_exact_at(&mut found, offset).is_ok() && found == wanted {
        return Ok(false);
    }
    file.write_all_at(wanted, offset).map(|()| true)
}

/// The markers and a new time are durable first, so that a crash leaves nothing that looks damaged or unchanged.
fn write_blanks(file: &File, records: &[OpenRecord], keys: &Keyring) -> io::Result<()> {
    let spread_ns = records.iter().flat_map(|it| numbers(&it.header.salt)).fold(0, u64::wrapping_add) % TIME_SPREAD_NS;
    let (time, mut has_changed) = (file.metadata()?.modified()? + TIME_STEP + Duration::from_nanos(spread_ns), false);
    let (body, zeros) = (|it: &OpenRecord| it.place.offset + HEADER_BYTES as u64, vec![0; PIECE_BYTES as usize]);
    for record in records {
        has_changed |= overwrite(file, body(record), &record.blank_marker(keys))?;
    }
    file.sync_all()?;
    for record in records {
        for offset in (body(record) + CHECK_BYTES as u64..record.end()).step_by(zeros.len()) {
            has_changed |= overwrite(file, offset, &zeros[..PIECE_BYTES.min(record.end() - offset) as usize])?;
        }
    }
    if has_changed {
        // Only setting both times is reported as a change of attributes.
        file.set_times(FileTimes::new().set_accessed(time).set_modified(time))?;
    }
    file.sync_all()
}

impl PixelStore {
    /// Brings [`Self::packs_with_deletions`] up to date. It must not run beside [`Self::blank`].
    pub fn date_deletions(&self, now_ms: u64) -> Result<(), StoreError> {
        let (engine, mut batch) = (self.core.engine.as_ref(), Batch::new());
        for pack in marked(engine, UNDATED)? {
            batch.delete(OBJECTS, mark(UNDATED, pack));
            self.date(&mut batch, pack, now_ms)?;
        }
        self.continue_pass(&mut batch, now_ms)?;
        if !batch.is_empty() {
            engine.submit(batch)?;
        }
        Ok(())
    }

    fn date(&self, batch: &mut Batch, pack: u64, since_ms: u64) -> Result<(), StoreError> {
        if self.core.packs.path(pack).exists() && self.core.engine.get(OBJECTS, &mark(DATED, pack))?.is_none() {
            batch.put(OBJECTS, mark(DATED, pack), since_ms.to_be_bytes());
        }
        Ok(())
    }

    /// Queues every pack once: earlier releases noted no deletion, and a restored pack may be older than the index.
    fn continue_pass(&self, batch: &mut Batch, now_ms: u64) -> Result<(), StoreError> {
        let stored = numbers(&self.core.engine.get(OBJECTS, PASS_KEY)?.unwrap_or_default());
        let [since_ms, from] = <[u64; 2]>::try_from(stored).unwrap_or([now_ms, 0]);
        if from == u64::MAX
            || self.has_pending()?
            || self.packs_with_deletions()?.iter().filter(|it| it.1 == since_ms).count() >= PASS_PACKS
        {
            return Ok(());
        }
        let packs = Vec::from_iter(self.core.packs.list()?.into_iter().filter(|pack| *pack >= from));
        packs.iter().take(PASS_PACKS).try_for_each(|pack| self.date(batch, *pack, since_ms))?;
        let next = packs.get(PASS_PACKS).copied().unwrap_or(u64::MAX);
        batch.put(OBJECTS, PASS_KEY, [since_ms, next].map(u64::to_be_bytes).concat());
        Ok(())
    }

    /// The local packs that may hold removed objects, each with the time since when.
    pub fn packs_with_deletions(&self) -> Result<Vec<(u64, u64)>, StoreError> {
        let mut packs = Vec::new();
        index::for_each_row(self.core.engine.as_ref(), DATED, |key, value| {
            packs.extend(numbers(key).into_iter().zip(numbers(value)));
        })?;
        packs.retain(|(pack, _)| self.core.packs.path(*pack).exists());
        Ok(packs)
    }

    /// Where a pack may differ from a copy that was made when its file had another time.
    pub fn blank_ranges(&self, pack: u64) -> Result<Vec<Range<u64>>, StoreError> {
        blank_ranges(self.core.engine.as_ref(), pack)
    }

    /// Blanks a local pack's removed objects. The growing pack is only completed, and stays due, as does one that is
    /// being converted or compacted. The caller keeps backups from running.
    pub fn blank(&self, pack: u64, now_ms: u64) -> Result<(), StoreError> {
        let Ok(_claim) = self.core.claim(pack) else { return Ok(()) };
        let (engine, mut batch, is_incomplete) = (self.core.engine.as_ref(), Batch::new(), self.is_incomplete(pack));
        let (records, has_duplicates) = self.removed_records(pack)?;
        if !records.is_empty() {
            if is_incomplete {
                self.appender.request_roll();
                return Ok(());
            }
            let ranges = records.chunk_by(|a, b| a.end() == b.place.offset);
            let ends = ranges.flat_map(|run| [run[0].place.offset, run[run.len() - 1].end()]);
            batch.put(OBJECTS, mark(BLANKED, pack), Vec::from_iter(ends.flat_map(u64::to_be_bytes)));
            batch.put(OBJECTS, mark(SPARSE, pack), []);
            wait_durable(engine, engine.submit(std::mem::take(&mut batch))?)?;
            write_blanks(&self.core.packs.open_for_append(pack)?, &records, &self.core.keys)
                .map_err(|error| StoreError::io("overwriting deleted objects", &self.core.packs.path(pack), &error))?;
        }
        if has_duplicates {
            batch.put(OBJECTS, mark(DATED, pack), now_ms.to_be_bytes());
        } else {
            batch.delete(OBJECTS, mark(DATED, pack));
        }
        Ok(engine.submit(batch).map(drop)?)
    }

    /// Also returns whether the pack has an object that lives elsewhere, whose removal will note only that other pack.
    fn removed_records(&self, pack: u64) -> Result<(Vec<OpenRecord>, bool), StoreError> {
        let (mut records, mut has_duplicates, keys) = (Vec::new(), false, &self.core.keys);
        // The offsets must be those of the file that is there now.
        self.core.packs.close(pack);
        let Some(file) = self.core.packs.handle(pack)? else { return Ok((records, false)) };
        let end = self.core.packs.file_bytes(pack)?;
        let mut walk = Walk { file, pack, offset: PACK_HEADER_BYTES as u64, end, keys };
        loop {
            let step =
                walk.next().map_err(|error| StoreError::io("reading a pack", &self.core.packs.path(pack), &error));
            let record = match step? {
                Step::Record(record) => record,
                Step::Damage(_) => continue,
                Step::Newer => return Err(StoreError::NewerFormat { pack }),
                Step::Unfinished(_) | Step::End => return Ok((records, has_duplicates)),
            };
            let header = &record.header;
            if header.kind == RecordKind::Tombstone || is_indexed(self.core.engine.as_ref(), &record)? {
                continue;
            }
            if self.core.forgotten(&header.hash)?.is_some_and(|it| it > header.receipt) || record.is_blank(keys) {
                records.push(record);
            } else {
                has_duplicates |= header.kind == RecordKind::Object;
            }
        }
    }
}
