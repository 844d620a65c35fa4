//! The DICOM devices of the caller's site, and sending a study to one.

use axum::Json;
use axum::http::StatusCode;
use serde::Deserialize;
use tessera_api::devices::{DeviceShown, EchoDone, NewDevice, SendCall, SendDone};
use tessera_api::progress::{Progress, Reporter};
use tessera_services::devices::outgoing::ExportError;
use tessera_services::devices::{DeviceError, SendError};
use tessera_services::dimse::scu::ScuError;
use utoipa::ToSchema;

use super::Result;
use super::context::{Body, Context, PathText};
use super::paging::{Page, PageParameters, Paging};
use crate::http::problem::Problem;

/// List the devices, including the senders in the configuration file.
#[utoipa::path(get, path = "/devices", params(PageParameters), responses((status = OK, body = Page<DeviceShown>)))]
pub async fn list_devices(context: Context, paging: Paging) -> Json<Page<DeviceShown>> {
    let devices = context.node.registry.list(&context.caller);
    Json(paging.page(devices.iter().map(|device| DeviceShown::from(&**device)).collect(), false))
}

/// Register or replace a device. It applies at once, also to open associations.
#[utoipa::path(post, path = "/devices", request_body = NewDevice, responses((status = OK, body = DeviceShown)))]
pub async fn add_device(context: Context, Body(new): Body<NewDevice>) -> Result<Json<DeviceShown>> {
    let added = to_completion(async move { context.node.registry.add(&context.caller, new).await }).await??;
    Ok(Json(DeviceShown::from(&added)))
}

/// Remove a device.
#[utoipa::path(delete, path = "/devices/{title}", params(("title" = String, Path)), responses((status = NO_CONTENT)))]
pub async fn remove_device(context: Context, PathText(title): PathText) -> Result<StatusCode> {
    to_completion(async move { context.node.registry.remove(&context.caller, &title).await }).await??;
    Ok(StatusCode::NO_CONTENT)
}

/// Test the connection to a device with C-ECHO.
#[utoipa::path(post, path = "/devices/{title}/echo", params(("title" = String, Path)), responses((status = OK, body = EchoDone)))]
pub async fn echo_device(context: Context, PathText(title): PathText) -> Result<Json<EchoDone>> {
    Ok(Json(context.node.registry.echo(&context.caller, &title).await?))
}

/// The AE titles that a study can be sent to.
#[utoipa::path(get, path = "/destinations", responses((status = OK, body = Vec<String>)))]
pub async fn destinations(context: Context) -> Json<Vec<String>> {
    let devices = context.node.registry.list(&context.caller).into_iter();
    Json(devices.filter(|device| device.port.is_some()).map(|device| device.title.to_string()).collect())
}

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
#[utoipa::path(post, path = "/sends", request_body = SendRequest, responses((status = OK, body = SendDone)))]
pub async fn send_study(context: Context, Body(request): Body<SendRequest>) -> Result<Json<SendDone>> {
    let SendRequest { study, device, patient, purpose, holder, encounter } = request;
    let Context { node, access, caller, .. } = context.acting_in(encounter.as_deref(), &patient).await?;
    let call = SendCall { study, device, patient, purpose, holder };
    let sending = async move { node.sends.send(&access, caller, call, Reporter::silent()).await };
    Ok(Json(to_completion(sending).await??))
}

/// How far the caller's send of a study has come; null if none is running.
#[utoipa::path(get, path = "/sends/{study}", params(("study" = String, Path)), responses((status = OK, body = Option<Progress>)))]
pub async fn send_progress(context: Context, PathText(study): PathText) -> Json<Option<Progress>> {
    Json(context.node.sends.progress(&context.caller, &study))
}

/// A client that disconnects must not leave half a change, or half a study.
async fn to_completion<T: Send + 'static>(work: impl Future<Output = T> + Send + 'static) -> Result<T> {
    Ok(tokio::spawn(work).await.map_err(anyhow::Error::from)?)
}

fn call_status(error: &ScuError) -> StatusCode {
    if error.is_retryable() { StatusCode::SERVICE_UNAVAILABLE } else { StatusCode::BAD_GATEWAY }
}

impl From<DeviceError> for Problem {
    fn from(error: DeviceError) -> Self {
        let message = error.to_string();
        let refused = |code| Self::new(StatusCode::UNPROCESSABLE_ENTITY, code, &message);
        match error {
            DeviceError::Invalid { field, message } => Self::invalid(field, message),
            DeviceError::Unknown(_) => Self::new(StatusCode::NOT_FOUND, "device.not_found", message),
            DeviceError::Exists(_) => Self::new(StatusCode::CONFLICT, "device.exists", message).with_field("title"),
            DeviceError::Configured(_) => refused("device.configured"),
            DeviceError::NoPort(_) => refused("device.no_port"),
            DeviceError::Full(_) => refused("device.too_many"),
            DeviceError::Tls(_) => refused("device.tls_files").with_field("tls"),
            DeviceError::Call(error) => Self::new(call_status(&error), error.code(), message),
            DeviceError::Site(error) => error.into(),
        }
    }
}

impl From<SendError> for Problem {
    fn from(error: SendError) -> Self {
        let message = error.to_string();
        let (status, code) = match error {
            SendError::Device(error) => return error.into(),
            SendError::Export(ExportError::Access(error)) => return error.into(),
            SendError::Export(ExportError::Site(error)) => return error.into(),
            SendError::AlreadyRunning => (StatusCode::CONFLICT, "send.already_running"),
            SendError::Busy => (StatusCode::SERVICE_UNAVAILABLE, "send.busy"),
            SendError::Transfer { cause, .. } => (call_status(&cause), cause.code()),
        };
        Self::new(status, code, message)
    }
}
