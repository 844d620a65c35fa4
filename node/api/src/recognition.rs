//! Mutual recognition, as the control socket, `--json` and the API show it. Fields are added, never renamed.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::laboratory::LabResult;
use crate::operation::operations;
use crate::patient_details::PatientDetails;
use crate::policy::PolicyOutcome;
use crate::states::states;

use tessera_site::text::Message;

operations! {
    /// Order checks, decisions and alerts.
    pub trait RecognitionApi {
        /// Check an order against the patient's studies at all sites.
        #[socket("/recognition/check")]
        #[http(Post "/recognition/checks", OrderChecks)]
        async fn check_order(body: OrderQuery) -> OrderCheck;

        /// The undecided prompts for the caller's own open orders, newest first.
        #[http(Get "/recognition/pending", Decisions)]
        async fn pending_prompts() -> Vec<Prompt>;

        /// One of this site's prompts, by its ID or its citation's reference.
        #[socket("/recognition/show")]
        #[http(Get "/recognition/prompts/{id}", Decisions)]
        async fn prompt(id: String) -> Prompt;

        /// What tells a page that the prompt which it shows has changed. It names no patient, and is not audited.
        #[http(Get "/recognition/prompts/{id}/standing", Decisions)]
        async fn prompt_standing(id: String) -> PromptStanding;

        /// Record that the caller opened a candidate's images, which must have been fetched.
        #[http(Post "/recognition/prompts/{id}/views", Decisions)]
        async fn record_view(id: String, body: ViewedStudy) -> Prompt;

        /// Accept a candidate, whose images must be open, or repeat the examination. Repeating the request changes
        /// nothing.
        #[socket("/recognition/decide")]
        #[http(Post "/recognition/prompts/{id}/decision", Decisions)]
        async fn decide_order(id: String, body: NewDecision) -> Prompt;

        /// The acceptances whose study has since been corrected or withdrawn, until someone acknowledges that.
        #[socket("/recognition/alerts")]
        #[http(Get "/recognition/alerts", Decisions)]
        async fn recognition_alerts() -> Vec<Prompt>;

        /// Acknowledge a prompt's alerts.
        #[socket("/recognition/acknowledge")]
        #[http(Post "/recognition/prompts/{id}/acknowledgement", Decisions)]
        async fn acknowledge_alerts(id: String) -> Prompt;

        /// The studies that this hospital received and their holders have since corrected, newest first.
        #[socket("/recalls")]
        #[http(Get "/recalls", Decisions)]
        async fn recall_notices() -> Vec<RecallNotice>;

        /// Acknowledge a recall, and list those that remain. Repeating the request changes nothing.
        #[socket("/recalls/acknowledge")]
        #[http(Post "/recalls/{id}/acknowledgement", Decisions)]
        async fn acknowledge_recall(id: String) -> Vec<RecallNotice>;

        /// Write the evidence copy of an accepted study to a directory.
        #[socket("/recognition/evidence")]
        async fn export_evidence(id: String, to: PathBuf) -> Vec<PathBuf>;
    }

    /// Correcting a recognition decision.
    pub trait DecisionCorrectionApi {
        /// Replace a mistaken decision, which stays on record. Repeating the request changes nothing.
        #[socket("/recognition/correct")]
        #[http(Post "/recognition/prompts/{id}/corrections", Decisions)]
        async fn correct_decision(id: String, body: NewDecision) -> Prompt;
    }

    /// The examination catalogue and the accreditation list.
    pub trait CatalogueApi {
        /// The catalogue, the accreditation list and the reasons for repeating, as they are in force.
        #[socket("/recognition/catalogue")]
        #[http(Get "/recognition/catalogue", Catalogue)]
        blocking fn catalogue() -> RecognitionCatalogue;

        /// Propose a file as the new catalogue or accreditation list. The core approves it like any policy proposal.
        #[socket("/recognition/import")]
        #[http(Post "/recognition/imports", Administration)]
        async fn import_table(upload: TableImport) -> PolicyOutcome;
    }

    /// Mapping descriptions and order codes to items.
    pub trait MappingApi {
        /// The review list, and this site's mappings.
        #[socket("/recognition/unmapped")]
        #[http(Get "/recognition/mappings", Mapping)]
        blocking fn mapping_review() -> MappingReview;

        /// Decide what a description, an order code or a single study means.
        #[socket("/recognition/map")]
        #[http(Post "/recognition/mappings", Mapping, NoContent)]
        async fn put_mapping(body: NewMapping) -> ();

        /// Load a table of local codes. Returns how many rows it had.
        #[socket("/recognition/import-codes")]
        #[http(Post "/recognition/mapping-imports", Mapping)]
        async fn import_mappings(upload: MappingImport) -> u64;

        /// This site's mappings that can be shared with the alliance.
        #[http(Get "/recognition/shareable-mappings", Administration)]
        blocking fn shareable_mappings() -> Vec<LocalMapping>;

        /// Propose some of them as aliases in the catalogue. The core approves it like any policy proposal.
        #[http(Post "/recognition/shared-mappings", Administration)]
        async fn share_mappings(body: SharedMappings) -> PolicyOutcome;
    }

    /// The figures of recognition and quality, which name no patient.
    pub trait IndicatorApi {
        /// This hospital's figures, or the federation's on a regulator's node.
        #[socket("/recognition/statistics")]
        #[http(Get "/recognition/statistics", Indicators)]
        blocking fn recognition_statistics() -> RecognitionStatistics;

        /// Set the department under which a doctor's prompts count unless their orders state one.
        #[http(Post "/recognition/departments", Administration, NoContent)]
        async fn set_department(body: NewDepartment) -> ();
    }
}

states! {
    QualityResult from tessera_clinical::Outcome { Pass, Warning, Fail }
    /// 甲 to 丁.
    Grade from tessera_clinical::Grade { A = "A", B = "B", C = "C", D = "D" }
    Laterality from tessera_clinical::catalogue::Side { None, Left, Right, Both }
    Contrast from tessera_clinical::catalogue::Contrast { Plain, Enhanced, Both }
    /// `recognisable` if a candidate is; `none` if none is; `unknown` if none is, and something could not be found out;
    /// `unknown-item` if the order matches no single item.
    CheckState from tessera_site::features::recognition::CheckState { Recognisable, None, Unknown, UnknownItem }
    Obstacle from tessera_clinical::recognition::Obstacle {
        OwnSite, SameNode, NotAssessed, NotMapped, OtherSide, OtherContrast, NotCovered, NoHrMark, DateUnknown, Expired,
        NotAccredited, AccreditationLapsed, QualityNotChecked, QualityFailed, GradeMissing, GradeTooLow,
        IdentityInDoubt, Incomplete, OrderUnclear, HolderLeft, NotShared, OutsideScope
    }
    /// `revised` (objects changed), `reassessed` (now another item, or below the required quality), `withdrawn` (also
    /// after a correction of the patient's data), `unlinked` or `in-doubt` (it may be another person's) or
    /// `report-withdrawn`.
    AlertKind from tessera_site::features::recognition::AlertKind {
        Revised, Reassessed, Withdrawn, Unlinked, InDoubt, ReportWithdrawn
    }
    /// `restricted` never has a notice.
    RecallCause from tessera_site::features::recalls::Cause {
        Moved, Withdrawn, InDoubt, Unlinked, Revised, ReportWithdrawn, Restricted, Unconfirmed, ReportCorrected
    }
    Doubt from tessera_clinical::mapping::Doubt { NoDescription, NoMatch, Ambiguous, SideMissing, Conflict }
    StatisticsScope { Hospital, Federation }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct ItemName {
    pub code: String,
    pub name: String,
    pub name_en: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct CatalogueItem {
    pub code: String,
    pub name: String,
    pub name_en: String,
    /// `CT`, `MR`, `DX`, `MG`, `US` or another DICOM modality.
    pub modality: String,
    pub body_part: String,
    pub laterality: Laterality,
    pub contrast: Contrast,
    pub validity_days: u16,
    pub required_grade: Grade,
    /// For example `本省HR`. An item without one is not recognised.
    pub hr_mark: Option<String>,
    /// In fen, which is 0.01 yuan.
    pub price_fen: u64,
    /// The codes of the items that a study of this item also stands for.
    pub covers: Vec<String>,
    /// Its codes of WS/T 364.8. A `+` joins codes that make up the item together.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub national_codes: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AccreditationRow {
    /// A site's ID, or `*`.
    pub site: String,
    /// An item's code, a modality, or `*`.
    pub items: String,
    /// YYYY-MM-DD, inclusive.
    pub from: Option<String>,
    pub until: Option<String>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct RepeatReason {
    pub code: String,
    pub name: String,
    pub name_en: String,
    pub needs_note: bool,
    /// It does not count as a refusal.
    pub exempt: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct RecognitionCatalogue {
    /// 0 is the starter set, which the alliance has yet to confirm.
    pub version: u32,
    pub items: Vec<CatalogueItem>,
    /// With 0, no list is published, and every member counts as accredited.
    pub accreditation_version: u32,
    pub accreditation: Vec<AccreditationRow>,
    pub reasons: Vec<RepeatReason>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TableImport {
    /// `catalogue` or `accreditation`.
    pub name: String,
    /// A CSV or Excel file of at most 4 MiB, in base64.
    pub file: String,
    /// A sheet's name or number. Default: the only one with the table.
    pub sheet: Option<String>,
    #[serde(default)]
    pub note: String,
    /// Only validate the file and return its diff.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OrderQuery {
    /// A resident ID number or a patient ID of this site as it is, or `KIND:NUMBER` as on the command line.
    pub patient: String,
    /// An item's code or name, a local order code, or a description such as `胸部CT平扫`.
    pub item: String,
    /// For programs: the user name of the ordering clinician.
    pub clinician: Option<String>,
}

/// The answer to an order check. It never forbids an order.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct OrderCheck {
    pub state: CheckState,
    /// The identifier, masked.
    pub patient: String,
    pub item: Option<ItemName>,
    /// The items that may have been meant, if the order fixes none. `item` is then null, or the order's usual meaning,
    /// which the doctor confirms by deciding.
    pub suggestions: Vec<ItemName>,
    /// Related studies, the recognisable ones first and then the newest.
    pub candidates: Vec<Candidate>,
    /// What could not be found out. A line whose code begins with `footnote.` needs no warning, and nor does a state
    /// `unknown` that comes with `footnote.remote`.
    pub missing: Vec<String>,
    #[serde(default)]
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub coded_missing: Vec<Message>,
    /// The sites that are still registering their earlier studies, the latest date first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub incomplete_sites: Vec<crate::backlog::IncompleteSite>,
    /// The time of the newest certified checkpoint.
    pub as_of: Option<String>,
    /// The catalogue is the starter set.
    pub starter_catalogue: bool,
    /// For an item with contrast: the newest result of each kidney test within 90 days.
    pub kidney: Option<Vec<LabResult>>,
    /// The patient's contrast reactions that this site has recorded, or that came with its referrals.
    #[serde(default)]
    pub reactions: Vec<crate::screening::ContrastRecord>,
    /// Set if a candidate is recognisable. The same patient and item get the same prompt for 24 hours.
    /// A check that could not be made may therefore show the order's earlier prompt.
    pub prompt: Option<Prompt>,
    /// For an order with several examinations: the check of each, with its own prompt. No study stands for the whole
    /// order, so that has the state `unknown-item` and no prompt.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schema(no_recursion)]
    pub parts: Vec<OrderCheck>,
    /// The order's text, or the name of this part of it.
    #[serde(default)]
    pub text: String,
    /// The order's lines that are fees, supplies or remarks, and so need no check.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub fees: Vec<String>,
}

impl OrderCheck {
    /// The check of each examination: the parts, or else this check itself.
    pub fn examinations(&self) -> &[Self] {
        if self.parts.is_empty() { std::slice::from_ref(self) } else { &self.parts }
    }
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct Candidate {
    pub study_uid: String,
    pub recognisable: bool,
    /// It had a report, and now has none. Only an order check finds this out.
    #[serde(default)]
    pub report_withdrawn: bool,
    /// Why not; empty if it is recognisable.
    pub reasons: Vec<Obstacle>,
    /// The reasons in words.
    pub explanations: Vec<String>,
    pub site: String,
    pub site_name: String,
    /// 32 hexadecimal digits.
    pub record: String,
    pub revision: u32,
    /// YYYY-MM-DD; empty if unknown.
    pub study_date: String,
    pub modalities: Vec<String>,
    /// The last day on which it is valid for this order.
    pub valid_until: Option<String>,
    pub hr_mark: Option<String>,
    pub assessment: Option<StudyAssessment>,
    /// The patient's newest study of the ordered region, if it is of a later day. Show it with the offer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub newer: Option<NewerStudy>,
    /// The search for a newer study was complete. Only a check, and reading one undecided prompt, make that search.
    #[serde(default)]
    pub newer_checked: bool,
}

/// A study of any hospital and modality, which need not be recognisable.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct NewerStudy {
    pub study_uid: String,
    pub site: String,
    pub site_name: String,
    pub record: String,
    pub revision: u32,
    /// YYYY-MM-DD.
    pub study_date: String,
    pub modalities: Vec<String>,
    pub assessment: Option<StudyAssessment>,
}

impl From<Candidate> for NewerStudy {
    fn from(it: Candidate) -> Self {
        let Candidate { study_uid, site, site_name, record, revision, study_date, modalities, assessment, .. } = it;
        Self { study_uid, site, site_name, record, revision, study_date, modalities, assessment }
    }
}

/// What a holder has published about a study.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct StudyAssessment {
    /// Empty if the study is not mapped.
    pub items: Vec<ItemName>,
    /// Null if the images were not checked.
    pub result: Option<QualityResult>,
    /// A reviewer's grade.
    pub grade: Option<Grade>,
    pub has_report: bool,
}

/// A check that found a recognisable study, and what the doctor made of it.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct Prompt {
    /// 32 hexadecimal digits.
    pub id: String,
    /// The identifier to pass to other routes.
    pub patient: String,
    /// For a signed-in person: who this hospital takes the patient to be.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<PatientDetails>,
    pub item: ItemName,
    pub time: String,
    /// The clinician whose order raised it.
    pub user: String,
    /// The studies that were recognisable, and have not changed since. None is offered once the examination is performed.
    pub candidates: Vec<Candidate>,
    pub viewed: bool,
    /// The decision in force.
    pub decision: Option<RecognitionDecision>,
    /// The decisions that corrections have replaced, oldest first.
    #[serde(default)]
    pub corrected: Vec<RecognitionDecision>,
    /// YYYY-MM-DD on which this hospital performed the examination. The prompt then takes only a reason for repeating.
    pub performed: Option<String>,
    /// What has happened to the accepted study since, oldest first.
    pub alerts: Vec<RecognitionAlert>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PromptStanding {
    /// How many candidates are unchanged.
    pub candidates: usize,
    pub alerts: usize,
    /// The decision and its corrections.
    #[serde(default)]
    pub decisions: usize,
    /// This hospital has performed the examination.
    #[serde(default)]
    pub performed: bool,
    /// The caller's citation may quote the conclusion.
    pub may_quote: bool,
    /// Why the acceptance must no longer be cited.
    pub citation_withdrawn: Option<AlertKind>,
    /// How the holder has corrected the accepted study, while this node has its working copy.
    pub recall: Option<RecallCause>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct RecognitionDecision {
    /// The prompt's ID.
    pub id: String,
    /// The study was accepted, and not repeated.
    pub accepted: bool,
    pub time: String,
    /// The deciding site.
    pub site: String,
    pub site_name: String,
    /// Known only at the deciding site, like `note`, `citation` and `evidence_objects`.
    pub user: Option<String>,
    /// What had been ordered.
    pub item: ItemName,
    pub study_uid: String,
    pub holder: String,
    pub holder_name: String,
    /// For a repeat: the reason's code.
    pub reason: Option<String>,
    pub reason_name: Option<String>,
    pub reason_name_en: Option<String>,
    pub note: Option<String>,
    /// For an acceptance: the text for the medical record, in Chinese and in English.
    pub citation: Option<String>,
    pub citation_en: Option<String>,
    /// The deciding doctor's full name.
    pub user_name: Option<String>,
    /// With a citation: a short reference, which serves in place of the prompt's ID.
    pub reference: Option<String>,
    /// The accepted study's accession number.
    pub accession: Option<String>,
    /// The report's conclusion. Only a prompt has it, for the accepting doctor, while the study is open and unchanged.
    pub conclusion: Option<String>,
    /// The objects in the evidence copy; null if there is none.
    pub evidence_objects: Option<u32>,
    /// At the deciding site: the newest alert about the accepted study.
    pub alert: Option<AlertKind>,
    /// At the deciding site: YYYY-MM-DD on which it performed the examination. An acceptance then counts as a repeat.
    pub performed: Option<String>,
    /// The decision is in the certified ledger. Until then it is stored here, and sent when the core is reachable.
    pub certified: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewDecision {
    /// True to accept the study, and false to repeat the examination.
    pub accept: bool,
    /// Study Instance UID. Default: the prompt's first candidate.
    pub study: Option<String>,
    /// For a repeat: a reason's code.
    pub reason: Option<String>,
    /// At most 500 characters. It stays at this site.
    #[serde(default)]
    pub note: String,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct RecognitionAlert {
    pub kind: AlertKind,
    pub time: String,
    pub acknowledged_by: Option<String>,
    /// That user's full name.
    pub acknowledged_by_name: Option<String>,
}

/// Studies or orders with one text, which the mapping does not guess.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Unmapped {
    pub site: String,
    /// Empty for an order.
    pub modality: String,
    /// The description or order code; empty if the studies have none.
    pub text: String,
    pub doubt: Doubt,
    pub suggestions: Vec<ItemName>,
    /// How many studies, or how often it was ordered.
    pub count: u64,
    /// The UIDs of up to 20 of the studies.
    pub studies: Vec<String>,
    /// For the 200 most frequent texts: the date and accession number of each of `studies`.
    #[serde(default)]
    pub study_labels: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct MappingReview {
    /// The most frequent first.
    pub unmapped: Vec<Unmapped>,
    /// There are more studies than were counted, or a site's list of order texts is full.
    pub truncated: bool,
    /// Stored studies are still being mapped.
    pub scanning: bool,
    pub mappings: Vec<LocalMapping>,
}

/// A site's own decision on what a text means.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct LocalMapping {
    pub site: String,
    pub modality: String,
    pub text: String,
    /// Empty if it is no item of the catalogue.
    pub items: Vec<ItemName>,
    pub by: String,
    pub time: String,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewMapping {
    /// A study description, procedure code or order code. Give this or `study`.
    pub text: Option<String>,
    /// Limits `text` to the studies of one modality. Leave it out for orders and procedure codes.
    pub modality: Option<String>,
    /// The UID of a single study.
    pub study: Option<String>,
    /// Codes or names of items. Empty says that it is no item of the catalogue.
    #[serde(default)]
    pub items: Vec<String>,
    /// Remove the site's decision instead.
    #[serde(default)]
    pub remove: bool,
    /// Default: the caller's site.
    pub site: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct MappingImport {
    /// A CSV or Excel file of at most 4 MiB, in base64, with a local code and an item in each row.
    pub file: String,
    pub sheet: Option<String>,
    pub site: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SharedMappings {
    /// Each text with its item's code.
    pub aliases: std::collections::BTreeMap<String, String>,
    /// Every member can read it.
    #[serde(default)]
    pub note: String,
}

/// A hospital's own figures, or all hospitals' on a regulator's node. Rates are left to the reader, so that every
/// numerator and denominator is visible.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct RecognitionStatistics {
    pub scope: StatisticsScope,
    pub recognition: Vec<RecognitionCounts>,
    pub quality: Vec<QualityCounts>,
    pub reasons: Vec<RepeatReason>,
    /// The legal names of the sites, by ID.
    pub site_names: std::collections::BTreeMap<String, String>,
    /// The hospitals that the figures cover, including those without any prompt.
    #[serde(default)]
    pub sites: Vec<String>,
    /// The prompts by doctor and department. Empty on a regulator's node.
    #[serde(default)]
    pub clinicians: Vec<ClinicianCounts>,
}

impl RecognitionStatistics {
    /// The hospitals that have never had a prompt.
    pub fn idle_sites(&self) -> impl Iterator<Item = &String> {
        self.sites.iter().filter(|site| self.recognition.iter().all(|it| it.site != **site))
    }
}

/// The prompts that a doctor decided, and the undecided ones that the doctor was the last to get.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct ClinicianCounts {
    pub user: String,
    /// The full name.
    pub name: String,
    /// The order's, or else the doctor's; empty if neither is known.
    pub department: String,
    pub counts: RecognitionCounts,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewDepartment {
    pub user: String,
    /// At most 100 characters. Empty removes it.
    pub department: String,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct RecognitionCounts {
    /// YYYY-MM of the prompt.
    pub month: String,
    /// The ordering site.
    pub site: String,
    pub modality: String,
    pub prompted: u64,
    pub viewed: u64,
    /// In the scope `federation`, first decisions, including those that were corrected or performed anyway.
    pub accepted: u64,
    pub repeated: u64,
    /// Of the repeats, those whose reason does not count as a refusal.
    pub exempt: u64,
    /// Repeats by the reason's code.
    pub reasons: std::collections::BTreeMap<String, u64>,
    /// The catalogue prices of the accepted orders, in fen. In the scope `federation` this is no saving: the overview's
    /// `saved` is.
    pub cost_avoided_fen: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct QualityCounts {
    /// YYYY-MM of the study.
    pub month: String,
    pub site: String,
    pub modality: String,
    pub device: String,
    /// Null on a regulator's node.
    pub technologist: Option<String>,
    /// The sum of `pass`, `warning` and `fail`.
    pub checked: u64,
    pub pass: u64,
    pub warning: u64,
    pub fail: u64,
    /// The sum of the four grades.
    pub graded: u64,
    pub grade_a: u64,
    pub grade_b: u64,
    pub grade_c: u64,
    pub grade_d: u64,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ViewedStudy {
    /// Study Instance UID.
    pub study: String,
}

/// A holder's correction of a study that this hospital has received.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RecallNotice {
    pub id: String,
    pub cause: RecallCause,
    /// The cause in English.
    pub explanation: String,
    pub time: String,
    pub holder: String,
    pub holder_name: String,
    pub study_uid: String,
    pub study_date: String,
    /// The modality and the description.
    pub examination: String,
    /// As the study named the patient when it was disclosed.
    pub patient_name: String,
    /// The identifier that it was fetched for, if its working copy was still here.
    pub patient: Option<String>,
    /// Who fetched it or read its reports.
    pub users: Vec<String>,
    /// Their full names.
    #[serde(default)]
    pub user_names: Vec<String>,
    /// It was sent to a device, where it must be corrected by hand.
    pub exported: bool,
}
