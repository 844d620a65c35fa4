//! What happens between opening the directory and accepting objects: the packs are scanned from their watermarks.
//! [`Scope`] says which.
//!
//! 1. Every record behind a watermark goes into the index and to the catalogue above, at least once.
//! 2. Nothing that could be a record is destroyed. Cut off is only what never completed, at the end of the newest
//!    appended pack: a record longer than the file, less than a header, zeros. The same goes for a converted pack
//!    that the index does not know, while its source exists. Anything else that does not verify is
//!    reported and left in place.
//! 3. Bodies are verified where a sync may have been missed: in the newest appended pack. All other packs were synced
//!    as a whole before another was begun, and are the scrubber's.
//! 4. A pack that is shorter than its watermark is never appended to: the watermark would hide what comes.
//! 5. What a watermark passes unread is a *gap*, noted in the same write. Each start tries the gaps again: the disk may
//!    be well by then, or the pack restored, and a sender heard success for what lies there.

use std::collections::BTreeSet;
use std::fs::File;
use std::ops::Range;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::engine::{Batch, wait_durable};
use crate::pixels::checkpoint::Origin;
use crate::pixels::cold::Stub;
use crate::pixels::core::Core;
use crate::pixels::error::{Damage, DamageKind, StoreError};
use crate::pixels::hash::ObjectHash;
use crate::pixels::index::{self, Entry, IndexChanges};
use crate::pixels::pack::{PackFile, is_unreadable, read_exact_at, read_file_at};
use crate::pixels::read::OpenRecord;
use crate::pixels::record::{PACK_HEADER_BYTES, PackKind, Place, ReceiptId, RecordKind, decode_pack_header};
use crate::pixels::restored::{self, Bounds};
use crate::pixels::scope::{Depth, Scope};
use crate::pixels::tally::{Tally, TallyChanges};
use crate::pixels::walk::{Step, Walk};

/// Records between two writes of the watermark during a scan: the work that a crash in the middle repeats.
const RECORDS_PER_WATERMARK: u64 = 1024;
/// Receipt numbers that a start leaves to the records that it could not read.
const RECEIPTS_UNREAD_MAX: u64 = 1 << 32;
/// What is written again in one piece.
const REWRITTEN_BYTES: usize = 1024 * 1024;
/// What the kernel keeps, and loses, as a whole.
const PAGE_BYTES: usize = 4096;

/// A record that the catalogue may have missed. It is settled when the callback returns without an error, which it
/// does after having submitted to the engine what it derives.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Recovered {
    pub id: ReceiptId,
    pub kind: RecordKind,
    pub hash: ObjectHash,
    /// Bytes of the object; zero for a tombstone, and for a receipt of an object that is not here.
    pub object_bytes: u64,
    pub envelope: Vec<u8>,
    pub place: Place,
}

/// What a scan found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecoveryReport {
    /// Records handed to the catalogue.
    pub recovered: u64,
    /// Bytes of unfinished writes that were cut off.
    pub cut_bytes: u64,
    pub damages: Vec<Damage>,
}

/// Receives recovered records, in the order of each pack.
pub type OnRecovered<'a> = &'a mut dyn FnMut(Recovered) -> Result<(), StoreError>;

pub(crate) struct Scan<'a> {
    core: &'a Core,
    on_recovered: OnRecovered<'a>,
    /// Records that the catalogue has had, although no watermark may say so.
    moved: BTreeSet<ReceiptId>,
    report: RecoveryReport,
    /// Gaps that came and went, to be written with the next watermarks.
    gaps: Batch,
    /// Also written with the next watermarks.
    tallies: TallyChanges,
}

/// A pack as the directory and the index know it.
struct Candidate {
    pack: u64,
    kind: Option<PackKind>,
    file_bytes: u64,
    watermark: u64,
    /// The least that it must hold.
    expected: u64,
}

impl<'a> Scan<'a> {
    pub(crate) fn new(core: &'a Core, on_recovered: OnRecovered<'a>) -> Self {
        Self {
            core,
            on_recovered,
            moved: BTreeSet::new(),
            report: RecoveryReport::default(),
            gaps: Batch::new(),
            tallies: TallyChanges::default(),
        }
    }

    /// Scans the packs and returns the file to append to, with [`Core::growing`] at its end.
    pub(crate) fn run(mut self, depth: Depth) -> Result<(File, RecoveryReport), StoreError> {
        self.core.skip_receipt(index::highest_receipt(self.core.engine.as_ref())?);
        self.moved = self.core.moved_receipts()?;
        let bounds = Bounds::read(self.core.engine.as_ref())?;
        self.core.skip_pack(bounds.reserved);
        let origin = Origin { directory: self.core.packs.directory_inode()?, reserved: bounds.reserved };
        let stamp = self.core.packs.watch.stamp();
        self.core.remove_replaced()?;
        let scope = Scope::choose(self.core, depth, origin, stamp)?;
        let candidates = self.candidates(&scope, bounds)?;
        let newest = candidates.iter().rev().find(|it| matches!(it.kind, None | Some(PackKind::Appended)));
        let newest = newest.map(|candidate| candidate.pack).filter(|pack| *pack >= scope.newest_from);
        let mut growing = None;
        for candidate in &candidates {
            let is_newest = Some(candidate.pack) == newest && candidate.expected <= candidate.file_bytes;
            let end = self.scan_pack(candidate, is_newest)?;
            if is_newest
                && candidate.kind.is_some()
                && candidate.pack > bounds.reserved
                && index::stub(self.core.engine.as_ref(), candidate.pack)?.is_none()
            {
                growing = Some(Place { pack: candidate.pack, offset: end });
            }
            self.put_watermarks()?;
        }
        if !self.report.damages.is_empty() {
            self.go_on_without_unread()?;
        }
        for pack in restored::marked(self.core.engine.as_ref(), restored::COMPACTING)? {
            self.core.end_compaction(pack)?;
        }
        self.core.begin_totals()?;
        let file = self.open_growing(growing)?;
        self.begin_checkpoints(&scope, origin)?;
        Ok((file, self.report))
    }

    /// A pack that could not be scanned to its end may be back, or whole, by the next start.
    fn begin_checkpoints(&self, scope: &Scope, origin: Origin) -> Result<(), StoreError> {
        let mut unscanned = BTreeSet::from_iter(self.report.damages.iter().map(|damage| damage.place.pack));
        for (&pack, &expected) in &scope.known {
            if index::watermark(self.core.engine.as_ref(), pack)? < expected {
                unscanned.insert(pack);
            }
        }
        let mut checkpoints = self.core.checkpoints();
        checkpoints.unscanned = unscanned;
        checkpoints.origin = Some(origin);
        Ok(())
    }

    /// What is written from here on outranks whatever lies unread, tombstones too, whenever that is read.
    fn go_on_without_unread(&self) -> Result<(), StoreError> {
        let unread_until = ReceiptId(self.core.highest_receipt().0 + RECEIPTS_UNREAD_MAX);
        self.core.skip_receipt(unread_until);
        let is_of_an_object = |damage: &Damage| matches!(damage.what, DamageKind::Body | DamageKind::Groups);
        if !self.report.damages.iter().all(is_of_an_object) {
            self.core.doubt_until(unread_until);
        }
        let mut batch = Batch::new();
        index::put_highest_receipt(&mut batch, unread_until);
        // Or the next start might leap to the same number.
        Ok(wait_durable(self.core.engine.as_ref(), self.core.engine.submit(batch)?)?)
    }

    fn candidates(&mut self, scope: &Scope, bounds: Bounds) -> Result<Vec<Candidate>, StoreError> {
        let lacking = restored::marked(self.core.engine.as_ref(), restored::LACKING)?;
        self.core.has_lacking.store(!lacking.is_empty(), Ordering::SeqCst);
        let Scope { present, evicted, known, .. } = scope;
        for pack in known.keys().copied() {
            self.core.skip_pack(pack);
            if present.binary_search(&pack).is_err()
                && evicted.binary_search(&pack).is_err()
                && (pack > bounds.pending || lacking.contains(&pack))
                && !self.core.restore_stub(pack)?
            {
                self.damaged(pack, PACK_HEADER_BYTES as u64, DamageKind::PackShortened);
            }
        }
        let mut candidates = Vec::with_capacity(present.len());
        for &pack in present {
            self.core.skip_pack(pack);
            if self.core.packs.readable(pack)?.is_none() {
                self.damaged(pack, PACK_HEADER_BYTES as u64, DamageKind::PackShortened);
                continue;
            }
            let file_bytes = self.core.packs.file_bytes(pack)?;
            let watermark = index::watermark(self.core.engine.as_ref(), pack)?;
            let expected = known.get(&pack).copied().unwrap_or(0);
            candidates.push(Candidate { pack, kind: self.core.pack_kind(pack)?, file_bytes, watermark, expected });
        }
        for &pack in evicted {
            self.core.skip_pack(pack);
            candidates.extend(self.evicted_candidate(pack, known.get(&pack).copied())?);
        }
        candidates.sort_by_key(|candidate| candidate.pack);
        Ok(candidates)
    }

    /// An evicted pack is read only to rebuild the index, and never appended to.
    fn evicted_candidate(&mut self, pack: u64, expected: Option<u64>) -> Result<Option<Candidate>, StoreError> {
        let watermark = index::watermark(self.core.engine.as_ref(), pack)?;
        if expected == Some(watermark) {
            return Ok(None);
        }
        let path = self.core.packs.stub_path(pack);
        let Some(stub) = Stub::read(&path).map_err(|error| StoreError::io("reading a stub", &path, &error))? else {
            self.damaged(pack, PACK_HEADER_BYTES as u64, DamageKind::PackShortened);
            return Ok(None);
        };
        // Written before any watermark, so that an interrupted scan is not taken for a complete one.
        let (mut batch, file_bytes) = (Batch::new(), stub.bytes);
        index::put_stub(&mut batch, &stub);
        Tally::read(self.core.engine.as_ref(), pack)?.put(&mut batch, pack);
        self.core.engine.submit(batch)?;
        Ok(Some(Candidate { pack, kind: Some(PackKind::Single), file_bytes, watermark, expected: file_bytes }))
    }

    /// Takes in what lies in gaps and behind the watermark. Returns the offset behind the last record.
    fn scan_pack(&mut self, candidate: &Candidate, is_newest: bool) -> Result<u64, StoreError> {
        let Candidate { pack, file_bytes, mut watermark, expected, .. } = *candidate;
        if file_bytes < PACK_HEADER_BYTES as u64 && expected == 0 {
            // The store died while it made this file: no record can be in it.
            self.report.cut_bytes += file_bytes;
            self.core.packs.remove(pack)?;
            return Ok(0);
        }
        if expected > file_bytes {
            self.damaged(pack, file_bytes, DamageKind::PackShortened);
        }
        if watermark > file_bytes {
            return Ok(file_bytes);
        }
        if candidate.kind.is_none() && file_bytes > PACK_HEADER_BYTES as u64 {
            self.damaged(pack, 0, DamageKind::PackHeader);
        }
        let Some(file) = self.core.packs.handle(pack)? else { return Ok(0) };
        if is_newest {
            // What is read back may be in the page cache only, left by a killed process. The catalogue will take it
            // in and may become durable first, so it is synced before anybody is told of it.
            let synced = write_again(&self.core.packs.open_for_append(pack)?, watermark..file_bytes);
            synced.map_err(|error| StoreError::io("syncing a pack", &self.core.packs.path(pack), &error))?;
        }
        for gap in index::gaps(self.core.engine.as_ref(), pack)? {
            self.scan_gap(&file, pack, gap)?;
        }
        let mut may_cut = is_newest;
        if let Some(PackKind::Converted { source }) = candidate.kind.filter(|_| expected == 0) {
            watermark = self.core.adopt_converted(pack, source)?;
            // A copy was still receiving this pack, and has its source.
            may_cut =
                self.core.packs.exists(source) || restored::pending_bytes(self.core.engine.as_ref(), source)?.is_some();
        }
        let offset = watermark.max(PACK_HEADER_BYTES as u64);
        let mut walk = Walk { file, pack, offset, end: file_bytes, keys: &self.core.keys };
        for steps in 1_u64.. {
            match self.step(&mut walk, |scan, record| scan.take_in(record, is_newest))? {
                Step::Unfinished(_) if may_cut => {
                    self.cut(pack, walk.offset, file_bytes)?;
                    break;
                }
                Step::Unfinished(damage) => {
                    self.report.damages.push(damage);
                    break;
                }
                Step::End => break,
                _ if steps.is_multiple_of(RECORDS_PER_WATERMARK) => {
                    self.core.settlement().passed(pack, walk.offset);
                    self.put_watermarks()?;
                }
                _ => {}
            }
        }
        if walk.offset != watermark {
            self.core.settlement().passed(pack, walk.offset);
        }
        Ok(walk.offset.max(PACK_HEADER_BYTES as u64))
    }

    /// What still can't be read of it stays a gap.
    fn scan_gap(&mut self, file: &Arc<PackFile>, pack: u64, gap: Range<u64>) -> Result<(), StoreError> {
        index::delete_gap(&mut self.gaps, pack, &gap);
        let mut walk = Walk { file: file.clone(), pack, offset: gap.start, end: gap.end, keys: &self.core.keys };
        while walk.offset < gap.end {
            match self.step(&mut walk, Self::take_in_late)? {
                Step::Record(record) => self.core.note_sound(record.place, Some(&record.header.hash))?,
                Step::Unfinished(damage) => {
                    self.pass_over(damage, gap.end);
                    break;
                }
                _ => {}
            }
        }
        Ok(())
    }

    /// The walk's next step, with a record taken in or damage passed over.
    fn step(
        &mut self,
        walk: &mut Walk<'_>,
        take_in: impl FnOnce(&mut Self, &OpenRecord) -> Result<(), StoreError>,
    ) -> Result<Step, StoreError> {
        let pack = walk.pack;
        let failed = |error| StoreError::io("reading a pack", &self.core.packs.path(pack), &error);
        let damage = match walk.next().map_err(failed)? {
            Step::Record(record) => match take_in(self, &record) {
                Err(StoreError::Damaged { damage }) => damage,
                taken => return taken.map(|()| Step::Record(record)),
            },
            Step::Damage(damage) => damage,
            Step::Newer => return Err(StoreError::NewerFormat { pack }),
            last @ (Step::Unfinished(_) | Step::End) => return Ok(last),
        };
        self.pass_over(damage.clone(), walk.offset);
        Ok(Step::Damage(damage))
    }

    fn pass_over(&mut self, damage: Damage, until: u64) {
        index::put_gap(&mut self.gaps, damage.place.pack, &(damage.place.offset..until));
        self.report.damages.push(damage);
    }

    /// A record of a gap: the store has gone on without it.
    fn take_in_late(&mut self, record: &OpenRecord) -> Result<(), StoreError> {
        let header = &record.header;
        match (header.kind, index::entry(self.core.engine.as_ref(), &header.hash)?) {
            _ if record.is_blank(&self.core.keys) => Ok(()),
            // Its bytes have come again, or it is a copy of them: only the envelope is wanted.
            (RecordKind::Object, Some(Entry::Live { receipt, place, .. }))
                if receipt >= header.receipt && place != record.place =>
            {
                self.hand_over(record, record.envelope()?)
            }
            _ if self.is_dead(record)? => Ok(()),
            _ => self.take_in(record, true),
        }
    }

    fn take_in(&mut self, record: &OpenRecord, verify: bool) -> Result<(), StoreError> {
        let header = &record.header;
        self.core.skip_receipt(header.receipt);
        let Place { pack, offset } = record.place;
        self.tallies.of(self.core.engine.as_ref(), pack)?.count(header, offset, record.is_evicted());
        if record.is_evicted() {
            let mut batch = Batch::new();
            self.core.put_evicted(&mut batch, header, record.place)?;
            index::put_highest_receipt(&mut batch, self.core.highest_receipt());
            self.core.engine.submit(batch)?;
            if record.is_redacted()? {
                return Ok(());
            }
        }
        if record.is_blank(&self.core.keys) {
            return Ok(());
        }
        if verify {
            record.verify()?;
        }
        let envelope = record.envelope()?;
        let mut batch = Batch::new();
        let mut changes = IndexChanges::default();
        changes.add(self.core.engine.as_ref(), header, record.place)?;
        changes.put(&mut batch);
        index::put_highest_receipt(&mut batch, self.core.highest_receipt());
        self.core.engine.submit(batch)?;
        self.hand_over(record, envelope)
    }

    fn hand_over(&mut self, record: &OpenRecord, envelope: Vec<u8>) -> Result<(), StoreError> {
        if self.is_dead(record)? || self.moved.contains(&record.header.receipt) {
            return Ok(());
        }
        let recovered = self.recovered(record, envelope)?;
        (self.on_recovered)(recovered)?;
        self.report.recovered += 1;
        Ok(())
    }

    /// A record that a tombstone, met earlier, speaks of.
    fn is_dead(&self, record: &OpenRecord) -> Result<bool, StoreError> {
        let tombstone = self.core.forgotten(&record.header.hash)?;
        Ok(tombstone.is_some_and(|tombstone| tombstone > record.header.receipt))
    }

    fn recovered(&self, record: &OpenRecord, envelope: Vec<u8>) -> Result<Recovered, StoreError> {
        let header = &record.header;
        let object_bytes = match header.kind {
            RecordKind::Receipt => self.core.live(&header.hash)?.map_or(0, |(_, bytes)| bytes),
            RecordKind::Object | RecordKind::Tombstone => header.body_bytes,
        };
        Ok(Recovered {
            id: header.receipt,
            kind: header.kind,
            hash: header.hash,
            object_bytes,
            envelope,
            place: record.place,
        })
    }

    fn cut(&mut self, pack: u64, at: u64, file_bytes: u64) -> Result<(), StoreError> {
        let file = self.core.packs.open_for_append(pack)?;
        let cut = file.set_len(at).and_then(|()| file.sync_all());
        cut.map_err(|error| StoreError::io("truncating an incomplete record", &self.core.packs.path(pack), &error))?;
        self.report.cut_bytes += file_bytes - at;
        Ok(())
    }

    fn put_watermarks(&mut self) -> Result<(), StoreError> {
        let mut batch = std::mem::take(&mut self.gaps);
        std::mem::take(&mut self.tallies).put(&mut batch);
        self.core.settlement().put_watermarks(&mut batch);
        if !batch.is_empty() {
            self.core.engine.submit(batch)?;
        }
        Ok(())
    }

    fn damaged(&mut self, pack: u64, offset: u64, what: DamageKind) {
        self.report.damages.push(Damage { place: Place { pack, offset }, hash: None, what });
    }

    fn open_growing(&self, growing: Option<Place>) -> Result<File, StoreError> {
        let Some(place) = growing else {
            let pack = self.core.take_pack_number();
            self.core.set_growing(Place { pack, offset: PACK_HEADER_BYTES as u64 });
            self.core.pack_is_made(pack);
            return self.core.packs.create(pack, &self.core.keys);
        };
        self.core.set_growing(place);
        self.core.packs.open_for_append(place.pack)
    }
}

impl Core {
    /// `None` if its header cannot be read.
    pub(crate) fn pack_kind(&self, pack: u64) -> Result<Option<PackKind>, StoreError> {
        let mut bytes = [0; PACK_HEADER_BYTES];
        let Some(file) = self.packs.handle(pack)? else { return Ok(None) };
        match read_exact_at(&file, &mut bytes, 0) {
            Ok(()) => Ok(decode_pack_header(&bytes, &self.keys)),
            Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof || is_unreadable(&error) => Ok(None),
            Err(error) => Err(StoreError::io("reading a pack", &self.packs.path(pack), &error)),
        }
    }
}

/// Makes durable what is read there. After a failed sync the kernel may hold pages for clean that the disk never got: another
/// sync would succeed and write nothing, so they are written again. What can't be read is left to the walk, which reports it.
fn write_again(file: &File, bytes: Range<u64>) -> std::io::Result<()> {
    match copy_onto_itself(file, bytes, &mut vec![0; REWRITTEN_BYTES]) {
        // Some file systems write in place nowhere. A full disk must not keep what is on it from being read.
        Err(error) if error.kind() == std::io::ErrorKind::StorageFull => {}
        written => written?,
    }
    file.sync_all()
}

/// Writes in pieces as long as `piece`; of one that can't be read, each page that can.
fn copy_onto_itself(file: &File, bytes: Range<u64>, piece: &mut [u8]) -> std::io::Result<()> {
    let (mut at, whole) = (bytes.start, piece.len() as u64);
    while at < bytes.end {
        let end = bytes.end.min((at / whole + 1) * whole);
        let now = &mut piece[..(end - at) as usize];
        match read_file_at(file, now, at) {
            Ok(()) => file.write_all_at(now, at)?,
            Err(error) if !is_unreadable(&error) => return Err(error),
            Err(_) if whole > PAGE_BYTES as u64 => copy_onto_itself(file, at..end, &mut piece[..PAGE_BYTES])?,
            Err(_) => {}
        }
        at = end;
    }
    Ok(())
}

/// Removes large objects that were not finished: nobody was told success.
pub(crate) fn clear_incoming(directory: &Path) -> Result<(), StoreError> {
    let failed = |error| StoreError::io("clearing unfinished objects", directory, &error);
    for entry in std::fs::read_dir(directory).map_err(failed)? {
        std::fs::remove_file(entry.map_err(failed)?.path()).map_err(failed)?;
    }
    Ok(())
}

/// Keeps a directory and its name on the disk.
pub(crate) fn prepare(store: &Path, name: &str) -> Result<std::path::PathBuf, StoreError> {
    let path = store.join(name);
    crate::pixels::pack::create_directory(&path)?;
    Ok(path)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use super::*;
    use crate::pixels::pack::failing;

    #[test]
    fn around_a_lost_sector_all_is_written_again() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("pack");
        // A hole takes no room until it is written.
        let file = std::fs::OpenOptions::new().read(true).write(true).create_new(true).open(&path).unwrap();
        file.set_len(3 * REWRITTEN_BYTES as u64).unwrap();
        let sector = REWRITTEN_BYTES as u64 + 70_000;
        failing::lose(&path, sector..sector + 512, 5);
        write_again(&file, 100..3 * REWRITTEN_BYTES as u64).unwrap();
        failing::find_again();
        let unwritten = 3 * REWRITTEN_BYTES as u64 - file.metadata().unwrap().blocks() * 512;
        assert_eq!(unwritten, PAGE_BYTES as u64);
    }
}
