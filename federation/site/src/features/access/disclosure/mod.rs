//! Images between sites.
//!
//! - [`Authoriser`] decides a request for one of this site's studies
//! - [`Holder`] answers the retrieval protocol's questions: it decides, and records disclosures
//! - [`DirectLookups`] asks a holder for studies that the ledger does not describe, and [`Offers`] answers
//! - [`Retrieval`] fetches another site's study into a working copy
//! - [`WorkingCopies`] decides whether a copy may be shown
//! - [`Receipts`] brings both sides' receipts into the ledger

mod assignments;
mod authoriser;
mod case_access;
mod copies;
mod copy_grounds;
mod devices;
mod direct;
mod download;
mod explanation;
mod export;
mod grants;
mod grounds;
mod holder;
mod offered_fetches;
mod offers;
mod origins;
mod pinning;
mod priors;
mod receipts;
mod retrieval;
mod running;

use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::SiteId;
use tessera_federation::deciding::Unread;
use tessera_federation::history::Problem;
use tessera_federation::retrieve::wire::v1::RefusalCode;
use tessera_federation::retrieve::{Absent, Failure};
use tessera_policy::ConsentId;

pub(crate) use assignments::{CaseAssignments, ReviewAssignments};
pub use authoriser::{AccessRequest, Authoriser, Claim, HeldStudy, Review, Verdict};
pub(crate) use authoriser::{ConsentCache, Need};
pub use case_access::CaseClaim;
pub(crate) use case_access::{CaseEvidence, CaseRefusal, is_lasting};
#[cfg(test)]
pub(crate) use copies::Allowed;
pub use copies::{IncompleteCopy, WorkingCopies};
pub use devices::{ExportError, Holding, require_care};
pub use direct::DirectLookups;
pub(crate) use direct::Question;
pub use explanation::{Explanation, SiteAccess, SupposedUser};
pub use export::EXPORT_PURPOSES;
#[cfg(test)]
pub(crate) use grants::FetchScope;
pub use grounds::Grounds;
pub use holder::Holder;
pub use offers::Offers;
pub use origins::CopyOrigins;
pub(crate) use origins::{COPY_RECALLS, EvictedCopy, Fetcher};
pub use pinning::PinStage;
pub(crate) use priors::PriorOf;
pub use receipts::Receipts;
pub(crate) use receipts::SIGNED_RECEIPTS;
pub use retrieval::{FetchStudy, Fetched, Retrieval};

use crate::catalogue::copies::Closed;
use crate::features::consent::BlockingDenial;
use crate::message;
use crate::ports::PeerError;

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
    #[error("{holder}: {failure}")]
    TransferFailed { holder: SiteId, failure: Failure },
    #[error("{}", message!("{holder} could not send {} of the study's objects", .missing.len()))]
    Incomplete { holder: SiteId, missing: Vec<Absent>, received: u32 },
}
