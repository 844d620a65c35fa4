//! The control socket: how the command line speaks to the running node on the same machine.
//!
//! HTTP/1.1 over a Unix socket of mode 0600 in the node's directory; who may open the socket is the node's owner.
//! Each call is a POST with JSON and answers JSON lines: any number of `{"progress": ...}`, then one
//! `{"done": ...}` or `{"error": "what to do"}`. Values that the program itself shows are in [`wire`].

pub mod access;
pub mod client;
mod clinical_routes;
pub mod consultation;
mod consultation_routes;
pub mod devices;
pub mod film;
pub mod harvest;
mod hl7_routes;
pub mod identity;
pub mod policy;
pub mod quality;
pub mod recognition;
pub mod routes;
pub mod sensitivity;
pub mod server;
pub mod transfers;
pub mod users;
pub mod wire;
