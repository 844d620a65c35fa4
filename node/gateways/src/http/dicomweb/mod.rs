//! DICOMweb under `/dicom-web`: WADO-RS, STOW-RS and QIDO-RS (PS3.18 sections 10.4 to 10.6).
//!
//! - [`qido`], [`parameters`], [`items`]: searches, their parameters, and their results as JSON
//! - [`retrieve`], [`download`], [`metadata`], [`frames`], [`bulk_data`], [`rendered`]: objects, their JSON, their pixels
//! - [`outline`], [`picture`]: what the light viewer lists and draws
//! - [`stow`] stores uploads
//! - [`wado_uri`] translates the older URI service into WADO-RS
//!
//! All text is UTF-8. A response is complete, has an error status, or breaks off before its end.

mod arrival;
mod bulk_data;
mod cache;
#[cfg(test)]
mod copies_tests;
mod deleted;
mod download;
mod frames;
mod items;
mod jpeg_ls;
mod metadata;
mod object;
mod outline;
mod packaging;
mod parameters;
mod picture;
#[cfg(test)]
mod priors_tests;
mod qido;
mod read_ahead;
#[cfg(test)]
mod reading_tests;
mod rendered;
mod retrieve;
mod stow;
#[cfg(test)]
mod tests;
mod wado_uri;

use axum::extract::{Extension, Query as Parameters, Request};
use axum::http::{HeaderMap, HeaderValue, header};
use axum::middleware::{from_fn, map_request};
use axum::routing::{MethodRouter, get, post};
use tessera_archive::access::{AccessError, RequestContext, StudyAccess};
use tessera_clinical::facts::is_report;
use tessera_dicom::identifiers::Uid;
use tessera_site::catalogue::ObjectRecord;

use super::auth::{Gate, Permission};
use super::error::HttpError;
use super::{Service, compression, negotiation, origin};

pub use download::{write_checked_zip, write_media_zip, write_stored_zip};
pub use metadata::MetadataCache;
pub use object::{FrameTables, Object};
pub(super) use outline::examples;
pub use outline::{Example, Placements};
pub use picture::{JpegQuery, Picture};
pub use stow::UploadMemory;

const INSTANCE: &str = "/studies/{study}/series/{series}/instances/{instance}";

type Pairs = Parameters<Vec<(String, String)>>;

pub fn routes(gate: &Gate) -> axum::Router {
    let guarded = |route: MethodRouter| gate.require(Permission::Images, route.route_layer(from_fn(deleted::warn)));
    let compressed = |route| guarded(route).route_layer(from_fn(compression::for_browsers));
    let attributes = || compressed(get(metadata::metadata));
    let upload = || gate.require(Permission::Upload, post(stow::store));
    let frames = format!("{INSTANCE}/frames/{{frames}}");
    let resources = ["/studies/{study}", "/studies/{study}/series/{series}", INSTANCE, &frames];
    let with_pictures = |router: axum::Router, resource: &&str| {
        let thumbnail = get(rendered::rendered).layer(Extension(rendered::Thumbnail));
        let router = router.route(&format!("{resource}/rendered"), guarded(get(rendered::rendered)));
        router.route(&format!("{resource}/thumbnail"), guarded(thumbnail))
    };
    resources
        .iter()
        .fold(axum::Router::new(), with_pictures)
        .route("/studies", guarded(get(qido::studies)).merge(upload()))
        .route("/series", guarded(get(qido::series)))
        .route("/instances", guarded(get(qido::instances)))
        .route("/studies/{study}/series", guarded(get(qido::series)))
        .route("/studies/{study}/instances", guarded(get(qido::instances)))
        .route("/studies/{study}/series/{series}/instances", guarded(get(qido::instances)))
        .route("/studies/{study}", guarded(get(retrieve::objects)).merge(upload()))
        .route("/studies/{study}/series/{series}", guarded(get(retrieve::objects)))
        .route(INSTANCE, guarded(get(retrieve::objects)))
        .route("/studies/{study}/metadata", attributes())
        .route("/studies/{study}/series/{series}/metadata", attributes())
        .route(&format!("{INSTANCE}/metadata"), attributes())
        .route("/studies/{study}/arrival", guarded(get(arrival::status)))
        .route("/studies/{study}/outline", compressed(get(outline::study)))
        .route("/studies/{study}/series/{series}/outline", compressed(get(outline::series)))
        .route(&format!("{frames}/samples"), guarded(get(picture::samples)))
        .route(&format!("{frames}/draft"), guarded(get(picture::draft)))
        .route(&frames, guarded(get(frames::frames)))
        .route(&format!("{INSTANCE}/bulkdata/{{*value}}"), guarded(get(bulk_data::bulk_data)))
        .route("/wado", guarded(get(wado_uri::object)))
        .fallback(unknown)
        .layer(map_request(accept_parameter))
}

/// Metadata and frames for the patient portal, which must admit each request.
pub fn viewer_routes<S: Clone + Send + Sync + 'static>(root: &str) -> axum::Router<S> {
    axum::Router::new()
        .route(&format!("{root}/studies/{{study}}/series/{{series}}/metadata"), get(metadata::metadata))
        .route_layer(from_fn(compression::for_browsers))
        .route(&format!("{root}{INSTANCE}/frames/{{frames}}"), get(frames::frames))
}

/// The same for videos and colour palettes.
pub fn bulk_data_route<S: Clone + Send + Sync + 'static>(root: &str) -> axum::Router<S> {
    axum::Router::new()
        .route(&format!("{root}{INSTANCE}/bulkdata/{{*value}}"), get(bulk_data::bulk_data))
        .route_layer(map_request(accept_parameter))
}

/// The same for the positions of a series' frames.
pub(crate) fn outline_route<S: Clone + Send + Sync + 'static>(root: &str) -> axum::Router<S> {
    axum::Router::new()
        .route(&format!("{root}/studies/{{study}}/series/{{series}}/outline"), get(outline::series))
        .route_layer(from_fn(compression::for_browsers))
}

/// The `accept` parameter replaces the header, which a link cannot set (PS3.18 section 8.3.3.1).
async fn accept_parameter(pairs: Pairs, mut request: Request) -> Result<Request, HttpError> {
    let values: Vec<&str> = pairs.iter().filter(|(name, _)| name == "accept").map(|(_, it)| it.as_str()).collect();
    if !values.is_empty() {
        // A plus sign that the client did not escape has become a space.
        let value = HeaderValue::try_from(
            values.join(",").replace("dicom json", "dicom+json").replace("dicom xml", "dicom+xml"),
        );
        let value = value.map_err(|_| HttpError::BadRequest("accept must be a list of media types".into()))?;
        request.headers_mut().insert(header::ACCEPT, value);
    }
    Ok(request)
}

async fn unknown(uri: axum::http::Uri) -> HttpError {
    let text = format!(
        "unknown resource {}; supported are studies, series and instances, with their metadata, frames, bulkdata, \
         rendered and thumbnail",
        uri.path()
    );
    HttpError::NotFound(text)
}

/// What a path names: a study, perhaps a series of it, perhaps an instance of that.
#[derive(Clone, serde::Deserialize)]
pub struct Target {
    #[serde(default)]
    pub study: String,
    pub series: Option<String>,
    pub instance: Option<String>,
}

impl Target {
    fn check(&self) -> Result<(), HttpError> {
        let parts =
            [("study", Some(&self.study)), ("series", self.series.as_ref()), ("instance", self.instance.as_ref())];
        for (name, uid) in parts {
            if let Some(uid) = uid {
                Uid::parse(uid)
                    .map_err(|error| HttpError::BadRequest(format!("invalid {name} UID in the path: {error}")))?;
            }
        }
        Ok(())
    }

    /// Checks the path, and reads what the request states.
    fn context(&self, service: &Service, headers: &HeaderMap, pairs: &Pairs) -> Result<RequestContext, HttpError> {
        self.check().map(|()| request_context(service, headers, &pairs.0))
    }

    /// Returns the objects that it names in the study that `proof` opens. Blocks for the catalogue.
    fn objects(&self, service: &Service, proof: &StudyAccess) -> Result<Vec<ObjectRecord>, HttpError> {
        let mut objects = service.access.objects(proof, self.series.as_deref(), self.instance.as_deref())?;
        if service.confinement.is_some() {
            // The portal has its own route for reports, which leaves out drafts.
            objects.retain(|it| it.description.rows > 0 && !is_report(&it.description.sop_class));
        }
        if objects.is_empty() { Err(AccessError::ObjectNotFound.into()) } else { Ok(objects) }
    }
}

/// Opens the study of a target and waits for the target's objects, which fetches the study if necessary. Only an
/// instance is served from an incomplete copy.
async fn open_study(
    service: &Service,
    target: &Target,
    headers: &HeaderMap,
    pairs: &Pairs,
) -> Result<StudyAccess, HttpError> {
    let Target { series: Some(series), instance: Some(instance), .. } = target else {
        return open_complete(service, target, headers, pairs).await;
    };
    let proof = open_preview(service, target, headers, pairs).await?;
    service.access.await_instance(&proof, series, instance).await?;
    Ok(proof)
}

async fn open_complete(
    service: &Service,
    target: &Target,
    headers: &HeaderMap,
    pairs: &Pairs,
) -> Result<StudyAccess, HttpError> {
    Ok(service.access.open(&target.study, &target.context(service, headers, pairs)?).await?)
}

/// Opens the study of a target, whose objects may not have arrived yet.
async fn open_preview(
    service: &Service,
    target: &Target,
    headers: &HeaderMap,
    pairs: &Pairs,
) -> Result<StudyAccess, HttpError> {
    Ok(service.access.open_preview(&target.study, &target.context(service, headers, pairs)?).await?)
}

/// Reads the patient, purpose, user and holder from headers or parameters. Headers stay out of proxies' logs.
fn request_context(service: &Service, headers: &HeaderMap, pairs: &[(String, String)]) -> RequestContext {
    if let Some(confinement) = &service.confinement {
        return RequestContext { holder: Some(confinement.holder.clone()), ..RequestContext::default() };
    }
    let text = |header: &str, parameter: &str| {
        let header = headers.get(header).and_then(|value| std::str::from_utf8(value.as_bytes()).ok());
        let parameter = || pairs.iter().find(|(name, _)| name == parameter).map(|(_, value)| value.as_str());
        header.or_else(parameter).unwrap_or_default().trim().to_owned()
    };
    let holder = text("tessera-holder", "holder");
    RequestContext {
        holder: Some(holder).filter(|holder| !holder.is_empty()),
        patient: text("tessera-patient", "patient"),
        purpose: text("tessera-purpose", "purpose"),
        user: service.access.user(text("tessera-user", "user")),
    }
}

/// `http://host/dicom-web`.
fn root(headers: &HeaderMap) -> String {
    format!("{}/dicom-web", origin::of(headers))
}

fn must_take_json(headers: &HeaderMap) -> Result<(), HttpError> {
    if negotiation::takes_json(&negotiation::accepted(headers)) {
        return Ok(());
    }
    Err(HttpError::NotAcceptable("this resource is available only as application/dicom+json".into()))
}
