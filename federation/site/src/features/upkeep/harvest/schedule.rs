//! Retrieves new studies once the PACS has received them. Those within a validity period follow in the harvest's
//! hours, newest first.

use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::StreamExt;
use tessera_clinical::Day;

use super::job::{RECENT_DAYS, Scope};
use super::session::Session;
use super::{HarvestError, Harvests};
use crate::catalogue::declared::{self, Job, Lane, Presence};
use crate::catalogue::{Description, Phase, StudyRecord, backlog, cache};
use crate::features::pacs::Settings;

/// With the backlog's one, this leaves a retrieval free for somebody who waits.
const LIVE_RETRIEVALS_MAX: usize = 2;
/// The pause doubles from the quiet period, so these take about a day and a half by default.
const ATTEMPTS_MAX: u32 = 12;
const PAGE: usize = 256;
const BACKLOG_PAGE: usize = 64;
const PAGE_PAUSE: Duration = Duration::from_secs(1);

/// The objects that the PACS has of a study, and whether it counts them itself.
async fn extent(pacs: &mut Session, uid: &str) -> Result<(u32, bool), HarvestError> {
    let Some(mut listing) = pacs.study(uid).await?.and_then(|mut all| all.pop()) else { return Ok((0, true)) };
    if listing.objects > 0 {
        return Ok((listing.objects, true));
    }
    pacs.add_series(&mut listing).await?;
    let mut count = listing.objects_stated();
    for series in &listing.series {
        if series.objects == 0 {
            count = count.saturating_add(pacs.images(uid, &series.description.series).await?.len().max(1) as u32);
        }
    }
    Ok((count, false))
}

impl Harvests {
    /// Whether a study that is listed for the first time is a new examination. The first pass finds the PACS's stock,
    /// of which only today's are.
    pub(super) fn is_new(&self, study: &Description, has_polled: bool) -> Result<bool, HarvestError> {
        let (today, days) = (self.standards.today()?, if has_polled { RECENT_DAYS } else { 0 });
        Ok(Day::parse(&study.study_date).is_some_and(|day| (-1..=days).contains(&today.since(day))))
    }

    /// Schedules a listed study if it is declared and may be recognised. Only a long pass repeats what has failed.
    pub(super) fn schedule_listed(&self, study: &Description, scope: Scope) -> Result<(), HarvestError> {
        let (view, uid) = (self.catalogue.view(), &study.study);
        // A merge, a restore or a reopened case may have come after the eviction.
        if scope != Scope::Recent && cache::is_evicted(view, uid)? && self.is_needed_here(uid)? {
            return Ok(self.catalogue.schedule(uid, Lane::Live, Job::default())?);
        }
        if !declared::is_declared(view, uid)?
            || !self.standards.may_be_valid(&study.study_date)?
            || (scope == Scope::Recent && cache::was_requested(view, uid)?)
        {
            return Ok(());
        }
        let is_arriving = declared::was_new(view, uid)?;
        let lane = if is_arriving { Lane::Live } else { Lane::Backlog };
        Ok(self.catalogue.schedule(uid, lane, Job { is_arriving, ..Job::default() })?)
    }

    fn is_needed_here(&self, uid: &str) -> Result<bool, HarvestError> {
        let Some((study, _)) = self.followed(uid)? else { return Ok(false) };
        Ok(self.retention.needs_images(&study)?)
    }

    pub(super) async fn run_lane(&self, settings: &Settings, lane: Lane) {
        let mut after = String::new();
        loop {
            if let Err(error) = self.run_page(settings, lane, &mut after).await {
                // The passes report a PACS that does not answer.
                tracing::debug!(%error, "failed to retrieve scheduled studies; will retry");
                self.runtime.sleep(Duration::from_secs(settings.poll_seconds.into())).await;
            }
            self.runtime.sleep(PAGE_PAUSE).await;
        }
    }

    /// Runs the due jobs among the next ones. After an error the others are left for the next time.
    async fn run_page(&self, settings: &Settings, lane: Lane, after: &mut String) -> Result<(), HarvestError> {
        if lane == Lane::Backlog && !self.has_room_for_backlog(settings)? {
            return Ok(());
        }
        let page = self.next_jobs(settings, lane, after)?;
        let mut running = futures::stream::FuturesUnordered::new();
        let (limit, mut outcome) = (if lane == Lane::Live { LIVE_RETRIEVALS_MAX } else { 1 }, Ok(()));
        for (uid, job) in page {
            if outcome.is_err() || (lane == Lane::Backlog && !self.has_room_for_backlog(settings)?) {
                break;
            }
            if self.is_due(&job) {
                running.push(self.run_job(settings, lane, uid, job));
            }
            if running.len() == limit {
                outcome = running.next().await.unwrap_or(Ok(()));
            }
        }
        while let Some(next) = running.next().await {
            outcome = outcome.and(next);
        }
        outcome
    }

    fn is_due(&self, job: &Job) -> bool {
        self.now_ms().abs_diff(job.looked_ms) >= self.config.quiet_period_ms << job.attempts.min(ATTEMPTS_MAX)
    }

    fn next_jobs(
        &self,
        settings: &Settings,
        lane: Lane,
        after: &mut String,
    ) -> Result<Vec<(String, Job)>, HarvestError> {
        let view = self.catalogue.view();
        if lane == Lane::Live {
            let page = declared::jobs_after(view, lane, after, PAGE)?;
            *after = page.get(PAGE - 1).map(|(uid, _)| uid.clone()).unwrap_or_default();
            return Ok(page);
        }
        self.catalogue.order_backlog_jobs()?;
        let (page, mut unregistered) = (self.catalogue.backlog_jobs(after, BACKLOG_PAGE)?, 0);
        // The cursor only passes jobs that cannot run now. Beyond a page of unregistered studies, none can.
        for (uid, job) in &page {
            if backlog::contains(view, uid)? {
                unregistered += 1;
            } else if self.is_due(job)
                && backlog::open_study(view, uid)?.is_none()
                && declared::entry(view, uid)?.is_some_and(|it| it.device == settings.device)
            {
                after.clear();
            }
        }
        if unregistered == BACKLOG_PAGE {
            after.clear();
        }
        Ok(page)
    }

    fn has_room_for_backlog(&self, settings: &Settings) -> Result<bool, HarvestError> {
        Ok(self.is_within_hours(settings)
            && !self.is_cache_full.load(Ordering::Relaxed)
            && !self.ledger.is_short_of_quota()?)
    }

    async fn run_job(&self, settings: &Settings, lane: Lane, uid: String, job: Job) -> Result<(), HarvestError> {
        let is_wanted = declared::presence(self.catalogue.view(), &uid)? == Presence::Present
            && (!self.registrations.is_retracted(&uid)? || self.is_needed_here(&uid)?);
        let Some((study, entry)) = self.followed(&uid)?.filter(|_| is_wanted) else {
            return Ok(self.catalogue.reschedule(&uid, lane, None)?);
        };
        // A retrieved study is registered as live work, so an old one first gets its keys from the backfill pool.
        let is_early = lane == Lane::Backlog && matches!(study.phase, Phase::Receiving { .. });
        if is_early || entry.device != settings.device {
            return Ok(());
        }
        self.catalogue.engine().check_room()?;
        let next = self.look(settings, &study, job).await?;
        let next = next.filter(|it| it.attempts < ATTEMPTS_MAX).map(|it| Job { looked_ms: self.now_ms(), ..it });
        Ok(self.catalogue.reschedule(&uid, lane, next)?)
    }

    /// Retrieves a study unless it has grown since the last look. Returns the next job, if it needs one.
    async fn look(&self, settings: &Settings, study: &StudyRecord, job: Job) -> Result<Option<Job>, HarvestError> {
        let (view, uid) = (self.catalogue.view(), &study.description.study);
        let interval = Duration::from_secs(1) / settings.queries_per_second.max(1);
        let mut pacs = self.session(&settings.device, &settings.site, interval)?;
        let (objects, is_counted) = extent(&mut pacs, uid).await?;
        pacs.client.release().await;
        if job.seen.map_or(job.is_arriving, |seen| seen < objects) {
            return Ok(Some(Job { is_arriving: true, seen: Some(objects), ..Job::default() }));
        }
        let again = Job { attempts: job.attempts + 1, ..job };
        // A job that has `seen` a settled study only watches for growth, and leaves it evicted.
        let is_needed = job.is_arriving || job.seen.is_none() || declared::is_incomplete(view, uid)?;
        if is_needed && self.catalogue.pins().request(uid).await.is_err() {
            return Ok(Some(again));
        }
        // Without counts, no poll shows that a study has grown.
        let is_watched = (!is_counted && job.seen.is_some()) || declared::is_incomplete(view, uid)?;
        Ok(is_watched.then_some(Job { is_arriving: false, ..again }))
    }
}
