//! The DIMSE gateway, beside the data set handling of [`tessera_dicom`].

pub mod scp;

pub use tessera_dicom::*;
