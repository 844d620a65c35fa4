//! Decides when the registrar runs. It starts once the replica has caught up, so that a restored node first learns what
//! it had registered. After that it wakes when a study is opened or becomes quiet, and retries what had to wait.

use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{self, select_all};
use tessera_consensus::UnixMillis;

use super::backfill::BackfillState;
use super::site_share::HeldStudies;
use super::{BackfillPause, Registrar, RegistrationError};
use crate::catalogue::{self, RECEIVING_MAX, StudyRecord, backlog, declared};
use crate::features::former::is_carrying;
use crate::patient_keys::{KeyError, Priority};
use crate::retry::{Backoff, RETRY_PAUSE_MAX, ROUND_PAUSE};
use crate::{Caller, Result, SiteError, lock};

/// After this many failures, the remaining studies wait for the next round.
pub(crate) const FAILURES_MAX: usize = 64;
/// From this many quiet studies on, new ones are registered first.
const BACKLOG_MIN: usize = 64;
/// Newly pinned studies that go ahead in one round.
const PINNED_MAX: usize = 32;
/// How often a backlog is interrupted for new studies.
const NEW_STUDIES_EVERY_MS: u64 = 10_000;
/// How often a paused backlog looks for a new day.
const PAUSED_MS: u64 = 30_000;
/// How long a study's registration is awaited beyond the quiet period.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct WorkerState {
    /// The last study that was attempted. The next round begins after it, so a failing study holds up no other.
    cursor: String,
    pub(super) backfill: BackfillState,
    pub(super) held: HeldStudies,
    /// At the last round.
    pub(super) is_over_quota: bool,
    stalled_by: Option<SiteError>,
    backfill_pause: Option<BackfillPause>,
    /// Whether the backlog only yields to follow-ups that renew their keys.
    is_yielding: bool,
    /// Monotonic.
    new_studies_due: UnixMillis,
    /// Monotonic.
    pub(super) backlog_since: Option<UnixMillis>,
}

/// What a round left to do.
#[derive(Default)]
pub(crate) struct Remaining {
    /// When the next open study that this round has not attempted is quiet.
    next_quiet: Option<UnixMillis>,
    /// A quiet study waits for the outcome of one of this node's commands.
    is_waiting: bool,
    /// The first one.
    pub failure: Option<SiteError>,
}

/// What became of the studies that a round has attempted.
#[derive(Default)]
pub(super) struct Attempts {
    pub failures: Vec<SiteError>,
    pub closed: usize,
    /// Studies that were added to the backlog. A harvest adds its own.
    sorted: usize,
    /// The other studies that are still open.
    pub waiting: usize,
    /// Those of them that are backfill, and have not failed.
    deferred: usize,
    pub pause: Option<BackfillPause>,
}

/// The backlog's pause, if an operator should know of it. One that the renewal of follow-ups causes ends by itself.
pub fn pause_to_report(registrar: &Registrar) -> Option<BackfillPause> {
    let worker = lock(&registrar.worker);
    if worker.is_yielding { None } else { worker.backfill_pause }
}

impl Registrar {
    /// Why quiet studies cannot be registered at present. Ingest goes on.
    pub fn stalled_by(&self) -> Option<SiteError> {
        lock(&self.worker).stalled_by.clone()
    }

    /// Why old studies wait until the next day. New ones are registered.
    pub fn backfill_pause(&self) -> Option<BackfillPause> {
        lock(&self.worker).backfill_pause
    }

    /// Returns when every study that is being received now is certified. Studies that start later are not awaited.
    pub async fn await_registered(&self, _caller: &Caller) -> Result<()> {
        let limit = Duration::from_millis(self.config.quiet_period_ms) + REGISTRATION_TIMEOUT;
        for study in catalogue::receiving(self.catalogue.view(), RECEIVING_MAX)? {
            let registered = self.runtime.timeout(limit, self.await_study(&study)).await;
            registered.ok_or(RegistrationError::TimedOut { study, seconds: limit.as_secs() })??;
        }
        Ok(())
    }

    async fn await_study(&self, study: &str) -> Result<()> {
        loop {
            let changed = future::select(self.catalogue.on_study_closed(), self.commands.on_outcomes());
            if !self.registrations.is_awaited(study)? {
                return Ok(());
            }
            if self.store.restored().is_some_and(|it| it.is_waiting && !it.awaits_ledger) {
                return Err(RegistrationError::RestoreUnconfirmed(study.to_owned()).into());
            }
            changed.await;
        }
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        self.ledger.caught_up().await;
        self.catalogue.reopen_emptied()?;
        let mut backoff = Backoff::new(ROUND_PAUSE, RETRY_PAUSE_MAX);
        loop {
            let (mut events, outcomes) = (vec![self.catalogue.on_study_opened()], self.commands.on_outcomes());
            let budgets = self.budgets().ok();
            let Remaining { next_quiet, is_waiting, failure } = self
                .register_quiet()
                .await
                .unwrap_or_else(|error| Remaining { failure: Some(error), ..Remaining::default() });
            self.set_stalled(failure.as_ref());
            self.runtime.pace(ROUND_PAUSE).await;
            let mut pause = next_quiet.map(|time| Duration::from_millis(time.since(self.clock.wall())));
            if is_waiting || failure.is_some() {
                events.extend([outcomes, self.store.on_replay()]);
                pause = pause.into_iter().chain([backoff.next_pause()]).min();
            } else {
                backoff.reset();
            }
            let mut events = Vec::from_iter(events.into_iter().map(FutureExt::boxed));
            if self.backfill_pause().is_some() {
                events.push(self.ledger.wait_for(|| (self.budgets().ok() != budgets).then_some(())).boxed());
            }
            match pause {
                Some(pause) => drop(self.runtime.timeout(pause, select_all(events)).await),
                None => drop(select_all(events).await),
            }
        }
    }

    /// Registers the studies that are quiet, and then a part of the backlog.
    pub(crate) async fn register_quiet(&self) -> Result<Remaining> {
        if is_carrying(&self.store)? {
            self.publish_coverage(true)?;
            return Ok(Remaining { is_waiting: true, ..Remaining::default() });
        }
        let cursor = lock(&self.worker).cursor.clone();
        let now_ms = self.clock.wall().0;
        let quiet = self.catalogue.quiet_studies(now_ms, self.config.quiet_period_ms, &cursor)?;
        let (mut attempts, mut next_quiet) = (Attempts::default(), quiet.next_ms.map(UnixMillis));
        let (count, mut studies) = (quiet.studies.len(), quiet.studies);
        // Somebody waits for a study that was just pinned, and it is known to be complete.
        for uid in declared::newly_pinned(self.catalogue.view(), PINNED_MAX)? {
            if let Some(study) = catalogue::study(self.catalogue.view(), &uid)? {
                studies.retain(|it| it.description.study != uid);
                self.attempt(study, None, &mut attempts).await?;
            }
        }
        let are_new_due = || count >= BACKLOG_MIN && self.runtime.monotonic() >= lock(&self.worker).new_studies_due;
        if are_new_due() {
            for study in self.quiet_urgent_studies()? {
                if attempts.failures.len() < FAILURES_MAX {
                    studies.retain(|it| it.description.study != study.description.study);
                    self.attempt(study, None, &mut attempts).await?;
                }
            }
            lock(&self.worker).new_studies_due = self.runtime.monotonic().plus_ms(NEW_STUDIES_EVERY_MS);
        }
        for study in studies {
            if attempts.failures.len() == FAILURES_MAX || are_new_due() {
                next_quiet = Some(self.clock.wall());
                break;
            }
            lock(&self.worker).cursor.clone_from(&study.description.study);
            self.attempt(study, None, &mut attempts).await?;
        }
        // A backlog that must wait would otherwise be scanned without a pause.
        if count >= BACKLOG_MIN && attempts.deferred == count {
            next_quiet = None;
        }
        // Which studies are the newest is known only once all have been seen.
        let is_unsorted = quiet.next_ms == Some(now_ms) && attempts.sorted >= BACKLOG_MIN;
        self.finish_round(attempts, next_quiet, is_unsorted).await
    }

    /// Gives the backlog its turn.
    async fn finish_round(
        &self,
        new: Attempts,
        next_quiet: Option<UnixMillis>,
        is_unsorted: bool,
    ) -> Result<Remaining> {
        let (mut old, mut has_more) = (Attempts::default(), is_unsorted);
        if is_unsorted {
            old.pause = self.pause_for_keys()?;
        } else if backlog::tally(self.catalogue.view())?.waiting > 0 {
            has_more = self.backfill(&mut old).await?;
        }
        let is_over_quota = new.deferred > 0 && self.ledger.is_short_of_quota()?;
        self.set_pause(old.pause.or(new.pause).or(is_over_quota.then_some(BackfillPause::WriteQuota)))?;
        let is_due_later = self.publish_coverage(is_unsorted)? || old.pause.is_some();
        let again_ms = if has_more { Some(0) } else { is_due_later.then_some(PAUSED_MS) };
        Ok(Remaining {
            next_quiet: next_quiet.into_iter().chain(again_ms.map(|ms| self.clock.wall().plus_ms(ms))).min(),
            is_waiting: new.waiting > 0 || (old.waiting > 0 && old.pause.is_none()),
            failure: new.failures.into_iter().chain(old.failures).next(),
        })
    }

    pub(super) async fn attempt(
        &self,
        study: StudyRecord,
        turn: Option<Priority>,
        attempts: &mut Attempts,
    ) -> Result<()> {
        let uid = study.description.study.clone();
        let mut may_be_deferred = self.store.may_lack_restrictions()
            || self.keys.priority_of(&study) == Priority::Backfill
            || self.is_moving(&study)?
            || self.awaits_site(&study)?;
        let was_sorted = backlog::contains(self.catalogue.view(), &uid)?;
        match self.register(study, turn).await {
            Ok(()) => {}
            Err(SiteError::Keys(KeyError::BackfillPaused { allowed, resets_at })) => {
                attempts.pause = Some(BackfillPause::LookupBudget { allowed, resets_at });
            }
            Err(error) => {
                if matches!(error, SiteError::Keys(KeyError::BudgetExhausted { retry_in_ms: None, .. }))
                    && let Some(study) = backlog::open_study(self.catalogue.view(), &uid)?
                {
                    self.set_held(&study, true);
                }
                attempts.failures.push(error);
                may_be_deferred = false;
            }
        }
        if backlog::open_study(self.catalogue.view(), &uid)?.is_none() {
            self.catalogue.remove_from_backlog(&uid)?;
            attempts.closed += 1;
        } else if turn.is_none() && backlog::is_deferred(self.catalogue.view(), &uid)? {
            attempts.sorted += usize::from(!was_sorted);
        } else {
            attempts.waiting += 1;
            attempts.deferred += usize::from(may_be_deferred);
        }
        Ok(())
    }

    fn set_pause(&self, pause: Option<BackfillPause>) -> Result<()> {
        let lacks_keys = matches!(pause, Some(BackfillPause::LookupBudget { .. }));
        let is_yielding = lacks_keys && self.keys.budget.is_renewing()?;
        let mut worker = lock(&self.worker);
        worker.backfill_pause = pause;
        worker.is_yielding = is_yielding;
        Ok(())
    }

    fn set_stalled(&self, error: Option<&SiteError>) {
        let before = std::mem::replace(&mut lock(&self.worker).stalled_by, error.cloned());
        let why = error.map(ToString::to_string).filter(|why| before.is_none_or(|before| before.to_string() != *why));
        if let Some(why) = why {
            tracing::warn!(why, "registration is paused; ingest continues");
        }
    }
}
