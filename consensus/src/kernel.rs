//! The kernel of the replicated machine: membership, streams, time, protocol version. Pure: `(state, entry) ->
//! changes and outcome`. The domain machine is nested under its own key prefix and sees only what it may.
//!
//! Invariants:
//! 1. Each stream's commands take effect exactly once and in the order of their numbers (P2).
//! 2. A command takes effect only with a valid signature of an active node that may write (P3).
//! 3. A command that was accepted into its stream consumes its number, whether the domain applied or rejected it;
//!    one that was refused (stranger, bad signature, gap, repeat) changes nothing.
//! 4. Time is the entry's time and never goes backwards within an epoch ([`rewinds`]).
//! 5. The state says of each entry that did not take effect why: so the core signs for that too, and whoever has the state
//!    and the entries need not apply them.
//!
//! Behind the two letters of its family, a key is as good as random wherever there are many of one: by that it has its
//! bucket in the digest ([`crate::digest`]).
//!
//! State keys (under [`KERNEL`]): `n` node, `a` change of the membership that waits for approvals, `d` one that took effect, `m` the
//! newest of them, or of a node's keys, `i` newest incarnation, `s` stream, `c` core, `e` how an epoch ended, `v` protocol version, `w` the newest
//! that a node knows, `t` time of the newest entry, `T` rewinds, `x` what became of an entry that did not take effect, `b` who broke its
//! word, `z` an entry whose sealed body is erased, `K` the approval of shared keys. The domain's keys lie under [`DOMAIN`].

use std::cmp::Ordering;
use std::sync::Arc;

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_storage::engine::{EngineError, KeyBytes};

use crate::ids::{Epoch, FederationId, Hash, Incarnation, Lane, LedgerIndex, NodeId, Sequence, Stream, UnixMillis};
use crate::keys::{self, KeyError, PublicKey};
use crate::state::Transaction;
use crate::wire::v1::{Command, CommandBody, Genesis, Kind, Leaf, NodeKeys, Role, SignedJoin, SiteDeclaration};
use crate::wire::{DecodeError, encode, own, with_encoded};

pub mod addresses;
pub mod convictions;
pub mod custody;
pub mod epochs;
pub mod erasure;
pub mod gates;
pub mod membership;
pub mod quotas;
pub mod rewinds;
pub mod rotation;
pub mod sites;
pub mod succession;

use erasure::Term;
use quotas::Used;
use rotation::EarlierKeys;
use succession::Succession;

/// First byte of the kernel's keys.
pub const KERNEL: u8 = b'k';
/// First byte of the domain's keys.
pub const DOMAIN: u8 = b'd';
/// Signatures that are verified at once: more would save little, and one that is bad costs the others this advantage.
pub const VERIFIED_TOGETHER: usize = 512;

/// Does nothing; consumes its number. Fills a place or proves that a stream is alive.
pub const KIND_NOTHING: Kind = Kind(1);
/// Proposes or approves a change of the membership ([`membership::Proposed`]).
pub const KIND_MEMBERSHIP: Kind = Kind(2);
/// Says which protocol version a node's software knows ([`gates::Knows`]).
pub const KIND_KNOWS: Kind = Kind(3);
/// Begins a new epoch ([`crate::recovery`]). Nobody's node sends it.
pub const KIND_RECOVERY: Kind = Kind(4);
/// Convicts a node of having broken its word ([`crate::evidence`]).
pub const KIND_EVIDENCE: Kind = Kind(5);
/// Changes a node's own keys ([`rotation`]).
pub const KIND_KEYS: Kind = Kind(6);
/// Changes a node's own addresses ([`addresses`]).
pub const KIND_ADDRESSES: Kind = Kind(7);

/// Why a command changed nothing though it consumed its number. The numbers are kept in the ledger's outcomes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rejection(pub u16);

impl Rejection {
    /// The kind is not known, or not yet activated.
    pub const UNKNOWN_KIND: Rejection = Rejection(1);
    /// The public bytes are not what the kind asks for.
    pub const MALFORMED: Rejection = Rejection(2);
    /// The kind is known but its behaviour is not active in this federation.
    pub const NOT_ACTIVE: Rejection = Rejection(3);
    /// The node is not known.
    pub const NO_SUCH_NODE: Rejection = Rejection(4);
    /// It is so already, this node has said so before, or it was removed for good.
    pub const NO_CHANGE: Rejection = Rejection(5);
    /// Another node has the name or one of the keys.
    pub const TAKEN: Rejection = Rejection(6);
    /// It concerns a core node.
    pub const CORE_NODE: Rejection = Rejection(7);
    /// Shared keys need protocol 3 on every node that writes, and a core of three.
    pub const CANNOT_SHARE: Rejection = Rejection(13);
    /// Too few other nodes hold a share of some key.
    pub const KEY_HOLDER: Rejection = Rejection(14);
    /// A node can't be in the core: it may only read, is not active, is named twice, or its name or key would not do.
    pub const NO_CORE_NODE: Rejection = Rejection(8);
    /// The software of too many nodes does not know that protocol version.
    pub const NOT_KNOWN: Rejection = Rejection(9);
    /// It does not show that the node broke its word.
    pub const NO_EVIDENCE: Rejection = Rejection(10);
    /// Another node represents the site.
    pub const SITE_TAKEN: Rejection = Rejection(11);
    /// The node would have too many sites or one twice, or a legal name is invalid.
    pub const INVALID_SITES: Rejection = Rejection(12);
    /// The node cannot take over a site, or the site cannot be a custodian.
    pub const NO_SUCCESSOR: Rejection = Rejection(20);
    /// Only a removed node gets a custodian.
    pub const NOT_REMOVED: Rejection = Rejection(21);
    /// The first number that belongs to the domain.
    pub const DOMAIN_FIRST: u16 = 256;
}

/// Why a command was refused without consuming its number.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Refusal {
    /// Its node was never a member.
    UnknownOrigin,
    /// Its node may only read.
    ReadOnly,
    /// The signature is not that of its node's command key.
    BadSignature,
    /// The node has opened a newer incarnation.
    StaleIncarnation,
    /// Commands before it are missing; send those first.
    Gap { expected: Sequence },
    /// The number is taken; by the same command or by another, which [`Replica`](crate::replica::Replica) tells.
    Repeated,
    /// It is not the recovery that goes on from here.
    NoRecovery,
    /// Its node is suspended or was removed.
    NotActive,
    /// Its node has written as much as it may in a day. The next day it is taken.
    OverQuota,
}

/// What became of one command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Outcome {
    Applied,
    Rejected(Rejection),
    Refused(Refusal),
}

/// What the ledger knows of a node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeRecord {
    pub join: SignedJoin,
    pub role: Role,
    pub standing: Standing,
    /// So many times the usual quota ([`quotas`]).
    pub quota: u16,
    /// Those that count now. It joined with others where it has changed them since ([`rotation`]).
    pub keys: NodeKeys,
    /// The newest last.
    pub earlier: Vec<EarlierKeys>,
    /// Sites that its ticket does not name. They are not part of the released encoding: [`sites`] stores them after it.
    #[serde(skip)]
    pub added_sites: Vec<SiteDeclaration>,
    /// Stored after the added sites.
    #[serde(skip)]
    pub succession: Succession,
}

impl NodeRecord {
    pub const fn new(join: SignedJoin) -> Self {
        let (role, keys, standing) = (join.join.role, join.join.keys, Standing::Active);
        let succession = Succession::NONE;
        Self { join, role, standing, quota: 1, keys, earlier: Vec::new(), added_sites: Vec::new(), succession }
    }

    pub const fn is_active(&self) -> bool {
        matches!(self.standing, Standing::Active)
    }
}

/// Whether a node is heard.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Standing {
    Active,
    /// Until it is resumed.
    Suspended,
    /// For good.
    Removed,
}

/// A core node by its Raft id, which is never reused.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoreSeat {
    pub raft_id: u64,
    pub node: NodeId,
    /// Where the others of the core reach it: host and port.
    pub address: String,
    /// By which it signs for this core.
    pub checkpoint_key: PublicKey,
}

/// The core that certifies in this epoch.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct CoreRecord {
    pub epoch: Epoch,
    pub seats: Vec<CoreSeat>,
}

/// The domain's part of the entry at hand. Sealed bodies are not in it: the machine orders and keeps them, and a
/// body that was erased must not change what the entry did.
pub struct Entry<'a> {
    pub federation: FederationId,
    pub index: LedgerIndex,
    pub time: UnixMillis,
    pub origin: &'a NodeRecord,
    pub node: NodeId,
    pub body: &'a CommandBody,
    /// The version by which it is applied ([`gates`]).
    pub protocol: u32,
}

/// What the domain machine says of a command that the kernel let through.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    Applied,
    /// The sealed body of this earlier entry is to be erased everywhere.
    Erases(LedgerIndex),
    Rejected(Rejection),
}

/// The machine nested in the kernel. Pure and deterministic; it reads and writes only keys under [`DOMAIN`].
pub trait Domain: Send + Sync + 'static {
    /// Sets up the state at the founding; refuses parameters that it cannot read.
    fn found(&self, parameters: &[u8], state: &mut Transaction<'_>) -> Result<(), DecodeError>;
    /// Applies one command of a domain kind.
    fn apply(&self, entry: &Entry<'_>, state: &mut Transaction<'_>) -> Result<Verdict, EngineError>;
    /// How long sealed bodies are kept, by the founding's parameters; `None`: until something erases them.
    fn term(&self, _parameters: &[u8]) -> Result<Option<Term>, DecodeError> {
        Ok(None)
    }
}

fn key(parts: &[&[u8]]) -> KeyBytes {
    let mut key = KeyBytes::new();
    key.push(KERNEL);
    parts.iter().for_each(|part| key.extend_from_slice(part));
    key
}

fn node_bytes(node: &NodeId) -> [u8; 33] {
    let mut bytes = [0; 33];
    bytes[..32].copy_from_slice(node.hash().as_bytes());
    bytes[32] = node.hash().algorithm().into();
    bytes
}

fn node_key(node: &NodeId) -> KeyBytes {
    key(&[b"n", &node_bytes(node)])
}

fn stream_key(stream: &Stream) -> KeyBytes {
    let incarnation = stream.incarnation.0.to_be_bytes();
    key(&[b"s", &node_bytes(&stream.node), &incarnation, &[stream.lane.into()]])
}

/// Anything that the kernel's state can be read from: a transaction or an engine's view.
pub trait StateRead {
    fn read(&self, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError>;
    fn read_prefix(&self, prefix: &[u8], limit: usize) -> Result<tessera_storage::engine::Pairs, EngineError>;
    /// A value as this machine wrote it ([`own`]).
    fn value<T: DeserializeOwned>(&self, key: &[u8]) -> Result<Option<T>, EngineError> {
        Ok(self.read(key)?.map(|bytes| own(&bytes)))
    }
    /// As [`node`], where the same one is asked for with each of its commands.
    fn origin(&self, id: &NodeId) -> Result<Option<Arc<NodeRecord>>, EngineError> {
        Ok(node(self, id)?.map(Arc::new))
    }
}

impl StateRead for Transaction<'_> {
    fn read(&self, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.get(key)
    }
    fn read_prefix(&self, prefix: &[u8], limit: usize) -> Result<tessera_storage::engine::Pairs, EngineError> {
        self.scan_prefix(prefix, limit)
    }
    fn value<T: DeserializeOwned>(&self, key: &[u8]) -> Result<Option<T>, EngineError> {
        self.look(key, own)
    }
    fn origin(&self, id: &NodeId) -> Result<Option<Arc<NodeRecord>>, EngineError> {
        self.decoded(&node_key(id), NodeRecord::from_stored)
    }
}

impl StateRead for dyn tessera_storage::engine::View + '_ {
    fn read(&self, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.get(crate::state::STATE, key)
    }
    fn read_prefix(&self, prefix: &[u8], limit: usize) -> Result<tessera_storage::engine::Pairs, EngineError> {
        self.scan_prefix(crate::state::STATE, prefix, limit)
    }
}

/// The record of a node, active or not.
pub fn node(state: &(impl StateRead + ?Sized), id: &NodeId) -> Result<Option<NodeRecord>, EngineError> {
    Ok(state.read(&node_key(id))?.as_deref().map(NodeRecord::from_stored))
}

/// Nodes that a federation can have; a bound for listing them.
pub const NODES_MAX: usize = 100_000;

/// All nodes in the order of their ids.
pub fn nodes(state: &(impl StateRead + ?Sized)) -> Result<Vec<NodeRecord>, EngineError> {
    Ok(state.read_prefix(&key(&[b"n"]), NODES_MAX)?.iter().map(|(_, value)| NodeRecord::from_stored(value)).collect())
}

/// The core of the present epoch. It signs as soon as the one before has certified the change ([`epochs`]).
///
/// # Panics
/// When the state was never founded.
pub fn core(state: &(impl StateRead + ?Sized)) -> Result<CoreRecord, EngineError> {
    Ok(own(&state.read(&key(&[b"c"]))?.expect("a founded state has a core")))
}

/// Whether a change of this key may change who certifies: the core's record, or that of any node.
pub(crate) fn concerns_core(key: &[u8]) -> bool {
    key.starts_with(&[KERNEL, b'c']) || key.starts_with(&[KERNEL, b'n'])
}

/// What the ledger knows of a stream.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StreamRecord {
    /// The number that its next command must carry.
    pub next: Sequence,
    /// What its node has written in this lane, in this incarnation or the one before.
    pub used: Used,
}

pub fn stream_record(state: &(impl StateRead + ?Sized), stream: &Stream) -> Result<StreamRecord, EngineError> {
    if let Some(record) = state.value(&stream_key(stream))? {
        return Ok(record);
    }
    let Some(newest) = incarnation(state, &stream.node)? else { return Ok(StreamRecord::default()) };
    let before = state.read(&stream_key(&Stream { incarnation: newest, ..*stream }))?;
    let used = before.map_or_else(Used::default, |bytes| own::<StreamRecord>(&bytes).used);
    Ok(StreamRecord { next: Sequence(0), used })
}

/// The number that the stream's next command must carry.
pub fn next_sequence(state: &(impl StateRead + ?Sized), stream: &Stream) -> Result<Sequence, EngineError> {
    Ok(state.value(&stream_key(stream))?.map_or(Sequence(0), |record: StreamRecord| record.next))
}

/// The newest incarnation that the ledger has seen of a node.
pub fn incarnation(state: &(impl StateRead + ?Sized), id: &NodeId) -> Result<Option<Incarnation>, EngineError> {
    state.value(&key(&[b"i", &node_bytes(id)]))
}

/// Whether a node has written in an incarnation between these two.
pub fn has_incarnation_between(
    state: &(impl StateRead + ?Sized),
    id: &NodeId,
    after: Incarnation,
    before: Incarnation,
) -> Result<bool, EngineError> {
    let streams = state.read_prefix(&key(&[b"s", &node_bytes(id)]), usize::MAX)?;
    // A stream's key ends with its incarnation and its lane.
    let incarnation_of = |key: &[u8]| Some(u32::from_be_bytes(*key.split_last()?.1.last_chunk::<4>()?));
    Ok(streams.iter().filter_map(|(key, _)| incarnation_of(key)).any(|it| after.0 < it && it < before.0))
}

/// The time of the newest entry; that of the founding before the first.
pub fn time(state: &(impl StateRead + ?Sized)) -> Result<UnixMillis, EngineError> {
    Ok(state.value(&key(&[b"t"]))?.unwrap_or(UnixMillis(0)))
}

/// Writes the founding state of `genesis`, which must have been verified.
pub fn found(genesis: &Genesis, domain: &dyn Domain, state: &mut Transaction<'_>) -> Result<(), DecodeError> {
    let mut seats = Vec::new();
    for signed in &genesis.joins {
        let id = signed.node_id();
        let record = NodeRecord::new(signed.clone());
        record.store(state);
        if record.role == Role::Core {
            let address = signed.join.core_address.clone().unwrap_or_default();
            let checkpoint_key = record.keys.checkpoint;
            seats.push(CoreSeat { raft_id: seats.len() as u64 + 1, node: id, address, checkpoint_key });
        }
    }
    state.put(key(&[b"c"]), encode(&CoreRecord { epoch: Epoch(0), seats }));
    gates::raise(gates::PROTOCOL_VERSION_AT_FOUNDING, state);
    state.put(key(&[b"t"]), encode(&genesis.created));
    domain.found(&genesis.domain, state)?;
    state.keep_command();
    Ok(())
}

/// Remembers signatures that were verified, so that a core node verifies each once and not at every step.
pub trait Verified {
    fn contains(&self, fingerprint: &Hash) -> bool;
    fn insert(&self, fingerprint: Hash);
}

fn fingerprint(command: &Command, signer: &PublicKey) -> Hash {
    with_encoded(&(signer, command), |bytes| Hash::sha256(&[bytes]))
}

/// Verifies the signatures of these commands together, which takes half the time, so that [`admit`] finds them verified. Where one
/// is bad, those beside it are left to be verified there.
pub fn verify_ahead<'c>(
    federation: FederationId,
    commands: impl Iterator<Item = &'c Command>,
    state: &(impl StateRead + ?Sized),
    verified: &dyn Verified,
) -> Result<(), EngineError> {
    let commands: Vec<&Command> = commands.collect();
    if commands.len() < 2 {
        return Ok(());
    }
    let (mut fingerprints, mut unknown) = (Vec::new(), Vec::new());
    for command in commands {
        let Some(origin) = state.origin(&command.body.stream.node)? else { continue };
        let signer = origin.keys.command;
        let fingerprint = fingerprint(command, &signer);
        if !verified.contains(&fingerprint) {
            fingerprints.push(fingerprint);
            unknown.push(command.signed(federation, &signer));
        }
    }
    for (fingerprints, signed) in fingerprints.chunks(VERIFIED_TOGETHER).zip(unknown.chunks(VERIFIED_TOGETHER)) {
        // A single one is as well verified where it is judged.
        if signed.len() > 1 && keys::all_good(signed) {
            fingerprints.iter().for_each(|fingerprint| verified.insert(*fingerprint));
        }
    }
    Ok(())
}

/// Whether a command is one that the state lets in. The same check stands before the proposal and in [`apply`]; only the
/// last one decides.
pub fn admit(
    federation: FederationId,
    body: &Command,
    state: &(impl StateRead + ?Sized),
    verified: &dyn Verified,
) -> Result<Result<Arc<NodeRecord>, Refusal>, EngineError> {
    let (stream, signed) = (&body.body.stream, signer(federation, body, state, verified)?);
    let Ok(record) = signed else { return Ok(signed) };
    if !record.is_active() {
        return Ok(Err(Refusal::NotActive));
    }
    if incarnation(state, &stream.node)?.is_some_and(|newest| stream.incarnation < newest) {
        return Ok(Err(Refusal::StaleIncarnation));
    }
    Ok(Ok(record))
}

/// The first part of [`admit`]: the node that signed a command, if it is one that ever may write. Nothing else keeps a command out
/// of the Raft log, for what was sound when the leader took it may not hold that up.
pub fn signer(
    federation: FederationId,
    body: &Command,
    state: &(impl StateRead + ?Sized),
    verified: &dyn Verified,
) -> Result<Result<Arc<NodeRecord>, Refusal>, EngineError> {
    let Some(record) = state.origin(&body.body.stream.node)? else {
        return Ok(Err(Refusal::UnknownOrigin));
    };
    if record.role == Role::Observer {
        return Ok(Err(Refusal::ReadOnly));
    }
    let signer = &record.keys.command;
    let fingerprint = fingerprint(body, signer);
    if !verified.contains(&fingerprint) {
        match body.verify(federation, signer) {
            Ok(()) => verified.insert(fingerprint),
            Err(
                KeyError::BadSignature
                | KeyError::Malformed
                | KeyError::UnknownAlgorithm(_)
                | KeyError::SignatureLength(_),
            ) => {
                return Ok(Err(Refusal::BadSignature));
            }
        }
    }
    Ok(Ok(record))
}

fn outcome_key(index: LedgerIndex) -> KeyBytes {
    key(&[b"x", &index.0.to_le_bytes()])
}

/// What became of an entry that this state has behind it.
pub fn outcome(state: &(impl StateRead + ?Sized), index: LedgerIndex) -> Result<Outcome, EngineError> {
    Ok(state.value(&outcome_key(index))?.unwrap_or(Outcome::Applied))
}

/// Applies one leaf, by this version of the protocol.
pub fn apply(
    federation: FederationId,
    (index, protocol): (LedgerIndex, u32),
    leaf: &Leaf,
    domain: &dyn Domain,
    verified: &dyn Verified,
    state: &mut Transaction<'_>,
) -> Result<Outcome, EngineError> {
    let outcome = take_effect(federation, (index, protocol), leaf, domain, verified, state)?;
    if outcome != Outcome::Applied {
        state.put(outcome_key(index), encode(&outcome));
        state.keep_command();
    }
    Ok(outcome)
}

fn take_effect(
    federation: FederationId,
    (index, protocol): (LedgerIndex, u32),
    leaf: &Leaf,
    domain: &dyn Domain,
    verified: &dyn Verified,
    state: &mut Transaction<'_>,
) -> Result<Outcome, EngineError> {
    let body = &leaf.command.body;
    if epochs::begins_one(federation, &leaf.command) {
        return epochs::begin(federation, index, leaf, state);
    }
    let origin = match admit(federation, &leaf.command, state, verified)? {
        Ok(origin) => origin,
        Err(refusal) => return Ok(Outcome::Refused(refusal)),
    };
    let stream = stream_record(state, &body.stream)?;
    match body.sequence.cmp(&stream.next) {
        Ordering::Less => return Ok(Outcome::Refused(Refusal::Repeated)),
        Ordering::Greater => return Ok(Outcome::Refused(Refusal::Gap { expected: stream.next })),
        Ordering::Equal => {}
    }
    let time = time(state)?.max(leaf.time);
    let Some(used) = stream.used.with(body, time, origin.quota) else {
        return Ok(Outcome::Refused(Refusal::OverQuota));
    };
    state.put(key(&[b"t"]), encode(&time));
    if incarnation(state, &body.stream.node)? != Some(body.stream.incarnation) {
        for lane in Lane::ALL {
            let stream = Stream { lane, ..body.stream };
            state.put(stream_key(&stream), encode(&stream_record(state, &stream)?));
        }
        state.put(key(&[b"i", &node_bytes(&body.stream.node)]), encode(&body.stream.incarnation));
    }
    state.put(stream_key(&body.stream), encode(&StreamRecord { next: body.sequence.next(), used }));
    state.keep_command();
    let entry = Entry { federation, index, time, origin: &origin, node: body.stream.node, body, protocol };
    let verdict = match body.kind.is_kernel() {
        true => apply_kernel(federation, &entry, state)?,
        false => domain.apply(&entry, state)?,
    };
    if let Verdict::Rejected(rejection) = verdict {
        state.drop_command();
        return Ok(Outcome::Rejected(rejection));
    }
    if let Verdict::Erases(erased) = verdict {
        erasure::erase(erased, index, state);
    }
    state.keep_command();
    Ok(Outcome::Applied)
}

fn apply_kernel(
    federation: FederationId,
    entry: &Entry<'_>,
    state: &mut Transaction<'_>,
) -> Result<Verdict, EngineError> {
    Ok(match entry.body.kind {
        KIND_NOTHING => Verdict::Applied,
        KIND_MEMBERSHIP => membership::approve(entry, state)?,
        KIND_KNOWS => gates::note(entry, state)?,
        KIND_EVIDENCE => convictions::convict(federation, entry, state)?,
        KIND_KEYS => rotation::rotate(federation, entry, state)?,
        KIND_ADDRESSES => addresses::change(entry, state),
        _ => Verdict::Rejected(Rejection::UNKNOWN_KIND),
    })
}
