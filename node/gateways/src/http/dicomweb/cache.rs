//! Caches what was derived from objects.
//!
//! Keys derive from an object's content, so no entry goes stale. A request reaches an entry only through the catalogue.

pub use tessera_archive::metadata::key;

type Key = [u8; 32];

pub type Cache<T, const BYTES_MAX: usize> = tessera_base::cache::Cache<Key, T, BYTES_MAX>;
