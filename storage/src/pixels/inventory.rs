//! Compares the packs with what the index expects of them. It changes neither, so a backup can use it from another
//! process, with a checkpoint of the index.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use crate::engine::View;
use crate::pixels::blanking::{blank_ranges, is_given_up};
use crate::pixels::damages;
use crate::pixels::error::{Damage, DamageKind, StoreError};
use crate::pixels::index::{self, Entry};
use crate::pixels::pack::{PackFile, Packs, read_exact_at};
use crate::pixels::record::{PACK_HEADER_BYTES, Place, decode_pack_header};
use crate::pixels::restored;
use crate::pixels::seal::{Keyring, SiteKey};
use crate::pixels::tally;
use crate::pixels::walk::{Step, Walk};

const FIRST_RECORD: u64 = PACK_HEADER_BYTES as u64;

/// Bytes of a pack that are missing or damaged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flaw {
    /// Begins and ends at the boundary of a record.
    pub range: Range<u64>,
    pub damage: Damage,
    /// False if the objects that were there have been stored again or deleted.
    pub is_needed: bool,
}

/// Selects the records whose bodies are read, by their place in the pack.
pub type Selection<'a> = &'a dyn Fn(&Range<u64>) -> bool;

/// A store's packs, seen from outside.
pub struct Inventory<'a> {
    view: &'a dyn View,
    keys: Keyring,
    packs: Packs,
}

impl<'a> Inventory<'a> {
    /// `view` holds the store's table, as it was before the packs were listed.
    pub fn new(directory: &Path, site_key: SiteKey, view: &'a dyn View) -> Self {
        Self { view, keys: Keyring::new(site_key), packs: Packs::at(directory) }
    }

    /// Every pack that must exist, with the least that it must hold in bytes.
    pub fn expected(&self) -> Result<BTreeMap<u64, u64>, StoreError> {
        Ok(index::expected_packs(self.view)?)
    }

    pub fn is_evicted(&self, pack: u64) -> Result<bool, StoreError> {
        Ok(index::stub(self.view, pack)?.is_some())
    }

    /// Whether a pack that has no file is yet to be copied back after a restore.
    pub fn is_pending(&self, pack: u64) -> Result<bool, StoreError> {
        Ok(restored::pending_bytes(self.view, pack)?.is_some())
    }

    /// Whether a restore did not bring the pack's end.
    pub fn is_lacking(&self, pack: u64) -> Result<bool, StoreError> {
        Ok(restored::is_lacking(self.view, pack)?)
    }

    /// The pack that conversion replaced with this one.
    pub fn converted_from(&self, pack: u64) -> Result<Option<u64>, StoreError> {
        tally::converted_from(self.view, pack)
    }

    /// Where removed objects were overwritten.
    pub fn blank_ranges(&self, pack: u64) -> Result<Vec<Range<u64>>, StoreError> {
        blank_ranges(self.view, pack)
    }

    /// The packs in which the store has found damage.
    pub fn damaged_packs(&self) -> Result<Vec<u64>, StoreError> {
        damages::noted_packs(self.view)
    }

    /// Checks a pack's length and headers, the selected records, and those that were found damaged before. New damage
    /// is passed on to the store's next [`census`](crate::pixels::PixelStore::census).
    pub fn check(&self, pack: u64, selection: Selection<'_>) -> Result<Vec<Flaw>, StoreError> {
        let flaws = Checker { view: self.view, keys: &self.keys, packs: &self.packs }.check(pack, selection)?;
        let noted = damages::notes_of(self.view, pack)?;
        if flaws.iter().any(|flaw| flaw.is_needed && noted.iter().all(|it| it.place != flaw.damage.place)) {
            self.packs.suspect(pack);
        }
        Ok(flaws)
    }
}

pub(crate) struct Checker<'a> {
    pub(crate) view: &'a dyn View,
    pub(crate) keys: &'a Keyring,
    pub(crate) packs: &'a Packs,
}

impl Checker<'_> {
    /// Of an evicted pack, only the stub is checked.
    pub(crate) fn check(&self, pack: u64, selection: Selection<'_>) -> Result<Vec<Flaw>, StoreError> {
        let expected = index::expected_bytes(self.view, pack)?;
        // A file that was deleted or replaced can still be read through an old handle.
        self.packs.close(pack);
        let (mut flaws, end) = match self.packs.readable(pack)? {
            None => (Vec::new(), index::stub(self.view, pack)?.map_or(0, |stub| stub.bytes)),
            Some(file) => match &*file {
                PackFile::Copy(evicted) => (Vec::new(), evicted.bytes()),
                PackFile::Local(_) => self.walk(file, pack, selection)?,
            },
        };
        // Compaction may have removed the pack meanwhile.
        if end < expected.min(index::expected_bytes(self.view, pack)?) {
            let place = Place { pack, offset: end.max(FIRST_RECORD) };
            flaws.push(self.flaw(end..expected, Damage { place, hash: None, what: DamageKind::PackShortened })?);
        }
        Ok(flaws)
    }

    /// Also returns where the last whole record ends.
    fn walk(&self, file: Arc<PackFile>, pack: u64, selection: Selection<'_>) -> Result<(Vec<Flaw>, u64), StoreError> {
        let (mut flaws, end) = (Vec::new(), self.packs.file_bytes(pack)?);
        if end < FIRST_RECORD {
            return Ok((flaws, 0));
        }
        if read_header(&file, self.keys).is_none() {
            let damage = Damage { place: Place { pack, offset: 0 }, hash: None, what: DamageKind::PackHeader };
            flaws.push(self.flaw(0..FIRST_RECORD, damage)?);
        }
        let noted = damages::notes_of(self.view, pack)?;
        let is_noted = |offset| noted.binary_search_by_key(&offset, |it| it.place.offset).is_ok();
        let mut walk = Walk { file, pack, offset: FIRST_RECORD, end, keys: self.keys };
        loop {
            let start = walk.offset;
            let step = walk.next().map_err(|error| StoreError::io("checking a pack", &self.packs.path(pack), &error));
            let damage = match step? {
                Step::Record(record) if is_noted(start) || selection(&(start..walk.offset)) => match record.verify() {
                    Ok(()) => continue,
                    Err(_) if is_given_up(self.view, self.keys, &record)? => continue,
                    Err(StoreError::Damaged { damage }) => damage,
                    Err(error) => return Err(error),
                },
                Step::Record(_) => continue,
                Step::Damage(damage) => damage,
                Step::Newer => return Err(StoreError::NewerFormat { pack }),
                // A rebuilt index expects nothing of a truncated record, but its scan has noted it.
                Step::Unfinished(damage) if is_noted(start) && index::expected_bytes(self.view, pack)? <= start => {
                    walk.offset = end;
                    damage
                }
                Step::Unfinished(_) | Step::End => return Ok((flaws, start)),
            };
            flaws.push(self.flaw(start..walk.offset, damage)?);
        }
    }

    fn flaw(&self, range: Range<u64>, damage: Damage) -> Result<Flaw, StoreError> {
        let is_needed = match damage.hash {
            None => !index::is_written_off(self.view, damage.place.pack, &range)?,
            Some(hash) => match index::entry(self.view, &hash)? {
                Some(Entry::Forgotten { .. }) => false,
                Some(Entry::Live { place, .. } | Entry::Damaged { place, .. }) => {
                    place == damage.place || damage.what == DamageKind::Envelope
                }
                None => true,
            },
        };
        Ok(Flaw { range, damage, is_needed })
    }
}

/// The pack's header, if it is authentic.
pub(crate) fn read_header(file: &PackFile, keys: &Keyring) -> Option<[u8; PACK_HEADER_BYTES]> {
    let mut bytes = [0; PACK_HEADER_BYTES];
    read_exact_at(file, &mut bytes, 0).ok()?;
    decode_pack_header(&bytes, keys).map(|_| bytes)
}
