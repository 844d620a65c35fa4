//! Notifies workers of catalogue changes, and invalidates cached scans. The engine is wrapped, so that no writer can
//! forget either.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use event_listener::Event;
use tessera_storage::engine::{Batch, DurableCallback, Engine, EngineError, Operation, Pairs, Table, Ticket, View};

use super::CATALOGUE;
use super::feed::Feed;
use super::queues::Queues;
use super::scan_cache::{ROWS_EACH_MAX, ScanCache};

#[derive(Default)]
pub(super) struct Events {
    /// A study received an object, or was reopened.
    pub opened: Event,
    pub closed: Event,
    /// A resend hold was added or removed.
    pub holds: Event,
    /// A study was queued for assessment, or taken from that queue.
    pub changed: Event,
    /// Counts the writes that changed a study or a hold.
    pub study_changes: AtomicU64,
    /// Counts the writes that changed an algorithm's job.
    pub job_changes: AtomicU64,
    pub algorithms: Event,
    pub(super) uploaded: super::uploaded::UploadedPatients,
}

pub(super) struct NotifyingEngine {
    pub engine: Arc<dyn Engine>,
    pub events: Arc<Events>,
    pub feed: Arc<Feed>,
    /// By prefix, which ends with a separator.
    pub scans: ScanCache<(Vec<u8>, Vec<u8>)>,
    pub queues: Queues,
}

/// A patient's studies and a study's algorithm jobs, which lists need for each of their rows.
fn is_cached(table: Table, key: &[u8]) -> bool {
    table == CATALOGUE && (key.starts_with(b"p") || key.starts_with(b"ZAj"))
}

/// The cached prefixes under which a batch writes. `None` if it may be any.
fn changed_prefixes(batch: &Batch) -> Option<Vec<Vec<u8>>> {
    let mut prefixes = Vec::new();
    for operation in batch.operations() {
        match operation {
            Operation::Put { table, key, .. } | Operation::Delete { table, key } if is_cached(table, key) => {
                prefixes.extend((0..key.len()).filter(|at| key[*at] == 0).map(|at| key[..=at].to_vec()));
            }
            Operation::DeleteRange { table: CATALOGUE, .. } => return None,
            _ => {}
        }
    }
    Some(prefixes)
}

fn may_change_job(operation: Operation<'_>) -> bool {
    match operation {
        Operation::Put { table: CATALOGUE, key, .. } | Operation::Delete { table: CATALOGUE, key } => {
            key.starts_with(b"ZAj")
        }
        Operation::DeleteRange { table: CATALOGUE, .. } => true,
        _ => false,
    }
}

impl View for NotifyingEngine {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.engine.get(table, key)
    }

    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        match to {
            Some(to) if table == CATALOGUE => self.queues.scan(&*self.engine, from, to, limit),
            _ => self.engine.scan(table, from, to, limit),
        }
    }

    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.engine.scan_back(table, from, to, limit)
    }

    fn scan_prefix(&self, table: Table, prefix: &[u8], limit: usize) -> Result<Pairs, EngineError> {
        let read = || self.engine.scan_prefix(table, prefix, limit);
        // With such a limit, a result that is short enough for the cache is complete.
        if limit > ROWS_EACH_MAX && is_cached(table, prefix) && prefix.ends_with(&[0]) {
            return self.scans.get_or_read(prefix, |_| true, read);
        }
        read()
    }
}

impl Engine for NotifyingEngine {
    fn submit(&self, batch: Batch) -> Result<Ticket, EngineError> {
        let (mut opened, mut closed, mut holds, mut changed) = (false, false, false, false);
        let mut algorithms = false;
        for operation in batch.operations() {
            match operation {
                Operation::Put { table: CATALOGUE, key: [b'w', ..], .. } => opened = true,
                Operation::Delete { table: CATALOGUE, key: [b'w', ..] } => closed = true,
                Operation::Put { table: CATALOGUE, key: [b'c', ..], .. }
                | Operation::Delete { table: CATALOGUE, key: [b'c', ..] } => holds = true,
                Operation::Put { table: CATALOGUE, key: [b'A' | b'K', ..], .. }
                | Operation::Delete { table: CATALOGUE, key: [b'A', ..] } => changed = true,
                Operation::Put { table: CATALOGUE, key: [b'Z', b'A', ..], .. } => algorithms = true,
                _ => {}
            }
        }
        let changes_job = batch.operations().any(may_change_job);
        let prefixes = changed_prefixes(&batch);
        let submit = |batch| self.events.uploaded.follow(batch, |batch| self.feed.submit(batch));
        let ticket = self.scans.write(prefixes, || self.queues.follow(batch, submit))?;
        let events = &self.events;
        events.study_changes.fetch_add(u64::from(holds || changed), Ordering::SeqCst);
        events.job_changes.fetch_add(u64::from(changes_job), Ordering::SeqCst);
        for (happened, event) in [
            (opened, &events.opened),
            (closed, &events.closed),
            (holds, &events.holds),
            (changed, &events.changed),
            (algorithms, &events.algorithms),
        ] {
            if happened {
                event.notify(usize::MAX);
            }
        }
        Ok(ticket)
    }

    fn on_durable(&self, ticket: Ticket, done: DurableCallback) {
        self.engine.on_durable(ticket, done);
    }

    fn durable(&self) -> Ticket {
        self.engine.durable()
    }

    fn snapshot(&self) -> Box<dyn View> {
        self.engine.snapshot()
    }

    fn check_room(&self) -> Result<(), EngineError> {
        self.engine.check_room()
    }

    fn purge(&self) -> Result<(), EngineError> {
        self.engine.purge()
    }

    fn checkpoint(&self, directory: &std::path::Path) -> Result<(), EngineError> {
        self.engine.checkpoint(directory)
    }

    fn changes(&self) -> Option<&dyn tessera_storage::changes::Changes> {
        self.engine.changes()
    }

    fn tidy(&self, tables: &[Table]) -> Result<(), EngineError> {
        self.engine.tidy(tables)
    }
}
