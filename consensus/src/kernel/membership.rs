//! Who belongs to the federation, and what else its members agree on. Nobody changes that alone: a node proposes a change
//! with an entry, others write the same, and it takes effect with the entry by which as many core nodes have approved it as
//! certify (DESIGN section 5).
//!
//! Invariants:
//! 1. A change takes effect once, with the last approval that it needs. Who has left the core since does not count.
//! 2. No two nodes that belong to the federation share a name or a key, and for the site of one no other node comes to
//!    speak unless it approves.
//! 3. Who was removed never comes back. Its hospital joins again as another node.
//! 4. A core node is not suspended or removed: its signature counts, so the core must change first.
//! 5. The core changes as a whole, from one epoch to the next ([`super::epochs`]), and nobody comes into it without a word of
//!    its own.
//!
//! Not here: what the network makes of it, which admits exactly the active nodes.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{EngineError, KeyBytes};

use super::{
    Entry, NodeRecord, Rejection, Standing, StateRead, Verdict, core, epochs, gates, key, node, nodes, own, rotation,
    sites, succession,
};
use crate::checkpoint::{CORE_MEMBERS_MAX, threshold};
use crate::ids::{Epoch, LedgerIndex, NodeId, SiteId};
use crate::kernel::custody;
use crate::state::Transaction;
use crate::wire::bounded::at_most;
use crate::wire::v1::{ADDRESS_BYTES_MAX, PUBLIC_BYTES_MAX, Role, SITES_PER_NODE_MAX, SignedJoin, SiteDeclaration};
use crate::wire::{DecodeError, decode, encode};

/// The version that stands first in a change.
const VERSION: u8 = 1;
/// Open proposals that began with one node; one more takes the place of the oldest.
const PROPOSALS_EACH_MAX: usize = 8;
/// The same of a core node, whose operators take many in at a time.
const PROPOSALS_OF_CORE_EACH_MAX: usize = 32;
/// Open proposals of all. Those that are not in the core share [`PROPOSALS_OF_MEMBERS_MAX`].
const PROPOSALS_MAX: usize = 512;
const PROPOSALS_OF_MEMBERS_MAX: usize = 256;

/// What is to change.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Change {
    /// Takes a node in as what its join command asks for: a member or an observer.
    Admit(Box<SignedJoin>),
    /// Nobody takes its commands, requests and connections until it is resumed.
    Suspend(NodeId),
    Resume(NodeId),
    /// For good.
    Remove(NodeId),
    /// A node may write so many times as much in a day as is usual ([`super::quotas`]).
    Quota {
        node: NodeId,
        times: u16,
    },
    /// Entries are applied by this version from the next one on ([`gates`]).
    Protocol(u32),
    /// Others vote and sign from the next entry on. A node that lost its seat gets a new one in the same way.
    Core(NextCore),
    /// A node also represents these sites ([`sites`]). Only that node can propose it.
    AddSites {
        node: NodeId,
        #[serde(deserialize_with = "at_most::<_, _, SITES_PER_NODE_MAX>")]
        sites: Vec<SiteDeclaration>,
    },
    /// The core holds the domain's future keys in shares ([`custody`]). It cannot be undone.
    ShareKeys,
    /// Only `to` represents the site from the next entry on ([`succession`]). Both nodes must approve.
    MoveSite {
        site: SiteId,
        from: NodeId,
        to: NodeId,
        /// The site retires into the care of this site of `to`. Only then, or to reopen it, may the nodes be the same.
        custodian: Option<SiteId>,
    },
    /// A site may revoke the consents that a removed node recorded. That site's node must approve.
    Custodian {
        node: NodeId,
        custodian: SiteId,
    },
}

/// The core that takes over.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextCore {
    /// What was meant for one core must not change a later one.
    pub ends: Epoch,
    /// In the order of their turns.
    #[serde(deserialize_with = "at_most::<_, _, CORE_MEMBERS_MAX>")]
    pub members: Vec<NextSeat>,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextSeat {
    pub node: NodeId,
    /// Where the others of the core reach it: host and port.
    pub address: String,
}

impl NextCore {
    pub const fn epoch(&self) -> Epoch {
        Epoch(self.ends.0.saturating_add(1))
    }

    pub fn has(&self, node: &NodeId) -> bool {
        self.members.iter().any(|member| member.node == *node)
    }

    fn obstacle(&self, state: &(impl StateRead + ?Sized)) -> Result<Option<Rejection>, EngineError> {
        if self.ends != core(state)?.epoch || self.ends == self.epoch() {
            return Ok(Some(Rejection::NO_CHANGE));
        }
        if !self.members.iter().all(|member| is_address(&member.address)) {
            return Ok(Some(Rejection::MALFORMED));
        }
        for member in &self.members {
            match node(state, &member.node)? {
                None => return Ok(Some(Rejection::NO_SUCH_NODE)),
                Some(record) if !record.is_active() || record.role == Role::Observer => {
                    return Ok(Some(Rejection::NO_CORE_NODE));
                }
                Some(_) if gates::known_by(state, &member.node)? < gates::protocol(state)? => {
                    return Ok(Some(Rejection::NOT_KNOWN));
                }
                Some(_) => {}
            }
        }
        let signs = epochs::signing(state, self.epoch(), self.members.iter().map(|member| member.node))?;
        Ok(signs.is_none().then_some(Rejection::NO_CORE_NODE))
    }
}

/// The public part of an entry that proposes a change or approves one: all who want it write the same.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposed {
    version: u8,
    /// Random, so that an approval which is sent again long after is not taken for a new one.
    pub id: [u8; 16],
    pub change: Change,
}

impl Proposed {
    pub const fn new(id: [u8; 16], change: Change) -> Self {
        Self { version: VERSION, id, change }
    }

    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let what = "membership change";
        let proposed: Self = decode(what, bytes, PUBLIC_BYTES_MAX)?;
        match proposed.version {
            VERSION => Ok(proposed),
            got => Err(DecodeError::UnknownVersion { what, got }),
        }
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        encode(self)
    }
}

/// What a change is about.
#[derive(PartialEq, Eq)]
enum Subject {
    Keys,
    Standing(NodeId),
    Quota(NodeId),
    Sites(NodeId),
    Site(SiteId),
    Custodian(NodeId),
    Protocol,
    Core,
}

impl Change {
    fn subject(&self) -> Subject {
        match self {
            Self::ShareKeys => Subject::Keys,
            Self::Admit(join) => Subject::Standing(join.node_id()),
            Self::Suspend(node) | Self::Resume(node) | Self::Remove(node) => Subject::Standing(*node),
            Self::Quota { node, .. } => Subject::Quota(*node),
            Self::Protocol(_) => Subject::Protocol,
            Self::Core(_) => Subject::Core,
            Self::AddSites { node, .. } => Subject::Sites(*node),
            Self::MoveSite { site, .. } => Subject::Site(site.clone()),
            Self::Custodian { node, .. } => Subject::Custodian(*node),
        }
    }

    /// The first protocol whose releases can decode it.
    const fn first_protocol(&self) -> u32 {
        match self {
            Self::AddSites { .. } | Self::ShareKeys => sites::FIRST_PROTOCOL,
            Self::MoveSite { .. } | Self::Custodian { .. } => succession::FIRST_PROTOCOL,
            _ => 0,
        }
    }

    /// Why it could not take effect now, whoever approves.
    pub fn obstacle(&self, state: &(impl StateRead + ?Sized)) -> Result<Option<Rejection>, EngineError> {
        let (of, leads_to) = match self {
            Self::Core(next) => return next.obstacle(state),
            Self::AddSites { node: to, sites: new } => return sites::obstacle(state, to, new),
            Self::MoveSite { site, from, to, custodian } => {
                return succession::move_obstacle(state, site, (from, to), custodian.as_ref());
            }
            Self::Custodian { node: of, custodian } => return succession::custodian_obstacle(state, of, custodian),
            Self::Quota { node: of, times } => {
                return Ok(match node(state, of)? {
                    None => Some(Rejection::NO_SUCH_NODE),
                    Some(known) => (*times == 0 || known.quota == *times).then_some(Rejection::NO_CHANGE),
                });
            }
            Self::Protocol(version) => {
                let follows = gates::protocol(state)?.checked_add(1) == Some(*version);
                return Ok(match follows && !gates::lacking(state, *version)?.is_empty() {
                    true => Some(Rejection::NOT_KNOWN),
                    false => (!follows).then_some(Rejection::NO_CHANGE),
                });
            }
            Self::Admit(join) => {
                return Ok(match node(state, &join.node_id())? {
                    Some(_) => Some(Rejection::NO_CHANGE),
                    None if join.join.role == Role::Core => Some(Rejection::CORE_NODE),
                    None if join.verify().is_err() => Some(Rejection::MALFORMED),
                    None if is_taken(join, &nodes(state)?) => Some(Rejection::TAKEN),
                    None => None,
                });
            }
            Self::ShareKeys => return custody::obstacle(state),
            Self::Suspend(of) => (of, Standing::Suspended),
            Self::Resume(of) => (of, Standing::Active),
            Self::Remove(of) => (of, Standing::Removed),
        };
        let Some(known) = node(state, of)? else { return Ok(Some(Rejection::NO_SUCH_NODE)) };
        Ok(if core(state)?.seats.iter().any(|seat| seat.node == *of) {
            Some(Rejection::CORE_NODE)
        } else if leads_to != Standing::Active && custody::is_needed(state, of)? {
            Some(Rejection::KEY_HOLDER)
        } else {
            (known.standing == Standing::Removed || known.standing == leads_to).then_some(Rejection::NO_CHANGE)
        })
    }

    /// With the entry at `index`.
    fn take_effect(&self, index: LedgerIndex, state: &mut Transaction<'_>) -> Result<(), EngineError> {
        let (of, standing) = match self {
            Self::Core(next) => return epochs::hand_over(next, index, state),
            Self::AddSites { node: to, sites: new } => return sites::add(to, new, index, state),
            Self::MoveSite { site, from, to, custodian } => {
                return succession::move_site(site, (from, to), custodian.as_ref(), index, state);
            }
            Self::Custodian { node: of, custodian } => return succession::name_custodian(of, custodian, state),
            Self::Protocol(version) => {
                gates::raise(*version, state);
                return Ok(());
            }
            Self::ShareKeys => {
                custody::approve(state);
                return Ok(());
            }
            Self::Quota { node: of, times } => {
                if let Some(record) = node(state, of)? {
                    NodeRecord { quota: *times, ..record }.store(state);
                }
                return Ok(());
            }
            Self::Admit(join) => {
                NodeRecord::new((**join).clone()).store(state);
                return Ok(());
            }
            Self::Suspend(of) => (of, Standing::Suspended),
            Self::Resume(of) => (of, Standing::Active),
            Self::Remove(of) => (of, Standing::Removed),
        };
        if let Some(record) = node(state, of)? {
            NodeRecord { standing, ..record }.store(state);
        }
        Ok(())
    }
}

/// A host and a port, or what could be one: operators read it before they approve, so it holds nothing that reads like more.
fn is_address(text: &str) -> bool {
    let may_be_in = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]".contains(&byte);
    (1..=ADDRESS_BYTES_MAX).contains(&text.len()) && text.bytes().all(may_be_in)
}

/// Whether its name or one of its keys is another's.
fn is_taken(join: &SignedJoin, nodes: &[NodeRecord]) -> bool {
    let mut belong = nodes.iter().filter(|node| node.standing != Standing::Removed);
    rotation::is_taken(&join.join.keys, nodes) || belong.any(|other| other.join.join.name == join.join.name)
}

/// A change that waits for approvals.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Proposal {
    pub proposed: Proposed,
    pub approvals: Approvals,
}

/// Who wrote the same, from the one who proposed it, with the entries.
pub type Approvals = Vec<(NodeId, LedgerIndex)>;

impl Proposal {
    fn place(&self) -> KeyBytes {
        key(&[b"a", &self.proposed.id])
    }

    /// Core nodes that have approved, and how many must.
    pub fn standing(&self, state: &(impl StateRead + ?Sized)) -> Result<(usize, usize), EngineError> {
        let seats = core(state)?.seats;
        let approved = seats.iter().filter(|seat| self.approvals.iter().any(|(node, _)| *node == seat.node)).count();
        Ok((approved, threshold(seats.len())))
    }

    /// Sites that the new node would speak for, whose own nodes have not approved.
    pub fn unheard_sites(&self, nodes: &[NodeRecord]) -> Vec<SiteId> {
        let Change::Admit(join) = &self.proposed.change else { return Vec::new() };
        let of = |site: &SiteId| {
            // Who is suspended may be so for this very purpose.
            let speaks = |node: &&NodeRecord| node.standing != Standing::Removed && node.represents(site);
            nodes.iter().filter(speaks).map(|node| node.join.node_id()).collect::<Vec<_>>()
        };
        let has_approved = |node: &NodeId| self.approvals.iter().any(|(approved, _)| approved == node);
        let wanted = join.join.sites.iter().map(|site| site.id.clone());
        wanted.filter(|site| !of(site).is_empty() && !of(site).iter().any(has_approved)).collect()
    }

    /// Nodes that would come into the core, or be looked for elsewhere, and have not approved.
    pub fn unheard_newcomers(&self, state: &(impl StateRead + ?Sized)) -> Result<Vec<NodeId>, EngineError> {
        let Change::Core(next) = &self.proposed.change else { return Ok(Vec::new()) };
        let seats = core(state)?.seats;
        let has_approved = |node: &NodeId| self.approvals.iter().any(|(approved, _)| approved == node);
        let is_there =
            |next: &NextSeat| seats.iter().any(|seat| (seat.node, &seat.address) == (next.node, &next.address));
        let newcomers = next.members.iter().filter(|member| !is_there(member)).map(|member| member.node);
        Ok(newcomers.filter(|node| !has_approved(node)).collect())
    }

    /// Nodes that would give up a site, take one over or become a custodian, and have not approved.
    pub fn unheard_parties(&self, nodes: &[NodeRecord]) -> Vec<NodeId> {
        let mut parties = match &self.proposed.change {
            Change::MoveSite { from, to, .. } => vec![*from, *to],
            Change::Custodian { custodian, .. } => {
                nodes.iter().filter(|it| it.operates(custodian)).map(|it| it.join.node_id()).collect()
            }
            _ => Vec::new(),
        };
        parties.dedup();
        parties.retain(|party| self.approvals.iter().all(|(approved, _)| approved != party));
        parties
    }

    fn is_approved(&self, state: &(impl StateRead + ?Sized)) -> Result<bool, EngineError> {
        let (approved, needed) = self.standing(state)?;
        let nodes = nodes(state)?;
        let is_heard = self.unheard_sites(&nodes).is_empty()
            && self.unheard_parties(&nodes).is_empty()
            && self.unheard_newcomers(state)?.is_empty();
        Ok(approved >= needed && is_heard)
    }
}

/// All that wait for approvals.
pub fn proposals(state: &(impl StateRead + ?Sized)) -> Result<Vec<Proposal>, EngineError> {
    Ok(state.read_prefix(&key(&[b"a"]), PROPOSALS_MAX)?.iter().map(|(_, value)| own(value)).collect())
}

/// The approvals of a proposal that has taken effect.
fn settled_key(proposed: &Proposed) -> KeyBytes {
    key(&[b"d", &proposed.id])
}

/// The entry with which `node` proposed or approved this, whether or not it has taken effect.
pub fn approved_at(
    state: &(impl StateRead + ?Sized),
    node: &NodeId,
    proposed: &Proposed,
) -> Result<Option<LedgerIndex>, EngineError> {
    let open = Proposal { proposed: proposed.clone(), approvals: Vec::new() };
    let approvals: Approvals = match state.read(&open.place())? {
        Some(bytes) => own::<Proposal>(&bytes).approvals,
        None => state.read(&settled_key(proposed))?.map(|bytes| own(&bytes)).unwrap_or_default(),
    };
    Ok(approvals.iter().find(|(approved, _)| approved == node).map(|(_, index)| *index))
}

/// The entry that changed the membership, or a node's keys or addresses, last; `None` since the founding.
pub fn changed_at(state: &(impl StateRead + ?Sized)) -> Result<Option<LedgerIndex>, EngineError> {
    state.value(&key(&[b"m"]))
}

/// Applies an entry that proposes or approves a change.
pub(super) fn approve(entry: &Entry<'_>, state: &mut Transaction<'_>) -> Result<Verdict, EngineError> {
    let reject = |why| Ok(Verdict::Rejected(why));
    let Ok(proposed) = Proposed::from_bytes(&entry.body.public) else { return reject(Rejection::MALFORMED) };
    // Earlier releases cannot decode it, and every replica must record the same rejection.
    if entry.protocol < proposed.change.first_protocol() {
        return reject(Rejection::MALFORMED);
    }
    if state.contains(&settled_key(&proposed))? {
        return reject(Rejection::NO_CHANGE);
    }
    if let Some(obstacle) = proposed.change.obstacle(state)? {
        return reject(obstacle);
    }
    let new = Proposal { proposed: proposed.clone(), approvals: Vec::new() };
    let mut proposal: Proposal = match state.get(&new.place())? {
        Some(bytes) => own(&bytes),
        None if matches!(proposed.change, Change::AddSites { node: to, .. } if to != entry.node) => {
            return reject(Rejection::NO_CHANGE);
        }
        None => {
            make_room(&entry.node, state)?;
            new
        }
    };
    if proposal.proposed != proposed {
        return reject(Rejection::MALFORMED);
    }
    let says_again = proposal.approvals.iter().any(|(node, _)| *node == entry.node);
    if !says_again {
        proposal.approvals.push((entry.node, entry.index));
    }
    if proposal.is_approved(state)? {
        proposed.change.take_effect(entry.index, state)?;
        // All about the same: what some approved before must not take effect with one more approval long after.
        for open in
            proposals(state)?.into_iter().filter(|open| open.proposed.change.subject() == proposed.change.subject())
        {
            state.delete(open.place());
        }
        state.put(settled_key(&proposed), encode(&proposal.approvals));
        state.put(key(&[b"m"]), encode(&entry.index));
    } else if says_again {
        return reject(Rejection::NO_CHANGE);
    } else {
        state.put(proposal.place(), encode(&proposal));
    }
    Ok(Verdict::Applied)
}

/// Makes room for one more proposal of `proposer`: its own oldest gives way to it, or the oldest of the member that has most.
/// So nobody is kept from proposing by what came to nothing, or by others.
fn make_room(proposer: &NodeId, state: &mut Transaction<'_>) -> Result<(), EngineError> {
    let (open, seats) = (proposals(state)?, core(state)?.seats);
    let is_member = |node: &NodeId| seats.iter().all(|seat| seat.node != *node);
    let began = |proposal: &Proposal| proposal.approvals.first().copied().unwrap_or((*proposer, LedgerIndex(0)));
    let mut counts = BTreeMap::from([(*proposer, 1)]);
    open.iter().for_each(|proposal| *counts.entry(began(proposal).0).or_default() += 1);
    let of_members = || counts.iter().filter(|(node, _)| is_member(node)).map(|(_, count)| count).sum::<usize>();
    let each_max = if is_member(proposer) { PROPOSALS_EACH_MAX } else { PROPOSALS_OF_CORE_EACH_MAX };
    let may_go: Vec<&Proposal> = if counts[proposer] > each_max {
        open.iter().filter(|proposal| began(proposal).0 == *proposer).collect()
    } else if is_member(proposer) && of_members() > PROPOSALS_OF_MEMBERS_MAX {
        open.iter().filter(|proposal| is_member(&began(proposal).0)).collect()
    } else {
        return Ok(());
    };
    let most_and_oldest = |proposal: &&&Proposal| {
        let (node, index) = began(proposal);
        (counts[&node], Reverse(index))
    };
    if let Some(given_up) = may_go.iter().max_by_key(most_and_oldest) {
        state.delete(given_up.place());
    }
    Ok(())
}
