//! Derives the index's rows from the catalogue's records.
//!
//! A study's key is `<date>\0<uid>`, as in the catalogue's index by date. A copy's key adds `\0` and its record's key.

use std::collections::BTreeMap;

use tessera_site::catalogue::copies::{COPIES, CopyRecord, CopyState};
use tessera_site::catalogue::{self, CATALOGUE, CatalogueError, StudyRecord};
use tessera_storage::engine::{Batch, EngineError, Operation, View};

use super::blocks::Rows;
use super::filter::{self, Cells};

pub type Row = (Vec<u8>, Cells);

fn row(study: &StudyRecord) -> Row {
    ([study.description.study_date.as_bytes(), study.description.study.as_bytes()].join(&0), filter::cells(study))
}

fn log_damage(_: &CatalogueError) {
    tracing::error!("a damaged study record is missing from searches; restore a backup");
}

pub fn study_row(record: &[u8]) -> Option<Row> {
    catalogue::load::<StudyRecord>(record).inspect_err(log_damage).ok().as_ref().map(row)
}

/// Only a complete copy has a row.
pub fn copy_row(record_key: &[u8], record: &[u8]) -> Option<Row> {
    let copy: CopyRecord = catalogue::load(record).inspect_err(log_damage).ok()?;
    let (key, cells) = row(&copy.study);
    (copy.state == CopyState::Complete).then(|| ([key.as_slice(), record_key].join(&0), cells))
}

/// The rows that a batch changes. A study's removed row is empty.
#[derive(Default)]
pub struct Changes {
    pub studies: Rows,
    /// By the key of the copy's record.
    pub copies: Vec<(Vec<u8>, Option<Row>)>,
}

impl Changes {
    /// Most writes of a study only count another object, and change no row.
    pub fn of(view: &dyn View, batch: &Batch) -> Result<Self, EngineError> {
        let (mut changes, mut studies) = (Self::default(), BTreeMap::new());
        for operation in batch.operations() {
            let (key, value) = match operation {
                Operation::Put { key, value, .. } => (key, Some(value)),
                Operation::Delete { key, .. } => (key, None),
                Operation::DeleteRange { .. } => continue,
            };
            match (operation.table(), key) {
                (CATALOGUE, [b's', ..]) => _ = studies.insert(key, value),
                (COPIES, [b'c', ..]) => changes.copies.push((key.to_vec(), value.and_then(|it| copy_row(key, it)))),
                _ => {}
            }
        }
        for (key, value) in studies {
            let (old, new) = (view.get(CATALOGUE, key)?.as_deref().and_then(study_row), value.and_then(study_row));
            if old != new {
                changes.studies.extend(old.map(|(key, _)| (key, Cells::default())).into_iter().chain(new));
            }
        }
        Ok(changes)
    }
}
