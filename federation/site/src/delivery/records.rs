//! Where a queue's items are stored. Each feature keeps its own table, and so its released bytes.

use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::wire::encode;
use tessera_storage::engine::Batch;

use crate::Result;
use crate::store::{Store, Table};

pub(crate) trait Records<T>: Send + Sync {
    /// An item replaces the one with the same ID.
    fn id(&self, item: &T) -> Vec<u8>;
    fn all(&self, store: &Store) -> Result<Vec<T>>;
    /// Whether exactly this item is stored.
    fn contains(&self, store: &Store, item: &T) -> Result<bool>;
    fn put(&self, store: &Store, batch: &mut Batch, item: &T);
    fn delete(&self, store: &Store, batch: &mut Batch, item: &T) -> Result<()>;
}

/// A declared table, and an item's key in it. An item is deleted with the records that it owns.
pub(crate) struct InTable<K: 'static, T: 'static>(pub &'static Table<K, T>, pub fn(&T) -> K);

impl<K: Serialize, T: Serialize + DeserializeOwned> Records<T> for InTable<K, T> {
    fn id(&self, item: &T) -> Vec<u8> {
        encode(&self.1(item))
    }

    fn all(&self, store: &Store) -> Result<Vec<T>> {
        self.0.all(store)
    }

    fn contains(&self, store: &Store, item: &T) -> Result<bool> {
        Ok(self.0.get(store, &self.1(item))?.is_some_and(|stored| encode(&stored) == encode(item)))
    }

    fn put(&self, store: &Store, batch: &mut Batch, item: &T) {
        self.0.put(store, batch, &self.1(item), item);
    }

    fn delete(&self, store: &Store, batch: &mut Batch, item: &T) -> Result<()> {
        self.0.delete(store, batch, &self.1(item));
        store.delete_owned(batch, item)
    }
}
