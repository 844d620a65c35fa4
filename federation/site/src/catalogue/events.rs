//! Notifies workers of catalogue changes. The engine is wrapped, so that no writer can forget to notify.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use event_listener::Event;
use tessera_storage::engine::{Batch, DurableCallback, Engine, EngineError, Operation, Pairs, Table, Ticket, View};

use super::CATALOGUE;
use crate::lock;

/// Further changed studies wait for the next sweep of all disclosures.
const TOUCHED_MAX: usize = 100_000;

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
    /// The UIDs of the studies whose disclosures have not been checked since they changed.
    pub touched: Mutex<BTreeSet<String>>,
    pub any_touched: Event,
    pub algorithms: Event,
    /// Like `touched`, for the patients' text messages, once their worker has asked.
    pub unannounced: Mutex<Option<BTreeSet<String>>>,
}

impl Events {
    pub fn touch(&self, study: String) {
        if let Some(all) = lock(&self.unannounced).as_mut().filter(|it| it.len() < TOUCHED_MAX) {
            all.insert(study.clone());
        }
        let mut touched = lock(&self.touched);
        if touched.len() < TOUCHED_MAX {
            touched.insert(study);
        }
        self.any_touched.notify(usize::MAX);
    }
}

pub(super) struct NotifyingEngine {
    pub engine: Arc<dyn Engine>,
    pub events: Arc<Events>,
}

impl View for NotifyingEngine {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.engine.get(table, key)
    }

    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.engine.scan(table, from, to, limit)
    }

    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.engine.scan_back(table, from, to, limit)
    }

    fn scan_prefix(&self, table: Table, prefix: &[u8], limit: usize) -> Result<Pairs, EngineError> {
        self.engine.scan_prefix(table, prefix, limit)
    }
}

impl Engine for NotifyingEngine {
    fn submit(&self, batch: Batch) -> Result<Ticket, EngineError> {
        let (mut opened, mut closed, mut holds, mut changed) = (false, false, false, false);
        let (mut touched, mut algorithms) = (Vec::new(), false);
        for operation in batch.operations() {
            match operation {
                Operation::Put { table: CATALOGUE, key: [b'w', ..], .. } => opened = true,
                Operation::Delete { table: CATALOGUE, key: [b'w', ..] } => closed = true,
                Operation::Put { table: CATALOGUE, key: [b'c', ..], .. }
                | Operation::Delete { table: CATALOGUE, key: [b'c', ..] } => holds = true,
                Operation::Put { table: CATALOGUE, key: [b'A', study @ ..], .. } => {
                    changed = true;
                    touched.push(String::from_utf8_lossy(study).into_owned());
                }
                Operation::Delete { table: CATALOGUE, key: [b'A', ..] } => changed = true,
                Operation::Put { table: CATALOGUE, key: [b'Z', b'A', ..], .. } => algorithms = true,
                _ => {}
            }
        }
        let ticket = self.engine.submit(batch)?;
        let events = &self.events;
        events.study_changes.fetch_add(u64::from(holds || changed), Ordering::SeqCst);
        touched.into_iter().for_each(|study| events.touch(study));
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

    fn tidy(&self, tables: &[Table]) -> Result<(), EngineError> {
        self.engine.tidy(tables)
    }
}
