//! Consultations: an expert at another site reads a study, and a signed report comes back.
//!
//! A case is a log of entries with one writer, the requesting site, and its state is a fold over that log. The owner
//! routes, keeps the deadlines, and sends the log to the sites that take part. An expert's step travels to the owner,
//! which appends it; until then it counts at the expert's site as pending. Nothing waits for the ledger, which only
//! records the steps afterwards.
//!
//! [`Consultations`] lists the services in the order of their dependencies.
//!
//! Invariants:
//! 1. A seat of a case has at most one open assignment.
//! 2. A change of a case, its messages, its ledger commands and its figures are one write.
//! 3. The owner's access rules allow a site before anything of the case is sent there.
//! 4. A critical finding causes no ledger entry.

mod actions;
mod alarm;
mod annotations;
mod appraisals;
mod attachments;
mod authenticity;
mod backlog;
mod book;
mod candidates;
mod cases;
mod descriptions;
mod dispatch;
mod disputes;
mod drafts;
mod emergencies;
mod evidence_copies;
mod exchange;
mod facade;
mod figures;
mod filing;
mod filter;
mod grounds;
mod growth;
mod hosted;
mod image_access;
mod in_house;
mod key_images;
mod lists;
mod marks;
pub mod meetings;
mod monitor;
mod notes;
mod outcomes;
mod party_view;
mod pool;
mod prefetch;
pub mod priors;
mod recovery;
pub mod referrals;
mod remarks;
mod renewal;
mod reports;
mod request;
mod results;
mod returns;
mod sent_images;
mod siblings;
pub mod signatures;
mod state;
mod stored;
mod studies;
mod superseded;
mod taking;
mod tally;
mod templates;
mod triage;
mod undelivered;
pub mod wire;
mod writer;

use strum::{IntoStaticStr, VariantNames};
use tessera_clinical::consultation::routing::Obstacle;
use tessera_clinical::layout;
use tessera_consensus::SiteId;
use tessera_federation::ConsultationId;

use crate::{SiteError, message};

pub use actions::Step;
pub(crate) use actions::Steps;
pub use alarm::Summons;
pub use appraisals::Appraisal;
pub use attachments::{ATTACHMENT_BYTES_MAX, File};
pub use backlog::{Backlog, Filing, Notice, NoticeKind};
pub use book::{Case, CaseBook};
pub(crate) use candidates::Experts;
pub(crate) use cases::Cases;
pub(crate) use dispatch::Routing;
pub use disputes::Evidence;
pub(crate) use disputes::{DISPUTES, Dispute};
pub use drafts::Draft;
pub use emergencies::Emergencies;
pub(crate) use exchange::CaseExchange;
pub use facade::Consultations;
pub(crate) use figures::CaseFigures;
pub(crate) use figures::count_step;
pub use figures::{Counts, Figures, Group};
pub use filing::{ReportFiler, SignedReport};
pub use filter::CaseFilter;
pub use key_images::SeenImage;
pub(crate) use lists::Worklists;
pub use lists::{Alert, CasePage, List};
pub use marks::Mark;
pub(crate) use meetings::Meetings;
pub(crate) use monitor::Monitor;
pub use outcomes::{Charge, OutcomeGroup, OutcomeTable, Outcomes};
pub use pool::Pooling;
pub(crate) use prefetch::CaseImages;
pub use remarks::{Identity, Remark};
pub(crate) use reports::CaseReports;
pub use reports::{Submission, Warning, derived_uid, report_uids};
pub(crate) use request::Requests;
pub use request::{NewCase, NewMaterial};
pub(crate) use signatures::Signing;
pub use state::{Assignment, AssignmentState, CaseState, Critical, IssuedReport, Phase, ReportStatus};
pub(crate) use tally::{Findings, Series, Tally, open_tally};
pub use templates::Template;
pub(crate) use triage::PRIORITIES;
pub(crate) use triage::Triage;
pub use writer::CaseWriter;
pub(crate) use writer::message_parts;

const MINUTE_MS: u64 = 60_000;

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "consultation.", serialize_all = "snake_case")]
pub enum ConsultationError {
    #[error("the federation has not activated protocol 2, which consultations need")]
    NotActive,
    #[error("{}", message!("required fields are missing: {}", .0.join(", ")))]
    Incomplete(Vec<&'static str>),
    #[error("{}", message!("{field}: {why}"))]
    Invalid { field: &'static str, why: String },
    #[error("no such consultation, or no such part of it")]
    NotFound,
    #[error("you cannot {0} in this consultation now; it may have been closed or reassigned")]
    NotAllowed(&'static str),
    #[error("{}", message!("consultation {_0} is already open for this study and service"))]
    AlreadyOpen(ConsultationId),
    #[error("this case is not in your pool; a colleague may have taken it")]
    Taken,
    #[error("the requesting site has not answered yet; the case enters your worklist when it does")]
    Unconfirmed,
    #[error("your worklist is full; finish a case before you take another")]
    WorklistFull,
    #[error("{}", message!("{expert} is not eligible: {}", .obstacle.explanation()))]
    NotEligible { expert: String, obstacle: Obstacle },
    #[error("a study of this case is sensitive, so the patient must agree on a signed form")]
    NeedsSignedForm,
    #[error("a case takes at most 10 attachments of up to 5 MiB each, and 16 MiB together")]
    AttachmentTooLarge,
    #[error("the attachment has not arrived from the requesting site yet; try again later")]
    AttachmentPending,
    #[error("the present version of the study is not open here; open the images before you submit the report")]
    NotViewed,
    #[error("the draft was changed in another window; reload it before you save")]
    DraftChanged,
    #[error("the case has reached its limit of entries; request a new consultation")]
    CaseFull,
    #[error("{}", message!("no contract for consultation with {_0} is in force"))]
    NoContract(SiteId),
    #[error("the patient's identity in the study or in a prior is under review; resolve that, or leave the priors out")]
    PriorInDoubt,
    #[error("this hospital has no such referral")]
    ReferralNotFound,
    #[error("the referral has changed, and no longer allows this")]
    ReferralChanged,
}

fn invalid(field: &'static str, why: impl Into<String>) -> SiteError {
    ConsultationError::Invalid { field, why: why.into() }.into()
}

/// The text with `\n` as its line break, and without surrounding blanks or other control characters.
fn checked(field: &'static str, text: &str, chars_max: usize) -> crate::Result<String> {
    match layout::trim(&layout::normalise(text)) {
        text if text.chars().count() > chars_max => {
            Err(invalid(field, format!("write at most {chars_max} characters")))
        }
        text => Ok(text.to_owned()),
    }
}

/// Separates the parts of an entry's text. Earlier releases show a line break, and no user can write it, since
/// `checked` removes carriage returns.
pub const PART_SEPARATOR: &str = "\r\n";

fn required(field: &'static str, text: &str, chars_max: usize) -> crate::Result<String> {
    let text = checked(field, text, chars_max)?;
    if text.is_empty() { Err(ConsultationError::Incomplete(vec![field]).into()) } else { Ok(text) }
}

/// Reads one of the fields of [`Consultations`] that the node sets once the site is open.
type Setting<T> = Box<dyn Fn() -> Option<T> + Send + Sync>;
