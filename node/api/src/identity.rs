//! The values of the control socket and of `--json` for `tessera identity`. Fields are added, never renamed.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::paging::{Page, Paging};

use tessera_site::text::Message;

pub use tessera_table::crosswalk::wire::{CrosswalkDone, CrosswalkLine};

operations! {
    /// Identity conflicts and their resolution.
    pub trait IdentityApi {
        /// List the open issues, or the decisions so far.
        #[socket("/identity/list", anonymous)]
        async fn list_identities(call: IdentityListCall) -> IdentityListDone;

        /// Resolve an issue, or correct or move a study.
        #[socket("/identity/decide", anonymous)]
        async fn decide_identity(call: IdentityDecideCall) -> IdentityDecideDone;
    }

    /// Adults whose names read as a newborn's.
    pub trait RealNameApi {
        /// Confirm that such a name is the one on the patient's own document, and link that document.
        #[socket("/identity/real-name")]
        #[http(Post "/identity/real-names", Desk)]
        async fn confirm_real_name(body: RealName) -> IdentityDecideDone;
    }

    /// The crosswalk.
    pub trait CrosswalkApi {
        /// Add or remove rows.
        #[socket("/crosswalk", anonymous)]
        async fn load_crosswalk(call: CrosswalkCall) -> CrosswalkDone;
    }

    /// Identity conflicts, for the desk of a node with one site.
    pub trait IdentityReviewApi {
        /// List the identities that need review.
        #[http(Get "/identity/issues", Desk, Paged)]
        async fn identity_issues(page: Paging) -> Page<IdentityIssue>;

        /// List the decisions so far, newest first.
        #[http(Get "/identity/decisions", Desk)]
        async fn identity_decisions(page: Paging) -> Page<IdentityDecision>;

        /// Resolve an issue, or correct or move a study.
        #[http(Post "/identity/decisions", Desk)]
        async fn decide_identity(body: IdentityDecisionRequest) -> IdentityDecideDone;
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct IdentityListCall {
    pub limit: u32,
    /// List past decisions instead of open issues.
    pub decided: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct IdentityListDone {
    pub issues: Vec<IdentityIssue>,
    pub decisions: Vec<IdentityDecision>,
    /// There are more than the limit.
    pub more: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum IssueKind {
    /// Objects of a study arrived under another patient ID.
    Resend,
    /// Studies under one identifier contradict each other.
    Conflict,
    /// A study contradicts its patient's crosswalk row.
    CrosswalkMismatch,
    /// A stored row has an identifier that cannot identify a person.
    InvalidIdentifier,
    /// One patient, or two who were merged, have two resident IDs or similar numbers.
    CompetingNumbers,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct IdentityIssue {
    pub kind: IssueKind,
    /// The local patient ID, as `--id` takes it.
    pub patient: String,
    pub detail: String,
    #[serde(default)]
    #[schema(value_type = crate::message::MessageSchema)]
    pub coded_detail: Message,
    pub studies: Vec<IssueStudy>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct IssueStudy {
    pub study_uid: String,
    pub study_date: String,
    /// Issuer, patient ID, name, sex and birth date.
    pub patient: String,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct IdentityDecision {
    pub decided: String,
    pub by: String,
    pub reason: String,
    pub subject: String,
    pub what: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct IdentityDecideCall {
    pub action: IdentityAction,
    /// For a move: the SOP Instance UIDs of the reports that follow the study. Default: none, unless the move identifies
    /// an unidentified patient.
    pub keep_reports: Option<Vec<String>>,
    pub by: String,
    pub reason: String,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum IdentityAction {
    Accept { studies: Vec<String> },
    Correct { study: String, attributes: Attributes },
    Move { study: String, patient_id: String, issuer: Option<String>, attributes: Attributes },
    Keep { study: String },
    Confirm { patient: String, id: String },
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct RealName {
    /// The patient's ID at this hospital.
    pub patient: String,
    /// The document's number, as `KIND:NUMBER`.
    pub id: String,
    /// The name on the document, as the hospital's systems write it. `=` separates spellings.
    pub name: String,
    pub reason: String,
    /// The UIDs of the studies that the person was shown. If given, the request fails rather than release another.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub studies: Option<Vec<String>>,
}

impl RealName {
    pub fn new(patient: String, id: String, name: String, reason: String) -> Self {
        Self { patient, id, name, reason, studies: None }
    }
}

/// New patient attributes; `None` keeps one, but a move under another name empties it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Attributes {
    pub name: Option<String>,
    pub sex: Option<String>,
    pub birth_date: Option<String>,
}

#[derive(Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = IdentityOutcome)]
pub struct IdentityDecideDone {
    pub outcome: String,
    #[serde(default)]
    #[schema(value_type = crate::message::MessageSchema)]
    pub coded_outcome: Message,
    /// What else the operator should know or do.
    pub notes: Vec<String>,
    #[serde(default)]
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub coded_notes: Vec<Message>,
    /// The reports that a moved study had.
    #[serde(default)]
    pub reports: Vec<MovedReport>,
}

#[derive(Debug, Serialize, Deserialize, ToSchema)]
pub struct MovedReport {
    pub sop_instance_uid: String,
    pub title: String,
    pub author: String,
    pub time: String,
    /// It followed the study. Otherwise it is no longer shown to anybody.
    pub kept: bool,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CrosswalkCall {
    /// Rows as CSV text, with the columns of [`CrosswalkLine::fields`].
    pub csv: String,
    /// Rows that the caller has read already. All rows of one patient ID belong in one call.
    pub lines: Vec<CrosswalkLine>,
    /// Remove the rows instead of adding them.
    pub remove: bool,
    /// Report what would happen, and change nothing.
    pub dry_run: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct IdentityDecisionRequest {
    pub action: IdentityAction,
    /// For a move: the SOP Instance UIDs of the reports that follow the study. Default: none, unless the move identifies
    /// an unidentified patient.
    pub keep_reports: Option<Vec<String>>,
    pub reason: String,
}
