//! Keeps the index current. The engine is wrapped, so that no writer can forget it.

use std::path::Path;
use std::sync::Arc;

use tessera_storage::engine::{Batch, DurableCallback, Engine, EngineError, Pairs, Table, Ticket, View};

use super::StudyIndex;

pub(super) struct IndexingEngine {
    pub inner: Arc<dyn Engine>,
    pub index: Arc<StudyIndex>,
}

impl View for IndexingEngine {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.inner.get(table, key)
    }

    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.inner.scan(table, from, to, limit)
    }

    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.inner.scan_back(table, from, to, limit)
    }

    fn scan_prefix(&self, table: Table, prefix: &[u8], limit: usize) -> Result<Pairs, EngineError> {
        self.inner.scan_prefix(table, prefix, limit)
    }
}

impl Engine for IndexingEngine {
    fn submit(&self, batch: Batch) -> Result<Ticket, EngineError> {
        self.index.submit(batch)
    }

    fn on_durable(&self, ticket: Ticket, done: DurableCallback) {
        self.inner.on_durable(ticket, done);
    }

    fn durable(&self) -> Ticket {
        self.inner.durable()
    }

    fn snapshot(&self) -> Box<dyn View> {
        self.inner.snapshot()
    }

    fn check_room(&self) -> Result<(), EngineError> {
        self.inner.check_room()
    }

    fn tidy(&self, tables: &[Table]) -> Result<(), EngineError> {
        self.inner.tidy(tables)
    }

    fn purge(&self) -> Result<(), EngineError> {
        self.inner.purge()
    }

    fn checkpoint(&self, directory: &Path) -> Result<(), EngineError> {
        self.inner.checkpoint(directory)
    }

    fn changes(&self) -> Option<&dyn tessera_storage::changes::Changes> {
        self.inner.changes()
    }
}
