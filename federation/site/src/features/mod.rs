//! The workflows, one module for each feature.

pub mod accounts;
pub mod audit;
pub mod consent;
pub mod contracts;
pub mod disclosure;
pub mod history;
pub mod identity;
pub mod registration;
pub mod statistics;
