//! Runs the audit round after round, from a position that its driver can store and resume.
//!
//! A round reads all entries, then the state in ranges of buckets. Each range is compared with the digest of its own
//! moment, so the state may change between two ranges. A position counts only for the ledger that it was reached in.

use serde::{Deserialize, Serialize};

use super::{AuditFault, StatePass, leaves};
use crate::digest::{BUCKETS, BucketNumber};
use crate::ids::{Epoch, Hash, LedgerIndex, LedgerSize, UnixMillis};
use crate::replica::arriving::EXCHANGED;
use crate::replica::keeping::BUNDLE;
use crate::replica::{META, Replica};
use crate::wire::{decode, encode};

const DAY_MS: u64 = 86_400_000;
/// The rest after a round is 1 ms for every so many bytes read, within the bounds below: 200 times a round at 8 MB/s.
const REST_BYTES_PER_MS: u64 = 40;
const REST_MS_MIN: u64 = DAY_MS;
const REST_MS_MAX: u64 = 30 * DAY_MS;
/// A range of buckets holds about the state of this many entries. A restart repeats the unfinished range.
const RANGE_ENTRIES: u64 = 1 << 18;
const CHECKSUM_BYTES: usize = 32;
const POSITION_BYTES_MAX: usize = 256;

/// Identifies the ledger that a position belongs to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Anchor {
    epoch: Epoch,
    /// Changes whenever a snapshot is installed.
    is_exchanged: bool,
    /// A multiple of [`BUNDLE`], because a light replica can always compute the root there.
    size: LedgerSize,
    root: Hash,
}

impl Anchor {
    fn at(replica: &Replica, size: LedgerSize) -> Result<Self, AuditFault> {
        let epoch = replica.core()?.epoch();
        let is_exchanged = replica.view().get(META, EXCHANGED)?.is_some();
        let size = LedgerSize(size.0 / BUNDLE * BUNDLE);
        Ok(Self { epoch, is_exchanged, size, root: replica.root_at(size)? })
    }
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
enum Stage {
    Entries { next: LedgerIndex },
    State { next: BucketNumber },
    Finished { at: UnixMillis },
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
struct Position {
    anchor: Anchor,
    stage: Stage,
    /// Read in this round so far.
    bytes: u64,
}

impl Position {
    fn fits(&self, replica: &Replica) -> Result<bool, AuditFault> {
        let size = replica.size();
        let is_beyond_end = matches!(self.stage, Stage::Entries { next } if next.0 > size.0);
        if is_beyond_end || self.anchor.size > size {
            return Ok(false);
        }
        Ok(Anchor::at(replica, self.anchor.size)? == self.anchor)
    }

    fn is_next_round_due(&self, now: UnixMillis) -> bool {
        let Stage::Finished { at } = self.stage else { return false };
        let rest_ms = (self.bytes / REST_BYTES_PER_MS).clamp(REST_MS_MIN, REST_MS_MAX);
        // A time in the future was written by a wrong clock.
        now.since(at) >= rest_ms || at.since(now) > DAY_MS
    }
}

/// What one step of the audit did.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AuditProgress {
    Read {
        bytes: u64,
    },
    /// The last round is finished, and the next is not due.
    Resting,
}

/// The audit of one replica.
pub struct AuditRounds {
    position: Option<Position>,
    /// The range of buckets that is being read.
    pass: Option<StatePass>,
    range_entries: u64,
}

impl AuditRounds {
    /// Resumes from what [`Self::to_bytes`] returned. Any other bytes start a new round.
    pub fn resume(stored: &[u8]) -> Self {
        let position = stored
            .split_last_chunk::<CHECKSUM_BYTES>()
            .filter(|(body, checksum)| Hash::blake3(&[*body]).as_bytes() == *checksum)
            .and_then(|(body, _)| decode::<Position>("audit position", body, POSITION_BYTES_MAX).ok());
        Self { position, pass: None, range_entries: RANGE_ENTRIES }
    }

    /// The position with its checksum. It is never past a fault.
    pub fn to_bytes(&self) -> Vec<u8> {
        let Some(position) = &self.position else { return Vec::new() };
        let mut bytes = encode(position);
        let checksum = Hash::blake3(&[bytes.as_slice()]);
        bytes.extend_from_slice(checksum.as_bytes());
        bytes
    }

    /// Reads a few hundred entries or pairs, unless it is time to rest.
    pub fn step(&mut self, replica: &Replica, now: UnixMillis) -> Result<AuditProgress, AuditFault> {
        // Taken before the check, so that a ledger that is replaced in between does not inherit the position.
        let anchor = Anchor::at(replica, replica.size())?;
        let mut position = match self.position {
            Some(position) if position.fits(replica)? && !position.is_next_round_due(now) => {
                Position { anchor, ..position }
            }
            _ => {
                self.pass = None;
                Position { anchor, stage: Stage::Entries { next: LedgerIndex(0) }, bytes: 0 }
            }
        };
        let bytes = match position.stage {
            Stage::Finished { .. } => return Ok(AuditProgress::Resting),
            Stage::Entries { next } => {
                let step = leaves(replica, next)?;
                position.stage = step.next.map_or_else(|| state_from(0, now), |next| Stage::Entries { next });
                step.bytes
            }
            Stage::State { next } => {
                let mut pass = self.pass.take().unwrap_or_else(|| self.begin_range(replica, next));
                let bytes = pass.step()?;
                match bytes {
                    Some(_) => self.pass = Some(pass),
                    None => position.stage = state_from(pass.buckets.end, now),
                }
                bytes.unwrap_or(0)
            }
        };
        position.bytes = position.bytes.saturating_add(bytes);
        self.position = Some(position);
        Ok(AuditProgress::Read { bytes })
    }

    fn begin_range(&self, replica: &Replica, first: BucketNumber) -> StatePass {
        let all = BUCKETS as u64;
        let count = (all * self.range_entries / replica.size().0.max(1)).max(1);
        let end = all.min(u64::from(first.get()) + count);
        StatePass::over(replica, first.get()..end as u16)
    }
}

/// The stage that reads this bucket next, or the end of the round after the last bucket.
fn state_from(bucket: u16, now: UnixMillis) -> Stage {
    match BucketNumber::new(bucket) {
        Some(next) => Stage::State { next },
        None => Stage::Finished { at: now },
    }
}

#[cfg(test)]
mod tests;
