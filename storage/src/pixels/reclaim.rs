//! Giving objects up, and getting their space back.
//!
//! `forget` appends a tombstone: from then on the object is not here, and records of its hash with smaller receipt
//! numbers are dead, in whatever order packs are read back. `compact` copies what lives in a pack into the growing one,
//! keeping receipt numbers, and removes the pack. Until the copies are durable and the index that names them too, the
//! old pack stays: a crash in between leaves two copies of the same records, never none.
//!
//! It may run beside everything else: what is forgotten or stored again meanwhile has a greater receipt number than what
//! moves, and the greatest wins. `moved` keeps a start from handing over again what was being moved.
//!
//! Tombstones are kept for good: they are small, and without them an old pack restored from a backup would bring back
//! what was given up. Not here: who may give up what, and when.

use std::sync::mpsc;

use crate::engine::{Batch, EngineError, wait_durable};
use crate::pixels::appender::{Completion, Job, Receipt, Work};
use crate::pixels::core::Core;
use crate::pixels::error::{Damage, DamageKind, StoreError};
use crate::pixels::hash::ObjectHash;
use crate::pixels::index::{self, Entry};
use crate::pixels::read::OpenRecord;
use crate::pixels::record::{Header, PACK_HEADER_BYTES, Place, RecordKind};
use crate::pixels::restored;
use crate::pixels::store::{PixelStore, SMALL_OBJECT_BYTES_MAX};
use crate::pixels::tally::{Tally, TallyChanges};
use crate::pixels::walk::{Step, Walk};

/// How much of a pack is still needed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PackUsage {
    pub pack: u64,
    pub bytes: u64,
    /// Bytes that compaction would keep.
    pub live_bytes: u64,
}

/// What becomes of a record when its pack goes.
pub(crate) enum Fate {
    Keep,
    /// The content lives elsewhere, the envelope only here.
    KeepEnvelope,
    Drop,
    /// It can't be read, and may be restored one day.
    Damaged(Damage),
}

impl Fate {
    fn bytes(&self, record: &OpenRecord) -> u64 {
        match self {
            Self::Keep | Self::Damaged(_) => record.header.record_bytes(),
            Self::KeepEnvelope => record.header.sealed_envelope_bytes(),
            Self::Drop => 0,
        }
    }
}

/// Holds compaction up, or breaks it off.
pub type Pace<'a> = &'a mut dyn FnMut(u64) -> Result<(), StoreError>;

impl PixelStore {
    /// Gives up an object. `envelope` says why, for the catalogue that is made again from packs. The receipt in `done`
    /// is to be settled like any other.
    pub fn forget(&self, hash: &ObjectHash, envelope: &[u8], done: Completion) -> Result<(), StoreError> {
        self.appender.check_alive()?;
        let header = self.header(RecordKind::Tombstone, *hash, envelope)?;
        let record = self.seal(&header, &[], &[], envelope);
        match self.appender.push(Job::new(header, 0, Work::Append(record), done))? {
            None => Ok(()),
            Some(_) => Err(StoreError::NotFound { hash: *hash }),
        }
    }

    /// As `forget`, and waits.
    pub fn forget_and_wait(&self, hash: &ObjectHash, envelope: &[u8]) -> Result<Receipt, StoreError> {
        self.wait(|done| self.forget(hash, envelope, done))
    }

    /// The pack that holds this object alone, as large ones have: it can go when the object does.
    pub fn own_pack(&self, hash: &ObjectHash) -> Result<Option<u64>, StoreError> {
        Ok(self.core.live(hash)?.filter(|(_, bytes)| *bytes > SMALL_OBJECT_BYTES_MAX).map(|(place, _)| place.pack))
    }

    /// Numbers of the packs that are complete, ascending.
    pub fn complete_packs(&self) -> Result<Vec<u64>, StoreError> {
        Ok(self.core.packs.list()?.into_iter().filter(|pack| !self.is_incomplete(*pack)).collect())
    }

    /// In this order: a pack that begins to grow is one of the two at each moment.
    pub(crate) fn is_incomplete(&self, pack: u64) -> bool {
        self.core.is_in_the_making(pack) || pack == self.core.growing().pack
    }

    /// What of a pack is needed. Reads headers only.
    pub fn usage(&self, pack: u64) -> Result<PackUsage, StoreError> {
        let bytes = self.core.packs.file_bytes(pack)?;
        let mut live_bytes = 0;
        self.for_each_record(pack, |record| {
            live_bytes += self.fate(&record)?.bytes(&record);
            Ok(())
        })?;
        Ok(PackUsage { pack, bytes, live_bytes })
    }

    /// Copies what lives in `pack` into the growing pack and removes it. Returns the bytes that the pack had. A pack
    /// with damage is left as it is, since what is unreadable now may be restored; so is a live large object's own.
    ///
    /// `pace` hears the bytes of each record before it is read, and again before it is copied. It holds up the work as long
    /// as it likes, and breaks it off by an error; what was copied until then lies in two places, and does no harm.
    pub fn compact(&self, pack: u64, pace: Pace<'_>) -> Result<u64, StoreError> {
        let _claim = self.core.claim(pack)?;
        let bytes = self.check_removable(pack)?;
        let is_tried = !Tally::read(self.core.engine.as_ref(), pack)?.is_due;
        if !self.can_move(pack, pace)? {
            return Ok(0);
        }
        let moves = Moves::new();
        self.core.begin_compaction(pack)?;
        self.for_each_record(pack, |record| {
            let fate = self.fate(&record)?;
            pace(fate.bytes(&record))?;
            match fate {
                Fate::Keep => {
                    // Once more: it may have been read long ago by now.
                    record.verify()?;
                    // Of two copies the one in the higher pack counts, and a converted pack may be the highest.
                    if self.core.growing().pack < pack {
                        self.appender.roll_and_wait()?;
                    }
                    self.move_record((self.moved_header(&record)?, record.raw()?), is_tried, &moves)?;
                }
                Fate::KeepEnvelope => self.move_record(self.seal_envelope_of(&record)?, is_tried, &moves)?,
                Fate::Drop => {}
                Fate::Damaged(damage) => return Err(StoreError::Damaged { damage }),
            }
            Ok(())
        })?;
        moves.wait()?;
        self.core.packs.remove_stub(pack)?;
        let ticket = {
            let (_turn, mut batch, mut tallies) = (self.core.changing_index(), Batch::new(), TallyChanges::default());
            self.core.put_removed(&mut batch, &mut tallies, pack)?;
            let mut settlement = self.core.settlement();
            let moved = settlement.moved_packs();
            settlement.put_watermarks(&mut batch);
            drop(settlement);
            batch.put(index::OBJECTS, restored::mark(restored::COMPACTING, pack), []);
            // If their watermarks are lost with the batch, the next start must write them.
            self.core.submit_tallied(batch, tallies).inspect_err(|_| self.core.checkpoints().unscanned.extend(moved))?
        };
        // The index that names the copies must outlive the pack that it named before.
        wait_durable(self.core.engine.as_ref(), ticket)?;
        self.or_end(self.core.packs.remove(pack))?;
        self.core.end_compaction(pack)?;
        Ok(bytes)
    }

    /// Returns the length of a pack that is local, complete, catalogued and not truncated.
    pub(crate) fn check_removable(&self, pack: u64) -> Result<u64, StoreError> {
        let view = self.core.engine.as_ref();
        let is_open = self.is_incomplete(pack) || !self.core.settlement().is_settled(pack);
        if is_open || !index::gaps(view, pack)?.is_empty() || self.core.packs.is_evicted(pack) {
            return Err(StoreError::PackInUse { pack });
        }
        let missing = self.core.packs.file_bytes(pack)?..index::expected_bytes(view, pack)?;
        if missing.end == 0 && missing.start > PACK_HEADER_BYTES as u64 {
            // The index does not know it, so the catalogue may lack its records until a start has scanned it.
            return Err(StoreError::PackInUse { pack });
        }
        if !missing.is_empty() && !index::is_written_off(view, pack, &missing)? {
            let place = Place { pack, offset: missing.start };
            return Err(StoreError::Damaged { damage: Damage { place, hash: None, what: DamageKind::PackShortened } });
        }
        Ok(missing.start)
    }

    /// Reads all that lives in a pack before any of it is copied: a copy takes the place of what it was made from, which
    /// could be restored. False: a large object lives there.
    fn can_move(&self, pack: u64, pace: Pace<'_>) -> Result<bool, StoreError> {
        let mut can_move = true;
        self.for_each_record(pack, |record| {
            let fate = self.fate(&record)?;
            match fate {
                Fate::Keep if record.header.body_bytes > SMALL_OBJECT_BYTES_MAX => can_move = false,
                Fate::Keep => {
                    pace(fate.bytes(&record))?;
                    record.verify()?;
                }
                Fate::KeepEnvelope => drop(record.envelope()?),
                Fate::Drop => {}
                Fate::Damaged(damage) => return Err(StoreError::Damaged { damage }),
            }
            Ok(())
        })?;
        Ok(can_move)
    }

    pub(crate) fn for_each_record(
        &self,
        pack: u64,
        mut visit: impl FnMut(OpenRecord) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        let Some(file) = self.core.packs.handle(pack)? else { return Ok(()) };
        let end = self.core.packs.file_bytes(pack)?;
        let mut walk = Walk { file, pack, offset: PACK_HEADER_BYTES as u64, end, keys: &self.core.keys };
        loop {
            match walk.next().map_err(|error| StoreError::io("reading a pack", &self.core.packs.path(pack), &error))? {
                Step::Record(record) => visit(record)?,
                Step::Damage(damage) | Step::Unfinished(damage) => return Err(StoreError::Damaged { damage }),
                Step::Newer => return Err(StoreError::NewerFormat { pack }),
                Step::End => return Ok(()),
            }
        }
    }

    pub(crate) fn fate(&self, record: &OpenRecord) -> Result<Fate, StoreError> {
        let header = &record.header;
        let tombstone = self.core.forgotten(&header.hash)?;
        Ok(match header.kind {
            // A repair has written it elsewhere.
            RecordKind::Tombstone if record.is_blank(&self.core.keys) => Fate::Drop,
            RecordKind::Tombstone => Fate::Keep,
            _ if tombstone.is_some_and(|tombstone| tombstone > header.receipt) => Fate::Drop,
            RecordKind::Receipt if record.is_blank(&self.core.keys) => Fate::Drop,
            RecordKind::Receipt => Fate::Keep,
            RecordKind::Object => match index::entry(self.core.engine.as_ref(), &header.hash)? {
                Some(Entry::Live { place, .. }) if place == record.place => Fate::Keep,
                Some(Entry::Damaged { place, what, .. }) if place == record.place => {
                    Fate::Damaged(Damage { place, hash: Some(header.hash), what })
                }
                _ if record.is_blank(&self.core.keys) => Fate::Drop,
                // It could not be read when the index was made again.
                None => Fate::Keep,
                Some(_) => Fate::KeepEnvelope,
            },
        })
    }

    /// The header of a record's copy. After a restore, the index may name the record under a later receipt's number,
    /// and would not follow a copy with a lower one.
    pub(crate) fn moved_header(&self, record: &OpenRecord) -> Result<Header, StoreError> {
        let mut header = record.header.clone();
        if let Some(Entry::Live { place, receipt, .. }) = index::entry(self.core.engine.as_ref(), &header.hash)?
            && place == record.place
        {
            header.receipt = header.receipt.max(receipt);
        }
        Ok(header)
    }

    /// A receipt with the record's number and envelope.
    pub(crate) fn seal_envelope_of(&self, record: &OpenRecord) -> Result<(Header, Vec<u8>), StoreError> {
        let envelope = record.envelope()?;
        let mut header = self.header(RecordKind::Receipt, record.header.hash, &envelope)?;
        header.receipt = record.header.receipt;
        let sealed = self.seal(&header, &[], &[], &envelope);
        Ok((header, sealed))
    }

    fn move_record(
        &self,
        (header, record): (Header, Vec<u8>),
        is_tried: bool,
        moves: &Moves,
    ) -> Result<(), StoreError> {
        let object_bytes = header.body_bytes;
        let job = Job::new(header, object_bytes, Work::Move(record), moves.completion()).tried(is_tried);
        self.appender.push(job).map(|_| ())
    }
}

impl Core {
    /// Takes a pack out of the index. The caller holds [`Self::changing_index`].
    pub(crate) fn put_removed(
        &self,
        batch: &mut Batch,
        tallies: &mut TallyChanges,
        pack: u64,
    ) -> Result<(), EngineError> {
        *tallies.of(self.engine.as_ref(), pack)? = Tally::default();
        index::delete_watermark(batch, pack);
        self.settlement().drop_pack(pack);
        Ok(())
    }
}

/// Waits for copies without holding them: the queue's bound is the only memory.
struct Moves {
    sender: mpsc::Sender<Result<(), StoreError>>,
    receiver: mpsc::Receiver<Result<(), StoreError>>,
}

impl Moves {
    fn new() -> Self {
        let (sender, receiver) = mpsc::channel();
        Self { sender, receiver }
    }

    fn completion(&self) -> Completion {
        let sender = self.sender.clone();
        Box::new(move |result| drop(sender.send(result.map(|_| ()))))
    }

    fn wait(self) -> Result<(), StoreError> {
        drop(self.sender);
        self.receiver.into_iter().collect()
    }
}
