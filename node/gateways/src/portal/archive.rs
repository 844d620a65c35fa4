//! The routes of the patient's archive. Each of its studies has a film's routes too.

use std::sync::Arc;

use axum::extract::{Extension, State};
use axum::http::HeaderMap;
use axum::response::Response;
use axum::routing::{get, post};
use axum::{Json, Router};
use serde::Deserialize;
use serde_json::{Value, json};
use tessera_base::time::rfc3339;
use tessera_dicom::charset::display_name;
use tessera_site::catalogue::StudyRecord;
use tessera_site::features::film::{LinkKind, ReadingAnswer, ReadingRequest, Visit};

use super::routes::{
    Body, Client, InArchive, Secrets, Shared, Viewer, close, cookie, parsed, study_routes, with_cookie,
};
use super::{Portal, Result};

pub fn router(portal: &Arc<Portal>) -> Router<Arc<Portal>> {
    study_routes(portal, "/api/archive")
        .route("/api/archive/studies/{study}/reading-request", get(reading_request).post(request_reading))
        .route_layer(Extension(InArchive))
        .route("/api/archive/session", post(sign_in).get(session).delete(sign_out))
        .route("/api/archive/session/state", get(state))
        .route("/api/archive/studies", get(examinations))
        .route("/api/archive/hospitals", get(hospitals))
}

fn resume(portal: &Portal, headers: &HeaderMap) -> Result<Visit> {
    Ok(portal.service.resume(LinkKind::Archive, cookie(headers, LinkKind::Archive))?)
}

fn session_shown(portal: &Portal, visit: &Visit) -> Json<Value> {
    let (hospital, expires) = (portal.service.hospital(visit), rfc3339(visit.expires_ms()));
    Json(json!({"archive": visit.link.id, "hospital": hospital, "expires": expires}))
}

async fn sign_in(State(portal): Shared, Extension(from): Extension<Client>, body: Body<Secrets>) -> Result<Response> {
    let Secrets { token, code } = parsed(body)?;
    let (visit, key) = portal.service.sign_in(LinkKind::Archive, &token, &code, &from.0.to_string()).await?;
    Ok(with_cookie(&portal, LinkKind::Archive, &key, session_shown(&portal, &visit)))
}

async fn session(State(portal): Shared, headers: HeaderMap) -> Result<Json<Value>> {
    Ok(session_shown(&portal, &resume(&portal, &headers)?))
}

async fn sign_out(State(portal): Shared, headers: HeaderMap) -> Response {
    close(&portal, &headers, LinkKind::Archive)
}

async fn state(State(portal): Shared, headers: HeaderMap) -> Result<Json<Value>> {
    let (reader, key) = (portal.clone(), cookie(&headers, LinkKind::Archive).to_owned());
    let editions = portal.workload.run(move || Ok(reader.service.watch_archive(&key)?)).await?;
    Ok(Json(json!({"editions": editions})))
}

fn examination(study: &StudyRecord) -> Value {
    json!({
        "uid": study.description.study,
        "patient_name": display_name(&study.description.patient_name),
        "study_date": study.description.study_date,
        "description": study.description.study_description,
        "modalities": study.modalities,
    })
}

async fn examinations(State(portal): Shared, headers: HeaderMap) -> Result<Json<Vec<Value>>> {
    let visit = resume(&portal, &headers)?;
    let studies = portal.service.examinations(&visit).await?;
    Ok(Json(studies.iter().map(examination).collect()))
}

async fn hospitals(State(portal): Shared, headers: HeaderMap) -> Result<Json<Value>> {
    let visit = resume(&portal, &headers)?;
    let (names, incomplete) = portal.service.other_hospitals(&visit).await?;
    Ok(Json(json!({"names": names, "incomplete": incomplete})))
}

fn request_shown(request: ReadingRequest) -> Value {
    let (state, reason) = match request.answer {
        None => ("waiting", None),
        Some(ReadingAnswer::Confirmed(_)) => ("confirmed", None),
        Some(ReadingAnswer::Declined(reason)) => ("declined", Some(reason)),
    };
    json!({"state": state, "reason": reason, "question": request.question, "requested": rfc3339(request.requested_ms)})
}

async fn reading_request(State(portal): Shared, Viewer(visit, _): Viewer) -> Result<Json<Option<Value>>> {
    Ok(Json(portal.service.reading_request(&visit)?.map(request_shown)))
}

#[derive(Deserialize)]
struct Question {
    question: String,
}

async fn request_reading(State(portal): Shared, Viewer(visit, _): Viewer, body: Body<Question>) -> Result<Json<Value>> {
    let Question { question } = parsed(body)?;
    Ok(Json(request_shown(portal.service.request_reading(&visit, &question).await?)))
}
