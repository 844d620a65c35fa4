//! Break-glass: emergency access that rests on law instead of consent, and needs no connection to the core.
//!
//! 1. The requester records the case durably, and queues its notice for the ledger.
//! 2. It asks one holder, which records the case too, counts it against the requester's budget, finds the patient in
//!    its own archive, and offers the studies that its rules allow.
//! 3. Each fetch is an ordinary retrieval that names the case, so its disclosure is durable before the first byte.
//! 4. Both sites review the case. The holder's review frees the budget.
//!
//! [`Cases`] stores the cases, and [`BreakGlass`] has the operations. Step 2 is in
//! [`Offers`](crate::features::disclosure::Offers).

mod cases;
mod service;

use strum::{IntoStaticStr, VariantNames};
use tessera_policy::BreakGlassReasonError;

use crate::message;

pub use cases::{Answer, Case, Cases, Review};
pub use service::{BreakGlass, OpenCase};

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "break_glass.", serialize_all = "snake_case")]
pub enum BreakGlassError {
    #[error("only a physician or radiologist who has signed in can use break-glass access")]
    NotAClinician,
    #[error(transparent)]
    InvalidReason(BreakGlassReasonError),
    #[error("you have not set up an authenticator; ask a colleague to confirm instead")]
    NoAuthenticator,
    #[error("the second person's user name or password is wrong")]
    WrongSecondPerson,
    #[error("the second person has an authenticator: enter its current code")]
    SecondPersonCode,
    #[error("the second person must be another clinician of this site")]
    InvalidSecondPerson,
    #[error("no such break-glass case")]
    NotFound,
    #[error("the break-glass case has ended; open a new one if the emergency continues")]
    Ended,
    #[error("the holder did not offer this study in this case")]
    StudyNotOffered,
    #[error("you cannot review a case that you opened or confirmed")]
    OwnCase,
    #[error("{}", message!("{_0} has already reviewed the case"))]
    AlreadyReviewed(String),
    #[error("the note has at most {} characters, and is required for an unjustified case", service::NOTE_CHARS_MAX)]
    InvalidNote,
}
