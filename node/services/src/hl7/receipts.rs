//! Remembers the digests of the last messages that were applied, or the last JSON rows' versions, in a ring on disk.

use std::sync::{Arc, Mutex};

use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_base::locked;
use tessera_base::time::monotonic;
use tessera_consensus::SiteId;
use tessera_site::Result;
use tessera_site::store::node_tables::{RECEIPT_SITES, RECEIPTS_MAX};
use tessera_site::store::{Store, Table, node_tables};
use tessera_storage::engine::Batch;

use super::rows::Version;

/// A ring that turns over in fewer days causes a warning.
const DAYS_MIN: u64 = 7;
const DAY_MS: u64 = 86_400_000;

pub type Digest = [u8; 32];

/// The digest in each slot, and how many were ever written.
type Ring = (&'static Table<u64, Digest>, &'static Table<(), u64>);

/// Counts evictions a day at a time. Times are monotonic.
#[derive(Default)]
struct Turnover {
    day_ends_ms: u64,
    evicted: u64,
    warns_until_ms: u64,
}

impl Turnover {
    fn note_eviction(&mut self, slots: u64, now_ms: u64) {
        if now_ms >= self.day_ends_ms {
            (self.day_ends_ms, self.evicted) = (now_ms + DAY_MS, 0);
        }
        self.evicted += 1;
        if self.evicted * DAYS_MIN > slots {
            self.warns_until_ms = now_ms + DAY_MS;
        }
    }
}

pub struct Receipts<T: 'static = ()> {
    store: Arc<Store>,
    values: &'static Table<Digest, T>,
    ring: Ring,
    /// How many were ever written.
    count: Mutex<u64>,
    slots: u64,
    turnover: Mutex<Turnover>,
}

impl Receipts {
    pub fn open(store: Arc<Store>) -> Result<Self> {
        Self::at(store, &node_tables::HL7_RECEIPTS, (&node_tables::HL7_RECEIPT_RING, &node_tables::HL7_RECEIPT_COUNT))
    }

    pub fn add(&self, site: &SiteId, digest: &Digest) -> Result<()> {
        self.put(site, digest, &())
    }
}

impl Receipts<Version> {
    pub fn of_rows(store: Arc<Store>) -> Result<Self> {
        static ROW_VERSIONS: Table<Digest, Version> = node_tables::ROW_VERSIONS.holding();
        Self::at(store, &ROW_VERSIONS, (&node_tables::ROW_VERSION_RING, &node_tables::ROW_VERSION_COUNT))
    }
}

impl<T: Serialize + DeserializeOwned> Receipts<T> {
    fn at(store: Arc<Store>, values: &'static Table<Digest, T>, ring: Ring) -> Result<Self> {
        let count = ring.1.get(&store, &())?.unwrap_or(0);
        Ok(Self { store, values, ring, count: Mutex::new(count), slots: RECEIPTS_MAX, turnover: Mutex::default() })
    }

    pub fn is_evicting_early(&self) -> bool {
        monotonic().0 < locked(&self.turnover).warns_until_ms
    }

    pub fn get(&self, digest: &Digest) -> Result<Option<T>> {
        self.values.get(&self.store, digest)
    }

    pub fn contains(&self, digest: &Digest) -> Result<bool> {
        self.values.contains(&self.store, digest)
    }

    /// A digest that is known keeps its slot.
    pub fn put(&self, site: &SiteId, digest: &Digest, value: &T) -> Result<()> {
        let (mut count, mut batch) = (locked(&self.count), Batch::new());
        if self.contains(digest)? {
            RECEIPT_SITES.write(&self.store, digest, &(*digest, site.clone()))?;
            return self.values.write(&self.store, digest, value).map(drop);
        }
        let (slot, (ring, written)) = (*count % self.slots, self.ring);
        if let Some(oldest) = ring.get(&self.store, &slot)? {
            self.values.delete(&self.store, &mut batch, &oldest);
            RECEIPT_SITES.delete(&self.store, &mut batch, &oldest);
            locked(&self.turnover).note_eviction(self.slots, monotonic().0);
        }
        self.values.put(&self.store, &mut batch, digest, value);
        RECEIPT_SITES.put(&self.store, &mut batch, digest, &(*digest, site.clone()));
        ring.put(&self.store, &mut batch, &slot, digest);
        written.put(&self.store, &mut batch, &(), &(*count + 1));
        self.store.submit(batch)?;
        *count += 1;
        Ok(())
    }
}

#[cfg(test)]
pub(super) mod tests {
    use tessera_consensus::{FederationId, Hash};
    use tessera_site::store::{VAULT, Vault};
    use tessera_storage::memory::MemoryEngine;

    use super::*;

    pub fn store() -> Arc<Store> {
        let vault = Vault::new(&[7; 32], FederationId::new(Hash::blake3(&[b"test"])), tessera_base::rng());
        Store::new(Arc::new(MemoryEngine::open(&[VAULT]).expect("an engine")), vault)
    }

    #[test]
    fn only_a_ring_that_turns_over_within_a_week_warns() {
        let receipts = Receipts { slots: 7, ..Receipts::open(store()).expect("opened") };
        let warns = |byte: &u8| {
            receipts.add(&"aa".parse().expect("a site"), &[*byte; 32]).is_ok() && receipts.is_evicting_early()
        };
        assert_eq!((1..20).find(warns), Some(9));
        let mut slow = Turnover::default();
        (0..20).for_each(|day| slow.note_eviction(7, day * DAY_MS));
        assert_eq!(slow.warns_until_ms, 0);
    }

    #[test]
    fn the_oldest_receipt_makes_room_also_after_a_restart() {
        let store = store();
        let open = || Receipts { slots: 3, ..Receipts::open(store.clone()).expect("opened") };
        for byte in [1, 2, 2, 3, 4] {
            open().add(&"aa".parse().expect("a site"), &[byte; 32]).expect("added");
        }
        assert_eq!([1, 2, 3, 4].map(|byte| open().contains(&[byte; 32]).expect("read")), [false, true, true, true]);
    }
}
