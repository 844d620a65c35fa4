//! The pool of hosted studies, and searches in the lists of cases.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::consultation::{CaseList, Duty, Urgency};
use crate::operation::operations;

operations! {
    /// Finding and taking cases.
    pub trait PoolApi {
        /// Up to 50 cases of a list that match a filter. A page of closed cases may be short although more follow.
        async fn search_cases(body: CaseSearch) -> CaseList;

        /// Take a case from the pool of the caller's site. This waits up to 8 seconds for the requesting site.
        #[http(Post "/consultations/{id}/take", Readings)]
        async fn take_case(id: String) -> NextCase;

        /// Take the caller's next case: the most pressing of their own, or else of the pool.
        #[http(Post "/consultations/next", Readings)]
        async fn next_case(body: NextCaseRequest) -> NextCase;
    }
}

/// A field that is left out matches every case. A text has at most 64 characters.
#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CaseFilter {
    /// Part of the patient's name or ID, or of the accession number. Or the case number.
    pub patient: String,
    /// The requesting site's ID.
    pub site: String,
    /// A DICOM code. `DX` also covers `CR`.
    pub modality: String,
    pub specialty: String,
    pub urgency: Option<Urgency>,
    pub duty: Option<Duty>,
}

#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct CaseSearch {
    /// `requested` (the default), `worklist`, or `pool` for what the caller may take.
    pub list: Option<String>,
    /// Adds closed cases, with the newest first.
    pub all: bool,
    pub cursor: Option<u64>,
    pub filter: CaseFilter,
}

#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct NextCaseRequest {
    /// The case that the caller is reading, or has just finished. After an audit, only audits are taken.
    pub after: Option<String>,
    /// Only reserves the case for 10 minutes, so that its images can be loaded.
    pub ahead: bool,
    /// For the pool.
    pub filter: CaseFilter,
}

#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
pub struct NextCase {
    /// Absent if nothing is left.
    pub id: Option<String>,
    /// The UID of the study to report on, once the caller can view it.
    pub studies: Vec<String>,
    /// The UID of the prior to show beside it, once the caller can view one.
    #[serde(default)]
    pub prior: Option<String>,
    /// A better prior has not arrived.
    #[serde(default)]
    pub awaits_prior: bool,
}
