//! Witnesses: members and observers who sign what their own ledgers contain (DESIGN section 5; C2SP tlog-cosignature).
//!
//! The core certifies a checkpoint; witnesses add that they have the same history. A core that shows different histories to
//! different people can't have the same witnesses for all of them. [`cosign`] is the witness's side, [`witnesses`] that of
//! whoever checks, by the keys that the ledger has of its members.
//!
//! Invariants:
//! 1. A witness signs only what a quorum of the core certified and its own certified ledger begins with.
//! 2. An honest witness never signs two roots of one size, and keeps nothing on its disk for that: its ledger only grows, along
//!    what was certified; a recovery takes back only what was not, and a ledger that was put back from a copy, or fetched anew,
//!    comes to the same history. Only a quorum of the core that lies could lead it to another one.
//! 3. It may sign a shorter ledger after a longer one, at any time. So it signs nothing of an epoch whose core it was in, by
//!    whose stricter rule it would be judged ([`crate::evidence`]).
//!
//! What it says is less than C2SP has a witness say: that its ledger begins with this one, not that it knows no longer one.
//! Not here: whom to ask and how long to wait (the node).

use serde::{Deserialize, Serialize};
use tessera_storage::engine::EngineError;

use crate::checkpoint::{Checkpoint, Core, Cosignature, SignedCheckpoint, SignerName};
use crate::ids::{LedgerSize, NodeId};
use crate::kernel::{self, NodeRecord, StateRead, epochs};
use crate::keys::SigningKey;
use crate::replica::{Replica, ReplicaError};
use crate::wire::v1::NodeKeys;

/// Why a node does not sign. The order is the wire order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum WitnessRefusal {
    #[error("its ledger has not reached this checkpoint yet")]
    NotYet,
    #[error("its ledger differs from this checkpoint")]
    OtherHistory,
    #[error("the checkpoint is not signed by a quorum of the core")]
    NotCertified,
    #[error("it was in the core that certifies this checkpoint")]
    OfTheCore,
    #[error("its keys have changed since this checkpoint")]
    OtherKeys,
}

/// Signs a certified checkpoint as the witness `me`, at this time by its own clock.
pub fn cosign(
    replica: &Replica,
    (me, key): (&NodeId, &SigningKey),
    signed: &SignedCheckpoint,
    time_seconds: u64,
) -> Result<Result<Cosignature, WitnessRefusal>, ReplicaError> {
    let checkpoint = signed.checkpoint();
    let Some(core) = epochs::signers(replica.view(), checkpoint.epoch)? else { return Ok(Err(WitnessRefusal::NotYet)) };
    if signed.verify(&core, replica.federation()).is_err() {
        return Ok(Err(WitnessRefusal::NotCertified));
    }
    if core.member(me).is_some() {
        return Ok(Err(WitnessRefusal::OfTheCore));
    }
    if checkpoint.size > replica.certified_size() {
        return Ok(Err(WitnessRefusal::NotYet));
    }
    if replica.is_diverged() || !is_part_of(checkpoint, replica)? {
        return Ok(Err(WitnessRefusal::OtherHistory));
    }
    let Some(record) = kernel::node(replica.view(), me)? else { return Ok(Err(WitnessRefusal::NotYet)) };
    let name = SignerName::try_from(record.join.join.name.clone());
    Ok(match name {
        Ok(name) if keys_at(&record, checkpoint.size).checkpoint == key.public() => {
            Ok(crate::checkpoint::cosign(checkpoint, &name, key, time_seconds))
        }
        _ => Err(WitnessRefusal::OtherKeys),
    })
}

/// Whether this replica, which has come so far, begins with that; the digest is known of its newest entry only.
fn is_part_of(checkpoint: &Checkpoint, replica: &Replica) -> Result<bool, ReplicaError> {
    let newest = replica.checkpoint()?;
    let has_digest = newest.size != checkpoint.size || newest.digest == checkpoint.digest;
    Ok(has_digest && replica.root_at(checkpoint.size)? == checkpoint.root)
}

/// The keys that counted behind the ledger's first `size` entries.
fn keys_at(record: &NodeRecord, size: LedgerSize) -> &NodeKeys {
    let earlier = record.earlier.iter().find(|earlier| !size.contains(earlier.until));
    earlier.map_or(&record.keys, |earlier| &earlier.keys)
}

/// Why a witness's cosignature does not count. The last says least about who signed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, thiserror::Error)]
pub enum WitnessFault {
    #[error("the signature is invalid")]
    False,
    #[error("it is suspended or was removed")]
    NotActive,
    #[error("it signed with a retired key")]
    EarlierKey,
    #[error("it signed with a key that is not its own")]
    OtherKey,
    #[error("no member has this name")]
    NoMember,
}

/// A cosignature that is not the core's, and what the ledger says to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Witness {
    pub cosignature: Cosignature,
    /// Whose it claims to be.
    pub node: Option<NodeRecord>,
    pub verdict: Result<(), WitnessFault>,
}

/// All cosignatures that are not by `core`, which is that of the checkpoint, in their order. The state is that behind the
/// checkpoint's entries, or a later one. No two that count are of one node.
pub fn witnesses(
    state: &(impl StateRead + ?Sized),
    core: &Core,
    signed: &SignedCheckpoint,
) -> Result<Vec<Witness>, EngineError> {
    let nodes = kernel::nodes(state)?;
    let others = signed.cosignatures().iter().filter(|one| core.signer_of(one).is_none());
    Ok(others.map(|one| judge(&nodes, signed.checkpoint(), one)).collect())
}

fn judge(nodes: &[NodeRecord], checkpoint: &Checkpoint, cosignature: &Cosignature) -> Witness {
    // The name of a node that was removed may be another's now.
    let named = nodes.iter().filter(|node| node.join.join.name == cosignature.name().as_str());
    let judged = named.map(|node| (judge_as(node, checkpoint, cosignature), node));
    let (verdict, node) = match judged.min_by_key(|(verdict, _)| *verdict) {
        Some((verdict, node)) => (verdict, Some(node.clone())),
        None => (Err(WitnessFault::NoMember), None),
    };
    Witness { cosignature: cosignature.clone(), node, verdict }
}

fn judge_as(node: &NodeRecord, checkpoint: &Checkpoint, cosignature: &Cosignature) -> Result<(), WitnessFault> {
    let key = &keys_at(node, checkpoint.size).checkpoint;
    let claims = |keys: &NodeKeys| cosignature.claims(cosignature.name(), &keys.checkpoint);
    match cosignature.claims(cosignature.name(), key) {
        true if cosignature.verify(checkpoint, key).is_err() => Err(WitnessFault::False),
        true if !node.is_active() => Err(WitnessFault::NotActive),
        true => Ok(()),
        false if node.all_keys().any(claims) => Err(WitnessFault::EarlierKey),
        false => Err(WitnessFault::OtherKey),
    }
}
