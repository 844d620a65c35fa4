//! The lists of cloud films and consent credentials.

use axum::Json;
use axum::extract::RawQuery;
use tessera_api::film::{FilmApi, PortalLink};
use tessera_api::permission::Permission;
use tessera_services::Context;

use super::Result;
use super::context::Body;
use super::patients::PatientRequest;
use crate::http::problem::Problem;

/// List a study's films, newest first.
#[utoipa::path(get, path = "/films", extensions(("x-permission" = json!(Permission::Films))),
    params(("study" = String, Query)), responses((status = OK, body = Vec<PortalLink>)))]
pub async fn list_films(context: Context, RawQuery(query): RawQuery) -> Result<Json<Vec<PortalLink>>> {
    let query = query.unwrap_or_default();
    let study = form_urlencoded::parse(query.as_bytes()).find(|(name, _)| name == "study");
    let (_, study) = study.ok_or_else(|| Problem::invalid("study", "give the Study Instance UID"))?;
    Ok(Json(context.films(study.into_owned()).await?))
}

/// List a patient's consent credentials, newest first.
#[utoipa::path(post, path = "/consent-credentials/search", extensions(("x-permission" = json!(Permission::Desk))),
    request_body = PatientRequest, responses((status = OK, body = Vec<PortalLink>)))]
pub async fn list_credentials(context: Context, Body(request): Body<PatientRequest>) -> Result<Json<Vec<PortalLink>>> {
    Ok(Json(context.credentials(request.patient).await?))
}
