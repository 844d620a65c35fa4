//! Runs the harvests: sends each plan's queries, and declares the studies that they find.

use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt;
use futures::future::{self, join_all};
use tessera_policy::Uid;

use super::job::{Progress, Scope, Settings};
use super::session::{Session, row};
use super::{HarvestError, Harvests};
use crate::catalogue::declared::{self, Entry, Listing, State};
use crate::catalogue::{STUDY_OBJECTS_MAX, StudyRecord, holds, outside, patient_of, study, summary};
use crate::lock;

const RETRY_PAUSE_MIN: Duration = Duration::from_secs(1);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(300);
/// How often an idle harvest looks whether a pass is due.
const IDLE_PAUSE: Duration = Duration::from_secs(1);

impl Harvests {
    /// A change of any settings restarts all harvests from their stored progress.
    pub(super) async fn run(self: Arc<Self>) -> Result<(), HarvestError> {
        loop {
            let all = Settings::all(self.catalogue.view())?;
            let running = join_all(all.iter().filter(|it| !it.is_paused).map(|settings| self.keep_running(settings)));
            future::select(pin!(self.changed.fired()), pin!(running.then(|_| future::pending::<()>()))).await;
        }
    }

    async fn keep_running(&self, settings: &Settings) {
        let mut retry_pause = RETRY_PAUSE_MIN;
        loop {
            let Err(error) = self.run_due_passes(settings).await else {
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

    async fn run_due_passes(&self, settings: &Settings) -> Result<(), HarvestError> {
        let (catalogue, device) = (&self.catalogue, &settings.device);
        let mut progress = Progress::read(catalogue.view(), device)?;
        progress.start_due(settings, self.now_ms());
        if progress.passes.is_empty() || !self.is_within_hours(settings) {
            return Ok(());
        }
        let interval = Duration::from_secs(1) / settings.queries_per_second.max(1);
        let mut pacs = self.session(device, &settings.site, interval)?;
        while let Some(pass) = progress.passes.last_mut() {
            catalogue.engine().check_room()?;
            match pass.plan.next() {
                None => progress.finish(self.now_ms()),
                Some(window) => {
                    let (listings, end) = pacs.studies(&window).await?;
                    lock(&self.errors).remove(device);
                    let rows: Vec<_> = listings.iter().map(row).collect();
                    for listing in listings.into_iter().filter(|it| !it.description.study.is_empty()) {
                        self.take(&mut pacs, settings, listing, pass.scope).await?;
                    }
                    pass.plan.record(&rows, end);
                }
            }
            progress.queries += std::mem::take(&mut pacs.queries);
            progress.unreadable += std::mem::take(&mut pacs.unreadable);
            progress.start_due(settings, self.now_ms());
            catalogue.submit(progress.batch(device))?;
            if !self.is_within_hours(settings) {
                break;
            }
        }
        pacs.client.release().await;
        Ok(())
    }

    /// Brings the catalogue up to date with one listed study.
    async fn take(
        &self,
        pacs: &mut Session,
        settings: &Settings,
        mut listing: Listing,
        scope: Scope,
    ) -> Result<(), HarvestError> {
        let (catalogue, device, uid) = (&self.catalogue, &settings.device, listing.description.study.clone());
        let entry = declared::entry(catalogue.view(), &uid)?;
        if self.is_settled(device, entry.as_ref(), &listing, scope)? {
            return Ok(());
        }
        let known = study(catalogue.view(), &uid)?;
        if let Some(study) = &known
            && !self.update_objects(pacs, settings, study, entry.as_ref(), &mut listing).await?
        {
            return Ok(());
        }
        match known {
            Some(study) if !study.is_declared() => {}
            None if outside::is_study(catalogue.view(), &uid)? => {}
            study => {
                let is_usable = Uid::parse(&uid).is_ok()
                    && pacs.add_series(&mut listing).await?
                    && (listing.objects_stated() as usize) < STUDY_OBJECTS_MAX;
                if !is_usable {
                    return Ok(catalogue.skip_listed(device, &listing, State::Unusable)?);
                }
                if study.is_none() && pacs.has_sharing_mark(&listing).await? {
                    return Ok(catalogue.skip_listed(device, &listing, State::Outside)?);
                }
            }
        }
        Ok(catalogue.declare(device, &settings.site, &listing, self.now_ms()).map(drop)?)
    }

    /// Retrieves a study of which objects are here, if the PACS has more or names another patient now. Returns `false` if
    /// the next pass must try again.
    async fn update_objects(
        &self,
        pacs: &mut Session,
        settings: &Settings,
        study: &StudyRecord,
        entry: Option<&Entry>,
        listing: &mut Listing,
    ) -> Result<bool, HarvestError> {
        let (catalogue, uid, state) = (&self.catalogue, &study.description.study, entry.map(|it| it.state));
        let is_same = summary::is_same_patient(catalogue.view(), study, &listing.description)?;
        let has_moved = !is_same && entry.is_some_and(|it| it.patient != patient_of(&listing.description));
        if study.is_declared() {
            return Ok(!has_moved
                || study.bytes == 0
                || catalogue.pins().request(uid).await.is_ok()
                || !holds::resends(catalogue.view(), uid)?.is_empty());
        }
        if !has_moved && (!is_same || self.registrations.is_withdrawn(uid)?) {
            return Ok(true);
        }
        if !has_moved && !matches!(state, Some(State::Retrieved | State::Received)) {
            if listing.objects == 0 {
                pacs.add_series(listing).await?;
            }
            if self.is_complete(listing)? {
                return Ok(true);
            }
            // Without its fingerprint, the entry is not settled.
            let unsettled = Listing { fingerprint: [0; 16], ..listing.clone() };
            catalogue.declare(&settings.device, &settings.site, &unsettled, self.now_ms())?;
            // A device that sends to both may not have finished.
            if self.now_ms().abs_diff(study.last_received_ms) < self.config.quiet_period_ms {
                return Ok(false);
            }
        }
        Ok(catalogue.pins().request(uid).await.is_ok())
    }

    /// Whether a listed study needs no further query.
    fn is_settled(
        &self,
        device: &str,
        entry: Option<&Entry>,
        listing: &Listing,
        scope: Scope,
    ) -> Result<bool, HarvestError> {
        let Some(entry) = entry else { return Ok(false) };
        // Without a count, only its series show that a study has grown.
        let may_have_grown = listing.objects == 0 && scope == Scope::Recent && entry.state == State::Declared;
        let is_unchanged = entry.fingerprint == listing.fingerprint && !may_have_grown;
        Ok(match entry.state {
            State::Unusable => false,
            State::Outside => true,
            _ if entry.device != device => self.pacs.is_registered(&entry.device),
            _ => is_unchanged || self.registrations.is_withdrawn(&listing.description.study)?,
        })
    }
}
