//! Which sites have moved, retired or left.

use tessera_consensus::kernel::succession::Move;
use tessera_consensus::kernel::{self, NodeRecord, Standing, membership};
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::{LedgerIndex, NodeId, SiteId};
use tessera_federation::machine;
use tessera_federation::wire::v1::Tag;

use super::Ledger;
use crate::{InputError, Result};

/// Of a site that several nodes name, the first variant that applies.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub enum SiteStanding {
    Active,
    /// Its studies are still served.
    Retired {
        custodian: SiteId,
    },
    Suspended,
    /// Its node was removed.
    Departed {
        custodian: Option<SiteId>,
    },
    Unknown,
}

impl SiteStanding {
    /// The standing of one of a node's sites, by that node alone.
    pub fn at(node: &NodeRecord, site: &SiteId) -> Self {
        match (node.standing, node.custodian_of(site)) {
            (Standing::Removed, _) => Self::Departed { custodian: node.succession.custodian.clone() },
            (_, Some(custodian)) => Self::Retired { custodian: custodian.clone() },
            (Standing::Suspended, None) => Self::Suspended,
            (Standing::Active, None) => Self::Active,
        }
    }
}

impl Ledger {
    pub fn site_standing(&self, site: &SiteId) -> Result<SiteStanding> {
        Ok(self.members()?.standings.get(site).cloned().unwrap_or(SiteStanding::Unknown))
    }

    pub fn has_departed(&self, site: &SiteId) -> Result<bool> {
        Ok(matches!(self.site_standing(site)?, SiteStanding::Departed { .. }))
    }

    /// Work is ended only then, because a recovery can undo an uncertified removal.
    pub(crate) fn is_departure_certified(&self, site: &SiteId) -> Result<bool> {
        Ok(self.has_departed(site)? && membership::changed_at(self.state())?.is_none_or(|it| self.is_certified(it)))
    }

    pub fn is_retired(&self, site: &SiteId) -> Result<bool> {
        Ok(matches!(self.site_standing(site)?, SiteStanding::Retired { .. }))
    }

    /// Whether a site has retired or left, and so takes no new work.
    pub fn is_closed(&self, site: &SiteId) -> Result<bool> {
        Ok(matches!(self.site_standing(site)?, SiteStanding::Retired { .. } | SiteStanding::Departed { .. }))
    }

    /// Refuses new work by or for such a site.
    pub(crate) fn require_open(&self, site: &SiteId) -> Result<()> {
        self.require_not_departed(site).and_then(|()| self.require_not_retired(site))
    }

    pub fn require_not_retired(&self, site: &SiteId) -> Result<()> {
        match self.site_standing(site)? {
            SiteStanding::Retired { custodian } => {
                Err(InputError::SiteRetired { site: self.site_name(site), custodian: self.site_name(&custodian) }
                    .into())
            }
            _ => Ok(()),
        }
    }

    pub(crate) fn require_not_departed(&self, site: &SiteId) -> Result<()> {
        if self.has_departed(site)? { Err(InputError::SiteLeft(self.site_name(site)).into()) } else { Ok(()) }
    }

    /// The site whose staff act for this one: itself, or the last in its line of custodians.
    pub fn acting_site(&self, site: &SiteId) -> Result<SiteId> {
        let (members, mut acting) = (self.members()?, site.clone());
        for _ in 0..members.standings.len() {
            let Some(SiteStanding::Retired { custodian }) = members.standings.get(&acting) else { break };
            acting.clone_from(custodian);
        }
        Ok(acting)
    }

    /// The move by which this node no longer represents a site.
    pub fn moved_away(&self, site: &SiteId) -> Result<Option<Move>> {
        Ok(kernel::node(self.state(), &self.node)?.and_then(|own| own.moved(site).cloned()))
    }

    /// The node from which a site last moved, and the fence, if it moved to this node.
    pub fn moved_here(&self, site: &SiteId) -> Result<Option<(NodeId, LedgerIndex)>> {
        Ok(self.last_move(site)?.filter(|(_, it)| it.to == self.node).map(|(from, it)| (from, it.index)))
    }

    /// A site's newest move, with the node that it left.
    pub fn last_move(&self, site: &SiteId) -> Result<Option<(NodeId, Move)>> {
        let members = self.members()?;
        Ok(members.moves.iter().filter(|(_, it)| it.site == *site).max_by_key(|(_, it)| it.index).cloned())
    }

    /// Whether one node represented both sites at an entry.
    pub(crate) fn shared_node_at(&self, sites: [&SiteId; 2], index: LedgerIndex) -> Result<bool> {
        Ok(kernel::nodes(self.state())?.iter().any(|node| sites.iter().all(|site| node.represented_at(site, index))))
    }

    /// Whether a site's former node wrote a record after the fence, so that readers ignore it.
    pub fn is_late(&self, site: &SiteId, tag: &Tag) -> Result<bool> {
        let Some(record) = machine::tag(self.state(), tag)? else { return Ok(false) };
        let Some(entry) = self.replica.kept_entry(record.index)? else { return Ok(false) };
        let author = kernel::node(self.state(), &Leaf::from_bytes(&entry.leaf)?.command.body.stream.node)?;
        Ok(author.is_some_and(|it| !it.represented_at(site, record.index)))
    }
}
