//! The workflows, one module for each feature.

pub mod accounts;
pub mod activity;
pub mod assessment;
pub mod audit;
pub mod break_glass;
pub mod consent;
pub mod consultation;
pub mod contracts;
pub mod disclosure;
pub mod encounters;
pub mod film;
pub mod governance;
pub mod harvest;
pub mod history;
pub mod identity;
pub mod indicators;
pub mod messages;
pub mod orders;
pub mod peer_review;
pub mod policy;
pub mod prefetch;
pub mod recognition;
pub mod registration;
pub mod sensitivity;
pub mod statistics;
pub mod transfers;
