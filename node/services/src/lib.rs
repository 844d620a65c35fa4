//! The node's services, which connect the site's workflows to the archive and to devices, and the [`Node`] that owns them.

pub mod algorithms;
pub mod audit_export;
pub mod captures;
mod checks;
pub mod devices;
pub mod dimse;
pub mod film;
pub mod harvest;
pub mod hl7;
#[doc(hidden)]
pub mod internal;
pub mod media;
mod node;
pub mod operations;
pub mod reporting;
pub mod results;
mod setup;
pub mod signer;
pub mod sms;
pub mod standby;
pub mod transfers;
pub mod trust;
pub mod webhook;

pub use checks::StartupCheck;
pub use node::{Context, Node, check_from_outside, configured_controls, operations};
pub use setup::set_up_backups;
