//! Merges of patient IDs, and undoing them.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// Merges, for the operator and for the desk of a node with one site.
    pub trait MergeApi {
        /// List the merges of one patient or of all. Those that were made or undone last come first.
        #[socket("/merges/list")]
        async fn list_merges(body: MergeSearch) -> Vec<PatientMerge>;

        /// Undo a merge. Repeating the request returns the same undo.
        #[socket("/merges/undo")]
        #[http(Post "/merges/undo", Desk)]
        async fn undo_merge(body: MergeDecision) -> MergeUndone;

        /// Let the hospital information system make an undone merge again.
        #[socket("/merges/allow")]
        #[http(Post "/merges/allow", Desk, NoContent)]
        async fn allow_merge(body: MergeDecision) -> ();
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct MergeSearch {
    pub patient: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct MergeDecision {
    /// The retired patient ID.
    pub patient: String,
    pub reason: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PatientMerge {
    pub retired: MergedPatient,
    pub survivor: MergedPatient,
    /// Null if only a crosswalk row attests the merge. Its undo cannot tell what each patient had before.
    pub merged: Option<String>,
    pub by: Option<String>,
    pub undone: Option<MergeUndone>,
}

/// A patient as they were known before the merge.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct MergedPatient {
    /// With its kind and issuer, as requests take it.
    pub id: String,
    pub patient_id: String,
    pub name: String,
    pub sex: String,
    pub birth_date: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct MergeUndone {
    pub time: String,
    pub by: String,
    pub reason: String,
    /// Some work waits for the core or has failed. The node retries it.
    pub pending: bool,
    pub returned_studies: Vec<MergeItem>,
    pub returned_orders: Vec<MergeItem>,
    /// They are under the survivor, and may be the other patient's.
    pub studies_to_check: Vec<MergeItem>,
    pub orders_to_check: Vec<MergeItem>,
    /// They may be either patient's, so neither keeps them.
    pub removed_documents: Vec<String>,
    /// Both had them before the merge, so they still join the two.
    pub shared_documents: Vec<String>,
    pub ended_encounters: u32,
    pub ended_codes: u32,
    pub ended_grants: Vec<MergeConsent>,
    pub added_denials: Vec<MergeConsent>,
}

/// A study or an order.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct MergeItem {
    pub study_uid: String,
    pub accession: String,
    pub date: String,
    pub description: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct MergeConsent {
    pub consent: String,
    pub patient: String,
}
