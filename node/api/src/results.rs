//! The results that have not reached the hospital information system.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// Reviewing undelivered results.
    pub trait ResultApi {
        /// List the results that the HIS has not acknowledged, oldest first.
        #[socket("/results/list")]
        #[http(Get "/results", Administration, Paged)]
        async fn list_results() -> Vec<UndeliveredResult>;

        /// Try a result again now. It keeps its order, and one that is held back stays so.
        #[socket("/results/retry")]
        #[http(Post "/results/{id}/retry", Administration, NoContent)]
        async fn retry_result(id: String) -> ();

        /// Give a result up, so that the later ones of its study are sent.
        #[socket("/results/discard")]
        #[http(Delete "/results/{id}", Administration, NoContent)]
        async fn discard_result(id: String) -> ();
    }
}

states! {
    ResultKind from tessera_site::features::results::ResultKind {
        Report, Correction, Withdrawal, CriticalFinding, Recognition, RecognitionWithdrawal
    }
    ResultCause from tessera_site::features::results::Cause {
        Queued, Unreachable, Unacknowledged, InDoubt, Moved, NoPatientId, Restored, NoDestination, Unreadable
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct UndeliveredResult {
    /// Also MSH-10, or the `webhook-id`.
    pub id: String,
    pub destination: String,
    pub kind: ResultKind,
    /// The ID of the consultation or of the recognition prompt.
    pub about: String,
    /// Empty for a recognition decision.
    pub accession: String,
    /// Who requested the consultation, with the department and telephone number if known.
    pub doctor: Option<String>,
    /// RFC 3339.
    pub since: String,
    pub cause: ResultCause,
    /// The receiver's reply, or the network's error.
    pub detail: String,
}
