//! Order checks, decisions, the catalogue and the mapping.

use axum::Json;
use axum::http::StatusCode;
use serde::Deserialize;
use tessera_api::policy::PolicyOutcome;
use tessera_api::recognition::{
    MappingImport, MappingReview, NewDecision, NewMapping, OrderCheck, OrderQuery, Prompt, RecognitionCatalogue,
    TableImport,
};
use utoipa::ToSchema;

use super::Result;
use super::context::{Body, Context, FileBody, PathText, blocking};

/// The catalogue, the accreditation list and the reasons for repeating, as they are in force.
#[utoipa::path(get, path = "/recognition/catalogue", responses((status = OK, body = RecognitionCatalogue)))]
pub async fn catalogue(context: Context) -> Result<Json<RecognitionCatalogue>> {
    blocking(move || context.operations.recognition_catalogue()).await.map(Json)
}

/// Propose a file as the new catalogue or accreditation list. The core approves it like any policy proposal.
#[utoipa::path(post, path = "/recognition/imports", request_body = TableImport, responses((status = OK, body = PolicyOutcome)))]
pub async fn import_table(context: Context, import: FileBody<TableImport>) -> Result<Json<PolicyOutcome>> {
    Ok(Json(context.operations.import_table("", import.body).await?))
}

/// Check an order against the patient's studies at all sites.
#[utoipa::path(post, path = "/recognition/checks", request_body = OrderQuery, responses((status = OK, body = OrderCheck)))]
pub async fn check_order(context: Context, Body(query): Body<OrderQuery>) -> Result<Json<OrderCheck>> {
    Ok(Json(context.operations.check_order(&context.caller.user, query).await?))
}

/// One of this site's prompts.
#[utoipa::path(get, path = "/recognition/prompts/{id}", params(("id" = String, Path)), responses((status = OK, body = Prompt)))]
pub async fn prompt(context: Context, PathText(id): PathText) -> Result<Json<Prompt>> {
    Ok(Json(context.operations.prompt("", &id).await?))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ViewedStudy {
    /// Study Instance UID.
    study: String,
}

/// Record that the caller opened a candidate's images, which must have been fetched.
#[utoipa::path(post, path = "/recognition/prompts/{id}/views", params(("id" = String, Path)), request_body = ViewedStudy,
    responses((status = OK, body = Prompt)))]
pub async fn record_view(
    context: Context,
    PathText(id): PathText,
    Body(viewed): Body<ViewedStudy>,
) -> Result<Json<Prompt>> {
    Ok(Json(context.operations.record_view("", &id, &viewed.study).await?))
}

/// Accept a candidate, whose images must be open, or repeat the examination. Repeating the request changes nothing.
#[utoipa::path(post, path = "/recognition/prompts/{id}/decision", params(("id" = String, Path)), request_body = NewDecision,
    responses((status = OK, body = Prompt)))]
pub async fn decide_order(
    context: Context,
    PathText(id): PathText,
    Body(decision): Body<NewDecision>,
) -> Result<Json<Prompt>> {
    Ok(Json(context.operations.decide_order("", &id, decision).await?))
}

/// The acceptances whose study has since been corrected or withdrawn, until someone acknowledges that.
#[utoipa::path(get, path = "/recognition/alerts", responses((status = OK, body = Vec<Prompt>)))]
pub async fn recognition_alerts(context: Context) -> Result<Json<Vec<Prompt>>> {
    Ok(Json(context.operations.recognition_alerts("").await?))
}

/// Acknowledge a prompt's alerts.
#[utoipa::path(post, path = "/recognition/prompts/{id}/acknowledgement", params(("id" = String, Path)),
    responses((status = OK, body = Prompt)))]
pub async fn acknowledge_alerts(context: Context, PathText(id): PathText) -> Result<Json<Prompt>> {
    Ok(Json(context.operations.acknowledge_alerts("", &id).await?))
}

/// The review list, and this site's mappings.
#[utoipa::path(get, path = "/recognition/mappings", responses((status = OK, body = MappingReview)))]
pub async fn mapping_review(context: Context) -> Result<Json<MappingReview>> {
    blocking(move || context.operations.mapping_review()).await.map(Json)
}

/// Decide what a description, an order code or a single study means.
#[utoipa::path(post, path = "/recognition/mappings", request_body = NewMapping, responses((status = NO_CONTENT)))]
pub async fn put_mapping(context: Context, Body(mapping): Body<NewMapping>) -> Result<StatusCode> {
    context.operations.put_mapping("", mapping).await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Load a table of local codes. Returns how many rows it had.
#[utoipa::path(post, path = "/recognition/mapping-imports", request_body = MappingImport, responses((status = OK, body = u64)))]
pub async fn import_mappings(context: Context, import: FileBody<MappingImport>) -> Result<Json<u64>> {
    Ok(Json(context.operations.import_mappings("", import.body).await?))
}
