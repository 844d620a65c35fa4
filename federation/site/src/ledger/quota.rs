//! How much of its daily write quota this node has used.

use tessera_consensus::kernel::quotas::Quota;
use tessera_consensus::{Lane, Stream, kernel};
use tessera_federation::outbox::OUTBOX_COMMANDS_MAX;

use super::Ledger;
use crate::Result;
use crate::shares::{Level, Limit};

/// Backfill waits once this much of the day's bulk quota is used.
const BACKFILL_PERCENT_MAX: u64 = 75;
/// Studies that are too old to be recognised wait earlier, so that the recent ones can still be assessed.
const OLD_PERCENT_MAX: u64 = 60;
/// The old studies that fit into that part of the usual quota, with a link and a record each.
pub(crate) const OLD_STUDIES_A_DAY: u64 = 60_000;
/// From here on, the core may refuse a command for its size.
const EXHAUSTED_PERCENT: u64 = 99;
const URGENT_SPARE_PERCENT: u64 = 50;

impl Ledger {
    pub(crate) fn is_over_quota(&self) -> Result<bool> {
        self.has_used_quota(EXHAUSTED_PERCENT)
    }

    pub(crate) fn has_spare_urgent_quota(&self) -> Result<bool> {
        Ok(self.quota_used(Lane::Urgent)?.0 < URGENT_SPARE_PERCENT)
    }

    /// Whether the rest of the day's quota must be kept for live work.
    pub(crate) fn is_short_of_quota(&self) -> Result<bool> {
        self.has_used_quota(BACKFILL_PERCENT_MAX)
    }

    pub(crate) fn is_short_of_quota_for_old_studies(&self) -> Result<bool> {
        self.has_used_quota(OLD_PERCENT_MAX)
    }

    fn has_used_quota(&self, percent: u64) -> Result<bool> {
        Ok(self.quota_used(Lane::Bulk)?.0 >= percent)
    }

    /// The room in today's quota or in the outbox, whichever is less. The `waiting` commands count against both.
    pub(crate) fn entry_level(&self, waiting: u64) -> Result<Level> {
        let (percent, times) = self.quota_used(Lane::Bulk)?;
        let quota = u64::from(Quota::of(Lane::Bulk).entries) * u64::from(times);
        let (max, left) = (quota.min(OUTBOX_COMMANDS_MAX), quota.saturating_sub(quota * percent / 100));
        Ok(Level { limit: Limit::Entries, used: (max.saturating_sub(left) + waiting) as usize, max: max as usize })
    }

    /// The percentage, and the quota as a multiple of the usual one.
    fn quota_used(&self, lane: Lane) -> Result<(u64, u16)> {
        let (state, node) = (self.state(), self.node());
        let Some((incarnation, record)) = kernel::incarnation(state, &node)?.zip(kernel::node(state, &node)?) else {
            return Ok((0, 1));
        };
        let used = kernel::stream_record(state, &Stream { node, incarnation, lane })?.used;
        // An idle core writes no entries, but goes on certifying.
        let now = kernel::time(state)?.max(self.certified_at().unwrap_or_default());
        Ok((used.percent(lane, now, record.quota), record.quota))
    }
}
