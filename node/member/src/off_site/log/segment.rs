//! The format and the names of segments.
//!
//! A segment is its version (1 byte), the length of its [`Header`] (4 bytes, little-endian), that header in postcard,
//! and the records, compressed in blocks. Stores list no folders, so each folder has an entry in the index.

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::{decode, encode};
use tessera_storage::changes::{Cursor, ReplayError};
use tessera_storage::rocks::RocksEngine;

use super::Position;
use crate::backup::repository::{Repository, unless_damaged};

const VERSION: u8 = 1;
const BLOCK_BYTES: usize = 1 << 20;
const INDEX: &str = "log/index";
/// One page of an S3 listing.
const FOLDER_SEGMENTS: u64 = 1000;

#[derive(Clone, PartialEq, Eq)]
pub struct Segment {
    pub position: Position,
    /// The newest complete snapshot that the node had written since its start, if any.
    pub snapshot: String,
    /// The node was stopping, and the copy had all its images. It may have run again without reaching the copy.
    pub is_closed: bool,
    pub ledger: Vec<Vec<u8>>,
    pub archive: Vec<Vec<u8>>,
    pub(super) previous: [u8; 32],
    /// Where it ends in the archive database and the ledger.
    pub(super) cursors: [Cursor; 2],
}

#[derive(Serialize, Deserialize)]
struct Header {
    lineage: u64,
    number: u64,
    previous: [u8; 32],
    until_ms: u64,
    snapshot: String,
    is_closed: bool,
    cursors: [(u64, u64); 2],
    /// The lengths of the ledger's records, of the archive's, and of the blocks.
    lengths: [Vec<usize>; 3],
}

fn split(bytes: &mut &[u8], lengths: &[usize]) -> Option<Vec<Vec<u8>>> {
    lengths.iter().map(|length| bytes.split_off(..*length).map(<[u8]>::to_vec)).collect()
}

impl Segment {
    /// Applying it again changes nothing.
    pub fn apply(&self, archive: &RocksEngine, ledger: &RocksEngine) -> Result<(), ReplayError> {
        ledger.replay(&self.ledger)?;
        archive.replay(&self.archive)
    }

    pub(super) fn record_bytes(&self) -> usize {
        self.ledger.iter().chain(&self.archive).map(Vec::len).sum()
    }

    /// Also sets the hash in its position.
    pub(super) fn encode(&mut self) -> Vec<u8> {
        let records = [self.ledger.concat(), self.archive.concat()].concat();
        let blocks = Vec::from_iter(records.chunks(BLOCK_BYTES).map(tessera_codec::compress_bytes));
        let header = encode(&Header {
            lineage: self.position.lineage,
            number: self.position.number,
            previous: self.previous,
            until_ms: self.position.until_ms,
            snapshot: self.snapshot.clone(),
            is_closed: self.is_closed,
            cursors: self.cursors.map(|it| (it.session, it.sequence)),
            lengths: [&self.ledger, &self.archive, &blocks].map(|parts| parts.iter().map(Vec::len).collect()),
        });
        let content = [&[VERSION][..], &(header.len() as u32).to_le_bytes(), &header, &blocks.concat()].concat();
        self.position.hash = blake3::hash(&content).into();
        content
    }

    fn decode(content: &[u8]) -> Option<Self> {
        let (length, rest) = content.strip_prefix(&[VERSION])?.split_first_chunk()?;
        let (header, mut rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        let Header { lineage, number, previous, until_ms, snapshot, is_closed, cursors, lengths } =
            decode("segment", header, header.len()).ok()?;
        let [ledger, archive, blocks] = lengths;
        let total = ledger.iter().chain(&archive).try_fold(0usize, |sum, length| sum.checked_add(*length))?;
        let mut records = Vec::new();
        for block in split(&mut rest, &blocks)? {
            records.extend(tessera_codec::decompress(&block, BLOCK_BYTES.min(total - records.len())).ok()?);
        }
        let mut records = &records[..];
        let (ledger, archive) = (split(&mut records, &ledger)?, split(&mut records, &archive)?);
        let position = Position { lineage, number, hash: blake3::hash(content).into(), until_ms };
        let cursors = cursors.map(|(session, sequence)| Cursor::new(session, sequence));
        Some(Self { position, snapshot, is_closed, ledger, archive, previous, cursors })
    }
}

/// `None` if it is missing or damaged.
pub(super) fn read(repository: &Repository, lineage: u64, number: u64) -> anyhow::Result<Option<Segment>> {
    let found = unless_damaged(repository.read_sealed_with(&name(lineage, number), Segment::decode))?;
    Ok(found.filter(|it| (it.position.lineage, it.position.number) == (lineage, number)))
}

/// Whether the copy has an object under that segment's name.
pub(crate) fn has(repository: &Repository, position: Position) -> anyhow::Result<bool> {
    Ok(repository.store().get(&name(position.lineage, position.number))?.is_some())
}

pub(super) fn write(repository: &Repository, position: Position, content: &[u8]) -> anyhow::Result<()> {
    let Position { lineage, number, .. } = position;
    let group = Group::of(lineage, number);
    if number == group.numbers().start.max(1) && repository.store().get(&group.entry())?.is_none() {
        repository.store().put(&group.entry(), &[VERSION])?;
    }
    repository.write_sealed_bytes(&name(lineage, number), content.to_vec())
}

pub(super) fn name(lineage: u64, number: u64) -> String {
    format!("log/{}/{number:012}", Group::of(lineage, number).name())
}

/// The highest number that is stored, or `known` if there is none beyond it.
pub(super) fn last(repository: &Repository, lineage: u64, known: u64) -> anyhow::Result<u64> {
    let next = Group::of(lineage, known + 1);
    let later = Group::all(repository)?.into_iter().filter(|it| it.lineage == lineage && it.index > next.index);
    for group in later.rev().chain([next]) {
        if let Some(number) = group.list(repository)?.pop() {
            return Ok(number.max(known));
        }
    }
    Ok(known)
}

/// The segments of one folder.
#[derive(Clone, Copy)]
pub(super) struct Group {
    pub lineage: u64,
    index: u64,
}

impl Group {
    fn of(lineage: u64, number: u64) -> Self {
        Self { lineage, index: number / FOLDER_SEGMENTS }
    }

    pub fn all(repository: &Repository) -> anyhow::Result<Vec<Self>> {
        let parse = |name: String| {
            let (lineage, index) = name.split_once('-')?;
            Some(Self { lineage: u64::from_str_radix(lineage, 16).ok()?, index: index.parse::<u32>().ok()?.into() })
        };
        Ok(repository.store().list(INDEX)?.into_iter().filter_map(parse).collect())
    }

    fn name(self) -> String {
        format!("{:016x}-{:09}", self.lineage, self.index)
    }

    pub fn entry(self) -> String {
        format!("{INDEX}/{}", self.name())
    }

    pub fn numbers(self) -> std::ops::Range<u64> {
        self.index * FOLDER_SEGMENTS..(self.index + 1) * FOLDER_SEGMENTS
    }

    pub fn list(self, repository: &Repository) -> anyhow::Result<Vec<u64>> {
        let names = repository.store().list(&format!("log/{}", self.name()))?;
        Ok(names.iter().filter_map(|name| name.parse().ok()).filter(|it| self.numbers().contains(it)).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::super::Mark;
    use super::*;

    #[test]
    fn a_segment_and_a_mark_have_frozen_bytes() {
        let hash = "09".repeat(32);
        let golden = hex::decode(format!("01300000000102{hash}030173010405060701010102010400aabbcc")).expect("hex");
        let position = Position { lineage: 1, number: 2, hash: [9; 32], until_ms: 3 };
        let mut segment = Segment {
            position,
            snapshot: "s".into(),
            is_closed: true,
            ledger: vec![vec![0xaa]],
            archive: vec![vec![0xbb, 0xcc]],
            previous: [9; 32],
            cursors: [Cursor::new(4, 5), Cursor::new(6, 7)],
        };
        assert_eq!(segment.encode(), golden);
        assert!(Segment::decode(&golden) == Some(segment));
        assert!((0..golden.len()).all(|end| Segment::decode(&golden[..end]).is_none()));
        assert_eq!(name(0xab, 2001), "log/00000000000000ab-000000002/000000002001");

        let (end, folders, staged) = (Position { number: 8, ..position }, vec!["f".into()], ["s".into()].into());
        let mark = Mark { base: position, end, base_ms: 4, purged_ms: 5, ledger: "l".into(), folders, staged };
        assert_eq!(hex::encode(encode(&mark)), format!("0102{hash}030108{hash}030405016c010166010173"));
    }
}
