//! How far the backlog is, for this node's operators and for the other sites.

use tessera_clinical::Day;
use tessera_consensus::{UnixMillis, kernel};

use super::Registrar;
use crate::catalogue::backlog::{self, Coverage};
use crate::features::completeness::Missing;
use crate::ledger::quota::OLD_STUDIES_A_DAY;
use crate::{DAY_MS, Result, lock};

/// Fewer studies are registered within seconds, so they are announced only if they must wait.
const ANNOUNCED_MIN: u64 = 1_024;
const ANNOUNCED_AFTER_MS: u64 = 60_000;
/// The estimate takes each study for a new patient's, with a patient ID and an identity document.
const KEYS_EACH: u64 = 2;
const MS_EACH: u64 = 10;

#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct BacklogProgress {
    pub waiting: u64,
    pub registered: u64,
    /// A harvest has yet to list further studies, which the estimate omits.
    pub is_listing: bool,
    /// For all of the node's sites. `None` if only studies without a date are missing.
    pub complete_from: Option<Day>,
    /// With the present budgets.
    pub expected_end: UnixMillis,
}

impl Registrar {
    /// `None` without a backlog.
    pub fn backlog(&self) -> Result<Option<BacklogProgress>> {
        let view = self.catalogue.view();
        let (is_listing, tally) = (!backlog::listings(view)?.is_empty(), backlog::tally(view)?);
        if tally.waiting == 0 && !is_listing {
            return Ok(None);
        }
        let mut complete_from = None;
        for site in &self.config.sites {
            complete_from = complete_from.max(backlog::coverage(view, site.id.as_str())?.first_day());
        }
        let (waiting, registered, expected_end) = (tally.waiting, tally.done, self.expected_end(tally.waiting)?);
        Ok(Some(BacklogProgress { waiting, registered, is_listing, complete_from, expected_end }))
    }

    fn expected_end(&self, waiting: u64) -> Result<UnixMillis> {
        let quota = self.quota()?;
        let (now, pool) = (self.clock.now(), self.keys.budget.usage()?.map(|it| it.backfill));
        let daily = pool.map_or(u64::MAX, |it| it.allowed / KEYS_EACH).min(quota * OLD_STUDIES_A_DAY).max(1);
        let today = match self.backfill_pause() {
            Some(_) => 0,
            None => pool.map_or(daily, |it| daily.min(it.remaining() / KEYS_EACH)),
        };
        let last_day = now.0 / DAY_MS + waiting.saturating_sub(today).div_ceil(daily);
        Ok(now.max(UnixMillis(last_day * DAY_MS)).plus_ms(waiting.min(daily) * MS_EACH))
    }

    /// Tells the other sites what is missing. While the backlog `is_unsorted`, that may be any earlier study. Returns
    /// whether the call must be repeated later.
    pub(super) fn publish_coverage(&self, is_unsorted: bool) -> Result<bool> {
        let (view, today) = (self.catalogue.view(), Day::at(self.clock.now().0, 0));
        let (is_paused, waiting) = (self.backfill_pause().is_some(), backlog::tally(view)?.waiting);
        let is_lasting = self.backlog_age_ms(waiting) >= ANNOUNCED_AFTER_MS
            || is_paused
            || waiting >= ANNOUNCED_MIN
            || !backlog::listings(view)?.is_empty();
        let is_over_quota = self.ledger.is_over_quota()?;
        lock(&self.worker).is_over_quota = is_over_quota;
        let mut backlogs = Vec::new();
        for site in &self.config.sites {
            let is_told = is_lasting || self.completeness.has_announced_backlog(&site.id)?;
            backlogs.push(if is_told { backlog::coverage(view, site.id.as_str())? } else { Coverage::All });
        }
        // Only now, because a harvest records its gaps before it reports their dates as listed.
        let (unlisted, mut is_left) = (backlog::all_unlisted(view)?, is_over_quota || (waiting > 0 && !is_lasting));
        for (site, mut backlog) in self.config.sites.iter().zip(backlogs) {
            if is_unsorted && backlog != Coverage::All {
                backlog = backlog.max(Coverage::From(today));
            }
            backlog = backlog.max(self.beyond_held(&site.id)?);
            if self.store.is_arriving(&self.ledger, &site.id)? || crate::features::former::is_carrying(&self.store)? {
                (backlog, is_left) = (Coverage::From(today.plus(2)), true);
            }
            let own = || unlisted.iter().filter(|it| it.site == site.id.as_str() || it.site == backlog::ALL_SITES);
            let gaps = own().map(|it| it.gaps.max(it.skipped)).fold(Coverage::All, Coverage::max);
            let stale_since = own().filter_map(|it| it.stale_since).min();
            let missing = Missing { backlog, gaps, stale_since, is_over_quota, silent_since: None };
            is_left |= self.completeness.publish(&site.id, missing, today, is_paused)?;
        }
        Ok(is_left)
    }

    /// The quota can run out after the last study was queued.
    pub(super) fn wake_if_quota_changed(&self) -> Result<()> {
        if self.ledger.is_over_quota()? != lock(&self.worker).is_over_quota {
            self.catalogue.wake_registrar();
        }
        Ok(())
    }

    /// For how long every round has left studies waiting.
    fn backlog_age_ms(&self, waiting: u64) -> u64 {
        let (now, mut worker) = (self.runtime.monotonic(), lock(&self.worker));
        worker.backlog_since = worker.backlog_since.or(Some(now)).filter(|_| waiting > 0);
        worker.backlog_since.map_or(0, |since| now.since(since))
    }

    /// The multiple of the usual write quota, and the size of the backfill pool.
    pub(super) fn budgets(&self) -> Result<(u64, Option<u64>)> {
        Ok((self.quota()?, self.keys.budget.usage()?.map(|it| it.backfill.allowed)))
    }

    fn quota(&self) -> Result<u64> {
        Ok(kernel::node(self.ledger.state(), &self.ledger.node())?.map_or(1, |it| u64::from(it.quota)))
    }
}
