//! The workflows, one module for each feature.

pub mod consent;
pub mod contracts;
pub mod disclosure;
pub mod history;
pub mod identity;
pub mod registration;
pub mod statistics;
