//! STOW-RS (PS3.18 section 10.5): stores the DICOM files of a `multipart/related` request, or a single one.
//!
//! Parts are read one after the other while earlier ones are being made durable, so that they share syncs. The response is
//! sent when all are durable and audited. A part that ends early is not stored.

mod parts;
mod report;
mod xml;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use axum::extract::{Extension, Path};
use axum::http::HeaderMap;
use axum::response::Response;
use bytes::Bytes;
use tessera_archive::upload::{Upload, UploadError};
use tessera_base::internal::spawn_blocking;
use tessera_site::features::audit::PendingChange;
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::task::JoinHandle;

use self::parts::{Parts, Rest};
use self::report::{Outcome, Reference, Report, Wording};
use super::{Pairs, Target, root};
use crate::http::auth::Visitor;
use crate::http::error::HttpError;
use crate::http::{ClientAddress, Shared, negotiation};

/// Files of one request. Each has an item in the response.
const FILES_MAX: usize = 10_000;
/// A larger file is written to the disk as it arrives. Its identifying attributes must lie within this many bytes.
const BUFFERED_BYTES_MAX: usize = 4 << 20;
/// Files of one request that wait to become durable.
const IN_FLIGHT_MAX: usize = 32;
/// What rewriting an outside file may take, if it is small and if it is large. Two slow large files leave room for the small.
const REWRITE_BYTES: [usize; 2] = [16 << 20, 40 << 20];
const MEMORY_WAIT: Duration = Duration::from_secs(120);

/// The pending audit records of a request, by study.
type Pending = BTreeMap<String, Option<PendingChange>>;

/// Bytes that all uploads together hold in memory.
pub struct UploadMemory {
    files: Arc<Semaphore>,
    rewrites: Arc<Semaphore>,
}

impl Default for UploadMemory {
    fn default() -> Self {
        Self { files: Arc::new(Semaphore::new(64 << 20)), rewrites: Arc::new(Semaphore::new(96 << 20)) }
    }
}

async fn reserve(memory: &Arc<Semaphore>, bytes: usize) -> Result<OwnedSemaphorePermit, HttpError> {
    let reserved = tokio::time::timeout(MEMORY_WAIT, memory.clone().acquire_many_owned(bytes as u32)).await;
    reserved.ok().and_then(Result::ok).ok_or(HttpError::Busy)
}

pub async fn store(
    Extension(service): Extension<Shared>,
    Extension(visitor): Extension<Visitor>,
    client: Option<Extension<ClientAddress>>,
    Path(target): Path<Target>,
    headers: HeaderMap,
    pairs: Pairs,
    body: Body,
) -> Result<Response, HttpError> {
    if visitor.caller.is_none() && !client.is_some_and(|client| client.0.0.to_canonical().is_loopback()) {
        let text = "a node without accounts takes uploads only from its own machine; create an account and a token";
        return Err(HttpError::Refused(text.into()));
    }
    let study = (!target.study.is_empty()).then(|| target.check().map(|()| target.study.clone())).transpose()?;
    let is_outside = match pairs.0.iter().find(|(name, _)| name == "origin").map(|(_, value)| value.as_str()) {
        None | Some("own") => false,
        Some("outside") => true,
        Some(_) => return Err(HttpError::BadRequest("origin must be own or outside".into())),
    };
    let site = visitor.caller.map_or_else(|| service.archive.config().default_site().id.clone(), |caller| caller.site);
    let upload = Arc::new(Upload { site, study, is_outside });
    let wants_codes = pairs.0.iter().any(|(name, value)| name == "messages" && value == "coded");
    let wording = if wants_codes { Wording::Coded } else { Wording::English };
    let (mut parts, mut report) = (Parts::of(&headers, body)?, Report::new(root(&headers), wording));
    let (mut in_flight, mut pending) = (VecDeque::new(), Pending::new());
    let received = receive_all(&service, &upload, &mut parts, &mut in_flight, &mut pending, &mut report).await;
    for storing in in_flight {
        report.add(finished(storing).await);
    }
    for study in report.studies() {
        service.access.record_upload(&upload, study).await?;
    }
    pending.into_values().flatten().for_each(PendingChange::cancel);
    // No Accept header is refused: uploaders also send the one that they use for retrieval.
    report.respond(received, negotiation::prefers_xml(&negotiation::accepted(&headers)))
}

async fn receive_all(
    service: &Shared,
    upload: &Arc<Upload>,
    parts: &mut Parts,
    in_flight: &mut VecDeque<JoinHandle<Outcome>>,
    pending: &mut Pending,
    report: &mut Report,
) -> Result<(), HttpError> {
    let mut files = 0;
    while parts.next().await? {
        files += 1;
        if files > FILES_MAX {
            return Err(HttpError::BadRequest(format!(
                "only {FILES_MAX} files of a request are read; send the rest again"
            )));
        }
        in_flight.push_back(receive(service, upload, parts, pending).await?);
        if in_flight.len() > IN_FLIGHT_MAX
            && let Some(oldest) = in_flight.pop_front()
        {
            report.add(finished(oldest).await);
        }
    }
    if files == 0 {
        Err(HttpError::BadRequest("the request has no parts; send one DICOM file in each".into()))
    } else {
        Ok(())
    }
}

/// Reads the current part to its end, and starts to store it.
async fn receive(
    service: &Shared,
    upload: &Arc<Upload>,
    parts: &mut Parts,
    pending: &mut Pending,
) -> Result<JoinHandle<Outcome>, HttpError> {
    let mut memory = reserve(&service.uploads.files, BUFFERED_BYTES_MAX).await?;
    let (beginning, is_whole) = parts.beginning(BUFFERED_BYTES_MAX).await?;
    drop(memory.split(BUFFERED_BYTES_MAX.saturating_sub(beginning.capacity())));
    let _rewriting = match upload.is_outside {
        true => Some(reserve(&service.uploads.rewrites, REWRITE_BYTES[usize::from(!is_whole)]).await?),
        false => None,
    };
    let (sender, mut rest) = Rest::channel();
    let (archive, rules) = (service.archive.clone(), upload.clone());
    let receiving = spawn_blocking(move || match archive.identify_upload(&rules, &Bytes::from(beginning)) {
        Ok(file) => {
            let received = archive.receive_upload(&rules, &file, if is_whole { None } else { Some(&mut rest) });
            (Some(Reference::from(file.description)), received)
        }
        Err(error) => (None, Err(error)),
    });
    if !is_whole {
        parts.forward(sender).await?;
    }
    let (reference, mut received) = receiving.await.map_err(|error| HttpError::Internal(error.to_string()))?;
    if received.is_ok()
        && let Some(Reference { study, .. }) = &reference
        && !pending.contains_key(study)
    {
        match service.access.begin_upload(upload, study.clone()).await {
            Ok(begun) => _ = pending.insert(study.clone(), begun),
            Err(error) => received = Err(error),
        }
    }
    let (archive, site, user) = (service.archive.clone(), upload.site.clone(), service.access.user(String::new()));
    Ok(tokio::spawn(async move {
        let _memory = memory;
        let result = async { archive.clone().store_upload_by(site, user, received?).await }.await;
        if let Some(it) = reference.as_ref().filter(|_| result.is_ok()) {
            archive.await_copy_of(&it.sop_class, &it.sop_instance).await;
        }
        Outcome { reference, result }
    }))
}

async fn finished(storing: JoinHandle<Outcome>) -> Outcome {
    let failed = |error: tokio::task::JoinError| UploadError::Interrupted(error.to_string());
    storing.await.unwrap_or_else(|error| Outcome { reference: None, result: Err(failed(error)) })
}
