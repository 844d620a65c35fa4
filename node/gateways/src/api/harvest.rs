//! The harvests of this hospital's PACS.

use axum::Json;
use tessera_api::harvest::{ChangeHarvest, Harvest, StartHarvest};

use super::Result;
use super::context::{Body, Context, blocking};

/// The harvests and their progress.
#[utoipa::path(get, path = "/harvests", responses((status = OK, body = Vec<Harvest>)))]
pub async fn list_harvests(context: Context) -> Result<Json<Vec<Harvest>>> {
    let Context { node, caller, .. } = context;
    let harvests = blocking(move || Ok(node.harvests.list()?)).await?;
    Ok(Json(harvests.into_iter().filter(|harvest| caller.may_see(&harvest.site)).collect()))
}

/// Start indexing a registered PACS, or change its harvest's settings.
#[utoipa::path(post, path = "/harvests", request_body = StartHarvest, responses((status = OK, body = Harvest)))]
pub async fn start_harvest(context: Context, Body(request): Body<StartHarvest>) -> Result<Json<Harvest>> {
    context.require_single_site()?;
    Ok(Json(context.node.harvests.start(&context.caller, request).await?))
}

/// Pause or resume a harvest, or have it list the whole PACS again.
#[utoipa::path(post, path = "/harvests/changes", request_body = ChangeHarvest, responses((status = OK, body = Harvest)))]
pub async fn change_harvest(context: Context, Body(request): Body<ChangeHarvest>) -> Result<Json<Harvest>> {
    context.require_single_site()?;
    Ok(Json(context.node.harvests.change(&context.caller, &request.device, request.change).await?))
}
