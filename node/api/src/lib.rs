//! The node's operations: their definitions, requests, answers and error, and the client of the control socket.
//!
//! [`operation`] explains how one is defined. Users script against the field names, so these are never changed.

pub mod access;
pub mod archive;
pub mod audit;
pub mod client;
pub mod consent;
pub mod consultation;
pub mod contracts;
pub mod delivery;
pub mod devices;
pub mod editor;
mod error;
pub mod film;
pub mod harvest;
pub mod history;
pub mod hl7;
pub mod identity;
pub mod intake;
pub mod laboratory;
pub mod ledger;
pub mod marks;
pub mod membership;
pub mod merges;
pub mod off_site;
pub mod operation;
pub mod paging;
pub mod partners;
pub mod patient_details;
pub mod patient_request;
pub mod patients;
pub mod permission;
pub mod policy;
pub mod pool;
pub mod progress;
pub mod quality;
pub mod reading_quality;
pub mod reception;
pub mod recognition;
pub mod restrictions;
pub mod results;
pub mod retention;
pub mod safety;
pub mod sensitivity;
pub mod setup;
pub mod signatures;
mod site_errors;
pub mod staff;
mod states;
pub mod statistics;
pub mod status;
pub mod storage;
pub mod transfers;
pub mod users;

pub use error::{Error, HolderRefused, Kind, Result};
pub use operation::Call;
