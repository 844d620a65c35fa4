//! Builds a pack in `incoming/` from other records. Each one is read back, decoded and compared with its hash.

use std::fs::{File, FileTimes};
use std::io;
use std::os::unix::fs::FileExt;
use std::sync::Arc;
use std::time::SystemTime;

use tessera_codec::compress_group;

use crate::pixels::compression::{BlockSealer, ChoosePacking, Packing, is_worthwhile};
use crate::pixels::core::Core;
use crate::pixels::error::{DamageKind, StoreError};
use crate::pixels::hash::{GROUP_BYTES, group_count};
use crate::pixels::large::Spool;
use crate::pixels::pack::PackFile;
use crate::pixels::read::OpenRecord;
use crate::pixels::reclaim::Pace;
use crate::pixels::record::{HEADER_BYTES, Header, PACK_HEADER_BYTES, PackKind, Place, encode_pack_header};

/// Bytes between two syncs. One sync of a whole pack would hold up the acknowledgements of new objects.
const SYNC_BYTES: u64 = 32 << 20;
/// A draft frees more than it takes, so it may use the store's reserve. This leaves the engine its own, and a margin.
const FREE_BYTES_MIN: u64 = 320 << 20;

/// Dropping it removes its file. After an error, it still holds the records that were added before.
pub(crate) struct Draft<'a> {
    core: &'a Core,
    pub(crate) spool: Spool,
    reader: Arc<PackFile>,
    /// With their offsets.
    pub(crate) records: Vec<(Header, u64)>,
    pub(crate) end: u64,
    unsynced: u64,
}

impl<'a> Draft<'a> {
    pub(crate) fn new(core: &'a Core) -> Result<Self, StoreError> {
        let spool = Spool::create(core)?;
        let file = File::open(&spool.path).map_err(|error| StoreError::io("opening a pack", &spool.path, &error))?;
        let reader = Arc::new(PackFile::Local(file));
        Ok(Self { core, spool, reader, records: Vec::new(), end: PACK_HEADER_BYTES as u64, unsynced: 0 })
    }

    /// Adds a record, compressed if that pays.
    pub(crate) fn add(&mut self, record: &OpenRecord, pace: Pace<'_>) -> Result<(), StoreError> {
        if let Some(compression) = self.core.compression()
            && self.add_compressed(record, compression.choose, pace)?
        {
            return Ok(());
        }
        let bytes = record.header.record_bytes();
        for offset in (HEADER_BYTES as u64..bytes).step_by(GROUP_BYTES as usize) {
            let count = GROUP_BYTES.min(bytes - offset);
            pace(count)?;
            self.write(&record.read_at(offset, count, DamageKind::Body)?, offset)?;
        }
        if self.accept(record.header.clone(), pace)? { Ok(()) } else { record.verify().and(Err(self.altered())) }
    }

    /// Adds a record that was sealed in memory.
    pub(crate) fn add_sealed(&mut self, (header, record): (Header, Vec<u8>)) -> Result<(), StoreError> {
        self.write(&record, 0)?;
        if self.accept(header, &mut |_| Ok(()))? { Ok(()) } else { Err(self.altered()) }
    }

    /// Returns false, and adds nothing, unless the object shrinks and decodes to its hash.
    pub(crate) fn add_compressed(
        &mut self,
        record: &OpenRecord,
        choose: ChoosePacking,
        pace: Pace<'_>,
    ) -> Result<bool, StoreError> {
        if !record.header.is_plain_object() {
            return Ok(false);
        }
        let (envelope, mut group) = (record.envelope()?, record.group(0)?);
        let Packing::Compress(layout) = choose(&envelope, &group) else { return Ok(false) };
        let mut sealer = BlockSealer::new(&record.header, &self.core.keys)?;
        let (mut sealed, mut offset) = (Vec::new(), HEADER_BYTES as u64);
        for index in 0..group_count(record.header.body_bytes) {
            if index > 0 {
                group = record.group(index)?;
            }
            pace(group.len() as u64)?;
            sealer.push(&group, compress_group(&group, index * GROUP_BYTES, layout.as_ref()).as_deref(), &mut sealed);
            self.write(&sealed, offset)?;
            offset += sealed.len() as u64;
            sealed.clear();
        }
        let header = sealer.finish(&record.groups()?, &envelope, &mut sealed);
        self.write(&sealed, offset)?;
        Ok(is_worthwhile(header.body_bytes, header.stored_bytes()) && self.accept(header, pace)?)
    }

    /// Completes the record behind the last one, if it verifies.
    fn accept(&mut self, header: Header, pace: Pace<'_>) -> Result<bool, StoreError> {
        self.write(&header.encode(&self.core.keys), 0)?;
        let record = OpenRecord::new(header, Place { pack: 0, offset: self.end }, &self.reader, &self.core.keys);
        match record.verify_paced(&mut |_| pace(0)) {
            Err(StoreError::Damaged { .. }) => return Ok(false),
            verified => verified?,
        }
        self.end = record.end();
        self.records.push((record.header, record.place.offset));
        Ok(true)
    }

    /// `offset` counts from the beginning of the next record.
    fn write(&mut self, bytes: &[u8], offset: u64) -> Result<(), StoreError> {
        self.core.check_free(bytes.len() as u64, self.core.options.free_bytes_min.min(FREE_BYTES_MIN))?;
        self.spool.file.write_all_at(bytes, self.end + offset).map_err(|error| self.failed(&error))?;
        self.unsynced += bytes.len() as u64;
        if self.unsynced >= SYNC_BYTES {
            self.unsynced = 0;
            self.spool.file.sync_data().map_err(|error| self.failed(&error))?;
        }
        Ok(())
    }

    /// Makes the file a durable conversion of `source`. A failed sync costs only the draft, so the store lives on.
    pub(crate) fn finish(&self, source: u64, modified: Option<SystemTime>) -> Result<(), StoreError> {
        let file = &self.spool.file;
        file.write_all_at(&encode_pack_header(PackKind::Converted { source }, &self.core.keys), 0)
            .and_then(|()| file.set_len(self.end))
            .and_then(|()| modified.map_or(Ok(()), |time| file.set_times(FileTimes::new().set_modified(time))))
            .and_then(|()| file.sync_all())
            .map_err(|error| self.failed(&error))
    }

    fn failed(&self, error: &io::Error) -> StoreError {
        StoreError::io("writing a pack", &self.spool.path, error)
    }

    fn altered(&self) -> StoreError {
        self.failed(&io::Error::other("the disk has altered an incoming object"))
    }
}
