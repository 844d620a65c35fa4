//! The harvests of this hospital's PACS.

use axum::Json;

use super::Result;
use super::context::{Body, Context, blocking};
use crate::control::harvest::{ChangeHarvest, Harvest, StartHarvest};

/// The harvests and their progress.
#[utoipa::path(get, path = "/harvests", responses((status = OK, body = Vec<Harvest>)))]
pub async fn list_harvests(context: Context) -> Result<Json<Vec<Harvest>>> {
    let Context { member, caller, .. } = context;
    let harvests = blocking(move || Ok(member.harvests.list()?)).await?;
    Ok(Json(harvests.into_iter().filter(|harvest| caller.may_see(&harvest.site)).collect()))
}

/// Start indexing a registered PACS, or change its harvest's settings.
#[utoipa::path(post, path = "/harvests", request_body = StartHarvest, responses((status = OK, body = Harvest)))]
pub async fn start_harvest(context: Context, Body(request): Body<StartHarvest>) -> Result<Json<Harvest>> {
    context.require_single_site()?;
    Ok(Json(context.member.harvests.start(&context.caller, request).await?))
}

/// Pause or resume a harvest, or have it list the whole PACS again.
#[utoipa::path(post, path = "/harvests/changes", request_body = ChangeHarvest, responses((status = OK, body = Harvest)))]
pub async fn change_harvest(context: Context, Body(request): Body<ChangeHarvest>) -> Result<Json<Harvest>> {
    context.require_single_site()?;
    Ok(Json(context.member.harvests.change(&context.caller, &request.device, request.change).await?))
}
