//! How long hospitals wait: until the core has a command, until a quorum has certified it, until another hospital has it;
//! how old their knowledge is; and what the core sends for that.
//!
//! Nothing is judged here, and nothing is drawn: a run is the same whether somebody looks or not. Times are kept to a
//! sixteenth, so that a day of a thousand sites fits into a few kilobytes.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::{Arc, Mutex};

use tessera_consensus::wire::v1::Command;
use tessera_consensus::{Hash, Lane, LedgerIndex, LedgerSize};

use crate::clock::now_us;
use crate::network::Host;
use crate::runtime::lock;

/// Buckets between a time and twice that time.
const STEPS: u64 = 16;

/// Times in milliseconds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Times {
    /// How many are in each.
    buckets: Vec<u64>,
    count: u64,
}

/// The bucket of a time: short ones have their own.
fn bucket(ms: u64) -> u64 {
    match (ms / STEPS).checked_ilog2() {
        None => ms,
        Some(shift) => (u64::from(shift) + 1) * STEPS + (ms >> shift) - STEPS,
    }
}

/// The longest time of a bucket.
const fn longest(bucket: u64) -> u64 {
    match (bucket / STEPS).checked_sub(1) {
        None => bucket,
        Some(shift) => ((bucket % STEPS + STEPS + 1) << shift) - 1,
    }
}

impl Times {
    fn add(&mut self, ms: u64) {
        let bucket = bucket(ms) as usize;
        if self.buckets.len() <= bucket {
            self.buckets.resize(bucket + 1, 0);
        }
        self.buckets[bucket] += 1;
        self.count += 1;
    }

    /// What so many of 1,000 do not exceed; `None` where nothing was measured.
    pub fn within(&self, of_1000: u64) -> Option<u64> {
        let mut left = (self.count * of_1000).div_ceil(1000).max(1);
        for (bucket, count) in (0..).zip(&self.buckets) {
            if *count >= left {
                return Some(longest(bucket));
            }
            left -= count;
        }
        None
    }
}

impl fmt::Display for Times {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [median, most, all] = [500, 990, 1000].map(|of_1000| self.within(of_1000));
        match (median, most, all) {
            (Some(median), Some(most), Some(all)) => {
                write!(f, "median {median} ms, p99 {most} ms, max {all} ms ({} samples)", self.count)
            }
            _ => f.write_str("never"),
        }
    }
}

/// What was measured in a run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Measured {
    /// From the first sending of a command until its origin was told that the core has it.
    pub taken: Times,
    /// Until the first node held a certificate that covers it.
    pub certified: Times,
    /// The same of what is urgent: consents, revocations.
    pub urgent_certified: Times,
    /// Until a node had applied it, certified; once for each node.
    pub arrived: Times,
    /// The same of what is urgent: from then on a holder acts upon a revocation.
    pub urgent_arrived: Times,
    /// Ages of the newest certificate that running nodes held, looked at in turn.
    pub age: Times,
    /// What all core nodes sent.
    pub core_bytes: u64,
}

impl fmt::Display for Measured {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "accepted by the core:       {}", self.taken)?;
        writeln!(f, "certified:                  {}", self.certified)?;
        writeln!(f, "certified (urgent):         {}", self.urgent_certified)?;
        writeln!(f, "applied at each hospital:   {}", self.arrived)?;
        writeln!(f, "applied at each (urgent):   {}", self.urgent_arrived)?;
        writeln!(f, "latest certificate's age:   {}", self.age)?;
        write!(f, "sent by the core:           {} kB", self.core_bytes / 1000)
    }
}

/// A command that was sent first at this time, milliseconds.
#[derive(Clone, Copy)]
struct Sent {
    at_ms: u64,
    is_urgent: bool,
}

#[derive(Default)]
struct Watched {
    measured: Measured,
    /// Until the core says where it is.
    sent: BTreeMap<Hash, Sent>,
    /// By index; `None`: no origin has heard of it.
    placed: Vec<Option<Sent>>,
    /// When nodes had entries certified of which no origin has heard yet; the first one first.
    early: BTreeMap<LedgerIndex, Vec<u64>>,
    /// How far each node's certified entries reach, by its number.
    reached: Vec<LedgerSize>,
    /// The furthest of them.
    furthest: LedgerSize,
}

/// Clones watch the same run.
#[derive(Clone, Default)]
pub struct Pace(Arc<Mutex<Watched>>);

fn now_ms() -> u64 {
    now_us() / 1000
}

impl Pace {
    pub fn measured(&self) -> Measured {
        lock(&self.0).measured.clone()
    }

    pub fn core_sent(&self, bytes: u64) {
        lock(&self.0).measured.core_bytes = bytes;
    }

    /// A command goes to the core, perhaps not for the first time.
    pub fn sent(&self, hash: Hash, command: &Command) {
        let is_urgent = command.body.stream.lane == Lane::Urgent;
        lock(&self.0).sent.entry(hash).or_insert(Sent { at_ms: now_ms(), is_urgent });
    }

    /// Its origin was told where it is, perhaps not for the first time.
    pub fn taken(&self, index: LedgerIndex, hash: Hash) {
        let watched = &mut *lock(&self.0);
        let place = index.0 as usize;
        if watched.placed.get(place).is_some_and(Option::is_some) {
            return;
        }
        let Some(sent) = watched.sent.get(&hash).copied() else { return };
        if watched.placed.len() <= place {
            watched.placed.resize(place + 1, None);
        }
        watched.placed[place] = Some(sent);
        watched.measured.taken.add(now_ms() - sent.at_ms);
        for (place, at_ms) in watched.early.remove(&index).unwrap_or_default().into_iter().enumerate() {
            watched.measured.arrives(sent, at_ms, place == 0);
        }
    }

    /// A node holds a certificate of this size, and all entries up to there.
    pub fn certified(&self, host: Host, size: LedgerSize) {
        let (watched, number, now_ms) = (&mut *lock(&self.0), usize::from(host.0), now_ms());
        if watched.reached.len() <= number {
            watched.reached.resize(number + 1, LedgerSize(0));
        }
        let before = std::mem::replace(&mut watched.reached[number], size);
        for index in (before.0..size.0).map(LedgerIndex) {
            match watched.placed.get(index.0 as usize).copied().flatten() {
                Some(sent) => watched.measured.arrives(sent, now_ms, index.0 >= watched.furthest.0),
                None => watched.early.entry(index).or_default().push(now_ms),
            }
        }
        watched.furthest = watched.furthest.max(size);
    }

    /// What was committed behind so many entries comes again, elsewhere.
    pub fn forget_behind(&self, size: LedgerSize) {
        let watched = &mut *lock(&self.0);
        watched.placed.truncate(size.0 as usize);
        watched.early.retain(|index, _| size.contains(*index));
    }

    /// What a node knows is so old.
    pub fn aged(&self, age_ms: u64) {
        lock(&self.0).measured.age.add(age_ms);
    }
}

impl Measured {
    fn arrives(&mut self, sent: Sent, at_ms: u64, is_first: bool) {
        let took_ms = at_ms.saturating_sub(sent.at_ms);
        let (certified, arrived) = match sent.is_urgent {
            true => (&mut self.urgent_certified, &mut self.urgent_arrived),
            false => (&mut self.certified, &mut self.arrived),
        };
        arrived.add(took_ms);
        if is_first {
            certified.add(took_ms);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn times_are_known_to_a_sixteenth() {
        for ms in (0..5_000).chain([86_400_000, u64::from(u32::MAX)]) {
            let longest = longest(bucket(ms));
            assert!((ms..=ms + ms / 16).contains(&longest), "{ms} is said to be {longest}");
            assert_eq!((bucket(longest), bucket(longest + 1)), (bucket(ms), bucket(ms) + 1), "{ms}");
        }
    }

    #[test]
    fn so_many_of_a_thousand_do_not_exceed_it() {
        let mut times = Times::default();
        assert_eq!((times.within(500), times.to_string()), (None, "never".into()));
        (1..=10).for_each(|ms| times.add(ms));
        assert_eq!(
            [100, 500, 501, 990, 1000].map(|of| times.within(of)),
            [Some(1), Some(5), Some(6), Some(10), Some(10)]
        );
    }
}
