//! Sites that a node takes on after it has joined, from protocol 3 on. Its ticket, and therefore its ID, stays the same.
//!
//! The node proposes the addition and the core approves it ([`super::membership`]). A site is never added while another
//! node represents it, and is taken away only by a move ([`super::succession`]).

use std::collections::BTreeSet;

use tessera_storage::engine::EngineError;

use super::succession::Succession;
use super::{NodeRecord, Rejection, Standing, StateRead, gates, node, node_key, nodes};
use crate::ids::{LedgerIndex, NodeId, SiteId};
use crate::state::Transaction;
use crate::wire::v1::{SITES_PER_NODE_MAX, SiteDeclaration};
use crate::wire::{encode, own};

pub(super) const FIRST_PROTOCOL: u32 = 3;
/// As in a ticket.
const LEGAL_NAME_BYTES_MAX: usize = 128;

impl NodeRecord {
    /// The sites that the node represents now: those of its ticket, then those added since.
    pub fn sites(&self) -> impl Iterator<Item = &SiteDeclaration> {
        self.all_sites().filter(|site| self.moved(&site.id).is_none())
    }

    /// The same, with those that have moved to another node.
    pub fn all_sites(&self) -> impl Iterator<Item = &SiteDeclaration> {
        self.join.join.sites.iter().chain(&self.added_sites)
    }

    pub fn into_sites(self) -> Vec<SiteDeclaration> {
        self.sites().cloned().collect()
    }

    pub fn represents(&self, site: &SiteId) -> bool {
        self.sites().any(|declared| declared.id == *site)
    }

    /// Later parts follow the record only if they are needed, so the state of earlier protocols keeps its digest.
    pub(super) fn store(&self, state: &mut Transaction<'_>) {
        let bytes = match (self.added_sites.is_empty(), self.succession == Succession::NONE) {
            (true, true) => encode(self),
            (false, true) => encode(&(self, &self.added_sites)),
            (_, false) => encode(&(self, &self.added_sites, &self.succession)),
        };
        state.put(node_key(&self.join.node_id()), bytes);
    }

    pub(super) fn from_stored(bytes: &[u8]) -> Self {
        let (record, rest) = postcard::take_from_bytes::<Self>(bytes).expect("the state was written by this machine");
        if rest.is_empty() {
            return record;
        }
        let (added_sites, rest) = postcard::take_from_bytes(rest).expect("the state was written by this machine");
        Self { added_sites, succession: if rest.is_empty() { Succession::NONE } else { own(rest) }, ..record }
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

pub(super) fn add(
    to: &NodeId,
    sites: &[SiteDeclaration],
    index: LedgerIndex,
    state: &mut Transaction<'_>,
) -> Result<(), EngineError> {
    if let Some(mut record) = node(state, to)? {
        sites.iter().for_each(|site| record.take_on(site, index));
        record.store(state);
    }
    Ok(())
}
