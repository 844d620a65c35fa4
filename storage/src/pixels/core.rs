//! What the parts of an open pixel store share: keys, packs, index, numbers and counters.
//!
//! Not an interface of its own: the store, its writer and its scrubber are built on it.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::engine::{Engine, View};
use crate::pixels::checkpoint::Checkpoints;
use crate::pixels::compression::Compression;
use crate::pixels::error::{Damage, DamageKind, StoreError};
use crate::pixels::hash::ObjectHash;
use crate::pixels::index::{self, Entry};
use crate::pixels::pack::{Packs, free_bytes, is_unreadable};
use crate::pixels::read::{Found, OpenRecord};
use crate::pixels::record::{Place, ReceiptId, RecordKind};
use crate::pixels::seal::Keyring;
use crate::pixels::settlement::Settlement;
use crate::pixels::store::StoreOptions;
use crate::pixels::survey::Space;
use crate::pixels::tally::Totals;

pub(crate) struct Core {
    pub(crate) directory: PathBuf,
    pub(crate) options: StoreOptions,
    pub(crate) keys: Keyring,
    pub(crate) packs: Packs,
    pub(crate) engine: Arc<dyn Engine>,
    pub(crate) settlement: Mutex<Settlement>,
    /// The appended pack that grows, and how much of it is durable.
    pub(crate) growing: Mutex<Place>,
    /// Partial objects that a handle is open for.
    pub(crate) partials_in_use: Mutex<BTreeSet<ObjectHash>>,
    /// Packs that have a number, and perhaps a name, but neither grow yet nor stand in the index.
    in_the_making: Mutex<BTreeSet<u64>>,
    /// Held from reading an entry of the index to writing it anew.
    index_turn: Mutex<()>,
    pub(crate) counters: Counters,
    pub(crate) space: Mutex<Space>,
    pub(crate) compression: Mutex<Option<Compression>>,
    pub(crate) totals: Mutex<Totals>,
    pub(crate) checkpoints: Mutex<Checkpoints>,
    claimed: Mutex<BTreeSet<u64>>,
    /// False unless a restore has left lacking packs, so that other stores pay nothing for them.
    pub(crate) has_lacking: AtomicBool,
    next_pack: AtomicU64,
    next_receipt: AtomicU64,
    /// Of objects with smaller receipt numbers there may be tombstones that the start could not read.
    doubted_until: AtomicU64,
}

/// The sole right to convert, compact, blank or evict a pack.
pub(crate) struct Claim<'a> {
    core: &'a Core,
    pack: u64,
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        self.core.claimed.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.pack);
    }
}

/// Counted since open. Relaxed: they are for people.
#[derive(Default)]
pub(crate) struct Counters {
    pub(crate) objects: AtomicU64,
    pub(crate) receipts: AtomicU64,
    pub(crate) record_bytes: AtomicU64,
    pub(crate) syncs: AtomicU64,
}

impl Counters {
    pub(crate) fn count(counter: &AtomicU64, more: u64) {
        counter.fetch_add(more, Ordering::Relaxed);
    }
}

impl Core {
    pub(crate) fn new(
        directory: PathBuf,
        options: StoreOptions,
        keys: Keyring,
        packs: Packs,
        engine: Arc<dyn Engine>,
    ) -> Self {
        Self {
            directory,
            options,
            keys,
            packs,
            engine,
            settlement: Mutex::default(),
            growing: Mutex::new(Place { pack: 0, offset: 0 }),
            partials_in_use: Mutex::default(),
            in_the_making: Mutex::default(),
            index_turn: Mutex::default(),
            counters: Counters::default(),
            space: Mutex::default(),
            compression: Mutex::default(),
            totals: Mutex::default(),
            checkpoints: Mutex::default(),
            claimed: Mutex::default(),
            has_lacking: AtomicBool::new(false),
            next_pack: AtomicU64::new(1),
            next_receipt: AtomicU64::new(1),
            doubted_until: AtomicU64::new(0),
        }
    }

    /// The number of a new pack, which nobody may take for dead until [`Self::pack_is_made`]. One that never is, because
    /// the disk failed, stays as it is until the next start looks at it.
    pub(crate) fn take_pack_number(&self) -> u64 {
        let mut in_the_making = self.in_the_making.lock().unwrap_or_else(PoisonError::into_inner);
        let mut pack = self.next_pack.fetch_add(1, Ordering::SeqCst);
        // A file that no start has seen must not be overwritten.
        while self.packs.path(pack).is_file() || self.packs.stub_path(pack).is_file() {
            pack = self.next_pack.fetch_add(1, Ordering::SeqCst);
        }
        in_the_making.insert(pack);
        pack
    }

    /// It grows, or its records are in the index.
    pub(crate) fn pack_is_made(&self, pack: u64) {
        self.in_the_making.lock().unwrap_or_else(PoisonError::into_inner).remove(&pack);
    }

    pub(crate) fn is_in_the_making(&self, pack: u64) -> bool {
        self.in_the_making.lock().unwrap_or_else(PoisonError::into_inner).contains(&pack)
    }

    pub(crate) fn packs_in_the_making(&self) -> BTreeSet<u64> {
        self.in_the_making.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) fn claim(&self, pack: u64) -> Result<Claim<'_>, StoreError> {
        let is_free = self.claimed.lock().unwrap_or_else(PoisonError::into_inner).insert(pack);
        if is_free { Ok(Claim { core: self, pack }) } else { Err(StoreError::PackInUse { pack }) }
    }

    pub(crate) fn highest_pack(&self) -> u64 {
        self.next_pack.load(Ordering::SeqCst) - 1
    }

    pub(crate) fn take_receipt(&self) -> ReceiptId {
        ReceiptId(self.next_receipt.fetch_add(1, Ordering::SeqCst))
    }

    pub(crate) fn highest_receipt(&self) -> ReceiptId {
        ReceiptId(self.next_receipt.load(Ordering::SeqCst) - 1)
    }

    /// Numbers up to these are taken.
    pub(crate) fn skip_pack(&self, pack: u64) {
        self.next_pack.fetch_max(pack + 1, Ordering::SeqCst);
    }

    pub(crate) fn skip_receipt(&self, receipt: ReceiptId) {
        self.next_receipt.fetch_max(receipt.0 + 1, Ordering::SeqCst);
    }

    pub(crate) fn doubt_until(&self, receipt: ReceiptId) {
        self.doubted_until.store(receipt.0, Ordering::SeqCst);
    }

    /// Whether a later start may find that this object was given up: who sends it again has its bytes written again.
    pub(crate) fn is_doubted(&self, hash: &ObjectHash) -> Result<bool, StoreError> {
        let until = self.doubted_until.load(Ordering::SeqCst);
        Ok(until > 0
            && matches!(index::entry(self.view(), hash)?, Some(Entry::Live { receipt, .. }) if receipt.0 < until))
    }

    /// Whether the object is in the cold tier. If it is sent again, it is stored locally.
    pub(crate) fn is_evicted(&self, hash: &ObjectHash) -> Result<bool, StoreError> {
        Ok(self.packs.has_evicted() && self.live(hash)?.is_some_and(|(place, _)| self.packs.is_evicted(place.pack)))
    }

    /// Whether the object is in the part that its local pack has lost. No census may have noticed that yet.
    pub(crate) fn is_cut_off(&self, hash: &ObjectHash, place: Place) -> Result<bool, StoreError> {
        let bytes = self.packs.file_bytes(place.pack)?;
        if bytes >= index::expected_bytes(self.view(), place.pack)? {
            return Ok(false);
        }
        match self.open_object(hash) {
            Ok(record) => Ok(record.end() > bytes),
            Err(StoreError::Damaged { .. } | StoreError::NotFound { .. }) => Ok(true),
            Err(error) => Err(error),
        }
    }

    /// Whether the object was stored and not deleted, even if it is damaged.
    pub(crate) fn is_indexed(&self, hash: &ObjectHash) -> Result<bool, StoreError> {
        Ok(matches!(index::entry(self.view(), hash)?, Some(Entry::Live { .. } | Entry::Damaged { .. })))
    }

    /// The hash in the record header at `place`, if that is readable.
    pub(crate) fn hash_at(&self, place: Place) -> Option<ObjectHash> {
        match OpenRecord::find(&self.packs.readable(place.pack).ok()??, place, u64::MAX, &self.keys) {
            Ok(Found::Record(record)) => Some(record.header.hash),
            _ => None,
        }
    }

    /// While this is held, nobody else changes what the index says of an object.
    pub(crate) fn changing_index(&self) -> MutexGuard<'_, ()> {
        self.index_turn.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn settlement(&self) -> MutexGuard<'_, Settlement> {
        self.settlement.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn growing(&self) -> Place {
        *self.growing.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn set_growing(&self, place: Place) {
        *self.growing.lock().unwrap_or_else(PoisonError::into_inner) = place;
    }

    fn view(&self) -> &dyn View {
        self.engine.as_ref()
    }

    /// What the index says; an entry into a pack that is gone or can't be opened, or of damage, says nothing, so that a resend heals it.
    pub(crate) fn live(&self, hash: &ObjectHash) -> Result<Option<(Place, u64)>, StoreError> {
        let mut gone = None;
        loop {
            let entry = index::entry(self.view(), hash)?;
            let Some(Entry::Live { place, body_bytes, .. }) = entry else { return Ok(None) };
            if !self.lacks(place)? && self.packs.readable(place.pack)?.is_some() {
                return Ok(Some((place, body_bytes)));
            }
            // Compaction may have moved the record between the two looks: its new place is in the index by then.
            if gone.replace(place) == Some(place) {
                return Ok(None);
            }
        }
    }

    /// Receipt number of the tombstone of `hash`.
    pub(crate) fn forgotten(&self, hash: &ObjectHash) -> Result<Option<ReceiptId>, StoreError> {
        match index::entry(self.view(), hash)? {
            Some(Entry::Forgotten { receipt }) => Ok(Some(receipt)),
            _ => Ok(None),
        }
    }

    /// The record of a live object.
    pub(crate) fn open_object(&self, hash: &ObjectHash) -> Result<OpenRecord, StoreError> {
        let (place, file) = loop {
            let Some((place, _)) = self.live(hash)? else { return Err(self.absence(hash)?) };
            // None: compaction took the pack away between the two looks; the index names the record's new place.
            if let Some(file) = self.packs.readable(place.pack)? {
                break (place, file);
            }
        };
        let damaged = |what| StoreError::Damaged { damage: Damage { place, hash: Some(*hash), what } };
        // The index was written behind the record, so its bytes are in the file, unless they were lost.
        let found = OpenRecord::find(&file, place, u64::MAX, &self.keys);
        match found {
            Ok(Found::Record(record)) if record.header.hash == *hash && record.header.kind == RecordKind::Object => {
                Ok(record)
            }
            Ok(_) => Err(damaged(DamageKind::Header)),
            Err(error) if error.kind() == std::io::ErrorKind::UnexpectedEof => Err(damaged(DamageKind::CutShort)),
            Err(error) if is_unreadable(&error) => Err(damaged(DamageKind::Header)),
            Err(error) => Err(StoreError::io("reading a pack", &self.packs.path(place.pack), &error)),
        }
    }

    /// Why an object can't be read: it is damaged, or not here at all.
    fn absence(&self, hash: &ObjectHash) -> Result<StoreError, StoreError> {
        Ok(match index::entry(self.view(), hash)? {
            Some(Entry::Damaged { place, what, .. }) => {
                StoreError::Damaged { damage: Damage { place, hash: Some(*hash), what } }
            }
            Some(Entry::Live { place, .. }) => {
                StoreError::Damaged { damage: Damage { place, hash: Some(*hash), what: DamageKind::PackShortened } }
            }
            Some(Entry::Forgotten { .. }) | None => StoreError::NotFound { hash: *hash },
        })
    }

    /// Refuses what would take the disk below its reserve. `coming` is what will be written, bytes.
    pub(crate) fn check_watermark(&self, coming: u64) -> Result<(), StoreError> {
        self.check_free(coming, self.options.free_bytes_min)
    }

    pub(crate) fn check_free(&self, coming: u64, limit_bytes: u64) -> Result<(), StoreError> {
        let free_bytes = free_bytes(&self.directory)?;
        if free_bytes < limit_bytes.saturating_add(coming) {
            return Err(StoreError::WatermarkReached { free_bytes, limit_bytes });
        }
        Ok(())
    }
}
