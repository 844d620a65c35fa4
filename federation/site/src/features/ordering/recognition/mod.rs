//! Mutual recognition: before an examination is ordered, the doctor is shown the studies that can stand for it.
//!
//! 1. [`OrderChecks`] judges the patient's studies, from the replica alone. A recognisable one raises a [`Prompt`].
//! 2. [`Decisions`] records that the doctor viewed it, and accepted or repeated it. That needs no other node.
//! 3. [`Alerts`] watches the accepted records for corrections and withdrawals.
//! 4. A correction, or a study that performs the examination after all, changes how the prompt counts here.
//!
//! [`PromptBook`] writes each step together with its count and its command, and the ledger takes each step once.

mod alerts;
pub(crate) mod assumptions;
mod attempts;
mod attribution;
mod book;
mod changes;
pub(crate) mod check;
mod citation;
pub(crate) mod decisions;
mod groups;
mod hindsight;
pub(crate) mod meaning;
mod newer;
mod outcome;
mod outlet;
mod raising;
mod recent;
mod retraction;
mod uses;

use strum::{IntoStaticStr, VariantNames};

use crate::message;

pub use alerts::Alerts;
#[cfg(test)]
pub(crate) use alerts::resume::DUE_CHECKS;
pub(crate) use alerts::{links_named, record_named};
pub(crate) use book::PROMPTS;
pub use book::PromptBook;
pub use changes::StudyChanges;
pub use check::{Backlogs, Candidate, CheckGap, CheckState, CheckedPart, OrderCheck, OrderChecks};
pub use citation::Citation;
pub use decisions::{Choice, Decisions, REASON_NOT_STATED};
pub(crate) use hindsight::{Existed, Hindsight, Offer, PastOrder, is_temporary};
pub use newer::NewestStudy;
#[cfg(test)]
pub(crate) use outcome::PROMPT_OUTCOMES;
pub(crate) use outcome::{Performed, corrections};
pub(crate) use outlet::DecisionOutlet;
pub(crate) use uses::PromptUse;

pub use crate::features::history::prompt::{Alert, AlertKind, Decision, OrderedItem, PriorStudy, Prompt};
pub use crate::features::history::recognitions::RecordedDecision;

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "recognition.", serialize_all = "snake_case")]
pub enum RecognitionError {
    #[error("the ordered item must have 1 to {} characters", check::ORDER_CHARS_MAX)]
    InvalidItem,
    #[error("this hospital has no prompt with this ID")]
    PromptNotFound,
    #[error("the prompt did not offer this study; check the order again")]
    StudyNotOffered,
    #[error("open the study's current images before you accept it")]
    NotViewed,
    #[error("the prompt is out of date, or the study has changed since; check the order again")]
    Outdated,
    #[error("{}", message!(
        "{_0} has already decided otherwise; correct that decision, which is possible {max} times", max = outcome::CORRECTIONS_MAX
    ))]
    AlreadyDecided(String),
    #[error("{}", message!("a repeat needs one of the reason codes {_0}, and an acceptance takes none"))]
    InvalidReason(String),
    #[error("a note is required for this reason, or the one given has over {} characters", decisions::NOTE_CHARS_MAX)]
    InvalidNote,
    #[error("this decision has no evidence copy")]
    EvidenceNotFound,
}
