//! The DICOM devices that this node knows: who may call it, how to call them, and sending studies to them.

mod address;
pub mod outgoing;
mod registry;
mod send;
pub(crate) mod tls;

pub use self::address::peer;
pub use self::registry::Registry;
pub use self::send::{SendError, Sends};

use tessera_api::{Error, Kind};
use tessera_site::message;

use self::outgoing::ExportError;
use crate::dimse::scu::ScuError;

#[derive(Debug, thiserror::Error)]
pub enum DeviceError {
    #[error("{message}")]
    Invalid { field: &'static str, message: String },
    #[error("{}", message!(
        "no device {_0} is registered; see `tessera ae list`, or register it with `tessera ae add`"
    ))]
    Unknown(String),
    #[error("{}", message!(
        "a device {_0} is already registered; choose another AE title, or replace it with --replace"
    ))]
    Exists(String),
    #[error("{}", message!(
        "{_0} is listed in tessera.toml under [[dicom.sender]]; remove it there and restart the node"
    ))]
    Configured(String),
    #[error("{}", message!("{_0} has no port, so it cannot be called; register it with --address HOST:PORT"))]
    NoPort(String),
    #[error("{}", message!("{_0} devices are registered, which is the limit; remove unused ones"))]
    Full(usize),
    #[error("{}", message!("cannot use the device's TLS files: {_0:#}"))]
    Tls(anyhow::Error),
    #[error(transparent)]
    Call(#[from] ScuError),
    #[error(transparent)]
    Site(#[from] tessera_site::SiteError),
}

impl DeviceError {
    fn invalid(field: &'static str, message: impl ToString) -> Self {
        Self::Invalid { field, message: message.to_string() }
    }
}

fn kind_of_call(error: &ScuError) -> Kind {
    if error.is_retryable() { Kind::Unavailable } else { Kind::Elsewhere }
}

impl From<DeviceError> for Error {
    fn from(error: DeviceError) -> Self {
        let message = error.to_string();
        let refused = |code| Self::new(Kind::Refused, code, &message);
        match error {
            DeviceError::Invalid { field, message } => Self::invalid(field, message),
            DeviceError::Unknown(_) => Self::new(Kind::NotFound, "device.not_found", message),
            DeviceError::Exists(_) => Self::new(Kind::Conflict, "device.exists", message).with_field("title"),
            DeviceError::Configured(_) => refused("device.configured"),
            DeviceError::NoPort(_) => refused("device.no_port"),
            DeviceError::Full(_) => refused("device.too_many"),
            DeviceError::Tls(_) => refused("device.tls_files").with_field("tls"),
            DeviceError::Call(error) => Self::new(kind_of_call(&error), error.code(), message),
            DeviceError::Site(error) => error.into(),
        }
    }
}

impl From<SendError> for Error {
    fn from(error: SendError) -> Self {
        let message = error.to_string();
        let (kind, code) = match error {
            SendError::Device(error) => return error.into(),
            SendError::Export(ExportError::Access(error)) => return error.into(),
            SendError::Export(ExportError::Site(error)) => return error.into(),
            SendError::AlreadyRunning => (Kind::Conflict, "send.already_running"),
            SendError::Busy => (Kind::Unavailable, "send.busy"),
            SendError::Transfer { cause, .. } => (kind_of_call(&cause), cause.code()),
        };
        Self::new(kind, code, message)
    }
}
