//! Retrieves a harvested study from its PACS, checks that it is complete and the patient's, and pins it.
//!
//! The objects go through ordinary ingest, which quarantines those of another patient.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;

use super::{FailedPin, HarvestError, Harvests, Method, PacsClient, PacsError};
use crate::catalogue::declared::{self, Listing, State};
use crate::catalogue::pins::PinError;
use crate::catalogue::{self, holds, summary};
use crate::lock;

const RETRIEVALS_MAX: usize = 4;

impl Harvests {
    /// Carries out the requests to pin studies. Neither the rate, the hours nor a pause applies to them.
    pub(super) async fn run_pins(self: Arc<Self>) -> Result<(), HarvestError> {
        let this = &*self;
        let jobs = futures::stream::repeat(()).then(|()| this.catalogue.pins().next());
        jobs.for_each_concurrent(RETRIEVALS_MAX, |job| async move {
            let outcome = this.pin(&job.study).await.map_err(|error| {
                let cause = this.worded(&error);
                let why = format!("cannot retrieve study {} from the PACS: {cause}", job.study);
                tracing::warn!(error = %cause, "failed to retrieve a study from the PACS");
                if error.is_retryable() { PinError::Unavailable(why) } else { PinError::Failed(why) }
            });
            let mut last = lock(&this.failed_pin);
            match &outcome {
                Err(error) => {
                    *last = Some(FailedPin { study: job.study.clone(), why: error.to_string(), at_ms: this.now_ms() })
                }
                Ok(()) => drop(last.take_if(|it| it.study == job.study)),
            }
            job.finish(outcome);
        })
        .await;
        Ok(())
    }

    async fn pin(&self, uid: &str) -> Result<(), HarvestError> {
        let (catalogue, view) = (&self.catalogue, self.catalogue.view());
        let found = catalogue::study(view, uid)?.zip(declared::entry(view, uid)?);
        let (study, entry) = found.ok_or(HarvestError::NotInPacs)?;
        self.check_patient(uid)?;
        let mut pacs = self.session(&entry.device, &study.site, Duration::ZERO)?;
        let mut listing = pacs.study(uid).await?.ok_or(HarvestError::NotInPacs)?;
        if !pacs.add_series(&mut listing).await? {
            listing.series.clear();
        }
        pacs.client.release().await;
        // If the PACS has corrected the patient and objects are here, its own are quarantined, which pauses disclosure
        // until a review.
        let has_moved = study.bytes > 0 && !summary::is_same_patient(view, &study, &listing.description)?;
        if study.is_declared() && !has_moved && !listing.series.is_empty() {
            catalogue.declare(&entry.device, &study.site, &listing, self.now_ms())?;
        }
        if has_moved || listing.objects_stated() == 0 || !self.is_complete(&listing)? {
            self.retrieve(&mut *pacs.client, &listing, has_moved).await?;
        }
        let state = if entry.state == State::Held { State::Held } else { State::Retrieved };
        Ok(self.store.durable(catalogue.pin(uid, state)?).await?)
    }

    /// Tries C-MOVE first, which keeps each object's transfer syntax, and then C-GET.
    async fn retrieve(
        &self,
        client: &mut dyn PacsClient,
        listing: &Listing,
        is_whole: bool,
    ) -> Result<(), HarvestError> {
        let mut first_error = None;
        for method in client.can_move().then_some(Method::Move).into_iter().chain([Method::Get]) {
            let retrieved = self.retrieve_by(method, client, listing, is_whole).await;
            self.check_patient(&listing.description.study)?;
            match retrieved {
                Ok(()) => return Ok(()),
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
        client: &mut dyn PacsClient,
        listing: &Listing,
        is_whole: bool,
    ) -> Result<(), HarvestError> {
        let (view, uid) = (self.catalogue.view(), &*listing.description.study);
        let in_series = listing.series.iter().map(|it| u64::from(it.objects)).sum::<u64>();
        let are_counted = listing.series.iter().all(|it| it.objects > 0) && in_series >= listing.objects.max(1).into();
        let mut requests = Vec::new();
        if is_whole || !are_counted || self.objects_held(listing)? == 0 {
            requests.push(None);
        } else {
            for series in &listing.series {
                if declared::objects_held(view, &series.description)? < series.objects {
                    requests.push(Some(&*series.description.series));
                }
            }
        }
        let mut sent = 0;
        for series in requests {
            sent += client.retrieve(method, uid, series).await?;
        }
        let (held, expected) = (self.objects_held(listing)?, sent.max(listing.objects_stated() as usize).max(1));
        if held >= expected && self.is_complete(listing)? {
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

    /// An imported report looks like an attached one, but is in one of the PACS's series.
    fn objects_held(&self, listing: &Listing) -> Result<usize, HarvestError> {
        let objects = catalogue::objects_of(self.catalogue.view(), &listing.description.study, None)?;
        let is_listed = |series: &str| listing.series.iter().any(|it| it.description.series == series);
        Ok(objects.iter().filter(|it| !declared::is_attached(it) || is_listed(&it.description.series)).count())
    }

    fn check_patient(&self, uid: &str) -> Result<(), HarvestError> {
        let is_disputed = !holds::resends(self.catalogue.view(), uid)?.is_empty();
        if is_disputed { Err(HarvestError::OtherPatient) } else { Ok(()) }
    }
}
