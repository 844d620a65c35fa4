//! The ledger's rules for governed documents: proposal, approval and versions. The machine does not read the text.
//!
//! A proposal names the version that it replaces, and lapses when another takes that place. It is enacted once all its
//! parts have arrived and a quorum of the present core has approved it; a core node's proposal is also its approval.
//!
//! State keys: `P` proposal, `T` part of a text, `H` newest version number, `D` version, `N` enactments, and `S` and
//! `V` for the entries of parts and votes. These last two stay, so a repeated command has no effect.

use serde::{Deserialize, Serialize};
use tessera_consensus::checkpoint::threshold;
use tessera_consensus::kernel::{self, Rejection, StateRead, gates};
use tessera_consensus::wire::{encode, own};
use tessera_consensus::{Hash, LedgerIndex, NodeId, UnixMillis};
use tessera_storage::engine::EngineError;

use super::{Done, Step, key, node_key, rejections, speaks_for};
use crate::wire::v2::{DocumentHeader, DocumentPart, DocumentVote, Scope, Subject};
use crate::wire::v4;

/// A node's open proposals in one scope; one more is rejected. Before protocol 4, in all scopes together, and one
/// more replaces the oldest.
pub const PROPOSALS_EACH_MAX: usize = 8;
/// The versions of a document that the state keeps. Older ones remain in the ledger's entries.
const VERSIONS_KEPT: u32 = 32;

/// A proposal, or the version that it became.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Document {
    pub id: Hash,
    pub header: DocumentHeader,
    pub proposer: NodeId,
    pub parts_received: u8,
    pub approvals: Vec<NodeId>,
    /// The entry that opened the proposal, or that enacted the version.
    pub index: LedgerIndex,
    pub time: UnixMillis,
}

impl Document {
    /// The version number that it has, or would get.
    pub const fn number(&self) -> u32 {
        self.header.replaces.saturating_add(1)
    }

    const fn is_complete(&self) -> bool {
        self.parts_received == self.header.parts
    }

    fn is_lapsed(&self, state: &(impl StateRead + ?Sized)) -> Result<bool, EngineError> {
        Ok(newest(state, &self.header.subject)? != self.header.replaces)
    }

    /// How many more core nodes must approve it.
    pub fn approvals_missing(&self, state: &(impl StateRead + ?Sized)) -> Result<usize, EngineError> {
        if matches!(self.header.subject.scope, Scope::Site(_)) {
            return Ok(0);
        }
        let seats = kernel::core(state)?.seats;
        let approved = seats.iter().filter(|seat| self.approvals.contains(&seat.node)).count();
        Ok(threshold(seats.len()).saturating_sub(approved))
    }

    /// `None` if the state no longer has it.
    pub fn text(&self, state: &(impl StateRead + ?Sized)) -> Result<Option<Vec<u8>>, EngineError> {
        let parts = (0..self.header.parts).map(|part| state.read(&part_key(b'T', &self.id, part)));
        Ok(parts.collect::<Result<Option<Vec<_>>, _>>()?.map(|parts| parts.concat()))
    }
}

fn part_key(family: u8, id: &Hash, part: u8) -> Vec<u8> {
    key(family, &[encode(id), vec![part]].concat())
}

fn proposal_key(proposer: &NodeId, id: &Hash) -> Vec<u8> {
    key(b'P', &[node_key(proposer), encode(id)].concat())
}

fn version_key(subject: &Subject, number: u32) -> Vec<u8> {
    key(b'D', &[encode(subject), number.to_be_bytes().to_vec()].concat())
}

fn vote_key(node: &NodeId, vote: &DocumentVote) -> Vec<u8> {
    key(b'V', &[node_key(node), encode(&vote.proposal), vec![vote.approves.into()]].concat())
}

/// The number of a document's newest version, certified or not; 0 if it has none.
pub fn newest(state: &(impl StateRead + ?Sized), subject: &Subject) -> Result<u32, EngineError> {
    Ok(state.value(&key(b'H', &encode(subject)))?.unwrap_or(0))
}

pub fn version(
    state: &(impl StateRead + ?Sized),
    subject: &Subject,
    number: u32,
) -> Result<Option<Document>, EngineError> {
    state.value(&version_key(subject, number))
}

/// The complete proposals that have not lapsed, oldest first.
pub fn proposals(state: &(impl StateRead + ?Sized)) -> Result<Vec<Document>, EngineError> {
    let mut open = Vec::new();
    for (_, value) in state.read_prefix(&key(b'P', &[]), usize::MAX)? {
        let proposal: Document = own(&value);
        if proposal.is_complete() && !proposal.is_lapsed(state)? {
            open.push(proposal);
        }
    }
    open.sort_by_key(|proposal| proposal.index);
    Ok(open)
}

/// One node's proposals, with the incomplete and the lapsed ones.
pub fn proposals_of(state: &(impl StateRead + ?Sized), node: &NodeId) -> Result<Vec<Document>, EngineError> {
    Ok(state.read_prefix(&key(b'P', &node_key(node)), usize::MAX)?.iter().map(|(_, value)| own(value)).collect())
}

/// Whether a node can make `count` more proposals in a scope, with none rejected and no complete one replaced.
pub fn has_room(
    state: &(impl StateRead + ?Sized),
    node: &NodeId,
    scope: &Scope,
    count: usize,
) -> Result<bool, EngineError> {
    let (competing, _) = competing_and_lapsed(state, node, scope)?;
    let replaceable = competing.iter().take_while(|it| !it.is_complete()).count();
    Ok(competing.len() - replaceable + count <= PROPOSALS_EACH_MAX)
}

/// A node's proposals that count against a new one in `scope`, the next to be replaced first; and its lapsed ones.
fn competing_and_lapsed(
    state: &(impl StateRead + ?Sized),
    node: &NodeId,
    scope: &Scope,
) -> Result<(Vec<Document>, Vec<Document>), EngineError> {
    let (is_by_scope, mut competing, mut lapsed) = (gates::protocol(state)? >= v4::PROTOCOL, Vec::new(), Vec::new());
    for proposal in proposals_of(state, node)? {
        if proposal.is_lapsed(state)? {
            lapsed.push(proposal);
        } else if !is_by_scope || proposal.header.subject.scope == *scope {
            competing.push(proposal);
        }
    }
    // An incomplete proposal cannot be withdrawn, so it must not keep its place.
    competing.sort_by_key(|it| (is_by_scope && it.is_complete(), it.index));
    Ok((competing, lapsed))
}

/// How many versions of all documents were enacted, and the entry of the last.
pub fn enactments(state: &(impl StateRead + ?Sized)) -> Result<Option<(u64, LedgerIndex)>, EngineError> {
    state.value(&key(b'N', &[]))
}

/// The entry with which `node` submitted this part.
pub fn submitted_at(
    state: &(impl StateRead + ?Sized),
    node: &NodeId,
    part: &DocumentPart,
) -> Result<Option<LedgerIndex>, EngineError> {
    state.value(&part_key(b'S', &part.header.id(node), part.part))
}

/// The entry with which `node` cast this vote.
pub fn voted_at(
    state: &(impl StateRead + ?Sized),
    node: &NodeId,
    vote: &DocumentVote,
) -> Result<Option<LedgerIndex>, EngineError> {
    state.value(&vote_key(node, vote))
}

impl Step<'_, '_, '_> {
    pub(super) fn document_part(&mut self, part: DocumentPart) -> Done {
        let (node, index, time) = (self.entry.node, self.entry.index, self.entry.time);
        if let Scope::Site(site) | Scope::SiteApproved(site) = &part.header.subject.scope
            && !speaks_for(self.entry.origin, site)
        {
            return Ok(Err(rejections::NOT_YOURS));
        }
        if submitted_at(self.state, &node, &part)?.is_some() {
            return Ok(Err(rejections::ID_TAKEN));
        }
        let (id, DocumentPart { header, part, bytes, .. }) = (part.header.id(&node), part);
        let new = Document { id, header, proposer: node, parts_received: 0, approvals: Vec::new(), index, time };
        if new.is_lapsed(self.state)? {
            return Ok(Err(rejections::DOCUMENT_CHANGED));
        }
        let mut proposal: Document = self.state.value(&proposal_key(&node, &id))?.unwrap_or(new);
        if proposal.parts_received != part {
            return Ok(Err(rejections::NO_SUCH_RECORD));
        }
        if part == 0 && !self.make_room_for_proposal(&proposal.header.subject.scope)? {
            return Ok(Err(rejections::TOO_MANY_PROPOSALS));
        }
        self.state.put(part_key(b'T', &id, part), bytes);
        self.state.put(part_key(b'S', &id, part), encode(&index));
        proposal.parts_received += 1;
        if proposal.is_complete() {
            if proposal.text(self.state)?.map(|text| Hash::blake3(&[&text])) != Some(proposal.header.text) {
                return Ok(Err(Rejection::MALFORMED));
            }
            if self.is_core_node()? && !matches!(proposal.header.subject.scope, Scope::Site(_)) {
                proposal.approvals.push(node);
            }
        }
        self.store_or_enact(proposal).map(Ok)
    }

    pub(super) fn document_vote(&mut self, vote: DocumentVote) -> Done {
        let node = self.entry.node;
        let found: Option<Document> = self.state.value(&proposal_key(&vote.proposer, &vote.proposal))?;
        let Some(mut proposal) = found.filter(Document::is_complete) else {
            return Ok(Err(rejections::NO_SUCH_RECORD));
        };
        if proposal.is_lapsed(self.state)? {
            return Ok(Err(rejections::DOCUMENT_CHANGED));
        }
        let may_vote = if vote.approves { self.is_core_node()? } else { node == proposal.proposer };
        if !may_vote {
            return Ok(Err(rejections::NOT_YOURS));
        }
        if !vote.approves {
            self.delete_document(&proposal, proposal_key(&node, &proposal.id));
        } else if !proposal.approvals.contains(&node) {
            proposal.approvals.push(node);
            self.store_or_enact(proposal)?;
        } else if proposal.approvals_missing(self.state)? == 0 {
            // The core has shrunk since, and the approvals suffice now.
            self.store_or_enact(proposal)?;
        } else {
            return Ok(Err(Rejection::NO_CHANGE));
        }
        self.state.put(vote_key(&node, &vote), encode(&self.entry.index));
        Ok(Ok(()))
    }

    fn is_core_node(&self) -> Result<bool, EngineError> {
        Ok(kernel::core(self.state)?.seats.iter().any(|seat| seat.node == self.entry.node))
    }

    fn store_or_enact(&mut self, proposal: Document) -> Result<(), EngineError> {
        let place = proposal_key(&proposal.proposer, &proposal.id);
        if !proposal.is_complete() || proposal.approvals_missing(self.state)? > 0 {
            self.state.put(place, encode(&proposal));
            return Ok(());
        }
        self.state.delete(place);
        let enacted = Document { index: self.entry.index, time: self.entry.time, ..proposal };
        let (subject, number) = (&enacted.header.subject, enacted.number());
        self.state.put(version_key(subject, number), encode(&enacted));
        self.state.put(key(b'H', &encode(subject)), encode(&number));
        let count = enactments(self.state)?.map_or(0, |(count, _)| count) + 1;
        self.state.put(key(b'N', &[]), encode(&(count, enacted.index)));
        let oldest = number.saturating_sub(VERSIONS_KEPT);
        if let Some(old) = version(self.state, subject, oldest)? {
            self.delete_document(&old, version_key(subject, oldest));
        }
        Ok(())
    }

    /// Returns whether there is room now.
    fn make_room_for_proposal(&mut self, scope: &Scope) -> Result<bool, EngineError> {
        let node = self.entry.node;
        let (competing, lapsed) = competing_and_lapsed(self.state, &node, scope)?;
        let replaced = competing.first().filter(|_| competing.len() >= PROPOSALS_EACH_MAX);
        if replaced.is_some_and(Document::is_complete) && gates::protocol(self.state)? >= v4::PROTOCOL {
            return Ok(false);
        }
        lapsed.iter().chain(replaced).for_each(|it| self.delete_document(it, proposal_key(&node, &it.id)));
        Ok(true)
    }

    fn delete_document(&mut self, document: &Document, place: Vec<u8>) {
        (0..document.parts_received).for_each(|part| self.state.delete(part_key(b'T', &document.id, part)));
        self.state.delete(place);
    }
}
