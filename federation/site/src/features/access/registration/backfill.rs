//! Registers the backlog, newest first, without taking the turn, the outbox or the budgets that new studies need.

use tessera_clinical::Day;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{Resolution, VisibilityClass};
use tessera_storage::engine::Batch;

use super::Registrar;
use super::worker::{Attempts, FAILURES_MAX};
use crate::catalogue::backlog::{self, Place};
use crate::catalogue::{self, Phase, RECEIVING_MAX, StudyRecord, declared};
use crate::patient_keys::Priority;
use crate::{Result, lock};

/// The studies whose keys are obtained together.
const BATCH: usize = 64;
/// After so many batches, or so long, new studies have their turn again.
const BATCHES_MAX: usize = 16;
const SLICE_MS: u64 = 1_000;
/// A study up to this age may be recognisable.
const RECENT_DAYS: i32 = 90;
/// So many of those count as live work in a day on which older ones have used up the backlog's budgets.
const BORROWED_MAX: u32 = 500;

/// Backfill waits while the outbox holds this many commands, which the core takes within seconds.
const OUTBOX_COMMANDS_MAX: u64 = 4_096;

/// The most reopened studies that go ahead of a backlog at a time.
const REOPENED_MAX: usize = 1_024;

/// Why old studies wait until the next day.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BackfillPause {
    /// The backfill pool of the lookup budget is used up.
    LookupBudget { allowed: u64, resets_at: UnixMillis },
    /// The rest of the write quota is kept for live work.
    WriteQuota,
}

#[derive(Default)]
pub(super) struct BackfillState {
    /// Where a round ended that could register nothing. The next begins there, so failing studies hold up no other.
    stuck_at: Option<Place>,
    /// The end of the budget's day, and the studies that have counted as live work on it.
    borrowed: (UnixMillis, u32),
}

impl Registrar {
    /// Whether a study is old or of a PACS's stock, has never had a record, and is not awaited.
    pub(super) fn belongs_in_backlog(&self, study: &StudyRecord) -> Result<bool> {
        let (view, uid) = (self.catalogue.view(), &study.description.study);
        Ok((self.keys.priority_of(study) == Priority::Backfill || backlog::contains(view, uid)?)
            && study.site.parse::<SiteId>().is_ok()
            && !declared::is_newly_pinned(view, uid)?
            && self.registrations.get(uid)?.is_none()
            && self.registrations.withdrawals(uid)?.earlier.is_empty())
    }

    pub(super) fn defer(
        &self,
        study: &StudyRecord,
        resolution: &Resolution,
        visibility: VisibilityClass,
    ) -> Result<()> {
        let (_writing, mut batch) = (self.catalogue.lock(), Batch::new());
        if !self.has_changed(study, resolution, visibility)? && self.belongs_in_backlog(study)? {
            backlog::defer(self.catalogue.view(), &mut batch, study, self.clock.wall().0)?;
        }
        self.store.submit(batch).map(drop)
    }

    /// Registers the newest studies of the backlog. Returns whether more can follow at once.
    pub(super) async fn backfill(&self, attempts: &mut Attempts) -> Result<bool> {
        let (mut after, began) = (lock(&self.worker).backfill.stuck_at.take(), self.runtime.monotonic());
        attempts.waiting += usize::from(after.is_some());
        for _ in 0..BATCHES_MAX {
            let page = backlog::page(self.catalogue.view(), after.as_ref(), BATCH)?;
            if !self.backfill_batch(&page, attempts).await? || page.len() < BATCH {
                return Ok(false);
            }
            after = page.last().cloned();
            if attempts.failures.len() >= FAILURES_MAX || self.runtime.monotonic().since(began) > SLICE_MS {
                break;
            }
        }
        lock(&self.worker).backfill.stuck_at = after.filter(|_| attempts.closed == 0 && attempts.waiting > 0);
        Ok(attempts.closed > 0)
    }

    /// Returns `false` if the rest of the backlog must wait.
    async fn backfill_batch(&self, page: &[Place], attempts: &mut Attempts) -> Result<bool> {
        if self.commands.outbox().waiting() >= OUTBOX_COMMANDS_MAX || self.store.may_lack_restrictions() {
            attempts.waiting += page.len();
            return Ok(false);
        }
        let (now_ms, mut studies) = (self.clock.wall().0, Vec::new());
        for place in page {
            match backlog::open_study(self.catalogue.view(), &place.study)? {
                None => {
                    self.catalogue.remove_from_backlog(&place.study)?;
                    attempts.closed += 1;
                }
                Some(it)
                    if it.last_received_ms.abs_diff(now_ms) < self.config.quiet_period_ms
                        && !backlog::is_deferred(self.catalogue.view(), &place.study)? => {}
                Some(it) => studies.push((it, place.day >= Some(Day::at(now_ms, 0).plus(-RECENT_DAYS)))),
            }
        }
        self.prefetch_keys(&studies).await?;
        for (study, is_recent) in studies {
            match self.lacks_quota(is_recent)? {
                true => attempts.pause = Some(BackfillPause::WriteQuota),
                false => self.attempt(study.clone(), Some(Priority::Backfill), attempts).await?,
            }
            if attempts.pause.is_some() {
                if !is_recent || !self.borrow_live_budget()? {
                    return Ok(false);
                }
                attempts.pause = None;
                self.attempt(study, Some(Priority::Live), attempts).await?;
            }
        }
        Ok(true)
    }

    /// If this fails, each study asks for its own keys and reports why it gets none.
    async fn prefetch_keys(&self, studies: &[(StudyRecord, bool)]) -> Result<()> {
        if studies.len() < 2 || self.lacks_quota(studies[0].1)? || self.pause_for_keys()?.is_some() {
            return Ok(());
        }
        let resolved = studies.iter().filter_map(|(study, _)| self.identities.resolve(study).ok());
        let identifiers = Vec::from_iter(resolved.flat_map(|it| it.linked.into_iter().chain([it.local])));
        if let Err(error) = self.keys.prefetch(&identifiers).await {
            tracing::debug!(%error, "failed to obtain a batch of keys");
        }
        Ok(())
    }

    fn lacks_quota(&self, is_recent: bool) -> Result<bool> {
        if is_recent { self.ledger.is_short_of_quota() } else { self.ledger.is_short_of_quota_for_old_studies() }
    }

    pub(super) fn pause_for_keys(&self) -> Result<Option<BackfillPause>> {
        let usage = self.keys.budget.usage()?.filter(|it| it.backfill.remaining() == 0);
        Ok(usage.map(|it| BackfillPause::LookupBudget { allowed: it.backfill.allowed, resets_at: it.resets_at }))
    }

    /// Whether one more recent study may count as live work. It never takes from the second half of the live pool.
    fn borrow_live_budget(&self) -> Result<bool> {
        let Some(usage) = self.keys.budget.usage()? else { return Ok(false) };
        let mut worker = lock(&self.worker);
        let (day, count) = worker.backfill.borrowed;
        let count = if day == usage.resets_at { count } else { 0 };
        let may_borrow = count < BORROWED_MAX && usage.live.used < usage.live.allowed / 2;
        worker.backfill.borrowed = (usage.resets_at, count + u32::from(may_borrow));
        Ok(may_borrow)
    }

    pub(super) fn has_room_for_backfill(&self) -> Result<bool> {
        Ok(self.commands.outbox().waiting() < OUTBOX_COMMANDS_MAX && !self.ledger.is_short_of_quota()?)
    }

    /// The quiet studies that go ahead of a backlog: registered ones that were reopened, for example to conceal or
    /// correct them, and those dated yesterday or today in any time zone.
    pub(super) fn quiet_urgent_studies(&self) -> Result<Vec<StudyRecord>> {
        let (view, now) = (self.catalogue.view(), self.clock.wall());
        let [from, to] = [-2, 1].map(|days| Day::at(now.0, 0).plus(days).compact());
        let is_quiet = |study: &StudyRecord| {
            matches!(study.phase, Phase::Receiving { .. })
                && study.last_received_ms.saturating_add(self.config.quiet_period_ms) <= now.0
        };
        let mut studies = Vec::new();
        let mut reopened = std::collections::BTreeSet::new();
        for uid in catalogue::reopened(view, RECEIVING_MAX)? {
            if reopened.len() < REOPENED_MAX && self.registrations.get(&uid)?.is_some() {
                reopened.insert(uid);
            }
        }
        let new = catalogue::studies_by_date(view, &from, &to, RECEIVING_MAX)?;
        for uid in reopened.iter().chain(new.iter().map(|(_, uid)| uid).filter(|uid| !reopened.contains(*uid))) {
            if !backlog::is_deferred(view, uid)? {
                studies.extend(catalogue::study(view, uid)?.filter(is_quiet));
            }
        }
        Ok(studies)
    }
}
