//! Switches stricter privacy on in a federation that is founded in the browser.
//!
//! The ledger takes documents only after the restart, so the set-up leaves a marker with the federation's ID.

use std::path::PathBuf;
use std::sync::Arc;

use tessera_base::home::{Home, remove_if_there, replace};
use tessera_consensus::wire::v1::Genesis;
use tessera_site::internal::{Founder, strict_privacy};

use crate::node::Node;

/// The user whom the audit trail names.
const USER: &str = "set-up";

fn marker(home: &Home, founder: Founder) -> PathBuf {
    home.genesis().with_file_name(match founder {
        Founder::Proposes => "propose-strict-privacy",
        Founder::Approves => "approve-strict-privacy",
    })
}

pub(super) fn mark(home: &Home, genesis: &Genesis, founder: Founder) -> anyhow::Result<()> {
    Ok(replace(&marker(home, founder), genesis.federation_id().to_string().as_bytes(), 0o600)?)
}

/// Does what a marker of the present federation asks for, and removes it.
pub async fn switch_on_strict_privacy(node: Arc<Node>) -> anyhow::Result<()> {
    let federation = node.member.replica.federation().to_string();
    for founder in [Founder::Proposes, Founder::Approves] {
        let marker = marker(&node.home, founder);
        let is_ours = || std::fs::read_to_string(&marker).is_ok_and(|id| id == federation);
        if !is_ours() {
            continue;
        }
        strict_privacy(&node.site).switch_on(&node.operations.caller_named(USER), founder).await?;
        // By now it may be another federation's.
        if is_ours()
            && let Err(error) = remove_if_there(&marker)
        {
            tracing::warn!(%error, "failed to remove the marker of stricter privacy");
        }
    }
    Ok(())
}
