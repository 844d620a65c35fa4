//! How much of its daily write quota this node has used.

use tessera_consensus::{Lane, Stream, kernel};

use super::Ledger;
use crate::Result;

/// Backfill waits once this much of the day's bulk quota is used.
const BACKFILL_PERCENT_MAX: u64 = 75;
/// Studies that are too old to be recognised wait earlier, so that the recent ones can still be assessed.
const OLD_PERCENT_MAX: u64 = 60;
/// The old studies that fit into that part of the usual quota, with a link and a record each.
pub(crate) const OLD_STUDIES_A_DAY: u64 = 60_000;

impl Ledger {
    /// Whether the rest of the day's quota must be kept for live work.
    pub(crate) fn is_short_of_quota(&self) -> Result<bool> {
        self.has_used_quota(BACKFILL_PERCENT_MAX)
    }

    pub(crate) fn is_short_of_quota_for_old_studies(&self) -> Result<bool> {
        self.has_used_quota(OLD_PERCENT_MAX)
    }

    fn has_used_quota(&self, percent: u64) -> Result<bool> {
        let (state, node) = (self.state(), self.node());
        let Some((incarnation, record)) = kernel::incarnation(state, &node)?.zip(kernel::node(state, &node)?) else {
            return Ok(false);
        };
        let used = kernel::stream_record(state, &Stream { node, incarnation, lane: Lane::Bulk })?.used;
        // An idle core writes no entries, but goes on certifying.
        let now = kernel::time(state)?.max(self.certified_at().unwrap_or_default());
        Ok(used.percent(Lane::Bulk, now, record.quota) >= percent)
    }
}
