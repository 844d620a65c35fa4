//! Quality checks, grades, reports and peer review.

use axum::Json;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use serde::Deserialize;
use tessera_api::quality::{
    Assignment, AttachedReport, Draw, NewDraw, NewFinding, NewGrade, NewRectification, NewReport, Report, ReportQuery,
    StudyQuality,
};
use utoipa::IntoParams;

use super::Result;
use super::context::{Body, Context, FileBody, PathText, blocking};
use crate::http::problem::Problem;

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct QualityParameters {
    /// List the studies of this date, as YYYY-MM-DD.
    date: Option<String>,
}

/// The 200 studies that were checked last, or up to 2,000 of one date.
#[utoipa::path(get, path = "/quality/studies", params(QualityParameters), responses((status = OK, body = Vec<StudyQuality>)))]
pub async fn quality_list(
    context: Context,
    parameters: std::result::Result<Query<QualityParameters>, QueryRejection>,
) -> Result<Json<Vec<StudyQuality>>> {
    let date = parameters.map_err(|_| Problem::invalid("date", "give one date, as YYYY-MM-DD"))?.0.date;
    Ok(Json(context.operations.quality_list("", date.as_deref()).await?))
}

/// One study's checks and grades.
#[utoipa::path(get, path = "/quality/studies/{study}", params(("study" = String, Path)), responses((status = OK, body = StudyQuality)))]
pub async fn study_quality(context: Context, PathText(study): PathText) -> Result<Json<StudyQuality>> {
    Ok(Json(context.operations.study_quality("", &study, false).await?))
}

/// Check a study now, with the rules in force.
#[utoipa::path(post, path = "/quality/studies/{study}/check", params(("study" = String, Path)),
    responses((status = OK, body = StudyQuality)))]
pub async fn check_quality(context: Context, PathText(study): PathText) -> Result<Json<StudyQuality>> {
    Ok(Json(context.operations.study_quality("", &study, true).await?))
}

/// Give or change a study's grade.
#[utoipa::path(post, path = "/quality/studies/{study}/grade", params(("study" = String, Path)), request_body = NewGrade,
    responses((status = OK, body = StudyQuality)))]
pub async fn grade_study(
    context: Context,
    PathText(study): PathText,
    Body(grade): Body<NewGrade>,
) -> Result<Json<StudyQuality>> {
    Ok(Json(context.operations.grade_study("", &study, grade).await?))
}

/// Attach a report to one of this site's studies. Other sites can read it once the study is registered again.
#[utoipa::path(post, path = "/reports", request_body = NewReport, responses((status = OK, body = AttachedReport)))]
pub async fn attach_report(context: Context, report: FileBody<NewReport>) -> Result<Json<AttachedReport>> {
    Ok(Json(context.operations.attach_report("", report.body).await?))
}

/// Read a study's reports, newest first. Another site's are fetched without its images, under the same authorisation.
#[utoipa::path(post, path = "/reports/search", request_body = ReportQuery, responses((status = OK, body = Vec<Report>)))]
pub async fn read_reports(context: Context, Body(query): Body<ReportQuery>) -> Result<Json<Vec<Report>>> {
    Ok(Json(context.operations.reports(&context.access, &context.caller.user, query).await?))
}

/// Draw some of this site's studies at random, and assign them to reviewers at other sites.
#[utoipa::path(post, path = "/peer-review/draws", request_body = NewDraw, responses((status = OK, body = Draw)))]
pub async fn draw_studies(context: Context, Body(draw): Body<NewDraw>) -> Result<Json<Draw>> {
    Ok(Json(context.operations.draw_studies("", draw).await?))
}

/// The assignments of this site's studies, and those to the caller. Open work comes first, and then the newest.
#[utoipa::path(get, path = "/peer-review/assignments", responses((status = OK, body = Vec<Assignment>)))]
pub async fn list_assignments(context: Context) -> Result<Json<Vec<Assignment>>> {
    blocking(move || context.operations.assignments()).await.map(Json)
}

/// Cancel an open assignment of one of this site's studies.
#[utoipa::path(delete, path = "/peer-review/assignments/{id}", params(("id" = String, Path)), responses((status = OK, body = Assignment)))]
pub async fn cancel_assignment(context: Context, PathText(id): PathText) -> Result<Json<Assignment>> {
    Ok(Json(context.operations.cancel_assignment("", &id).await?))
}

/// Fetch the study of one of the caller's assignments. When this returns, the caller can open it by its UID.
#[utoipa::path(post, path = "/peer-review/assignments/{id}/fetches", params(("id" = String, Path)), responses((status = NO_CONTENT)))]
pub async fn fetch_for_review(context: Context, PathText(id): PathText) -> Result<StatusCode> {
    context.operations.fetch_for_review(&id).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Send the finding to the holder. This ends the reviewer's access.
#[utoipa::path(post, path = "/peer-review/assignments/{id}/finding", params(("id" = String, Path)), request_body = NewFinding,
    responses((status = OK, body = Assignment)))]
pub async fn submit_finding(
    context: Context,
    PathText(id): PathText,
    Body(finding): Body<NewFinding>,
) -> Result<Json<Assignment>> {
    Ok(Json(context.operations.submit_finding(&id, finding).await?))
}

/// Close a rectification item, and tell the reviewer's site.
#[utoipa::path(post, path = "/peer-review/assignments/{id}/rectification", params(("id" = String, Path)),
    request_body = NewRectification, responses((status = OK, body = Assignment)))]
pub async fn rectify(
    context: Context,
    PathText(id): PathText,
    Body(done): Body<NewRectification>,
) -> Result<Json<Assignment>> {
    Ok(Json(context.operations.rectify("", &id, &done.action).await?))
}
