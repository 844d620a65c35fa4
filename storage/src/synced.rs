//! How much of the database was durable, in a small file beside it: so that a write-ahead log that comes back shorter is
//! noticed, and told, instead of being taken for the whole.
//!
//! Recovery stops at the first record of the log that can't be read, since a power cut leaves such ends. A byte that rots
//! or is changed in what had long been synced looks the same, and would silently take back what was confirmed. The file
//! says which sequence number had been synced; it is written after the sync and not synced itself, so that it is never
//! ahead of the disk and costs nothing. After a power cut it may be behind, and then notices less.
//!
//! The manifest has the same weakness, so the file also says how much of it was synced.
//!
//! Format of `SYNCED`: two records, each of version 1 (1 byte), numbers (8 each, little-endian) and the first 8 bytes of
//! BLAKE3 over those. The first holds the sequence number, the second the manifest's number and length. Of a record
//! that is unreadable or absent nothing is known, as with a database of an earlier version.

use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// The file's name, in the database's directory.
pub(crate) const FILE: &str = "SYNCED";
const VERSION: u8 = 1;
const CHECK_BYTES: usize = 8;
/// Length of the first record, and so the offset of the second.
const SEQUENCE_BYTES: usize = 17;

pub(crate) struct Synced {
    file: File,
    /// What this process last noted of the manifest.
    manifest: Mutex<Option<ManifestMark>>,
}

/// The synced length of a manifest file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ManifestMark {
    pub number: u64,
    pub bytes: u64,
}

/// What the file says.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Marks {
    pub sequence: Option<u64>,
    pub manifest: Option<ManifestMark>,
}

pub(crate) fn path(directory: &Path) -> PathBuf {
    directory.join(FILE)
}

fn encode(numbers: &[u64]) -> Vec<u8> {
    let mut bytes = vec![VERSION];
    bytes.extend(numbers.iter().flat_map(|number| number.to_le_bytes()));
    let check = blake3::hash(&bytes);
    bytes.extend(&check.as_bytes()[..CHECK_BYTES]);
    bytes
}

/// Decodes the record at the start of `bytes`.
fn decode<const N: usize>(bytes: &[u8]) -> Option<[u64; N]> {
    let mut numbers = [0; N];
    for (number, field) in numbers.iter_mut().zip(bytes.get(1..)?.chunks(8)) {
        *number = u64::from_le_bytes(field.try_into().ok()?);
    }
    bytes.starts_with(&encode(&numbers)).then_some(numbers)
}

/// Reads the file without creating it.
pub(crate) fn read(directory: &Path) -> io::Result<Marks> {
    let bytes = match std::fs::read(path(directory)) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Marks::default()),
        bytes => bytes?,
    };
    let manifest = bytes.get(SEQUENCE_BYTES..).and_then(decode).map(|[number, bytes]| ManifestMark { number, bytes });
    Ok(Marks { sequence: decode(&bytes).map(|[sequence]| sequence), manifest })
}

impl Synced {
    /// Opens or creates the file.
    pub(crate) fn open(directory: &Path) -> io::Result<Self> {
        let file = File::options().write(true).create(true).truncate(false).open(path(directory))?;
        Ok(Self { file, manifest: Mutex::default() })
    }

    /// Everything up to `sequence` is on the disk.
    pub(crate) fn note(&self, sequence: u64) -> io::Result<()> {
        self.file.write_all_at(&encode(&[sequence]), 0)
    }

    /// Notes the manifest's length if it has changed. The manifest is synced first, because RocksDB may be appending
    /// to it.
    pub(crate) fn note_manifest(&self, manifest: &Path, number: u64) -> io::Result<()> {
        let mark = ManifestMark { number, bytes: std::fs::metadata(manifest)?.len() };
        let mut noted = self.manifest.lock().unwrap_or_else(PoisonError::into_inner);
        if *noted != Some(mark) {
            File::open(manifest)?.sync_data()?;
            self.file.write_all_at(&encode(&[mark.number, mark.bytes]), SEQUENCE_BYTES as u64)?;
            *noted = Some(mark);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_noted_is_read_and_every_flipped_byte_is_seen() {
        let directory = tempfile::tempdir().unwrap();
        assert_eq!(read(directory.path()).unwrap(), Marks::default());
        let synced = Synced::open(directory.path()).unwrap();
        for sequence in [0, 7, u64::MAX] {
            synced.note(sequence).unwrap();
            assert_eq!(read(directory.path()).unwrap(), Marks { sequence: Some(sequence), manifest: None });
        }
        let manifest = directory.path().join("manifest");
        std::fs::write(&manifest, b"edits").unwrap();
        synced.note_manifest(&manifest, 9).unwrap();
        let both = Marks { sequence: Some(u64::MAX), manifest: Some(ManifestMark { number: 9, bytes: 5 }) };
        assert_eq!(read(directory.path()).unwrap(), both);
        let good = encode(&[7]);
        assert_eq!(good.len(), SEQUENCE_BYTES);
        for place in 0..SEQUENCE_BYTES {
            let mut bytes = good.clone();
            bytes[place] ^= 1;
            assert_eq!(decode::<1>(&bytes), None, "byte {place}");
        }
        assert_eq!((decode::<1>(&good[..16]), decode::<1>(&[])), (None, None));
    }
}
