//! The node's health, the federation's members, and the quarantine.

use axum::Json;
use serde::Deserialize;
use tessera_api::archive::{QuarantineDecideCall, QuarantineDecideDone, QuarantineListCall, QuarantineShown};
use tessera_api::membership::{ChangeDone, MembersDone, MembershipCall};
use tessera_api::progress::Reporter;
use tessera_api::status::StatusDone;
use tessera_site::features::audit::{Action, Concerning};
use utoipa::ToSchema;

use super::Result;
use super::context::{Body, Context, PathText, blocking};
use super::paging::{Page, PageParameters, Paging};

/// The node's health, as `tessera status` shows it.
#[utoipa::path(get, path = "/status", responses((status = OK, body = StatusDone)))]
pub async fn status(context: Context) -> Result<Json<StatusDone>> {
    blocking(move || context.node.status()).await.map(Json)
}

/// The federation's nodes, and the changes that await approval.
#[utoipa::path(get, path = "/members", responses((status = OK, body = MembersDone)))]
pub async fn members(context: Context) -> Result<Json<MembersDone>> {
    blocking(move || context.node.member.members_shown()).await.map(Json)
}

/// Approve a proposed change in the name of this core node.
#[utoipa::path(post, path = "/proposals/{id}/approval", params(("id" = String, Path)), responses((status = OK, body = ChangeDone)))]
pub async fn approve(context: Context, PathText(id): PathText) -> Result<Json<ChangeDone>> {
    context.require_single_site()?;
    let done = context.node.member.change_membership(MembershipCall::Approve { proposal: id }).await?;
    context.operations.record("", Action::MembershipChanged, Concerning::Nobody, done.what.clone()).await;
    Ok(Json(done))
}

/// List the quarantined objects.
#[utoipa::path(get, path = "/quarantine", params(PageParameters), responses((status = OK, body = Page<QuarantineShown>)))]
pub async fn quarantine(context: Context, paging: Paging) -> Result<Json<Page<QuarantineShown>>> {
    context.require_single_site()?;
    context.record(Action::Search, Concerning::Nobody, "quarantine").await?;
    let call = QuarantineListCall { limit: paging.items_needed(), ..QuarantineListCall::default() };
    let list = context.node.archive.aside(call).await?;
    let has_more = list.count > list.items.len() as u64;
    Ok(Json(paging.page(list.items, has_more)))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QuarantineDecision {
    items: Vec<String>,
    /// Add the objects to the archive; otherwise they are discarded.
    release: bool,
    reason: String,
}

/// Release or discard quarantined objects.
#[utoipa::path(post, path = "/quarantine/decisions", request_body = QuarantineDecision,
    responses((status = OK, body = QuarantineDecideDone)))]
pub async fn decide_quarantine(
    context: Context,
    Body(decision): Body<QuarantineDecision>,
) -> Result<Json<QuarantineDecideDone>> {
    context.require_single_site()?;
    let QuarantineDecision { items, release, reason } = decision;
    let call = QuarantineDecideCall { items, release, by: String::new(), reason };
    Ok(Json(context.operations.decide_quarantined(call, Reporter::silent()).await?))
}
