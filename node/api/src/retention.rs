//! Legal holds, and deletion after the retention period.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// Retention, for administrators and privacy officers.
    pub trait RetentionApi {
        /// List the legal holds in force, newest first.
        #[socket("/retention/holds")]
        #[http(Get "/legal-holds", Audit, Paged)]
        async fn list_legal_holds() -> Vec<LegalHold>;

        /// Keep a patient's, a study's or a case's images, cases and evidence from deletion.
        #[socket("/retention/hold")]
        #[http(Post "/legal-holds", Audit)]
        async fn place_legal_hold(body: NewLegalHold) -> LegalHold;

        /// End a legal hold.
        #[socket("/retention/release")]
        #[http(Post "/legal-holds/{id}/release", Audit, NoContent)]
        async fn release_legal_hold(id: String, body: HoldRelease) -> ();

        /// List the deletion plans, newest first.
        #[socket("/retention/plans")]
        #[http(Get "/deletion-plans", Audit, Paged)]
        async fn list_deletion_plans() -> Vec<DeletionPlan>;

        /// Store a plan of what is past its retention period. Nothing is deleted.
        #[socket("/retention/preview")]
        #[http(Post "/deletion-plans", Audit)]
        async fn preview_deletion(body: NewDeletionPlan) -> DeletionPlan;

        /// List what a plan deletes.
        #[socket("/retention/items")]
        #[http(Get "/deletion-plans/{id}/items", Audit, Paged)]
        async fn list_deletion_items(id: String) -> Vec<DeletionItem>;

        /// Approve a plan. The second person's approval starts the deletion, which cannot be undone.
        #[http(Post "/deletion-plans/{id}/approval", Audit)]
        async fn approve_deletion(id: String) -> DeletionPlan;

        /// Sign in, and approve a plan as that person.
        #[socket("/retention/approve")]
        async fn approve_deletion_as(id: String, approver: Approver) -> DeletionPlan;

        /// Stop a plan. What it has deleted stays deleted.
        #[socket("/retention/cancel")]
        #[http(Post "/deletion-plans/{id}/cancellation", Audit)]
        async fn cancel_deletion(id: String) -> DeletionPlan;
    }
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum HoldKind {
    Patient,
    Study,
    Case,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewLegalHold {
    pub kind: HoldKind,
    /// A patient's identifier, a Study Instance UID or a consultation's ID.
    pub target: String,
    pub reason: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct LegalHold {
    /// A dispute placed it, so the evidence of its case can be exported.
    #[serde(default)]
    pub dispute: bool,
    pub id: String,
    pub kind: HoldKind,
    pub target: String,
    pub time: String,
    pub by: String,
    pub reason: String,
    /// This hospital's studies that it covered when it was placed.
    pub studies: u32,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct HoldRelease {
    pub reason: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewDeletionPlan {
    /// Since the patient's last visit: 15 to 150, and 30 by default. Known inpatients get at least 30.
    pub years: Option<u16>,
    pub reason: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct DeletionPlan {
    pub id: String,
    pub site: String,
    pub years: u16,
    pub time: String,
    pub by: String,
    pub reason: String,
    /// `preview`, `deleting`, `done` or `cancelled`.
    pub state: String,
    pub approvers: Vec<String>,
    pub items: u32,
    pub bytes: u64,
    /// Left out because of a legal hold.
    pub held: u32,
    /// Left out because a case is open, an identity is under review, or a harvested PACS has the study.
    pub in_use: u32,
    /// More is due than one plan takes.
    pub more: bool,
    pub deleted: u32,
    /// Listed, but held or changed when their turn came.
    pub spared: u32,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct DeletionItem {
    /// `study`, `case`, `referral` or `evidence`.
    pub kind: String,
    /// A Study Instance UID or a consultation's ID.
    pub id: String,
    pub patients: Vec<String>,
    /// As `YYYYMMDD`.
    pub last_visit: String,
    pub bytes: u64,
    pub deleted: bool,
}

#[derive(Serialize, Deserialize)]
pub struct Approver {
    pub name: String,
    pub password: String,
    pub code: Option<String>,
}
