//! Why another site's study is not fetched or shown.

use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::SiteId;
use tessera_federation::deciding::Unread;
use tessera_federation::history::{FoundConsent, Problem};
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::retrieve::{Absent, Failure};
use tessera_federation::wire::v1::ConsentDetails;
use tessera_policy::ConsentId;

use crate::catalogue::copies::Closed;
use crate::message;
use crate::ports::PeerError;
use crate::text::Coded;

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "disclosure.", serialize_all = "snake_case")]
pub enum DisclosureError {
    #[error("this node's ledger diverges from the federation's")]
    Diverged,
    #[error("this hospital's own studies do not need to be fetched; name another hospital")]
    SameNode,
    /// A record that cannot be read may be a denial.
    #[error(transparent)]
    ConsentsUnreadable(Unread),
    #[error("{}", message!("cannot read all of the patient's consents: {_0:?}"))]
    CopyConsentsUnreadable(Problem),
    #[error("the patient's keys are not stored with this working copy; fetch it again")]
    CopyKeysMissing,
    #[error("{}", message!(
        "only {here} of the study's {total} images have arrived; wait until it is complete, or fetch it again"
    ))]
    CopyIncomplete { here: u32, total: u32 },

    #[error("this node has not caught up yet; try again in a moment")]
    NotCaughtUp,
    #[error("{}", message!("the ledger has no study {_0} under this identifier"))]
    StudyNotFound(String),
    #[error("{}", message!(
        "the study is not held at {}; this hospital's own studies do not need to be fetched",
        .0.as_deref().unwrap_or("another site")
    ))]
    NotHeldThere(Option<String>),
    #[error("{}", message!(
        "{_0} knows the patient under a resident ID number, passport number or similar, which a lookup by its local \
         patient ID does not reveal: fetch the study under that identifier"
    ))]
    HiddenIdentifier(SiteId),
    #[error("{}", message!("no active node represents {_0}"))]
    HolderInactive(SiteId),
    #[error("{}", message!("{holder} cannot be reached: {why}"))]
    HolderUnreachable { holder: SiteId, why: PeerError },
    /// `reasons` are in the holder's words.
    #[error("{}", message!("refused by {holder}: {}", .code.advice()))]
    Refused { holder: SiteId, code: RefusalCode, reasons: Vec<String>, denials: Vec<BlockingDenial> },
    /// The holder may not know of the revocation, so it was not contacted.
    #[error("{}", message!(
        "the patient revoked consent {consent} at this hospital, and no other consent allows access"
    ))]
    RevokedHere { consent: ConsentId, denials: Vec<BlockingDenial> },
    /// The holder may not find the denial, so it was not contacted.
    #[error("the patient has refused this hospital access to the study")]
    OptedOut { denials: Vec<BlockingDenial> },
    #[error("{}", message!("the study was fetched, but access has since ended: {_0}"))]
    AccessEnded(Closed),
    #[error("{}", message!("{holder}: {}", failure.coded()))]
    TransferFailed { holder: SiteId, failure: Failure },
    #[error("{}", message!("{holder} could not send {} of the study's objects", .missing.len()))]
    Incomplete { holder: SiteId, missing: Vec<Absent>, received: u32 },
}

/// A denial in force. Only its author can lift it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BlockingDenial {
    pub denial: ConsentId,
    pub author: SiteId,
    /// Its revocation is in the ledger, and not certified yet.
    pub is_being_lifted: bool,
}

impl BlockingDenial {
    pub(crate) fn of(found: &FoundConsent) -> Self {
        let ConsentDetails { consent, author, .. } = &found.details;
        Self { denial: *consent, author: author.clone(), is_being_lifted: found.revoked.is_some() }
    }
}
