//! Encrypts the rows that release 8905e2b stored in clear. An interrupted migration is safe to repeat.

use tessera_site::store::VAULT;
use tessera_storage::engine::{Batch, Engine, EngineError, Table, wait_durable};

use super::{Cipher, ENCRYPTED};

/// Present once no file of the database holds a row in clear. No vault record has the prefix 0.
const COMPLETE: &[u8] = b"\0encrypted";
/// A page of the largest commands still fits into one batch.
const PAGE_ROWS: usize = 128;
const LOG_EVERY_ROWS: u64 = 1 << 20;

pub fn is_complete(engine: &dyn Engine) -> Result<bool, EngineError> {
    Ok(engine.get(VAULT, COMPLETE)?.is_some())
}

pub fn mark_complete(engine: &dyn Engine) -> Result<(), EngineError> {
    let mut batch = Batch::new();
    batch.put(VAULT, COMPLETE, []);
    wait_durable(engine, engine.submit(batch)?)
}

/// Encrypts all rows of the unwrapped engine and removes their plaintext from its files. Returns how many changed.
pub fn run(engine: &dyn Engine, cipher: &Cipher) -> Result<u64, EngineError> {
    let rows = ENCRYPTED.iter().map(|table| encrypt_table(engine, cipher, table)).sum::<Result<u64, _>>()?;
    engine.purge()?;
    mark_complete(engine)?;
    Ok(rows)
}

fn encrypt_table(engine: &dyn Engine, cipher: &Cipher, table: Table) -> Result<u64, EngineError> {
    let (mut from, mut rows) = (Vec::new(), 0_u64);
    while let page = engine.scan(table, &from, None, PAGE_ROWS)?
        && let Some((last, _)) = page.last()
    {
        from = [last.as_slice(), b"\0"].concat();
        let mut batch = Batch::new();
        for (stored_key, value) in &page {
            let key = cipher.decrypt_key(table, stored_key).unwrap_or_else(|| stored_key.clone());
            if !cipher.is_encrypted_key(table, stored_key) {
                batch.delete(table, stored_key);
            } else if cipher.is_encrypted_value(table, &key, value) {
                continue;
            }
            batch.put(table, cipher.encrypt_key(table, &key), cipher.encrypt_value(table, &key, value));
            rows += 1;
            if rows.is_multiple_of(LOG_EVERY_ROWS) {
                tracing::info!(table, rows, "encrypting the archive database");
            }
        }
        if !batch.is_empty() {
            engine.submit(batch)?;
        }
    }
    Ok(rows)
}
