//! Archive credentials, and patients' requests for an expert's reading.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::film::{IdentityCheck, IssuedLink, PortalLink};
use crate::operation::operations;
use crate::patient_request::PatientRequest;

operations! {
    /// The patient's archive, at the desk.
    pub trait PatientArchiveApi {
        /// After an identity check, issue the credential that opens all of a patient's ordinary examinations at this
        /// site. It revokes earlier ones.
        #[http(Post "/archive-credentials", Desk)]
        async fn issue_archive_credential(body: NewArchiveCredential) -> IssuedLink;

        /// List a patient's archive credentials, newest first.
        #[http(Post "/archive-credentials/search", Desk)]
        async fn list_archive_credentials(body: PatientRequest) -> Vec<PortalLink>;

        /// Revoke an archive credential, with its sessions, expert links and text messages.
        #[http(Post "/archive-credentials/{id}/revoke", Desk)]
        async fn revoke_archive_credential(id: String) -> PortalLink;

        /// Unlock an archive credential after wrong codes.
        #[http(Post "/archive-credentials/{id}/unlock", Desk)]
        async fn unlock_archive_credential(id: String) -> PortalLink;

        /// List the patients' requests for an expert's reading that wait for an answer, oldest first.
        #[http(Get "/reading-requests", Consultations)]
        async fn reading_requests() -> Vec<ReadingRequest>;

        /// Confirm a patient's request with the consultation that was opened for it, or decline it.
        #[http(Post "/reading-requests/answer", Consultations)]
        async fn answer_reading_request(body: ReadingRequestAnswer) -> ();
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewArchiveCredential {
    pub patient: String,
    pub identity_check: IdentityCheck,
    /// Who was identified, and how. Required for `guardian` and `other`.
    pub note: Option<String>,
    /// The mobile number that is told when a report is ready or corrected.
    pub phone: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ReadingRequest {
    pub study_uid: String,
    pub patient_name: String,
    pub patient_id: String,
    pub study_date: String,
    pub modalities: Vec<String>,
    pub description: String,
    pub question: String,
    pub requested: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReadingRequestAnswer {
    /// Study Instance UID.
    pub study: String,
    /// The consultation's ID. Without it, the request is declined.
    pub case: Option<String>,
    /// Why it is declined. The patient reads it.
    pub reason: Option<String>,
}
