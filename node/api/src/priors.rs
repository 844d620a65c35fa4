//! A reading's priors and its patient's history.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::consultation::Consultation;
use crate::history::HistoryStudy;
use crate::operation::operations;

use tessera_site::text::Message;

operations! {
    /// The other studies of a case's patient.
    pub trait PriorApi {
        /// Look up the history of a case's patient, for the requesting site or a present reader. The lookup is logged.
        #[http(Post "/consultations/{id}/history", Readings)]
        async fn case_history(id: String) -> CaseHistory;

        /// As a reader, ask the requesting site's node to add a study of that history to the case.
        #[http(Post "/consultations/{id}/priors/{study}", Readings)]
        async fn ask_for_prior(id: String, study: String) -> Consultation;
    }
}

#[derive(Clone, Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct CaseHistory {
    /// False if the patient's identity is under review, or the requesting site has named no identifier.
    pub known: bool,
    /// The case's own studies may be among them.
    pub studies: Vec<HistoryStudy>,
    /// What could not be found out.
    pub missing: Vec<String>,
    #[serde(default)]
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub coded_missing: Vec<Message>,
    /// The age of this node's index.
    pub freshness_ms: Option<u64>,
}
