//! Release 0.2's copy of the sensitivity rules and overrides outside the archive database. A rebuild reads it if the
//! restriction journal has not replaced it yet.
//!
//! The file holds the records as the database does: under hashed names, and encrypted.

use std::path::Path;
use std::sync::Mutex;
use std::{fs, io};

use anyhow::Context;
use tessera_consensus::wire::{decode, encode};
use tessera_site::store::{Prefix, VAULT};
use tessera_storage::engine::{Batch, Engine, wait_durable};

use crate::home::replace;

const PREFIXES: [Prefix; 2] = [Prefix::SensitivityRules, Prefix::SensitivityOverrides];
type Records = Vec<(Vec<u8>, Vec<u8>)>;

pub fn save(engine: &dyn Engine, path: &Path) -> anyhow::Result<()> {
    // An older state must not replace a newer one.
    static SAVING: Mutex<()> = Mutex::new(());
    let _saving = SAVING.lock();
    let mut records = Records::new();
    for prefix in PREFIXES {
        records.extend(engine.scan_prefix(VAULT, &[prefix as u8], usize::MAX)?);
    }
    Ok(replace(path, &encode(&records), 0o600)?)
}

/// Writes the copy into a new database. Returns whether there was one.
pub fn restore(engine: &dyn Engine, path: &Path) -> anyhow::Result<bool> {
    let bytes = match fs::read(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(false),
        read => read.with_context(|| format!("cannot read {}", path.display()))?,
    };
    let records: Records = decode("sensitivity records", &bytes, bytes.len()).with_context(|| {
        format!("{} is damaged. Restore it from a backup, or delete it to lose the sensitivity rules", path.display())
    })?;
    let mut batch = Batch::new();
    for (key, value) in records {
        batch.put(VAULT, key, value);
    }
    wait_durable(engine, engine.submit(batch)?)?;
    Ok(true)
}
