//! Sites that a node takes on after it has joined, from protocol 3 on. Its ticket, and therefore its ID, stays the same.
//!
//! The node proposes the addition and the core approves it ([`super::membership`]). A site is never added while another
//! node represents it, and is never taken away.

use std::collections::BTreeSet;

use tessera_storage::engine::EngineError;

use super::{NodeRecord, Rejection, Standing, StateRead, gates, node, node_key, nodes};
use crate::ids::{NodeId, SiteId};
use crate::state::Transaction;
use crate::wire::v1::{SITES_PER_NODE_MAX, SiteDeclaration};
use crate::wire::{encode, own};

pub(super) const FIRST_PROTOCOL: u32 = 3;
/// As in a ticket.
const LEGAL_NAME_BYTES_MAX: usize = 128;

impl NodeRecord {
    /// The sites that the node represents: those of its ticket, then those added since.
    pub fn sites(&self) -> impl Iterator<Item = &SiteDeclaration> {
        self.join.join.sites.iter().chain(&self.added_sites)
    }

    pub fn into_sites(self) -> Vec<SiteDeclaration> {
        self.join.join.sites.into_iter().chain(self.added_sites).collect()
    }

    pub fn represents(&self, site: &SiteId) -> bool {
        self.sites().any(|declared| declared.id == *site)
    }

    /// Added sites follow the record only if there are any, so the state of protocols 1 and 2 keeps its digest.
    pub(super) fn store(&self, state: &mut Transaction<'_>) {
        let bytes = if self.added_sites.is_empty() { encode(self) } else { encode(&(self, &self.added_sites)) };
        state.put(node_key(&self.join.node_id()), bytes);
    }

    pub(super) fn from_stored(bytes: &[u8]) -> Self {
        let (record, rest) = postcard::take_from_bytes::<Self>(bytes).expect("the state was written by this machine");
        if rest.is_empty() { record } else { Self { added_sites: own(rest), ..record } }
    }
}

/// Operators read the name before they approve, so it must not be able to forge lines of output.
fn has_valid_name(site: &SiteDeclaration) -> bool {
    (1..=LEGAL_NAME_BYTES_MAX).contains(&site.legal_name.len()) && !site.legal_name.chars().any(char::is_control)
}

/// Why these sites cannot be added to a node now.
pub fn obstacle(
    state: &(impl StateRead + ?Sized),
    to: &NodeId,
    sites: &[SiteDeclaration],
) -> Result<Option<Rejection>, EngineError> {
    let Some(record) = node(state, to)? else { return Ok(Some(Rejection::NO_SUCH_NODE)) };
    let ids: BTreeSet<&SiteId> = sites.iter().map(|site| &site.id).collect();
    let has_one = |node: &NodeRecord| node.sites().any(|site| ids.contains(&site.id));
    let fits = record.sites().count() + sites.len() <= SITES_PER_NODE_MAX;
    Ok(if gates::protocol(state)? < FIRST_PROTOCOL {
        Some(Rejection::NOT_ACTIVE)
    } else if sites.is_empty() || record.standing == Standing::Removed || has_one(&record) {
        Some(Rejection::NO_CHANGE)
    } else if !fits || ids.len() < sites.len() || !sites.iter().all(has_valid_name) {
        Some(Rejection::INVALID_SITES)
    } else {
        let is_taken = nodes(state)?.iter().any(|other| other.standing != Standing::Removed && has_one(other));
        is_taken.then_some(Rejection::SITE_TAKEN)
    })
}

pub(super) fn add(to: &NodeId, sites: &[SiteDeclaration], state: &mut Transaction<'_>) -> Result<(), EngineError> {
    if let Some(mut record) = node(state, to)? {
        record.added_sites.extend_from_slice(sites);
        record.store(state);
    }
    Ok(())
}
