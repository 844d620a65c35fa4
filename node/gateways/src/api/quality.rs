//! The list of quality checks, and rectifications.

use axum::Json;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use serde::Deserialize;
use tessera_api::permission::Permission;
use tessera_api::quality::{Assignment, NewRectification, PeerReviewApi, QualityApi, StudyQuality};
use tessera_services::Context;
use utoipa::IntoParams;

use super::Result;
use super::context::{Body, PathText};
use crate::http::problem::Problem;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct QualityParameters {
    /// List the studies of this date, as YYYY-MM-DD.
    date: Option<String>,
}

/// The 200 studies that were checked last, or up to 2,000 of one date.
#[utoipa::path(get, path = "/quality/studies", extensions(("x-permission" = json!(Permission::Quality))),
    params(QualityParameters), responses((status = OK, body = Vec<StudyQuality>)))]
pub async fn quality_list(
    context: Context,
    parameters: std::result::Result<Query<QualityParameters>, QueryRejection>,
) -> Result<Json<Vec<StudyQuality>>> {
    let date = parameters.map_err(|_| Problem::invalid("date", "give one date, as YYYY-MM-DD"))?.0.date;
    Ok(Json(context.operations.quality_list(date).await?))
}

/// Close a rectification item, and tell the reviewer's site.
#[utoipa::path(post, path = "/peer-review/assignments/{id}/rectification",
    extensions(("x-permission" = json!(Permission::PeerReview))), params(("id" = String, Path)),
    request_body = NewRectification, responses((status = OK, body = Assignment)))]
pub async fn rectify(
    context: Context,
    PathText(id): PathText,
    Body(done): Body<NewRectification>,
) -> Result<Json<Assignment>> {
    Ok(Json(context.operations.rectify(id, done.action).await?))
}
