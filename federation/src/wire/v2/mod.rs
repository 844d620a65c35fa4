//! The formats that protocol 2 adds. Under protocol 1 the machine rejects its kinds as unknown.

mod consultation;
mod documents;
mod messages;
mod oversight;
mod peer_review;
mod recognition;

use tessera_consensus::wire::v1::Kind;

pub use consultation::{CaseStep, CaseStepPublic};
pub use documents::{
    DOCUMENT_BYTES_MAX, DocumentHeader, DocumentPart, DocumentVote, NOTE_BYTES_MAX, PART_BYTES_MAX, Scope, Subject,
};
pub use messages::{
    DirectLookup, Emergency, LOOKUP_IDENTIFIERS_MAX, MESSAGE_BYTES_MAX, Message, OFFERED_MAX, OFFERED_TEXT_CHARS_MAX,
    OfferedStudy, SiteReply, SiteRequest, Topic, UNREGISTERED,
};
pub use oversight::{BreakGlassReviewPublic, DisclosureBasisPublic, DocumentVersion};
pub use peer_review::{AssignmentTerms, Finding, REVIEW_TEXT_CHARS_MAX, Rectified, ReviewMessage};
pub use recognition::{
    ASSESSMENTS_MAX, AssessmentDetails, AssessmentPublic, AssessmentStatistics, DEVICE_CHARS_MAX, DecisionDetails,
    DecisionStatistics, PRICE_FEN_MAX, PromptStep, StepPublic, StepStatistics, TwoPartBody,
};

use super::DecodeError;

/// The protocol version from which these kinds take effect.
pub const PROTOCOL: u32 = 2;
/// The first field of every ledger format in this module.
pub const VERSION: u8 = 2;

/// A part of a proposed governed document.
pub const DOCUMENT: Kind = Kind(274);
/// An approval of a proposed document, or its withdrawal.
pub const DOCUMENT_VOTE: Kind = Kind(275);
/// The legal basis of a disclosure, and the document versions that decided it.
pub const DISCLOSURE_BASIS: Kind = Kind(276);
/// One party's review of a break-glass case.
pub const BREAK_GLASS_REVIEW: Kind = Kind(277);
/// A holder's assessment of one revision of a study.
pub const ASSESSMENT: Kind = Kind(278);
/// One step of a recognition prompt.
pub const RECOGNITION_STEP: Kind = Kind(279);
/// One step of a consultation.
pub const CONSULTATION_STEP: Kind = Kind(280);

pub const KINDS: &[(Kind, &str)] = &[
    (DOCUMENT, "document"),
    (DOCUMENT_VOTE, "document vote"),
    (DISCLOSURE_BASIS, "disclosure basis"),
    (BREAK_GLASS_REVIEW, "break-glass review"),
    (ASSESSMENT, "assessment"),
    (RECOGNITION_STEP, "recognition step"),
    (CONSULTATION_STEP, "consultation step"),
];

/// The name of a kind of protocol 1 or 2.
pub fn kind_name(kind: Kind) -> Option<&'static str> {
    super::v1::kind_name(kind).or_else(|| KINDS.iter().find(|(known, _)| *known == kind).map(|(_, name)| *name))
}

fn check_version(what: &'static str, got: u8) -> Result<(), DecodeError> {
    if got == VERSION { Ok(()) } else { Err(DecodeError::UnknownVersion { what, got }) }
}
