//! The ordered indexes that tables declare. The store updates them in the batch of their record.
//!
//! An entry only leads to a record, which is then compared with it. So an entry that two writes of one record in one
//! batch leave behind is harmless. Positions are not encrypted: use times and sequence numbers.

use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_storage::engine::Batch;

use super::schema::{self, AnyTable};
use super::vault::name_hash_of;
use super::{Cursor, Page, Paging, Store, SweepMark, Table, tables};
use crate::Result;

/// Entries that a build adds in one write.
const BUILD_PAGE: usize = if cfg!(test) { 16 } else { 2048 };

/// The start of a table's keys, and the name of one of its indexes.
type IndexId = (Vec<u8>, &'static str);

tables! {
    /// Table, index and term: the records that have the term, in order.
    ORDERED_ENTRIES: Table<(IndexId, Vec<u8>), ()> {
        number: 256, scope: Node, key: By(encoded), format: Entries, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal, deletion: When("its record is"),
    }
    /// Table and index: that it covers the records from before it was declared.
    BUILT_INDEXES: Table<IndexId, ()> {
        number: 257, scope: Node, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is one for each index"),
    }
}

/// Lists a table's records by term, in the order of their positions.
pub(crate) struct Ordered<V> {
    /// Part of the disk format. Change it whenever one of the functions changes, and the index is built again.
    pub name: &'static str,
    /// The lists that a record is in, such as its site's.
    pub terms: fn(&V) -> Vec<Vec<u8>>,
    /// Ascending. For the newest first, use `!time`.
    pub position: fn(&V) -> u64,
}

#[derive(PartialEq)]
pub(crate) struct Place {
    index: &'static str,
    term: Vec<u8>,
    position: u64,
}

impl Place {
    pub(super) fn add(places: &mut Vec<Self>, index: &'static str, terms: Vec<Vec<u8>>, position: u64) {
        places.extend(terms.into_iter().map(|term| Self { index, term, position }));
    }
}

type Cursors<'a> = Box<dyn Iterator<Item = Result<Cursor>> + Send + 'a>;

impl Store {
    /// Indexes the records from before their index was declared. Call it before anything else writes. On a full disk,
    /// lists read the whole table until the next start.
    pub(crate) fn build_indexes(&self) -> Result<()> {
        let built = schema::all().iter().try_for_each(|table| self.build_indexes_of(*table));
        built.or_else(|error| if error.is_disk_full() { Ok(()) } else { Err(error) })
    }

    /// Builds a table's missing indexes in one pass, which goes on where an interrupted start left it.
    pub(super) fn build_indexes_of(&self, table: &dyn AnyTable) -> Result<()> {
        let start = self.vault.start_of(table.schema());
        let mut missing = Vec::new();
        for name in table.index_names() {
            if !BUILT_INDEXES.contains(self, &(start.clone(), name))? {
                missing.push(name);
            }
        }
        if missing.is_empty() {
            return Ok(());
        }
        let mark = SweepMark::new(self, table.schema().name, &missing);
        let from = mark.get::<Vec<u8>>(self)?;
        let entries = ORDERED_ENTRIES.index(self);
        let mut batch = Batch::new();
        for found in self.records(table.schema(), &[], from) {
            let (key, content) = found?;
            let places = table.places(&content).unwrap_or_default();
            for place in places.into_iter().filter(|place| missing.contains(&place.index)) {
                let cursor = Cursor::new(place.position, name_hash_of(&key));
                entries.add(&mut batch, &((start.clone(), place.index), place.term), cursor.0);
            }
            if batch.len() >= BUILD_PAGE {
                mark.put(self, &mut batch, &key);
                self.submit(std::mem::take(&mut batch))?;
            }
        }
        for name in missing {
            BUILT_INDEXES.put(self, &mut batch, &(start.clone(), name), &());
        }
        mark.delete(self, &mut batch);
        self.submit(batch).map(drop)
    }

    pub(super) fn reindex(&self, batch: &mut Batch, table: &dyn AnyTable, key: &[u8], content: Option<&[u8]>) {
        if table.index_names().is_empty() {
            return;
        }
        let places = |content: &[u8]| table.places(content).unwrap_or_default();
        let old = self.read(key).ok().flatten().map(|it| places(&it)).unwrap_or_default();
        let (new, entries) = (content.map(places).unwrap_or_default(), ORDERED_ENTRIES.index(self));
        let term = |it: &Place| ((key[..key.len() - blake3::OUT_LEN].to_vec(), it.index), it.term.clone());
        let entry = |it: &Place| Cursor::new(it.position, name_hash_of(key)).0;
        old.iter().filter(|it| !new.contains(it)).for_each(|it| entries.remove(batch, &term(it), entry(it)));
        new.iter().for_each(|it| entries.add(batch, &term(it), entry(it)));
    }

    fn cursors(&self, table: &dyn AnyTable, index: &'static str, terms: &[Vec<u8>], from: u128) -> Result<Cursors<'_>> {
        let id = (self.vault.start_of(table.schema()), index);
        if BUILT_INDEXES.contains(self, &id)? {
            let terms = terms.iter().map(|term| (id.clone(), term.clone())).collect();
            return Ok(Box::new(ORDERED_ENTRIES.index(self).entries(terms, from).map(|found| found.map(Cursor))));
        }
        let mut all = std::collections::BTreeSet::new();
        for found in self.records(table.schema(), &[], None) {
            let (key, content) = found?;
            let places = table.places(&content)?.into_iter().filter(|it| it.index == index && terms.contains(&it.term));
            all.extend(places.map(|it| Cursor::new(it.position, name_hash_of(&key))));
        }
        Ok(Box::new(all.split_off(&Cursor(from)).into_iter().map(Ok)))
    }
}

impl<K: ?Sized, V: Serialize + DeserializeOwned> Table<K, V> {
    /// The records that have any of the terms, in the index's order.
    pub(crate) fn ordered<'a>(
        &'a self,
        store: &'a Store,
        index: &'a Ordered<V>,
        terms: Vec<Vec<u8>>,
        after: Option<Cursor>,
    ) -> Result<impl Iterator<Item = Result<(Cursor, V)>> + 'a> {
        assert!(self.index_names().contains(&index.name), "the table declares the index");
        let cursors = store.cursors(self, index.name, &terms, after.map_or(0, |it| it.0.saturating_add(1)))?;
        let record = move |cursor: Cursor| {
            let is_listed = |it: &V| {
                (index.position)(it) == cursor.position() && (index.terms)(it).iter().any(|term| terms.contains(term))
            };
            Ok(self.by_name_hash(store, cursor.tiebreak())?.into_iter().find(is_listed).map(|it| (cursor, it)))
        };
        Ok(cursors.filter_map(move |found| found.and_then(&record).transpose()))
    }

    /// A page of what `pick` makes of [`Self::ordered`]. Records that it skips do not count towards the limit.
    pub(crate) fn page<T>(
        &self,
        store: &Store,
        (index, terms): (&Ordered<V>, Vec<Vec<u8>>),
        paging: Paging,
        mut pick: impl FnMut(V) -> Result<Option<T>>,
    ) -> Result<Page<T>> {
        let mut picked = |(cursor, value): (Cursor, V)| Ok(pick(value)?.map(|it| (cursor, it)));
        let records = self.ordered(store, index, terms, paging.after)?;
        paging.take(records.filter_map(|found| found.and_then(&mut picked).transpose()))
    }
}
