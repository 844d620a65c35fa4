//! SM3 digests of audit records (protocol 3). Like anchors, a node writes one for each period, for a site of its own.

use tessera_consensus::kernel::{Rejection, StateRead};
use tessera_consensus::wire::own;
use tessera_consensus::{LedgerIndex, NodeId};
use tessera_storage::engine::EngineError;

use super::{Done, Step, id_key, node_key};
use crate::wire::v3::{self, AuditDigestPublic};

pub(super) fn id(node: &NodeId, public: &AuditDigestPublic) -> Vec<u8> {
    [node_key(node).as_slice(), &public.from.0.to_be_bytes()].concat()
}

/// The entries of a node's digests, in the order of their periods, at most `limit`.
pub fn of(state: &(impl StateRead + ?Sized), node: &NodeId, limit: usize) -> Result<Vec<LedgerIndex>, EngineError> {
    let pairs = state.read_prefix(&id_key(v3::AUDIT_DIGEST, &node_key(node)), limit)?;
    Ok(pairs.iter().map(|(_, index)| own(index)).collect())
}

impl Step<'_, '_, '_> {
    pub(super) fn audit_digest(&mut self) -> Done {
        if self.entry.protocol < v3::PROTOCOL {
            return Ok(Err(Rejection::UNKNOWN_KIND));
        }
        if self.entry.body.sealed.is_some() {
            return Ok(Err(Rejection::MALFORMED));
        }
        let done = self.parsed(|step, public: AuditDigestPublic| {
            let name = id(&step.entry.node, &public);
            step.own_act(&public.site, &name)
        })?;
        if done.is_ok() {
            self.count()?;
        }
        Ok(done)
    }
}
