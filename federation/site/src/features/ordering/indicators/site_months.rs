//! A regulator's figures, with one record for each month and reporting site. A province's would not fit one record.
//! Only the records that have changed since the last save are in memory.

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::SiteId;
use tessera_storage::engine::Batch;

use crate::Result;
use crate::store::{Store, Table};

/// A site that reaches either is no longer counted, so that none can exhaust a regulator's memory or crowd out another.
const GROUPS_OF_MONTH_MAX: usize = 10_000;
const GROUPS_OF_SITE_MAX: usize = 250_000;

/// YYYYMM, and the site that wrote the entries.
pub(crate) type SiteMonth = (u32, SiteId);

pub(crate) trait Grouped: Clone + Default + Serialize + DeserializeOwned + 'static {
    fn groups(&self) -> usize;
}

type Edit<T> = Box<dyn FnOnce(&mut T)>;

/// Changes that are applied all together or not at all.
#[derive(Default)]
pub(crate) struct Edits<T>(Vec<(SiteMonth, Edit<T>)>);

impl<T> Edits<T> {
    pub fn push(&mut self, key: SiteMonth, edit: impl FnOnce(&mut T) + 'static) {
        self.0.push((key, Box::new(edit)));
    }
}

/// Edits whose records are in memory, so that applying them cannot fail.
#[must_use]
pub(crate) struct Prepared<'a, T: 'static> {
    months: &'a mut SiteMonths<T>,
    edits: Edits<T>,
}

impl<T: Grouped> Prepared<'_, T> {
    /// Skips the sites that are full.
    pub fn count(self) {
        for (key, edit) in self.edits.0 {
            if !self.months.full.contains(&key.1) {
                self.months.edit(&key, edit);
            }
        }
    }

    /// Applies them whatever the limits, and reports each result.
    pub fn force(self, mut on_change: impl FnMut(&SiteMonth, &T)) {
        for (key, edit) in self.edits.0 {
            self.months.edit(&key, |part| {
                edit(part);
                on_change(&key, part);
            });
        }
    }
}

pub(crate) struct SiteMonths<T: 'static> {
    table: &'static Table<SiteMonth, (SiteMonth, T)>,
    /// One without groups is to be deleted.
    unsaved: BTreeMap<SiteMonth, T>,
    groups: BTreeMap<SiteId, usize>,
    /// The sites that are no longer counted.
    pub full: BTreeSet<SiteId>,
}

impl<T: Grouped> SiteMonths<T> {
    pub fn open(table: &'static Table<SiteMonth, (SiteMonth, T)>, store: &Store) -> Result<Self> {
        let (unsaved, groups, full) = Default::default();
        let mut all = Self { table, unsaved, groups, full };
        for stored in table.scan(store) {
            let ((_, site), part) = stored?;
            all.resize(&site, 0, part.groups());
        }
        Ok(all)
    }

    /// Reads every record, in no meaningful order.
    pub fn parts<'a>(&'a self, store: &'a Store) -> impl Iterator<Item = Result<(SiteMonth, T)>> + 'a {
        let saved = self.table.scan(store).filter(|it| !it.as_ref().is_ok_and(|it| self.unsaved.contains_key(&it.0)));
        let unsaved = self.unsaved.iter().filter(|(_, part)| part.groups() > 0);
        saved.chain(unsaved.map(|(key, part)| Ok((key.clone(), part.clone()))))
    }

    pub fn prepare(&mut self, store: &Store, edits: Edits<T>) -> Result<Prepared<'_, T>> {
        for (key, _) in &edits.0 {
            if !self.unsaved.contains_key(key) {
                self.unsaved.insert(key.clone(), self.table.get(store, key)?.map(|it| it.1).unwrap_or_default());
            }
        }
        Ok(Prepared { months: self, edits })
    }

    fn edit(&mut self, key: &SiteMonth, edit: impl FnOnce(&mut T)) {
        let part = self.unsaved.entry(key.clone()).or_default();
        let before = part.groups();
        edit(part);
        let after = part.groups();
        self.resize(&key.1, before, after);
    }

    /// Takes note of a record's new number of groups.
    fn resize(&mut self, site: &SiteId, before: usize, after: usize) {
        let of_site = self.groups.entry(site.clone()).or_default();
        *of_site = of_site.saturating_sub(before) + after;
        if after >= GROUPS_OF_MONTH_MAX || *of_site >= GROUPS_OF_SITE_MAX {
            self.full.insert(site.clone());
        }
    }

    /// Adds the changed records to `batch`, which says how far the ledger was counted, and drops them from memory once
    /// `submit` has written it.
    pub fn save(&mut self, store: &Store, mut batch: Batch, submit: impl FnOnce(Batch) -> Result<()>) -> Result<()> {
        for (key, part) in &self.unsaved {
            self.table.set(store, &mut batch, key, (part.groups() > 0).then(|| (key.clone(), part.clone())).as_ref());
        }
        submit(batch).map(|()| self.unsaved.clear())
    }
}

/// For the released accessors that cannot return an error.
pub(crate) fn or_logged<T: Default>(figures: Result<T>) -> T {
    figures.inspect_err(|error| tracing::error!(%error, "failed to read a regulator's figures")).unwrap_or_default()
}
