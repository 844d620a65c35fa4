//! The state's digest as it lies in the engine: its buckets now and then, and in between what changed.
//!
//! A record of the ledger changes the sums of some five buckets, 2 KiB each: written with every batch, they would be ten
//! times what the record itself takes. So a batch brings along its changes alone, as the seeds from which their lanes
//! follow; the buckets are written when [`LOGGED_MAX`] changes have come together.
//!
//! Invariant: at any moment of the engine, the buckets ([`DIGEST`]) with the changes behind them ([`DIGEST_LOG`]) are the
//! digest of the state beside them.

use std::sync::MutexGuard;

use tessera_storage::engine::{Batch, Table, View};

use super::{DIGEST, ReplicaError};
use crate::digest::deferred::{DeferredDigest, DeferredRoot};
use crate::digest::{BUCKETS, BucketNumber, Delta, StateDigest};
use crate::state::Change;
use crate::wire::{decode, encode};

/// Changes of the digest since its buckets were written, one batch's together, by rising numbers.
pub const DIGEST_LOG: Table = "digest_log";
/// So many are gone through when a ledger is opened, which takes a tenth of a second.
pub(super) const LOGGED_MAX: usize = 64 * 1024;
/// One batch's changes.
const RECORD_BYTES_MAX: usize = 256 * 1024 * 1024;

/// The digest of a replica's state, with what the engine has of it.
pub struct KeptDigest {
    sums: DeferredDigest,
    /// Of the next record in the log.
    next: u64,
    logged: usize,
    logged_max: usize,
    /// For each bucket, whether the log has something of it.
    is_logged: Vec<bool>,
}

/// What a batch changes of the digest, if the engine takes it.
#[must_use]
pub struct Prepared {
    deltas: Vec<Delta>,
    brings_buckets: bool,
}

impl KeptDigest {
    /// The digest of the empty state, of which the engine has nothing.
    pub fn new(logged_max: usize) -> Self {
        Self::of(StateDigest::new(), logged_max)
    }

    /// The digest of a state whose buckets the engine has.
    pub fn of(sums: StateDigest, logged_max: usize) -> Self {
        Self { sums: DeferredDigest::new(sums), next: 0, logged: 0, logged_max, is_logged: vec![false; BUCKETS] }
    }

    /// The digest as it lies in `view`.
    pub fn load(view: &dyn View, logged_max: usize) -> Result<Self, ReplicaError> {
        let corrupt = || ReplicaError::Corrupt { what: "digest" };
        let buckets = view.scan(DIGEST, &[], None, BUCKETS)?.into_iter().map(|(key, value)| {
            let number = <[u8; 2]>::try_from(key).ok().and_then(|key| BucketNumber::new(u16::from_be_bytes(key)));
            Ok((number.ok_or_else(corrupt)?, value))
        });
        let buckets: Vec<(BucketNumber, Vec<u8>)> = buckets.collect::<Result<_, ReplicaError>>()?;
        let sums = StateDigest::from_buckets(buckets).map_err(|_| corrupt())?;
        let mut this = Self::of(sums, logged_max);
        for (key, record) in view.scan(DIGEST_LOG, &[], None, usize::MAX)? {
            let deltas = decode("digest deltas", &record, RECORD_BYTES_MAX)?;
            this.next = u64::from_be_bytes(key.try_into().map_err(|_| corrupt())?);
            this.follow(Prepared { deltas, brings_buckets: false });
        }
        Ok(this)
    }

    /// Worked out now.
    pub fn summed(&self) -> MutexGuard<'_, StateDigest> {
        self.sums.summed()
    }

    pub fn root(&self) -> DeferredRoot {
        self.sums.root()
    }

    /// Adds to `batch`, which brings these changes of the state, what the engine must have of the digest.
    pub fn prepare(&self, changes: &[Change], batch: &mut Batch) -> Prepared {
        let brings_buckets = self.logged > self.logged_max;
        if brings_buckets {
            let sums = self.summed();
            for (number, _) in BucketNumber::all().zip(&self.is_logged).filter(|(_, is_logged)| **is_logged) {
                batch.put(DIGEST, number.get().to_be_bytes(), sums.bucket(number));
            }
            batch.delete_range(DIGEST_LOG, [], self.next.to_be_bytes());
        }
        let delta = |change: &Change| Delta::new(&change.key, change.old.as_deref(), change.new.as_deref());
        let deltas: Vec<Delta> = changes.iter().map(delta).collect();
        if !deltas.is_empty() {
            batch.put(DIGEST_LOG, self.next.to_be_bytes(), encode(&deltas));
        }
        Prepared { deltas, brings_buckets }
    }

    /// The engine has taken that batch.
    pub fn follow(&mut self, Prepared { deltas, brings_buckets }: Prepared) {
        if brings_buckets {
            self.logged = 0;
            self.is_logged.fill(false);
        }
        deltas.iter().for_each(|delta| self.is_logged[usize::from(delta.bucket.get())] = true);
        (self.next, self.logged) = (self.next + 1, self.logged + deltas.len());
        self.sums.add(deltas);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use tessera_storage::engine::Engine;
    use tessera_storage::memory::MemoryEngine;

    use super::*;
    use crate::state::STATE;

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(256))]

        /// Whatever is changed, refused by a full disk, or read again by another life.
        #[test]
        fn the_engine_always_has_the_digest_of_the_state(
            steps in proptest::collection::vec((proptest::collection::vec((0_u8..40, 0_u8..4), 0..6), 0_u8..6), 1..60),
        ) {
            let engine = MemoryEngine::open(&[STATE, DIGEST, DIGEST_LOG]).unwrap();
            let (mut kept, mut roots) = (KeptDigest::new(12), Vec::new());
            for (pairs, fate) in steps {
                let mut batch = Batch::new();
                let mut changes: Vec<Change> = Vec::new();
                for (key, value) in pairs {
                    let (key, new) = (vec![key], (value > 0).then(|| vec![value]));
                    if changes.iter().all(|change| change.key != key) {
                        let old = engine.get(STATE, &key).unwrap();
                        match &new {
                            Some(value) => batch.put(STATE, key.clone(), value.clone()),
                            None => batch.delete(STATE, key.clone()),
                        };
                        changes.push(Change { key, old, new });
                    }
                }
                let prepared = kept.prepare(&changes, &mut batch);
                if fate != 0 {
                    engine.submit(batch).unwrap();
                    kept.follow(prepared);
                }
                let mut fresh = StateDigest::new();
                for (key, value) in engine.scan(STATE, &[], None, usize::MAX).unwrap() {
                    fresh.update(&key, None, Some(&value));
                }
                let read = KeptDigest::load(&engine, 12).unwrap();
                prop_assert_eq!(read.summed().root(), fresh.root());
                // Some are worked out at once, and all in the end.
                roots.push((kept.root(), fresh.root()));
                if fate < 3 {
                    prop_assert_eq!(kept.root().get(), Some(fresh.root()));
                }
                if fate == 1 {
                    kept = read;
                }
            }
            for (kept, fresh) in roots {
                prop_assert_eq!(kept.get(), Some(fresh));
            }
        }
    }
}
