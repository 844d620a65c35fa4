//! What remains of a node that broke its word: two statements under its own signature, of which no honest node makes both.
//!
//! A core node signs two histories, or dates a shorter one after a longer; a hospital signs two commands under one number, or,
//! as a witness ([`crate::witness`]), two roots of one size.
//! Whoever knows the node's keys can check it. It goes into the ledger, where every node and every regulator reads whom it
//! convicts ([`crate::kernel::convictions`]); what follows from that is for people.
//!
//! Invariants: nobody is convicted by what others sign or say, nor by crashes, by clocks, or by a directory that was put back:
//! [`SigningGuard`](crate::checkpoint::SigningGuard) and the incarnations of an outbox see to that. A witness has no guard, and
//! may sign a shorter ledger after a longer one: only who was in the core of that epoch is held to the order. Who runs two copies of one
//! node, or sets its machine back to a snapshot while it runs, may be convicted without having lied.
//!
//! Not here: what was refused and proves nothing about who made it; and histories that part without one size or date that shows
//! it, which the replicas' digests tell.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use serde::{Deserialize, Serialize};

use crate::checkpoint::{
    Certificate, Checkpoint, Core, CoreMember, Cosignature, CosignatureError, SignedCheckpoint, SignerName,
};
use crate::ids::{Epoch, FederationId, NodeId};
use crate::kernel::{self, CoreRecord, NodeRecord};
use crate::replica::{Replica, ReplicaError};
use crate::wire::v1::{Command, CommandBody, Leaf, PUBLIC_BYTES_MAX};
use crate::wire::{DecodeError, decode, encode};

const VERSION: u8 = 1;
/// Cosignatures of each signer that are held against its next ones.
const REMEMBERED: usize = 64;

/// How a node can break its word.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Breach {
    /// As a core node or a witness, about the ledger.
    TwoHistories,
    /// As an origin, under one number of its stream.
    TwoCommands,
}

/// See the module's header.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Evidence {
    /// Both of one epoch, each with the signer's cosignature.
    Checkpoints {
        signer: NodeId,
        a: SignedCheckpoint,
        b: SignedCheckpoint,
    },
    Commands {
        a: Command,
        b: Command,
    },
}

#[derive(Serialize, Deserialize)]
struct EvidenceWire {
    version: u8,
    evidence: Evidence,
}

/// Why something is no evidence.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum EvidenceError {
    #[error("the two messages are not from this federation, the same epoch or the same stream position")]
    Unrelated,
    #[error("the two messages do not conflict: an honest node could have signed both")]
    Compatible,
    #[error("one of the two messages is not signed by the node")]
    NotSigned,
    #[error(transparent)]
    Cosignature(#[from] CosignatureError),
}

impl Evidence {
    /// What `command` proves beside the ledger that is here, where that has another one under the same number.
    pub fn against(replica: &Replica, command: &Command) -> Result<Option<Self>, ReplicaError> {
        let CommandBody { stream, sequence, .. } = &command.body;
        let Some(placed) = replica.placed(stream, *sequence)? else { return Ok(None) };
        let Some(entry) = replica.entry(placed.index)? else { return Ok(None) };
        let evidence = Self::Commands { a: Leaf::from_bytes(&entry.leaf)?.command, b: command.clone() };
        let record = kernel::node(replica.view(), &stream.node)?;
        let convicts = record.is_some_and(|record| evidence.verify(replica.federation(), &record, None).is_ok());
        Ok(convicts.then_some(evidence))
    }

    /// Reads it; [`Self::verify`] says whether it convicts anybody.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let what = "evidence";
        let wire: EvidenceWire = decode(what, bytes, PUBLIC_BYTES_MAX)?;
        match wire.version {
            VERSION => Ok(wire.evidence),
            got => Err(DecodeError::UnknownVersion { what, got }),
        }
    }

    /// As an entry's public part. Two commands may be too long for one.
    pub fn to_bytes(&self) -> Vec<u8> {
        encode(&EvidenceWire { version: VERSION, evidence: self.clone() })
    }

    /// Whom it speaks of.
    pub const fn accused(&self) -> NodeId {
        match self {
            Self::Checkpoints { signer, .. } => *signer,
            Self::Commands { a, .. } => a.body.stream.node,
        }
    }

    pub const fn breach(&self) -> Breach {
        match self {
            Self::Checkpoints { .. } => Breach::TwoHistories,
            Self::Commands { .. } => Breach::TwoCommands,
        }
    }

    /// The epoch of the checkpoints.
    pub const fn epoch(&self) -> Option<Epoch> {
        match self {
            Self::Checkpoints { a, .. } => Some(a.checkpoint().epoch),
            Self::Commands { .. } => None,
        }
    }

    /// Whether it convicts the node that the ledger knows as `accused`, whichever keys it had then. `core` is that of
    /// [`Self::epoch`]: who had no seat in it signed as a witness.
    pub fn verify(
        &self,
        federation: FederationId,
        accused: &NodeRecord,
        core: Option<&CoreRecord>,
    ) -> Result<(), EvidenceError> {
        match self {
            Self::Checkpoints { a, b, .. } => {
                let (first, second) = (signed_by(accused, a)?, signed_by(accused, b)?);
                let (a, b) = (a.checkpoint(), b.checkpoint());
                if a.federation != federation || b.federation != federation || a.epoch != b.epoch {
                    return Err(EvidenceError::Unrelated);
                }
                let node = accused.join.node_id();
                let convicts = match core.is_some_and(|core| core.seats.iter().any(|seat| seat.node == node)) {
                    true => contradict((a, first), (b, second)),
                    // Of the digest it has only the core's word.
                    false => a.size == b.size && a.root != b.root,
                };
                if convicts { Ok(()) } else { Err(EvidenceError::Compatible) }
            }
            Self::Commands { a, b } => {
                let place = |command: &Command| (command.body.stream, command.body.sequence);
                if place(a) != place(b) {
                    return Err(EvidenceError::Unrelated);
                }
                if a.body == b.body {
                    return Err(EvidenceError::Compatible);
                }
                match accused.has_signed(federation, a) && accused.has_signed(federation, b) {
                    true => Ok(()),
                    false => Err(EvidenceError::NotSigned),
                }
            }
        }
    }
}

/// The accused node's cosignature on a checkpoint, verified.
fn signed_by<'a>(accused: &NodeRecord, signed: &'a SignedCheckpoint) -> Result<&'a Cosignature, EvidenceError> {
    let name: SignerName = accused.join.join.name.parse()?;
    let its = |cosignature: &'a Cosignature| {
        let key = accused.all_keys().map(|keys| &keys.checkpoint).find(|key| cosignature.claims(&name, key))?;
        Some((cosignature, key))
    };
    let (cosignature, key) = signed.cosignatures().iter().find_map(its).ok_or(EvidenceError::NotSigned)?;
    cosignature.verify(signed.checkpoint(), key)?;
    Ok(cosignature)
}

/// Whether no guard lets a signer sign both within one epoch: one size has one content, and sizes and times grow together.
fn contradict((a, by_a): (&Checkpoint, &Cosignature), (b, by_b): (&Checkpoint, &Cosignature)) -> bool {
    match a.size.cmp(&b.size) {
        std::cmp::Ordering::Less => by_a.time_seconds() > by_b.time_seconds(),
        std::cmp::Ordering::Equal => a != b,
        std::cmp::Ordering::Greater => by_a.time_seconds() < by_b.time_seconds(),
    }
}

/// What two certificates of one core prove against who signed both.
pub fn between(core: &Core, a: &Certificate, b: &Certificate) -> Vec<Evidence> {
    let mut watch = Watch::default();
    let signed = [a, b].into_iter().flat_map(|certificate| {
        let cosignatures = certificate.signed().cosignatures().iter();
        cosignatures.filter_map(|one| Some((core.signer_of(one)?, certificate.checkpoint(), one)))
    });
    signed.filter_map(|(member, checkpoint, cosignature)| watch.saw(member, checkpoint, cosignature)).collect()
}

/// Holds what each core node signs against what it signed before. Bounded: the last cosignatures of each in one epoch.
#[derive(Debug, Default)]
pub struct Watch {
    seen: BTreeMap<NodeId, VecDeque<(Checkpoint, Cosignature)>>,
    convicted: BTreeSet<NodeId>,
}

impl Watch {
    /// A member's cosignature, which was verified. What convicts the member is told once.
    pub fn saw(&mut self, member: &CoreMember, checkpoint: &Checkpoint, cosignature: &Cosignature) -> Option<Evidence> {
        let seen = self.seen.entry(member.node).or_default();
        if seen.iter().any(|(before, by)| (before, by) == (checkpoint, cosignature)) {
            return None;
        }
        seen.retain(|(before, _)| before.epoch == checkpoint.epoch);
        let before = seen.iter().find(|(before, by)| contradict((before, by), (checkpoint, cosignature))).cloned();
        if seen.len() == REMEMBERED {
            seen.pop_front();
        }
        seen.push_back((*checkpoint, cosignature.clone()));
        let (before, by) = before.filter(|_| !self.convicted.contains(&member.node))?;
        let a = SignedCheckpoint::new(before, vec![by]).ok()?;
        let b = SignedCheckpoint::new(*checkpoint, vec![cosignature.clone()]).ok()?;
        self.convicted.insert(member.node);
        Some(Evidence::Checkpoints { signer: member.node, a, b })
    }
}
