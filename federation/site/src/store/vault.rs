//! Encrypts the site's local records.
//!
//! Keys are keyed hashes of the records' names, so the table shows no identifier. Values are sealed with
//! XChaCha20-Poly1305 under a key derived from the site key, and bound to their key, so they cannot be swapped.

use std::sync::Mutex;

use chacha20poly1305::aead::{Aead, KeyInit, Payload};
use chacha20poly1305::{XChaCha20Poly1305, XNonce};
use rand::Rng;
use rand_chacha::ChaCha20Rng;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::FederationId;
use tessera_consensus::wire::{decode, encode};
use tessera_storage::engine::{Batch, EngineError, Table, View};
use zeroize::Zeroizing;

use super::Prefix;
use super::schema::{Schema, Scope};
use crate::lock;

pub const VAULT: Table = "member";

const VALUE_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The first byte of the keys of a table whose number needs two more.
const ESCAPE: u8 = u8::MAX;
const NONCE_BYTES: usize = 24;
/// Records that are read for one [`NameHash`].
const COLLISIONS_MAX: usize = 8;
/// Records that a scan reads at a time.
const PAGE: usize = 4096;

#[derive(Debug, Clone, thiserror::Error)]
pub enum VaultError {
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error("cannot decrypt an entry of the member table: the site key is wrong, or the entry is corrupt")]
    Corrupt,
}

/// The first bytes of a hashed name: enough to find the record again without keeping its name in memory.
pub type NameHash = u64;

pub struct Vault {
    name_key: Zeroizing<[u8; 32]>,
    value_key: Zeroizing<[u8; 32]>,
    federation: FederationId,
    nonces: Mutex<ChaCha20Rng>,
}

impl Vault {
    /// `nonces` must be freshly seeded.
    pub fn new(site_key: &[u8; 32], federation: FederationId, nonces: ChaCha20Rng) -> Self {
        Self {
            name_key: Zeroizing::new(blake3::derive_key("tessera v1 member table: names", site_key)),
            value_key: Zeroizing::new(blake3::derive_key("tessera v1 member table: values", site_key)),
            federation,
            nonces: Mutex::new(nonces),
        }
    }

    pub(super) fn in_federation(&self, federation: FederationId) -> Self {
        let nonces = Mutex::new(rand::SeedableRng::from_seed(lock(&self.nonces).random()));
        Self { name_key: self.name_key.clone(), value_key: self.value_key.clone(), federation, nonces }
    }

    /// The record's key in the table [`VAULT`].
    pub fn key(&self, prefix: Prefix, name: &[u8]) -> Vec<u8> {
        self.key_in(prefix.table(name).schema(), name)
    }

    pub(crate) fn key_in(&self, table: &Schema, name: &[u8]) -> Vec<u8> {
        [&self.start_of(table)[..], blake3::keyed_hash(&self.name_key, name).as_bytes()].concat()
    }

    /// What the keys of a table start with.
    pub(crate) fn start_of(&self, table: &Schema) -> Vec<u8> {
        let mut bytes = number_bytes(table.number);
        if table.scope == Scope::Federation {
            bytes.extend_from_slice(self.federation.hash().as_bytes());
        }
        bytes
    }

    fn key_prefix(&self, prefix: Prefix) -> Vec<u8> {
        self.start_of(prefix.table(b"").schema())
    }

    pub fn put<T: Serialize>(&self, batch: &mut Batch, prefix: Prefix, name: &[u8], value: &T) {
        self.seal(batch, self.key(prefix, name), value);
    }

    pub(super) fn seal<T: Serialize>(&self, batch: &mut Batch, key: Vec<u8>, value: &T) {
        batch.put(VAULT, &key, self.seal_bytes(&key, &Zeroizing::new(encode(value))));
    }

    pub fn delete(&self, batch: &mut Batch, prefix: Prefix, name: &[u8]) {
        batch.delete(VAULT, self.key(prefix, name));
    }

    pub fn get<T: Serialize + DeserializeOwned>(
        &self,
        view: &dyn View,
        prefix: Prefix,
        name: &[u8],
    ) -> Result<Option<T>, VaultError> {
        let key = self.key(prefix, name);
        view.get(VAULT, &key)?.map(|sealed| self.open(&key, &sealed)).transpose()
    }

    /// At most `limit` records under a prefix, in no meaningful order.
    pub fn all<T: Serialize + DeserializeOwned>(
        &self,
        view: &dyn View,
        prefix: Prefix,
        limit: usize,
    ) -> Result<Vec<T>, VaultError> {
        let records = view.scan_prefix(VAULT, &self.key_prefix(prefix), limit)?;
        records.iter().map(|(key, sealed)| self.open(key, sealed)).collect()
    }

    pub fn name_hash(&self, name: &[u8]) -> NameHash {
        shorten(blake3::keyed_hash(&self.name_key, name).as_bytes())
    }

    /// The records with this name hash: at most one, unless two names collide.
    pub fn by_name_hash<T: Serialize + DeserializeOwned>(
        &self,
        view: &dyn View,
        prefix: Prefix,
        hash: NameHash,
    ) -> Result<Vec<T>, VaultError> {
        let start = [self.key_prefix(prefix), hash.to_be_bytes().to_vec()].concat();
        view.scan_prefix(VAULT, &start, COLLISIONS_MAX)?.iter().map(|(key, sealed)| self.open(key, sealed)).collect()
    }

    /// Visits every record under a prefix.
    pub fn for_each<T: Serialize + DeserializeOwned>(
        &self,
        view: &dyn View,
        prefix: Prefix,
        mut visit: impl FnMut(NameHash, T),
    ) -> Result<(), VaultError> {
        let start = self.key_prefix(prefix);
        let (mut from, end) = (start.clone(), [start.clone(), vec![u8::MAX; blake3::OUT_LEN + 1]].concat());
        while let page = view.scan(VAULT, &from, Some(&end), PAGE)?
            && let Some((last, _)) = page.last()
        {
            from = [last.as_slice(), b"\0"].concat();
            for (key, sealed) in &page {
                visit(shorten(&key[start.len()..]), self.open(key, sealed)?);
            }
        }
        Ok(())
    }

    /// Encrypts bytes, bound to `context`. With a record's key as the context, the result is that record.
    pub(crate) fn seal_bytes(&self, context: &[u8], plain: &[u8]) -> Vec<u8> {
        let nonce: [u8; NONCE_BYTES] = lock(&self.nonces).random();
        let sealed = self.cipher().encrypt(&XNonce::from(nonce), Payload { msg: plain, aad: context });
        [nonce.as_slice(), &sealed.expect("records are far below the cipher's limit")].concat()
    }

    pub(crate) fn open_bytes(&self, context: &[u8], sealed: &[u8]) -> Option<Vec<u8>> {
        let (nonce, body) = sealed.split_first_chunk::<NONCE_BYTES>()?;
        self.cipher().decrypt(&XNonce::from(*nonce), Payload { msg: body, aad: context }).ok()
    }

    fn cipher(&self) -> XChaCha20Poly1305 {
        XChaCha20Poly1305::new((&*self.value_key).into())
    }

    pub(super) fn open<T: Serialize + DeserializeOwned>(&self, key: &[u8], sealed: &[u8]) -> Result<T, VaultError> {
        decode_record(&self.open_record(key, sealed)?)
    }

    pub(super) fn open_record(&self, key: &[u8], sealed: &[u8]) -> Result<Zeroizing<Vec<u8>>, VaultError> {
        self.open_bytes(key, sealed).map(Zeroizing::new).ok_or(VaultError::Corrupt)
    }
}

pub(super) fn decode_record<T: Serialize + DeserializeOwned>(plain: &[u8]) -> Result<T, VaultError> {
    decode("member entry", plain, VALUE_BYTES_MAX).map_err(|_| VaultError::Corrupt)
}

pub(super) fn number_bytes(number: u16) -> Vec<u8> {
    match number.to_be_bytes() {
        [0, low] if low != ESCAPE => vec![low],
        [high, low] => vec![ESCAPE, high, low],
    }
}

/// The number of the table that a key belongs to.
pub(super) fn number_of(key: &[u8]) -> u16 {
    match *key {
        [ESCAPE, high, low, ..] => u16::from_be_bytes([high, low]),
        [low, ..] => low.into(),
        [] => 0,
    }
}

pub(super) fn name_hash_of(key: &[u8]) -> NameHash {
    shorten(&key[key.len().saturating_sub(blake3::OUT_LEN)..])
}

pub(super) fn shorten(hashed_name: &[u8]) -> NameHash {
    hashed_name.first_chunk().map_or(0, |bytes| NameHash::from_be_bytes(*bytes))
}

#[cfg(test)]
mod tests {
    use rand::SeedableRng;
    use tessera_consensus::Hash;
    use tessera_storage::engine::Engine;
    use tessera_storage::memory::MemoryEngine;

    use super::*;

    #[test]
    fn each_federation_has_its_own_registrations_and_all_share_the_crosswalk() {
        let engine = MemoryEngine::open(&[VAULT]).expect("an empty engine");
        let vault = |federation: &[u8]| {
            Vault::new(&[7; 32], FederationId::new(Hash::blake3(&[federation])), ChaCha20Rng::seed_from_u64(1))
        };
        let (alone, alliance) = (vault(b"alone"), vault(b"alliance"));
        let mut batch = Batch::new();
        alone.put(&mut batch, Prefix::Registrations, b"study", &1u8);
        alone.put(&mut batch, Prefix::Crosswalk, b"row", &2u8);
        engine.submit(batch).expect("submitted");
        for (vault, registrations, rows) in [(&alone, vec![1u8], vec![2u8]), (&alliance, vec![], vec![2])] {
            assert_eq!(vault.all::<u8>(&engine, Prefix::Registrations, 10).expect("opened"), registrations);
            assert_eq!(vault.all::<u8>(&engine, Prefix::Crosswalk, 10).expect("opened"), rows);
            let one: Option<u8> = vault.get(&engine, Prefix::Registrations, b"study").expect("opened");
            assert_eq!(one, registrations.first().copied());
        }
    }
}
