//! Identity conflicts and their resolution.

use axum::Json;
use serde::Deserialize;
use tessera_api::identity::{
    IdentityAction, IdentityApi, IdentityDecideCall, IdentityDecideDone, IdentityDecision, IdentityIssue,
    IdentityListCall, IdentityListDone,
};
use tessera_api::permission::Permission;
use tessera_services::Context;
use tessera_site::features::audit::{Action, Concerning};
use utoipa::ToSchema;

use super::Result;
use super::context::Body;
use super::paging::{Page, PageParameters, Paging};

async fn list(context: &Context, paging: Paging, decided: bool) -> Result<IdentityListDone> {
    context.require_single_site()?;
    context
        .record(Action::Search, Concerning::Nobody, if decided { "identity decisions" } else { "identity review" })
        .await?;
    Ok(context.operations.list_identities(IdentityListCall { limit: paging.items_needed(), decided }).await?)
}

/// List the identities that need review.
#[utoipa::path(get, path = "/identity/issues", extensions(("x-permission" = json!(Permission::Desk))),
    params(PageParameters), responses((status = OK, body = Page<IdentityIssue>)))]
pub async fn identity_issues(context: Context, paging: Paging) -> Result<Json<Page<IdentityIssue>>> {
    list(&context, paging, false).await.map(|list| Json(paging.page(list.issues, list.more)))
}

/// List the decisions so far, newest first.
#[utoipa::path(get, path = "/identity/decisions", extensions(("x-permission" = json!(Permission::Desk))),
    params(PageParameters), responses((status = OK, body = Page<IdentityDecision>)))]
pub async fn identity_decisions(context: Context, paging: Paging) -> Result<Json<Page<IdentityDecision>>> {
    list(&context, paging, true).await.map(|list| Json(paging.page(list.decisions, list.more)))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct IdentityDecisionRequest {
    action: IdentityAction,
    reason: String,
}

/// Resolve an issue, or correct or move a study.
#[utoipa::path(post, path = "/identity/decisions", extensions(("x-permission" = json!(Permission::Desk))),
    request_body = IdentityDecisionRequest, responses((status = OK, body = IdentityDecideDone)))]
pub async fn decide_identity(
    context: Context,
    Body(request): Body<IdentityDecisionRequest>,
) -> Result<Json<IdentityDecideDone>> {
    context.require_single_site()?;
    let call = IdentityDecideCall { action: request.action, by: String::new(), reason: request.reason };
    Ok(Json(context.operations.decide_identity(call).await?))
}
