//! Reads one table of a checkpoint or a closed database, without locking or changing it.

use std::path::Path;

use rocksdb::{ColumnFamily, ColumnFamilyDescriptor, DB, DBRawIterator, ReadOptions};

use super::{collect, database_options, engine_error, table_options};
use crate::engine::{EngineError, Pairs, Table, View};

const BLOCK_CACHE_BYTES: usize = 16 << 20;

/// The caller keeps the database from being opened for writing meanwhile.
pub struct ReadOnlyTable(DB);

impl ReadOnlyTable {
    pub fn open(directory: &Path, table: Table) -> Result<Self, EngineError> {
        let descriptor = ColumnFamilyDescriptor::new(table, table_options(BLOCK_CACHE_BYTES));
        let opened = DB::open_cf_descriptors_read_only(&database_options(), directory, [descriptor], false);
        opened.map(Self).map_err(|error| engine_error(&error))
    }

    fn handle(&self, table: Table) -> Result<&ColumnFamily, EngineError> {
        self.0.cf_handle(table).ok_or_else(|| EngineError::UnknownTable { table: table.to_owned() })
    }

    fn rows(&self, table: Table, to: Option<&[u8]>) -> Result<DBRawIterator<'_>, EngineError> {
        let mut options = ReadOptions::default();
        if let Some(to) = to {
            options.set_iterate_upper_bound(to);
        }
        Ok(self.0.raw_iterator_cf_opt(self.handle(table)?, options))
    }
}

impl View for ReadOnlyTable {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.0.get_cf(self.handle(table)?, key).map_err(|error| engine_error(&error))
    }

    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        let mut rows = self.rows(table, to)?;
        rows.seek(from);
        collect(&mut rows, limit, |_| true, DBRawIterator::next)
    }

    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        let mut rows = self.rows(table, to)?;
        rows.seek_to_last();
        collect(&mut rows, limit, |key| key >= from, DBRawIterator::prev)
    }
}
