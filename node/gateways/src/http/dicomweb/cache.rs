//! Caches what was derived from objects.
//!
//! Keys derive from an object's content, so no entry goes stale. A request reaches an entry only through the catalogue.

use tessera_site::catalogue::ObjectRecord;

type Key = [u8; 32];

pub type Cache<T, const BYTES_MAX: usize> = tessera_base::cache::Cache<Key, T, BYTES_MAX>;

/// The same bytes are read differently in another transfer syntax or character set.
pub fn key(record: &ObjectRecord, variant: &str) -> Key {
    let charset = record.receipt.character_set.as_deref().unwrap_or_default();
    let texts = [&record.receipt.transfer_syntax, charset, variant].join("\0");
    blake3::keyed_hash(&record.hash, texts.as_bytes()).into()
}
