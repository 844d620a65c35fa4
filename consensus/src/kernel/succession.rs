//! Sites that move to another node or retire, and the custodians of removed nodes, from protocol 4 on.
//!
//! The entry with which a move takes effect is its fence: before it the old node represents the site, and after it only
//! the new one. A node's record keeps its fences, so a reader can judge an entry by who represented the site then.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::EngineError;

use super::{NodeRecord, Rejection, Standing, StateRead, gates, node, nodes};
use crate::ids::{LedgerIndex, NodeId, SiteId};
use crate::state::Transaction;
use crate::wire::v1::{Role, SITES_PER_NODE_MAX, SiteDeclaration};

pub(super) const FIRST_PROTOCOL: u32 = 4;
/// Moves away from one node. Its record is read with each of its commands.
const MOVES_MAX: usize = 1024;

/// What became of a node's sites.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Succession {
    /// Oldest first.
    pub moves: Vec<Move>,
    /// Its retired sites, each with its custodian.
    pub retired: Vec<(SiteId, SiteId)>,
    /// Of a removed node: the site that may revoke the consents which it recorded.
    pub custodian: Option<SiteId>,
}

impl Succession {
    pub(super) const NONE: Self = Self { moves: Vec::new(), retired: Vec::new(), custodian: None };
}

/// A site's move away from a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Move {
    pub site: SiteId,
    pub to: NodeId,
    /// The fence.
    pub index: LedgerIndex,
    /// The entry with which the site came back.
    pub returned: Option<LedgerIndex>,
}

impl NodeRecord {
    /// The move by which the node no longer represents a site.
    pub fn moved(&self, site: &SiteId) -> Option<&Move> {
        self.succession.moves.iter().find(|it| it.site == *site && it.returned.is_none())
    }

    /// Whether the node represents a site, or once did.
    pub fn has_represented(&self, site: &SiteId) -> bool {
        self.all_sites().any(|declared| declared.id == *site)
    }

    /// Whether the node's entry at `index` counts for a site.
    pub fn represented_at(&self, site: &SiteId, index: LedgerIndex) -> bool {
        let was_away = |it: &Move| it.site == *site && it.index < index && it.returned.is_none_or(|back| index < back);
        self.has_represented(site) && !self.succession.moves.iter().any(was_away)
    }

    /// The custodian of one of the node's sites, if that site is retired.
    pub fn custodian_of(&self, site: &SiteId) -> Option<&SiteId> {
        self.succession.retired.iter().find(|(retired, _)| retired == site).map(|(_, custodian)| custodian)
    }

    pub(super) fn take_on(&mut self, site: &SiteDeclaration, index: LedgerIndex) {
        if !self.has_represented(&site.id) {
            self.added_sites.push(site.clone());
        }
        for away in self.succession.moves.iter_mut().filter(|it| it.site == site.id) {
            away.returned.get_or_insert(index);
        }
    }

    fn writes(&self) -> bool {
        self.is_active() && self.role != Role::Observer
    }

    /// Whether a site works on this node, and so can be a custodian.
    pub(super) fn operates(&self, site: &SiteId) -> bool {
        self.writes() && self.represents(site) && self.custodian_of(site).is_none()
    }
}

/// Why a site cannot move or retire now.
pub(super) fn move_obstacle(
    state: &(impl StateRead + ?Sized),
    site: &SiteId,
    (from, to): (&NodeId, &NodeId),
    custodian: Option<&SiteId>,
) -> Result<Option<Rejection>, EngineError> {
    let (Some(old), Some(new)) = (node(state, from)?, node(state, to)?) else {
        return Ok(Some(Rejection::NO_SUCH_NODE));
    };
    let is_full = !new.represents(site) && new.sites().count() >= SITES_PER_NODE_MAX;
    let is_third = |it: &NodeRecord| {
        it.standing != Standing::Removed && it.represents(site) && ![*from, *to].contains(&it.join.node_id())
    };
    Ok(if gates::protocol(state)? < FIRST_PROTOCOL {
        Some(Rejection::NOT_ACTIVE)
    } else if !old.represents(site) || (from == to && old.custodian_of(site) == custodian) {
        Some(Rejection::NO_CHANGE)
    } else if !old.writes() || !new.writes() || custodian.is_some_and(|it| it == site || !new.operates(it)) {
        Some(Rejection::NO_SUCCESSOR)
    } else if is_full || old.succession.moves.len() >= MOVES_MAX {
        Some(Rejection::INVALID_SITES)
    } else {
        nodes(state)?.iter().any(is_third).then_some(Rejection::SITE_TAKEN)
    })
}

pub(super) fn move_site(
    site: &SiteId,
    (from, to): (&NodeId, &NodeId),
    custodian: Option<&SiteId>,
    index: LedgerIndex,
    state: &mut Transaction<'_>,
) -> Result<(), EngineError> {
    let (Some(mut old), Some(mut new)) = (node(state, from)?, node(state, to)?) else { return Ok(()) };
    if from != to {
        old.sites().filter(|it| it.id == *site).for_each(|it| new.take_on(it, index));
        old.succession.retired.retain(|(retired, _)| retired != site);
        old.succession.moves.push(Move { site: site.clone(), to: *to, index, returned: None });
        old.store(state);
    }
    new.succession.retired.retain(|(retired, _)| retired != site);
    new.succession.retired.extend(custodian.map(|it| (site.clone(), it.clone())));
    new.store(state);
    Ok(())
}

/// Why a site cannot become a node's custodian now.
pub(super) fn custodian_obstacle(
    state: &(impl StateRead + ?Sized),
    of: &NodeId,
    custodian: &SiteId,
) -> Result<Option<Rejection>, EngineError> {
    let Some(record) = node(state, of)? else { return Ok(Some(Rejection::NO_SUCH_NODE)) };
    Ok(if gates::protocol(state)? < FIRST_PROTOCOL {
        Some(Rejection::NOT_ACTIVE)
    } else if record.standing != Standing::Removed {
        Some(Rejection::NOT_REMOVED)
    } else if record.succession.custodian.as_ref() == Some(custodian) {
        Some(Rejection::NO_CHANGE)
    } else {
        (!nodes(state)?.iter().any(|it| it.operates(custodian))).then_some(Rejection::NO_SUCCESSOR)
    })
}

pub(super) fn name_custodian(of: &NodeId, custodian: &SiteId, state: &mut Transaction<'_>) -> Result<(), EngineError> {
    if let Some(mut record) = node(state, of)? {
        record.succession.custodian = Some(custodian.clone());
        record.store(state);
    }
    Ok(())
}
