//! Sensitive studies: what the ledger may say about a study, and which marks the access rules see.
//!
//! - [`Classifier`] answers that from the site's rules and manual overrides
//! - [`Sensitivity`] changes them, and has the registrar bring the ledger into line
//!
//! Rules and overrides stay at the site. A change decides requests at once, before the ledger shows it.

mod classifier;
mod rule;
mod service;

use strum::{IntoStaticStr, VariantNames};

use crate::message;

pub use classifier::{Classification, Classifier, Override};
pub use rule::{Class, Rule};
pub use service::{ClassifiedStudy, Sensitivity};

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "sensitivity.", serialize_all = "snake_case")]
pub enum SensitivityError {
    #[error("a rule's name must have 1 to {} characters, on one line and without a slash", rule::TEXT_CHARS_MAX)]
    InvalidName,
    #[error(
        "a rule needs at least one condition. Each takes at most {} entries, which have a letter or digit and at \
         most {} characters",
        rule::ENTRIES_MAX,
        rule::TEXT_CHARS_MAX
    )]
    InvalidCondition,
    #[error("the rule would change nothing: choose a mark, or a visibility other than open")]
    NoEffect,
    #[error("a site can have at most {} rules", service::RULES_MAX)]
    TooManyRules,
    #[error("{}", message!("this site has no rule named {_0}"))]
    RuleNotFound(String),
    #[error("{}", message!("this site holds no study {_0}"))]
    StudyNotFound(String),
    #[error("a reason of 1 to {} characters is required", service::REASON_CHARS_MAX)]
    InvalidReason,
}
