//! The replicated machine's state as one transaction sees it: reads fall through to the engine, changes gather.
//!
//! Each row that a batch touches is read from the engine once. A rejected command's changes are taken back
//! whole; the batch's are handed out in key order, with the old value of each
//! key, so that the state digest can be kept incrementally. Keys are ordered and nothing iterates over hashes, so
//! every replica makes the same changes in the same order.

use std::any::Any;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use tessera_storage::engine::{EngineError, KeyBytes, Pairs, Table, View, key_head, prefix_end};

use crate::lock;

/// The engine's table of the machine's state; what the digest covers is exactly this table.
pub const STATE: Table = "state";

/// One changed key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    pub key: Vec<u8>,
    pub old: Option<Vec<u8>>,
    pub new: Option<Vec<u8>>,
}

/// Reads and changes of a batch in the making.
pub struct Transaction<'a> {
    base: &'a dyn View,
    rows: RefCell<BTreeMap<Key, Row>>,
    decoded: Arc<Meanings>,
    /// What the command at hand has replaced of [`Row::written`], in its order.
    replaced: Vec<(Key, Option<Value>)>,
}

/// In the order of its bytes. Most are told apart by their heads.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Key {
    head: u128,
    bytes: KeyBytes,
}

impl Key {
    fn new(bytes: &[u8]) -> Self {
        Self { head: key_head(bytes), bytes: KeyBytes::from_slice(bytes) }
    }
}

/// `None`: there is no such key.
type Value = Option<Vec<u8>>;

#[derive(Default)]
struct Row {
    /// What the engine has, once it was asked.
    stored: Option<Value>,
    /// What the batch makes of it, if anything.
    written: Option<Value>,
}

/// What the engine's values mean that are asked for again and again, by their keys. One transaction may leave them to the next, for
/// as long as the engine has the same under those keys.
#[derive(Default)]
pub struct Meanings(Mutex<BTreeMap<Key, Arc<dyn Any + Send + Sync>>>);

/// When there are more, all go.
const MEANINGS_MAX: usize = 4096;

impl Meanings {
    fn of<T: Any + Send + Sync>(&self, key: &Key) -> Option<Arc<T>> {
        lock(&self.0).get(key)?.clone().downcast().ok()
    }

    fn keep<T: Any + Send + Sync>(&self, key: Key, meaning: &Arc<T>) {
        let mut known = lock(&self.0);
        if known.len() == MEANINGS_MAX {
            known.clear();
        }
        known.insert(key, meaning.clone());
    }
}

impl<'a> Transaction<'a> {
    pub fn new(base: &'a dyn View) -> Self {
        Self::remembering(base, Arc::default())
    }

    /// With what earlier transactions found values to mean.
    pub fn remembering(base: &'a dyn View, decoded: Arc<Meanings>) -> Self {
        Self { base, rows: RefCell::default(), decoded, replaced: Vec::new() }
    }

    pub fn get(&self, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.look(key, <[u8]>::to_vec)
    }

    /// What `read` makes of a key's value, which is not copied for that. It must not use this transaction.
    pub(crate) fn look<T>(&self, key: &[u8], read: impl FnOnce(&[u8]) -> T) -> Result<Option<T>, EngineError> {
        let mut rows = self.rows.borrow_mut();
        let value = match rows.entry(Key::new(key)).or_default() {
            Row { written: Some(value), .. } | Row { stored: Some(value), .. } => value,
            Row { stored, .. } => stored.insert(self.base.get(STATE, key)?),
        };
        Ok(value.as_deref().map(read))
    }

    /// What the value of a key means; it is read and decoded anew only where this transaction has changed it. For the records of
    /// nodes alone: a replica gives up its [`Meanings`] when those change.
    pub(crate) fn decoded<T: Any + Send + Sync>(
        &self,
        key: &[u8],
        decode: impl FnOnce(&[u8]) -> T,
    ) -> Result<Option<Arc<T>>, EngineError> {
        let (place, read) = (Key::new(key), || self.look(key, |bytes| Arc::new(decode(bytes))));
        if self.rows.borrow().get(&place).is_some_and(|row| row.written.is_some()) {
            return read();
        }
        match self.decoded.of(&place) {
            Some(known) => Ok(Some(known)),
            None => Ok(read()?.inspect(|meaning| self.decoded.keep(place, meaning))),
        }
    }

    pub fn contains(&self, key: &[u8]) -> Result<bool, EngineError> {
        Ok(self.look(key, |_| ())?.is_some())
    }

    /// At most `limit` pairs under `prefix`, ascending, changes included.
    pub fn scan_prefix(&self, prefix: &[u8], limit: usize) -> Result<Pairs, EngineError> {
        let (end, rows) = (prefix_end(prefix), self.rows.borrow());
        let inside = rows.range(Key::new(prefix)..).take_while(|(key, _)| key.bytes.starts_with(prefix));
        let changed: Vec<_> = inside.filter_map(|(key, row)| Some((&key.bytes[..], row.written.as_ref()?))).collect();
        // Each changed key can hide at most one key of the engine.
        let below = self.base.scan(STATE, prefix, end.as_deref(), limit.saturating_add(changed.len()))?;
        let mut merged: BTreeMap<Vec<u8>, Vec<u8>> = below.into_iter().collect();
        for (key, value) in changed {
            match value {
                Some(value) => merged.insert(key.to_vec(), value.clone()),
                None => merged.remove(key),
            };
        }
        Ok(merged.into_iter().take(limit).collect())
    }

    pub fn put(&mut self, key: impl AsRef<[u8]>, value: impl Into<Vec<u8>>) {
        self.write(key.as_ref(), Some(value.into()));
    }

    pub fn delete(&mut self, key: impl AsRef<[u8]>) {
        self.write(key.as_ref(), None);
    }

    fn write(&mut self, key: &[u8], value: Value) {
        let before = self.rows.get_mut().entry(Key::new(key)).or_default().written.replace(value);
        self.replaced.push((Key::new(key), before));
    }

    /// The command took effect: its changes are the batch's.
    pub fn keep_command(&mut self) {
        self.replaced.clear();
    }

    /// The command was rejected: its changes never were.
    pub fn drop_command(&mut self) {
        for (key, before) in self.replaced.drain(..).rev() {
            self.rows.get_mut().entry(key).or_default().written = before;
        }
    }

    /// All changes of the batch in key order; keys that ended as they began are left out.
    pub fn finish(self) -> Result<Vec<Change>, EngineError> {
        let rows = self.rows.into_inner();
        let mut changes = Vec::with_capacity(rows.len());
        for (Key { bytes: key, .. }, Row { stored, written }) in rows {
            let Some(new) = written else { continue };
            let old = stored.map_or_else(|| self.base.get(STATE, &key), Ok)?;
            if old != new {
                changes.push(Change { key: key.to_vec(), old, new });
            }
        }
        Ok(changes)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use tessera_storage::engine::{Batch, Engine};
    use tessera_storage::memory::MemoryEngine;

    fn engine(pairs: &[(&str, &str)]) -> MemoryEngine {
        let engine = MemoryEngine::open(&[STATE]).expect("table list").auto_flush(true);
        let mut batch = Batch::new();
        pairs.iter().for_each(|(k, v)| {
            batch.put(STATE, *k, *v);
        });
        engine.submit(batch).expect("submit");
        engine
    }

    #[test]
    fn what_a_value_means_changes_with_it() {
        let engine = engine(&[("a", "one")]);
        let mut state = Transaction::new(&engine);
        let text = |state: &Transaction<'_>| {
            let text =
                state.decoded(b"a", |bytes| String::from_utf8_lossy(bytes).into_owned()).expect("a working disk");
            text.as_deref().cloned()
        };
        assert_eq!(text(&state).as_deref(), Some("one"));
        state.put("a", "two");
        assert_eq!(text(&state).as_deref(), Some("two"));
        state.drop_command();
        assert_eq!(text(&state).as_deref(), Some("one"));
        let length = state.decoded(b"a", <[u8]>::len).expect("a working disk");
        assert_eq!(length.as_deref(), Some(&3), "the same, read as something else");
        state.delete("a");
        assert_eq!(text(&state), None);
    }

    #[test]
    fn a_rejected_command_leaves_nothing_and_a_kept_one_is_seen_by_the_next() {
        let engine = engine(&[("a1", "old"), ("a2", "old"), ("b1", "old")]);
        let mut state = Transaction::new(&engine);
        state.put("a1", "kept");
        state.delete("a2");
        state.put("a3", "kept");
        state.keep_command();
        state.put("a1", "dropped");
        state.put("a1", "dropped too");
        state.put("a4", "dropped");
        state.delete("a3");
        state.drop_command();
        let keys: Vec<String> = state
            .scan_prefix(b"a", 10)
            .expect("scan")
            .into_iter()
            .map(|(k, v)| format!("{}={}", String::from_utf8_lossy(&k), String::from_utf8_lossy(&v)))
            .collect();
        assert_eq!(keys, ["a1=kept", "a3=kept"]);
        assert_eq!(state.scan_prefix(b"a", 1).expect("scan").len(), 1);
        state.put("b1", "old");
        let changes = state.finish().expect("finish");
        let names: Vec<_> = changes.iter().map(|c| String::from_utf8_lossy(&c.key).into_owned()).collect();
        assert_eq!(names, ["a1", "a2", "a3"], "b1 ended as it began");
        assert_eq!(changes[1].old.as_deref(), Some(&b"old"[..]));
        assert_eq!(changes[1].new, None);
    }
}
