//! The HL7 messages that are kept, and the prompts for the orders that arrive by HL7.

use axum::Json;
use axum::http::StatusCode;
use tessera_api::hl7::{Hl7Message, Hl7Retry, ImagingOrder};
use tessera_api::recognition::Prompt;
use tessera_services::hl7::review::{self, NotKept};

use super::Result;
use super::context::{Context, PathText};
use super::paging::{Page, PageParameters, Paging};
use crate::http::problem::Problem;

fn problem(error: anyhow::Error) -> Problem {
    match error.downcast::<tessera_site::SiteError>() {
        Ok(error) => error.into(),
        Err(error) if error.is::<NotKept>() => Problem::new(StatusCode::NOT_FOUND, "hl7.not_found", error.to_string()),
        Err(error) => error.into(),
    }
}

/// List the HL7 messages that await review or their study, oldest first.
#[utoipa::path(get, path = "/hl7/messages", params(PageParameters), responses((status = OK, body = Page<Hl7Message>)))]
pub async fn list_hl7_messages(context: Context, paging: Paging) -> Result<Json<Page<Hl7Message>>> {
    context.require_single_site()?;
    Ok(Json(paging.page(review::list(&context.node.hl7, &context.caller).await.map_err(problem)?, false)))
}

/// One of those messages, with its text.
#[utoipa::path(get, path = "/hl7/messages/{id}", params(("id" = String, Path)), responses((status = OK, body = Hl7Message)))]
pub async fn hl7_message(context: Context, PathText(id): PathText) -> Result<Json<Hl7Message>> {
    context.require_single_site()?;
    review::show(&context.node.hl7, &context.caller, &id).await.map(Json).map_err(problem)
}

/// Apply a kept message again, under the present configuration.
#[utoipa::path(post, path = "/hl7/messages/{id}/retry", params(("id" = String, Path)), responses((status = OK, body = Hl7Retry)))]
pub async fn retry_hl7_message(context: Context, PathText(id): PathText) -> Result<Json<Hl7Retry>> {
    context.require_single_site()?;
    // A client that disconnects must not stop a change before its audit record.
    let retrying = tokio::spawn(async move { review::retry(&context.node.hl7, &context.caller, &id).await });
    retrying.await.map_err(anyhow::Error::from)?.map(Json).map_err(problem)
}

/// Delete a kept message.
#[utoipa::path(delete, path = "/hl7/messages/{id}", params(("id" = String, Path)), responses((status = NO_CONTENT)))]
pub async fn discard_hl7_message(context: Context, PathText(id): PathText) -> Result<StatusCode> {
    context.require_single_site()?;
    review::discard(&context.node.hl7, &context.caller, &id).await.map_err(problem)?;
    Ok(StatusCode::NO_CONTENT)
}

/// List this site's orders, newest first. Closed ones stay until they expire.
#[utoipa::path(get, path = "/hl7/orders", params(PageParameters), responses((status = OK, body = Page<ImagingOrder>)))]
pub async fn list_orders(context: Context, paging: Paging) -> Result<Json<Page<ImagingOrder>>> {
    Ok(Json(paging.page(review::orders(&context.node.hl7, &context.caller).await.map_err(problem)?, false)))
}

/// The undecided prompts for the caller's own open orders, newest first.
#[utoipa::path(get, path = "/recognition/pending", responses((status = OK, body = Vec<Prompt>)))]
pub async fn pending_prompts(context: Context) -> Result<Json<Vec<Prompt>>> {
    Ok(Json(context.operations.pending_prompts().await?))
}
