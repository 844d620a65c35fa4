//! States that this node gives to others as a whole, each as it was when the core certified it.
//!
//! A node that follows far behind takes one instead of applying every entry since the founding. Several peers can give it
//! together only if they have the same one: so each keeps the first certified state of a period that it stands at. Core
//! nodes, whose ledger is ahead of its certificates while much is written, have one when that pauses.

use std::sync::Arc;

use tessera_storage::engine::{Pairs, View};

use super::arriving::pairs_of;
use super::{Digest, Inner, Replica, ReplicaError, lock};
use crate::checkpoint::Certificate;
use crate::digest::BucketNumber;
use crate::ids::{Hash, LedgerSize, UnixMillis};
use crate::merkle::Frontier;
use crate::state::STATE;

/// Snapshots that a node keeps: the newest ones, and those that somebody still reads.
const KEPT_MAX: usize = 3;
/// A snapshot that was read within this does not give way to a newer one.
const READ_MS: u64 = 120_000;
/// A snapshot expires when nobody has read it for this long. It is also the oldest that outlasts a purge: the bytes that
/// it shows stay until the next purge, and the time within which erased bytes must be gone allows for one day of that.
const DAY_MS: u64 = 86_400_000;
/// No reader keeps a snapshot longer, because what it shows takes room on the disk. Enough for 750 GB at 10 Mbit/s.
const AGE_MS_MAX: u64 = 7 * DAY_MS;

/// From when on a ledger is given as a whole.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Offering {
    /// Entries that are applied as quickly as a state is fetched.
    pub entries_min: u64,
    /// The period, of the certificates' time.
    pub every_ms: u64,
}

impl Default for Offering {
    fn default() -> Self {
        Self { entries_min: 20_000, every_ms: 600_000 }
    }
}

/// A certified state.
pub struct Snapshot {
    pub certificate: Certificate,
    pub frontier: Frontier,
    /// The digest's leaves.
    pub buckets: Vec<Hash>,
    view: Box<dyn View>,
}

impl Snapshot {
    /// Some buckets from `first` on, at most `count`; how many of them are whole, and their pairs. None is where one alone has
    /// more than `bytes_max` bytes: then its pairs behind the key `after`, as far as they go.
    pub fn read(
        &self,
        first: BucketNumber,
        count: u16,
        after: &[u8],
        bytes_max: usize,
    ) -> Result<(u16, Pairs), ReplicaError> {
        let mut count = if after.is_empty() { count.max(1) } else { 1 };
        loop {
            let (pairs, is_all) = pairs_of(&*self.view, STATE, (first, count), after, bytes_max)?;
            match is_all {
                true => return Ok((count, pairs)),
                false if count == 1 => return Ok((0, pairs)),
                false => count /= 2,
            }
        }
    }
}

/// A snapshot, and when somebody read it last. Times are those of certificates.
struct Kept {
    snapshot: Arc<Snapshot>,
    read: UnixMillis,
}

#[derive(Default)]
pub(super) struct Snapshots {
    offering: Offering,
    kept: Vec<Kept>,
}

impl Snapshots {
    pub(super) fn clear(&mut self) {
        self.kept.clear();
    }

    fn newest(&self) -> Option<&Arc<Snapshot>> {
        self.kept.iter().map(|kept| &kept.snapshot).max_by_key(|snapshot| snapshot.certificate.rank())
    }

    fn is_due(&self, certificate: &Certificate) -> bool {
        let period = |certificate: &Certificate| certificate.time().0 / self.offering.every_ms.max(1);
        certificate.checkpoint().size.0 >= self.offering.entries_min
            && self.newest().is_none_or(|newest| period(&newest.certificate) < period(certificate))
    }

    /// Drops the snapshots that are this old, and those that nobody reads.
    fn expire(&mut self, now: UnixMillis, age_ms: u64) {
        self.kept.retain(|kept| now.since(kept.snapshot.certificate.time()) < age_ms && now.since(kept.read) < DAY_MS);
    }

    /// Whether there is room for one more now.
    fn make_room(&mut self, now: UnixMillis) -> bool {
        let unread = self.kept.iter().enumerate().filter(|(_, kept)| now.since(kept.read) >= READ_MS);
        let oldest = unread.min_by_key(|(_, kept)| kept.read).map(|(place, _)| place);
        if let Some(place) = oldest.filter(|_| self.kept.len() >= KEPT_MAX) {
            self.kept.remove(place);
        }
        self.kept.len() < KEPT_MAX
    }
}

impl Replica {
    /// The same replica, which gives its state as a whole at other times.
    #[must_use]
    pub fn offering(self, offering: Offering) -> Self {
        lock(&self.inner).snapshots.offering = offering;
        self
    }

    /// The newest snapshot.
    pub fn snapshot(&self) -> Option<Arc<Snapshot>> {
        lock(&self.inner).snapshots.newest().cloned()
    }

    /// That of so many entries, if it is still here. It stays while it is asked for, up to a week or the next purge.
    pub fn snapshot_of(&self, size: LedgerSize) -> Option<Arc<Snapshot>> {
        let mut inner = lock(&self.inner);
        let now = inner.certificate.as_ref().map_or(UnixMillis(0), Certificate::time);
        let is_it = |kept: &&mut Kept| kept.snapshot.certificate.checkpoint().size == size;
        let kept = inner.snapshots.kept.iter_mut().find(is_it)?;
        kept.read = now;
        Some(kept.snapshot.clone())
    }

    /// Releases the snapshots that must not outlast a purge.
    pub(crate) fn release_old_snapshots(&self, now: UnixMillis) {
        let mut inner = lock(&self.inner);
        let now = now.max(inner.certified_time());
        inner.snapshots.expire(now, DAY_MS);
    }

    /// Keeps the state as it is, which this certificate is of, where a new period has begun.
    pub(super) fn keep_snapshot(&self, inner: &mut Inner, certificate: &Certificate) {
        let now = certificate.time();
        inner.snapshots.expire(now, AGE_MS_MAX);
        if certificate.checkpoint().size != inner.frontier.size() || !inner.snapshots.is_due(certificate) {
            return;
        }
        if !inner.snapshots.make_room(now) {
            return;
        }
        let Digest::Kept(digest) = &inner.digest else { return };
        let (buckets, frontier) = (digest.summed().bucket_hashes(), inner.frontier.clone());
        let snapshot = Snapshot { certificate: certificate.clone(), frontier, buckets, view: self.engine.snapshot() };
        inner.snapshots.kept.push(Kept { snapshot: Arc::new(snapshot), read: now });
    }
}
