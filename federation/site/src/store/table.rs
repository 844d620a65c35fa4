//! Reads and writes the records of a declared table.

use std::any::Any;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::wire::encode;
use tessera_storage::engine::{Batch, Ticket};
use zeroize::Zeroizing;

use super::ordered::{Ordered, Place};
use super::schema::{AnyTable, Format, Key, OnDeletion, Schema};
use super::vault::decode_record;
use super::{Index, NameHash, Store};
use crate::{Result, SiteError};

/// Precedes the version of a record. Records of version 0 have neither.
const VERSIONED: &[u8] = b"\xff\xfetessera\xfe\xff";

/// One kind of record, with the key `K` and the value `V`.
pub struct Table<K: ?Sized + 'static, V: 'static> {
    pub(crate) schema: Schema,
    pub(crate) key: Key<K>,
    pub(crate) format: Format<V>,
    pub(crate) indexes: &'static [&'static Ordered<V>],
    pub(crate) deletion: OnDeletion<K>,
}

impl<K: ?Sized, V: Serialize + DeserializeOwned> Table<K, V> {
    pub fn get(&self, store: &Store, key: &K) -> Result<Option<V>> {
        store.read(&self.vault_key(store, key))?.map(|it| self.decode(&it)).transpose()
    }

    pub fn contains(&self, store: &Store, key: &K) -> Result<bool> {
        Ok(store.read(&self.vault_key(store, key))?.is_some())
    }

    pub fn put(&self, store: &Store, batch: &mut Batch, key: &K, value: &V) {
        store.change(batch, self, &self.name(key), Some(&self.encode(value)));
    }

    pub fn delete(&self, store: &Store, batch: &mut Batch, key: &K) {
        store.change(batch, self, &self.name(key), None);
    }

    /// Puts the value, or deletes the record if there is none.
    pub fn set(&self, store: &Store, batch: &mut Batch, key: &K, value: Option<&V>) {
        match value {
            Some(value) => self.put(store, batch, key, value),
            None => self.delete(store, batch, key),
        }
    }

    /// Submits a batch with this one record.
    pub fn write(&self, store: &Store, key: &K, value: &V) -> Result<Ticket> {
        let mut batch = Batch::new();
        self.put(store, &mut batch, key, value);
        store.submit(batch)
    }

    /// Submits a batch that deletes this one record.
    pub fn remove(&self, store: &Store, key: &K) -> Result<Ticket> {
        let mut batch = Batch::new();
        self.delete(store, &mut batch, key);
        store.submit(batch)
    }

    /// Stores the records for which `change` returns `true`. It bypasses the journal.
    pub(crate) fn rewrite(&self, store: &Store, mut change: impl FnMut(&mut V) -> bool) -> Result<()> {
        for found in store.records(&self.schema, &[], None) {
            let (key, stored) = found?;
            let (mut value, mut batch) = (self.decode(&stored)?, Batch::new());
            if change(&mut value) {
                let content = self.encode(&value);
                store.reindex(&mut batch, self, &key, Some(&content));
                store.set_raw(&mut batch, &key, Some(&content));
                store.submit(batch)?;
            }
        }
        Ok(())
    }

    /// Every record, in no meaningful order. It reads a page at a time, so the caller may write meanwhile.
    pub fn scan<'a>(&'a self, store: &'a Store) -> impl Iterator<Item = Result<V>> + 'a {
        store.records(&self.schema, &[], None).map(|found| self.decode(&found?.1))
    }

    /// Every record that is wanted, in no meaningful order.
    pub fn select(&self, store: &Store, mut is_wanted: impl FnMut(&V) -> bool) -> Result<Vec<V>> {
        self.scan(store).filter(|found| found.as_ref().map_or(true, &mut is_wanted)).collect()
    }

    pub fn all(&self, store: &Store) -> Result<Vec<V>> {
        self.scan(store).collect()
    }

    pub fn count(&self, store: &Store) -> Result<usize> {
        store.records(&self.schema, &[], None).try_fold(0, |count, found| found.map(|_| count + 1))
    }

    pub fn is_empty(&self, store: &Store) -> Result<bool> {
        Ok(store.records(&self.schema, &[], None).next().transpose()?.is_none())
    }

    /// The record's key in the engine. Only this node can compute it.
    pub fn vault_key(&self, store: &Store, key: &K) -> Vec<u8> {
        store.vault.key_in(&self.schema, &self.name(key))
    }

    pub(crate) fn name_hash(&self, store: &Store, key: &K) -> NameHash {
        store.vault.name_hash(&self.name(key))
    }

    /// At most one record, unless two names collide.
    pub(crate) fn by_name_hash(&self, store: &Store, hash: NameHash) -> Result<Vec<V>> {
        store.records(&self.schema, &hash.to_be_bytes(), None).map(|found| self.decode(&found?.1)).collect()
    }

    /// Has a restore write this value as the record.
    pub(crate) fn journal_as(&self, store: &Store, batch: &mut Batch, key: &K, value: &V) {
        store.journal_record(batch, &self.vault_key(store, key), &self.name(key), Some(self.encode(value).to_vec()));
    }

    pub(super) fn name(&self, key: &K) -> Vec<u8> {
        match self.key {
            Key::By(name) => name(key),
            Key::Fixed(name) => name.to_vec(),
        }
    }

    pub(super) fn encode(&self, value: &V) -> Zeroizing<Vec<u8>> {
        let bytes = Zeroizing::new(encode(value));
        match self.format {
            Format::Versioned(version, _) => Zeroizing::new([VERSIONED, &[version], &bytes].concat()),
            Format::Frozen | Format::Entries => bytes,
        }
    }

    /// A record of an earlier version is migrated at each read, until it is next written.
    pub(super) fn decode(&self, stored: &[u8]) -> Result<V> {
        let Format::Versioned(current, migrate) = self.format else { return Ok(decode_record(stored)?) };
        match stored.strip_prefix(VERSIONED).and_then(<[u8]>::split_first).unwrap_or((&0, stored)) {
            (version, bytes) if *version == current => Ok(decode_record(bytes)?),
            (version, bytes) if *version < current => migrate(*version, bytes),
            _ => Err(SiteError::inconsistent("a newer release wrote this record: upgrade the node")),
        }
    }
}

impl<K: Serialize> Table<K, ()> {
    /// For a table of the format `Entries`.
    pub(crate) fn index<'a>(&'a self, store: &'a Store) -> Index<'a, K> {
        Index::of(store, &self.schema)
    }
}

/// Stands for a value whose type only the node knows.
#[derive(Serialize, serde::Deserialize)]
#[non_exhaustive]
pub struct NodeValue;

impl<K: ?Sized> Table<K, NodeValue> {
    /// The same table with the node's type.
    pub const fn holding<V>(&self) -> Table<K, V> {
        #[allow(clippy::needless_match, reason = "`Key` is not `Copy`")]
        let key = match self.key {
            Key::By(name) => Key::By(name),
            Key::Fixed(name) => Key::Fixed(name),
        };
        Table { schema: self.schema, key, format: Format::Frozen, indexes: &[], deletion: OnDeletion::When("") }
    }
}

impl<K: ?Sized, V: Serialize + DeserializeOwned> AnyTable for Table<K, V> {
    fn schema(&self) -> &Schema {
        &self.schema
    }

    fn fixed_name(&self) -> Option<&'static [u8]> {
        if let Key::Fixed(name) = self.key { Some(name) } else { None }
    }

    fn index_names(&self) -> Vec<&'static str> {
        self.indexes.iter().map(|it| it.name).collect()
    }

    fn can_read(&self, stored: &[u8]) -> bool {
        matches!(self.format, Format::Entries)
            || std::any::type_name::<V>() == std::any::type_name::<NodeValue>()
            || self.decode(stored).is_ok()
    }

    fn places(&self, stored: &[u8]) -> Result<Vec<Place>> {
        let (value, mut places) = (self.decode(stored)?, Vec::new());
        for index in self.indexes {
            Place::add(&mut places, index.name, (index.terms)(&value), (index.position)(&value));
        }
        Ok(places)
    }

    fn owned_names(&self, store: &Store, owner: &dyn Any) -> Result<Vec<Vec<u8>>> {
        let mut names = Vec::new();
        if let OnDeletion::With(keys) = self.deletion {
            keys(store, owner, &mut |key| names.push(self.name(key)))?;
        }
        Ok(names)
    }

    fn delete_owned(&self, store: &Store, batch: &mut Batch, owner: &dyn Any) -> Result<()> {
        match self.deletion {
            OnDeletion::With(keys) => keys(store, owner, &mut |key| self.delete(store, batch, key)),
            OnDeletion::EntriesWith(remove) => remove(store, batch, owner),
            OnDeletion::When(_) | OnDeletion::Never(_) => Ok(()),
        }
    }

    #[cfg(test)]
    fn version(&self) -> Option<u8> {
        match self.format {
            Format::Frozen => Some(0),
            Format::Versioned(version, _) => Some(version),
            Format::Entries => None,
        }
    }

    #[cfg(test)]
    fn own_deletion(&self) -> Option<String> {
        match self.deletion {
            OnDeletion::With(_) | OnDeletion::EntriesWith(_) => None,
            OnDeletion::When(when) => Some(format!("When {when}")),
            OnDeletion::Never(why) => Some(format!("Never: {why}")),
        }
    }
}
