//! The routes that take a picture, a video or a PDF file.

use std::time::Duration;

use axum::Json;
use axum::body::{Body, HttpBody, to_bytes};
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use serde::Deserialize;
use tessera_api::captures::{CaptureKind, StoredCapture};
use tessera_api::permission::Permission;
use tessera_dicom::wrap::{FILE_BYTES_MAX, WrapError};
use tessera_services::Context;
use tessera_services::captures::{preview, refusal};
use tessera_site::features::audit::{Action, Concerning};
use tessera_site::features::orders::NewCapture;
use tokio::sync::{Semaphore, SemaphorePermit};
use utoipa::{IntoParams, ToSchema};

use super::Result;
use super::context::blocking;
use crate::http::problem::Problem;

const RECEIVE_TIMEOUT: Duration = Duration::from_secs(300);
/// The files that are in memory at once.
static FILES: Semaphore = Semaphore::const_new(2);

/// A JPEG, PNG, BMP, PDF or MP4 file of at most 128 MiB.
#[derive(ToSchema)]
#[schema(value_type = String, format = Binary)]
pub struct CaptureFile(Vec<u8>);

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
#[serde(deny_unknown_fields)]
pub struct CaptureParameters {
    /// What the file shows.
    #[param(inline)]
    kind: CaptureKind,
    /// The Study Instance UID or accession number of one of the patient's studies or open orders.
    study: Option<String>,
    /// The date of a new study, as YYYY-MM-DD. The default is today.
    date: Option<String>,
    /// The ID of a file in a watched folder, instead of a body.
    waiting: Option<String>,
}

type Parameters = std::result::Result<Query<CaptureParameters>, QueryRejection>;

fn admitted(context: &Context, parameters: Parameters) -> Result<CaptureParameters> {
    context.require_uploader()?;
    parameters
        .map(|it| it.0)
        .map_err(|it| Problem::new(StatusCode::BAD_REQUEST, "request.invalid_query", it.body_text()))
}

async fn receive(body: Body) -> Result<(CaptureFile, SemaphorePermit<'static>)> {
    if body.size_hint().lower() > FILE_BYTES_MAX as u64 {
        return Err(refusal(WrapError::TooLarge).into());
    }
    let receiving = async {
        let permit = FILES.acquire().await.ok()?;
        Some((CaptureFile(to_bytes(body, FILE_BYTES_MAX).await.ok()?.into()), permit))
    };
    tokio::time::timeout(RECEIVE_TIMEOUT, receiving).await.ok().flatten().ok_or_else(|| {
        let message = "the file exceeds 128 MiB or did not arrive in time; send a smaller one";
        Problem::new(StatusCode::BAD_REQUEST, "request.invalid_body", message)
    })
}

/// What would be stored of a file, as JPEG, PDF or MP4. Nothing is stored.
#[utoipa::path(post, path = "/captures/preview", extensions(("x-permission" = json!(Permission::Upload))),
    params(CaptureParameters), request_body(content = CaptureFile, content_type = "application/octet-stream"),
    responses((status = OK, content_type = "application/octet-stream", body = String)))]
pub async fn preview_capture(context: Context, parameters: Parameters, body: Body) -> Result<Response> {
    let CaptureParameters { kind, waiting, .. } = admitted(&context, parameters)?;
    let (CaptureFile(mut file), permit) = receive(body).await?;
    if let Some(id) = waiting {
        let found = context.node.captures.find_waiting(&context.caller.site, &id).await?;
        context.record(Action::Search, Concerning::Nobody, "a file in a watched folder").await?;
        file = blocking(move || found.read()).await?;
    }
    let work = move || {
        let _permit = permit;
        preview(file, kind.into())
    };
    let (media_type, shown) = blocking(work).await?;
    Ok(([(header::CONTENT_TYPE, media_type), (header::CONTENT_DISPOSITION, "attachment")], shown).into_response())
}

/// Store a picture, a video or a PDF file as a DICOM object of one of this site's patients.
#[utoipa::path(post, path = "/captures", extensions(("x-permission" = json!(Permission::Upload))),
    params(CaptureParameters, ("Tessera-Patient" = String, Header, description = "The patient's ID, percent-encoded.")),
    request_body(content = CaptureFile, content_type = "application/octet-stream"),
    responses((status = OK, body = StoredCapture)))]
pub async fn store_capture(
    context: Context,
    parameters: Parameters,
    headers: HeaderMap,
    body: Body,
) -> Result<Json<StoredCapture>> {
    let CaptureParameters { kind, study, date, waiting } = admitted(&context, parameters)?;
    let (study, date) = (study.unwrap_or_default(), date.unwrap_or_default());
    let new = NewCapture { patient: patient_in(&headers), study, kind: kind.into(), date };
    let (CaptureFile(file), permit) = receive(body).await?;
    let (captures, caller) = (context.node.captures.clone(), context.caller.clone());
    // A client that disconnects must not stop a change before its audit record.
    let storing = tokio::spawn(tessera_site::store::in_this_request(async move {
        let _permit = permit;
        let Some(id) = waiting else { return captures.store(&caller, new, file).await };
        let found = captures.find_waiting(&caller.site, &id).await?;
        captures.store_waiting(&caller, new, found).await
    }));
    Ok(Json(storing.await.map_err(anyhow::Error::from)??))
}

/// A form's separators are ordinary characters here: an ID that is cut short could be another patient's.
fn patient_in(headers: &HeaderMap) -> String {
    let text = headers.get("tessera-patient").map(|it| String::from_utf8_lossy(it.as_bytes())).unwrap_or_default();
    let pair = format!("={}", text.replace('+', "%2B").replace('&', "%26"));
    form_urlencoded::parse(pair.as_bytes()).map(|(_, value)| value).collect()
}
