//! Rows that are read again and again, kept in memory: what the ledger knows of an origin is asked for with each of its commands.
//!
//! RocksDB has its newest rows in memory too, but takes some microseconds to find one. These are found in a tenth of that.
//!
//! Invariant: a row here is as the database has it, or as it was before a write that has not returned yet.

use std::collections::{BTreeMap, HashMap};
use std::sync::{Mutex, MutexGuard, PoisonError};

use crate::engine::{KeyBytes, Table};
use crate::unwritten::Tables;

/// Rows of one table. When there are more, all go: those that are read often are soon back.
const ROWS_MAX: usize = 4096;
/// A larger value is not kept, bytes.
const VALUE_BYTES_MAX: usize = 2048;

#[derive(Default)]
pub(crate) struct HotRows(Mutex<Rows>);

#[derive(Default)]
struct Rows {
    tables: BTreeMap<Table, HashMap<KeyBytes, Vec<u8>>>,
    /// Batches that were written.
    writes: u64,
}

/// The row is not here; how many batches had been written then.
#[derive(Clone, Copy)]
pub(crate) struct Missing(u64);

impl HotRows {
    /// Every method changes the rows in one step, so a poisoned lock holds sound ones.
    fn lock(&self) -> MutexGuard<'_, Rows> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn get(&self, table: Table, key: &[u8]) -> Result<Vec<u8>, Missing> {
        let rows = self.lock();
        rows.tables.get(table).and_then(|rows| rows.get(key)).cloned().ok_or(Missing(rows.writes))
    }

    /// What the database has of a row that was missing. It is not kept if something was written meanwhile: that may have
    /// changed it.
    pub fn keep(&self, missing: Missing, table: Table, key: &[u8], value: &[u8]) {
        let mut rows = self.lock();
        if rows.writes != missing.0 || value.len() > VALUE_BYTES_MAX {
            return;
        }
        let table = rows.tables.entry(table).or_default();
        if table.len() == ROWS_MAX {
            table.clear();
        }
        table.insert(KeyBytes::from_slice(key), value.to_vec());
    }

    /// Follows a write whose rows are unknown.
    pub fn clear(&self) {
        let mut rows = self.lock();
        rows.writes += 1;
        rows.tables.clear();
    }

    /// Follows a write that the database has taken, before whoever wrote it goes on.
    pub fn follow(&self, written: &Tables) {
        let mut rows = self.lock();
        rows.writes += 1;
        for (table, changes) in written {
            let Some(table) = rows.tables.get_mut(table) else { continue };
            if !changes.deleted.is_empty() {
                table.retain(|key, _| !changes.deletes(key));
            }
            for (key, value) in changes.versions() {
                let Some(old) = table.get_mut(key) else { continue };
                match value {
                    Some(value) if value.len() <= VALUE_BYTES_MAX => value.clone_into(old),
                    _ => drop(table.remove(key)),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_was_read_before_a_write_is_not_kept_after_it() {
        let rows = HotRows::default();
        let Err(missing) = rows.get("t", b"k") else { panic!("nothing was kept") };
        let mut written = Tables::new();
        written.entry("t").or_default().set(b"k", Some(b"new"));
        rows.follow(&written);
        rows.keep(missing, "t", b"k", b"old");
        let Err(missing) = rows.get("t", b"k") else { panic!("an old value is kept") };
        rows.keep(missing, "t", b"k", b"new");
        assert_eq!(rows.get("t", b"k").ok(), Some(b"new".to_vec()));
    }
}
