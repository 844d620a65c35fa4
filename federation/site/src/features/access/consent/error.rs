//! Why a consent operation is refused.

use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::SiteId;
use tessera_consensus::kernel::Rejection;
use tessera_federation::machine::rejections;
use tessera_policy::ConsentId;

use super::CodeError;
use super::codes::CODES_MAX;
use super::terms::DAYS_MAX;
use crate::message;

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "consent.", serialize_all = "snake_case")]
pub enum ConsentError {
    #[error("a grant must last 1 to {DAYS_MAX} days")]
    InvalidDays,
    #[error("{}", message!(
        "nothing was recorded, because it would expire too late: this machine's clock is {} s ahead of the \
         federation's certified time",
        .ahead_ms / 1000
    ))]
    ClockAhead { ahead_ms: u64 },
    #[error("{}", message!("{_0} is this hospital, which needs no consent"))]
    OwnSite(SiteId),
    #[error("this patient already has {CODES_MAX} unexpired codes; wait until one expires")]
    TooManyCodes,
    #[error("{}", message!("invalid patient code: {_0}. Enter it as issued, in the form SITE/CODE"))]
    InvalidCode(CodeError),
    #[error("{}", message!(
        "this code was already redeemed for consent {_0}, which has since been revoked: the patient needs a new code \
         for another grant"
    ))]
    CodeRevoked(ConsentId),
    #[error("{}", message!("nothing was recorded, because the ledger rejected it: {}", rejections::sentence(*.0)))]
    Rejected(Rejection),
    #[error("{}", message!("consent {_0} was not found in the ledger or on this node"))]
    NotFound(ConsentId),
    #[error("{}", message!(
        "cannot revoke {denial} here: it is a denial, and it stays in force. Only {author}, which recorded it, can \
         lift it: the patient must ask there"
    ))]
    ForeignDenial { denial: ConsentId, author: String },
    #[error("the form's number must have 1 to {} characters, on one line", super::desk::FORM_CHARS_MAX)]
    InvalidForm,
    #[error("the revocation is not certified yet")]
    NotCertified,
    #[error("no patient was specified")]
    PatientRequired,
    #[error("some of the patient's records are unavailable")]
    RecordsUnavailable,
    #[error("the patient has no such denial")]
    NoSuchDenial,
}
