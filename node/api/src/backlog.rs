//! Registering a hospital's earlier studies.

use serde::{Deserialize, Serialize};
use tessera_site::features::completeness;
use tessera_site::text::Message;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::policy::PolicyOutcome;

operations! {
    /// Admitting a hospital that has an archive.
    pub trait BacklogApi {
        /// Propose the lookup allowance for a node's earlier studies, or approve another node's proposal of the same.
        #[socket("/backlog/allow")]
        #[http(Post "/backlog-allowances", Security)]
        async fn allow_backlog(body: BacklogAllowance) -> PolicyOutcome;
    }
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct BacklogAllowance {
    /// The name in its ticket. It need not be admitted yet.
    pub node: String,
    pub studies: u32,
}

impl BacklogAllowance {
    pub fn new(node: String, studies: u32) -> Self {
        Self { node, studies }
    }
}

/// A site whose studies are not all registered.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct IncompleteSite {
    pub site: String,
    pub site_name: String,
    /// YYYY-MM-DD. `null` if only studies without a date are missing, and in the future if new ones are.
    pub complete_from: Option<String>,
}

impl From<completeness::IncompleteSite> for IncompleteSite {
    fn from(it: completeness::IncompleteSite) -> Self {
        Self { site: it.site.to_string(), site_name: it.name, complete_from: it.complete_from.map(|it| it.to_string()) }
    }
}

/// How far this node is with its earlier studies.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct BacklogProgress {
    pub waiting: u64,
    pub registered: u64,
    /// A harvest has yet to list further studies, which the other fields omit.
    pub listing: bool,
    /// YYYY-MM-DD. `null` if only studies without a date are missing.
    pub complete_from: Option<String>,
    /// YYYY-MM-DD, with the present budgets.
    pub expected_end: String,
    /// The same in sentences.
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub lines: Vec<Message>,
}
