//! Damage that was found, kept until it is healed: so that it is told after a restart, that what is damaged is never
//! served, and that the same bytes, sent again, are stored anew instead of being taken for known.
//!
//! Who finds damage notes it: a start, a reader, the scrubber. An object whose body can't
//! be read is marked in the index; a record of it with sound bytes takes the mark's place (a resend), and so does the
//! scrubber when it finds the marked place sound (a pack that was restored). Nothing in the packs is changed.
//!
//! Table [`OBJECTS`]: `'d' pack 8, offset 8 -> version 1 | kind | hash algorithm, hash 32, or nothing`; pack and offset
//! are big-endian. `'c'` -> the scrubber's cursor.

use crate::engine::{Batch, View};
use crate::pixels::core::Core;
use crate::pixels::error::{Damage, DamageKind, StoreError};
use crate::pixels::hash::ObjectHash;
use crate::pixels::index::{self, Entry, OBJECTS};
use crate::pixels::read::{Found, OpenRecord};
use crate::pixels::record::{Place, ReceiptId};
use crate::pixels::scrub::ScrubCursor;
use crate::pixels::store::PixelStore;

const NOTE_VERSION: u8 = 1;
const CURSOR_KEY: &[u8] = b"c";

impl DamageKind {
    const ALL: [(u8, Self); 7] = [
        (1, Self::Header),
        (2, Self::Body),
        (3, Self::Groups),
        (4, Self::Envelope),
        (5, Self::CutShort),
        (6, Self::PackHeader),
        (7, Self::PackShortened),
    ];

    /// Whether the object's bytes themselves are lost at this place.
    pub(crate) fn takes_the_body(self) -> bool {
        matches!(self, Self::Header | Self::Body | Self::CutShort | Self::PackShortened)
    }

    pub(crate) fn number(self) -> u8 {
        Self::ALL.iter().find(|(_, kind)| *kind == self).map_or(0, |(number, _)| *number)
    }

    pub(crate) fn of_number(number: u8) -> Option<Self> {
        Self::ALL.iter().find(|(known, _)| *known == number).map(|(_, kind)| *kind)
    }
}

fn note_key(place: Place) -> Vec<u8> {
    [b"d".as_slice(), &place.pack.to_be_bytes(), &place.offset.to_be_bytes()].concat()
}

fn note(damage: &Damage) -> Vec<u8> {
    let mut bytes = vec![NOTE_VERSION, damage.what.number()];
    bytes.extend(damage.hash.iter().flat_map(|hash| hash.to_bytes()));
    bytes
}

fn read_note(key: &[u8], value: &[u8]) -> Option<Damage> {
    let (pack, offset) = (key.get(1..9)?.try_into().ok()?, key.get(9..)?.try_into().ok()?);
    let place = Place { pack: u64::from_be_bytes(pack), offset: u64::from_be_bytes(offset) };
    let (&[version, kind], hash) = value.split_first_chunk()?;
    let hash = if hash.is_empty() { None } else { Some(ObjectHash::from_bytes(hash).ok()?) };
    let what = DamageKind::of_number(kind).filter(|_| version == NOTE_VERSION)?;
    Some(Damage { place, hash, what })
}

/// The notes of one pack, ascending. No more than it has records.
pub(crate) fn notes_of(view: &dyn View, pack: u64) -> Result<Vec<Damage>, StoreError> {
    let notes = view.scan_prefix(OBJECTS, &[b"d".as_slice(), &pack.to_be_bytes()].concat(), usize::MAX)?;
    Ok(notes.iter().filter_map(|(key, value)| read_note(key, value)).collect())
}

/// The packs that have notes, ascending.
pub(crate) fn noted_packs(view: &dyn View) -> Result<Vec<u64>, StoreError> {
    let (mut packs, mut from) = (Vec::new(), 0);
    while let Some((key, _)) = view.scan(OBJECTS, &note_key(Place { pack: from, offset: 0 }), Some(b"e"), 1)?.pop()
        && let Some(pack) = key[1..].first_chunk().copied().map(u64::from_be_bytes)
    {
        packs.push(pack);
        from = pack + 1;
    }
    Ok(packs)
}

impl Core {
    /// Keeps in mind what was found damaged. Of an object that lives elsewhere too, nothing is lost.
    pub(crate) fn note_damage(&self, damage: &Damage) -> Result<(), StoreError> {
        let Place { pack, offset } = damage.place;
        if damage.hash.is_none() && index::is_written_off(self.engine.as_ref(), pack, &(offset..offset + 1))? {
            return Ok(());
        }
        self.note_flaw(damage)
    }

    /// As [`Self::note_damage`], also where damage has grown beyond what was written off.
    pub(crate) fn note_flaw(&self, damage: &Damage) -> Result<(), StoreError> {
        let _turn = self.changing_index();
        let mut batch = Batch::new();
        if let Some(hash) = damage.hash.filter(|_| damage.what.takes_the_body()) {
            let (receipt, body_bytes) = match index::entry(self.engine.as_ref(), &hash)? {
                Some(Entry::Live { place, receipt, body_bytes }) if place == damage.place => (receipt, body_bytes),
                None => (ReceiptId(0), 0),
                Some(_) => return Ok(()),
            };
            let entry = Entry::Damaged { place: damage.place, receipt, body_bytes, what: damage.what };
            index::put_entry(&mut batch, &hash, entry);
        }
        batch.put(OBJECTS, note_key(damage.place), note(damage));
        self.engine.submit(batch)?;
        Ok(())
    }

    /// The record at `place`, of this object if it is one, was found sound.
    pub(crate) fn note_sound(&self, place: Place, hash: Option<&ObjectHash>) -> Result<(), StoreError> {
        let _turn = self.changing_index();
        let mut batch = Batch::new();
        if let Some(hash) = hash
            && let Some(Entry::Damaged { place: marked, receipt, body_bytes, .. }) =
                index::entry(self.engine.as_ref(), hash)?
            && marked == place
        {
            index::put_entry(&mut batch, hash, Entry::Live { place, receipt, body_bytes });
        }
        if self.engine.get(OBJECTS, &note_key(place))?.is_some() {
            batch.delete(OBJECTS, note_key(place));
        }
        if !batch.is_empty() {
            self.engine.submit(batch)?;
        }
        Ok(())
    }

    /// What a reader is told; damage that it met is kept in mind, or told again by the next reader.
    pub(crate) fn noting<T>(&self, result: Result<T, StoreError>) -> Result<T, StoreError> {
        if let Err(StoreError::Damaged { damage }) = &result {
            // The pack was verified when it was evicted, so the fault is in the cache.
            if self.packs.is_evicted(damage.place.pack) {
                return Err(StoreError::Unavailable { detail: damage.to_string() });
            }
            self.note_damage(damage)?;
        }
        result
    }
}

impl PixelStore {
    /// What a start found. A pack that it did not miss this time is there again.
    pub(crate) fn note_found_at_start(&self, damages: &[Damage]) -> Result<(), StoreError> {
        let view = self.core.engine.as_ref();
        for pack in noted_packs(view)? {
            let notes = notes_of(view, pack)?;
            if notes.iter().any(|note| note.what == DamageKind::PackShortened) {
                self.check_pack(pack, false)?;
            } else if self.core.packs.path(pack).exists() {
                notes.iter().try_for_each(|note| self.clear_if_sound(note))?;
            }
        }
        damages.iter().try_for_each(|damage| self.core.note_damage(damage))
    }

    /// A backup has the index with its marks, but the last good copy of the pack.
    fn clear_if_sound(&self, note: &Damage) -> Result<(), StoreError> {
        if note.hash.is_some()
            && self.is_unhealed(note)?
            && !index::is_in_gap(self.core.engine.as_ref(), note.place)?
            && let Some(file) = self.core.packs.readable(note.place.pack)?
            && let Ok(Found::Record(record)) = OpenRecord::find(&file, note.place, u64::MAX, &self.core.keys)
            && Some(record.header.hash) == note.hash
            && record.verify().is_ok()
        {
            self.core.note_sound(note.place, note.hash.as_ref())?;
        }
        Ok(())
    }

    /// What is damaged and not healed, at most `limit` places.
    pub fn damages(&self, limit: usize) -> Result<Vec<Damage>, StoreError> {
        let (view, mut damages) = (self.core.engine.as_ref(), Vec::new());
        for pack in noted_packs(view)? {
            for damage in notes_of(view, pack)? {
                if damages.len() == limit {
                    return Ok(damages);
                }
                if self.is_unhealed(&damage)? {
                    damages.push(damage);
                }
            }
        }
        Ok(damages)
    }

    /// A damaged object is healed when its bytes are here again, or no longer wanted.
    fn is_unhealed(&self, damage: &Damage) -> Result<bool, StoreError> {
        let Some(hash) = damage.hash.filter(|_| damage.what.takes_the_body()) else { return Ok(true) };
        let entry = index::entry(self.core.engine.as_ref(), &hash)?;
        Ok(matches!(entry, Some(Entry::Damaged { place, .. }) if place == damage.place))
    }

    /// Where the scrubber goes on after a restart.
    pub fn scrub_cursor(&self) -> Result<ScrubCursor, StoreError> {
        let kept = self.core.engine.get(OBJECTS, CURSOR_KEY)?.and_then(|bytes| bytes.try_into().ok());
        Ok(kept.map(ScrubCursor::from_bytes).unwrap_or_default())
    }

    pub fn keep_scrub_cursor(&self, cursor: ScrubCursor) -> Result<(), StoreError> {
        let mut batch = Batch::new();
        batch.put(OBJECTS, CURSOR_KEY, cursor.to_bytes());
        self.core.engine.submit(batch)?;
        Ok(())
    }
}
