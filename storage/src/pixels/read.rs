//! Reading records: a whole object, a range of it (only the segments that it touches are decrypted), or a stream.
//!
//! What comes out was authenticated segment by segment; comparing the whole with its hash is the scrubber's work.
//! Bytes that do not open are named as [`Damage`], with pack and offset.

use std::io::{self, Read, Seek, SeekFrom};
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use crate::pixels::core::Core;
use crate::pixels::error::{Damage, DamageKind, StoreError};
use crate::pixels::hash::{GROUP_BYTES, GroupHasher, group_count, verify_groups};
use crate::pixels::pack::{PackFile, is_unreadable, read_exact_at, read_new_at};
use crate::pixels::reclaim::Pace;
use crate::pixels::record::{HEADER_BYTES, Header, HeaderFault, Place, RecordKind};
use crate::pixels::seal::{
    CHECK_BYTES, Keyring, RecordKey, SEGMENT_BYTES, Stream, TAG_BYTES, sealed_bytes, segment_count, segment_offset,
};

/// Largest object or range that is returned in one piece, bytes; larger ones are read as a stream.
pub const READ_BYTES_MAX: u64 = 256 * 1024 * 1024;

/// A record whose header was read and passed its check.
pub(crate) struct OpenRecord {
    pub(crate) header: Header,
    pub(crate) place: Place,
    /// Boxed: an expanded AES key is half a kilobyte.
    key: Box<RecordKey>,
    file: Arc<PackFile>,
}

/// What is at an offset of a pack.
pub(crate) enum Found {
    Record(OpenRecord),
    /// Fewer bytes than a header has.
    Short,
    Fault(HeaderFault),
}

impl OpenRecord {
    pub(crate) fn new(header: Header, place: Place, file: &Arc<PackFile>, keys: &Keyring) -> Self {
        Self { key: Box::new(keys.record_key(&header.salt)), header, place, file: Arc::clone(file) }
    }

    /// Reads the header at `place`; the file ends at `file_bytes`.
    pub(crate) fn find(file: &Arc<PackFile>, place: Place, file_bytes: u64, keys: &Keyring) -> io::Result<Found> {
        if file_bytes.saturating_sub(place.offset) < HEADER_BYTES as u64 {
            return Ok(Found::Short);
        }
        let mut bytes = [0; HEADER_BYTES];
        read_exact_at(file, &mut bytes, place.offset)?;
        Ok(match Header::decode(&bytes, keys) {
            Ok(header) => Found::Record(Self::new(header, place, file, keys)),
            Err(fault) => Found::Fault(fault),
        })
    }

    /// Offset behind the record.
    pub(crate) fn end(&self) -> u64 {
        self.place.offset.saturating_add(self.header.record_bytes())
    }

    pub(crate) fn damage(&self, what: DamageKind) -> StoreError {
        StoreError::Damaged { damage: Damage { place: self.place, hash: Some(self.header.hash), what } }
    }

    /// The file's end inside of a record is damage, and so is what the disk can't read; other failures are not.
    fn failed(&self, error: &io::Error, what: DamageKind) -> StoreError {
        if error.kind() == io::ErrorKind::UnexpectedEof {
            return self.damage(DamageKind::CutShort);
        }
        if is_unreadable(error) {
            return self.damage(what);
        }
        StoreError::io("reading a pack", Path::new(&format!("pack {}", self.place.pack)), error)
    }

    /// Bytes of the part of a record that is `what` when it is damaged.
    pub(crate) fn read_at(&self, offset: u64, bytes: u64, what: DamageKind) -> Result<Vec<u8>, StoreError> {
        read_new_at(&self.file, bytes as usize, self.place.offset + offset).map_err(|error| self.failed(&error, what))
    }

    pub(crate) fn is_evicted(&self) -> bool {
        matches!(*self.file, PackFile::Copy(_))
    }

    /// Whether an evicted record was zeroed after its deletion. The cold tier verifies its bytes, so this is no damage.
    pub(crate) fn is_redacted(&self) -> Result<bool, StoreError> {
        Ok(self.read_at(HEADER_BYTES as u64, TAG_BYTES as u64, DamageKind::Body)? == [0_u8; TAG_BYTES])
    }

    /// What follows the header once the record is [blank](crate::pixels::blanking).
    pub(crate) fn blank_marker(&self, keys: &Keyring) -> [u8; CHECK_BYTES] {
        keys.check(&[b"TSRblnk1".as_slice(), &self.header.salt].concat())
    }

    pub(crate) fn is_blank(&self, keys: &Keyring) -> bool {
        self.read_at(HEADER_BYTES as u64, CHECK_BYTES as u64, DamageKind::Body)
            .is_ok_and(|it| it == self.blank_marker(keys))
    }

    pub(crate) fn envelope(&self) -> Result<Vec<u8>, StoreError> {
        let sealed =
            self.read_at(self.header.envelope_offset(), self.header.sealed_envelope_bytes(), DamageKind::Envelope)?;
        let opened = self.key.open_stream(Stream::Envelope, u64::from(self.header.envelope_bytes), sealed);
        opened.map_err(|_| self.damage(DamageKind::Envelope))
    }

    /// Hashes of all groups; of an object of one group it is the root.
    pub(crate) fn groups(&self) -> Result<Vec<[u8; 32]>, StoreError> {
        let bytes = self.header.groups_bytes();
        if bytes == 0 {
            return Ok(vec![*self.header.hash.digest()]);
        }
        let sealed =
            self.read_at(self.header.groups_offset(), self.header.sealed_groups_bytes(), DamageKind::Groups)?;
        let opened = self.key.open_stream(Stream::Groups, bytes, sealed);
        let opened = opened.map_err(|_| self.damage(DamageKind::Groups))?;
        Ok(opened.as_chunks::<32>().0.to_vec())
    }

    /// Plaintext of the segments `from..to` of the body.
    fn segments(&self, from: u64, to: u64) -> Result<Vec<u8>, StoreError> {
        let count = segment_count(self.header.stored_bytes());
        let start = segment_offset(from);
        let end = segment_offset(to).min(sealed_bytes(self.header.stored_bytes()));
        let mut out = self.read_at(HEADER_BYTES as u64 + start, end - start, DamageKind::Body)?;
        // Decrypting in place closes the gaps that the tags leave, which saves a copy.
        let (mut plain_end, mut sealed_at) = (0, 0);
        for number in from..to {
            let sealed_end = out.len().min(sealed_at + SEGMENT_BYTES + TAG_BYTES);
            let buffer = &mut out[plain_end..sealed_end];
            let opened = self.key.open_body_within(number, number + 1 == count, buffer, sealed_at - plain_end);
            plain_end += opened.map_err(|_| self.damage(DamageKind::Body))?;
            sealed_at = sealed_end;
        }
        out.truncate(plain_end);
        Ok(out)
    }

    /// The segments that hold `range` of the stored body, and where they begin.
    fn segments_around(&self, range: &Range<u64>) -> Result<(u64, Vec<u8>), StoreError> {
        let behind = segment_count(range.end);
        let first = (range.start / SEGMENT_BYTES as u64).min(behind - 1);
        Ok((first * SEGMENT_BYTES as u64, self.segments(first, behind)?))
    }

    /// A range within the body as it is stored.
    pub(crate) fn stored(&self, range: Range<u64>) -> Result<Vec<u8>, StoreError> {
        Ok(trim(self.segments_around(&range)?, &range))
    }

    /// See [`PixelStore::read_some`](crate::pixels::PixelStore::read_some).
    pub(crate) fn some(&self, offset: u64, wanted: u64) -> Result<(u64, Vec<u8>), StoreError> {
        let (object_bytes, end) = (self.header.body_bytes, offset.saturating_add(wanted.clamp(1, READ_BYTES_MAX)));
        if offset >= object_bytes {
            return Err(StoreError::OutOfRange { offset, end, object_bytes });
        }
        if self.header.is_compressed() {
            return self.decode(offset..offset + 1);
        }
        self.segments_around(&(offset..end.min(object_bytes)))
    }

    /// Bytes `offset .. offset + bytes` of the object.
    pub(crate) fn range(&self, offset: u64, bytes: u64) -> Result<Vec<u8>, StoreError> {
        let object_bytes = self.header.body_bytes;
        let end = offset.saturating_add(bytes);
        if end > object_bytes {
            return Err(StoreError::OutOfRange { offset, end, object_bytes });
        }
        if bytes > READ_BYTES_MAX {
            return Err(StoreError::ObjectTooLarge { bytes, bytes_max: READ_BYTES_MAX });
        }
        match self.header.is_compressed() {
            false => self.stored(offset..end),
            true if bytes == 0 => Ok(Vec::new()),
            true => Ok(trim(self.decode(offset..end)?, &(offset..end))),
        }
    }

    /// Reads everything and compares it with what the header says.
    pub(crate) fn verify(&self) -> Result<(), StoreError> {
        self.verify_paced(&mut |_| Ok(()))
    }

    pub(crate) fn verify_paced(&self, pace: Pace<'_>) -> Result<(), StoreError> {
        if self.header.kind == RecordKind::Object {
            let mut hasher = GroupHasher::new();
            for index in 0..group_count(self.header.body_bytes) {
                let group = self.group(index)?;
                pace(group.len() as u64)?;
                hasher.update(&group);
            }
            let (hash, groups) = hasher.finish();
            if hash != self.header.hash {
                return Err(self.damage(DamageKind::Body));
            }
            let stored = self.groups()?;
            if stored != groups || !verify_groups(&hash, self.header.body_bytes, &stored) {
                return Err(self.damage(DamageKind::Groups));
            }
        }
        self.envelope().map(|_| ())
    }

    /// The record as it lies in the file.
    pub(crate) fn raw(&self) -> Result<Vec<u8>, StoreError> {
        self.read_at(0, self.header.record_bytes(), DamageKind::Body)
    }
}

/// Cuts `range` out of bytes that begin at `start`.
fn trim((start, mut bytes): (u64, Vec<u8>), range: &Range<u64>) -> Vec<u8> {
    bytes.truncate((range.end - start) as usize);
    bytes.drain(..(range.start - start) as usize);
    bytes
}

/// A position in an object, with up to a group of the bytes around it.
#[derive(Default)]
pub(crate) struct Cursor {
    position: u64,
    /// Plaintext from `buffer_at` on.
    buffer: Vec<u8>,
    buffer_at: u64,
}

impl Cursor {
    pub(crate) fn read(&mut self, record: &OpenRecord, out: &mut [u8]) -> Result<usize, StoreError> {
        if self.position >= record.header.body_bytes || out.is_empty() {
            return Ok(0);
        }
        if self.position < self.buffer_at || self.position >= self.buffer_at + self.buffer.len() as u64 {
            self.buffer = Vec::new();
            let wanted = GROUP_BYTES - self.position % SEGMENT_BYTES as u64;
            (self.buffer_at, self.buffer) = record.some(self.position, wanted)?;
        }
        let available = &self.buffer[(self.position - self.buffer_at) as usize..];
        let count = available.len().min(out.len());
        out[..count].copy_from_slice(&available[..count]);
        self.position += count as u64;
        Ok(count)
    }

    pub(crate) fn seek(&mut self, record: &OpenRecord, to: SeekFrom) -> io::Result<u64> {
        let target = match to {
            SeekFrom::Start(offset) => Some(offset),
            SeekFrom::End(offset) => record.header.body_bytes.checked_add_signed(offset),
            SeekFrom::Current(offset) => self.position.checked_add_signed(offset),
        };
        let before = || io::Error::new(io::ErrorKind::InvalidInput, "seek before the start of the object");
        self.position = target.ok_or_else(before)?;
        Ok(self.position)
    }
}

/// A stored object as a stream. Memory: 1 MiB, whatever the object's size.
pub struct ObjectReader {
    record: OpenRecord,
    core: Arc<Core>,
    cursor: Cursor,
}

impl ObjectReader {
    pub(crate) fn new(record: OpenRecord, core: Arc<Core>) -> Self {
        Self { record, core, cursor: Cursor::default() }
    }

    /// Bytes of the object.
    pub fn object_bytes(&self) -> u64 {
        self.record.header.body_bytes
    }

    /// Bytes of the object in its pack, which are fewer if it is compressed.
    pub fn stored_bytes(&self) -> u64 {
        self.record.header.stored_bytes()
    }

    /// Number of 1 MiB groups.
    pub fn group_count(&self) -> u64 {
        group_count(self.object_bytes())
    }
}

impl Read for ObjectReader {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.core.noting(self.cursor.read(&self.record, out)).map_err(io::Error::other)
    }
}

impl Seek for ObjectReader {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.cursor.seek(&self.record, to)
    }
}
