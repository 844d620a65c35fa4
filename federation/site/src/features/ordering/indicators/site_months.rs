//! A regulator's figures, with one record for each month and reporting site. A province's would not fit one record.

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

pub(crate) struct SiteMonths<T: 'static> {
    table: &'static Table<SiteMonth, (SiteMonth, T)>,
    parts: BTreeMap<SiteMonth, T>,
    unsaved: BTreeSet<SiteMonth>,
    groups: BTreeMap<SiteId, usize>,
    /// The sites that are no longer counted.
    pub full: BTreeSet<SiteId>,
}

impl<T: Grouped> SiteMonths<T> {
    pub fn open(table: &'static Table<SiteMonth, (SiteMonth, T)>, store: &Store) -> Result<Self> {
        let (parts, unsaved, groups, full) = Default::default();
        let mut all = Self { table, parts, unsaved, groups, full };
        for stored in table.scan(store) {
            let (key, stored) = stored?;
            all.load(key, |part| *part = stored);
        }
        all.unsaved.clear();
        Ok(all)
    }

    pub fn parts(&self) -> impl Iterator<Item = &T> {
        self.parts.values()
    }

    /// Does nothing for a site that is full.
    pub fn count(&mut self, key: SiteMonth, change: impl FnOnce(&mut T)) {
        if !self.full.contains(&key.1) {
            self.load(key, change);
        }
    }

    /// Adds what was counted earlier, whatever the limits.
    pub fn load(&mut self, key: SiteMonth, change: impl FnOnce(&mut T)) {
        let (part, of_site) =
            (self.parts.entry(key.clone()).or_default(), self.groups.entry(key.1.clone()).or_default());
        *of_site -= part.groups();
        change(part);
        *of_site += part.groups();
        if part.groups() >= GROUPS_OF_MONTH_MAX || *of_site >= GROUPS_OF_SITE_MAX {
            self.full.insert(key.1.clone());
        } else if part.groups() == 0 {
            self.parts.remove(&key);
        }
        self.unsaved.insert(key);
    }

    /// Submits the changed records in one write with `batch`, which says how far the ledger was counted.
    pub fn save(&mut self, store: &Store, mut batch: Batch) -> Result<()> {
        for key in &self.unsaved {
            self.table.set(store, &mut batch, key, self.parts.get(key).map(|it| (key.clone(), it.clone())).as_ref());
        }
        store.submit(batch).map(|_| self.unsaved.clear())
    }
}
