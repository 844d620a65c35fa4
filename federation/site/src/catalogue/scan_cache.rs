//! Caches the results of short range scans. Lists repeat them for each row, and unlike a read of one key, a scan has
//! no Bloom filter and seeks in every level of the database.

use std::collections::BTreeMap;
use std::sync::Mutex;

use crate::lock;

/// Scans and their rows together: enough for a county's patients of one day. A full cache is emptied.
const SIZE_MAX: usize = 32_768;
/// A longer result is not cached.
pub(super) const ROWS_EACH_MAX: usize = 32;

pub(crate) struct ScanCache<R>(Mutex<State<R>>);

struct State<R> {
    writes_begun: u64,
    writes_ended: u64,
    /// What was added since the cache was last empty.
    size: usize,
    scans: BTreeMap<Vec<u8>, Vec<R>>,
}

impl<R> State<R> {
    fn clear(&mut self) {
        self.scans.clear();
        self.size = 0;
    }
}

impl<R> Default for ScanCache<R> {
    fn default() -> Self {
        Self(Mutex::new(State { writes_begun: 0, writes_ended: 0, size: 0, scans: BTreeMap::new() }))
    }
}

impl<R: Clone> ScanCache<R> {
    /// A row `is_stable` if only [`Self::write`] can change it.
    pub fn get_or_read<E>(
        &self,
        name: &[u8],
        is_stable: impl Fn(&R) -> bool,
        read: impl FnOnce() -> Result<Vec<R>, E>,
    ) -> Result<Vec<R>, E> {
        let state = lock(&self.0);
        if let Some(rows) = state.scans.get(name) {
            return Ok(rows.clone());
        }
        let ended_before = state.writes_ended;
        drop(state);
        let rows = read()?;
        let mut state = lock(&self.0);
        // A read that overlaps a write may be outdated already.
        if state.writes_begun == ended_before && rows.len() <= ROWS_EACH_MAX && rows.iter().all(is_stable) {
            if state.size >= SIZE_MAX {
                state.clear();
            }
            state.size += 1 + rows.len();
            state.scans.insert(name.to_vec(), rows.clone());
        }
        Ok(rows)
    }

    /// Submits a write that changes the named scans, or with `None` any. Whoever it wakes reads them from the store.
    pub fn write<T>(&self, changed: Option<Vec<Vec<u8>>>, submit: impl FnOnce() -> T) -> T {
        if changed.as_ref().is_some_and(Vec::is_empty) {
            return submit();
        }
        let mut state = lock(&self.0);
        state.writes_begun += 1;
        match changed {
            Some(names) => names.iter().for_each(|name| drop(state.scans.remove(name))),
            None => state.clear(),
        }
        drop(state);
        let result = submit();
        lock(&self.0).writes_ended += 1;
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_row_outlasts_a_write_that_overlaps_its_read() {
        for changed in [None, Some(vec![b"a".to_vec()])] {
            let cache = ScanCache::<u8>::default();
            let read = |stored: u8| cache.get_or_read::<()>(b"a", |row| *row > 0, || Ok(vec![stored])).unwrap()[0];
            assert_eq!([0, 1, 2].map(read), [0, 1, 1]);
            assert_eq!(cache.write(changed.clone(), || [3, 4].map(read)), [3, 4]);
            cache.get_or_read::<()>(b"a", |_| true, || cache.write(changed, || Ok(vec![5]))).unwrap();
            assert_eq!([6, 7].map(read), [6, 6]);
            assert_eq!(cache.write(Some(vec![b"b".to_vec()]), || read(8)), 6);
        }
    }
}
