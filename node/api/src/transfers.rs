//! Transfers, as the control socket, `--json` and the API show them. Fields are added, never renamed.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::access::{OfferedStudy, RestrictedQuery};
use crate::operation::operations;
use crate::progress::Progress;

operations! {
    /// Fetches that the caller waits for.
    pub trait FetchApi {
        /// Fetch another site's study, and write it to a directory if asked.
        #[socket("/fetch", anonymous)]
        async fn fetch_study(call: FetchCall) -> FetchDone;

        /// How far a running fetch has come; null if none is running.
        #[http(Get "/fetches/{study}", Images)]
        async fn fetch_progress(study: String) -> Option<Progress>;

        /// Fetch the study of one of the caller's assignments. When this returns, the caller can open it by its UID.
        #[http(Post "/peer-review/assignments/{id}/fetches", PeerReview, NoContent)]
        async fn fetch_for_review(id: String) -> ();

        /// Ask one holder for the studies that the ledger does not describe, and that the patient's consent covers.
        #[http(Post "/patients/restricted-studies", Images)]
        async fn restricted_studies(body: RestrictedQuery) -> Vec<OfferedStudy>;
    }

    /// The queue of transfers.
    pub trait TransferApi {
        /// Queue a fetch in the background, and answer once that is durable.
        #[socket("/transfer/start", anonymous)]
        async fn queue_transfer(call: FetchCall) -> Transfer;

        /// The caller's transfers, and its site's ordinary ones for patients whom the caller may look up.
        ///
        /// `unfinished` leaves out those that have ended.
        #[socket("/transfer/list")]
        #[http(Get "/transfers?unfinished", Images)]
        async fn list_transfers(unfinished: Option<bool>) -> Transfers;

        /// One transfer.
        #[socket("/transfer/show")]
        #[http(Get "/transfers/{id}", Images)]
        async fn transfer(id: String) -> Transfer;

        /// Stop one of the caller's transfers.
        #[socket("/transfer/cancel")]
        #[http(Post "/transfers/{id}/cancel", Images)]
        async fn cancel_transfer(id: String) -> Transfer;

        /// Try one of the caller's transfers again now, also a failed or cancelled one.
        #[socket("/transfer/retry")]
        #[http(Post "/transfers/{id}/retry", Images)]
        async fn retry_transfer(id: String) -> Transfer;
    }

    /// Fetches after which DICOMweb and the viewer can open the study by its UID.
    pub trait ViewerFetchApi {
        /// Fetch another site's study. When this returns, DICOMweb and the viewer can open it by its UID.
        #[http(Post "/fetches", Images, NoContent)]
        async fn fetch(body: FetchRequest) -> ();

        /// Fetch another site's study in the background.
        #[http(Post "/transfers", Images, Accepted)]
        async fn start_transfer(body: NewTransfer) -> Transfer;

        /// Fetch one of a case's studies. When this returns, the caller can open it by its UID.
        #[http(Post "/break-glass/{id}/fetches", BreakGlass, NoContent)]
        async fn fetch_in_emergency(id: String, body: CaseStudy) -> ();

        /// Fetch a study of a case that is assigned to the caller. When this returns, the caller can open it by its UID.
        #[http(Post "/consultations/{id}/fetches", Readings, NoContent)]
        async fn fetch_for_case(id: String, body: CaseFetch) -> ();
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TransferState {
    /// Other transfers go first.
    Queued,
    Running,
    /// An attempt has failed, and another follows.
    Waiting,
    Completed,
    Failed,
    Cancelled,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TransferKind {
    Fetch,
    /// For an order.
    Prefetch,
    Emergency,
    PeerReview,
    Consultation,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum TransferPriority {
    Reader,
    /// It pauses while a reader's transfer runs.
    Background,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Transfer {
    pub id: String,
    /// Study Instance UID.
    pub study: String,
    /// Null for a peer review or a consultation.
    pub patient: Option<String>,
    /// The site's ID, once it is known.
    pub holder: Option<String>,
    pub holder_name: Option<String>,
    pub user: String,
    pub purpose: String,
    pub kind: TransferKind,
    pub priority: TransferPriority,
    pub state: TransferState,
    pub objects_done: u64,
    pub objects_total: u64,
    pub bytes_done: u64,
    pub bytes_total: u64,
    /// The part of `bytes_done` that was here before the last attempt.
    pub bytes_resumed: u64,
    /// What crossed the link in the last attempt.
    pub wire_bytes: u64,
    pub link_bytes_per_s: Option<u64>,
    /// Original bytes for each byte on the link.
    pub compression_ratio: Option<f64>,
    pub remaining_s: Option<u64>,
    pub attempts: u32,
    /// When it was last requested.
    pub created: String,
    pub ended: Option<String>,
    pub next_retry_in_s: Option<u64>,
    /// The last error, in English.
    pub error: Option<String>,
    pub error_code: Option<String>,
    /// It is retried, and has long brought nothing.
    pub is_stuck: bool,
    /// The caller may cancel and retry it.
    pub is_own: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Transfers {
    /// The unfinished ones first, and then the newest.
    pub transfers: Vec<Transfer>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct FetchCall {
    pub study: String,
    pub id: String,
    pub purpose: String,
    pub user: String,
    /// The site to fetch it from, where several hold it.
    #[serde(default)]
    pub holder: Option<String>,
    pub to: Option<PathBuf>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct FetchDone {
    pub study: String,
    pub holder: String,
    pub disclosure: String,
    pub objects: u64,
    pub bytes: u64,
    /// Bytes that were here already, from an earlier attempt.
    pub resumed_bytes: u64,
    pub elapsed_ms: u64,
    pub files: Vec<PathBuf>,
}

/// When a fetch is answered.
#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum Wait {
    #[default]
    Complete,
    /// As soon as the viewer can open the study. The transfer goes on.
    Viewable,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewTransfer {
    /// Study Instance UID.
    pub study: String,
    pub patient: String,
    /// For example `treatment`.
    pub purpose: String,
    /// The site's ID, if several hold the study.
    pub holder: Option<String>,
    /// For programs: the ID of the patient's open encounter, for whose clinician the program acts.
    pub encounter: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct FetchRequest {
    /// Study Instance UID.
    pub study: String,
    pub patient: String,
    /// For example `treatment`.
    pub purpose: String,
    /// The site's ID, if several hold the study.
    pub holder: Option<String>,
    /// Ask the holder even if a copy is here, to get what it has added since.
    #[serde(default)]
    pub refresh: bool,
    #[serde(default)]
    pub wait: Wait,
    /// For programs: the ID of the patient's open encounter, for whose clinician the program acts.
    pub encounter: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CaseStudy {
    /// Study Instance UID.
    pub study: String,
    #[serde(default)]
    pub wait: Wait,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CaseFetch {
    /// The UID of one of the case's studies.
    pub study: String,
    #[serde(default)]
    pub wait: Wait,
}
