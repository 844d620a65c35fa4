//! Laboratory and pathology results, and whether an imaging diagnosis agreed with pathology.

use serde::{Deserialize, Serialize};
use tessera_site::features::laboratory as site;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// The results that this hospital's laboratories have sent.
    pub trait LaboratoryApi {
        /// The last 90 days' results for the patient of one of this site's studies, and older ones under a legal hold.
        #[http(Get "/laboratory/studies/{study}", Images)]
        async fn study_results(study: String) -> StudyResults;

        /// Record whether the study's imaging diagnosis agreed with a pathology conclusion.
        #[http(Post "/laboratory/studies/{study}/review", Grading)]
        async fn review_pathology(study: String, body: NewPathologyReview) -> StudyResults;
    }
}

states! {
    LabKind from site::Kind { Laboratory, Kidney, Pathology }
    /// A `withdrawn` result has no value.
    LabStatus from site::Status { Preliminary, Final, Corrected, Withdrawn }
    PathologyVerdict from site::Verdict { Agrees, PartlyAgrees, Disagrees }
}

/// Value, unit, range and flag are as the laboratory sent them.
#[derive(Clone, Serialize, Deserialize, ToSchema)]
pub struct LabResult {
    pub id: String,
    pub kind: LabKind,
    pub status: LabStatus,
    pub name: String,
    pub value: String,
    pub unit: String,
    pub range: String,
    pub flag: String,
    /// When the specimen was taken: `YYYY-MM-DD HH:MM` in the federation's time zone.
    pub observed: String,
    /// Calendar days since then.
    pub age_days: Option<i32>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct StudyResults {
    /// Newest first. Empty while the study's identity is under review.
    pub results: Vec<LabResult>,
    pub review: Option<PathologyReview>,
    /// The patient has as many results as are kept, so older routine ones may be missing.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub may_lack_results: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewPathologyReview {
    /// The ID of a final or corrected pathology result.
    pub result: String,
    pub verdict: PathologyVerdict,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PathologyReview {
    pub conclusion: LabResult,
    pub verdict: PathologyVerdict,
    pub by: String,
    pub time: String,
    /// The conclusion has changed, or is no longer this patient's.
    pub outdated: bool,
}

impl LabResult {
    /// Name, value, unit, flag, range and time.
    pub fn summary(&self) -> String {
        let range = if self.range.is_empty() { String::new() } else { format!("({})", self.range) };
        let parts = [&self.name, &self.value, &self.unit, &self.flag, &range, &self.observed];
        Vec::from_iter(parts.into_iter().map(String::as_str).filter(|it| !it.is_empty())).join(" ")
    }
}
