//! Notes that a restored node is the only core node, and has yet to begin the next epoch by itself.

use serde::{Deserialize, Serialize};
use tessera_base::home::{Home, remove_if_there, replace};

pub(crate) const FILE: &str = "recovering.json";

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct PendingRecovery {
    /// The nodes whose newer entries the operator has given up.
    pub ignored: Vec<String>,
}

impl PendingRecovery {
    pub fn read(home: &Home) -> Option<Self> {
        let json = std::fs::read(home.root().join(FILE)).ok()?;
        Some(serde_json::from_slice(&json).unwrap_or_default())
    }

    pub fn write(&self, home: &Home) -> anyhow::Result<()> {
        Ok(replace(&home.root().join(FILE), &serde_json::to_vec(self)?, 0o600)?)
    }

    pub fn end(home: &Home) -> anyhow::Result<()> {
        Ok(remove_if_there(&home.root().join(FILE))?)
    }
}
