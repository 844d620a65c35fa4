//! Imports, erasure and the quarantine.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::paging::{Page, Paging};

operations! {
    /// Importing files, and reviewing the quarantine.
    pub trait ArchiveApi {
        /// Import DICOM files and directories.
        #[socket("/import", anonymous)]
        async fn import(call: ImportCall) -> ImportDone;

        /// List quarantined objects, newest first.
        #[socket("/quarantine/list", anonymous)]
        async fn list_quarantined(call: QuarantineListCall) -> QuarantineListDone;

        /// Describe one quarantined object, and write it to a file if asked.
        #[socket("/quarantine/show", anonymous)]
        async fn show_quarantined(call: QuarantineShowCall) -> QuarantineShowDone;

        /// Release or discard quarantined objects.
        #[socket("/quarantine/decide", anonymous)]
        async fn decide_quarantined(call: QuarantineDecideCall) -> QuarantineDecideDone;

        /// List the decisions so far.
        #[socket("/quarantine/decisions", anonymous)]
        async fn quarantine_decisions(call: QuarantineDecisionsCall) -> QuarantineDecisionsDone;
    }

    /// The ledger's records of this site's studies.
    pub trait RegistrationApi {
        /// Erase a study's records.
        #[socket("/erase", anonymous)]
        async fn erase(call: EraseCall) -> EraseDone;

        /// Wait until the stored studies are registered and assessed.
        #[socket("/registered", anonymous)]
        async fn await_registered() -> ();
    }

    /// The quarantine, for an administrator of a node with one site.
    pub trait QuarantineApi {
        /// List the quarantined objects.
        #[http(Get "/quarantine", Administration, Paged)]
        async fn quarantine(page: Paging) -> Page<QuarantineShown>;

        /// Release or discard quarantined objects.
        #[http(Post "/quarantine/decisions", Administration)]
        async fn decide_quarantine(body: QuarantineDecision) -> QuarantineDecideDone;
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ImportCall {
    pub paths: Vec<PathBuf>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct ImportDone {
    pub stored: u64,
    pub known_already: u64,
    pub variants: u64,
    pub quarantined: u64,
    pub bytes: u64,
    /// Files that were not taken, with the reason.
    pub refused: Vec<(PathBuf, String)>,
    /// Files that were not tried, or not taken, because the disk has no room; and what was said of the first.
    #[serde(default)]
    pub without_room: u64,
    #[serde(default)]
    pub no_room: Option<String>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct EraseCall {
    /// Study Instance UID.
    pub study: String,
    pub reason: String,
    pub by: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct EraseDone {
    /// Revisions and amendments.
    pub records: u64,
    /// By node name: the records that only that node can erase.
    #[serde(default)]
    pub remaining: std::collections::BTreeMap<String, u64>,
}

/// Which of what was put aside; without items and title all of it.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct QuarantineListCall {
    pub items: Vec<String>,
    pub all_from: Option<String>,
    /// At most so many are shown, the newest.
    pub limit: u32,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct QuarantineListDone {
    /// How many there are, shown or not.
    pub count: u64,
    pub items: Vec<QuarantineShown>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = QuarantinedObject)]
pub struct QuarantineShown {
    /// The number by which it is named.
    pub item: String,
    pub received: String,
    pub sender: String,
    pub sop_instance: String,
    pub study_uid: String,
    pub why: String,
    pub bytes: u64,
    pub patient: String,
    pub patient_name: String,
    pub study_date: String,
    pub modality: String,
    pub description: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct QuarantineShowCall {
    pub item: String,
    /// Write it there as a DICOM file.
    pub to: Option<PathBuf>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct QuarantineShowDone {
    pub item: QuarantineShown,
    pub series_uid: String,
    pub transfer_syntax: String,
    pub hash: String,
    pub called_ae: String,
    /// Of a variant: in what its description differs from that of the object that is in the archive; what, there, here.
    pub differs: Vec<(String, String, String)>,
    /// What a release would do.
    pub release: String,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct QuarantineDecideCall {
    pub items: Vec<String>,
    /// Into the archive; otherwise out of the list.
    pub release: bool,
    pub by: String,
    pub reason: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = QuarantineOutcome)]
pub struct QuarantineDecideDone {
    pub filed: u64,
    pub known_already: u64,
    pub variants: u64,
    pub replaced: u64,
    pub discarded: u64,
    /// Items that stay, with the reason.
    pub refused: Vec<(String, String)>,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct QuarantineDecisionsCall {
    pub limit: u32,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct QuarantineDecisionsDone {
    pub count: u64,
    pub decisions: Vec<DecisionShown>,
}

/// What was decided about one item.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct DecisionShown {
    pub decided: String,
    pub by: String,
    pub reason: String,
    pub became: String,
    pub item: QuarantineShown,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct QuarantineDecision {
    pub items: Vec<String>,
    /// Add the objects to the archive; otherwise they are discarded.
    pub release: bool,
    pub reason: String,
}
