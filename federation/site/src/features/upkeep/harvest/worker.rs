//! Runs the harvests: sends each plan's queries, and declares the studies that they find.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{self, BoxFuture, join_all};
use tessera_clinical::Day;
use tessera_policy::Uid;

use super::job::{Progress, RECENT_DAYS, Scope};
use super::reader::{Answered, Reader};
use super::session::Session;
use super::{HarvestError, Harvests};
use crate::catalogue::declared::{self, Entry, Lane, Listing, Presence, State};
use crate::catalogue::feed::{Change, Follower};
use crate::catalogue::ownership::{self, Ownership};
use crate::catalogue::{STUDY_OBJECTS_MAX, StudyRecord, holds, outside, patient_of, sources, study, summary};
use crate::features::pacs::Settings;
use crate::lock;

const RETRY_PAUSE_MIN: Duration = Duration::from_secs(1);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(300);
/// How often an idle harvest looks whether a pass is due.
pub(super) const IDLE_PAUSE: Duration = Duration::from_secs(1);
/// After so many studies of one answer, a poll may interrupt a longer pass.
const STEP_STUDIES: usize = 32;

impl Harvests {
    /// A change of any settings restarts all harvests from their stored progress.
    pub(super) async fn run(self: Arc<Self>) -> Result<(), HarvestError> {
        loop {
            let all = Settings::all(self.catalogue.view())?;
            let running = join_all(all.iter().map(|settings| self.run_one(settings)));
            future::select(pin!(self.changed.fired()), pin!(running.then(|_| future::pending::<()>()))).await;
        }
    }

    async fn run_one(&self, settings: &Settings) {
        let reassigning = self.run_reassignments(&settings.device);
        if settings.is_paused {
            future::join(self.report_while_paused(settings), reassigning).await;
            return;
        }
        let (live, backlog) = (self.run_lane(settings, Lane::Live), self.run_lane(settings, Lane::Backlog));
        let assigning = future::join(reassigning, self.run_due(settings));
        future::join5(self.keep_running(settings), live, backlog, self.run_wanted(settings), assigning).await;
    }

    /// Whether a pass can go on now. The hours do not limit polls.
    fn may_list(&self, settings: &Settings, progress: &Progress) -> bool {
        progress.passes.last().is_some_and(|pass| pass.scope == Scope::Recent || self.is_within_hours(settings))
    }

    async fn keep_running(&self, settings: &Settings) {
        let mut retry_pause = RETRY_PAUSE_MIN;
        // One for the longer pass, and one for the polls.
        let mut readers = [Reader::default(), Reader::default()];
        loop {
            let Err(error) = self.run_due_passes(settings, &mut readers).await else {
                retry_pause = RETRY_PAUSE_MIN;
                self.runtime.sleep(IDLE_PAUSE).await;
                continue;
            };
            let error = self.worded(&error);
            match lock(&self.errors).insert(settings.device.clone(), error.clone()) {
                Some(_) => retry_pause = RETRY_PAUSE_MAX.min(retry_pause * 2),
                None => {
                    tracing::warn!(device = settings.device, %error, "the harvest is interrupted; will retry");
                    retry_pause = RETRY_PAUSE_MIN;
                }
            }
            self.runtime.sleep(retry_pause).await;
        }
    }

    async fn run_due_passes(&self, settings: &Settings, readers: &mut [Reader; 2]) -> Result<(), HarvestError> {
        let (catalogue, device) = (&self.catalogue, &settings.device);
        let mut progress = Progress::read(catalogue.view(), device)?;
        let before = (progress.requested, progress.passes.len());
        progress.start_due(settings, self.now_ms());
        self.report_coverage(settings, &progress)?;
        if !self.may_list(settings, &progress) {
            // Polls are timed from the start of the pass that waits.
            if before != (progress.requested, progress.passes.len()) {
                catalogue.submit(progress.batch(device))?;
            }
            return Ok(());
        }
        let interval = Duration::from_secs(1) / settings.queries_per_second.max(1);
        let mut pacs = self.session(device, &settings.site, interval)?;
        // One answer of the longer pass, and one of the poll that has interrupted it.
        let (mut swept, mut answers) = (String::new(), [None::<Answered>, None]);
        while self.may_list(settings, &progress) {
            let has_polled = progress.finished[Scope::Recent as usize].is_some();
            let is_narrow = progress
                .passes
                .last()
                .is_some_and(|it| it.scope == Scope::Recent && !progress.is_wide(settings, it.started_ms));
            let Some(pass) = progress.passes.last_mut() else { break };
            catalogue.engine().check_room()?;
            match pass.plan.next() {
                None => {
                    if is_narrow || self.sweep(&mut pacs, pass, &mut swept).await? {
                        if pass.scope != Scope::Recent {
                            swept.clear();
                        }
                        self.forget_skipped(device, pass).await?;
                        progress.finish(self.now_ms());
                    }
                    lock(&self.errors).remove(device);
                }
                Some(window) => {
                    let slot = usize::from(pass.scope == Scope::Recent);
                    let answer = match answers[slot].take() {
                        None => readers[slot].read(&mut pacs, pass, &window).await?,
                        answer => answer,
                    };
                    let Some(mut answer) = answer else {
                        pass.plan.record_stall();
                        catalogue.submit(progress.batch(device))?;
                        continue;
                    };
                    lock(&self.errors).remove(device);
                    let step = answer.left.split_off(answer.left.len().saturating_sub(STEP_STUDIES));
                    self.take_step(&mut pacs, settings, step, pass.scope, has_polled).await?;
                    // A narrower query may miss it, so an answer for a single day counts even if it is capped.
                    let is_narrowest =
                        pass.plan.is_complete(&answer.rows, answer.end) || window.is_within_day_or_undated();
                    if is_narrowest && answer.rows.iter().any(|it| it.study.is_empty()) {
                        self.skip_unreadable(device, &window)?;
                    }
                    match answer.left.is_empty() {
                        true => readers[slot].record(&mut pass.plan, answer),
                        false => answers[slot] = Some(answer),
                    }
                    if answers.iter().all(Option::is_none) {
                        pacs.forget_infants();
                    }
                }
            }
            progress.queries += std::mem::take(&mut pacs.queries);
            progress.unreadable += std::mem::take(&mut pacs.unreadable);
            progress.start_due(settings, self.now_ms());
            self.report_coverage(settings, &progress)?;
            catalogue.submit(progress.batch(device))?;
        }
        pacs.client.release().await;
        Ok(())
    }

    /// Takes some studies of an answer, the last one first.
    async fn take_step(
        &self,
        pacs: &mut Session,
        settings: &Settings,
        step: Vec<Listing>,
        scope: Scope,
        has_polled: bool,
    ) -> Result<(), HarvestError> {
        let mut new = Vec::new();
        for listing in &step {
            let (view, uid) = (self.catalogue.view(), &listing.description.study);
            if scope != Scope::Recent
                && declared::entry(view, uid)?.is_none()
                && sources::get(view, &settings.device, uid)?.is_none()
            {
                new.push(listing);
            }
        }
        pacs.prefetch_series(new).await;
        for listing in step.into_iter().rev() {
            self.take(pacs, settings, listing, scope, has_polled).await?;
        }
        Ok(())
    }

    /// Brings the catalogue up to date with one listed study.
    pub(super) fn take<'a>(
        &'a self,
        pacs: &'a mut Session,
        settings: &'a Settings,
        listing: Listing,
        scope: Scope,
        has_polled: bool,
    ) -> BoxFuture<'a, Result<(), HarvestError>> {
        match self.is_cloud(&settings.device) {
            true => self.take_from_cloud(pacs, settings, listing, scope, has_polled).boxed(),
            false => self.take_for_site(pacs, settings, listing, scope, has_polled).boxed(),
        }
    }

    /// The same once `settings` name the study's site.
    pub(super) async fn take_for_site(
        &self,
        pacs: &mut Session,
        settings: &Settings,
        listing: Listing,
        scope: Scope,
        has_polled: bool,
    ) -> Result<(), HarvestError> {
        let (catalogue, view, uid) = (&self.catalogue, self.catalogue.view(), &*listing.description.study);
        let (entry, device) = (declared::entry(view, uid)?, &settings.device);
        let Some(study) = study(view, uid)? else {
            return match entry {
                Some(Entry { state: State::Outside, .. }) => Ok(()),
                _ => self.take_new(pacs, settings, listing, has_polled).await,
            };
        };
        let entry = entry.filter(|it| State::INDEXED.contains(&it.state));
        let is_erased = self.registrations.is_retracted(uid)? && !declared::is_deleted(view, uid)?;
        let is_siblings = study.site != settings.site
            && entry.as_ref().is_none_or(|it| it.state == State::Held || it.device != *device);
        if is_siblings && ownership::lacks_images(view, &study)? {
            match self.ownership_after(pacs, &study, &settings.site, &listing).await? {
                Ownership::Stays => {}
                Ownership::PassesToSender if !is_erased => {
                    return self.take_new(pacs, settings, listing, has_polled).await;
                }
                Ownership::PassesToSender | Ownership::Disputed => self.set_skipped(device, &listing, true)?,
            }
        }
        if is_erased || is_siblings {
            if entry.is_none() {
                catalogue.declare(device, &settings.site, &listing, self.now_ms())?;
            }
            return Ok(());
        }
        // A device that sends to both may have been faster than the poll.
        if entry.is_none() && self.is_new(&listing.description, has_polled)? {
            catalogue.mark_new(uid)?;
        }
        let stays = match entry.as_ref().filter(|it| it.device != *device) {
            // A removed PACS's study is taken over only if nothing of it would be lost, changed or reopened.
            Some(entry) if self.is_removed(&entry.device) => {
                declared::is_deleted(view, uid)? || self.difference(pacs, &study, entry).await?.is_some()
            }
            Some(_) => self.followed(uid)?.is_some(),
            None => false,
        };
        match &entry {
            // It follows the PACS that listed it first. Another one can only dispute its patient.
            Some(entry) if entry.device != *device && stays => {
                let is_other =
                    !summary::is_same_patient(view, &study, &listing.description)? && !declared::is_deleted(view, uid)?;
                return Ok(catalogue
                    .set_claim(uid, device, Vec::from_iter(is_other.then(|| listing.description.clone())))
                    .map(drop)?);
            }
            Some(entry) if entry.device == *device && self.is_settled(&study, entry, &listing, scope)? => {
                self.note_age(pacs, &listing.description)?;
                self.schedule_listed(&listing.description, scope)?;
                return Ok(catalogue.update_sighting(uid, |it| it.confirmed_ms = self.now_ms())?);
            }
            // Before it changes its PACS, so that it leaves the absences of the removed one.
            Some(entry) if entry.device != *device => self.set_present(uid).await?,
            _ => {}
        }
        let Some(current) = self.reconcile_in_pass(pacs, uid).await? else { return Ok(()) };
        self.schedule_listed(&current.description, scope)?;
        if !study.is_declared() && self.add_objects(pacs, settings, &study, entry.as_ref(), &current).await? {
            catalogue.declare(device, &settings.site, &current, self.now_ms())?;
        }
        // A failed retrieval changes no record, but a patient may be waiting for the report that it lacks.
        catalogue.feed.remind(Follower::TextedFilms, [Change::Study(uid.to_owned())]);
        Ok(())
    }

    /// Asks whether a PACS has the images of a study that another site's additions have created.
    async fn ownership_after(
        &self,
        pacs: &mut Session,
        study: &StudyRecord,
        site: &str,
        listing: &Listing,
    ) -> Result<Ownership, HarvestError> {
        let mut listing = listing.clone();
        pacs.add_series(&mut listing).await?;
        Ok(ownership::after_listing(self.catalogue.view(), study, site, &listing)?)
    }

    pub(super) async fn take_new(
        &self,
        pacs: &mut Session,
        settings: &Settings,
        mut listing: Listing,
        has_polled: bool,
    ) -> Result<(), HarvestError> {
        let (catalogue, device) = (&self.catalogue, &settings.device);
        let mut is_outside = outside::is_study(catalogue.view(), &listing.description.study)?;
        if is_outside && let Some(own) = study(catalogue.view(), &listing.description.study)? {
            // A study that was sent to another site's PACS is listed there under that site's patient ID.
            if own.site != settings.site {
                return Ok(());
            }
            is_outside = own.patient != patient_of(&listing.description);
        }
        if !is_outside {
            let is_usable = Uid::parse(&listing.description.study).is_ok()
                && pacs.add_prefetched_series(&mut listing).await?
                && (listing.objects_stated() as usize) < STUDY_OBJECTS_MAX;
            if !is_usable {
                return Ok(self.skip_unusable(pacs, &listing)?);
            }
            if pacs.has_sharing_mark(&listing).await? {
                return Ok(catalogue.skip_listed(device, &listing, State::Outside)?);
            }
            self.note_age(pacs, &listing.description)?;
        }
        let is_new = self.is_new(&listing.description, has_polled)?;
        if is_new {
            catalogue.mark_new(&listing.description.study)?;
        }
        // An old study is no longer arriving, so it is quiet at once.
        let oldest_recent = Day::at(self.now_ms(), 0).plus(-RECENT_DAYS - 1);
        let is_old = Day::parse(&listing.description.study_date).is_some_and(|day| day < oldest_recent);
        let received_ms = self.now_ms().saturating_sub(if is_old { self.config.quiet_period_ms } else { 0 });
        match catalogue.declare(device, &settings.site, &listing, received_ms)? {
            State::Declared => {
                if !is_new {
                    catalogue.add_to_backlog(&listing.description.study, self.now_ms())?;
                }
                self.set_skipped(device, &listing, false)?;
                self.note(&listing).and_then(|()| self.schedule_listed(&listing.description, Scope::Recent))
            }
            _ => Ok(()),
        }
    }

    /// Retrieves the rest of a pinned study if the PACS has more. Returns `false` if the next pass must try again.
    async fn add_objects(
        &self,
        pacs: &mut Session,
        settings: &Settings,
        study: &StudyRecord,
        entry: Option<&Entry>,
        listing: &Listing,
    ) -> Result<bool, HarvestError> {
        let is_held = entry.is_none_or(|it| it.state == State::Held);
        // Without counts, any change may be growth.
        let has_changed = !is_held && entry.is_some_and(|it| it.fingerprint != listing.fingerprint);
        let may_have_grown = declared::is_incomplete(self.catalogue.view(), &study.description.study)?
            || (listing.objects_stated() == 0 && (has_changed || self.lists_more(pacs, listing).await?));
        if !summary::is_same_patient(self.catalogue.view(), study, &listing.description)?
            || (!may_have_grown && self.is_complete(listing)?)
        {
            return Ok(true);
        }
        self.unsettle(&settings.device, &settings.site, listing)?;
        // A device that sends to both may not have finished.
        if is_held && self.now_ms().abs_diff(study.last_received_ms) < self.config.quiet_period_ms {
            return Ok(false);
        }
        Ok(self.catalogue.pins().request(&study.description.study).await.is_ok())
    }

    /// Whether a listed study needs no further query.
    fn is_settled(
        &self,
        study: &StudyRecord,
        entry: &Entry,
        listing: &Listing,
        scope: Scope,
    ) -> Result<bool, HarvestError> {
        let (view, uid) = (self.catalogue.view(), &study.description.study);
        // Without a count, only its series and images show that a pinned study has changed.
        let may_differ = (listing.objects == 0 && scope != Scope::Recent && !study.is_declared())
            || (scope == Scope::Everything && declared::is_incomplete(view, uid)?);
        let is_reconciled = declared::sighting(view, uid)?.map_or(study.is_declared(), |it| {
            let is_as_stated = it.objects == listing.objects && it.stated.as_ref() == Some(&listing.description);
            it.confirmed_ms > 0 && (study.is_declared() || is_as_stated)
        });
        Ok(entry.fingerprint == listing.fingerprint
            && !may_differ
            && is_reconciled
            && declared::presence(view, uid)? == Presence::Present
            && holds::claims(view, uid)?.is_empty())
    }
}
