//! Secondary indexes over the vault: for each term, an ordered set of numbers.
//!
//! A key is the prefix, a keyed hash of the term, and the entry. The disk therefore shows which entries share a term,
//! but not the term. Writers add entries in the batch of their record, so crashes and backups keep the two in step.

use std::collections::BTreeSet;
use std::marker::PhantomData;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_storage::engine::{Batch, Pairs, prefix_end};

use super::schema::Schema;
use super::vault::{name_hash_of, number_bytes};
use super::{NameHash, Store, Table, VAULT, tables};
use crate::Result;

/// The bytes that a key omits from the end of its term's hash.
const OMITTED_BYTES: usize = 16;
/// Entries of one term that are read at a time.
const PAGE: usize = 64;
/// Many readers need only the first entry.
const FIRST_PAGE: usize = 4;
/// Records that a build indexes in one write.
const BUILD_PAGE: usize = if cfg!(test) { 16 } else { 2048 };

pub(crate) type Entry = u128;

#[derive(Serialize, Deserialize)]
struct Build {
    basis: String,
    /// The key at which it continues; `None` when it is complete.
    from: Option<Vec<u8>>,
}

tables! {
    /// An index's number: how far it covers the records of earlier releases.
    INDEX_BUILDS: Table<u16, Build> {
        number: Prefix::IndexProgress, scope: Node, key: By(|it| number_bytes(*it)), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is one for each index"),
    }
}

pub(crate) struct Index<'a, Term> {
    store: &'a Store,
    table: &'a Schema,
    term: PhantomData<fn(&Term)>,
}

fn entry_of(key: &[u8]) -> Entry {
    key.last_chunk().map_or(0, |bytes| Entry::from_be_bytes(*bytes))
}

impl<'a, Term: Serialize> Index<'a, Term> {
    pub(super) fn of(store: &'a Store, table: &'a Schema) -> Self {
        Self { store, table, term: PhantomData }
    }

    fn key(&self, term: &Term, entry: Entry) -> Vec<u8> {
        let mut key = self.store.vault.key_in(self.table, &[number_bytes(self.table.number), encode(term)].concat());
        key.truncate(key.len() - OMITTED_BYTES);
        key.extend(entry.to_be_bytes());
        key
    }

    pub fn add(&self, batch: &mut Batch, term: &Term, entry: Entry) {
        batch.put(VAULT, self.key(term, entry), []);
    }

    pub fn remove(&self, batch: &mut Batch, term: &Term, entry: Entry) {
        batch.delete(VAULT, self.key(term, entry));
    }

    pub fn contains(&self, term: &Term, entry: Entry) -> Result<bool> {
        Ok(self.store.engine.get(VAULT, &self.key(term, entry))?.is_some())
    }

    /// Adds a text, encrypted, unless the term has it. Its entry is a keyed hash.
    pub fn add_text(&self, batch: &mut Batch, term: &Term, text: &str) -> Result<()> {
        let entry = self.text_entry(term, text);
        if !self.contains(term, entry)? {
            self.store.vault.seal(batch, self.key(term, entry), &text);
        }
        Ok(())
    }

    pub fn remove_text(&self, batch: &mut Batch, term: &Term, text: &str) {
        self.remove(batch, term, self.text_entry(term, text));
    }

    fn text_entry(&self, term: &Term, text: &str) -> Entry {
        entry_of(&self.store.vault.key_in(self.table, &encode(&(term, text))))
    }

    fn page(&self, term: &Term, from: Entry, limit: usize) -> Result<Pairs> {
        let from = self.key(term, from);
        let to = prefix_end(&from[..from.len() - size_of::<Entry>()]);
        Ok(self.store.engine.scan(VAULT, &from, to.as_deref(), limit)?)
    }

    /// At most `limit` of a term's texts, from the entry `from` on.
    pub fn texts(&self, term: &Term, from: Entry, limit: usize) -> Result<Vec<(Entry, String)>> {
        let page = self.page(term, from, limit)?;
        page.iter().map(|(key, sealed)| Ok((entry_of(key), self.store.vault.open(key, sealed)?))).collect()
    }

    fn union(&self, terms: &[Term], from: Entry, limit: usize) -> Result<Vec<Entry>> {
        let mut entries = BTreeSet::new();
        for term in terms {
            entries.extend(self.page(term, from, limit)?.iter().map(|(key, _)| entry_of(key)));
        }
        Ok(entries.into_iter().take(limit).collect())
    }

    /// The entries that any of the terms has, ascending from `from`.
    pub fn entries(self, terms: Vec<Term>, from: Entry) -> impl Iterator<Item = Result<Entry>> {
        let mut from = Some(from);
        let mut limit = FIRST_PAGE;
        let pages = std::iter::from_fn(move || match self.union(&terms, from.take()?, limit) {
            Ok(page) => {
                from = page.get(limit - 1).and_then(|last| last.checked_add(1));
                limit = PAGE;
                Some(Vec::from_iter(page.into_iter().map(Ok)))
            }
            Err(error) => Some(vec![Err(error)]),
        });
        pages.flatten()
    }

    /// Indexes the next records under `source` with `add`, and returns whether more remain. An index that was built on
    /// another `basis` is emptied first.
    pub fn build_page<K: ?Sized, T: Serialize + DeserializeOwned>(
        &self,
        source: &Table<K, T>,
        basis: &str,
        mut add: impl FnMut(&mut Batch, NameHash, T) -> Result<()>,
    ) -> Result<bool> {
        let (store, mut batch) = (self.store, Batch::new());
        let from = match INDEX_BUILDS.get(store, &self.table.number)? {
            Some(build) if build.basis == basis => build.from,
            outdated => {
                let start = store.vault.start_of(self.table);
                if let Some(end) = outdated.and(prefix_end(&start)) {
                    batch.delete_range(VAULT, start, end);
                }
                Some(store.vault.start_of(&source.schema))
            }
        };
        let Some(from) = from else { return Ok(false) };
        let page = store.records(&source.schema, &[], Some(from)).take(BUILD_PAGE).collect::<Result<Vec<_>>>()?;
        for (key, content) in &page {
            add(&mut batch, name_hash_of(key), source.decode(content)?)?;
        }
        let from = page.get(BUILD_PAGE - 1).map(|(last, _)| [last.as_slice(), b"\0"].concat());
        INDEX_BUILDS.put(store, &mut batch, &self.table.number, &Build { basis: basis.to_owned(), from });
        match store.submit(batch) {
            Err(error) if error.is_disk_full() && page.is_empty() => Ok(false),
            submitted => submitted.map(|_| page.len() == BUILD_PAGE),
        }
    }
}
