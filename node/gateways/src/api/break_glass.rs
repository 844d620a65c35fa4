//! The fetches of break-glass cases, and the review queue.

use axum::Json;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use serde::Deserialize;
use tessera_api::access::{BreakGlassApi, BreakGlassCase};
use tessera_api::permission::Permission;
use tessera_archive::access::RequestContext;
use tessera_services::Context;
use utoipa::{IntoParams, ToSchema};

use super::Result;
use super::context::{Body, PathText};
use super::paging::{Page, PageParameters, Paging};
use super::transfers::Wait;
use crate::http::problem::Problem;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CaseStudy {
    /// Study Instance UID.
    study: String,
    #[serde(default)]
    wait: Wait,
}

/// Fetch one of a case's studies. When this returns, the caller can open it by its UID.
#[utoipa::path(post, path = "/break-glass/{id}/fetches", extensions(("x-permission" = json!(Permission::BreakGlass))),
    params(("id" = String, Path)), request_body = CaseStudy, responses((status = NO_CONTENT)))]
pub async fn fetch_in_emergency(
    context: Context,
    PathText(id): PathText,
    Body(request): Body<CaseStudy>,
) -> Result<StatusCode> {
    let fetched = async { Ok(context.operations.fetch_in_emergency(&id, &request.study).await?) };
    let stated = RequestContext { purpose: "emergency".into(), ..RequestContext::default() };
    request.wait.on(&context, (&request.study, &stated), fetched).await?;
    Ok(StatusCode::NO_CONTENT)
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct QueueParameters {
    /// Also list the cases that were reviewed.
    all: Option<bool>,
}

/// The review queue: unreviewed cases, oldest first, and then reviewed ones, newest first.
#[utoipa::path(get, path = "/break-glass-reviews", extensions(("x-permission" = json!(Permission::Audit))),
    params(PageParameters, QueueParameters), responses((status = OK, body = Page<BreakGlassCase>)))]
pub async fn review_queue(
    context: Context,
    paging: Paging,
    parameters: std::result::Result<Query<QueueParameters>, QueryRejection>,
) -> Result<Json<Page<BreakGlassCase>>> {
    let all = parameters.map_err(|_| Problem::invalid("all", "all must be true or false"))?.all.unwrap_or(false);
    Ok(Json(paging.page(context.operations.break_glass_cases(all).await?, false)))
}
