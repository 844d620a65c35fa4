//! How sensitive a study is. [`Classifier`] answers that from the site's rules and manual overrides.

mod classifier;
mod rule;

use strum::{IntoStaticStr, VariantNames};

pub use classifier::{Classification, Classifier, Override};
pub(crate) use classifier::{SENSITIVITY_OVERRIDES, SENSITIVITY_RULES};
pub use rule::{Class, Rule};

use crate::message;

pub(crate) const RULES_MAX: usize = 100;
pub(crate) const REASON_CHARS_MAX: usize = 500;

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
    #[error("a site can have at most {} rules", RULES_MAX)]
    TooManyRules,
    #[error("{}", message!("this site has no rule named {_0}"))]
    RuleNotFound(String),
    #[error("{}", message!("this site holds no study {_0}"))]
    StudyNotFound(String),
    #[error("a reason of 1 to {} characters is required", REASON_CHARS_MAX)]
    InvalidReason,
}
