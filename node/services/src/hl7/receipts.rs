//! Remembers the digests of the last messages that were applied, or the last JSON rows' versions, in a ring on disk.

use std::sync::{Arc, Mutex};

use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_base::locked;
use tessera_site::Result;
use tessera_site::store::{Store, Table, node_tables};
use tessera_storage::engine::Batch;

use super::rows::Version;

/// About a hundred days of a large hospital's feed.
const RECEIPTS_MAX: u64 = 2_000_000;

pub type Digest = [u8; 32];

/// The digest in each slot, and how many were ever written.
type Ring = (&'static Table<u64, Digest>, &'static Table<(), u64>);

pub struct Receipts<T: 'static = ()> {
    store: Arc<Store>,
    values: &'static Table<Digest, T>,
    ring: Ring,
    /// How many were ever written.
    count: Mutex<u64>,
    slots: u64,
}

impl Receipts {
    pub fn open(store: Arc<Store>) -> Result<Self> {
        Self::at(store, &node_tables::HL7_RECEIPTS, (&node_tables::HL7_RECEIPT_RING, &node_tables::HL7_RECEIPT_COUNT))
    }

    pub fn add(&self, digest: &Digest) -> Result<()> {
        self.put(digest, &())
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
        Ok(Self { store, values, ring, count: Mutex::new(count), slots: RECEIPTS_MAX })
    }

    pub fn get(&self, digest: &Digest) -> Result<Option<T>> {
        self.values.get(&self.store, digest)
    }

    pub fn contains(&self, digest: &Digest) -> Result<bool> {
        self.values.contains(&self.store, digest)
    }

    /// A digest that is known keeps its slot.
    pub fn put(&self, digest: &Digest, value: &T) -> Result<()> {
        let (mut count, mut batch) = (locked(&self.count), Batch::new());
        if self.contains(digest)? {
            return self.values.write(&self.store, digest, value).map(drop);
        }
        let (slot, (ring, written)) = (*count % self.slots, self.ring);
        if let Some(oldest) = ring.get(&self.store, &slot)? {
            self.values.delete(&self.store, &mut batch, &oldest);
        }
        self.values.put(&self.store, &mut batch, digest, value);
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
    fn the_oldest_receipt_makes_room_also_after_a_restart() {
        let store = store();
        let open = || Receipts { slots: 3, ..Receipts::open(store.clone()).expect("opened") };
        for byte in [1, 2, 2, 3, 4] {
            open().add(&[byte; 32]).expect("added");
        }
        assert_eq!([1, 2, 3, 4].map(|byte| open().contains(&[byte; 32]).expect("read")), [false, true, true, true]);
    }
}
