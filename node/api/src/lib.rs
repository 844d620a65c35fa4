//! The requests and answers of the node's operations, and the client of its control socket.

pub mod access;
pub mod archive;
pub mod client;
pub mod consent;
pub mod consultation;
pub mod contracts;
pub mod devices;
pub mod film;
pub mod harvest;
pub mod history;
pub mod hl7;
pub mod identity;
pub mod ledger;
pub mod membership;
pub mod permission;
pub mod policy;
pub mod progress;
pub mod quality;
pub mod recognition;
pub mod sensitivity;
pub mod status;
pub mod transfers;
pub mod users;
