//! Standing contracts between sites.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

/// Stands among the purposes of a contract under which readers leave the images of their evidence with the requester.
pub const PINNED_EVIDENCE: &str = "pinned-evidence";

operations! {
    /// Making and ending contracts.
    pub trait ContractApi {
        /// Propose a contract to other sites.
        #[socket("/contract/propose", anonymous)]
        async fn propose_contract(call: ProposeCall) -> ContractShown;

        /// Agree to a proposed contract.
        #[socket("/contract/agree", anonymous)]
        async fn agree_to_contract(call: ContractCall) -> ContractShown;

        /// End a contract.
        #[socket("/contract/end", anonymous)]
        async fn end_contract(call: ContractCall) -> ContractShown;

        /// List this site's contracts.
        #[socket("/contract/list", anonymous)]
        blocking fn contracts() -> Vec<ContractShown>;
    }

    /// The same for the administrator of a node with one site.
    pub trait ContractAdminApi {
        /// List this site's contracts.
        #[http(Get "/contracts", Administration)]
        blocking fn list_contracts() -> Vec<ContractShown>;

        /// Propose a contract to other sites.
        #[http(Post "/contracts", Administration)]
        async fn offer_contract(body: ProposeCall) -> ContractShown;

        /// Agree to a proposed contract.
        #[http(Post "/contracts/{id}/agreement", Administration)]
        async fn accept_contract(id: String) -> ContractShown;

        /// End or decline a contract.
        #[http(Delete "/contracts/{id}", Administration)]
        async fn terminate_contract(id: String) -> ContractShown;
    }
}

states! {
    #[derive(Default)]
    ContractStage { AwaitsUs, #[default] AwaitsOthers, InForce, Ended }
}

/// A standing contract with other sites.
#[derive(Debug, Serialize, Deserialize, ToSchema)]
#[schema(as = NewContract)]
pub struct ProposeCall {
    /// Site IDs, or one group of the directory, such as `alliance:NAME`.
    pub with: Vec<String>,
    /// With `consultation`, `pinned-evidence` lets readers leave the images of their evidence with the requester.
    pub purposes: Vec<String>,
    /// How old the parties' knowledge may be.
    pub hours: u32,
    /// How long the contract lasts.
    pub days: u32,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ContractCall {
    pub contract: String,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Contract)]
pub struct ContractShown {
    pub contract: String,
    pub between: Vec<String>,
    pub purposes: Vec<String>,
    pub hours: u64,
    pub until: String,
    pub state: String,
    #[serde(default)]
    pub stage: ContractStage,
    /// What an approver should know, one sentence each.
    #[serde(default)]
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub briefing: Vec<tessera_site::text::Message>,
}
