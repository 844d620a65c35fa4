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

mod cases;
mod exchange;
mod facade;
mod figures;
pub mod findings;
mod images;
mod log;
pub mod meetings;
mod monitor;
mod open_findings;
pub mod priors;
pub mod referrals;
mod report_data;
mod reports;
mod requests;
pub(crate) mod result_queue;
mod routing;
pub mod signatures;
mod steps;
pub mod wire;
mod worklists;

use strum::{IntoStaticStr, VariantNames};
use tessera_clinical::consultation::routing::Obstacle;
use tessera_clinical::layout;
use tessera_consensus::SiteId;
use tessera_federation::ConsultationId;

use crate::{SiteError, message};

pub(crate) use cases::Cases;
pub use cases::attachments::{ATTACHMENT_BYTES_MAX, File};
pub(crate) use cases::{gists, study_findings};
pub(crate) use exchange::CaseExchange;
pub use facade::Consultations;
pub(crate) use figures::CaseFigures;
pub(crate) use figures::count_step;
pub use figures::outcomes::{Charge, OutcomeGroup, OutcomeTable, Outcomes};
pub use figures::tally::generated_findings_tally;
pub(crate) use figures::tally::{DueFindings, Findings, Series, Tally, open_tally};
pub use figures::{Counts, Figures, Group, late_cases};
pub(crate) use images::CaseImages;
pub use log::backlog::{Backlog, Filing, Notice, NoticeKind};
pub(crate) use log::book::Record as CaseRecord;
pub use log::book::{Case, CaseBook};
pub use log::diagnosis::{DiagnosisStep, DiagnosisVerdict, Judgement};
pub(crate) use log::handover::consulting_pairs;
pub use log::key_images::SeenImage;
pub use log::remarks::{Identity, Remark};
pub use log::state::{Assignment, AssignmentState, CaseState, Critical, IssuedReport, Phase, ReportStatus};
pub use log::writer::CaseWriter;
pub(crate) use log::writer::message_parts;
pub(crate) use meetings::Meetings;
pub(crate) use monitor::Monitor;
pub(crate) use open_findings::has_open_finding;
pub use report_data::{ListedReport, ReportData, ReportFilter, ReportList};
pub(crate) use reports::CaseReports;
pub use reports::displays::{DisplayCheck, DisplayStanding, DisplayState, Workstation};
pub use reports::disputes::Evidence;
pub(crate) use reports::disputes::{DISPUTES, Dispute};
pub use reports::drafts::Draft;
pub use reports::filing::{ReportFiler, SignedReport};
pub(crate) use reports::follow_ups as advice;
pub use reports::marks::Mark;
pub(crate) use reports::pins;
pub use reports::templates::Template;
pub use reports::{Submission, Warning, derived_uid, report_uids};
pub(crate) use requests::Requests;
pub use requests::{NewCase, NewMaterial};
pub(crate) use routing::Routing;
pub(crate) use routing::candidates::Experts;
pub use routing::pool::Pooling;
pub(crate) use signatures::Signing;
pub use steps::Step;
pub(crate) use steps::Steps;
pub use steps::appraisals::Appraisal;
pub(crate) use worklists::Worklists;
pub use worklists::alarm::Summons;
pub use worklists::emergencies::Emergencies;
pub use worklists::filter::CaseFilter;
pub(crate) use worklists::triage::PRIORITIES;
pub(crate) use worklists::triage::Triage;
pub use worklists::waiting::WaitingCases;
pub use worklists::workload::{DayLoad, OverdueCase, Workload};
pub use worklists::{Alert, CasePage, List};
#[cfg(test)]
pub(crate) use {figures::tally::INHERITED_FINDINGS, log::handover::MOVING_CASES};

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
    #[error("{}", not_allowed(.0))]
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

/// What [`ConsultationError::NotAllowed`] names for any step in a case of which this site has only the outline.
const BEFORE_ACCEPTANCE: &str = "work before acceptance";

fn not_allowed(step: &str) -> crate::text::Message {
    match step {
        BEFORE_ACCEPTANCE => message!("a routed case must be accepted before its details and images come"),
        _ => format!("you cannot {step} in this consultation now; it may have been closed or reassigned").into(),
    }
}

fn invalid(field: &'static str, why: impl Into<String>) -> SiteError {
    ConsultationError::Invalid { field, why: why.into() }.into()
}

/// The text with `\n` as its line break, and without surrounding blanks or other control characters.
fn checked(field: &'static str, text: &str, chars_max: usize) -> crate::Result<String> {
    match layout::trim(&layout::normalise(text)) {
        text if text.chars().count() > chars_max => {
            Err(invalid(field, message!("write at most {chars_max} characters").carried()))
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
