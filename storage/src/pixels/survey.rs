//! Finds missing packs and the objects that damage has taken, and clears the notes of damage that is healed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::PoisonError;

use crate::engine::Batch;
use crate::pixels::census::Census;
use crate::pixels::damages;
use crate::pixels::error::{Damage, DamageKind, StoreError};
use crate::pixels::hash::ObjectHash;
use crate::pixels::index::{self, Entry};
use crate::pixels::inventory::{Checker, Flaw};
use crate::pixels::record::Place;
use crate::pixels::scrub::ScrubCursor;
use crate::pixels::store::PixelStore;

/// The most damaged packs that one survey covers.
pub const SURVEYED_PACKS_MAX: usize = 256;

/// What the packs hold, as of the last census.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Space {
    pub local_bytes: u64,
    pub local_packs: u64,
    pub evicted_bytes: u64,
    pub evicted_packs: u64,
}

/// A pack with damage that matters.
#[derive(Clone, Debug)]
pub struct DamagedPack {
    pub pack: u64,
    pub flaws: Vec<Flaw>,
    /// The objects that cannot be read, by their offsets.
    pub lost: BTreeMap<u64, ObjectHash>,
}

impl PixelStore {
    pub fn space(&self) -> Space {
        *self.core.space.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Notes the packs that are missing or truncated, and the damage that a backup has found. Reads no intact pack.
    pub fn census(&self) -> Result<Space, StoreError> {
        let mut census = Census::begin(self)?;
        loop {
            if let Some(space) = census.step(self)? {
                return Ok(space);
            }
        }
    }

    /// The packs on this disk, with their lengths, from the cursor's pack on.
    pub fn local_packs(&self, from: ScrubCursor) -> Result<Vec<(u64, u64)>, StoreError> {
        let packs = self.core.packs.list()?.into_iter().filter(|pack| *pack >= from.pack);
        Ok(packs.map(|pack| (pack, self.core.packs.file_bytes(pack).unwrap_or(0))).collect())
    }

    /// Reads a whole pack and notes its damage. Returns whether all that is needed of it is intact.
    pub fn verify_pack(&self, pack: u64) -> Result<bool, StoreError> {
        Ok(self.check_pack(pack, true)?.is_empty())
    }

    /// Brings a pack's notes up to date, and returns the flaws that matter.
    pub(crate) fn check_pack(&self, pack: u64, reads_all: bool) -> Result<Vec<Flaw>, StoreError> {
        let view = self.core.engine.as_ref();
        // Its notes stay until it can be verified.
        if self.is_pending(pack)? {
            return Ok(Vec::new());
        }
        self.core.restore_stub(pack)?;
        let notes = damages::notes_of(view, pack)?;
        let checker = Checker { view, keys: &self.core.keys, packs: &self.core.packs };
        let mut flaws = checker.check(pack, &|_| reads_all)?;
        flaws.retain(|flaw| flaw.is_needed);
        for note in notes {
            let covers = |flaw: &Flaw| flaw.range.contains(&note.place.offset) || flaw.damage.place == note.place;
            if !flaws.iter().any(covers) && !index::is_in_gap(view, note.place)? {
                self.core.note_sound(note.place, note.hash.or_else(|| self.core.hash_at(note.place)).as_ref())?;
            }
        }
        flaws.iter().try_for_each(|flaw| self.core.note_flaw(&flaw.damage))?;
        Ok(flaws)
    }

    /// Lists the damaged packs from `first` on, with their lost objects. If there are any, it scans the whole index.
    pub fn survey(&self, first: u64) -> Result<Vec<DamagedPack>, StoreError> {
        self.survey_except(first, &BTreeSet::new())
    }

    /// As [`Self::survey`], without the `skipped` packs.
    pub fn survey_except(&self, first: u64, skipped: &BTreeSet<u64>) -> Result<Vec<DamagedPack>, StoreError> {
        let (view, mut damaged) = (self.core.engine.as_ref(), BTreeMap::new());
        for pack in damages::noted_packs(view)?.into_iter().filter(|pack| *pack >= first && !skipped.contains(pack)) {
            let flaws = self.check_pack(pack, false)?;
            damaged.extend((!flaws.is_empty()).then_some((pack, DamagedPack { pack, flaws, lost: BTreeMap::new() })));
            if damaged.len() == SURVEYED_PACKS_MAX {
                break;
            }
        }
        if damaged.is_empty() {
            return Ok(Vec::new());
        }
        index::for_each_place(view, |hash, place| {
            let takes = |flaw: &Flaw| flaw.range.contains(&place.offset) && flaw.damage.what != DamageKind::Envelope;
            if let Some(pack) = damaged.get_mut(&place.pack).filter(|it| it.flaws.iter().any(takes)) {
                pack.lost.insert(place.offset, hash);
            }
        })?;
        for pack in damaged.values_mut() {
            if pack.lost.is_empty() && index::gaps(view, pack.pack)?.is_empty() {
                self.write_off(pack)?;
            } else if self.core.packs.readable(pack.pack)?.is_some() {
                self.mark_lost(pack)?;
            }
        }
        Ok(damaged.into_values().filter(|pack| !pack.flaws.is_empty()).collect())
    }

    /// Whether the index still places the object in this pack: it has been neither stored again nor deleted.
    pub fn is_placed_in(&self, hash: &ObjectHash, pack: u64) -> Result<bool, StoreError> {
        let entry = index::entry(self.core.engine.as_ref(), hash)?;
        Ok(matches!(entry, Some(Entry::Live { place, .. } | Entry::Damaged { place, .. }) if place.pack == pack))
    }

    /// Without the marks, an object that is sent again would be taken for a duplicate.
    pub(crate) fn mark_lost(&self, damaged: &DamagedPack) -> Result<(), StoreError> {
        for flaw in damaged.flaws.iter().filter(|flaw| flaw.damage.hash.is_none()) {
            for (offset, hash) in damaged.lost.range(flaw.range.clone()) {
                let place = Place { pack: damaged.pack, offset: *offset };
                self.core.note_damage(&Damage { place, hash: Some(*hash), what: flaw.damage.what })?;
            }
            // The first object's note has replaced it, and would end with that object's healing.
            self.core.note_flaw(&flaw.damage)?;
        }
        Ok(())
    }

    /// Stops reporting unreadable stretches that hold no object any more.
    pub(crate) fn write_off(&self, damaged: &mut DamagedPack) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        for flaw in damaged.flaws.iter().filter(|it| it.damage.hash.is_none() && it.damage.what.takes_the_body()) {
            index::put_written_off(&mut batch, damaged.pack, &flaw.range);
        }
        self.core.engine.submit(batch)?;
        damaged.flaws = self.check_pack(damaged.pack, false)?;
        Ok(())
    }
}
