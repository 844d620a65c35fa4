//! Access rules and settings: reading, proposing and approving them.

use axum::Json;
use tessera_api::policy::{PolicyDraft, PolicyOutcome, PolicyOverview, PolicyQuery, PolicyText};

use super::Result;
use super::context::{Body, Context, PathText, blocking};

/// The documents in force, and the proposals that await approval.
#[utoipa::path(get, path = "/policies", responses((status = OK, body = PolicyOverview)))]
pub async fn list_policies(context: Context) -> Result<Json<PolicyOverview>> {
    blocking(move || context.operations.policies()).await.map(Json)
}

/// The text of a document.
#[utoipa::path(post, path = "/policies/text", request_body = PolicyQuery, responses((status = OK, body = PolicyText)))]
pub async fn policy_text(context: Context, Body(query): Body<PolicyQuery>) -> Result<Json<PolicyText>> {
    blocking(move || context.operations.policy_text(&query)).await.map(Json)
}

/// Validate a new version and propose it. A site's own rules need no approval.
#[utoipa::path(post, path = "/policy-proposals", request_body = PolicyDraft, responses((status = OK, body = PolicyOutcome)))]
pub async fn propose_policy(context: Context, Body(draft): Body<PolicyDraft>) -> Result<Json<PolicyOutcome>> {
    Ok(Json(context.operations.propose_policy("", draft).await?))
}

/// Approve a proposal in the name of this core node.
#[utoipa::path(post, path = "/policy-proposals/{id}/approval", params(("id" = String, Path)),
    responses((status = OK, body = PolicyOutcome)))]
pub async fn approve_policy(context: Context, PathText(id): PathText) -> Result<Json<PolicyOutcome>> {
    Ok(Json(context.operations.approve_policy("", &id).await?))
}

/// Withdraw one of this node's proposals.
#[utoipa::path(delete, path = "/policy-proposals/{id}", params(("id" = String, Path)),
    responses((status = OK, body = PolicyOutcome)))]
pub async fn withdraw_policy(context: Context, PathText(id): PathText) -> Result<Json<PolicyOutcome>> {
    Ok(Json(context.operations.withdraw_policy("", &id).await?))
}
