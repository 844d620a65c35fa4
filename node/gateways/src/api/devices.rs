//! Sending a study to a device.

use axum::Json;
use serde::Deserialize;
use tessera_api::devices::{DeviceApi, SendCall, SendDone};
use tessera_api::permission::Permission;
use tessera_services::Context;
use utoipa::ToSchema;

use super::Result;
use super::context::Body;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SendRequest {
    /// Study Instance UID.
    study: String,
    /// The destination's AE title.
    device: String,
    /// Needed to fetch another site's study. If the patient has several local patient IDs, give the one to send under.
    #[serde(default)]
    patient: String,
    /// `treatment`, `recognition` or `emergency`.
    purpose: String,
    /// The site's ID, if several hold the study.
    holder: Option<String>,
    /// For programs: the ID of the patient's open encounter, for whose clinician the program acts.
    encounter: Option<String>,
}

/// Send a study to a device, after fetching it if necessary. The answer counts the objects that the device refused.
#[utoipa::path(post, path = "/sends", extensions(("x-permission" = json!(Permission::Images))),
    request_body = SendRequest, responses((status = OK, body = SendDone)))]
pub async fn send_study(context: Context, Body(request): Body<SendRequest>) -> Result<Json<SendDone>> {
    let SendRequest { study, device, patient, purpose, holder, encounter } = request;
    let context = context.acting_in(encounter.as_deref(), &patient).await?;
    let call = SendCall { study, device, patient, purpose, holder };
    // A client that disconnects must not leave half a study.
    let sending = tokio::spawn(async move { context.send(call).await });
    Ok(Json(sending.await.map_err(anyhow::Error::from)??))
}
