//! Keeps what was derived from objects, up to a number of bytes. The oldest entry is evicted first.
//!
//! Keys derive from an object's content, so no entry goes stale. A request reaches an entry only through the catalogue.

use std::collections::{HashMap, VecDeque};
use std::sync::{Mutex, PoisonError};

use tessera_site::catalogue::ObjectRecord;

/// What an entry costs besides its value.
const ENTRY_BYTES: usize = 256;

type Key = [u8; 32];

pub struct Cache<T, const BYTES_MAX: usize>(Mutex<Entries<T>>);

struct Entries<T> {
    values: HashMap<Key, T>,
    sizes: VecDeque<(Key, usize)>,
    bytes: usize,
}

impl<T, const BYTES_MAX: usize> Default for Cache<T, BYTES_MAX> {
    fn default() -> Self {
        Self(Mutex::new(Entries { values: HashMap::new(), sizes: VecDeque::new(), bytes: 0 }))
    }
}

/// The same bytes are read differently in another transfer syntax or character set.
pub fn key(record: &ObjectRecord, variant: &str) -> Key {
    let charset = record.receipt.character_set.as_deref().unwrap_or_default();
    let texts = [&record.receipt.transfer_syntax, charset, variant].join("\0");
    blake3::keyed_hash(&record.hash, texts.as_bytes()).into()
}

impl<T: Clone, const BYTES_MAX: usize> Cache<T, BYTES_MAX> {
    pub fn get(&self, key: &Key) -> Option<T> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).values.get(key).cloned()
    }

    pub fn put(&self, key: Key, value: T, bytes: usize) {
        let (mut entries, bytes) = (self.0.lock().unwrap_or_else(PoisonError::into_inner), bytes + ENTRY_BYTES);
        if bytes > BYTES_MAX || entries.values.insert(key, value).is_some() {
            return;
        }
        entries.sizes.push_back((key, bytes));
        entries.bytes += bytes;
        while entries.bytes > BYTES_MAX
            && let Some((oldest, bytes)) = entries.sizes.pop_front()
        {
            entries.values.remove(&oldest);
            entries.bytes -= bytes;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_entries_make_room() {
        let cache = Cache::<u8, { 3 * ENTRY_BYTES }>::default();
        for (number, bytes) in [(1, 0), (2, 0), (2, 0), (3, ENTRY_BYTES), (4, 3 * ENTRY_BYTES)] {
            cache.put([number; 32], number, bytes);
        }
        assert_eq!([1, 2, 3, 4].map(|number| cache.get(&[number; 32])), [None, Some(2), Some(3), None]);
    }
}
