//! Governed documents, as the control socket, `--json` and the API show them. Fields are added, never renamed.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_table::Skipped;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// Reading, proposing and approving access rules and settings.
    pub trait PolicyApi {
        /// The documents in force, and the proposals that await approval.
        #[socket("/policy/list", anonymous)]
        #[http(Get "/policies", Policies)]
        blocking fn list_policies() -> PolicyOverview;

        /// The text of a document.
        #[socket("/policy/text", anonymous)]
        #[http(Post "/policies/text", Policies)]
        blocking fn policy_text(body: PolicyQuery) -> PolicyText;

        /// A TOML document's values, and its text with some of them replaced. Nothing is stored or proposed.
        #[http(Post "/policies/form", Policies)]
        blocking fn policy_form(body: PolicyEdit) -> PolicyForm;

        /// Validate a new version and propose it. A site's own rules need no approval.
        #[socket("/policy/propose")]
        #[http(Post "/policy-proposals", Security)]
        async fn propose_policy(body: PolicyDraft) -> PolicyOutcome;

        /// Approve a proposal in the name of this core node.
        #[socket("/policy/approve")]
        #[http(Post "/policy-proposals/{id}/approval", Security)]
        async fn approve_policy(id: String) -> PolicyOutcome;

        /// Withdraw one of this node's proposals.
        #[socket("/policy/withdraw")]
        #[http(Delete "/policy-proposals/{id}", Security)]
        async fn withdraw_policy(id: String) -> PolicyOutcome;

        /// Explain who may see one of this site's studies, and why.
        #[socket("/policy/explain")]
        #[http(Post "/studies/explanation", Sensitivity)]
        async fn explain(body: ExplanationQuery) -> Explanation;
    }
}

states! {
    /// A dry run ends as `valid`.
    ProposalState { Valid, Proposed, InForce, Withdrawn }
    RuleLevel from tessera_policy::Level { National, Provincial, Federation, Site }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PolicyOverview {
    /// Documents can be proposed once the federation has activated protocol 2.
    pub is_active: bool,
    /// This node's approval counts.
    pub is_core: bool,
    /// The node also applies the rules file that its configuration names.
    pub has_local_rules: bool,
    pub documents: Vec<PolicyDocument>,
    pub proposals: Vec<PolicyProposal>,
    /// This node's proposals that lapsed because another was enacted first. Its next proposal clears them.
    #[serde(default)]
    pub superseded: Vec<SupersededProposal>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SupersededProposal {
    pub proposal: PolicyProposal,
    pub text: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PolicyDocument {
    /// `national-rules`, `provincial-rules`, `federation-rules`, `site-rules`, `access-settings`, `catalogue`,
    /// `accreditation`, `recognition-settings`, `national-quality-rules`, `alliance-quality-rules` or
    /// `site-quality-rules`.
    pub name: String,
    /// Set for `site-rules` and `site-quality-rules`.
    pub site: Option<String>,
    /// The version in force. 0 is the built-in default.
    pub version: u32,
    /// Why this node cannot load it. Without its access rules or settings, it refuses access.
    pub fault: Option<String>,
    /// The published versions that the ledger's state keeps, newest first.
    pub versions: Vec<PolicyVersion>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PolicyVersion {
    pub version: u32,
    pub published: String,
    /// A node's name.
    pub proposed_by: String,
    pub approved_by: Vec<String>,
    pub note: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PolicyProposal {
    pub id: String,
    pub name: String,
    /// Of a roster.
    pub site: Option<String>,
    /// The version that it replaces.
    pub replaces: u32,
    pub proposed: String,
    pub proposed_by: String,
    pub note: String,
    pub approved_by: Vec<String>,
    /// Approvals of core nodes that it still needs.
    pub approvals_missing: usize,
    pub is_approved_here: bool,
    /// This node proposed it, and can withdraw it.
    pub is_own: bool,
    /// A unified diff against the version that it replaces.
    pub diff: String,
    /// Why the text is invalid. Such a proposal cannot be approved.
    pub fault: Option<String>,
    /// What an approver should know, one sentence each.
    #[serde(default)]
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub briefing: Vec<tessera_site::text::Message>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PolicyQuery {
    pub name: String,
    /// For `site-rules` and `site-quality-rules`. Default: the caller's site.
    pub site: Option<String>,
    /// Default: the version in force.
    pub version: Option<u32>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PolicyText {
    pub name: String,
    pub version: u32,
    pub text: String,
    /// A unified diff against the version before, if that is still kept.
    pub diff: Option<String>,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PolicyEdit {
    pub document: PolicyQuery,
    /// The ID of a superseded proposal, whose text then stands in for the document's.
    pub proposal: Option<String>,
    /// Top-level keys and their new values. The other keys stay.
    #[serde(default)]
    pub changes: BTreeMap<String, serde_json::Value>,
}

#[derive(Serialize, ToSchema)]
pub struct PolicyForm {
    /// For `consultation-settings`, they include the defaults.
    pub values: BTreeMap<String, serde_json::Value>,
    pub text: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PolicyDraft {
    pub name: String,
    /// For `site-rules` and `site-quality-rules`. Default: the caller's site.
    pub site: Option<String>,
    /// Cedar for access rules, CSV for `catalogue` and `accreditation`, and TOML for the others.
    pub text: String,
    /// Why it changes. Every member can read it.
    #[serde(default)]
    pub note: String,
    /// The version that was edited. If another is in force by now, the draft is refused.
    pub replaces: Option<u32>,
    /// Only validate the text and return its diff.
    #[serde(default)]
    pub dry_run: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PolicyOutcome {
    pub name: String,
    pub state: ProposalState,
    /// The proposal's ID.
    pub id: Option<String>,
    /// The version that it has, or would get.
    pub version: u32,
    pub approvals_missing: usize,
    /// A unified diff against the version that it replaces.
    pub diff: String,
    /// What the import of a table left out of its file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub skipped: Option<Skipped>,
}

/// The version of a document that a decision used.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct PolicyUsed {
    pub name: String,
    /// 0 is the built-in default.
    pub version: u32,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ExplanationQuery {
    /// The Study Instance UID of one of this site's studies.
    pub study: String,
    /// Default: `physician`.
    pub role: Option<String>,
    pub title: Option<String>,
    /// Default: `treatment`.
    pub purpose: Option<String>,
}

/// Who may see a study now, and why.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Explanation {
    pub study: String,
    pub classification: crate::sensitivity::Classification,
    /// Whose the study is, is under review. Neither an encounter nor break-glass opens it.
    pub has_identity_conflict: bool,
    pub policies: Vec<PolicyUsed>,
    pub sites: Vec<SiteAccess>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SiteAccess {
    pub site: String,
    pub site_name: String,
    /// For a user with neither an encounter nor an emergency.
    pub ordinary: Ruling,
    pub with_encounter: Ruling,
    /// With the purpose `emergency`.
    pub with_break_glass: Ruling,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Ruling {
    pub allowed: bool,
    pub reasons: Vec<RulingReason>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct RulingReason {
    /// If allowed, a basis such as `patient-consent` or `encounter`. If not, a refusal code such as `no-basis`.
    pub code: String,
    pub level: Option<RuleLevel>,
    /// The rule's `@id`.
    pub rule: Option<String>,
    /// The IDs of the consents that the rule rests on.
    pub consents: Vec<String>,
}
