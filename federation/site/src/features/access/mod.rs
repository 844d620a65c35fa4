//! Who a patient is, who holds which study, and who may see it.

pub mod accounts;
pub mod audit;
pub mod break_glass;
pub mod consent;
pub mod contracts;
pub mod disclosure;
pub mod encounters;
pub mod history;
pub mod identity;
pub(crate) mod leases;
pub mod messages;
pub(crate) mod persons;
pub mod policy;
pub mod recalls;
pub mod registration;
pub mod reports;
pub mod sensitivity;
pub mod staff_names;
pub mod validity;
