//! Keeps the IDs of charts and results across a site's move.
//!
//! An ID is a hash under one node's key, and cases and reviews refer to it. A later node looks it up by an unkeyed digest.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_storage::engine::Batch;

use crate::Result;
use crate::store::{Store, tables};

#[derive(Default, Serialize, Deserialize)]
pub(super) struct Ids {
    /// The chart's IDs at the site's earlier nodes, oldest first.
    pub charts: Vec<u64>,
    /// By digest: an ID, and whether it outlasts its result, as a pathology review does.
    pub results: BTreeMap<[u8; 8], (u64, bool)>,
}

tables! {
    /// Site and patient ID: the IDs of its chart and its laboratory results.
    pub(super) LAB_IDS: Table<[u8], Ids> {
        number: 542, scope: Node, key: By(<[u8]>::to_vec), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Kept,
        deletion: When("its results have expired, unless one was of pathology or the site has moved"),
    }
}

impl Ids {
    pub fn of(store: &Store, chart: &[u8]) -> Result<Self> {
        Ok(LAB_IDS.get(store, chart)?.unwrap_or_default())
    }

    /// `others` are those of the same person's charts.
    pub fn result(&mut self, store: &Store, others: &[Self], name: &[u8], is_lasting: bool) -> u64 {
        let digest = blake3::hash(name).as_bytes().first_chunk().copied().unwrap_or_default();
        let known = others.iter().find_map(|it| it.results.get(&digest));
        let id = known.map_or_else(|| store.vault().name_hash(name), |it| it.0);
        self.results.entry(digest).or_insert((id, is_lasting)).0
    }

    pub fn has(&self, id: u64) -> bool {
        self.results.values().any(|it| it.0 == id)
    }

    pub fn save(mut self, store: &Store, batch: &mut Batch, chart: &[u8], is_used: impl Fn(u64) -> bool) {
        self.results.retain(|_, (id, is_lasting)| *is_lasting || is_used(*id));
        LAB_IDS.set(store, batch, chart, (!self.charts.is_empty() || !self.results.is_empty()).then_some(&self));
    }
}
