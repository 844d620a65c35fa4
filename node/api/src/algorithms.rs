//! Algorithms, their figures, and the decisions on their results.

use serde::{Deserialize, Serialize};
use tessera_site::catalogue::algorithms as site;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// The algorithms that get this site's studies.
    pub trait AlgorithmApi {
        /// List the registered versions with their figures.
        #[socket("/algorithms/list")]
        #[http(Get "/algorithms", Policies)]
        async fn list_algorithms() -> Vec<AlgorithmVersion>;

        /// Register a version, or change the one with this name and version.
        #[socket("/algorithms/save")]
        #[http(Post "/algorithms", Security, NoContent)]
        async fn save_algorithm(body: AlgorithmSettings) -> ();

        /// Remove a version. Its device and token become ordinary senders, except for the studies that it was sent.
        #[http(Delete "/algorithms/{id}", Security, NoContent)]
        async fn remove_algorithm(id: String) -> ();

        /// The diagnostic jobs of one of this site's studies, or else up to 100 undecided ones, flagged ones first.
        #[http(Get "/algorithm-results?study", Readings)]
        async fn algorithm_results(study: Option<String>) -> Vec<AlgorithmJob>;

        /// Accept a job's results into their study, or reject them.
        #[http(Post "/algorithm-results", Readings, NoContent)]
        async fn decide_algorithm_results(body: AlgorithmDecision) -> ();

        /// The quality jobs of one of this site's studies, or else the 100 newest undecided findings.
        #[socket("/algorithms/findings")]
        #[http(Get "/quality/algorithm-results?study", Quality)]
        async fn algorithm_findings(study: Option<String>) -> Vec<AlgorithmJob>;

        /// Confirm or overrule a quality algorithm's findings.
        #[http(Post "/quality/algorithm-results", Grading, NoContent)]
        async fn decide_algorithm_findings(body: AlgorithmDecision) -> ();
    }
}

states! {
    AlgorithmTask from site::Task { Diagnosis, Quality }
    /// The results of a `shadow` version are counted, and shown to nobody.
    AlgorithmMode from site::Mode { Visible, Shadow, Stopped }
    AlgorithmFailure from site::Failure { Undelivered, Refused, Unanswered }
    AlgorithmJobState { Queued, Running, Failed, Undecided, Accepted, Rejected }
}

/// A text has at most 64 characters, and a list at most 32 texts.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AlgorithmSettings {
    pub name: String,
    pub version: String,
    /// Its registration number as a medical device.
    #[serde(default)]
    pub registration: String,
    pub task: AlgorithmTask,
    pub mode: AlgorithmMode,
    /// The AE title of a registered device with a port. All that it sends counts as a result.
    pub device: String,
    /// Sends by STOW-RS to this path at the device's address, instead of by C-STORE.
    #[serde(default)]
    pub stow_path: String,
    /// The name of a token with which it returns results by STOW-RS. That token can then do nothing else.
    #[serde(default)]
    pub token: String,
    pub modality: String,
    /// One of these must be in the study's description or the body part.
    #[serde(default)]
    pub study_words: Vec<String>,
    /// One of these must be in the series' description.
    #[serde(default)]
    pub series_words: Vec<String>,
    /// The fewest images or frames in a series.
    pub images_min: Option<u32>,
    pub thickness_max_mm: Option<f64>,
    /// A job fails if it has no result by then. Default: 600; at most 86,400.
    pub deadline_s: Option<u32>,
    /// Values of a structured report's CODE items that mean a critical finding or a quality defect.
    #[serde(default)]
    pub alert_codes: Vec<String>,
    /// It also sends results to a PACS, so later pictures and documents of its studies await a doctor. Default: true.
    pub sends_to_pacs: Option<bool>,
    /// AE titles, model names and series descriptions whose pictures and documents need not wait.
    #[serde(default)]
    pub trusted_sources: Vec<String>,
    /// What tells its images from the scanner's: a word in the series description, manufacturer or model, a series
    /// number, or the root of the series UID. With `sends_to_pacs`, whatever has one of these awaits a doctor.
    #[serde(default)]
    pub result_marks: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AlgorithmVersion {
    pub id: String,
    pub settings: AlgorithmSettings,
    pub jobs: u64,
    pub answered: u64,
    pub failed: u64,
    pub last_failure: Option<AlgorithmFailure>,
    pub flagged: u64,
    pub accepted: u64,
    pub rejected: u64,
    /// The mean time from a complete study until the algorithm has all its images.
    pub delivery_ms: Option<u64>,
    /// The mean time from a complete study until the first result.
    pub delay_ms: Option<u64>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AlgorithmJob {
    pub study_uid: String,
    pub job: u32,
    pub patient_id: String,
    pub patient_name: String,
    pub description: String,
    /// Name and version; for an uncertain origin, the sender, manufacturer and model.
    pub algorithm: String,
    /// The series may be an algorithm's or a person's. If it is accepted, a document counts as a doctor's.
    pub uncertain: bool,
    /// The name and ID in a held series, if they are not the study's.
    pub stated_patient: Option<String>,
    pub created: String,
    pub state: AlgorithmJobState,
    pub failure: Option<AlgorithmFailure>,
    /// A suspected critical finding, or a quality defect.
    pub flagged: bool,
    pub decided_by: Option<String>,
    pub results: Vec<AlgorithmResult>,
    /// The list was cut after this job. The route's `/pages` has all of it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub truncated: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct AlgorithmResult {
    pub series_uid: String,
    pub modality: String,
    pub description: String,
    /// The first 4,000 characters of a structured report.
    pub text: String,
    /// It could be taken for a doctor's report, so it stays beside the study even if it is accepted.
    pub resembles_report: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AlgorithmDecision {
    pub study_uid: String,
    pub job: u32,
    /// How many results were shown. The decision is refused if more have arrived.
    pub results: u32,
    pub accept: bool,
}
