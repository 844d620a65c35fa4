//! The transfers from other hospitals.

use std::time::Duration;

use axum::Json;
use axum::extract::Query;
use axum::extract::rejection::QueryRejection;
use axum::http::StatusCode;
use serde::Deserialize;
use tessera_api::permission::Permission;
use tessera_api::transfers::{FetchCall, Transfer, TransferApi, Transfers};
use tessera_archive::access::RequestContext;
use tessera_services::Context;
use utoipa::{IntoParams, ToSchema};

use super::Result;
use super::context::Body;
use crate::http::problem::Problem;

const VIEWABLE_POLL: Duration = Duration::from_millis(50);

/// When a fetch is answered.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Wait {
    #[default]
    Complete,
    /// As soon as the viewer can open the study. The transfer goes on.
    Viewable,
}

impl Wait {
    /// Waits for a fetch, which the queue continues if this returns first.
    pub(super) async fn on(
        self,
        context: &Context,
        (study, stated): (&str, &RequestContext),
        fetch: impl Future<Output = Result<()>>,
    ) -> Result<()> {
        let viewable = async {
            loop {
                tokio::time::sleep(VIEWABLE_POLL).await;
                // An interrupted or older copy is viewable too, but says nothing about this fetch.
                if context.operations.is_arriving(study)
                    && context.access.is_viewable(study, stated).await.unwrap_or(false)
                {
                    return;
                }
            }
        };
        let fetched = tokio::select! {
            biased;
            fetched = fetch => fetched,
            () = viewable, if self == Self::Viewable => Ok(()),
        };
        // While the holder cannot be reached, the viewer shows what has arrived, under its banner.
        if fetched.is_err()
            && self == Self::Viewable
            && context.operations.is_retried(study)
            && context.access.arrival_status(study, stated).await.is_ok_and(|it| it.is_partly_here())
        {
            return Ok(());
        }
        fetched
    }
}

#[derive(Deserialize, IntoParams)]
#[into_params(parameter_in = Query)]
pub struct ListParameters {
    /// Leave out the transfers that have ended.
    unfinished: Option<bool>,
}

/// The caller's transfers, and its site's ordinary ones for patients whom the caller may look up.
#[utoipa::path(get, path = "/transfers", extensions(("x-permission" = json!(Permission::Images))),
    params(ListParameters), responses((status = OK, body = Transfers)))]
pub async fn list_transfers(
    context: Context,
    parameters: std::result::Result<Query<ListParameters>, QueryRejection>,
) -> Result<Json<Transfers>> {
    let Query(parameters) = parameters.map_err(|rejection| Problem::invalid("unfinished", rejection.body_text()))?;
    Ok(Json(context.operations.transfers(parameters.unfinished).await?))
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewTransfer {
    /// Study Instance UID.
    study: String,
    patient: String,
    /// For example `treatment`.
    purpose: String,
    /// The site's ID, if several hold the study.
    holder: Option<String>,
    /// For programs: the ID of the patient's open encounter, for whose clinician the program acts.
    encounter: Option<String>,
}

/// Fetch another site's study in the background.
#[utoipa::path(post, path = "/transfers", extensions(("x-permission" = json!(Permission::Images))),
    request_body = NewTransfer, responses((status = ACCEPTED, body = Transfer)))]
pub async fn start_transfer(
    context: Context,
    Body(request): Body<NewTransfer>,
) -> Result<(StatusCode, Json<Transfer>)> {
    let NewTransfer { study, patient, purpose, holder, encounter } = request;
    let Context { operations, caller, .. } = context.acting_in(encounter.as_deref(), &patient).await?;
    let call = FetchCall { study, id: patient, purpose, user: caller.user, holder, to: None };
    Ok((StatusCode::ACCEPTED, Json(operations.start_transfer(call).await?)))
}
