//! Names the nodes of a proposal by their hospitals.

use tessera_consensus::{NodeId, kernel};

use super::Ledger;
use crate::text::Message;
use crate::{Result, message};

impl Ledger {
    /// A node's first hospital, followed by the node's name.
    pub fn node_label(&self, node: &NodeId) -> Result<String> {
        let name = self.node_name(node);
        Ok(match self.sites_of(node)?.first() {
            Some(site) => format!("{} ({name})", self.name_or(&site.id, &site.legal_name)),
            None => name,
        })
    }

    /// Who has proposed, and which core nodes can give the `missing` approvals.
    pub fn approval_lines(&self, proposer: &NodeId, approvals: &[NodeId], missing: usize) -> Result<Vec<Message>> {
        let mut lines = vec![message!("the proposer is {}", self.node_label(proposer)?)];
        if missing > 0 {
            let seats = kernel::core(self.state())?.seats;
            let silent = seats.into_iter().map(|it| it.node).filter(|it| !approvals.contains(it));
            let names = silent.map(|it| self.node_label(&it)).collect::<Result<Vec<_>>>()?;
            lines.push(message!("{missing} of these have yet to approve: {}", names.join(", ")));
        }
        Ok(lines)
    }
}
