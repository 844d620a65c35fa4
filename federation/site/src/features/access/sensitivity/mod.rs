//! Sensitive studies: what the ledger may say about a study, and which marks the access rules see.
//!
//! - [`Classifier`] answers that from the site's rules and manual overrides
//! - [`Sensitivity`] changes them, and has the registrar bring the ledger into line
//!
//! Rules and overrides stay at the site. A change decides requests at once, before the ledger shows it.

pub(crate) mod proposals;
mod service;

pub use service::{ClassifiedStudy, Sensitivity};

pub use crate::features::classification::{Class, Classification, Classifier, Override, Rule, SensitivityError};
