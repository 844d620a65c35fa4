//! Devices and sends, as the control socket, `--json` and the API show them. Fields are added, never renamed.

use std::sync::Arc;

use axum::Router;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use super::server::{Reporter, route};
use crate::archive::access::AccessError;
use crate::devices::outgoing::ExportError;
use crate::devices::{Device, SendError, Service, TlsFiles};
use crate::member::{Member, web};

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewDevice {
    /// The AE title.
    pub title: String,
    /// `HOST:PORT`, or `HOST` for a device that is never called.
    pub address: String,
    /// What the device may ask of the node. Being a destination needs none.
    #[serde(default)]
    pub allow: Vec<Service>,
    /// A site ID. Default: the caller's site.
    pub site: Option<String>,
    /// The Specific Character Set that the device really uses, such as `GB18030`. It overrides what the device declares.
    pub character_set: Option<String>,
    /// The device uses TLS.
    pub tls: Option<TlsFiles>,
    /// Replace a device that has this title.
    #[serde(default)]
    pub replace: bool,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = Device)]
pub struct DeviceShown {
    pub title: String,
    pub address: String,
    pub allow: Vec<Service>,
    pub site: Option<String>,
    pub character_set: Option<String>,
    pub tls: Option<TlsFiles>,
    /// It has a port, so the node can call it.
    pub callable: bool,
    /// It is a sender in the configuration file, and can be changed only there.
    pub configured: bool,
}

impl From<&Device> for DeviceShown {
    fn from(device: &Device) -> Self {
        Self {
            title: device.title.to_string(),
            address: device.address(),
            allow: device.allow.iter().copied().collect(),
            site: device.site.as_ref().map(ToString::to_string),
            character_set: device.character_set.clone(),
            tls: device.tls.clone(),
            callable: device.port.is_some(),
            configured: device.site.is_none(),
        }
    }
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct EchoDone {
    pub elapsed_ms: u64,
}

#[derive(Serialize, Deserialize)]
pub struct SendCall {
    pub study: String,
    pub device: String,
    /// May be empty if the study is here.
    pub patient: String,
    pub purpose: String,
    pub holder: Option<String>,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct SendDone {
    pub device: String,
    /// In the study.
    pub objects: u64,
    /// Stored by the device, with or without a warning.
    pub sent: u64,
    pub warnings: u64,
    pub failed: u64,
    /// The first of them.
    pub failures: Vec<FailedObject>,
    /// Of another site's study: the local patient ID that it was sent under.
    pub patient_id: Option<String>,
    pub issuer: Option<String>,
    /// Of another site's study: the disclosure that its sharing mark names.
    pub sharing_id: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct FailedObject {
    pub sop_instance: String,
    /// The DIMSE status, such as `0xA700`.
    pub status: String,
    pub comment: String,
}

/// Each call is a pair: the operator's name, and the argument.
pub fn router(member: Arc<Member>) -> Router {
    type M = Arc<Member>;
    type By<T> = (String, T);
    Router::new()
        .route(
            "/ae/add",
            route(|m: M, (by, new): By<_>, _| async move {
                Ok(DeviceShown::from(&m.registry.add(&m.operations.caller(&by), new).await?))
            }),
        )
        .route(
            "/ae/list",
            route(|m: M, (by, ()): By<()>, _| async move {
                Ok(m.registry
                    .list(&m.operations.caller(&by))
                    .iter()
                    .map(|it| DeviceShown::from(&**it))
                    .collect::<Vec<_>>())
            }),
        )
        .route(
            "/ae/remove",
            route(|m: M, (by, title): By<String>, _| async move {
                Ok(m.registry.remove(&m.operations.caller(&by), &title).await?)
            }),
        )
        .route(
            "/ae/echo",
            route(|m: M, (by, title): By<String>, _| async move {
                Ok(m.registry.echo(&m.operations.caller(&by), &title).await?)
            }),
        )
        .route("/send", route(send))
        .with_state(member)
}

async fn send(member: Arc<Member>, (user, call): (String, SendCall), reporter: Reporter) -> anyhow::Result<SendDone> {
    let (access, caller) = (web::access(&member), member.operations.caller(&user));
    match member.sends.send(&member, &access, caller, call, reporter).await {
        Err(SendError::Export(ExportError::Access(error @ (AccessError::NotHeld | AccessError::CopyClosed(_))))) => {
            anyhow::bail!("{error}; to fetch it from another hospital, name the patient with --id")
        }
        done => Ok(done?),
    }
}
