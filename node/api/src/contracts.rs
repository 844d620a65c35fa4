//! Standing contracts between sites.

use serde::{Deserialize, Serialize};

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
