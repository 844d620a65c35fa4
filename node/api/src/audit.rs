//! The audit trail and the site's disclosures.

use serde::{Deserialize, Serialize};
use tessera_base::time::rfc3339;
use tessera_site::text::Message;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::paging::{Page, Paging};
use crate::policy::PolicyUsed;

operations! {
    /// Reading the audit trail, which is itself audited.
    pub trait AuditApi {
        /// Search the audit trail, newest first.
        #[http(Post "/audit/search", Audit)]
        async fn search_audit(page: Paging, body: AuditQuery) -> Page<AuditEntry>;

        /// Recompute the hash chain, and compare it with its anchors in the ledger.
        #[http(Post "/audit/verification", Audit)]
        async fn verify_audit() -> AuditVerification;

        /// List the studies that this site has disclosed to others, newest first.
        #[http(Post "/disclosures/search", Audit)]
        async fn search_disclosures(page: Paging, body: AuditQuery) -> Page<Disclosure>;
    }
}

/// Both conditions must hold. An absent or blank one holds for every record.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct AuditQuery {
    pub patient: Option<String>,
    pub user: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct AuditEntry {
    /// The record's position in the hash chain.
    pub number: u64,
    pub time: String,
    /// Empty if the request named nobody, as on the command line.
    pub user: String,
    /// Null unless the user had signed in.
    pub role: Option<&'static str>,
    pub site: String,
    /// For example `sign_in`, `history_lookup`, `view` or `consent_revoked`.
    pub action: &'static str,
    /// The patient's identifiers.
    pub patient: Vec<String>,
    pub study: Option<String>,
    pub detail: String,
    /// Null if the record was stored without a code.
    #[schema(value_type = Option<crate::message::MessageSchema>)]
    pub coded_detail: Option<Message>,
}

#[derive(Serialize, ToSchema)]
pub struct Disclosure {
    /// By the requester's clock.
    pub time: String,
    pub study: String,
    pub patient: Vec<String>,
    pub requester: String,
    pub requester_name: String,
    /// As the requester asserted and signed it, like the role and title.
    pub user: String,
    pub role: &'static str,
    pub title: Option<&'static str>,
    pub purpose: &'static str,
    /// For example `patient-consent`, `encounter` or `break-glass`. Null for a disclosure by an earlier release.
    pub basis: Option<&'static str>,
    /// The rules that allowed it, as `LEVEL/ID`.
    pub rules: Vec<String>,
    pub policies: Vec<PolicyUsed>,
    /// How many rows before this one, on any page, are otherwise identical. Absent if there is none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeat: Option<u32>,
}

/// The result of recomputing the hash chain. An altered or missing record is an error instead.
#[derive(Serialize, ToSchema)]
pub struct AuditVerification {
    pub records: u64,
    /// Days whose records match their anchor in the ledger.
    pub days_confirmed: u64,
    /// Those of them whose anchor has an SM3 digest, which matches too.
    pub days_with_sm3: u64,
    /// Days whose records do not: the node went on from a backup, or they were altered.
    pub days_differing: Vec<String>,
    /// Anchored days without records here: the node was restored from a backup.
    pub days_missing: Vec<String>,
    /// Periods whose records, if there were any, were lost in a restore.
    pub gaps: Vec<AuditGap>,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AuditGap {
    /// The time of the last record that was kept, if that is known.
    pub from: Option<String>,
    pub until: String,
}

impl From<tessera_site::features::audit::AuditGap> for AuditGap {
    fn from(gap: tessera_site::features::audit::AuditGap) -> Self {
        Self { from: gap.from.map(|it| rfc3339(it.0)), until: rfc3339(gap.until.0) }
    }
}
