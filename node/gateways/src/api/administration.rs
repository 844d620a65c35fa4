//! The quarantine.

use axum::Json;
use serde::Deserialize;
use tessera_api::archive::{
    ArchiveApi, QuarantineDecideCall, QuarantineDecideDone, QuarantineListCall, QuarantineShown,
};
use tessera_api::permission::Permission;
use tessera_services::Context;
use tessera_site::features::audit::{Action, Concerning};
use utoipa::ToSchema;

use super::Result;
use super::context::Body;
use super::paging::{Page, PageParameters, Paging};

/// List the quarantined objects.
#[utoipa::path(get, path = "/quarantine", extensions(("x-permission" = json!(Permission::Administration))),
    params(PageParameters), responses((status = OK, body = Page<QuarantineShown>)))]
pub async fn quarantine(context: Context, paging: Paging) -> Result<Json<Page<QuarantineShown>>> {
    context.require_single_site()?;
    context.record(Action::Search, Concerning::Nobody, "quarantine").await?;
    let call = QuarantineListCall { limit: paging.items_needed(), ..QuarantineListCall::default() };
    let list = context.operations.list_quarantined(call).await?;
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
#[utoipa::path(post, path = "/quarantine/decisions", extensions(("x-permission" = json!(Permission::Administration))),
    request_body = QuarantineDecision, responses((status = OK, body = QuarantineDecideDone)))]
pub async fn decide_quarantine(
    context: Context,
    Body(decision): Body<QuarantineDecision>,
) -> Result<Json<QuarantineDecideDone>> {
    context.require_single_site()?;
    let QuarantineDecision { items, release, reason } = decision;
    let call = QuarantineDecideCall { items, release, by: String::new(), reason };
    Ok(Json(context.operations.decide_quarantined(call).await?))
}
