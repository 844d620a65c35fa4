//! Recovery: how a core that can't certify any more begins anew, in the next epoch (DESIGN section 5).
//!
//! Each operator has the node make a [`Statement`]: it signs nothing more for the epoch, says what it knows to be certified
//! and what it signed last, and who is to be the next core. A quorum of statements that name the same next core is a
//! [`Recovery`], and needs no other decision: the ledger goes on behind the newest certificate that the statements know or
//! make up together. The recovery itself is the first entry there, so every follower can read why the core changed, and
//! check it. What was committed beyond is void; the outboxes send it again.
//!
//! Invariants:
//! 1. A statement leaves only after the guard record that ends the epoch for its signer is on the disk. So a quorum of them
//!    leaves too few to certify anything in that epoch.
//! 2. A recovery has one [`Recovery::leaf`], the same for whoever makes it from the same statements.
//! 3. Different quorums of statements make different recoveries, and a liar can make more of them. So nobody but the operators'
//!    own nodes acts on one that the next core has not certified as an entry ([`EpochProof`]).
//! 4. Its time lies between those of two honest signers, whatever time liars state.
//! 5. It sets the ledger's time back only if every statement asks for that ([`rewind`]).
//!
//! What was certified may be void all the same, if none of those who make statements heard of it: one liar is enough who
//! collected signatures and says nothing. [`Recovery::may_miss_a_certificate`] says when that is possible. Whoever holds such a certificate is told that its ledger
//! is void, and follows anew.
//!
//! Not here: how a replica takes the void entries back ([`crate::replica::recovering`]).

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::certify::Identity;
use crate::checkpoint::{
    CORE_MEMBERS_MAX, Certificate, CertificateError, Checkpoint, Core, CoreError, Cosignature, GuardRefusal,
    SignedCheckpoint, SigningGuard, cosign,
};
use crate::follow::check_entry;
use crate::ids::{Epoch, FederationId, Hash, Incarnation, Lane, LedgerIndex, NodeId, Sequence, Stream, UnixMillis};
use crate::kernel::KIND_RECOVERY;
use crate::keys::{Context, KeyAlgorithm, KeyError, Signature};
use crate::merkle::{self, Frontier, PROOF_HASHES_MAX};
use crate::replica::LedgerEntry;
use crate::wire::bounded::at_most;
use crate::wire::v1::{Command, CommandBody, Leaf, PUBLIC_BYTES_MAX};
use crate::wire::{DecodeError, decode, encode};

const VERSION: u8 = 1;
/// Marks a statement that asks to set the time back. Programs before protocol 4 reject it.
const REWIND_VERSION: u8 = 4;
/// What an operator gives as the reason, for those who read the ledger later.
pub const REASON_BYTES_MAX: usize = 256;
/// Entries that a [`Decision`] brings along, with their sealed bodies.
pub const DECISION_BYTES_MAX: usize = 64 * 1024 * 1024;

/// What one core node's operator says at the end of an epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Statement {
    pub version: u8,
    pub node: NodeId,
    /// This node signs nothing more for it.
    pub ends: Epoch,
    /// Nor for any before this one, which is the next, unless another statement names a later one.
    pub begins: Epoch,
    /// The newest certificate that it knows.
    pub certified: SignedCheckpoint,
    /// What it signed last, where that lies beyond.
    pub signed: Option<SignedCheckpoint>,
    /// Whether it signed such in a later epoch too, which is given up as well.
    pub signed_later: bool,
    /// The next core: members of the present one, in the order of their turns.
    #[serde(deserialize_with = "at_most::<_, _, CORE_MEMBERS_MAX>")]
    pub next: Vec<NodeId>,
    pub time: UnixMillis,
    /// At most [`REASON_BYTES_MAX`].
    pub reason: String,
}

/// A statement under its node's checkpoint key: whoever signs for the ledger ends signing.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignedStatement {
    pub statement: Statement,
    pub signature: Signature,
}

/// A quorum's statements. See the module's header.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recovery {
    version: u8,
    /// In the order of their nodes.
    #[serde(deserialize_with = "at_most::<_, _, CORE_MEMBERS_MAX>")]
    statements: Vec<SignedStatement>,
}

/// What follows from a recovery.
#[derive(Clone, Debug)]
pub struct Decided {
    /// Up to here the ledger stands.
    pub base: Certificate,
    pub next: Core,
    /// Of the entry that the recovery becomes.
    pub time: UnixMillis,
}

/// Why statements are no recovery, or none for this core.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum RecoveryError {
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("it ends epoch {}, but the core is in epoch {}", got.0, core.0)]
    Epoch { got: Epoch, core: Epoch },
    #[error("{0:?} is not in the core of that epoch")]
    NotInCore(NodeId),
    #[error("the statement of {0:?} is not signed by its checkpoint key: {1}")]
    Signature(NodeId, KeyError),
    #[error("there are two statements from {0:?}; each core node makes only one")]
    Twice(NodeId),
    #[error("{got} core nodes made statements, {needed} are needed")]
    TooFew { got: usize, needed: usize },
    #[error("{0:?} and {1:?} name different next cores; agree on one, and make the statements again")]
    OtherNext(NodeId, NodeId),
    #[error("the next core is invalid: {0}")]
    Core(#[from] CoreError),
    #[error("the certificate in the statement of {0:?} is invalid: {1}")]
    Certificate(NodeId, CertificateError),
    #[error(
        "the statement of {0:?} carries signatures from outside the core, or other nodes' signatures where only its \
         own is allowed"
    )]
    OthersSignatures(NodeId),
    #[error(
        "two different ledgers of {0} entries are certified: more core nodes equivocated than the core can tolerate"
    )]
    TwoHistories(u64),
}

/// What one signer knows at the end of an epoch.
pub struct Knowledge<'a> {
    pub certified: &'a Certificate,
    /// The epoch that the ledger is in here: later than that of the certificate when one began, or was handed over to, that has
    /// certified nothing. It is given up then.
    pub present: Epoch,
    pub guard: &'a SigningGuard,
    /// The guard record as it was before the first statement about this epoch, if this is not the first.
    pub before: Option<&'a SigningGuard>,
}

/// Ends the epoch of the newest certificate for one signer. The record must be on the disk before the statement leaves.
pub fn end_epoch(
    signer: &Identity,
    Knowledge { certified, present, guard, before }: Knowledge<'_>,
    next: Vec<NodeId>,
    time: UnixMillis,
    reason: String,
) -> Result<(SignedStatement, SigningGuard), GuardRefusal> {
    let ends = certified.checkpoint().epoch;
    let beyond = |checkpoint: &Checkpoint| checkpoint.size > certified.checkpoint().size;
    // An epoch in which nothing was signed, and that has not begun, serves again.
    let unused = guard.last().filter(|(last, _)| last.epoch > present && !beyond(last)).map(|(last, _)| last.epoch);
    let signed_in = guard.last().map_or(present, |(last, _)| last.epoch.max(present));
    let begins = unused.unwrap_or(Epoch(signed_in.0.saturating_add(1)));
    let ended = match unused {
        Some(_) => guard.clone(),
        None => guard.begin_epoch(certified, begins)?,
    };
    let last = before.unwrap_or(guard).last();
    let signed = last.filter(|(checkpoint, _)| beyond(checkpoint)).and_then(|(checkpoint, time_seconds)| {
        let cosignature = cosign(checkpoint, &signer.name, &signer.checkpoint_key, *time_seconds);
        SignedCheckpoint::new(*checkpoint, vec![cosignature]).ok()
    });
    let signed_later = guard.last().is_some_and(|(last, _)| last.epoch > ends && beyond(last));
    let certified = certified.signed().clone();
    let (version, node) = (VERSION, signer.node);
    let statement = Statement { version, node, ends, begins, certified, signed, signed_later, next, time, reason };
    let signature = signer.checkpoint_key.sign(&Context::Approval(signer.federation), &encode(&statement));
    Ok((SignedStatement { statement, signature }, ended))
}

/// Makes the signer's own statement ask that the ledger return to the statement's time.
pub fn rewind(signer: &Identity, signed: SignedStatement) -> SignedStatement {
    let statement = Statement { version: REWIND_VERSION, ..signed.statement };
    let signature = signer.checkpoint_key.sign(&Context::Approval(signer.federation), &encode(&statement));
    SignedStatement { statement, signature }
}

impl Statement {
    /// Whether it asks to set the ledger's time back.
    pub const fn rewinds(&self) -> bool {
        self.version == REWIND_VERSION
    }
}

/// For a statement that asks for a rewind where none is possible.
pub(crate) const fn unexpected_rewind() -> RecoveryError {
    RecoveryError::Decode(DecodeError::UnknownVersion { what: "statement", got: REWIND_VERSION })
}

impl SignedStatement {
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let signed: Self = decode("statement", bytes, PUBLIC_BYTES_MAX)?;
        signed.validate()?;
        Ok(signed)
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        encode(self)
    }

    fn validate(&self) -> Result<(), DecodeError> {
        let Statement { version, reason, .. } = &self.statement;
        if ![VERSION, REWIND_VERSION].contains(version) {
            return Err(DecodeError::UnknownVersion { what: "statement", got: *version });
        }
        if reason.len() > REASON_BYTES_MAX {
            return Err(DecodeError::TooLong { what: "reason", got: reason.len(), limit: REASON_BYTES_MAX });
        }
        Ok(())
    }

    /// Form, signature, that its certificate is one and no more, and that what it signed last is its own.
    fn verify(&self, core: &Core, federation: FederationId) -> Result<Certificate, RecoveryError> {
        self.validate()?;
        let Statement { node, ends, begins, certified, signed: last, .. } = &self.statement;
        let may_begin = ends.0.saturating_add(1)..=ends.0.saturating_add(EPOCHS_LEFT_OUT_MAX);
        if *ends != core.epoch() || !may_begin.contains(&begins.0) {
            return Err(RecoveryError::Epoch { got: *ends, core: core.epoch() });
        }
        let member = core.member(node).ok_or(RecoveryError::NotInCore(*node))?;
        let signed =
            member.checkpoint_key.verify(&Context::Approval(federation), &encode(&self.statement), &self.signature);
        signed.map_err(|error| RecoveryError::Signature(*node, error))?;
        let is_own = |last: &SignedCheckpoint| match last.cosignatures() {
            [own] => {
                own.claims(&member.name, &member.checkpoint_key)
                    && own.verify(last.checkpoint(), &member.checkpoint_key).is_ok()
            }
            _ => false,
        };
        let certificate =
            certified.verify(core, federation).map_err(|error| RecoveryError::Certificate(*node, error))?;
        match last.as_ref().is_none_or(is_own) && certificate.signed() == certified {
            true => Ok(certificate),
            false => Err(RecoveryError::OthersSignatures(*node)),
        }
    }
}

/// Epochs that may have begun and certified nothing. A liar's word must not use up all numbers that there are.
const EPOCHS_LEFT_OUT_MAX: u32 = 1_000;

impl Recovery {
    /// From statements in any order. Whether they are enough, and agree, says [`Recovery::verify`].
    pub fn new(mut statements: Vec<SignedStatement>) -> Self {
        statements.sort_by_key(|signed| signed.statement.node);
        Self { version: VERSION, statements }
    }

    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let recovery: Self = decode("recovery", bytes, PUBLIC_BYTES_MAX)?;
        match recovery.version {
            VERSION => Ok(recovery),
            got => Err(DecodeError::UnknownVersion { what: "recovery", got }),
        }
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        encode(self)
    }

    pub fn statements(&self) -> impl Iterator<Item = &Statement> {
        self.statements.iter().map(|signed| &signed.statement)
    }

    /// The epoch that it ends, by its first statement.
    pub fn ends(&self) -> Option<Epoch> {
        self.statements().next().map(|statement| statement.ends)
    }

    /// Whether it sets the ledger's time back. The statements of a valid recovery agree on that.
    pub fn rewinds(&self) -> bool {
        self.statements().any(Statement::rewinds)
    }

    /// The record with which a signer enters the decided epoch.
    pub fn guard_for(&self, decided: &Decided, guard: SigningGuard) -> SigningGuard {
        // This fails if the signer's own statement has ended the epoch already.
        let entered = guard.begin_epoch(&decided.base, decided.next.epoch()).unwrap_or(guard);
        if self.rewinds() { entered.rewound(&decided.base, decided.next.epoch(), decided.time) } else { entered }
    }

    /// What operators compare before they go on: the same number, the same recovery.
    pub fn hash(&self) -> Hash {
        Hash::blake3(&[b"tessera/v1/recovery\0", &encode(self)])
    }

    /// What follows from it for the core whose epoch it ends.
    pub fn verify(&self, core: &Core, federation: FederationId) -> Result<Decided, RecoveryError> {
        let got = encode(self).len();
        if got > PUBLIC_BYTES_MAX {
            return Err(DecodeError::TooLong { what: "recovery", got, limit: PUBLIC_BYTES_MAX }.into());
        }
        let mut certificates = Vec::new();
        let mut before: Option<&Statement> = None;
        for signed in &self.statements {
            let statement = &signed.statement;
            if let Some(before) = before {
                if before.node >= statement.node {
                    return Err(RecoveryError::Twice(statement.node));
                }
                if before.rewinds() != statement.rewinds() {
                    return Err(unexpected_rewind());
                }
                if before.next != statement.next {
                    return Err(RecoveryError::OtherNext(before.node, statement.node));
                }
            }
            certificates.push(signed.verify(core, federation)?);
            before = Some(statement);
        }
        let (got, needed) = (self.statements.len(), core.threshold());
        let next = before.filter(|_| got >= needed).ok_or(RecoveryError::TooFew { got, needed })?.next.iter();
        let members = next.map(|node| core.member(node).cloned().ok_or(RecoveryError::NotInCore(*node)));
        let begins = self.statements().map(|statement| statement.begins).max().unwrap_or_default();
        let next = Core::new(begins, members.collect::<Result<_, _>>()?)?;
        certificates.extend(self.made_up(core, federation));
        let base = newest(certificates)?.ok_or(RecoveryError::TooFew { got, needed })?;
        let mut times: Vec<UnixMillis> = self.statements().map(|statement| statement.time).collect();
        times.sort_unstable();
        Ok(Decided { base, next, time: times[core.tolerated_liars()] })
    }

    /// Certificates that nobody put together before: what enough of the signers signed last.
    fn made_up(&self, core: &Core, federation: FederationId) -> Vec<Certificate> {
        let mut signed: BTreeMap<Checkpoint, Vec<Cosignature>> = BTreeMap::new();
        for last in self.statements().filter_map(|statement| statement.signed.as_ref()) {
            signed.entry(*last.checkpoint()).or_default().extend_from_slice(last.cosignatures());
        }
        let notes = signed.into_iter().filter_map(|(checkpoint, by)| SignedCheckpoint::new(checkpoint, by).ok());
        notes.filter_map(|note| note.verify(core, federation).ok()).collect()
    }

    /// Whether something newer than `base` may have been certified that no statement knows: so many have signed beyond it, or
    /// say nothing, or may lie.
    pub fn may_miss_a_certificate(&self, core: &Core, base: &Certificate) -> bool {
        let beyond = |statement: &&Statement| {
            let last = statement.signed.as_ref().map(|last| last.checkpoint().size);
            statement.signed_later || last.is_some_and(|last| last > base.checkpoint().size)
        };
        let (stated, signed) = (self.statements.len(), self.statements().filter(beyond).count());
        let silent = core.members().len().saturating_sub(stated);
        signed + silent + core.tolerated_liars().min(stated - signed) >= core.threshold()
    }

    /// Whether a core to which that of the ended epoch had handed over could go on without those who make statements: then two
    /// ledgers would be certified.
    pub fn may_be_two(&self, present: &Core) -> bool {
        let members = present.members().len();
        let stated = self.statements().filter(|statement| present.member(&statement.node).is_some()).count();
        members - stated + present.tolerated_liars().min(stated) >= present.threshold()
    }

    /// The entry that it becomes. No node signs it: the federation itself is its origin, and the statements are its proof.
    pub fn leaf(&self, federation: FederationId, decided: &Decided) -> Leaf {
        let body = CommandBody {
            version: crate::wire::v1::VERSION,
            kind: KIND_RECOVERY,
            stream: stream(federation, decided.next.epoch()),
            sequence: Sequence(0),
            public: self.to_bytes(),
            sealed: None,
        };
        let signature = Signature::from_parts(KeyAlgorithm::Ed25519, [0; 64]);
        Leaf { version: crate::wire::v1::VERSION, time: decided.time, command: Command { body, signature } }
    }

    /// The recovery in an entry, if it is one.
    pub fn of_leaf(leaf: &Leaf) -> Option<Result<Self, DecodeError>> {
        let body = &leaf.command.body;
        (body.kind == KIND_RECOVERY).then(|| Self::from_bytes(&body.public))
    }
}

/// The stream of the entry that begins an epoch.
fn stream(federation: FederationId, epoch: Epoch) -> Stream {
    Stream { node: NodeId::new(*federation.hash()), incarnation: Incarnation(epoch.0), lane: Lane::Urgent }
}

/// The newest certificate, if no two of them contradict each other.
fn newest(certificates: Vec<Certificate>) -> Result<Option<Certificate>, RecoveryError> {
    let mut newest: Option<Certificate> = None;
    for certificate in certificates {
        let theirs = certificate.checkpoint();
        if let Some(known) = newest.as_ref().map(Certificate::checkpoint)
            && known.size == theirs.size
            && known != theirs
        {
            return Err(RecoveryError::TwoHistories(known.size.0));
        }
        if newest.as_ref().is_none_or(|known| certificate.rank() > known.rank()) {
            newest = Some(certificate);
        }
    }
    Ok(newest)
}

/// What a follower needs to believe the next core: the recovery as the entry that it is, and that the next core certified it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct EpochProof {
    #[serde(with = "serde_bytes")]
    pub leaf: Vec<u8>,
    /// A certificate of the next core.
    pub note: String,
    /// RFC 6962 inclusion proof of the entry.
    #[serde(deserialize_with = "at_most::<_, _, PROOF_HASHES_MAX>")]
    pub proof: Vec<Hash>,
}

/// How an epoch ended, for a follower that knows its core.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum EpochEnd {
    /// Its core handed over to the next one: with the last entry that it certified, by this note.
    Handover {
        note: String,
    },
    Recovery(EpochProof),
}

/// What operators hand to every core node: the recovery, and the entries before it that a node may lack.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Decision {
    version: u8,
    pub recovery: Recovery,
    /// The last entries up to the newest certificate, and the tree before them, from which they lead to its root.
    pub entries: Vec<LedgerEntry>,
    before: Frontier,
}

impl Decision {
    /// `before` is the ledger's tree without the `entries`; of no matter where there are none.
    pub const fn new(recovery: Recovery, before: Frontier, entries: Vec<LedgerEntry>) -> Self {
        Self { version: VERSION, recovery, entries, before }
    }

    /// Whether the entries are the certified ones: who made the decision may have altered them.
    pub fn has_entries_of(&self, base: &Checkpoint) -> bool {
        let mut tree = self.before.clone();
        if tree.size().0.checked_add(self.entries.len() as u64) != Some(base.size.0) {
            return self.entries.is_empty();
        }
        let are_whole = self.entries.iter().all(|entry| {
            let is_whole = check_entry(LedgerIndex(tree.size().0), entry).is_ok();
            tree.push(merkle::leaf_hash(&entry.leaf));
            is_whole
        });
        self.entries.is_empty() || (are_whole && tree.root() == base.root)
    }

    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        let decision: Self = decode("decision", bytes, DECISION_BYTES_MAX)?;
        match decision.version {
            VERSION => Ok(decision),
            got => Err(DecodeError::UnknownVersion { what: "decision", got }),
        }
    }

    pub fn to_bytes(&self) -> Vec<u8> {
        encode(self)
    }
}
