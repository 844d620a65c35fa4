//! Reaches the records that the node stored in the federations that it has left.

use std::sync::Arc;

use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::ids::HashAlgorithm;
use tessera_consensus::{FederationId, Hash};
use tessera_storage::engine::prefix_end;

use super::vault::number_bytes;
use super::{Store, Table, VAULT, VaultError};
use crate::Result;

impl Store {
    /// The store as the node saw it in that federation, for reading.
    pub(crate) fn in_federation(&self, federation: FederationId) -> Arc<Self> {
        Self::new(self.engine.clone(), self.vault.in_federation(federation))
    }
}

impl<K: ?Sized, V: Serialize + DeserializeOwned> Table<K, V> {
    /// The federations in which a table of the scope `Federation` has records.
    pub(crate) fn federations(&self, store: &Store) -> Result<Vec<FederationId>> {
        let table = number_bytes(self.schema.number);
        let (end, mut from, mut found) = (prefix_end(&table), Some(table.clone()), Vec::new());
        while let Some(start) = from.take()
            && let Some((key, _)) = store.engine.scan(VAULT, &start, end.as_deref(), 1)?.pop()
        {
            let prefix = key.get(..table.len() + blake3::OUT_LEN).ok_or(VaultError::Corrupt)?;
            found.extend(prefix.last_chunk().map(|id| FederationId::new(Hash::from_parts(HashAlgorithm::Blake3, *id))));
            from = prefix_end(prefix);
        }
        Ok(found)
    }
}
