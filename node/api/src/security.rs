//! The controls of the level-3 security profile, and the approval of bulk exports.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// The level-3 security profile.
    pub trait SecurityApi {
        /// List the profile's controls, and whether each is met.
        #[socket("/security/controls", anonymous)]
        #[http(Get "/security/controls", Controls)]
        blocking fn security_controls() -> SecurityControls;

        /// List the bulk exports that await a decision, and the decisions in force.
        #[http(Get "/bulk-exports", Controls, Paged)]
        blocking fn list_bulk_exports() -> Vec<BulkExport>;

        /// Approve or refuse somebody else's bulk export, as a security or privacy officer.
        #[http(Post "/bulk-exports/{id}/decision", Controls)]
        async fn decide_bulk_export(id: String, body: BulkExportDecision) -> BulkExport;

        /// Count a study as exported, to learn before its download whether that needs approval.
        #[http(Put "/exported-studies/{study}", Images, NoContent)]
        async fn announce_export(study: String) -> ();
    }
}

states! {
    SecurityControl {
        Profile, Https, SecondFactor, Administrators, SeparateDuties, Tokens, IdleTimeout, KnownSenders, AuditDigest,
        AuditCopy, OffSite,
    }
    SignInStep from tessera_site::features::accounts::Step { Code, Authenticator, Password, Warning }
    BulkExportKind from tessera_site::features::accounts::ExportKind { Studies, AuditTrail, Disclosures }
    BulkExportState from tessera_site::features::accounts::ExportState { Pending, Approved, Refused, Used }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SecurityControls {
    pub items: Vec<ControlFinding>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ControlFinding {
    pub control: SecurityControl,
    pub is_met: bool,
    /// The accounts, tokens, sites or sections of the configuration that fall short.
    pub names: Vec<String>,
}

#[derive(Serialize, ToSchema)]
pub struct BulkExport {
    pub id: String,
    pub user: String,
    pub kind: BulkExportKind,
    /// The user to whose records a list is limited; empty for everybody's.
    pub of_user: String,
    pub requested: String,
    pub state: BulkExportState,
    /// When the request or the decision lapses.
    pub until: String,
    /// For studies: how many the user may now export within 24 hours.
    pub studies: u32,
    /// Empty before the first decision, like the reason.
    pub decided_by: String,
    pub reason: String,
    pub may_decide: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct BulkExportDecision {
    pub approve: bool,
    /// It is recorded in the audit trail.
    pub reason: String,
    /// Studies within 24 hours, 21 to 10000. Default: 100.
    pub studies: Option<u32>,
    /// How long the decision holds, 1 to 365. Default: 1.
    pub days: Option<u32>,
}

operations! {
    /// The review of restricted mode.
    pub trait FlaggedUseApi {
        /// List the accounts, tokens and devices that were used while a restored node could not check for revocations.
        #[http(Get "/flagged-uses", Audit, Paged)]
        blocking fn list_flagged_uses() -> Vec<FlaggedUse>;
    }
}

#[derive(Default, Serialize, ToSchema)]
#[non_exhaustive]
pub struct FlaggedUse {
    /// As the audit trail names it.
    pub user: String,
    pub first: String,
    /// Up to a minute before the last use.
    pub last: String,
    pub has_ingested: bool,
    pub has_viewed: bool,
    pub has_used_break_glass: bool,
    /// The credential or its rights proved to have been revoked or changed.
    pub is_revoked: bool,
}
