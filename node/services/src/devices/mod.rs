//! The DICOM devices that this node knows: who may call it, how to call them, and sending studies to them.

mod address;
pub mod outgoing;
mod registry;
mod send;
mod tls;

pub use self::address::peer;
pub use self::registry::Registry;
pub use self::send::{SendError, Sends};
use crate::dimse::scu::ScuError;

#[derive(Debug, thiserror::Error)]
pub enum DeviceError {
    #[error("{message}")]
    Invalid { field: &'static str, message: String },
    #[error("no device {0} is registered; see `tessera ae list`, or register it with `tessera ae add`")]
    Unknown(String),
    #[error("a device {0} is already registered; choose another AE title, or replace it with --replace")]
    Exists(String),
    #[error("{0} is listed in tessera.toml under [[dicom.sender]]; remove it there and restart the node")]
    Configured(String),
    #[error("{0} has no port, so it cannot be called; register it with --address HOST:PORT")]
    NoPort(String),
    #[error("{0} devices are registered, which is the limit; remove unused ones")]
    Full(usize),
    #[error("cannot use the device's TLS files: {0:#}")]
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
