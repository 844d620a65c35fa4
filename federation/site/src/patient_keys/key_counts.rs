//! A core node's monthly counts of the keys that it evaluated for each node, which regulators are sent.
//!
//! An identifier has a key for each year, so the count is that of the year which was asked for most. One lookup may
//! need both whole keys and shares, from different core nodes, so the two stay apart until all nodes' counts are summed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_consensus::SiteId;
use tessera_federation::wire::v1::BlindYear;
use tessera_storage::engine::Batch;

use crate::Result;
use crate::store::{Store, tables};

/// Shares count in these fractions of a key. Every threshold up to 8 divides it.
const PARTS_OF_A_KEY: u64 = 840;

/// A month, and the first site of the node that asked.
type Cell = (u32, SiteId);

tables! {
    /// Month and a node's first site: the keys that this core node has evaluated for that node, by year.
    MONTHLY_KEYS: Table<Cell, (Cell, BTreeMap<u16, KeyCount>)> {
        number: 485, scope: Federation, key: By(encoded), format: Frozen, indexes: [], owner: Node, restore: Backup,
        correction: Impersonal, deletion: Never("there is one for each month and node"),
    }
}

/// The order of fields is part of the disk and wire formats.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct KeyCount {
    pub whole: u64,
    pub parts: u64,
}

impl KeyCount {
    pub fn combine(self, other: Self, with: fn(u64, u64) -> u64) -> Self {
        Self { whole: with(self.whole, other.whole), parts: with(self.parts, other.parts) }
    }

    /// What the sum over all core nodes amounts to.
    pub fn identifiers(self) -> u64 {
        self.whole.max(self.parts.div_ceil(PARTS_OF_A_KEY))
    }

    pub fn all(store: &Store) -> Result<Vec<(Cell, Self)>> {
        let most =
            |years: BTreeMap<u16, Self>| years.into_values().fold(Self::default(), |a, b| a.combine(b, u64::max));
        MONTHLY_KEYS.scan(store).map(|row| row.map(|(cell, years)| (cell, most(years)))).collect()
    }
}

/// Counts the years of a request, each with its threshold if it was answered with a share.
pub(super) fn add(
    store: &Store,
    batch: &mut Batch,
    cell: Cell,
    answered: &[(&BlindYear, Option<usize>)],
) -> Result<()> {
    let mut years = MONTHLY_KEYS.get(store, &cell)?.map(|it| it.1).unwrap_or_default();
    for (asked, threshold) in answered {
        let (count, keys) = (years.entry(asked.year).or_default(), asked.elements.len() as u64);
        match threshold {
            None => count.whole += keys,
            Some(threshold) => count.parts += keys * PARTS_OF_A_KEY / (*threshold as u64).max(1),
        }
    }
    let row = (cell, years);
    MONTHLY_KEYS.put(store, batch, &row.0, &row);
    Ok(())
}
