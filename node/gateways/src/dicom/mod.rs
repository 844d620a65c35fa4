//! The DIMSE gateway, beside the data set handling of [`tessera_dicom`].

pub mod listeners;
pub mod scp;
pub mod scu;
pub mod services;
pub mod wire;

pub use tessera_dicom::*;
