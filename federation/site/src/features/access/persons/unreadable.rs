//! Remembers ledger records that nobody can read because their author wrote them wrongly. They have no effect, but the
//! operator should contact the author. Which patient they concern is not kept.

use std::collections::BTreeMap;
use std::sync::Mutex;

use tessera_consensus::{LedgerIndex, NodeId, UnixMillis};
use tessera_federation::history::{AuthorFault, Cause, Problem};

use crate::lock;

const REMEMBERED_MAX: usize = 1_000;

#[derive(Clone, Debug)]
pub struct UnreadableRecord {
    pub index: LedgerIndex,
    pub author: NodeId,
    pub fault: AuthorFault,
    /// When a lookup last met it, by the monotonic clock.
    pub last_met: UnixMillis,
}

#[derive(Default)]
pub struct UnreadableRecords(Mutex<BTreeMap<LedgerIndex, UnreadableRecord>>);

impl UnreadableRecords {
    /// Those that lookups have met since the process started, oldest first.
    pub fn all(&self) -> Vec<UnreadableRecord> {
        lock(&self.0).values().cloned().collect()
    }

    /// Remembers the problems that are an author's fault, and logs each once.
    pub(crate) fn record(&self, problems: &[Problem], now: UnixMillis) {
        let mut known = lock(&self.0);
        for Problem { index, cause, .. } in problems {
            let (Some(index), Cause::Author { author, fault }) = (*index, cause) else { continue };
            if let Some(record) = known.get_mut(&index) {
                record.last_met = now;
            } else if known.len() < REMEMBERED_MAX {
                tracing::warn!(index = index.0, author = author.short(), %fault, "ignoring an unreadable record");
                known.insert(index, UnreadableRecord { index, author: *author, fault: fault.clone(), last_met: now });
            }
        }
    }
}
