//! Governed documents, as the control socket, `--json` and the API show them. Fields are added, never renamed.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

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
    /// `valid` after a dry run, or else `proposed`, `in-force` or `withdrawn`.
    pub state: String,
    /// The proposal's ID.
    pub id: Option<String>,
    /// The version that it has, or would get.
    pub version: u32,
    pub approvals_missing: usize,
    /// A unified diff against the version that it replaces.
    pub diff: String,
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
    /// `national`, `provincial`, `federation` or `site`.
    pub level: Option<String>,
    /// The rule's `@id`.
    pub rule: Option<String>,
    /// The IDs of the consents that the rule rests on.
    pub consents: Vec<String>,
}
