//! Where objects are, kept in the engine: a cache of what the packs say, written lazily and never waited for.
//!
//! Table [`OBJECTS`]:
//! ```text
//! 'o' hash algorithm, hash 32 -> version 1 | 1 live | pack 8 | offset 8 | receipt 8 | body bytes 8
//!                                version 1 | 2 forgotten | receipt 8
//!                                version 1 | 3 damaged | pack 8 | offset 8 | receipt 8 | body bytes 8 | kind 8
//! 'w' pack 8                  -> offset 8: records before it are indexed, and settled by the catalogue, but for gaps
//! 'e' pack 8                  -> offset 8: the end of the last indexed record
//! 'h' pack 8, offset 8        -> end 8: unreadable bytes that are written off, because they hold no object any more
//! 'v' pack 8                  -> the stub of an evicted pack
//! 'g' pack 8, offset 8        -> end 8: a gap, bytes before the watermark that no start could read yet
//! 's'                         -> highest receipt number in use 8
//! 'd', 'c'                    -> see `damages`
//! 'r', 'x'                    -> see `redaction`
//! 'U', 'u', 'Z', 'z', 'B'     -> see `blanking`
//! 'p', 'm', 'k'               -> see `restored`
//! 'N', 'n'                    -> see `carried`
//! 'T', 't'                    -> see `tally`
//! 'K'                         -> see `conversion`
//! 'M'                         -> see `moved`
//! 'F'                         -> see `checkpoint`
//! 'C'                         -> left to the caller: where its check of the engine's tables continues
//! ```
//! Numbers in keys are big-endian, so that they sort; values are little-endian.
//!
//! Invariant: an index entry is submitted before the watermark that covers its record. The engine keeps a prefix of
//! the order of submission, so a watermark that survives a crash speaks of entries that did too; and when the index
//! is lost altogether, scanning the packs from their beginnings makes it again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use crate::engine::{Batch, EngineError, Table, View};
use crate::pixels::cold::Stub;
use crate::pixels::error::DamageKind;
use crate::pixels::hash::ObjectHash;
use crate::pixels::record::{Header, Place, ReceiptId, RecordKind};
use crate::pixels::{blanking, carried, redaction, restored, tally};

/// The engine's table that the pixel store owns; open the engine with it.
pub const OBJECTS: Table = "objects";

const ENTRY_VERSION: u8 = 1;
const LIVE: u8 = 1;
const FORGOTTEN: u8 = 2;
const DAMAGED: u8 = 3;
/// Rows that are read at a time.
const PAGE: usize = 4096;
/// Packs that a pass looks at in one step.
const PAGE_PACKS: usize = if cfg!(test) { 3 } else { 256 };

/// What the index says of a hash.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Entry {
    Live {
        place: Place,
        receipt: ReceiptId,
        body_bytes: u64,
    },
    Forgotten {
        receipt: ReceiptId,
    },
    /// The record at `place` was found damaged: the object is not here, and a record with its bytes is welcome.
    Damaged {
        place: Place,
        receipt: ReceiptId,
        body_bytes: u64,
        what: DamageKind,
    },
}

impl Entry {
    fn encode(self) -> Vec<u8> {
        let mut bytes = vec![ENTRY_VERSION];
        match self {
            Entry::Live { place, receipt, body_bytes } => {
                bytes.push(LIVE);
                for number in [place.pack, place.offset, receipt.0, body_bytes] {
                    bytes.extend(number.to_le_bytes());
                }
            }
            Entry::Forgotten { receipt } => {
                bytes.push(FORGOTTEN);
                bytes.extend(receipt.0.to_le_bytes());
            }
            Entry::Damaged { place, receipt, body_bytes, what } => {
                bytes.push(DAMAGED);
                for number in [place.pack, place.offset, receipt.0, body_bytes, what.number().into()] {
                    bytes.extend(number.to_le_bytes());
                }
            }
        }
        bytes
    }

    fn decode(bytes: &[u8]) -> Option<Self> {
        let (&[version, state], numbers) = bytes.split_first_chunk()?;
        let numbers: Vec<u64> = numbers.chunks(8).map(number).collect::<Option<_>>()?;
        match (version, state, numbers.as_slice()) {
            (ENTRY_VERSION, LIVE, &[pack, offset, receipt, body_bytes]) => {
                Some(Entry::Live { place: Place { pack, offset }, receipt: ReceiptId(receipt), body_bytes })
            }
            (ENTRY_VERSION, DAMAGED, &[pack, offset, receipt, body_bytes, what]) => {
                let what = DamageKind::of_number(u8::try_from(what).ok()?)?;
                let (place, receipt) = (Place { pack, offset }, ReceiptId(receipt));
                Some(Entry::Damaged { place, receipt, body_bytes, what })
            }
            (ENTRY_VERSION, FORGOTTEN, &[receipt]) => Some(Entry::Forgotten { receipt: ReceiptId(receipt) }),
            _ => None,
        }
    }
}

fn number(bytes: &[u8]) -> Option<u64> {
    Some(u64::from_le_bytes(bytes.try_into().ok()?))
}

fn object_key(hash: &ObjectHash) -> Vec<u8> {
    [b"o".as_slice(), &hash.to_bytes()].concat()
}

fn watermark_key(pack: u64) -> Vec<u8> {
    [b"w".as_slice(), &pack.to_be_bytes()].concat()
}

fn gaps_prefix(pack: u64) -> Vec<u8> {
    [b"g".as_slice(), &pack.to_be_bytes()].concat()
}

fn gap_key(pack: u64, gap: &Range<u64>) -> Vec<u8> {
    [gaps_prefix(pack).as_slice(), &gap.start.to_be_bytes()].concat()
}

const RECEIPT_KEY: &[u8] = b"s";

/// What the index says of `hash`. An entry of a newer version is an error: guessing could hide an object.
pub(crate) fn entry(view: &dyn View, hash: &ObjectHash) -> Result<Option<Entry>, EngineError> {
    let Some(bytes) = view.get(OBJECTS, &object_key(hash))? else { return Ok(None) };
    let unreadable = || EngineError::Corrupt { detail: format!("index entry of {hash}") };
    Entry::decode(&bytes).map(Some).ok_or_else(unreadable)
}

/// Entries that change together; later records see the changes of earlier ones.
#[derive(Default)]
pub(crate) struct IndexChanges {
    entries: BTreeMap<ObjectHash, Entry>,
    redactions: Vec<Vec<u8>>,
    /// The rows that carry objects which are now deleted.
    carried: Vec<Vec<u8>>,
    /// The packs with an object's record that the index no longer names.
    vacated: BTreeSet<u64>,
}

impl IndexChanges {
    /// Takes in what a record at `place` means. The newest statement about a hash wins, and of two copies of one
    /// record the one in the newer place.
    pub(crate) fn add(&mut self, view: &dyn View, header: &Header, place: Place) -> Result<(), EngineError> {
        let known = match self.entries.get(&header.hash) {
            Some(entry) => Some(*entry),
            None => entry(view, &header.hash)?,
        };
        let receipt = header.receipt;
        let is_newest = match known {
            Some(
                Entry::Live { place: known_place, receipt: known, .. }
                | Entry::Damaged { place: known_place, receipt: known, .. },
            ) => (receipt, place) > (known, known_place),
            Some(Entry::Forgotten { receipt: known }) => receipt > known,
            None => true,
        };
        let entry = match header.kind {
            RecordKind::Object => Entry::Live { place, receipt, body_bytes: header.body_bytes },
            RecordKind::Tombstone => Entry::Forgotten { receipt },
            RecordKind::Receipt => return Ok(()),
        };
        self.vacated.extend(match known {
            Some(Entry::Live { place: old, .. } | Entry::Damaged { place: old, .. }) if is_newest || old == place => {
                (old != place).then_some(old.pack)
            }
            _ => (!is_newest && header.kind == RecordKind::Object).then_some(place.pack),
        });
        if is_newest {
            self.entries.insert(header.hash, entry);
            if header.kind == RecordKind::Tombstone {
                self.redactions.extend(redaction::queue_keys(view, header)?);
                self.carried.extend(carried::keys(view, &header.hash)?);
            }
        }
        Ok(())
    }

    pub(crate) fn put(self, batch: &mut Batch) {
        for key in self.redactions {
            batch.put(OBJECTS, key, Vec::<u8>::new());
        }
        for pack in self.vacated {
            batch.put(OBJECTS, restored::mark(blanking::UNDATED, pack), []);
        }
        for key in self.carried {
            batch.delete(OBJECTS, key);
        }
        for (hash, entry) in self.entries {
            put_entry(batch, &hash, entry);
        }
    }
}

pub(crate) fn put_entry(batch: &mut Batch, hash: &ObjectHash, entry: Entry) {
    batch.put(OBJECTS, object_key(hash), entry.encode());
}

/// How far into `pack` records are indexed and settled.
pub(crate) fn watermark(view: &dyn View, pack: u64) -> Result<u64, EngineError> {
    Ok(view.get(OBJECTS, &watermark_key(pack))?.and_then(|bytes| number(&bytes)).unwrap_or(0))
}

pub(crate) fn put_watermark(batch: &mut Batch, pack: u64, offset: u64) {
    batch.put(OBJECTS, watermark_key(pack), offset.to_le_bytes());
}

pub(crate) fn delete_watermark(batch: &mut Batch, pack: u64) {
    batch.delete(OBJECTS, watermark_key(pack));
    batch.delete(OBJECTS, end_key(pack));
    batch.delete(OBJECTS, stub_key(pack));
    for kind in
        [blanking::UNDATED, blanking::DATED, blanking::BLANKED, blanking::SPARSE, restored::COMPACTING, tally::TALLY]
    {
        batch.delete(OBJECTS, restored::mark(kind, pack));
    }
}

/// What the watermark of `pack` has passed unread, ascending. No more than it has records.
pub(crate) fn gaps(view: &dyn View, pack: u64) -> Result<Vec<Range<u64>>, EngineError> {
    ranges(view, &gaps_prefix(pack))
}

fn ranges(view: &dyn View, prefix: &[u8]) -> Result<Vec<Range<u64>>, EngineError> {
    let pairs = view.scan_prefix(OBJECTS, prefix, usize::MAX)?;
    let gap = |key: &[u8], end: &[u8]| Some(u64::from_be_bytes(*key.last_chunk()?)..number(end)?);
    Ok(pairs.iter().filter_map(|(key, end)| gap(key, end)).collect())
}

/// Whether the record at `place` is yet to be handed to the catalogue, by a start that can read it.
pub(crate) fn is_in_gap(view: &dyn View, place: Place) -> Result<bool, EngineError> {
    Ok(gaps(view, place.pack)?.iter().any(|gap| gap.contains(&place.offset)))
}

pub(crate) fn put_gap(batch: &mut Batch, pack: u64, gap: &Range<u64>) {
    batch.put(OBJECTS, gap_key(pack, gap), gap.end.to_le_bytes());
}

pub(crate) fn delete_gap(batch: &mut Batch, pack: u64, gap: &Range<u64>) {
    batch.delete(OBJECTS, gap_key(pack, gap));
}

pub(crate) fn highest_receipt(view: &dyn View) -> Result<ReceiptId, EngineError> {
    Ok(ReceiptId(view.get(OBJECTS, RECEIPT_KEY)?.and_then(|bytes| number(&bytes)).unwrap_or(0)))
}

pub(crate) fn put_highest_receipt(batch: &mut Batch, receipt: ReceiptId) {
    batch.put(OBJECTS, RECEIPT_KEY, receipt.0.to_le_bytes());
}

fn end_key(pack: u64) -> Vec<u8> {
    [b"e".as_slice(), &pack.to_be_bytes()].concat()
}

pub(crate) fn put_end(batch: &mut Batch, pack: u64, end: u64) {
    batch.put(OBJECTS, end_key(pack), end.to_le_bytes());
}

fn stub_key(pack: u64) -> Vec<u8> {
    [b"v".as_slice(), &pack.to_be_bytes()].concat()
}

pub(crate) fn stub(view: &dyn View, pack: u64) -> Result<Option<Stub>, EngineError> {
    Ok(view.get(OBJECTS, &stub_key(pack))?.and_then(|stored| Stub::decode(&stored)))
}

pub(crate) fn put_stub(batch: &mut Batch, stub: &Stub) {
    batch.put(OBJECTS, stub_key(stub.pack), stub.encode());
    put_end(batch, stub.pack, stub.bytes);
}

/// The least that a pack must hold. Packs of earlier releases have only a watermark.
pub(crate) fn expected_bytes(view: &dyn View, pack: u64) -> Result<u64, EngineError> {
    let end = view.get(OBJECTS, &end_key(pack))?.and_then(|bytes| number(&bytes));
    Ok(watermark(view, pack)?.max(end.unwrap_or(0)))
}

/// [`expected_bytes`] of every pack that the index knows.
pub(crate) fn expected_packs(view: &dyn View) -> Result<BTreeMap<u64, u64>, EngineError> {
    offsets(view, b"we")
}

/// A part of [`expected_packs`].
pub(crate) struct PackPage {
    pub(crate) expected: BTreeMap<u64, u64>,
    /// Where the next page begins.
    pub(crate) next: Option<u64>,
}

/// The number that follows the kind in a key.
pub(crate) fn pack_in(key: &[u8]) -> Option<u64> {
    key.get(1..)?.first_chunk().copied().map(u64::from_be_bytes)
}

pub(crate) fn packs_from(view: &dyn View, from: u64) -> Result<PackPage, EngineError> {
    let mut expected = BTreeMap::<u64, u64>::new();
    for kind in *b"we" {
        for (key, value) in view.scan(OBJECTS, &restored::mark(kind, from), Some(&[kind + 1]), PAGE_PACKS + 1)? {
            if let (Some(pack), Some(bytes)) = (pack_in(&key), number(&value)) {
                let known = expected.entry(pack).or_insert(0);
                *known = bytes.max(*known);
            }
        }
    }
    let next = expected.keys().nth(PAGE_PACKS).copied();
    expected.retain(|pack, _| next.is_none_or(|next| *pack < next));
    Ok(PackPage { expected, next })
}

/// The highest of [`expected_packs`], or zero.
pub(crate) fn highest_pack(view: &dyn View) -> Result<u64, EngineError> {
    let mut highest = 0;
    for kind in *b"we" {
        for (key, _) in view.scan_back(OBJECTS, &[kind], Some(&[kind + 1]), 1)? {
            highest = pack_in(&key).unwrap_or(0).max(highest);
        }
    }
    Ok(highest)
}

/// The packs with a gap, or with bytes that are written off.
pub(crate) fn packs_with_unread_bytes(view: &dyn View) -> Result<BTreeSet<u64>, EngineError> {
    let mut packs = BTreeSet::new();
    for kind in *b"gh" {
        for_each_row(view, kind, |key, _| packs.extend(key.first_chunk::<8>().copied().map(u64::from_be_bytes)))?;
    }
    Ok(packs)
}

/// Each pack's greatest offset in the rows of these kinds.
pub(crate) fn offsets(view: &dyn View, kinds: &[u8]) -> Result<BTreeMap<u64, u64>, EngineError> {
    let mut packs = BTreeMap::new();
    for &kind in kinds {
        for_each_row(view, kind, |key, value| {
            if let (Ok(pack), Some(bytes)) = (key.try_into(), number(value)) {
                let known = packs.entry(u64::from_be_bytes(pack)).or_insert(0);
                *known = bytes.max(*known);
            }
        })?;
    }
    Ok(packs)
}

/// Visits every object that has not been deleted.
pub(crate) fn for_each_place(view: &dyn View, mut visit: impl FnMut(ObjectHash, Place)) -> Result<(), EngineError> {
    for_each_row(view, b'o', |key, value| {
        if let (Ok(hash), Some(Entry::Live { place, .. } | Entry::Damaged { place, .. })) =
            (ObjectHash::from_bytes(key), Entry::decode(value))
        {
            visit(hash, place);
        }
    })
}

/// The keys are passed without their kind.
pub(crate) fn for_each_row(view: &dyn View, kind: u8, mut visit: impl FnMut(&[u8], &[u8])) -> Result<(), EngineError> {
    let mut from = vec![kind];
    loop {
        let page = view.scan(OBJECTS, &from, Some(&[kind + 1]), PAGE)?;
        page.iter().for_each(|(key, value)| visit(&key[1..], value));
        match page.last() {
            Some((last, _)) if page.len() == PAGE => from = [last.as_slice(), &[0]].concat(),
            _ => return Ok(()),
        }
    }
}

fn written_off_prefix(pack: u64) -> Vec<u8> {
    [b"h".as_slice(), &pack.to_be_bytes()].concat()
}

pub(crate) fn put_written_off(batch: &mut Batch, pack: u64, range: &Range<u64>) {
    let key = [written_off_prefix(pack).as_slice(), &range.start.to_be_bytes()].concat();
    batch.put(OBJECTS, key, range.end.to_le_bytes());
}

pub(crate) fn is_written_off(view: &dyn View, pack: u64, range: &Range<u64>) -> Result<bool, EngineError> {
    Ok(ranges(view, &written_off_prefix(pack))?.iter().any(|it| it.start <= range.start && range.end <= it.end))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_of_version_1_have_these_bytes() {
        let place = Place { pack: 2, offset: 32 };
        let live = Entry::Live { place, receipt: ReceiptId(3), body_bytes: 4 };
        let forgotten = Entry::Forgotten { receipt: ReceiptId(5) };
        let damaged = Entry::Damaged { place, receipt: ReceiptId(3), body_bytes: 4, what: DamageKind::Body };
        let table = [
            (live, "01010200000000000000200000000000000003000000000000000400000000000000"),
            (forgotten, "01020500000000000000"),
            (damaged, "010302000000000000002000000000000000030000000000000004000000000000000200000000000000"),
        ];
        for (entry, golden) in table {
            assert_eq!(hex::encode(entry.encode()), golden);
            assert_eq!(Entry::decode(&entry.encode()), Some(entry));
        }
        for bytes in [&b""[..], b"\x01", b"\x02\x01", b"\x01\x02\x00", b"\x01\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00"]
        {
            assert_eq!(Entry::decode(bytes), None);
        }
    }
}
