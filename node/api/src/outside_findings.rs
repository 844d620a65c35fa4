//! The critical findings of a case's study that were raised outside the case.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// Critical findings that a case's log does not have.
    pub trait OutsideFindingApi {
        /// The standing critical findings of the case's study that were raised outside the case. Only the requester gets any.
        #[http(Get "/consultations/{id}/outside-findings", Consultations)]
        async fn outside_findings(id: String) -> Vec<OutsideFinding>;
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct OutsideFinding {
    /// Empty for a finding that the list lacks.
    pub code: String,
    pub name: String,
    pub text: String,
    pub raised: String,
}
