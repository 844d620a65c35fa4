//! Quotas: how much of the ledger one node may fill in a day. Everybody keeps what is in there, for ever.
//!
//! Each lane has its own, so that a node which has used up its bulk can still take a consent back. What goes beyond is refused
//! and consumes no number: the outbox keeps it and sends it again, and the next day it is taken. The core's members may give
//! a node several times as much ([`super::membership::Change::Quota`]), a large archive that is registered anew, say.
//!
//! A day is one of the ledger's time, from midnight UTC. What a new incarnation writes counts together with what the one before
//! did.

use serde::{Deserialize, Serialize};

use super::{KIND_KEYS, KIND_MEMBERSHIP};
use crate::ids::{Lane, UnixMillis};
use crate::wire::v1::CommandBody;

const DAY_MS: u64 = 86_400_000;
/// What an entry takes beside its public part and its sealed body, nearly.
const ENTRY_BYTES: u64 = 256;
/// What every node compares with all members takes the place of so many entries: else one member could keep all of them busy.
const ENTRIES_OF_A_CHANGE: u32 = 20;

/// What a node may write in a day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Quota {
    pub entries: u32,
    pub bytes: u64,
}

/// Examinations and all that follows from them: a hospital of the largest size writes some 20,000 entries a day.
const BULK: Quota = Quota { entries: 200_000, bytes: 512 * 1024 * 1024 };
/// Revocations, denials, break-glass notices, approvals.
const URGENT: Quota = Quota { entries: 20_000, bytes: 32 * 1024 * 1024 };

impl Quota {
    /// The usual one of a lane.
    pub const fn of(lane: Lane) -> Self {
        match lane {
            Lane::Urgent => URGENT,
            Lane::Bulk => BULK,
        }
    }
}

/// What was written in one lane on one day.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Used {
    day: u64,
    entries: u32,
    bytes: u64,
}

impl Used {
    /// With one more entry at this time; `None` where `times` the usual quota does not suffice.
    pub fn with(self, body: &CommandBody, time: UnixMillis, times: u16) -> Option<Self> {
        let day = time.0 / DAY_MS;
        let today = if day == self.day { self } else { Self { day, ..Self::default() } };
        let sealed = body.sealed.map_or(0, |sealed| u64::from(sealed.bytes));
        let one = if matches!(body.kind, KIND_MEMBERSHIP | KIND_KEYS) { ENTRIES_OF_A_CHANGE } else { 1 };
        let (entries, bytes) = (today.entries + one, today.bytes + ENTRY_BYTES + body.public.len() as u64 + sealed);
        let (quota, times) = (Quota::of(body.stream.lane), u64::from(times));
        let is_within = u64::from(entries) <= times * u64::from(quota.entries) && bytes <= times * quota.bytes;
        is_within.then_some(Self { day, entries, bytes })
    }

    /// How much of `times` the usual quota is used at this time, in entries or in bytes, whichever is more.
    pub fn percent(self, lane: Lane, time: UnixMillis, times: u16) -> u64 {
        let quota = Quota::of(lane);
        let percent = (100 * u64::from(self.entries) / u64::from(quota.entries)).max(100 * self.bytes / quota.bytes);
        if time.0 / DAY_MS == self.day { percent / u64::from(times.max(1)) } else { 0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::{Hash, Incarnation, NodeId, Sequence, Stream};
    use crate::kernel::KIND_KNOWS;

    #[test]
    fn the_used_share_is_that_of_the_tighter_limit_and_of_today() {
        for (entries, bytes, day, times, percent) in
            [(150_000, 0, 3, 1, 75), (150_000, 0, 3, 3, 25), (1, BULK.bytes / 2, 3, 1, 50), (150_000, 0, 4, 1, 0)]
        {
            assert_eq!(Used { day: 3, entries, bytes }.percent(Lane::Bulk, UnixMillis(day * DAY_MS), times), percent);
        }
    }

    #[test]
    fn changes_of_the_membership_take_more_of_a_day() {
        let stream = |lane| Stream { node: NodeId::new(Hash::blake3(&[])), incarnation: Incarnation(0), lane };
        let most = |lane, kind| {
            let stream = stream(lane);
            let body =
                CommandBody { version: 1, stream, sequence: Sequence(0), kind, public: Vec::new(), sealed: None };
            let mut used = Some(Used::default());
            (0..)
                .take_while(|_| {
                    used = used.and_then(|used| used.with(&body, UnixMillis(1), 1));
                    used.is_some()
                })
                .count()
        };
        assert_eq!(most(Lane::Urgent, KIND_KNOWS), 20_000);
        assert_eq!([KIND_MEMBERSHIP, KIND_KEYS].map(|kind| most(Lane::Urgent, kind)), [1_000; 2]);
        assert_eq!(most(Lane::Bulk, KIND_MEMBERSHIP), 10_000);
    }
}
