//! This site's sensitive studies, and who may see a study.

use axum::Json;
use tessera_api::policy::{Explanation, ExplanationQuery};
use tessera_api::sensitivity::{ClassifiedStudy, SensitivityOverride, SensitivityRule, SensitivityRules};

use super::Result;
use super::context::{Body, Context, PathText, blocking};
use super::patients::PatientRequest;

/// The rules that classify this site's studies.
#[utoipa::path(get, path = "/sensitivity-rules", responses((status = OK, body = SensitivityRules)))]
pub async fn list_rules(context: Context) -> Result<Json<SensitivityRules>> {
    blocking(move || context.operations.sensitivity_rules(None)).await.map(Json)
}

/// Add a rule, or replace the one with this name. It also applies to stored studies.
#[utoipa::path(post, path = "/sensitivity-rules", request_body = SensitivityRule, responses((status = OK, body = SensitivityRules)))]
pub async fn put_rule(context: Context, Body(rule): Body<SensitivityRule>) -> Result<Json<SensitivityRules>> {
    Ok(Json(context.operations.put_sensitivity_rule("", None, rule).await?))
}

/// Remove a rule. The studies that only this rule concealed are listed in the ledger again.
#[utoipa::path(delete, path = "/sensitivity-rules/{name}", params(("name" = String, Path)),
    responses((status = OK, body = SensitivityRules)))]
pub async fn remove_rule(context: Context, PathText(name): PathText) -> Result<Json<SensitivityRules>> {
    Ok(Json(context.operations.remove_sensitivity_rule("", None, &name).await?))
}

/// List a patient's studies at this site, each with its classification.
#[utoipa::path(post, path = "/studies/search", request_body = PatientRequest, responses((status = OK, body = Vec<ClassifiedStudy>)))]
pub async fn search_studies(context: Context, Body(query): Body<PatientRequest>) -> Result<Json<Vec<ClassifiedStudy>>> {
    Ok(Json(context.operations.classified_studies("", &query.patient).await?))
}

/// Set one study's visibility and marks by hand.
#[utoipa::path(post, path = "/studies/classification", request_body = SensitivityOverride,
    responses((status = OK, body = ClassifiedStudy)))]
pub async fn classify(context: Context, Body(change): Body<SensitivityOverride>) -> Result<Json<ClassifiedStudy>> {
    Ok(Json(context.operations.classify("", change).await?))
}

/// Explain who may see one of this site's studies, and why.
#[utoipa::path(post, path = "/studies/explanation", request_body = ExplanationQuery, responses((status = OK, body = Explanation)))]
pub async fn explain(context: Context, Body(query): Body<ExplanationQuery>) -> Result<Json<Explanation>> {
    Ok(Json(context.operations.explain("", query).await?))
}
