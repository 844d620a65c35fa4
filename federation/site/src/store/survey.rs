//! Reads every stored record with its table's type, for the upgrade drill.

use std::collections::BTreeMap;

use super::{Store, VAULT, schema, vault};
use crate::Result;

const PAGE: usize = 256;

#[derive(Clone, Copy, Debug, Default)]
#[non_exhaustive]
pub struct TableCount {
    pub records: u64,
    pub unreadable: u64,
}

impl Store {
    /// The counts of each table that has records, by name. One that this release lacks is named by its number. Blocks.
    pub fn read_every_table(&self) -> Result<BTreeMap<String, TableCount>> {
        let (mut counts, mut from) = (BTreeMap::<String, TableCount>::new(), Vec::new());
        while let page = self.engine.scan(VAULT, &from, None, PAGE)?
            && let Some((last, _)) = page.last()
        {
            from = [last.as_slice(), b"\0"].concat();
            // Index entries and the node's markers have no value.
            for (key, sealed) in page.iter().filter(|it| !it.1.is_empty()) {
                let (number, content) = (vault::number_of(key), self.vault.open_record(key, sealed));
                // Tables may share a number, and the names of another federation's records do not tell them apart.
                let reader =
                    schema::numbered(number).find(|it| content.as_ref().is_ok_and(|content| it.can_read(content)));
                let name =
                    self.table_of(key).or(reader).map_or_else(|| number.to_string(), |it| it.schema().name.into());
                let count = counts.entry(name).or_default();
                count.records += 1;
                count.unreadable += u64::from(reader.is_none());
            }
        }
        Ok(counts)
    }
}
