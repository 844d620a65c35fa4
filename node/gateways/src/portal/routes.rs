//! The routes that the patient's page calls. Secrets travel in bodies and cookies, so they reach no proxy's log.

use std::net::IpAddr;
use std::sync::Arc;

use axum::extract::rejection::{JsonRejection, QueryRejection};
use axum::extract::{Extension, FromRequestParts, Path, Query, State};
use axum::http::request::Parts;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::{IntoResponse, Response};
use axum::routing::{delete, get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::json;
use tessera_base::time::rfc3339;
use tessera_services::film::{expert_link as expert_link_shown, publish};
use tessera_site::features::film::{FilmError, LinkKind, NewGrant, Token, Visit};
use tessera_site::internal::{read_accesses, unconfirmed_hospitals};

use super::{Portal, PortalError, Result, shown};
use crate::http::JpegQuery;

pub type Shared = State<Arc<Portal>>;
/// Other sites' forms cannot send JSON.
pub type Body<T> = std::result::Result<Json<T>, JsonRejection>;

/// The client's address, behind any trusted proxies.
#[derive(Clone, Copy)]
pub struct Client(pub IpAddr);

/// Marks the routes whose session is an archive's.
#[derive(Clone, Copy)]
pub struct InArchive;

pub fn study_routes(portal: &Arc<Portal>, root: &str) -> Router<Arc<Portal>> {
    let path = |rest: &str| format!("{root}/studies/{{study}}{rest}");
    super::viewer::patient_routes(portal, root)
        .route(&path(""), get(summary))
        .route(&path("/instances/{item}/frames/{number}"), get(frame))
        .route(&path("/instances/{item}/frames/{number}/samples"), get(samples))
        .route(&path("/reports/{item}"), get(report))
        .route(&path("/download"), get(download))
        .route(&path("/media"), get(media))
        .route(&path("/accesses"), get(accesses))
        .route(&path("/expert-links"), post(create_expert_link).get(expert_links))
        .route(&path("/expert-links/{item}"), delete(revoke_expert_link))
}

pub fn router(portal: &Arc<Portal>) -> Router<Arc<Portal>> {
    study_routes(portal, "/api")
        .route("/api/session", post(open_film).get(film_session).delete(close_film))
        .route("/api/session/state", get(film_state))
        .route("/api/expert-session", post(open_expert_link))
        .route("/api/consent-session", post(open_credential).get(consent_session).delete(close_credential))
        .route("/api/consents", post(grant).get(grants))
        .route("/api/consents/{id}", delete(withdraw))
}

pub fn parsed<T>(body: Body<T>) -> Result<T> {
    body.map(|Json(body)| body).map_err(|_| FilmError::invalid("body", "send this route's fields as JSON").into())
}

const fn cookie_name(kind: LinkKind) -> &'static str {
    match kind {
        LinkKind::Film => "tessera_film",
        LinkKind::Consent => "tessera_consent",
        LinkKind::Archive => "tessera_archive",
    }
}

/// Empty if the request has none.
pub fn cookie(headers: &HeaderMap, kind: LinkKind) -> &str {
    let pairs = headers.get_all(header::COOKIE).iter().flat_map(|line| line.as_bytes().split(|byte| *byte == b';'));
    let mut pairs = pairs.filter_map(|pair| str::from_utf8(pair).ok()?.trim().split_once('='));
    pairs.find(|(name, _)| *name == cookie_name(kind)).map_or("", |(_, value)| value)
}

/// An empty value deletes the cookie.
pub fn with_cookie(portal: &Portal, kind: LinkKind, value: &str, response: impl IntoResponse) -> Response {
    let secure = if portal.url.scheme() == "https" { "; Secure" } else { "" };
    let (name, path, age) = (cookie_name(kind), portal.url.path(), if value.is_empty() { "; Max-Age=0" } else { "" });
    let cookie = format!("{name}={value}; Path={path}; HttpOnly; SameSite=Strict{secure}{age}");
    ([(header::SET_COOKIE, cookie)], response).into_response()
}

#[derive(Deserialize)]
pub struct StudyPath {
    study: String,
    #[serde(default)]
    item: String,
    #[serde(default)]
    number: usize,
}

/// A session of the study that the path names.
pub struct Viewer(pub Visit, pub StudyPath);

impl FromRequestParts<Arc<Portal>> for Viewer {
    type Rejection = PortalError;

    async fn from_request_parts(parts: &mut Parts, portal: &Arc<Portal>) -> Result<Self> {
        let kind = if parts.extensions.get::<InArchive>().is_some() { LinkKind::Archive } else { LinkKind::Film };
        let visit = portal.service.resume(kind, cookie(&parts.headers, kind))?;
        let Path(path) = Path::<StudyPath>::from_request_parts(parts, portal).await.map_err(|_| FilmError::NotFound)?;
        let visit = if kind == LinkKind::Archive { portal.service.within(visit, &path.study)? } else { visit };
        visit.require_study(&path.study)?;
        Ok(Self(visit, path))
    }
}

/// A session of a consent credential.
struct Consenter(Visit);

impl FromRequestParts<Arc<Portal>> for Consenter {
    type Rejection = PortalError;

    async fn from_request_parts(parts: &mut Parts, portal: &Arc<Portal>) -> Result<Self> {
        Ok(Self(portal.service.resume(LinkKind::Consent, cookie(&parts.headers, LinkKind::Consent))?))
    }
}

#[derive(Deserialize)]
pub struct Secrets {
    pub token: Token,
    #[serde(default)]
    pub code: String,
}

async fn open_film(State(portal): Shared, Extension(from): Extension<Client>, body: Body<Secrets>) -> Result<Response> {
    let Secrets { token, code } = parsed(body)?;
    let (visit, cookie) = portal.service.sign_in(LinkKind::Film, &token, &code, &from.0.to_string()).await?;
    Ok(with_cookie(&portal, LinkKind::Film, &cookie, Json(shown::film_session(&portal.service, &visit))))
}

async fn open_expert_link(
    State(portal): Shared,
    Extension(from): Extension<Client>,
    headers: HeaderMap,
    body: Body<Secrets>,
) -> Result<Response> {
    let Secrets { token, code } = parsed(body)?;
    let (visit, cookie) =
        portal.service.open_invitation(&token, &code, cookie(&headers, LinkKind::Film), &from.0.to_string()).await?;
    Ok(with_cookie(&portal, LinkKind::Film, &cookie, Json(shown::film_session(&portal.service, &visit))))
}

async fn film_session(State(portal): Shared, headers: HeaderMap) -> Result<Response> {
    let visit = portal.service.resume(LinkKind::Film, cookie(&headers, LinkKind::Film))?;
    Ok(Json(shown::film_session(&portal.service, &visit)).into_response())
}

async fn film_state(State(portal): Shared, headers: HeaderMap) -> Result<Response> {
    Ok(Json(portal.service.watch(cookie(&headers, LinkKind::Film))?).into_response())
}

pub fn close(portal: &Portal, headers: &HeaderMap, kind: LinkKind) -> Response {
    portal.service.sign_out(cookie(headers, kind));
    with_cookie(portal, kind, "", StatusCode::NO_CONTENT)
}

async fn close_film(State(portal): Shared, headers: HeaderMap) -> Response {
    close(&portal, &headers, LinkKind::Film)
}

async fn summary(State(portal): Shared, Viewer(visit, _): Viewer) -> Result<Response> {
    portal.service.confirm_archived(&visit).await?;
    Ok(Json(portal.summary(&visit).await?).into_response())
}

async fn frame(
    State(portal): Shared,
    Viewer(visit, path): Viewer,
    headers: HeaderMap,
    query: std::result::Result<Query<JpegQuery>, QueryRejection>,
) -> Result<Response> {
    let picture = query.ok().and_then(|it| it.picture());
    let picture = picture.ok_or_else(|| FilmError::invalid("query", JpegQuery::EXPECTED))?;
    let (image, legend) = portal.frame(&visit, path.item, path.number, picture).await?;
    Ok(picture.respond(&headers, &legend, image.into())?)
}

async fn samples(State(portal): Shared, Viewer(visit, path): Viewer) -> Result<Response> {
    let body = portal.samples(&visit, path.item, path.number).await?;
    Ok(([(header::CONTENT_TYPE, "application/octet-stream"), (header::CONTENT_ENCODING, "gzip")], body).into_response())
}

fn attachment(media_type: &str, name: &str, body: axum::body::Body) -> Response {
    let disposition = format!("attachment; filename=\"{name}\"");
    ([(header::CONTENT_TYPE, media_type), (header::CONTENT_DISPOSITION, disposition.as_str())], body).into_response()
}

async fn report(State(portal): Shared, Viewer(visit, path): Viewer) -> Result<Response> {
    Ok(attachment("application/pdf", "report.pdf", portal.report_pdf(&visit, path.item).await?))
}

async fn download(State(portal): Shared, Viewer(visit, _): Viewer) -> Result<Response> {
    Ok(attachment("application/zip", "dicom.zip", portal.download(&visit, false).await?))
}

async fn media(State(portal): Shared, Viewer(visit, _): Viewer) -> Result<Response> {
    Ok(attachment("application/zip", "dicom.zip", portal.download(&visit, true).await?))
}

async fn accesses(State(portal): Shared, Viewer(visit, _): Viewer) -> Result<Response> {
    let reader = portal.clone();
    let log = portal.workload.run(move || Ok(read_accesses(&reader.service, &visit)?)).await?;
    let unconfirmed = unconfirmed_hospitals(&portal.service, &log).await;
    let entries = Vec::from_iter(log.entries.iter().map(shown::access));
    let shown = json!({"entries": entries, "truncated": log.is_truncated, "unconfirmed_hospitals": unconfirmed});
    Ok(Json(shown).into_response())
}

/// Any JSON value is a valid body, as in release 0.2.
async fn create_expert_link(
    State(portal): Shared,
    Viewer(visit, _): Viewer,
    body: Body<serde_json::Value>,
) -> Result<Response> {
    let phone: Option<String> = serde_json::from_value(parsed(body)?["phone"].clone())
        .map_err(|_| FilmError::invalid("body", "send this route's fields as JSON"))?;
    let (link, token) = portal.service.invite_expert(&visit, phone.as_deref()).await?;
    let (url, qr_svg) = publish(&portal.url, 'e', &token).map_err(PortalError::internal)?;
    Ok(Json(json!({"id": link.id, "url": url, "qr_svg": qr_svg, "expires": rfc3339(link.expires_ms)})).into_response())
}

async fn expert_links(State(portal): Shared, Viewer(visit, _): Viewer) -> Result<Response> {
    Ok(Json(Vec::from_iter(portal.service.expert_links(&visit)?.into_iter().map(expert_link_shown))).into_response())
}

async fn revoke_expert_link(State(portal): Shared, Viewer(visit, path): Viewer) -> Result<StatusCode> {
    portal.service.revoke_expert_link(&visit, &path.item).await?;
    Ok(StatusCode::NO_CONTENT)
}

async fn open_credential(
    State(portal): Shared,
    Extension(from): Extension<Client>,
    body: Body<Secrets>,
) -> Result<Response> {
    let Secrets { token, code } = parsed(body)?;
    let (visit, cookie) = portal.service.sign_in(LinkKind::Consent, &token, &code, &from.0.to_string()).await?;
    Ok(with_cookie(&portal, LinkKind::Consent, &cookie, Json(shown::consent_session(&portal.service, &visit)?)))
}

async fn consent_session(State(portal): Shared, Consenter(visit): Consenter) -> Result<Response> {
    Ok(Json(shown::consent_session(&portal.service, &visit)?).into_response())
}

async fn close_credential(State(portal): Shared, headers: HeaderMap) -> Response {
    close(&portal, &headers, LinkKind::Consent)
}

async fn grants(State(portal): Shared, Consenter(visit): Consenter) -> Result<Response> {
    let entries = portal.service.grants(&visit).await?;
    Ok(Json(Vec::from_iter(entries.iter().map(|entry| shown::grant(&portal.ledger, entry)))).into_response())
}

async fn grant(State(portal): Shared, Consenter(visit): Consenter, body: Body<NewGrant>) -> Result<Response> {
    Ok(Json(shown::recorded(portal.service.grant(&visit, parsed(body)?).await?)).into_response())
}

async fn withdraw(State(portal): Shared, Consenter(visit): Consenter, Path(id): Path<String>) -> Result<Response> {
    Ok(Json(shown::recorded(portal.service.withdraw(&visit, &id).await?)).into_response())
}
