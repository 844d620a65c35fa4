//! Keeps the catalogue's work queues in memory while they are short.
//!
//! Their workers scan them after every change. In the database such a scan steps over each entry that was deleted
//! since the last compaction, so it would slow down with the work that is already done.
//!
//! A queue in memory equals the stored one: a batch changes both under one lock.

use std::collections::BTreeMap;
use std::sync::Mutex;

use tessera_storage::engine::{Batch, EngineError, Operation, Pairs, Ticket, View};

use super::CATALOGUE;
use crate::lock;

/// The first key byte of the studies to assess, of those for the consultations, and of the open ones.
const KINDS: [u8; 3] = *b"AKw";
/// A longer queue is read from the database.
const ENTRIES_MAX: usize = 32_768;

type Entries = BTreeMap<Vec<u8>, Vec<u8>>;

/// The queues that are in memory, by kind.
#[derive(Default)]
pub(super) struct Queues(Mutex<BTreeMap<u8, Entries>>);

enum Change {
    Put {
        kind: u8,
        key: Vec<u8>,
        value: Vec<u8>,
    },
    Delete {
        kind: u8,
        key: Vec<u8>,
    },
    /// A range was deleted, which may include any queue's entries.
    Unknown,
}

impl Change {
    fn of(operation: Operation<'_>) -> Option<Self> {
        match operation {
            Operation::Put { table: CATALOGUE, key, value } => {
                Some(Self::Put { kind: kind_of(key)?, key: key.to_vec(), value: value.to_vec() })
            }
            Operation::Delete { table: CATALOGUE, key } => {
                Some(Self::Delete { kind: kind_of(key)?, key: key.to_vec() })
            }
            Operation::DeleteRange { table: CATALOGUE, .. } => Some(Self::Unknown),
            _ => None,
        }
    }

    fn apply(self, queues: &mut BTreeMap<u8, Entries>) {
        match self {
            Self::Put { kind, key, value } => {
                if let Some(entries) = queues.get_mut(&kind) {
                    entries.insert(key, value);
                }
            }
            Self::Delete { kind, key } => {
                if let Some(entries) = queues.get_mut(&kind) {
                    entries.remove(&key);
                }
            }
            Self::Unknown => queues.clear(),
        }
    }
}

fn kind_of(key: &[u8]) -> Option<u8> {
    key.first().copied().filter(|kind| KINDS.contains(kind))
}

impl Queues {
    /// Submits a batch with `submit`, and applies it to the queues in memory.
    pub fn follow(
        &self,
        batch: Batch,
        submit: impl FnOnce(Batch) -> Result<Ticket, EngineError>,
    ) -> Result<Ticket, EngineError> {
        let changes: Vec<Change> = batch.operations().filter_map(Change::of).collect();
        if changes.is_empty() {
            return submit(batch);
        }
        let mut queues = lock(&self.0);
        let ticket = submit(batch).inspect_err(|_| queues.clear())?;
        for change in changes {
            change.apply(&mut queues);
        }
        queues.retain(|_, entries| entries.len() <= ENTRIES_MAX);
        Ok(ticket)
    }

    /// Scans a range of the catalogue: in memory if it lies within a short queue, and otherwise in `stored`.
    pub fn scan(&self, stored: &dyn View, from: &[u8], to: &[u8], limit: usize) -> Result<Pairs, EngineError> {
        let Some(kind) = kind_of(from).filter(|kind| from <= to && to <= [kind + 1].as_slice()) else {
            return stored.scan(CATALOGUE, from, Some(to), limit);
        };
        if let Some(entries) = lock(&self.0).get(&kind) {
            let range = entries.range(from.to_vec()..to.to_vec());
            return Ok(range.take(limit).map(|(key, value)| (key.clone(), value.clone())).collect());
        }
        let pairs = stored.scan(CATALOGUE, from, Some(to), limit)?;
        // A long queue is measured only when its worker has reached the end.
        if pairs.len() < limit {
            self.load(stored, kind)?;
        }
        Ok(pairs)
    }

    fn load(&self, stored: &dyn View, kind: u8) -> Result<(), EngineError> {
        let mut queues = lock(&self.0);
        let pairs = stored.scan(CATALOGUE, &[kind], Some(&[kind + 1]), ENTRIES_MAX + 1)?;
        if pairs.len() <= ENTRIES_MAX {
            let mut entries = Entries::new();
            entries.extend(pairs);
            queues.insert(kind, entries);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use tessera_storage::engine::Engine;
    use tessera_storage::memory::MemoryEngine;

    use super::*;

    fn key(number: usize) -> Vec<u8> {
        format!("A{number:06}").into_bytes()
    }

    #[test]
    fn a_queue_equals_the_stored_one_and_is_read_from_memory_while_it_is_short() {
        struct Step {
            write: fn(&mut Batch),
            is_in_memory: bool,
        }
        let steps = [
            Step { write: |batch| _ = batch.put(CATALOGUE, key(1), []), is_in_memory: true },
            Step { write: |batch| _ = batch.put(CATALOGUE, b"B", []), is_in_memory: true },
            Step { write: |batch| _ = batch.put(CATALOGUE, key(2), [2]), is_in_memory: true },
            Step { write: |batch| _ = batch.delete(CATALOGUE, key(1)), is_in_memory: true },
            Step {
                write: |batch| (0..=ENTRIES_MAX).for_each(|number| _ = batch.put(CATALOGUE, key(number), [])),
                is_in_memory: false,
            },
            Step { write: |batch| _ = batch.delete_range(CATALOGUE, key(9), b"B"), is_in_memory: true },
            Step { write: |batch| _ = batch.delete_range(CATALOGUE, b"@", key(3)), is_in_memory: true },
        ];
        let stored = MemoryEngine::open(&[CATALOGUE]).unwrap();
        let empty = MemoryEngine::open(&[CATALOGUE]).unwrap();
        let queues = Queues::default();
        for step in steps {
            let mut batch = Batch::new();
            (step.write)(&mut batch);
            queues.follow(batch, |batch| stored.submit(batch)).unwrap();
            for (from, to, limit) in
                [(key(0), b"B".to_vec(), usize::MAX), (key(2), key(7), 3), (key(0), b"C".to_vec(), 9)]
            {
                let expected = stored.scan(CATALOGUE, &from, Some(&to), limit).unwrap();
                assert_eq!(queues.scan(&stored, &from, &to, limit).unwrap(), expected);
            }
            if step.is_in_memory {
                assert_eq!(queues.scan(&empty, b"A", b"B", 1).unwrap().len(), 1, "the database was read");
            } else {
                assert!(lock(&queues.0).is_empty());
            }
        }
    }
}
