//! Merges the rows that nodes have sent about one site and month.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_consensus::NodeId;

use super::Row;
use crate::features::consultation::DueFindings;
use crate::features::measures::{Measure, Measures};
use crate::patient_keys::KeyCount;

const SERIES_MAX: usize = 64;

/// The newest counts of examinations win, since corrections revise them. The other counts only fall in a restore, so
/// the highest win. The order of fields is part of the disk format.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    examinations: Measures,
    /// By author and restore.
    findings: BTreeMap<(NodeId, u64), DueFindings>,
    keys: BTreeMap<NodeId, KeyCount>,
}

impl Statement {
    /// Call it in the order of the ledger.
    pub fn merge(&mut self, author: NodeId, row: &Row) {
        if row.has_examinations() {
            self.examinations.clone_from(&row.examinations);
        }
        for (since, new) in &row.findings {
            if self.findings.len() < SERIES_MAX || self.findings.contains_key(&(author, *since)) {
                let known = self.findings.entry((author, *since)).or_default();
                *known = DueFindings { due: known.due.max(new.due), in_time: known.in_time.max(new.in_time) };
            }
        }
        if let Some(new) = row.keys {
            let known = self.keys.entry(author).or_default();
            *known = known.combine(new, u64::max);
        }
    }

    pub fn measures(&self) -> Measures {
        let mut measures = self.examinations.clone();
        for it in self.findings.values() {
            measures.add(Measure::CriticalDue, it.due.cast_signed());
            measures.add(Measure::CriticalLate, it.due.saturating_sub(it.in_time).cast_signed());
        }
        let keys = self.keys.values().copied().reduce(|sum, it| sum.combine(it, u64::saturating_add));
        measures.extend(keys.map(|it| (Measure::KeyRequests, it.identifiers())));
        measures
    }

    /// How many nodes have stated key counts.
    pub fn key_holders(&self) -> usize {
        self.keys.len()
    }

    pub fn has_keys_from(&self, node: &NodeId) -> bool {
        self.keys.contains_key(node)
    }
}
