//! The requests and answers of the node's operations, and the client of its control socket.

pub mod access;
pub mod client;
pub mod consultation;
pub mod devices;
pub mod film;
pub mod harvest;
pub mod identity;
pub mod policy;
pub mod progress;
pub mod quality;
pub mod recognition;
pub mod sensitivity;
pub mod transfers;
pub mod users;
pub mod wire;
