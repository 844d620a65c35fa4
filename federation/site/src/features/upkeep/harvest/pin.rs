//! Retrieves a harvested study from its PACS, checks that it is complete and the patient's, and pins it.
//!
//! The objects go through ordinary ingest, which quarantines those of another patient.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;

use super::reconcile::series_id;
use super::session::Session;
use super::{FailedPin, HarvestError, Harvests, Method, PacsError};
use crate::catalogue::declared::{self, Listing, State};
use crate::catalogue::pins::PinError;
use crate::catalogue::{self, ObjectRecord, StudyRecord, cache, holds};
use crate::lock;

const RETRIEVALS_MAX: usize = 4;

impl Harvests {
    /// Carries out the requests to pin studies. Neither the rate, the hours nor a pause applies to them.
    pub(super) async fn run_pins(self: Arc<Self>) -> Result<(), HarvestError> {
        let this = &*self;
        let jobs = futures::stream::repeat(()).then(|()| this.catalogue.pins().next());
        jobs.for_each_concurrent(RETRIEVALS_MAX, |job| async move {
            let outcome = this.pin(&job.study).await;
            let outcome = this.report(&job.study, ("retrieve", "from"), outcome);
            job.finish(outcome);
        })
        .await;
        Ok(())
    }

    /// Words a failure, and keeps it for the status.
    pub(super) fn report<T>(
        &self,
        study: &str,
        (verb, preposition): (&str, &str),
        outcome: Result<T, HarvestError>,
    ) -> Result<T, PinError> {
        let mut last = lock(&self.failed_pin);
        last.take_if(|it| it.study == study);
        outcome.map_err(|error| {
            let cause = self.worded(&error);
            let why = format!("cannot {verb} study {study} {preposition} the PACS: {cause}");
            tracing::warn!(error = %cause, "failed to {verb} a study {preposition} the PACS");
            // These have warnings of their own, which end when they are settled.
            if !matches!(error, HarvestError::NotInPacs | HarvestError::Disputed) {
                *last = Some(FailedPin { study: study.to_owned(), why: why.clone(), at_ms: self.now_ms() });
            }
            if error.is_retryable() { PinError::Unavailable(why) } else { PinError::Failed(why) }
        })
    }

    async fn pin(&self, uid: &str) -> Result<(), HarvestError> {
        let (study, view) = (self.study(uid)?, self.catalogue.view());
        let entry = declared::entry(view, uid)?.ok_or(HarvestError::NotInPacs)?;
        self.check_patient(uid)?;
        let mut pacs = self.session(&entry.device, &study.site, Duration::ZERO)?;
        let pinned = self.pin_with(&mut pacs, &study, entry.state).await;
        self.catalogue.end_retrieval(uid, self.now_ms())?;
        self.retrieved.fire();
        if matches!(pinned, Err(HarvestError::NotInPacs)) {
            self.withdraw_few(&mut pacs).await?;
        }
        pacs.client.release().await;
        pinned
    }

    async fn pin_with(&self, pacs: &mut Session, study: &StudyRecord, state: State) -> Result<(), HarvestError> {
        let (view, uid) = (self.catalogue.view(), &study.description.study);
        let was_evicted = cache::is_evicted(view, uid)?;
        let listing = match self.reconcile(pacs, uid).await {
            // The PACS's objects wait in the quarantine, and join what is here if an operator moves the study.
            Err(HarvestError::Disputed) if was_evicted || (study.is_declared() && study.bytes > 0) => {
                self.retrieve(pacs, &Listing { description: study.description.clone(), ..Listing::default() }, true)
                    .await?;
                return Err(HarvestError::Disputed);
            }
            listing => listing?,
        };
        let is_lacking = cache::is_evicted(view, uid)? || declared::is_incomplete(view, uid)?;
        if is_lacking || listing.objects_stated() == 0 || !self.is_complete(&listing)? {
            self.obtain(pacs, &listing).await?;
        }
        if was_evicted {
            // Other bytes than before have opened a revision.
            self.catalogue.register_at_once(uid)?;
        }
        let ticket = self.catalogue.pin(uid, if state == State::Held { state } else { State::Retrieved })?;
        self.catalogue.update_sighting(uid, |it| _ = it.stated.get_or_insert(listing.description))?;
        Ok(self.store.durable(ticket).await?)
    }

    /// Tries each method until one brings objects.
    pub(super) async fn retrieve(
        &self,
        pacs: &mut Session,
        listing: &Listing,
        is_whole: bool,
    ) -> Result<(), HarvestError> {
        pacs.client.release().await;
        pacs.client.file_under(&self.study(&listing.description.study)?.site, &listing.description.issuer);
        self.catalogue.begin_retrieval(&listing.description.study, &pacs.device, self.now_ms())?;
        let (before, mut first_error) = (self.objects_present(listing)?, None);
        for method in pacs.methods() {
            let retrieved = self.retrieve_by(method, pacs, listing, is_whole).await;
            self.check_patient(&listing.description.study)?;
            match retrieved {
                Ok(()) => return Ok(()),
                Err(error) if error.expected_objects().is_some() && self.objects_present(listing)? > before => {
                    return Err(error);
                }
                Err(error) if matches!(first_error, None | Some(HarvestError::Pacs(PacsError::Unsupported(_)))) => {
                    first_error = Some(error);
                }
                Err(_) => {}
            }
        }
        first_error.map_or(Ok(()), Err)
    }

    async fn retrieve_by(
        &self,
        method: Method,
        pacs: &mut Session,
        listing: &Listing,
        is_whole: bool,
    ) -> Result<(), HarvestError> {
        let (view, uid) = (self.catalogue.view(), &*listing.description.study);
        let in_series = listing.series.iter().map(|it| u64::from(it.objects)).sum::<u64>();
        let are_counted = listing.series.iter().all(|it| it.objects > 0) && in_series >= listing.objects.max(1).into();
        let mut requests = Vec::new();
        if !is_whole && are_counted && self.objects_held(listing)? > 0 && !cache::is_evicted(view, uid)? {
            for series in &listing.series {
                if declared::objects_held(view, &series.description)? < series.objects {
                    requests.push(Some(&*series.description.series));
                }
            }
        }
        if requests.is_empty() {
            requests.push(None);
        }
        let (mut sent, started_ms) = (0, self.now_ms());
        for series in requests {
            sent += pacs.client.retrieve(method, uid, series).await?;
        }
        if method == Method::Move {
            let expected = sent.max(listing.objects_stated() as usize);
            self.await_objects(listing, if expected == 0 { usize::MAX } else { expected }).await?;
        }
        // A capped list of series does not show all that came from the PACS.
        let objects = catalogue::objects_of(view, uid, None)?;
        self.catalogue.update_sighting(uid, |sighting| {
            let is_new = |it: &&ObjectRecord| it.receipt.received_ms >= started_ms && !declared::is_attached(it);
            for object in objects.iter().filter(is_new) {
                sighting.series.entry(series_id(&object.description.series)).or_default();
            }
        })?;
        let sent = sent.saturating_sub(self.catalogue.lift_dismissed(uid, &pacs.device)?);
        let (held, expected) = (self.objects_present(listing)?, sent.max(listing.objects_stated() as usize).max(1));
        if held >= expected && self.is_complete(listing)? && !cache::is_evicted(view, uid)? {
            Ok(())
        } else {
            Err(HarvestError::Incomplete { held, expected })
        }
    }

    /// Whether the study and each of its series have at least the objects that the PACS counts. Instances are not
    /// listed, because a PACS caps those answers too.
    pub(super) fn is_complete(&self, listing: &Listing) -> Result<bool, HarvestError> {
        let view = self.catalogue.view();
        for series in &listing.series {
            if declared::objects_held(view, &series.description)? < series.objects {
                return Ok(false);
            }
        }
        Ok(self.objects_held(listing)? >= listing.objects_stated() as usize)
    }

    /// An imported report looks like an attached one, but is in one of the PACS's series. So is a forwarded result.
    fn objects_held(&self, listing: &Listing) -> Result<usize, HarvestError> {
        let (view, uid) = (self.catalogue.view(), &listing.description.study);
        let mut objects = catalogue::objects_of(view, uid, None)?;
        objects.extend(declared::excluded(view, uid)?);
        let results =
            BTreeSet::from_iter(catalogue::algorithms::outputs(view, uid)?.into_iter().map(|it| it.object.hash));
        let may_be_local = |it: &catalogue::ObjectRecord| declared::is_attached(it) || results.contains(&it.hash);
        let is_listed = |series: &str| listing.series.iter().any(|it| it.description.series == series);
        Ok(objects.iter().filter(|it| !may_be_local(it) || is_listed(&it.description.series)).count())
    }

    /// Those of them that are not evicted.
    pub(super) fn objects_present(&self, listing: &Listing) -> Result<usize, HarvestError> {
        let evicted = cache::evicted(self.catalogue.view(), &listing.description.study)?;
        Ok(self.objects_held(listing)?.saturating_sub(evicted.len()))
    }

    pub(super) fn check_patient(&self, uid: &str) -> Result<(), HarvestError> {
        let is_disputed = !holds::resends(self.catalogue.view(), uid)?.is_empty();
        if is_disputed { Err(HarvestError::OtherPatient) } else { Ok(()) }
    }
}
