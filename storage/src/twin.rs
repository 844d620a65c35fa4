//! Tables that are replaced as a whole: the successor of each is filled beside it, and all take their places in one write.
//!
//! Whoever writes and reads says the names of the tables, as ever; which of the two that is on the disk is known here
//! alone. So a state of millions of rows gives way to another at one moment, and a crash leaves one of them whole.
//!
//! Not here: who fills the successors, and whether what is in them is right.

use std::sync::{Arc, PoisonError, RwLock, RwLockReadGuard};

use crate::engine::{Batch, DurableCallback, Engine, EngineError, Pairs, Table, Ticket, View};

/// A table and its successor.
pub type Pair = [Table; 2];

/// An engine with such tables. Each pair is named in the list that the engine below was opened with.
pub struct TwinEngine {
    engine: Arc<dyn Engine>,
    pairs: &'static [Pair],
    /// The key that is there while each table lies under its successor's name.
    mark: (Table, &'static [u8]),
    /// Held for reading by whoever uses a name, and for writing while the tables are exchanged: the old rows go with that.
    is_swapped: RwLock<bool>,
}

fn name(pairs: &[Pair], is_swapped: bool, table: Table) -> Table {
    if !is_swapped {
        return table;
    }
    let other = pairs.iter().find_map(|[one, other]| match table {
        _ if table == *one => Some(*other),
        _ if table == *other => Some(*one),
        _ => None,
    });
    other.unwrap_or(table)
}

impl TwinEngine {
    pub fn open(
        engine: Arc<dyn Engine>,
        pairs: &'static [Pair],
        mark: (Table, &'static [u8]),
    ) -> Result<Self, EngineError> {
        let is_swapped = RwLock::new(engine.get(mark.0, mark.1)?.is_some());
        Ok(Self { engine, pairs, mark, is_swapped })
    }

    /// Applies `batch`, and with it each successor takes its table's place. The names in the batch are those from before.
    pub fn exchange(&self, batch: Batch) -> Result<Ticket, EngineError> {
        let mut is_swapped = self.is_swapped.write().unwrap_or_else(PoisonError::into_inner);
        let mut batch = renamed(self.pairs, *is_swapped, batch);
        match *is_swapped {
            true => batch.delete(self.mark.0, self.mark.1),
            false => batch.put(self.mark.0, self.mark.1, Vec::new()),
        };
        let ticket = self.engine.submit(batch)?;
        *is_swapped = !*is_swapped;
        Ok(ticket)
    }

    fn is_swapped(&self) -> RwLockReadGuard<'_, bool> {
        self.is_swapped.read().unwrap_or_else(PoisonError::into_inner)
    }
}

fn renamed(pairs: &[Pair], is_swapped: bool, batch: Batch) -> Batch {
    if is_swapped { batch.renamed(|table| name(pairs, true, table)) } else { batch }
}

impl Engine for TwinEngine {
    fn submit(&self, batch: Batch) -> Result<Ticket, EngineError> {
        let is_swapped = self.is_swapped();
        self.engine.submit(renamed(self.pairs, *is_swapped, batch))
    }

    fn on_durable(&self, ticket: Ticket, done: DurableCallback) {
        self.engine.on_durable(ticket, done);
    }

    fn durable(&self) -> Ticket {
        self.engine.durable()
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

    fn changes(&self) -> Option<&dyn crate::changes::Changes> {
        self.engine.changes()
    }

    fn tidy(&self, tables: &[Table]) -> Result<(), EngineError> {
        let is_swapped = *self.is_swapped();
        let names: Vec<Table> = tables.iter().map(|table| name(self.pairs, is_swapped, table)).collect();
        self.engine.tidy(&names)
    }

    fn snapshot(&self) -> Box<dyn View> {
        let is_swapped = self.is_swapped();
        Box::new(Moment { view: self.engine.snapshot(), pairs: self.pairs, is_swapped: *is_swapped })
    }
}

impl View for TwinEngine {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        let is_swapped = self.is_swapped();
        self.engine.get(name(self.pairs, *is_swapped, table), key)
    }

    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        let is_swapped = self.is_swapped();
        self.engine.scan(name(self.pairs, *is_swapped, table), from, to, limit)
    }

    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        let is_swapped = self.is_swapped();
        self.engine.scan_back(name(self.pairs, *is_swapped, table), from, to, limit)
    }
}

struct Moment {
    view: Box<dyn View>,
    pairs: &'static [Pair],
    is_swapped: bool,
}

impl View for Moment {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.view.get(name(self.pairs, self.is_swapped, table), key)
    }

    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.view.scan(name(self.pairs, self.is_swapped, table), from, to, limit)
    }

    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.view.scan_back(name(self.pairs, self.is_swapped, table), from, to, limit)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::memory::MemoryEngine;

    const PAIRS: &[Pair] = &[["state", "next state"], ["digest", "next digest"]];
    const TABLES: [Table; 5] = ["state", "next state", "digest", "next digest", "other"];

    fn open(disk: &MemoryEngine) -> TwinEngine {
        TwinEngine::open(Arc::new(disk.clone()), PAIRS, ("other", b"swapped")).expect("tables")
    }

    fn fill(engine: &TwinEngine, table: Table, value: &str) {
        let mut batch = Batch::new();
        batch.put(table, *b"key", value);
        engine.submit(batch).expect("a working disk");
    }

    fn seen(view: &dyn View) -> String {
        let read = |table| view.get(table, b"key").expect("readable").unwrap_or_default();
        let tables = ["state", "digest", "next state"].map(read);
        tables.map(|value| String::from_utf8_lossy(&value).into_owned()).join(" ")
    }

    #[test]
    fn successors_take_their_places_together_and_a_crash_leaves_one_side_whole() {
        for (keep, expected) in [(4, "old old new"), (5, "new new old"), (6, "new newer old")] {
            let disk = MemoryEngine::open(&TABLES).expect("tables");
            let engine = open(&disk);
            for (table, value) in [("state", "old"), ("digest", "old"), ("next state", "new"), ("next digest", "new")] {
                fill(&engine, table, value);
            }
            let before = engine.snapshot();
            engine.exchange(Batch::new()).expect("a working disk");
            assert_eq!(seen(&engine), "new new old");
            assert_eq!(seen(&*before), "old old new", "a moment stays what it was");
            fill(&engine, "digest", "newer");
            assert_eq!(seen(&open(&disk.crash(keep))), expected, "after a crash with {keep} writes kept");
        }
    }

    #[test]
    fn what_comes_with_the_exchange_is_named_as_before_it() {
        let engine = open(&MemoryEngine::open(&TABLES).expect("tables"));
        for round in ["first", "second", "third"] {
            fill(&engine, "next state", round);
            let mut batch = Batch::new();
            batch.delete("state", *b"key");
            engine.exchange(batch).expect("a working disk");
            assert_eq!(seen(&engine), format!("{round}  "), "and the old one is gone");
        }
    }
}
