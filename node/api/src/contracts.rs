//! Standing contracts between sites.

use serde::{Deserialize, Serialize};

use crate::operation::operations;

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
}

/// A standing contract with other sites.
#[derive(Debug, Serialize, Deserialize)]
pub struct ProposeCall {
    pub with: Vec<String>,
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

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct ContractShown {
    pub contract: String,
    pub between: Vec<String>,
    pub purposes: Vec<String>,
    pub hours: u64,
    pub until: String,
    pub state: String,
}
