//! The cores of the ledger's epochs, and the entries with which one follows another.
//!
//! Two things end an epoch. Its core hands over to the next one: the members approve that ([`super::membership`]), and the
//! entry is the last of the epoch, certified by the core that goes. Or the operators of a core that can't go on begin anew
//! ([`crate::recovery`]): that entry is the first of the next epoch, and the only one that no node signs.
//!
//! A follower that knows one epoch's core learns the next one's from that entry, whether or not it has come so far. So the
//! state says of each epoch that is over with which entry it ended, and keeps its core's seats.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{EngineError, KeyBytes};

use super::membership::NextCore;
use super::rewinds::{self, Rewind};
use super::{CoreRecord, CoreSeat, Outcome, Refusal, StateRead, core, encode, gates, key, node, time};
use crate::checkpoint::{Core, CoreMember, SignerName};
use crate::ids::{Epoch, FederationId, LedgerIndex, LedgerSize, NodeId};
use crate::keys::PublicKey;
use crate::recovery::Recovery;
use crate::state::Transaction;
use crate::wire::v1::{Command, Leaf, Role};

/// How an epoch ended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    /// The last entry of the epoch, or that of the recovery, with which the next one began.
    pub entry: LedgerIndex,
    /// Whether this epoch's core handed over to the next one.
    pub is_handover: bool,
    /// The core until then.
    pub before: CoreRecord,
    /// Numbers may be left out: those of epochs that began and certified nothing.
    pub next: Epoch,
}

impl End {
    /// How many entries the epoch's core must have certified for the next one to sign.
    pub const fn handover(&self) -> Option<LedgerSize> {
        if self.is_handover { Some(LedgerSize(self.entry.0 + 1)) } else { None }
    }
}

fn end_key(epoch: Epoch) -> KeyBytes {
    key(&[b"e", &epoch.0.to_be_bytes()])
}

/// How `epoch` ended, if it has.
pub fn end(state: &(impl StateRead + ?Sized), epoch: Epoch) -> Result<Option<End>, EngineError> {
    state.value(&end_key(epoch))
}

/// How the epoch before this one ended, if its core handed over to that of this one.
pub fn handover_to(state: &(impl StateRead + ?Sized), epoch: Epoch) -> Result<Option<End>, EngineError> {
    let Some(before) = epoch.0.checked_sub(1) else { return Ok(None) };
    Ok(end(state, Epoch(before))?.filter(|end| end.is_handover && end.next == epoch))
}

/// The core of an epoch; `None` when that has not begun here.
pub fn record(state: &(impl StateRead + ?Sized), epoch: Epoch) -> Result<Option<CoreRecord>, EngineError> {
    let present = core(state)?;
    Ok(match present.epoch == epoch {
        true => Some(present),
        false => end(state, epoch)?.map(|end| end.before),
    })
}

/// Those who sign for the ledger in `epoch`; `None` when that has not begun here.
///
/// # Panics
/// When the state was never founded.
pub fn signers(state: &(impl StateRead + ?Sized), epoch: Epoch) -> Result<Option<Core>, EngineError> {
    let Some(record) = record(state, epoch)? else { return Ok(None) };
    // Some may have other keys since they left.
    members(state, epoch, record.seats.into_iter().map(|seat| (seat.node, Some(seat.checkpoint_key))))
}

/// A node as it would sign now.
fn signer(state: &(impl StateRead + ?Sized), id: NodeId) -> Result<Option<CoreMember>, EngineError> {
    let Some(record) = node(state, &id)? else { return Ok(None) };
    let name = SignerName::try_from(record.join.join.name).ok();
    Ok(name.map(|name| CoreMember { node: id, name, checkpoint_key: record.keys.checkpoint }))
}

/// These nodes as a core, each with this key or with the one that it has now; `None` where they can't be one.
fn members(
    state: &(impl StateRead + ?Sized),
    epoch: Epoch,
    nodes: impl Iterator<Item = (NodeId, Option<PublicKey>)>,
) -> Result<Option<Core>, EngineError> {
    let mut members = Vec::new();
    for (id, key) in nodes {
        let Some(signer) = signer(state, id)? else { return Ok(None) };
        members.push(CoreMember { checkpoint_key: key.unwrap_or(signer.checkpoint_key), ..signer });
    }
    Ok(Core::new(epoch, members).ok())
}

/// These nodes as a core that is to begin; `None` where they can't be one.
pub(super) fn signing(
    state: &(impl StateRead + ?Sized),
    epoch: Epoch,
    nodes: impl Iterator<Item = NodeId>,
) -> Result<Option<Core>, EngineError> {
    members(state, epoch, nodes.map(|id| (id, None)))
}

/// Whether a command claims to begin an epoch: its origin is the federation itself. None ever comes by Raft.
pub fn begins_one(federation: FederationId, command: &Command) -> bool {
    command.body.stream.node.hash() == federation.hash()
}

/// The core from now on. Its seats are new ones, in this order, each with the given key or its node's present one.
fn install(
    epoch: Epoch,
    members: impl Iterator<Item = (NodeId, String, Option<PublicKey>)>,
    state: &mut Transaction<'_>,
) -> Result<(), EngineError> {
    // Two epochs may begin behind the same one, when the first certifies nothing: their seats differ all the same.
    let first = (u64::from(epoch.0) << 16) + 1;
    let mut seats = Vec::new();
    for (raft_id, (id, address, kept)) in (first..).zip(members) {
        let CoreMember { checkpoint_key, .. } = signer(state, id)?.expect("who was found fit for a core has a record");
        seats.push(CoreSeat { raft_id, node: id, address, checkpoint_key: kept.unwrap_or(checkpoint_key) });
    }
    let old = core(state)?.seats;
    let is_in = |seats: &[CoreSeat], node: &NodeId| seats.iter().any(|seat| seat.node == *node);
    let leave = old.iter().filter(|seat| !is_in(&seats, &seat.node)).map(|seat| (seat.node, Role::Member));
    for (id, role) in leave.chain(seats.iter().map(|seat| (seat.node, Role::Core))) {
        if let Some(mut record) = node(state, &id)?.filter(|record| record.role != role) {
            record.role = role;
            record.store(state);
        }
    }
    state.put(key(&[b"c"]), encode(&CoreRecord { epoch, seats }));
    Ok(())
}

/// The core hands over to the next one, with this entry as the last of its epoch.
pub(super) fn hand_over(next: &NextCore, entry: LedgerIndex, state: &mut Transaction<'_>) -> Result<(), EngineError> {
    let before = core(state)?;
    let end = End { entry, is_handover: true, next: next.epoch(), before };
    state.put(end_key(end.before.epoch), encode(&end));
    install(end.next, next.members.iter().map(|member| (member.node, member.address.clone(), None)), state)
}

/// The core whose epoch a recovery may end behind `size` entries: the present one, or, while that has certified nothing, the one
/// that handed over to it.
fn may_end(state: &Transaction<'_>, ends: Epoch, size: LedgerSize) -> Result<Option<CoreRecord>, EngineError> {
    let present = core(state)?;
    if ends == present.epoch {
        return Ok(Some(present));
    }
    let handover = handover_to(state, present.epoch)?;
    Ok(handover.filter(|end| end.before.epoch == ends && end.handover() == Some(size)).map(|end| end.before))
}

/// Applies the entry of a recovery. It counts only where the ledger stands at the certificate that it goes on from.
pub(super) fn begin(
    federation: FederationId,
    index: LedgerIndex,
    leaf: &Leaf,
    state: &mut Transaction<'_>,
) -> Result<Outcome, EngineError> {
    let refused = Ok(Outcome::Refused(Refusal::NoRecovery));
    let Some(Ok(recovery)) = Recovery::of_leaf(leaf) else { return refused };
    if recovery.rewinds() && gates::protocol(state)? < rewinds::PROTOCOL {
        return refused;
    }
    let Some(ends) = recovery.ends() else { return refused };
    let Some(before) = may_end(state, ends, LedgerSize(index.0))? else { return refused };
    let Some(signers) = signers(state, ends)? else { return refused };
    let decided = recovery
        .verify(&signers, federation)
        .ok()
        .filter(|decided| recovery.leaf(federation, decided) == *leaf && decided.base.checkpoint().size.0 == index.0);
    let Some(decided) = decided else { return refused };
    let address = |node: &NodeId| before.seats.iter().find(|seat| seat.node == *node).map(|seat| seat.address.clone());
    // Followers check the next core by the seats' keys, before they can know of a takeover.
    let seat = |it: &CoreMember| (it.node, address(&it.node).unwrap_or_default(), Some(it.checkpoint_key));
    install(decided.next.epoch(), decided.next.members().iter().map(seat), state)?;
    let mut newest = time(state)?.max(leaf.time);
    if recovery.rewinds() {
        let highest = newest.max(decided.base.time());
        rewinds::record(Rewind { entry: index, epoch: decided.next.epoch(), highest, right: leaf.time }, state)?;
        newest = leaf.time;
    }
    state.put(key(&[b"t"]), encode(&newest));
    let end = End { entry: index, is_handover: false, next: decided.next.epoch(), before };
    state.put(end_key(end.before.epoch), encode(&end));
    state.keep_command();
    Ok(Outcome::Applied)
}
