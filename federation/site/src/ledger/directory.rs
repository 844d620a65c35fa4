//! Who is in the federation, and whose records this node may change.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use tessera_consensus::kernel::succession::Move;
use tessera_consensus::kernel::{self, NodeRecord, membership};
use tessera_consensus::wire::v1::{Role, SiteDeclaration};
use tessera_consensus::{LedgerIndex, NodeId, SiteId};
use tessera_federation::machine;
use tessera_federation::wire::v1::Tag;

use super::{Ledger, SiteStanding};
use crate::{InputError, Result, SiteError, lock, message};

/// A record in this site's name that the ledger would not let this node change. A hospital meets these after it has
/// moved from a shared node to its own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
#[error("{}", message!(
    "the record was written by node {author}, which also represents other hospitals: only a node that represents all \
     of them can change it"
))]
pub struct ForeignRecord {
    pub author: String,
}

/// The active nodes, as their tickets declare them.
#[derive(Default)]
pub(crate) struct Members {
    changed_at: Option<LedgerIndex>,
    pub names: BTreeMap<SiteId, String>,
    /// By ID.
    pub hospitals: Vec<SiteDeclaration>,
    pub regulators: Vec<(NodeId, NodeRecord)>,
    /// Also of the sites of other nodes than the active ones.
    pub standings: BTreeMap<SiteId, SiteStanding>,
    pub former_names: BTreeMap<SiteId, String>,
    /// With the node that the site left.
    pub moves: Vec<(NodeId, Move)>,
    /// The sites of the other nodes, also of suspended ones.
    elsewhere: BTreeSet<SiteId>,
}

impl Members {
    fn note_standings(&mut self, node: &NodeRecord) {
        self.moves.extend(node.succession.moves.iter().map(|it| (node.join.node_id(), it.clone())));
        for site in node.sites() {
            let known = self.standings.entry(site.id.clone()).or_insert(SiteStanding::Unknown);
            *known = SiteStanding::at(node, &site.id).min(known.clone());
            self.former_names.extend((!node.is_active()).then(|| (site.id.clone(), site.legal_name.clone())));
        }
    }
}

impl Ledger {
    /// Cached until the membership or a node's keys change.
    pub(crate) fn members(&self) -> Result<Arc<Members>> {
        let changed_at = membership::changed_at(self.state())?;
        if let Some(known) = lock(&self.members).as_ref().filter(|it| it.changed_at == changed_at) {
            return Ok(known.clone());
        }
        let mut members = Members { changed_at, ..Members::default() };
        let nodes = kernel::nodes(self.state())?;
        nodes.iter().for_each(|node| members.note_standings(node));
        for node in nodes
            .iter()
            .filter(|it| !matches!(it.standing, kernel::Standing::Removed) && it.join.node_id() != self.node)
        {
            members.elsewhere.extend(node.sites().map(|it| it.id.clone()));
        }
        for node in nodes.into_iter().filter(NodeRecord::is_active) {
            for site in node.sites() {
                members.names.entry(site.id.clone()).or_insert_with(|| site.legal_name.clone());
            }
            match node.role {
                Role::Observer => members.regulators.push((node.join.node_id(), node)),
                Role::Core | Role::Member => members.hospitals.extend(node.into_sites()),
            }
        }
        members.hospitals.sort_by(|one, other| one.id.cmp(&other.id));
        members.hospitals.dedup_by(|one, other| one.id == other.id);
        Ok(lock(&self.members).insert(Arc::new(members)).clone())
    }

    /// The core nodes other than this one.
    pub fn core_nodes(&self) -> Result<Vec<NodeId>> {
        let seats = kernel::core(self.state())?.seats;
        Ok(seats.into_iter().map(|seat| seat.node).filter(|node| *node != self.node).collect())
    }

    pub fn is_core(&self) -> Result<bool> {
        Ok(kernel::core(self.state())?.seats.iter().any(|seat| seat.node == self.node))
    }

    /// The active node that represents a site; of several, the first of [`Self::nodes_of`].
    pub fn node_of(&self, site: &SiteId) -> Result<Option<NodeRecord>> {
        Ok(self.nodes_of(site)?.into_iter().next())
    }

    /// The active nodes that represent a site. Its host comes before its own new node, and a founder before a later
    /// node, because they have its cases and accounts until it moves.
    pub fn nodes_of(&self, site: &SiteId) -> Result<Vec<NodeRecord>> {
        let mut nodes = kernel::nodes(self.state())?;
        nodes.retain(|node| node.is_active() && node.represents(site));
        self.sort_by_precedence(&mut nodes);
        Ok(nodes)
    }

    /// [`Self::node_of`] for every site, from one read of the nodes.
    pub(crate) fn first_nodes(&self) -> Result<BTreeMap<SiteId, NodeId>> {
        let mut nodes = kernel::nodes(self.state())?;
        nodes.retain(|node| node.is_active());
        self.sort_by_precedence(&mut nodes);
        let mut first = BTreeMap::new();
        for node in &nodes {
            for site in node.sites() {
                first.entry(site.id.clone()).or_insert_with(|| node.join.node_id());
            }
        }
        Ok(first)
    }

    fn sort_by_precedence(&self, nodes: &mut [NodeRecord]) {
        let founders = &self.replica.genesis().joins;
        nodes.sort_by_key(|node| Reverse((node.all_sites().count(), founders.contains(&node.join))));
    }

    /// The sites of all active nodes but observers, by ID, with the directory's names.
    pub fn hospitals(&self) -> Result<Vec<SiteDeclaration>> {
        self.renamed(self.members()?.hospitals.clone())
    }

    fn renamed(&self, mut sites: Vec<SiteDeclaration>) -> Result<Vec<SiteDeclaration>> {
        let directory = self.directory()?;
        for site in &mut sites {
            if let Some(entry) = directory.get(&site.id) {
                site.legal_name.clone_from(&entry.name);
            }
        }
        Ok(sites)
    }

    pub(crate) fn has_other_node(&self, site: &SiteId) -> Result<bool> {
        Ok(self.members()?.elsewhere.contains(site))
    }

    pub fn knows_site(&self, site: &SiteId) -> Result<bool> {
        Ok(self.node_of(site)?.is_some())
    }

    pub(crate) fn require_site(&self, site: &SiteId) -> Result<()> {
        if self.knows_site(site)? { Ok(()) } else { Err(InputError::UnknownSite(site.clone()).into()) }
    }

    /// Whether this node is a member, but the site is not one of its sites in the ledger.
    pub(crate) fn omits_own_site(&self, site: &SiteId) -> Result<bool> {
        let own = kernel::node(self.state(), &self.node)?;
        Ok(own.is_some_and(|record| !record.represents(site)))
    }

    pub(crate) fn require_own_site(&self, site: &SiteId) -> Result<()> {
        if let Some(moved) = self.moved_away(site)? {
            return Err(InputError::SiteMoved { site: self.site_name(site), node: self.node_name(&moved.to) }.into());
        }
        if self.omits_own_site(site)? { Err(InputError::SiteNotMember(site.clone()).into()) } else { Ok(()) }
    }

    /// The sites that a node represents, or represented, with the directory's names.
    pub fn sites_of(&self, node: &NodeId) -> Result<Vec<SiteDeclaration>> {
        self.renamed(kernel::node(self.state(), node)?.iter().flat_map(NodeRecord::all_sites).cloned().collect())
    }

    /// The same without those that have moved away.
    pub fn present_sites_of(&self, node: &NodeId) -> Result<Vec<SiteDeclaration>> {
        self.renamed(kernel::node(self.state(), node)?.map(NodeRecord::into_sites).unwrap_or_default())
    }

    /// A node's name, or its short ID if that is unknown.
    pub fn node_name(&self, node: &NodeId) -> String {
        kernel::node(self.state(), node).ok().flatten().map_or_else(|| node.short(), |record| record.join.join.name)
    }

    /// Whether this node may supersede, revoke or erase what `author` wrote.
    pub(crate) fn may_change(&self, author: &NodeId) -> Result<bool> {
        let Some(own) = kernel::node(self.state(), &self.node)? else { return Ok(false) };
        Ok(machine::may_change(self.state(), &own, author)?)
    }

    /// Why this node may not change a record; `None` if it may.
    pub(crate) fn foreign(&self, record: &Tag) -> Result<Option<ForeignRecord>> {
        let missing = || SiteError::inconsistent("the ledger has no such record");
        let author = machine::tag(self.state(), record)?.ok_or_else(missing)?.node;
        Ok((!self.may_change(&author)?).then(|| ForeignRecord { author: self.node_name(&author) }))
    }
}
