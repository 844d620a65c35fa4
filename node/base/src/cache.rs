//! A cache that is bounded in bytes. The oldest entry is evicted first.

use std::hash::Hash;
use std::sync::Mutex;

use hashlink::LinkedHashMap;

use crate::locked;

/// What an entry costs besides its value.
const ENTRY_BYTES: usize = 256;

pub struct Cache<K, V, const BYTES_MAX: usize>(Mutex<Entries<K, V>>);

struct Entries<K, V> {
    /// Each value with its size.
    values: LinkedHashMap<K, (V, usize)>,
    total: usize,
}

impl<K, V, const BYTES_MAX: usize> Default for Cache<K, V, BYTES_MAX> {
    fn default() -> Self {
        Self(Mutex::new(Entries { values: LinkedHashMap::new(), total: 0 }))
    }
}

impl<K: Eq + Hash, V: Clone, const BYTES_MAX: usize> Cache<K, V, BYTES_MAX> {
    pub fn get(&self, key: &K) -> Option<V> {
        locked(&self.0).values.get(key).map(|(value, _)| value.clone())
    }

    /// A value that is larger than the whole cache is not kept.
    pub fn put(&self, key: K, value: V, bytes: usize) {
        let (Entries { values, total }, bytes) = (&mut *locked(&self.0), bytes + ENTRY_BYTES);
        if bytes > BYTES_MAX {
            return;
        }
        *total = *total + bytes - values.replace(key, (value, bytes)).map_or(0, |(_, replaced)| replaced);
        while *total > BYTES_MAX
            && let Some((_, (_, evicted))) = values.pop_front()
        {
            *total -= evicted;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_oldest_entries_make_room() {
        let cache = Cache::<u8, u8, { 3 * ENTRY_BYTES }>::default();
        for (number, bytes) in [(1, 0), (2, 0), (2, 0), (3, ENTRY_BYTES), (4, 3 * ENTRY_BYTES)] {
            cache.put(number, number, bytes);
        }
        assert_eq!([1, 2, 3, 4].map(|number| cache.get(&number)), [None, Some(2), Some(3), None]);
    }
}
