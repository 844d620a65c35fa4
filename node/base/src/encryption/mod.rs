//! Encrypts patient identities in the archive database, by wrapping its engine.
//!
//! Values of [`ENCRYPTED`] tables and the patient IDs in catalogue keys are encrypted before they reach the write-ahead
//! log. UIDs, study dates, issuers and AE titles remain readable in keys. The vault encrypts its own table.

mod cipher;
pub mod migration;
#[cfg(test)]
mod tests;

use std::ops::Deref;
use std::path::Path;
use std::sync::Arc;

use tessera_site::catalogue::{CATALOGUE, copies};
use tessera_storage::engine::{Batch, DurableCallback, Engine, EngineError, Operation, Pairs, Table, Ticket, View};

pub use self::cipher::{Cipher, one_time_key};
use crate::tables::OUTBOX;

const ENCRYPTED: [Table; 3] = [CATALOGUE, copies::COPIES, OUTBOX];

/// An engine, or a snapshot of one, that shows plaintext.
pub struct Encrypted<Inner = Arc<dyn Engine>> {
    inner: Inner,
    cipher: Arc<Cipher>,
}

impl Encrypted {
    pub fn new(inner: Arc<dyn Engine>, cipher: Cipher) -> Self {
        Self { inner, cipher: Arc::new(cipher) }
    }
}

impl<Inner> Encrypted<Inner> {
    fn decrypt(&self, table: Table, rows: Pairs) -> Result<Pairs, EngineError> {
        let row = |(key, value): (Vec<u8>, Vec<u8>)| {
            let key = self.cipher.decrypt_key(table, &key).unwrap_or(key);
            let value = self.cipher.decrypt_value(table, &key, value)?;
            Ok((key, value))
        };
        rows.into_iter().map(row).collect()
    }
}

impl<Inner: Deref<Target: View> + Send + Sync> View for Encrypted<Inner> {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        let value = self.inner.get(table, &self.cipher.encrypt_key(table, key))?;
        value.map(|value| self.cipher.decrypt_value(table, key, value)).transpose()
    }

    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        let (from, to) = (self.cipher.encrypt_key(table, from), to.map(|to| self.cipher.encrypt_key(table, to)));
        self.decrypt(table, self.inner.scan(table, &from, to.as_deref(), limit)?)
    }

    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        let (from, to) = (self.cipher.encrypt_key(table, from), to.map(|to| self.cipher.encrypt_key(table, to)));
        self.decrypt(table, self.inner.scan_back(table, &from, to.as_deref(), limit)?)
    }

    fn scan_prefix(&self, table: Table, prefix: &[u8], limit: usize) -> Result<Pairs, EngineError> {
        self.decrypt(table, self.inner.scan_prefix(table, &self.cipher.encrypt_key(table, prefix), limit)?)
    }
}

impl Engine for Encrypted {
    fn submit(&self, batch: Batch) -> Result<Ticket, EngineError> {
        if !batch.operations().any(|operation| ENCRYPTED.contains(&operation.table())) {
            return self.inner.submit(batch);
        }
        let (cipher, mut encrypted) = (&self.cipher, Batch::with_capacity(batch.len(), batch.bytes_len()));
        for operation in batch.operations() {
            match operation {
                Operation::Put { table, key, value } => {
                    encrypted.put(table, cipher.encrypt_key(table, key), cipher.encrypt_value(table, key, value))
                }
                Operation::Delete { table, key } => encrypted.delete(table, cipher.encrypt_key(table, key)),
                Operation::DeleteRange { table, from, to } => {
                    encrypted.delete_range(table, cipher.encrypt_key(table, from), cipher.encrypt_key(table, to))
                }
            };
        }
        self.inner.submit(encrypted)
    }

    fn on_durable(&self, ticket: Ticket, done: DurableCallback) {
        self.inner.on_durable(ticket, done);
    }

    fn durable(&self) -> Ticket {
        self.inner.durable()
    }

    fn snapshot(&self) -> Box<dyn View> {
        Box::new(Encrypted { inner: self.inner.snapshot(), cipher: self.cipher.clone() })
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
