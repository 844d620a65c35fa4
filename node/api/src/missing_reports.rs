//! Why a study has no report.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// Why a study has no report.
    pub trait MissingReportApi {
        /// What became of the report on one of this site's studies, or on one that the caller reads in a case.
        #[http(Get "/missing-reports/{study}", Images)]
        blocking fn missing_report(study: String) -> MissingReport;
    }
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
pub struct MissingReport {
    /// Absent if the study has a report, or none is known to have been issued.
    pub cause: Option<MissingReportCause>,
    /// The beginning of the period that a restore has lost, if it is known.
    pub lost_from: Option<String>,
    pub lost_until: Option<String>,
}

#[derive(Clone, Copy, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum MissingReportCause {
    Withdrawn,
    /// The ledger shows a report that a restore has lost.
    Lost,
    /// The study's case was open when the lost period began.
    PossiblyLost,
}
