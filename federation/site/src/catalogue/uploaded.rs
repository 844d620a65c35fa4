//! Finds the issuers of uploaded outside studies by patient ID, in an index that is loaded at its first use.

use std::collections::BTreeSet;
use std::sync::Mutex;

use tessera_storage::engine::{Batch, EngineError, Operation, Ticket, View};

use super::keys::CATALOGUE;
use super::queries::UPLOADED;
use crate::lock;

/// Has `<id>\0<issuer>\0<study>` for each key in [`UPLOADED`].
#[derive(Default)]
pub(super) struct UploadedPatients(Mutex<Option<BTreeSet<String>>>);

fn entry(key: &[u8]) -> Option<String> {
    let text = UPLOADED.contains(&key).then(|| String::from_utf8_lossy(&key[1..]))?;
    let (issuer, rest) = text.split_once('\0')?;
    rest.split_once('\0').map(|(id, study)| [id, issuer, study].join("\0"))
}

impl UploadedPatients {
    /// Submits a batch with `submit`, and applies it to the index.
    pub fn follow(
        &self,
        batch: Batch,
        submit: impl FnOnce(Batch) -> Result<Ticket, EngineError>,
    ) -> Result<Ticket, EngineError> {
        let changes = Vec::from_iter(batch.operations().filter_map(|it| match it {
            Operation::Put { table: CATALOGUE, key, .. } => Some((entry(key)?, true)),
            Operation::Delete { table: CATALOGUE, key } => Some((entry(key)?, false)),
            _ => None,
        }));
        if changes.is_empty() {
            return submit(batch);
        }
        let mut index = lock(&self.0);
        let ticket = submit(batch)?;
        if let Some(entries) = index.as_mut() {
            for (entry, is_put) in changes {
                _ = if is_put { entries.insert(entry) } else { entries.remove(&entry) };
            }
        }
        Ok(ticket)
    }

    pub fn issuers(&self, view: &dyn View, patient_id: &str) -> Result<Vec<String>, EngineError> {
        let mut index = lock(&self.0);
        if index.is_none() {
            let rows = view.scan(CATALOGUE, UPLOADED.start, Some(UPLOADED.end), usize::MAX)?;
            *index = Some(rows.iter().filter_map(|(key, _)| entry(key)).collect());
        }
        let entries = index.iter().flat_map(|it| it.range(format!("{patient_id}\0")..format!("{patient_id}\x01")));
        Ok(entries.filter_map(|it| it.split('\0').nth(1)).map(str::to_owned).collect())
    }
}
