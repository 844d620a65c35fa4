//! What the register says at one checkpoint.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};
use tessera_clinical::Day;
use tessera_consensus::{Hash, LedgerSize, NodeId, SiteId, UnixMillis};

use super::months;
use crate::features::measures::{Measure, Measures};

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Counted {
    Ready(Snapshot),
    CatchingUp { counted: LedgerSize, certified: LedgerSize },
}

#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recomputed {
    pub snapshot: Snapshot,
    /// The records that were counted from their stored marks, because their sealed bodies are gone.
    pub marks_used: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Checkpoint {
    pub size: LedgerSize,
    pub root: Hash,
    /// When the core certified it; for a prefix of the certified ledger, the time of the next entry.
    pub time: UnixMillis,
}

#[derive(Clone, Debug, Eq)]
#[non_exhaustive]
pub struct Snapshot {
    pub checkpoint: Checkpoint,
    pub utc_offset_hours: i8,
    /// The highest price in any version of the catalogue so far.
    pub highest_price_fen: u64,
    /// By month: every member site, and any other that has a count.
    pub cells: BTreeMap<(u32, SiteId), Cell>,
    /// Each month's member nodes, as of [`Self::as_of`]. Observers are left out.
    pub nodes: BTreeMap<u32, Vec<NodeState>>,
    /// The ledger's size when each month last changed. Equality ignores it: a recomputation knows only its own months.
    pub changed: BTreeMap<u32, LedgerSize>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Cell {
    pub measures: Measures,
    /// The measures that have a count, but are only partly known.
    pub partial: BTreeSet<Measure>,
    pub statement: Option<Statement>,
}

/// When a site stated its examinations, and the ledger's `Registered`, `Prompts` and `Decisions` then.
///
/// Commands may have been waiting in its outbox, so a statement is false only if it contradicts both sets of counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Statement {
    pub at: UnixMillis,
    /// The certified size that the site knew.
    pub size: LedgerSize,
    pub ledger_then: Measures,
    pub ledger_on_arrival: Measures,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct NodeState {
    pub id: NodeId,
    pub name: String,
    pub sites: Vec<SiteId>,
    pub joined: UnixMillis,
    /// When it was removed or suspended.
    pub left: Option<UnixMillis>,
    pub last_entry: Option<UnixMillis>,
    /// Its release writes signs of life.
    pub writes_signs: bool,
    /// When the core first took another entry while this node's sign of life was overdue.
    pub missed_sign: Option<UnixMillis>,
    /// A hospital cannot open tallies, so it knows of none.
    pub last_tally: Option<LastTally>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct LastTally {
    /// When it entered the ledger.
    pub at: UnixMillis,
    pub made: UnixMillis,
    /// The age of the node's newest certificate when it made the tally.
    pub lag_ms: u64,
    /// Its studies that waited for registration.
    pub pending: u64,
}

impl Counted {
    pub fn ready(self) -> Option<Snapshot> {
        if let Self::Ready(snapshot) = self { Some(snapshot) } else { None }
    }
}

impl Checkpoint {
    pub const fn new(size: LedgerSize, root: Hash, time: UnixMillis) -> Self {
        Self { size, root, time }
    }
}

impl NodeState {
    pub const fn new(id: NodeId, name: String, sites: Vec<SiteId>, joined: UnixMillis) -> Self {
        Self {
            id,
            name,
            sites,
            joined,
            left: None,
            last_entry: None,
            writes_signs: false,
            missed_sign: None,
            last_tally: None,
        }
    }
}

impl PartialEq for Snapshot {
    fn eq(&self, other: &Self) -> bool {
        (self.checkpoint, self.utc_offset_hours, &self.cells, &self.nodes)
            == (other.checkpoint, other.utc_offset_hours, &other.cells, &other.nodes)
            && self.highest_price_fen == other.highest_price_fen
    }
}

impl Snapshot {
    /// The checkpoint's month.
    pub fn month(&self) -> u32 {
        Day::at(self.checkpoint.time.0, self.utc_offset_hours).month()
    }

    /// The end of a month, or the checkpoint's time if that is earlier.
    pub fn as_of(&self, month: u32) -> UnixMillis {
        months::start(months::add_months(month, 1), self.utc_offset_hours).min(self.checkpoint.time)
    }

    /// The months whose counts may differ from what they were at this size.
    pub fn changed_since(&self, size: LedgerSize) -> Vec<u32> {
        self.changed.iter().filter(|(_, at)| **at > size).map(|(month, _)| *month).collect()
    }
}
