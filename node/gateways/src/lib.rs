//! The node's listeners. They translate requests into calls of its services, and decide nothing.

mod acknowledgement;
pub mod api;
mod bundle;
mod cds;
pub mod control;
pub mod dicom;
mod fhir;
mod fonts;
pub mod http;
pub mod monitoring;
mod oidc;
mod paths;
pub mod portal;
mod soap;
pub mod web;
pub mod web_files;
