//! Retrieves a harvested study from its PACS, checks that it is complete and the patient's, and pins it.
//!
//! The objects go through ordinary ingest, which quarantines those of another patient.

use std::sync::Arc;
use std::time::Duration;

use dicom_dictionary_std::tags;
use futures::StreamExt;
use tessera_api::devices::Service;
use tessera_archive::sink::RetrievalSink;
use tessera_base::locked;
use tessera_base::time::now_ms;
use tessera_site::catalogue::declared::{self, Listing, State};
use tessera_site::catalogue::pins::PinError;
use tessera_site::catalogue::{self, holds, summary};

use super::pacs::{Pacs, identifier};
use super::{HarvestError, Harvests};
use crate::dimse::scu::{self, Peer, Retrieved, ScuError};

const RETRIEVALS_MAX: usize = 4;
/// A PACS may have to read a study from tape, and need not report its progress.
const RETRIEVAL_SILENCE_MAX: Duration = Duration::from_secs(600);

#[derive(Clone, Copy)]
enum Method {
    Move,
    Get,
}

impl Harvests {
    /// Carries out the requests to pin studies. Neither the rate, the hours nor a pause applies to them.
    pub async fn run_pins(self: Arc<Self>) -> anyhow::Result<()> {
        let this = &*self;
        let jobs = futures::stream::repeat(()).then(|()| this.archive.catalogue().pins().next());
        jobs.for_each_concurrent(RETRIEVALS_MAX, |job| async move {
            let outcome = this.pin(&job.study).await.map_err(|error| {
                let why = format!("cannot retrieve study {} from the PACS: {error}", job.study);
                tracing::warn!(%error, "failed to retrieve a study from the PACS");
                if error.is_retryable() { PinError::Unavailable(why) } else { PinError::Failed(why) }
            });
            let mut last = locked(&this.failed_pin);
            match &outcome {
                Err(error) => *last = Some((job.study.clone(), error.to_string(), now_ms())),
                Ok(()) => drop(last.take_if(|(study, ..)| *study == job.study)),
            }
            job.finish(outcome);
        })
        .await;
        Ok(())
    }

    async fn pin(&self, uid: &str) -> Result<(), HarvestError> {
        let (catalogue, view) = (self.archive.catalogue(), self.archive.catalogue().view());
        let found = catalogue::study(view, uid)?.zip(declared::entry(view, uid)?);
        let (study, entry) = found.ok_or(HarvestError::NotInPacs)?;
        self.check_patient(uid)?;
        let mut pacs = Pacs::new(&self.archive, &entry.device, &study.site, Duration::ZERO)?;
        let mut listing = pacs.study(uid).await?.ok_or(HarvestError::NotInPacs)?;
        if !pacs.add_series(&mut listing).await? {
            listing.series.clear();
        }
        pacs.release().await;
        // If the PACS has corrected the patient and objects are here, its own are quarantined, which pauses disclosure
        // until a review.
        let has_moved = study.bytes > 0 && !summary::is_same_patient(view, &study, &listing.description)?;
        if study.is_declared() && !has_moved && !listing.series.is_empty() {
            catalogue.declare(&entry.device, &study.site, &listing, now_ms())?;
        }
        let peer = Peer { response_timeout: RETRIEVAL_SILENCE_MAX, ..pacs.peer };
        if has_moved || listing.objects_stated() == 0 || !self.is_complete(&listing)? {
            self.retrieve(&peer, &listing, has_moved).await?;
        }
        self.durable(catalogue.pin(uid, if entry.state == State::Held { State::Held } else { State::Retrieved })?).await
    }

    /// Tries C-MOVE first, which keeps each object's transfer syntax, and then C-GET.
    async fn retrieve(&self, peer: &Peer, listing: &Listing, is_whole: bool) -> Result<(), HarvestError> {
        let device = self.archive.devices().named(peer.called.as_str());
        let can_move =
            self.archive.config().dicom.listen.is_some() && device.is_some_and(|it| it.allows(Service::Store));
        let mut first_error = None;
        for method in can_move.then_some(Method::Move).into_iter().chain([Method::Get]) {
            let retrieved = self.retrieve_by(method, peer, listing, is_whole).await;
            self.check_patient(&listing.description.study)?;
            match retrieved {
                Ok(()) => return Ok(()),
                Err(error) if matches!(first_error, None | Some(HarvestError::Pacs(ScuError::NotSupported { .. }))) => {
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
        peer: &Peer,
        listing: &Listing,
        is_whole: bool,
    ) -> Result<(), HarvestError> {
        let (view, uid) = (self.archive.catalogue().view(), &*listing.description.study);
        let study = (tags::STUDY_INSTANCE_UID, uid);
        let in_series = listing.series.iter().map(|it| u64::from(it.objects)).sum::<u64>();
        let are_counted = listing.series.iter().all(|it| it.objects > 0) && in_series >= listing.objects.max(1).into();
        let mut requests = Vec::new();
        if is_whole || !are_counted || self.objects_held(listing)? == 0 {
            requests.push(identifier("STUDY", &[], &[study])?);
        } else {
            for series in &listing.series {
                if declared::objects_held(view, &series.description)? < series.objects {
                    let series = (tags::SERIES_INSTANCE_UID, &*series.description.series);
                    requests.push(identifier("SERIES", &[], &[study, series])?);
                }
            }
        }
        let mut sent = 0;
        for request in &requests {
            let Retrieved { status, completed, failed, warnings } = match method {
                Method::Move => scu::move_to(peer, &peer.calling, request).await?,
                Method::Get => scu::get(peer, request, &[], &RetrievalSink(self.archive.clone())).await?,
            };
            if failed > 0 || status.is_failure() || status.is_cancel() {
                let (device, destination) = (peer.called.to_string(), peer.calling.to_string());
                return Err(HarvestError::RetrievalFailed { device, destination, status: status.code });
            }
            sent += usize::from(completed) + usize::from(warnings);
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
        let view = self.archive.catalogue().view();
        for series in &listing.series {
            if declared::objects_held(view, &series.description)? < series.objects {
                return Ok(false);
            }
        }
        Ok(self.objects_held(listing)? >= listing.objects_stated() as usize)
    }

    /// An imported report looks like an attached one, but is in one of the PACS's series.
    fn objects_held(&self, listing: &Listing) -> Result<usize, HarvestError> {
        let objects = catalogue::objects_of(self.archive.catalogue().view(), &listing.description.study, None)?;
        let is_listed = |series: &str| listing.series.iter().any(|it| it.description.series == series);
        Ok(objects.iter().filter(|it| !declared::is_attached(it) || is_listed(&it.description.series)).count())
    }

    fn check_patient(&self, uid: &str) -> Result<(), HarvestError> {
        let is_disputed = !holds::resends(self.archive.catalogue().view(), uid)?.is_empty();
        if is_disputed { Err(HarvestError::OtherPatient) } else { Ok(()) }
    }
}
