//! Who may change a site's records after it has moved or left (protocol 4).
//!
//! The ledger does not know a record's site. So the old node names the records, and the new node gains exactly those.
//! An assignment needs no ID: sent again, it changes nothing.
//!
//! A node that was cut off may have disclosed images before it heard of the move. That must not go unrecorded, so its
//! disclosures, break-glass notices and audit anchors are still accepted. State key: `L` the author of such a disclosure.

use tessera_consensus::kernel::{self, NodeRecord, Rejection, StateRead};
use tessera_consensus::wire::encode;
use tessera_consensus::{LedgerIndex, NodeId, SiteId};
use tessera_storage::engine::EngineError;

use super::{ConsentRecord, Done, Step, TagRecord, consent, key, may_change, rejections, tag, tag_key};
use crate::ids::DisclosureId;
use crate::wire::v4::{self, AssignmentPublic};

/// Whether `node` may revoke a consent of `owner`: as any record, or as the custodian of a removed node.
pub fn may_revoke(state: &(impl StateRead + ?Sized), node: &NodeRecord, owner: &NodeId) -> Result<bool, EngineError> {
    let custodian = kernel::node(state, owner)?.and_then(|it| it.succession.custodian);
    Ok(custodian.is_some_and(|site| node.represents(&site)) || may_change(state, node, owner)?)
}

pub(super) fn late_key(disclosure: &DisclosureId) -> Vec<u8> {
    key(b'L', disclosure.as_bytes())
}

impl Step<'_, '_, '_> {
    /// Before the activation the kind is unknown, exactly as to earlier releases.
    pub(super) fn assignment(&mut self) -> Done {
        if self.entry.protocol < v4::PROTOCOL {
            return Ok(Err(Rejection::UNKNOWN_KIND));
        }
        if self.entry.body.sealed.is_some() {
            return Ok(Err(Rejection::MALFORMED));
        }
        self.parsed(Self::assign)
    }

    /// Names that are not the author's to change are skipped.
    fn assign(&mut self, AssignmentPublic { site, to, tags, consents, .. }: AssignmentPublic) -> Done {
        let origin = self.entry.origin;
        let is_successor = kernel::node(self.state, &to)?.is_some_and(|it| it.is_active() && it.represents(&site));
        if origin.moved(&site).is_none() || !is_successor {
            return Ok(Err(rejections::NOT_YOURS));
        }
        for name in &tags {
            if let Some(record) = tag(self.state, name)?
                && may_assign(self.state, origin, &record.node)?
            {
                self.state.put(tag_key(b't', name), encode(&TagRecord { node: to, ..record }));
            }
        }
        for id in &consents {
            if let Some(record) = consent(self.state, id)?
                && may_assign(self.state, origin, &record.node)?
            {
                self.state.put(key(b'c', id.as_bytes()), encode(&ConsentRecord { node: to, ..record }));
            }
        }
        self.count().map(Ok)
    }

    /// Whether the author may add to the disclosure at `index` in the name of one of its parties.
    pub(super) fn is_party(&self, site: &SiteId, id: &DisclosureId, index: LedgerIndex) -> Result<bool, EngineError> {
        let origin = self.entry.origin;
        Ok(origin.represents(site)
            || origin.represented_at(site, index)
            || (origin.has_represented(site) && self.state.value(&late_key(id))? == Some(self.entry.node)))
    }
}

/// Whether `node` may assign a record of `owner`: its own, or that of a removed node which it replaced.
pub fn may_assign(state: &(impl StateRead + ?Sized), node: &NodeRecord, owner: &NodeId) -> Result<bool, EngineError> {
    let Some(owner) = state.origin(owner)? else { return Ok(false) };
    let is_replaced = || {
        let has_all = owner.all_sites().all(|site| node.has_represented(&site.id));
        // A node that took a site over from this one is its successor, and not its predecessor.
        let is_successor = node.succession.moves.iter().any(|it| it.to == owner.join.node_id());
        owner.standing == kernel::Standing::Removed && has_all && !is_successor
    };
    Ok(owner.join == node.join || is_replaced())
}
