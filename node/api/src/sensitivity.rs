//! Sensitive studies, as the control socket, `--json` and the API show them. Fields are added, never renamed.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Classification {
    /// `open`, `existence-only` or `hidden`.
    pub visibility: String,
    /// Of `psychiatry`, `hiv`, `reproduction`, `sexual-health`, `genetics` and `violence`.
    pub marks: Vec<String>,
    /// The names of the site's rules that match the study.
    pub rules: Vec<String>,
    /// Set if a manual override replaces the rules.
    pub overridden_by: Option<String>,
    pub override_reason: Option<String>,
}

/// A study matches if each list that is not empty has a matching entry. At least one list is required.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SensitivityRule {
    pub name: String,
    /// Words in the study's or a series' description.
    #[serde(default)]
    pub description: Vec<String>,
    #[serde(default)]
    pub modality: Vec<String>,
    #[serde(default)]
    pub body_part: Vec<String>,
    /// Words in the referring physician's name.
    #[serde(default)]
    pub referrer: Vec<String>,
    /// The AE title of the sending device.
    #[serde(default)]
    pub sender: Vec<String>,
    pub visibility: String,
    #[serde(default)]
    pub marks: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SensitivityRules {
    pub rules: Vec<SensitivityRule>,
    /// Stored studies are still being checked against a change. Requests are decided by the new rules already.
    pub is_applying: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SensitivityOverride {
    /// Study Instance UID.
    pub study: String,
    /// Null removes the override, so that the site's rules apply again.
    pub visibility: Option<String>,
    #[serde(default)]
    pub marks: Vec<String>,
    pub reason: String,
}

/// One of this site's own studies.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct ClassifiedStudy {
    pub study: String,
    pub patient_name: String,
    /// YYYYMMDD.
    pub study_date: String,
    pub description: String,
    pub modalities: Vec<String>,
    pub classification: Classification,
    /// The ledger does not show this visibility yet.
    pub is_pending: bool,
}
