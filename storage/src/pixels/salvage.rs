//! Reads the packs of a store that is not open, without its index. Nothing is written, so its disk may be read-only.

use std::collections::BTreeMap;
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use crate::pixels::error::StoreError;
use crate::pixels::hash::ObjectHash;
use crate::pixels::inventory::read_header;
use crate::pixels::pack::Packs;
use crate::pixels::read::{Cursor, OpenRecord};
use crate::pixels::record::{PACK_HEADER_BYTES, PackKind, Place, ReceiptId, RecordKind, decode_pack_header};
use crate::pixels::seal::{Keyring, SiteKey};
use crate::pixels::store::PixelStore;
use crate::pixels::walk::{Step, Walk};

/// The packs whose headers tell whose store this is.
const IDENTIFYING_PACKS: usize = 16;

pub struct Salvage {
    keys: Keyring,
    packs: Packs,
}

/// The end of a store that a store restored from its copy may lack.
#[derive(Default)]
#[non_exhaustive]
pub struct Tail {
    /// Oldest first.
    pub packs: Vec<u64>,
    tombstones: BTreeMap<[u8; 32], ReceiptId>,
}

impl Tail {
    /// Whether the record is a deletion, or its own store deleted it later.
    pub fn is_deleted(&self, record: &Salvaged) -> bool {
        self.tombstones.get(record.hash().digest()).is_some_and(|it| record.0.header.receipt <= *it)
    }
}

impl Salvage {
    pub fn new(directory: &Path, site_key: SiteKey) -> Self {
        Self { keys: Keyring::new(site_key), packs: Packs::at(directory) }
    }

    /// The packs on its disk, oldest first.
    pub fn packs(&self) -> Result<Vec<u64>, StoreError> {
        self.packs.list()
    }

    fn kind(&self, pack: u64) -> Result<Option<PackKind>, StoreError> {
        let header = self.packs.readable(pack)?.and_then(|file| read_header(&file, &self.keys));
        Ok(header.and_then(|it| decode_pack_header(&it, &self.keys)))
    }

    /// Whether it was written with this site key. A store without packs passes.
    pub fn is_own(&self) -> Result<bool, StoreError> {
        let packs = self.packs()?;
        for pack in packs.iter().rev().take(IDENTIFYING_PACKS) {
            if self.kind(*pack)?.is_some() {
                return Ok(true);
            }
        }
        Ok(packs.is_empty())
    }

    /// A pack's whole records, and the number of damaged places between them. Only headers are read.
    pub fn records(&self, pack: u64) -> Result<(Vec<Salvaged>, u64), StoreError> {
        let Some(file) = self.packs.readable(pack)? else { return Ok((Vec::new(), 1)) };
        let (mut records, mut damaged, end) = (Vec::new(), 0, self.packs.file_bytes(pack)?);
        let mut walk = Walk { file, pack, offset: PACK_HEADER_BYTES as u64, end, keys: &self.keys };
        loop {
            match walk.next().map_err(|error| StoreError::io("reading a pack", &self.packs.path(pack), &error))? {
                Step::Record(record) if record.is_blank(&self.keys) => {}
                Step::Record(record) => records.push(Salvaged(record)),
                Step::Damage(_) => damaged += 1,
                Step::Newer => return Err(StoreError::NewerFormat { pack }),
                Step::Unfinished(_) | Step::End => return Ok((records, damaged)),
            }
        }
    }

    /// Goes back to the newest appended pack of which `restored` has a record in the same place. Every lower pack was
    /// complete before that record was written, so the copy had it too. No clock or file time is trusted.
    pub fn tail(&self, restored: &PixelStore) -> Result<Tail, StoreError> {
        let (mut tail, mut is_shared) = (Tail::default(), false);
        for pack in self.packs()?.into_iter().rev() {
            // A standby downloads the newest packs first, so it may lack older ones if its copy died.
            if is_shared && !has_lost(restored, pack)? {
                continue;
            }
            tail.packs.push(pack);
            let is_appended = self.kind(pack)? == Some(PackKind::Appended);
            for record in self.records(pack)?.0 {
                let OpenRecord { header, place, .. } = &record.0;
                if header.kind == RecordKind::Tombstone {
                    let newest = tail.tombstones.entry(*header.hash.digest()).or_insert(header.receipt);
                    *newest = header.receipt.max(*newest);
                } else if is_appended && !is_shared {
                    is_shared = match record.twin_in(restored) {
                        Err(StoreError::Unavailable { .. }) => false,
                        twin => twin?.is_some_and(|it| it.place == *place && it.header == *header),
                    };
                }
            }
        }
        tail.packs.reverse();
        Ok(tail)
    }
}

/// Whether the restore lacked a part of the pack, or copying it back was given up.
fn has_lost(store: &PixelStore, pack: u64) -> Result<bool, StoreError> {
    let is_somewhere = store.core.packs.exists(pack) || store.is_pending(pack)? || store.is_evicted(pack)?;
    Ok(store.core.lacks(Place { pack, offset: u64::MAX })? || (!is_somewhere && store.knows_pack(pack)?))
}

/// A record of such a pack.
pub struct Salvaged(OpenRecord);

impl Salvaged {
    pub fn hash(&self) -> ObjectHash {
        self.0.header.hash
    }

    /// `None` if the record has only an envelope.
    pub fn object_bytes(&self) -> Option<u64> {
        (self.0.header.kind == RecordKind::Object).then_some(self.0.header.body_bytes)
    }

    pub fn envelope(&self) -> Result<Vec<u8>, StoreError> {
        self.0.envelope()
    }

    pub fn verify(&self) -> Result<(), StoreError> {
        self.0.verify()
    }

    pub fn reader(&self) -> impl Read + Seek + '_ {
        Body { record: &self.0, cursor: Cursor::default() }
    }

    /// Whether `store` has the bytes, and not only an index entry for them. Those in an unreachable copy count.
    pub fn is_in(&self, store: &PixelStore) -> Result<bool, StoreError> {
        match self.twin_in(store) {
            Err(StoreError::Unavailable { .. }) => Ok(true),
            twin => Ok(twin?.is_some()),
        }
    }

    fn twin_in(&self, store: &PixelStore) -> Result<Option<OpenRecord>, StoreError> {
        if !store.contains(&self.hash())? {
            return Ok(None);
        }
        match store.core.noting(store.core.open_object(&self.hash())) {
            Err(StoreError::NotFound { .. } | StoreError::Damaged { .. }) => Ok(None),
            found => found.map(Some),
        }
    }
}

struct Body<'a> {
    record: &'a OpenRecord,
    cursor: Cursor,
}

impl Read for Body<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.cursor.read(self.record, out).map_err(io::Error::other)
    }
}

impl Seek for Body<'_> {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.cursor.seek(self.record, to)
    }
}
