//! The page of a node without accounts: one page that says how this node stands and opens a patient's examinations, wherever they are.
//!
//! The page is rendered here, escaped, with one script and one style sheet of its own and nothing from elsewhere. Numbers
//! of patients come in bodies only, so that they stand in no address, history or log.

mod history;
pub(super) mod html;
mod page;
mod table;
#[cfg(test)]
mod tests;

use axum::Json;
use axum::extract::Extension;
use axum::http::{HeaderName, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{get, post};
use serde::{Deserialize, Serialize};
use tessera_api::history::HistoryCall;
use tessera_api::status::StatusDone;
use tessera_api::transfers::FetchDone;
use tessera_archive::access::RequestContext;
use tessera_archive::messages::COLLIDES;
use tessera_archive::query::overview;
use tessera_dicom::identifiers::Uid;
use tessera_policy::UserId;
use tessera_site::catalogue::StudyRecord;

use super::auth::{Gate, Permission};
use super::error::HttpError;
use super::{Shared, blocking};

/// Examinations of this archive on the first page.
const LATEST_MAX: usize = 12;
/// Characters of an identifier, a purpose, a user's name.
const FIELD_CHARS_MAX: usize = 200;

/// Scripts and styles of this page's own files only; nothing from any other host.
const POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; \
    form-action 'self'; base-uri 'none'; frame-ancestors 'none'";

pub fn routes(gate: &Gate) -> axum::Router {
    axum::Router::new()
        .route("/", gate.require(Permission::Images, get(first_page)))
        .route("/console/status", gate.require(Permission::Images, get(status)))
        .route("/console/history", gate.require(Permission::Patients, post(patient_history)))
        .route("/console/fetch", gate.require(Permission::Images, post(fetch)))
        .route("/console/console.css", get(style))
        .route("/console/console.js", get(script))
}

fn page(text: String) -> Response {
    let policy = (header::CONTENT_SECURITY_POLICY, POLICY);
    let isolation = (HeaderName::from_static("cross-origin-opener-policy"), "same-origin");
    ([(header::CONTENT_TYPE, "text/html; charset=utf-8"), policy, isolation], text).into_response()
}

async fn style() -> impl IntoResponse {
    let headers = [(header::CONTENT_TYPE, "text/css; charset=utf-8"), (header::CACHE_CONTROL, "no-cache")];
    (headers, include_str!("console.css"))
}

async fn script() -> impl IntoResponse {
    let headers = [(header::CONTENT_TYPE, "text/javascript; charset=utf-8"), (header::CACHE_CONTROL, "no-cache")];
    (headers, include_str!("console.js"))
}

async fn status_of(service: &Shared) -> Result<StatusDone, String> {
    service.access.status().await.map_err(|error| format!("{error:#}"))
}

async fn latest(service: &Shared) -> Result<Vec<StudyRecord>, HttpError> {
    Ok(overview::latest_studies(&service.access, LATEST_MAX).await?)
}

async fn first_page(Extension(service): Extension<Shared>) -> Result<Response, HttpError> {
    let latest = latest(&service).await?;
    let site = service.archive.config().default_site();
    let status = status_of(&service).await;
    Ok(page(page::first(&service.access.own_name(site), &site.issuer, &status, &latest)))
}

async fn status(Extension(service): Extension<Shared>) -> Result<Response, HttpError> {
    let latest = latest(&service).await?;
    Ok(page(page::live(&status_of(&service).await, &latest)))
}

#[derive(Deserialize)]
struct HistoryForm {
    id: String,
    /// Empty: nobody is named.
    #[serde(default)]
    user: String,
}

async fn patient_history(
    Extension(service): Extension<Shared>,
    Json(form): Json<HistoryForm>,
) -> Result<Response, HttpError> {
    let id = field(&form.id, "the identifier")?;
    match service.access.history(HistoryCall { id, user: form.user }).await {
        Ok(found) => {
            let archive = service.archive.clone();
            blocking(move || Ok(page(history::history(&found, &overview::copied_objects(&archive, &found)?)))).await
        }
        Err(error) => Ok(page(page::problem("Cannot look up this identifier", &format!("{error:#}")))),
    }
}

#[derive(Deserialize)]
struct FetchForm {
    study: String,
    id: String,
    purpose: String,
    user: String,
    /// The site whose row it is.
    holder: Option<String>,
    /// A copy is here, and newer objects are wanted.
    #[serde(default)]
    newer: bool,
}

/// What became of a fetch, for the page's script.
#[derive(Serialize)]
struct FetchAnswer {
    opened: bool,
    title: String,
    text: String,
}

async fn fetch(Extension(service): Extension<Shared>, Json(form): Json<FetchForm>) -> Result<Response, HttpError> {
    Uid::parse(&form.study).map_err(|error| HttpError::BadRequest(error.to_string()))?;
    let context = RequestContext {
        patient: field(&form.id, "the identifier")?,
        purpose: field(&form.purpose, "the purpose")?,
        user: field(&service.access.user(form.user), "the user name")?,
        holder: form.holder.map(|holder| field(&holder, "the hospital")).transpose()?,
    };
    UserId::parse(&context.user).map_err(|error| HttpError::BadRequest(error.to_string()))?;
    let answer = match service.access.fetch(&form.study, &context, form.newer).await.map_err(HttpError::from) {
        Ok(done) => fetched(service.access.collides(&form.study, &context).await, done),
        Err(HttpError::HolderRefused(refused)) => {
            let decided = if refused.code.passes_in_s().is_some() { "cannot decide now" } else { "refused" };
            let (title, text) = (format!("{} {decided}", refused.by), history::reasons(&refused.why, &refused.reasons));
            FetchAnswer { opened: false, title, text }
        }
        Err(error) => FetchAnswer { opened: false, title: "Fetch failed".into(), text: error.to_string() },
    };
    Ok(Json(answer).into_response())
}

/// What is told once a study is here: it is opened by its UID, so only where that means this patient's study.
fn fetched(collides: anyhow::Result<bool>, done: Option<FetchDone>) -> FetchAnswer {
    const NOT_OPENED: &str = "Fetched, but not opened";
    match (collides, done) {
        (Ok(true), _) => FetchAnswer { opened: false, title: NOT_OPENED.into(), text: COLLIDES.into() },
        (Err(error), _) => {
            let text = format!("cannot verify that the Study Instance UID refers to this patient's study: {error:#}");
            FetchAnswer { opened: false, title: NOT_OPENED.into(), text }
        }
        (Ok(false), None) => FetchAnswer { opened: true, title: "Already here".into(), text: String::new() },
        (Ok(false), Some(done)) => {
            FetchAnswer { opened: true, title: "Fetched and verified".into(), text: history::fetched(&done) }
        }
    }
}

fn field(text: &str, name: &str) -> Result<String, HttpError> {
    let text = text.trim();
    if text.is_empty() || text.chars().count() > FIELD_CHARS_MAX || text.chars().any(char::is_control) {
        let wrong = format!("{name} must have 1 to {FIELD_CHARS_MAX} characters");
        return Err(HttpError::BadRequest(wrong));
    }
    Ok(text.to_owned())
}
