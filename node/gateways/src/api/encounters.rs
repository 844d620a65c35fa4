//! Encounters: which clinician is treating which patient at present.

use axum::Json;
use axum::http::StatusCode;
use tessera_api::access::{Encounter, EncounterQuery, NewEncounter};

use super::Result;
use super::context::{Body, Context, PathText};
use super::paging::{Page, PageParameters, Paging};

/// Open an encounter. Repeating the request renews it, and keeps its ID.
#[utoipa::path(post, path = "/encounters", request_body = NewEncounter, responses((status = OK, body = Encounter)))]
pub async fn open_encounter(context: Context, Body(request): Body<NewEncounter>) -> Result<Json<Encounter>> {
    Ok(Json(context.operations.open_encounter("", request).await?))
}

/// List open encounters, newest first. A clinician sees only their own.
#[utoipa::path(post, path = "/encounters/search", params(PageParameters), request_body = EncounterQuery,
    responses((status = OK, body = Page<Encounter>)))]
pub async fn search_encounters(
    context: Context,
    paging: Paging,
    Body(query): Body<EncounterQuery>,
) -> Result<Json<Page<Encounter>>> {
    Ok(Json(paging.page(context.operations.encounters("", query).await?, false)))
}

/// Close an encounter. The images that it opened close with it.
#[utoipa::path(delete, path = "/encounters/{id}", params(("id" = String, Path)), responses((status = NO_CONTENT)))]
pub async fn close_encounter(context: Context, PathText(id): PathText) -> Result<StatusCode> {
    context.operations.close_encounter("", &id).await?;
    Ok(StatusCode::NO_CONTENT)
}
