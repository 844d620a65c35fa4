//! Devices and sends, as the control socket, `--json` and the API show them. Fields are added, never renamed.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::progress::Progress;

operations! {
    /// The DICOM devices of the caller's site, and sending a study to one.
    pub trait DeviceApi {
        /// List the devices, including the senders in the configuration file.
        #[socket("/ae/list")]
        #[http(Get "/devices", Administration, Paged)]
        async fn list_devices() -> Vec<DeviceShown>;

        /// Register or replace a device. It applies at once, also to open associations.
        #[socket("/ae/add")]
        #[http(Post "/devices", Administration)]
        async fn add_device(body: NewDevice) -> DeviceShown;

        /// Remove a device.
        #[socket("/ae/remove")]
        #[http(Delete "/devices/{title}", Administration, NoContent)]
        async fn remove_device(title: String) -> ();

        /// Test the connection to a device with C-ECHO.
        #[socket("/ae/echo")]
        #[http(Post "/devices/{title}/echo", Administration)]
        async fn echo_device(title: String) -> EchoDone;

        /// The AE titles that a study can be sent to.
        #[http(Get "/destinations", Images)]
        async fn destinations() -> Vec<String>;

        /// Send a study to a device, after fetching it if necessary.
        #[socket("/send")]
        async fn send(call: SendCall) -> SendDone;

        /// Send a study to a device, after fetching it if necessary. The answer counts the objects that the device refused.
        #[http(Post "/sends", Images)]
        async fn send_study(body: SendRequest) -> SendDone;

        /// How far the caller's send of a study has come; null if none is running.
        #[http(Get "/sends/{study}", Images)]
        async fn send_progress(study: String) -> Option<Progress>;
    }
}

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
    /// The DIMSE status, such as `0xA700`, or `withheld` for a report whose critical finding was withdrawn.
    pub status: String,
    pub comment: String,
}

/// What a device may ask of this node.
// Stored with each registered device as postcard, so the order of the variants, and of the fields of `TlsFiles`, is frozen.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
#[schema(as = DeviceService)]
pub enum Service {
    /// Send images (C-STORE)
    Store,
    /// Query (C-FIND)
    Find,
    /// Have studies sent to a device (C-MOVE)
    Move,
    /// Retrieve studies (C-GET)
    Get,
    /// Query the modality worklist
    Worklist,
    /// Ask for storage commitment
    Commit,
}

impl Service {
    pub fn name(self) -> &'static str {
        match self {
            Self::Store => "store",
            Self::Find => "find",
            Self::Move => "move",
            Self::Get => "get",
            Self::Worklist => "worklist",
            Self::Commit => "commit",
        }
    }
}

/// PEM files on the node's machine. A relative path starts at the node's directory.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[schema(as = DeviceTls)]
pub struct TlsFiles {
    /// The authorities that sign the device's certificate. Default: those that the system trusts.
    #[schema(value_type = Option<String>)]
    pub ca: Option<PathBuf>,
    /// This node's client certificate, if the device asks for one.
    #[schema(value_type = Option<String>)]
    pub certificate: Option<PathBuf>,
    #[schema(value_type = Option<String>)]
    pub key: Option<PathBuf>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SendRequest {
    /// Study Instance UID.
    pub study: String,
    /// The destination's AE title.
    pub device: String,
    /// Needed to fetch another site's study. If the patient has several local patient IDs, give the one to send under.
    #[serde(default)]
    pub patient: String,
    /// `treatment`, `recognition` or `emergency`.
    pub purpose: String,
    /// The site's ID, if several hold the study.
    pub holder: Option<String>,
    /// For programs: the ID of the patient's open encounter, for whose clinician the program acts.
    pub encounter: Option<String>,
}
