//! A node's keys, which change while it stays the same node (DESIGN section 3).
//!
//! Its next signing keys are in an entry that it signs with the present one, with the proof that it holds them. They count
//! from the entry behind that on. Those before stay with its record: what they signed stays signed.
//!
//! Invariants: no key serves twice, at one node or at two. A seat keeps its checkpoint key, so a core node leaves the core
//! first, except in a [`TAKEOVER`]. The sealing key stays for good: what others sealed to it must remain readable. A node
//! whose directory somebody else has read joins again.

use serde::{Deserialize, Serialize};
use tessera_storage::engine::EngineError;

use super::{
    Entry, NodeRecord, Rejection, Standing, StateRead, Verdict, core, encode, epochs, gates, key, node, nodes,
};
use crate::checkpoint::threshold;
use crate::ids::{Epoch, FederationId, LedgerIndex, NodeId};
use crate::keys::{Context, KeyError, PublicKey, Signature, SigningKey};
use crate::state::Transaction;
use crate::wire::v1::{Command, CommandBody, NodeKeys, PUBLIC_BYTES_MAX, sealed_name};
use crate::wire::{DecodeError, decode};

const VERSION: u8 = 1;
/// Earlier keys that a record keeps; the oldest go first.
const EARLIER_MAX: usize = 64;
/// The sealed body of a rotation with which another machine takes the node over. Protocols before 4 ignore it.
pub const TAKEOVER: &[u8] = b"takeover";
const CORE_TAKEOVER_PROTOCOL: u32 = 4;

/// The public part of an entry with which a node changes its keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NextKeys {
    version: u8,
    pub keys: NodeKeys,
    /// By the command, the checkpoint and the transport key.
    proofs: [Signature; 3],
}

/// Keys that a node had.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EarlierKeys {
    pub keys: NodeKeys,
    /// The entry with which others took their place.
    pub until: LedgerIndex,
}

impl NextKeys {
    /// For `node`, which keeps its sealing key.
    pub fn sign(
        federation: FederationId,
        node: &NodeId,
        sealing: PublicKey,
        [command, checkpoint, transport]: [&SigningKey; 3],
    ) -> Self {
        let (command_key, checkpoint_key, transport_key) = (command.public(), checkpoint.public(), transport.public());
        let keys = NodeKeys { command: command_key, checkpoint: checkpoint_key, transport: transport_key, sealing };
        let bytes = encode(&(node, keys));
        let sign = |key: &SigningKey| key.sign(&Context::NextKeys(federation), &bytes);
        Self { version: VERSION, keys, proofs: [command, checkpoint, transport].map(sign) }
    }

    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let what = "next keys";
        let next: Self = decode(what, bytes, PUBLIC_BYTES_MAX)?;
        match next.version {
            VERSION => Ok(next),
            got => Err(DecodeError::UnknownVersion { what, got }),
        }
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        encode(self)
    }

    fn verify(&self, federation: FederationId, node: &NodeId) -> Result<(), KeyError> {
        let bytes = encode(&(node, self.keys));
        let keys = [self.keys.command, self.keys.checkpoint, self.keys.transport];
        let mut proved = keys.iter().zip(&self.proofs);
        proved.try_for_each(|(key, proof)| key.verify(&Context::NextKeys(federation), &bytes, proof))
    }
}

impl NodeRecord {
    /// All keys that it has had, the present ones first.
    pub fn all_keys(&self) -> impl Iterator<Item = &NodeKeys> {
        std::iter::once(&self.keys).chain(self.earlier.iter().rev().map(|earlier| &earlier.keys))
    }

    /// Whether the node signed this command, whichever keys it had then.
    pub fn has_signed(&self, federation: FederationId, command: &Command) -> bool {
        self.all_keys().any(|keys| command.verify(federation, &keys.command).is_ok())
    }

    /// The entry with which the present keys began to count; `None`: it joined with them.
    pub fn keys_since(&self) -> Option<LedgerIndex> {
        self.earlier.last().map(|earlier| earlier.until)
    }
}

/// The entry with which a node's keys became these, though it may have others by now.
pub fn rotated_at(
    state: &(impl StateRead + ?Sized),
    id: &NodeId,
    public: &[u8],
) -> Result<Option<LedgerIndex>, EngineError> {
    let Ok(next) = NextKeys::from_bytes(public) else { return Ok(None) };
    let Some(record) = node(state, id)? else { return Ok(None) };
    let mut changes = record.all_keys().zip(record.earlier.iter().rev());
    Ok(changes.find(|(keys, _)| **keys == next.keys).map(|(_, before)| before.until))
}

/// Whether a rotation is a [`TAKEOVER`].
pub fn is_takeover(rotation: &CommandBody) -> bool {
    rotation.sealed == Some(sealed_name(TAKEOVER))
}

/// Whether the node has replaced its keys in the present epoch. If it has a seat, only its old machine could use that.
pub fn has_vacated_seat(state: &(impl StateRead + ?Sized), id: &NodeId) -> Result<bool, EngineError> {
    let Some(since) = node(state, id)?.and_then(|record| record.keys_since()) else { return Ok(false) };
    let mut earlier = (0..core(state)?.epoch.0).rev();
    let last_end = earlier.find_map(|epoch| epochs::end(state, Epoch(epoch)).transpose()).transpose()?;
    Ok(last_end.is_none_or(|end| end.entry < since))
}

/// Whether the ledger accepts the node's [`TAKEOVER`]. A vacated seat still counts towards the size of the core, so no
/// quorum shrinks, and the other seats must be able to form one.
pub fn may_rotate(state: &(impl StateRead + ?Sized), id: &NodeId) -> Result<bool, EngineError> {
    let seats = core(state)?.seats;
    if seats.iter().all(|seat| seat.node != *id) {
        return Ok(true);
    }
    let mut remaining = 0;
    for seat in seats.iter().filter(|seat| seat.node != *id) {
        remaining += usize::from(!has_vacated_seat(state, &seat.node)?);
    }
    Ok(gates::protocol(state)? >= CORE_TAKEOVER_PROTOCOL && remaining >= threshold(seats.len()))
}

/// Whether one of these keys is, or was, another's, or is there twice.
pub(super) fn is_taken(keys: &NodeKeys, nodes: &[NodeRecord]) -> bool {
    let each = |keys: &NodeKeys| [keys.command, keys.checkpoint, keys.transport, keys.sealing];
    let own = each(keys);
    let has_one_twice = own.iter().enumerate().any(|(at, key)| own[..at].contains(key));
    let belong = nodes.iter().filter(|node| node.standing != Standing::Removed);
    has_one_twice || belong.flat_map(NodeRecord::all_keys).any(|other| each(other).iter().any(|key| own.contains(key)))
}

/// Applies an entry with which a node changes its keys.
pub(super) fn rotate(
    federation: FederationId,
    entry: &Entry<'_>,
    state: &mut Transaction<'_>,
) -> Result<Verdict, EngineError> {
    let reject = |why| Ok(Verdict::Rejected(why));
    let Ok(next) = NextKeys::from_bytes(&entry.body.public) else { return reject(Rejection::MALFORMED) };
    let has_seat = core(state)?.seats.iter().any(|seat| seat.node == entry.node);
    if has_seat && !(is_takeover(entry.body) && may_rotate(state, &entry.node)?) {
        return reject(Rejection::CORE_NODE);
    }
    let mut record = entry.origin.clone();
    if next.keys.sealing != record.keys.sealing || next.verify(federation, &entry.node).is_err() {
        return reject(Rejection::MALFORMED);
    }
    // Its own sealing key is the only one that it may bring again.
    let others: Vec<NodeRecord> = nodes(state)?.into_iter().filter(|of| of.join.node_id() != entry.node).collect();
    let signs = |keys: &NodeKeys| [keys.command, keys.checkpoint, keys.transport];
    let had = |key: &PublicKey| record.all_keys().any(|keys| signs(keys).contains(key));
    if is_taken(&next.keys, &others) || signs(&next.keys).iter().any(had) {
        return reject(Rejection::TAKEN);
    }
    if record.earlier.len() == EARLIER_MAX {
        record.earlier.remove(0);
    }
    record.earlier.push(EarlierKeys { keys: record.keys, until: entry.index });
    record.keys = next.keys;
    record.store(state);
    state.put(key(&[b"m"]), encode(&entry.index));
    Ok(Verdict::Applied)
}
