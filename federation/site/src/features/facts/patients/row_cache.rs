//! The crosswalk rows that were read since the last edit. Resolving one patient reads the same rows many times.

use std::collections::BTreeMap;
use std::sync::Mutex;

use crate::{Result, lock};

const IDENTIFIERS_MAX: usize = 1024;
const ROWS_EACH_MAX: usize = 32;

pub(super) struct RowCache<R>(Mutex<State<R>>);

struct State<R> {
    edits: u64,
    /// By identifier. `None` while an edit is submitted.
    rows: Option<BTreeMap<Vec<u8>, Vec<R>>>,
}

impl<R: Clone> RowCache<R> {
    pub fn new() -> Self {
        Self(Mutex::new(State { edits: 0, rows: Some(BTreeMap::new()) }))
    }

    /// A row `is_stable` if only an edit can change it.
    pub fn get_or_read(
        &self,
        identifier: &[u8],
        is_stable: impl Fn(&R) -> bool,
        read: impl FnOnce() -> Result<Vec<R>>,
    ) -> Result<Vec<R>> {
        let state = lock(&self.0);
        if let Some(rows) = state.rows.as_ref().and_then(|all| all.get(identifier)) {
            return Ok(rows.clone());
        }
        let edits = state.edits;
        drop(state);
        let rows = read()?;
        let mut state = lock(&self.0);
        let may_keep = state.edits == edits && rows.len() <= ROWS_EACH_MAX && rows.iter().all(is_stable);
        if let Some(all) = state.rows.as_mut().filter(|_| may_keep) {
            if all.len() == IDENTIFIERS_MAX {
                all.clear();
            }
            all.insert(identifier.to_vec(), rows.clone());
        }
        Ok(rows)
    }

    /// Submits an edit, of which there is one at a time. Whoever it wakes reads from the store.
    pub fn bypassed<T>(&self, submit: impl FnOnce() -> T) -> T {
        lock(&self.0).rows = None;
        let result = submit();
        let mut state = lock(&self.0);
        *state = State { edits: state.edits + 1, rows: Some(BTreeMap::new()) };
        result
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_row_outlasts_an_edit_that_overlaps_its_read() {
        let cache = RowCache::new();
        let read = |stored: u8| cache.get_or_read(b"a", |row| *row > 0, || Ok(vec![stored])).unwrap()[0];
        assert_eq!([0, 1, 2].map(read), [0, 1, 1]);
        assert_eq!(cache.bypassed(|| [3, 4].map(read)), [3, 4]);
        cache.get_or_read(b"a", |_| true, || cache.bypassed(|| Ok(vec![5]))).unwrap();
        assert_eq!([6, 7].map(read), [6, 6]);
    }
}
