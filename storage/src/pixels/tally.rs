//! Counts what compression has saved in each pack, and which packs await conversion.
//!
//! Table [`OBJECTS`]; numbers in keys are big-endian:
//! ```text
//! 't' pack 8 -> end 8 | saved 8 | awaits conversion 8 | source 8: see `Tally`
//! 'T'        -> pack 8: the highest pack when a release with compression first opened this index
//! ```
//! A pack without a row is from an earlier release. The sums are kept in memory, and counted when they are first needed.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{MutexGuard, PoisonError};
use std::time::Duration;

use crate::engine::{Batch, EngineError, Ticket, View};
use crate::pixels::core::Core;
use crate::pixels::error::StoreError;
use crate::pixels::index::{self, OBJECTS};
use crate::pixels::record::{Header, PACK_HEADER_BYTES, Place};
use crate::pixels::restored::{self, mark};
use crate::pixels::scope::troubled_packs;
use crate::pixels::store::PixelStore;

pub(crate) const TALLY: u8 = b't';
const LAST_EARLIER_KEY: &[u8] = b"T";
/// Lets a waiting writer wake up between two pages. The index's lock is not fair.
const COUNTING_PAUSE: Duration = Duration::from_micros(200);

/// The two kinds of packs that await conversion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Backlog {
    Recent,
    /// From before the upgrade, or before the index was rebuilt from the packs.
    Earlier,
}

/// Sums over all packs, the evicted ones included.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Savings {
    /// What they would take without compression.
    pub original_bytes: u64,
    pub stored_bytes: u64,
    /// The packs of [`Backlog::Recent`].
    pub recent_bytes: u64,
    /// The packs of [`Backlog::Earlier`].
    pub earlier_bytes: u64,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Tally {
    /// The records before this offset are counted.
    pub(crate) end: u64,
    pub(crate) saved: u64,
    /// Whether it has an object that nobody has tried to compress.
    pub(crate) is_due: bool,
    /// The pack that it was converted from, or zero.
    pub(crate) source: u64,
}

impl Tally {
    pub(crate) fn read(view: &dyn View, pack: u64) -> Result<Self, EngineError> {
        match view.get(OBJECTS, &mark(TALLY, pack))?.as_deref().and_then(Self::decode) {
            Some(tally) => Ok(tally),
            None => index::expected_bytes(view, pack).map(Self::uncounted),
        }
    }

    /// Counts a file that a restore has brought.
    pub(crate) fn of(objects: &[(Header, Place)], end: u64) -> Self {
        let mut tally = Self::default();
        objects.iter().for_each(|(header, place)| tally.count(header, place.offset, false));
        Self { end, ..tally }
    }

    fn uncounted(end: u64) -> Self {
        Self { end, is_due: end > PACK_HEADER_BYTES as u64, ..Self::default() }
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let [end, saved, due, source] = bytes.as_chunks().0.first_chunk::<4>()?.map(u64::from_le_bytes);
        Some(Self { end, saved, is_due: due != 0, source })
    }

    pub(crate) fn put(self, batch: &mut Batch, pack: u64) {
        let numbers = [self.end, self.saved, self.is_due.into(), self.source];
        batch.put(OBJECTS, mark(TALLY, pack), numbers.map(u64::to_le_bytes).as_flattened());
    }

    /// A record that is counted already changes nothing, so a start may scan it again.
    pub(crate) fn count(&mut self, header: &Header, offset: u64, is_tried: bool) {
        if offset >= self.end {
            self.end = offset + header.record_bytes();
            self.saved += header.saved_bytes();
            self.is_due |= header.is_plain_object() && !is_tried && self.source == 0;
        }
    }
}

pub(crate) fn converted_from(view: &dyn View, pack: u64) -> Result<Option<u64>, StoreError> {
    Ok(Some(Tally::read(view, pack)?.source).filter(|source| *source > 0))
}

/// Tallies that change in one batch, each before and after. Hold [`Core::changing_index`] until they are applied.
#[derive(Default)]
pub(crate) struct TallyChanges(BTreeMap<u64, (Tally, Tally)>);

impl TallyChanges {
    pub(crate) fn of(&mut self, view: &dyn View, pack: u64) -> Result<&mut Tally, EngineError> {
        Ok(match self.0.entry(pack) {
            Entry::Occupied(known) => &mut known.into_mut().1,
            Entry::Vacant(new) => &mut new.insert(Tally::read(view, pack).map(|it| (it, it))?).1,
        })
    }

    pub(crate) fn put(&self, batch: &mut Batch) {
        for (pack, (before, after)) in &self.0 {
            if before != after && *after != Tally::default() {
                after.put(batch, *pack);
            }
        }
    }
}

#[derive(Default)]
pub(crate) struct Totals {
    last_earlier: u64,
    /// The sums cover the packs before this one.
    counted_until: u64,
    savings: Savings,
    /// The packs that await conversion, with their lengths.
    due: BTreeMap<u64, u64>,
}

impl Totals {
    pub(crate) fn backlog_of(&self, pack: u64) -> Backlog {
        if pack > self.last_earlier { Backlog::Recent } else { Backlog::Earlier }
    }

    fn replace(&mut self, pack: u64, before: Tally, after: Tally) {
        if pack >= self.counted_until {
            return;
        }
        let adjust = |sum: &mut u64, before: u64, after: u64| *sum = (*sum + after).saturating_sub(before);
        adjust(&mut self.savings.stored_bytes, before.end, after.end);
        adjust(&mut self.savings.original_bytes, before.end + before.saved, after.end + after.saved);
        let was_due = if after.is_due { self.due.insert(pack, after.end) } else { self.due.remove(&pack) };
        let backlog = match self.backlog_of(pack) {
            Backlog::Recent => &mut self.savings.recent_bytes,
            Backlog::Earlier => &mut self.savings.earlier_bytes,
        };
        adjust(backlog, was_due.unwrap_or(0), if after.is_due { after.end } else { 0 });
    }
}

impl Core {
    pub(crate) fn totals(&self) -> MutexGuard<'_, Totals> {
        self.totals.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Submits `batch` with the tallies, and updates the sums.
    pub(crate) fn submit_tallied(&self, mut batch: Batch, tallies: TallyChanges) -> Result<Ticket, EngineError> {
        tallies.put(&mut batch);
        let ticket = self.engine.submit(batch)?;
        let mut totals = self.totals();
        tallies.0.into_iter().for_each(|(pack, (before, after))| totals.replace(pack, before, after));
        Ok(ticket)
    }

    /// Divides the two backlogs at a start, before a new pack is created.
    pub(crate) fn begin_totals(&self) -> Result<(), StoreError> {
        let last_earlier = self.last_earlier()?;
        self.skip_pack(last_earlier);
        *self.totals() = Totals { last_earlier, ..Totals::default() };
        Ok(())
    }

    /// Counts the packs that the sums do not cover yet. Writers wait for one page at most.
    pub(crate) fn count_totals(&self) -> Result<(), StoreError> {
        self.count_pages(usize::MAX).map(drop)
    }

    /// As [`Self::count_totals`], but stops after `limit` pages. Returns whether the sums are complete.
    pub(crate) fn count_pages(&self, limit: usize) -> Result<bool, StoreError> {
        if self.totals().counted_until == u64::MAX {
            return Ok(true);
        }
        let troubled = troubled_packs(self.engine.as_ref())?;
        for _ in 0..limit {
            if !self.count_page(&troubled)? {
                return Ok(true);
            }
            std::thread::park_timeout(COUNTING_PAUSE);
        }
        Ok(false)
    }

    /// Returns whether packs remain.
    fn count_page(&self, troubled: &BTreeSet<u64>) -> Result<bool, StoreError> {
        let _turn = self.changing_index();
        let view = self.engine.as_ref();
        let from = self.totals().counted_until;
        if from == u64::MAX {
            return Ok(false);
        }
        let page = index::packs_from(view, from)?;
        let until = page.next.unwrap_or(u64::MAX);
        let mut tallies = BTreeMap::from_iter(page.expected.iter().map(|(pack, end)| (*pack, Tally::uncounted(*end))));
        for (key, value) in view.scan(OBJECTS, &mark(TALLY, from), Some(&mark(TALLY, until)), usize::MAX)? {
            tallies.extend(index::pack_in(&key).zip(Tally::decode(&value)));
        }
        for (&pack, tally) in tallies.iter_mut().filter(|(_, tally)| tally.is_due) {
            if troubled.contains(&pack) || self.has_stub(pack)? {
                tally.is_due = self.packs.has_file(pack) || restored::pending_bytes(view, pack)?.is_some();
            }
        }
        let mut totals = self.totals();
        totals.counted_until = until;
        for (pack, tally) in tallies {
            totals.replace(pack, Tally::default(), tally);
        }
        Ok(page.next.is_some())
    }

    fn last_earlier(&self) -> Result<u64, EngineError> {
        if let Some(bytes) = self.engine.get(OBJECTS, LAST_EARLIER_KEY)?.and_then(|it| it.try_into().ok()) {
            return Ok(u64::from_le_bytes(bytes));
        }
        let mut batch = Batch::new();
        batch.put(OBJECTS, LAST_EARLIER_KEY, self.highest_pack().to_le_bytes());
        match self.engine.submit(batch) {
            // A full disk must not prevent the start. The next one writes the row.
            Ok(_) | Err(EngineError::DiskFull { .. }) => Ok(self.highest_pack()),
            Err(error) => Err(error),
        }
    }
}

impl PixelStore {
    /// Reads nothing, once the sums are counted.
    pub fn savings(&self) -> Savings {
        // The census reports an index that cannot be read.
        drop(self.core.count_totals());
        self.core.totals().savings
    }

    /// Up to `limit` local, complete packs that await conversion, ascending from `from`.
    pub fn packs_to_convert(&self, backlog: Backlog, from: u64, limit: usize) -> Vec<u64> {
        // The census reports an index that cannot be read.
        drop(self.core.count_totals());
        let first_recent = self.core.totals().last_earlier + 1;
        let (from, until) = match backlog {
            Backlog::Recent => (from.max(first_recent), u64::MAX),
            Backlog::Earlier => (from, first_recent),
        };
        // The writer needs the lock, so it is not held while the disk is asked.
        let next = |from: u64| self.core.totals().due.range(from..).next().map(|it| *it.0).filter(|it| *it < until);
        let due = std::iter::successors(next(from), |pack| next(pack + 1));
        due.filter(|pack| !self.is_incomplete(*pack) && self.core.packs.path(*pack).exists()).take(limit).collect()
    }

    /// The pack that conversion replaced with this one.
    pub fn converted_from(&self, pack: u64) -> Result<Option<u64>, StoreError> {
        converted_from(self.core.engine.as_ref(), pack)
    }

    /// For a run without compression: the next start counts every pack as [`Backlog::Earlier`].
    pub fn defer_compression(&self) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        batch.delete(OBJECTS, LAST_EARLIER_KEY);
        Ok(self.core.engine.submit(batch).map(drop)?)
    }
}
