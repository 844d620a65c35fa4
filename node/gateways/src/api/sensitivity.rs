//! A patient's studies, with their classification.

use axum::Json;
use tessera_api::permission::Permission;
use tessera_api::sensitivity::{ClassifiedStudy, SensitivityApi};
use tessera_services::Context;

use super::Result;
use super::context::Body;
use super::patients::PatientRequest;

/// List a patient's studies at this site, each with its classification.
#[utoipa::path(post, path = "/studies/search", extensions(("x-permission" = json!(Permission::Sensitivity))),
    request_body = PatientRequest, responses((status = OK, body = Vec<ClassifiedStudy>)))]
pub async fn search_studies(context: Context, Body(query): Body<PatientRequest>) -> Result<Json<Vec<ClassifiedStudy>>> {
    Ok(Json(context.operations.classified_studies(query.patient).await?))
}
