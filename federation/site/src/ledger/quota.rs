//! How much of its daily write quota this node has used.

use tessera_consensus::{Lane, Stream, kernel};

use super::Ledger;
use crate::Result;

/// Backfill waits once this much of the day's bulk quota is used.
const BACKFILL_PERCENT_MAX: u64 = 75;

impl Ledger {
    /// Whether the rest of the day's quota must be kept for live work.
    pub(crate) fn is_short_of_quota(&self) -> Result<bool> {
        let (state, node) = (self.state(), self.node());
        let Some((incarnation, record)) = kernel::incarnation(state, &node)?.zip(kernel::node(state, &node)?) else {
            return Ok(false);
        };
        let used = kernel::stream_record(state, &Stream { node, incarnation, lane: Lane::Bulk })?.used;
        // An idle core writes no entries, but goes on certifying.
        let now = kernel::time(state)?.max(self.certified_at().unwrap_or_default());
        Ok(used.percent(Lane::Bulk, now, record.quota) >= BACKFILL_PERCENT_MAX)
    }
}
