//! Emergency access without consent, and its review.

use axum::Json;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use serde::Deserialize;
use tessera_api::access::{BreakGlassCase, NewBreakGlass, NewReview};
use tessera_archive::access::RequestContext;
use utoipa::{IntoParams, ToSchema};

use super::Result;
use super::context::{Body, Context, PathText, blocking};
use super::paging::{Page, PageParameters, Paging};
use super::transfers::Wait;
use crate::http::problem::Problem;

/// Record an emergency, and ask one holder for the patient's studies. This needs no connection to the core.
///
/// The case is returned also if the holder refuses or cannot be reached; its `state` says so.
#[utoipa::path(post, path = "/break-glass", request_body = NewBreakGlass, responses((status = OK, body = BreakGlassCase)))]
pub async fn break_glass(context: Context, Body(request): Body<NewBreakGlass>) -> Result<Json<BreakGlassCase>> {
    Ok(Json(context.operations.break_glass(request).await?))
}

/// The caller's own cases that have not expired, newest first.
#[utoipa::path(get, path = "/break-glass", responses((status = OK, body = Vec<BreakGlassCase>)))]
pub async fn own_cases(context: Context) -> Result<Json<Vec<BreakGlassCase>>> {
    blocking(move || context.operations.own_break_glass_cases()).await.map(Json)
}

/// Ask the holder again, for the same case.
#[utoipa::path(post, path = "/break-glass/{id}/lookup", params(("id" = String, Path)), responses((status = OK, body = BreakGlassCase)))]
pub async fn repeat_lookup(context: Context, PathText(id): PathText) -> Result<Json<BreakGlassCase>> {
    Ok(Json(context.operations.repeat_break_glass_lookup(&id).await?))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CaseStudy {
    /// Study Instance UID.
    study: String,
    #[serde(default)]
    wait: Wait,
}

/// Fetch one of a case's studies. When this returns, the caller can open it by its UID.
#[utoipa::path(post, path = "/break-glass/{id}/fetches", params(("id" = String, Path)), request_body = CaseStudy,
    responses((status = NO_CONTENT)))]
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
#[utoipa::path(get, path = "/break-glass-reviews", params(PageParameters, QueueParameters),
    responses((status = OK, body = Page<BreakGlassCase>)))]
pub async fn review_queue(
    context: Context,
    paging: Paging,
    parameters: std::result::Result<Query<QueueParameters>, QueryRejection>,
) -> Result<Json<Page<BreakGlassCase>>> {
    let all = parameters.map_err(|_| Problem::invalid("all", "all must be true or false"))?.all.unwrap_or(false);
    Ok(Json(paging.page(context.operations.break_glass_cases("", all).await?, false)))
}

/// Review a case. At the holder, this frees the requester's budget.
#[utoipa::path(post, path = "/break-glass-reviews/{id}", params(("id" = String, Path)), request_body = NewReview,
    responses((status = OK, body = BreakGlassCase)))]
pub async fn review_case(
    context: Context,
    PathText(id): PathText,
    Body(review): Body<NewReview>,
) -> Result<Json<BreakGlassCase>> {
    Ok(Json(context.operations.review_break_glass("", &id, review).await?))
}
