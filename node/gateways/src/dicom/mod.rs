//! The DIMSE gateway: the associations that devices open.

pub mod listeners;
pub mod scp;
pub mod services;
