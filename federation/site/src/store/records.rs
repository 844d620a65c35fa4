//! Applies a table's declaration to its stored bytes: journalling, indexes and deletion with the owner.

use std::any::Any;

use tessera_storage::engine::{Batch, prefix_end};
use zeroize::Zeroizing;

use super::schema::{self, AnyTable, OnRestore, Schema};
use super::{Store, VAULT};
use crate::Result;

/// A scan starts with a small page, because many need only the first record.
const PAGE_MIN: usize = 4;
const PAGE_MAX: usize = 1024;

type Plain = Zeroizing<Vec<u8>>;

impl Store {
    /// Deletes the records of every table that names the owner's type in its declaration.
    pub(crate) fn delete_owned(&self, batch: &mut Batch, owner: &dyn Any) -> Result<()> {
        schema::all().iter().try_for_each(|table| table.delete_owned(self, batch, owner))
    }

    pub(super) fn read(&self, key: &[u8]) -> Result<Option<Plain>> {
        Ok(self.engine.get(VAULT, key)?.map(|sealed| self.vault.open_record(key, &sealed)).transpose()?)
    }

    /// Puts or deletes a record.
    pub(super) fn change(&self, batch: &mut Batch, table: &dyn AnyTable, name: &[u8], content: Option<&[u8]>) {
        let key = self.vault.key_in(table.schema(), name);
        let is_journalled = match (table.schema().restore, content) {
            (OnRestore::Restriction, Some(_)) => true,
            (OnRestore::Restriction | OnRestore::Removal, None) => self.engine.get(VAULT, &key) != Ok(None),
            _ => false,
        };
        if is_journalled {
            self.journal_record(batch, &key, name, content.map(<[u8]>::to_vec));
        }
        if table.schema().restore == OnRestore::Awaited && content.is_some() {
            self.mark_awaited(batch);
        }
        self.reindex(batch, table, &key, content);
        self.set_raw(batch, &key, content);
    }

    pub(super) fn set_raw(&self, batch: &mut Batch, key: &[u8], content: Option<&[u8]>) {
        match content {
            Some(content) => batch.put(VAULT, key, self.vault.seal_bytes(key, content)),
            None => batch.delete(VAULT, key),
        };
    }

    /// The table of the record with this key in the engine.
    pub(crate) fn table_of(&self, key: &[u8]) -> Option<&'static dyn AnyTable> {
        let tables = || schema::numbered(super::vault::number_of(key));
        let has_key =
            |it: &&dyn AnyTable| it.fixed_name().is_some_and(|name| self.vault.key_in(it.schema(), name) == key);
        tables().find(has_key).or_else(|| tables().find(|it| it.fixed_name().is_none()))
    }

    /// The keys and contents of a table's records whose hashed names start with `hash`, from the key `from` on.
    pub(super) fn records<'a>(
        &'a self,
        schema: &Schema,
        hash: &[u8],
        from: Option<Vec<u8>>,
    ) -> Box<dyn Iterator<Item = Result<(Vec<u8>, Plain)>> + Send + 'a> {
        let others = schema::numbered(schema.number).filter_map(AnyTable::fixed_name);
        let others = Vec::from_iter(others.map(|name| self.vault.key_in(schema, name)));
        let start = [&self.vault.start_of(schema), hash].concat();
        let (end, mut from, mut limit) = (prefix_end(&start), from.or(Some(start)), PAGE_MIN);
        let pages = std::iter::from_fn(move || match self.engine.scan(VAULT, &from.take()?, end.as_deref(), limit) {
            Ok(page) => {
                from = page.get(limit - 1).map(|(last, _)| [last.as_slice(), b"\0"].concat());
                limit = (limit * 4).min(PAGE_MAX);
                Some(Vec::from_iter(page.into_iter().filter(|(key, _)| !others.contains(key)).map(Ok)))
            }
            Err(error) => Some(vec![Err(error)]),
        });
        Box::new(pages.flatten().map(|found| {
            let (key, sealed) = found?;
            let content = self.vault.open_record(&key, &sealed)?;
            Ok((key, content))
        }))
    }
}
