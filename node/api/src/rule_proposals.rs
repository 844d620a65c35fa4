//! The sensitivity rules that a site can start with.

use serde::Serialize;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::sensitivity::SensitivityRule;

operations! {
    /// Proposed sensitivity rules. To accept one, add it as a rule.
    pub trait RuleProposalApi {
        /// List the proposed rules that the site does not have, and count the studies that each would match.
        #[http(Get "/sensitivity-proposals", Audit)]
        blocking fn propose_rules(site: Option<String>) -> ProposedRules;
    }
}

#[derive(Serialize, ToSchema)]
pub struct ProposedRules {
    pub proposals: Vec<ProposedRule>,
    /// The number of the site's own studies that were examined.
    pub examined: usize,
    /// The archive has more than 50,000 studies, and the others were not examined.
    pub is_partial: bool,
}

#[derive(Serialize, ToSchema)]
pub struct ProposedRule {
    pub rule: SensitivityRule,
    /// Among the studies that were examined.
    pub matches: usize,
}
