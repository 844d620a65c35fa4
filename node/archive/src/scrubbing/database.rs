//! Reads every block of the archive's database, which compares it with its checksum. A restart resumes the pass.

use std::sync::Arc;

use tessera_base::internal::spawn_blocking;
use tessera_base::locked;
use tessera_base::tables::TABLES;
use tessera_storage::Batch;
use tessera_storage::pixels::OBJECTS;

use super::{CURSOR_KEPT_BYTES, pace};
use crate::Archive;

/// Rows that are read at a time.
const PAGE: usize = 1024;
/// A row of [`OBJECTS`] during a long pass: the table's place in [`TABLES`] as one byte, and the next key.
const POSITION_KEY: &[u8] = b"C";

fn position(archive: &Archive) -> Option<Vec<u8>> {
    archive.engine().get(OBJECTS, POSITION_KEY).ok().flatten()
}

/// If this fails, a restart repeats some reading.
fn keep_position(archive: &Archive, position: Option<Vec<u8>>) {
    let mut batch = Batch::new();
    match position {
        Some(position) => batch.put(OBJECTS, POSITION_KEY, position),
        None => batch.delete(OBJECTS, POSITION_KEY),
    };
    if let Err(error) = archive.engine().submit(batch) {
        tracing::debug!(%error, "failed to record the position of the database check");
    }
}

pub(super) fn is_interrupted(archive: &Archive) -> bool {
    position(archive).is_some()
}

pub(super) async fn read_database(archive: &Arc<Archive>) {
    let kept = position(archive).unwrap_or_default();
    read_tables(archive, &kept).await;
    if is_interrupted(archive) {
        keep_position(archive, None);
    }
}

async fn read_tables(archive: &Arc<Archive>, kept: &[u8]) {
    let first_table = kept.first().copied().unwrap_or(0);
    let mut from = kept.get(1..).unwrap_or_default().to_vec();
    let mut since_kept = 0;
    for (number, table) in (0_u8..).zip(TABLES).skip(first_table.into()) {
        loop {
            let reading = archive.clone();
            let begin = std::mem::take(&mut from);
            let page = match spawn_blocking(move || reading.engine().scan(table, &begin, None, PAGE)).await {
                Ok(Ok(page)) => page,
                Ok(Err(error)) => return archive.condition().database_damaged(table, &error.to_string()),
                Err(error) => return tracing::error!(%error, table, "database scrub aborted"),
            };
            let bytes: u64 = page.iter().map(|(key, value)| (key.len() + value.len()) as u64).sum();
            match page.last() {
                Some((last, _)) if page.len() == PAGE => from = [last.as_slice(), b"\0"].concat(),
                _ => break,
            }
            since_kept += bytes;
            if since_kept >= CURSOR_KEPT_BYTES {
                since_kept = 0;
                keep_position(archive, Some([[number].as_slice(), &from].concat()));
            }
            tokio::time::sleep(pace(bytes)).await;
        }
    }
    // Only a whole pass shows that earlier damage is gone.
    if kept.is_empty() {
        *locked(&archive.condition().database) = None;
    }
}

#[cfg(test)]
mod tests {
    use tessera_storage::MemoryEngine;

    use super::*;
    use crate::testing;

    #[tokio::test]
    async fn an_interrupted_pass_reads_only_the_rest() {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let engine = Arc::new(MemoryEngine::open(&TABLES).expect("tables").auto_flush(true));
        let archive = testing::open(engine.clone(), folder.path());
        let mut batch = Batch::new();
        for number in 0..500_u16 {
            batch.put(OBJECTS, [b"~".as_slice(), &number.to_be_bytes()].concat(), b"row");
        }
        archive.engine().submit(batch).expect("written");
        let rows_of_a_pass = async || {
            let before = engine.reads();
            read_database(&archive).await;
            engine.reads() - before
        };
        let whole = rows_of_a_pass().await;
        let table = TABLES.iter().position(|table| *table == OBJECTS).expect("the pixel store's table") as u8;
        keep_position(&archive, Some([[table, b'~'], 400_u16.to_be_bytes()].concat()));
        let rest = rows_of_a_pass().await;
        assert!(rest >= 100 && rest + 400 <= whole, "{rest} of {whole}");
        assert_eq!(rows_of_a_pass().await, whole);
    }
}
