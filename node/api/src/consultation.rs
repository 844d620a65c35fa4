//! The requests and answers of consultations, for the control socket and the API. Times are RFC 3339.

use std::collections::BTreeMap;
use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tessera_clinical::consultation as clinical;
use tessera_site::features::consultation as site;
use utoipa::ToSchema;

use crate::laboratory::LabResult;
use crate::operation::operations;
use crate::policy::PolicyOutcome;
pub use crate::report_text::{ReportDraft, ReportSubmission, ReportText, ReportWarning, SubmissionOutcome};
use crate::signatures::{NewSignature, ReportSignature};
use crate::states::states;

operations! {
    /// Requests, steps and reports.
    pub trait ConsultationApi {
        /// Request a consultation. The answer names the expert, or says why there is none.
        #[socket("/consult/request")]
        #[http(Post "/consultations", Consultations)]
        async fn request_consultation(upload: NewConsultation) -> Consultation;

        /// Add text, priors or attachments to one of this site's open cases.
        #[socket("/consult/supplement")]
        #[http(Post "/consultations/material", Consultations)]
        async fn supplement_case(upload: NewMaterial) -> Consultation;

        /// Take a step in a case.
        #[socket("/consult/act")]
        #[http(Post "/consultations/{id}/actions", Consultations)]
        async fn act_on_case(id: String, body: CaseAction) -> Consultation;

        /// One case, with its reports and its timeline.
        #[socket("/consult/show")]
        #[http(Get "/consultations/{id}", Consultations)]
        async fn consultation(id: String) -> Consultation;

        /// A page of this site's cases.
        #[socket("/consult/list")]
        async fn requested_cases(all: bool, cursor: Option<u64>) -> CaseList;

        /// Up to 50 cases that are open or need attention, the most pressing first.
        ///
        /// `list` is `requested` (the default) for this site's cases, or `worklist` for those assigned to the caller.
        /// `all` adds closed cases, with the newest first.
        #[http(Get "/consultations?list&all&cursor", Consultations)]
        async fn list_consultations(list: Option<String>, all: Option<bool>, cursor: Option<u64>) -> CaseList;

        /// The caller's alerts. With `after`, this waits up to 20 seconds for another revision.
        async fn consultation_changes(after: Option<u32>) -> CaseChanges;

        /// Save the caller's draft.
        #[http(Put "/consultations/{id}/draft", Readings)]
        async fn save_draft(id: String, body: ReportDraft) -> ReportDraft;

        /// Submit a report, an opinion or a correction. The assignment decides whether it is preliminary or signed.
        ///
        /// With `revision`, it is refused if the caller's draft has changed since that revision.
        #[http(Post "/consultations/{id}/reports?revision", Readings)]
        async fn submit_report(id: String, revision: Option<u32>, body: ReportSubmission) -> SubmissionOutcome;

        /// Ask the hospital's signature server to sign the caller's report, which has no certificate signature yet.
        #[http(Post "/consultations/{id}/signatures", Readings)]
        async fn sign_report(id: String, body: NewSignature) -> Consultation;

        /// A report as `html`, `pdf`, `fhir` or `dicom`, in base64. By default the newest signed version.
        #[socket("/consult/report")]
        async fn report_file(id: String, version: Option<u32>, format: String) -> String;

        /// Write each version that was read into a directory of its own.
        #[socket("/consult/evidence")]
        async fn export_case_evidence(id: String, to: PathBuf) -> Vec<PathBuf>;
    }

    /// Rosters, hosting, and the settings that forms need.
    pub trait RosterApi {
        /// The specialties, the list of critical findings and the report templates.
        #[http(Get "/consultations/settings", Catalogue)]
        blocking fn consultation_settings() -> ConsultationSettings;

        /// The rosters in force.
        #[socket("/consult/experts")]
        #[http(Get "/consultations/experts", Catalogue)]
        blocking fn rosters() -> Vec<SiteRoster>;

        /// Propose this site's roster from a CSV or Excel file.
        #[socket("/consult/roster")]
        #[http(Post "/consultations/roster", Administration)]
        async fn import_roster(upload: RosterImport) -> PolicyOutcome;

        /// Which of this site's new studies are sent for hosted reading.
        #[socket("/consult/hosting")]
        #[http(Get "/consultations/hosting", Administration)]
        blocking fn hosting(site: Option<String>) -> Vec<HostingEntry>;

        /// Replace this site's hosting entries. The first that matches a study counts.
        #[socket("/consult/host")]
        #[http(Put "/consultations/hosting", Administration)]
        async fn set_hosting(site: Option<String>, body: Vec<HostingEntry>) -> Vec<HostingEntry>;
    }

    /// The figures of consultations.
    pub trait ConsultationFigureApi {
        /// This hospital's figures, or the federation's on a regulator's node.
        #[socket("/consult/statistics")]
        #[http(Get "/consultations/statistics", Indicators)]
        blocking fn consultation_statistics() -> ConsultationStatistics;
    }
}

states! {
    CaseState from site::Phase { Unassigned, Offered, Reading, AwaitingMaterial, Auditing, Reported, Cancelled }
    CaseService from clinical::Service { Emergency, PublicWelfare, Hosted, Difficult, Special }
    Urgency from clinical::Urgency { Emergency, Urgent, Routine }
    /// What needs attention.
    CaseAlert from site::Alert {
        CriticalEscalated, Critical, Corrected, StudyChanged, Overdue, Unassigned, Material, Cancelled, Report,
        IdentityInDoubt, ReportWithdrawn, Undelivered, CriticalUndelivered, Meeting, Suspected, SignatureMissing,
        ResultCorrected
    }
    Duty from clinical::Duty { Write, Audit, Advise }
    ExpertTitle from clinical::Title { Trainee, Resident, Attending, AssociateChief, Chief }
    HospitalLevel from clinical::HospitalLevel { Township, County, City, Province }
    ReadingState from site::AssignmentState {
        Offered, Reading, AwaitingMaterial, Done, Declined, Returned, Unanswered, Late, Unreachable, AccessEnded, Closed,
        Invited
    }
    ExclusionCode from clinical::routing::Obstacle {
        NoContract, SameNode, AccessRefused, NoAccount, Title, HospitalGrade, LicenceExpired, NoCertificate,
        CertificateExpired, Specialty, AlreadyAsked, OffDuty, AtCapacity, NoSpareCapacity
    }
    /// A reply to a superseded assignment is `late`.
    ReportStatus from site::ReportStatus { Preliminary, Final, Corrected, Opinion, Late }
    /// How the patient agreed. A request that a hosting contract made has `notice`.
    Agreement from site::wire::Agreement { Notice, Verbal, SignedForm }
    /// `confirmed`: the study is still under review, but a clinician has confirmed the patient.
    CaseIdentity from site::Identity { Undoubted, InDoubt, Confirmed }
    HostingMode from clinical::hosting::Mode { Whole, Half }
    CaseEventKind {
        Pooled,
        Requested, Supplemented, Assigned, Unassigned, Accepted, Declined, MaterialRequested, Unanswered, Late, Overdue,
        AssignmentEnded, Reported, Received, Reopened, Cancelled, Note, ImagesAdded, StudyCorrected, StudyWithdrawn,
        Critical, CriticalEscalated, CriticalAcknowledged, Phoned, IdentityInDoubt, PatientConfirmed,
        IdentityResolved, ReportWithdrawn, Returned
    }
}

/// A request for a consultation. If it is incomplete, the error names every missing field.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewConsultation {
    /// The Study Instance UID of one of this site's studies.
    pub study: String,
    /// Up to 15 earlier studies of the patient, held here or elsewhere.
    pub priors: Vec<String>,
    /// `emergency`, `public-welfare`, `hosted`, `difficult` or `special`.
    pub service: String,
    /// `routine` (the default), `urgent` or `emergency`.
    pub urgency: String,
    /// By default it is inferred from the study.
    pub specialty: String,
    /// Up to 2,000 characters.
    pub question: String,
    /// History, clinical diagnosis and laboratory results, up to 4,000 characters.
    pub history: String,
    /// How the patient agreed: `verbal` or `signed-form`. A sensitive study needs a signed form.
    pub agreement: String,
    pub department: String,
    /// The requesting physician's name, if it is not the caller's.
    pub physician: String,
    /// Where to telephone about a critical finding.
    pub phone: String,
    /// Experts as `USER@SITE`. The first writes the report.
    pub experts: Vec<String>,
    /// The number of experts, up to 5. The default is 1.
    pub panel: Option<u8>,
    /// An outstanding associate chief may answer a special request.
    pub accepts_associate: bool,
    /// The caller, a clinician, has checked that the study is this patient's. It is then sent although its identity is
    /// under review. Under hosting, such a `hosted` request needs no question, history or agreement.
    pub confirms_patient: bool,
    /// The IDs of up to 50 laboratory results to send along.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub results: Vec<String>,
    pub attachments: Vec<NewAttachment>,
}

/// A case takes 10 attachments of up to 5 MiB each, and 16 MiB together.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewAttachment {
    pub name: String,
    /// In base64.
    pub file: String,
}

/// Further material from the requester.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NewMaterial {
    /// The case's ID.
    pub case: String,
    pub text: String,
    pub priors: Vec<String>,
    pub attachments: Vec<NewAttachment>,
}

/// A step in a case. `Consultation.actions` lists those that are open to the caller.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(tag = "action", rename_all = "kebab-case", deny_unknown_fields)]
pub enum CaseAction {
    Accept,
    Decline {
        reason: String,
    },
    /// Sends a preliminary report back to its author. The auditor's edits are added to the comment.
    Return {
        #[serde(default)]
        comment: String,
    },
    RequestMaterial {
        text: String,
    },
    /// Adds to the discussion.
    Note {
        text: String,
        key_image: Option<KeyImage>,
    },
    Cancel {
        reason: String,
    },
    /// Asks for a new reading of a reported case, which leads to a corrected report.
    Reopen {
        reason: String,
    },
    /// Raises a critical finding. `code` is one of the configured list, or empty for another finding.
    Critical {
        #[serde(default)]
        code: String,
        text: String,
    },
    Acknowledge {
        finding: String,
        #[serde(default)]
        note: String,
    },
    /// Records a telephone call about a critical finding, made at `time` to the person `to`.
    Phoned {
        finding: String,
        to: String,
        time: String,
        #[serde(default)]
        note: String,
    },
    /// The caller has seen the case's news. At the requester it also records that the report was received.
    Seen,
    /// The caller, a clinician, has checked that the study in doubt is this patient's.
    ConfirmPatient,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct KeyImage {
    /// One of the case's studies.
    pub study_uid: String,
    pub series_uid: String,
    pub sop_instance_uid: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct Participant {
    pub site: String,
    pub site_name: String,
    pub user: String,
    pub name: String,
    pub title: Option<ExpertTitle>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct CaseSummary {
    pub id: String,
    /// The short number that reports show.
    pub number: Option<String>,
    pub state: CaseState,
    pub service: CaseService,
    /// The hospital reads its own study, although the service is `hosted`.
    #[serde(default)]
    pub in_house: bool,
    pub urgency: Urgency,
    pub specialty: String,
    pub requester: Participant,
    pub patient_name: String,
    pub patient_id: String,
    pub sex: String,
    pub birth_date: String,
    pub modality: String,
    pub description: String,
    pub requested: String,
    pub due: String,
    /// It is open and past its deadline, or was reported late.
    pub overdue: bool,
    /// Who has the report to write or audit, or signed it.
    pub expert: Option<Participant>,
    /// What waits in a pool for a reader to take it, or is reserved and not opened.
    pub pooled: Option<Duty>,
    /// The caller's newest assignment.
    pub own: Option<CaseAssignment>,
    /// The caller was only a guest of a meeting, and sees the case as it was when the invitation ended.
    #[serde(default)]
    pub invitation_ended: bool,
    pub alerts: Vec<CaseAlert>,
    /// The study is now another patient's. An expert learns this only of a case with a critical finding.
    pub moved: Option<MovedStudy>,
}

/// The patient that a case's study now belongs to. Both fields are empty except for the requesting site.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct MovedStudy {
    pub patient_name: String,
    pub patient_id: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct CaseList {
    pub items: Vec<CaseSummary>,
    /// The cursor of the next page.
    pub next: Option<u64>,
    /// On the first page of the requested cases.
    #[serde(default)]
    pub held: Vec<HeldReading>,
    /// On the same page: the last 20 unread studies that hosting left out in the past week, because they were too old.
    #[serde(default)]
    pub unsent: Vec<HeldReading>,
}

/// A study that is not sent for hosted reading while its patient's identity is under review.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct HeldReading {
    pub study_uid: String,
    pub patient_name: String,
    pub patient_id: String,
    pub sex: String,
    pub birth_date: String,
    pub modality: String,
    pub description: String,
    pub received: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct CaseChanges {
    /// Differs after any change of a case on this node.
    pub revision: u32,
    /// The node's time, for countdowns.
    pub now: String,
    /// The caller's open assignments.
    pub worklist: u32,
    /// The cases that the caller may take from the pool.
    #[serde(default)]
    pub pool: u32,
    /// The site's studies that are held back from hosted reading.
    pub held: u32,
    /// The caller's cases with alerts: all with critical findings, and then others up to a total of 50.
    pub alerts: Vec<CaseSummary>,
    /// How many of the site's requests have alerts, and are not in `alerts`.
    #[serde(default)]
    pub more_requested: u32,
    /// The same for the caller's other cases, unless `worklist` counts them.
    #[serde(default)]
    pub more_assigned: u32,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct CaseAssignment {
    /// From 1.
    pub number: u32,
    pub duty: Duty,
    /// The expert's report is final. Otherwise it is preliminary, and is audited.
    pub signs: bool,
    pub expert: Participant,
    pub state: ReadingState,
    pub assigned: String,
    pub answer_by: String,
    pub due: String,
    pub choice: RoutingChoice,
    /// The expert took it from the pool.
    #[serde(default)]
    pub taken: bool,
    /// It ended without counting against the expert: an unopened reservation, or an emergency that a pool's reader took.
    #[serde(default)]
    pub released: bool,
}

/// Why the expert was chosen.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct RoutingChoice {
    pub named: bool,
    /// The hosting provider, or the hospital of the report to audit.
    pub preferred_site: bool,
    pub reachable: bool,
    pub level: HospitalLevel,
    pub specialty_rank: Option<u8>,
    pub load: u32,
    pub capacity: u32,
    pub available: u32,
    pub excluded: Vec<Exclusion>,
}

/// How many experts were left out for one reason.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct Exclusion {
    pub code: ExclusionCode,
    pub message: String,
    pub experts: u32,
}

/// A reading for which nobody is eligible or available. Routing is tried again by itself.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct Vacancy {
    pub duty: Duty,
    /// Empty if no roster lists an expert.
    pub excluded: Vec<Exclusion>,
    /// Why the access rules refuse, if they do.
    pub refusal: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct ConsultedStudy {
    pub study_uid: String,
    pub holder: String,
    pub holder_name: String,
    pub prior: bool,
    pub study_date: String,
    pub description: String,
    pub modality: String,
    pub objects: u32,
    /// It was withdrawn, or belongs to another patient.
    pub withdrawn: bool,
    /// The caller can open it in the viewer by its UID, without a fetch.
    pub here: bool,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct CaseAttachment {
    pub id: String,
    pub name: String,
    pub bytes: u32,
    /// It has arrived at this node.
    pub here: bool,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct CaseReport {
    /// From 1. An opinion and a late reply have none.
    pub version: Option<u32>,
    pub status: ReportStatus,
    pub text: ReportText,
    /// Of a correction.
    pub reason: String,
    pub author: Participant,
    pub signer: Option<Participant>,
    /// Of a report with a signer.
    pub signature: Option<ReportSignature>,
    /// The display on which it was signed, if this node has a record of it.
    pub display: Option<SigningDisplay>,
    pub time: String,
    pub superseded: bool,
    /// The study has changed since it was read.
    pub study_changed: bool,
    /// The requesting site has withdrawn it.
    pub withdrawn: bool,
    /// At the requester, the SOP Instance UID of the structured report, once it is filed with the study.
    pub filed: Option<String>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct CriticalAlert {
    pub id: String,
    pub code: String,
    pub name: String,
    pub text: String,
    pub by: Participant,
    pub raised: String,
    pub due: String,
    /// Nobody answered in time.
    pub escalated: bool,
    /// Who acknowledged it or was telephoned first, and when.
    pub told: Option<String>,
    pub told_at: Option<String>,
    pub by_telephone: bool,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct CaseEvent {
    pub kind: CaseEventKind,
    pub time: String,
    /// Absent for what a node did by itself.
    pub by: Option<Participant>,
    /// What the person wrote.
    pub text: String,
    /// The number of the assignment that it is about.
    pub assignment: Option<u32>,
    /// For `reported`, the report's status; for `declined` by the expert's node, the code of an exclusion, or
    /// `images-missing` or `images-resent` if the requester lacked the study; for `phoned`, who was called and when; for
    /// a changed study, its UID; for the node's `note` of a withdrawn critical finding, the report's version.
    pub detail: Option<String>,
    pub key_image: Option<KeyImage>,
    /// For `returned`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub edits: Option<ReportEdits>,
    /// For `note`: it records an action, such as a dispute or a rating, and was not typed into the discussion.
    #[serde(default)]
    pub recorded: bool,
}

/// The new text of each section that an auditor edited. An empty one was deleted.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct ReportEdits {
    pub findings: Option<String>,
    pub impression: Option<String>,
    pub advice: Option<String>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct Consultation {
    pub summary: CaseSummary,
    /// The caller's site requested it.
    pub outgoing: bool,
    /// It has or had a meeting.
    #[serde(default)]
    pub has_meeting: bool,
    pub identity: CaseIdentity,
    pub question: String,
    pub history: String,
    pub department: String,
    pub phone: String,
    pub agreement: Agreement,
    pub hosting: Option<HostingMode>,
    pub panel: u8,
    pub studies: Vec<ConsultedStudy>,
    #[serde(default)]
    pub priors: CasePriors,
    pub attachments: Vec<CaseAttachment>,
    /// Laboratory and pathology results, each in its newest version.
    #[serde(default)]
    pub results: Vec<LabResult>,
    /// Hosting sent as many results as it can, so the patient may have others.
    #[serde(default)]
    pub may_lack_results: bool,
    /// It was sent while the requester could not check for an opt-out that the patient recorded at another hospital.
    #[serde(default)]
    pub opt_out_unchecked: bool,
    /// The caller declined or lost the case, so the patient and the texts are left out.
    #[serde(default)]
    pub concealed: bool,
    /// The patient, the texts, the agreement and the study's UID are placeholders until an expert here accepts.
    #[serde(default)]
    pub outline: bool,
    pub assignments: Vec<CaseAssignment>,
    pub vacancies: Vec<Vacancy>,
    /// While there is a vacancy: a sentence for each of the requester's consultation contracts that has expired.
    #[serde(default)]
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub expired_contracts: Vec<tessera_site::text::Message>,
    /// Oldest first.
    pub reports: Vec<CaseReport>,
    pub critical: Vec<CriticalAlert>,
    pub timeline: Vec<CaseEvent>,
    pub draft: Option<ReportDraft>,
    /// What the caller can do now: the names of case actions, and `supplement`, `report` and `correct`.
    pub actions: Vec<String>,
    /// Those of `rate`, `waive` and `dispute` that are open to the caller.
    #[serde(default)]
    pub appraisals: Vec<String>,
    /// Something that was done here has not reached the other site yet. It is retried.
    pub undelivered: bool,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct ConsultationSettings {
    pub specialties: Vec<String>,
    pub critical_minutes: u32,
    pub critical: Vec<CriticalName>,
    pub templates: Vec<ReportTemplate>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct CriticalName {
    pub code: String,
    pub name: String,
    pub name_en: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct ReportTemplate {
    pub name: String,
    pub name_en: String,
    pub modality: String,
    pub specialty: String,
    pub text: ReportText,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct SiteRoster {
    pub site: String,
    pub site_name: String,
    pub version: u32,
    pub own: bool,
    /// A consultation contract with the caller's site is in force.
    pub contract: bool,
    pub experts: Vec<RosterExpert>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct RosterExpert {
    pub user: String,
    pub name: String,
    pub title: ExpertTitle,
    pub level: HospitalLevel,
    pub hospital_grade: String,
    /// The last valid day or `permanent`; empty if there is none. The same for `ct` and `mr`.
    pub licence: String,
    pub ct: String,
    pub mr: String,
    /// One of them has expired, or will within 60 days.
    pub expiring: bool,
    pub specialties: Vec<String>,
    pub duty_hours: String,
    pub on_duty: bool,
    pub capacity: u32,
    pub outstanding: bool,
}

/// Proposes a site's whole roster. The core approves it like any governed document.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct RosterImport {
    /// A CSV or Excel file, in base64.
    pub file: String,
    pub sheet: Option<String>,
    /// By default the caller's.
    pub site: Option<String>,
    #[serde(default)]
    pub note: String,
    #[serde(default)]
    pub dry_run: bool,
}

/// New studies of these modalities go to the provider by themselves.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct HostingEntry {
    /// A site ID. A consultation contract with it must be in force, unless it is this site's own.
    pub provider: String,
    /// `whole`: the provider writes and audits. `half`: this site writes, and the provider audits.
    pub mode: String,
    /// Empty for all.
    #[serde(default)]
    pub modalities: Vec<String>,
    /// The user in whose name the requests are made.
    pub responsible: String,
}

/// Totals by the month of the request. What happens before an expert is assigned has no provider.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct ConsultationFigures {
    /// YYYY-MM.
    pub month: String,
    pub requester: String,
    pub provider: Option<String>,
    pub service: CaseService,
    /// Unknown to a regulator.
    pub expert: Option<String>,
    pub requested: u64,
    pub reported: u64,
    pub reported_in_time: u64,
    /// Summed over the reported cases.
    pub turnaround_seconds: u64,
    pub overdue: u64,
    /// The cases that missed their deadline with this provider, reported or not. The on-time rate is
    /// `reported_in_time / (reported_in_time + late)`.
    #[serde(default)]
    pub late: u64,
    pub reassigned: u64,
    pub declined: u64,
    pub cancelled: u64,
    pub corrected: u64,
    /// Reports written or audited, and opinions.
    pub readings: u64,
    pub fee_fen: u64,
    /// The part of the fees that was waived. Unknown to a regulator.
    #[serde(default)]
    pub waived_fen: u64,
    pub critical: u64,
    pub critical_told: u64,
    pub critical_in_time: u64,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct ConsultationStatistics {
    /// A regulator's figures of all sites, rather than a hospital's own.
    pub federation: bool,
    pub site_names: BTreeMap<String, String>,
    pub rows: Vec<ConsultationFigures>,
}

/// Studies are named by their UIDs.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct CasePriors {
    /// Up to three that a reader should have ready, the most relevant first.
    pub relevant: Vec<String>,
    /// The one to show beside the case's study. The caller can view it.
    pub comparison: Option<String>,
    /// Those that the requesting site's node added by itself.
    pub automatic: Vec<String>,
    /// Those that a reader has asked for, on which that node has yet to decide.
    pub wanted: Vec<String>,
    /// Those that it does not add by itself.
    pub refused: Vec<String>,
    /// Those whose images state another name, sex or birth date than the case.
    pub differing: Vec<String>,
    /// The caller can ask for more.
    pub may_ask: bool,
    /// When it changes, look the history up again.
    pub history_revision: u32,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct SigningDisplay {
    /// It had a valid check. False if the signer named no workstation.
    pub checked: bool,
    /// It is known to be too small for the study.
    pub small: bool,
}

impl From<tessera_site::features::consultation::wire::SigningDisplay> for SigningDisplay {
    fn from(it: tessera_site::features::consultation::wire::SigningDisplay) -> Self {
        Self { checked: it.is_checked, small: it.is_small }
    }
}
