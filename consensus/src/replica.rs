//! A node's copy of the ledger and of the machine's state: leaves, sealed bodies, Merkle nodes, digest, outcomes.
//!
//! Core nodes feed it committed batches, followers verified entries; from there both are the same. Invariants:
//! 1. Leaves, state, Merkle nodes and digest of one batch reach the engine in one atomic batch, together with what
//!    the caller adds (the Raft state machine's position), so that a crash leaves a whole prefix of the ledger.
//! 2. One writer: `append` holds the lock from the read of the state to the submit.
//! 3. The digest covers exactly the table [`STATE`]; it is kept incrementally and compared with what was certified.
//! 4. Nothing that is proved rests on a sealed body: those can be erased ([`bodies`]).
//!
//! Not here: who may be believed ([`crate::follow`], [`crate::certify`]), and what commands mean (the domain).

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, Engine, EngineError, Table, Ticket, View};
use tessera_storage::twin::TwinEngine;

use crate::certify::BatchEnd;
use crate::checkpoint::{Certificate, CertificateError, Checkpoint, NoteError, SignedCheckpoint};
use crate::ids::{Epoch, FederationId, Hash, LedgerIndex, LedgerSize, Sequence, Stream, UnixMillis};
use crate::kernel::erasure::Term;
use crate::kernel::gates::{self, PROTOCOL_VERSION};
use crate::kernel::{self, Domain, KIND_MEMBERSHIP, Outcome};
use crate::lock;
use crate::merkle::{self, Frontier};
use crate::recovery::RecoveryError;
use crate::state::{Change, Meanings, STATE, Transaction};
use crate::wire::v1::{self, CommandBody, Genesis, Kind, Leaf};
use crate::wire::{DecodeError, decode, encode, with_encoded};

pub mod arriving;
pub mod bodies;
pub mod judging;
pub mod keeping;
pub mod kept_digest;
pub mod reading;
pub mod recovering;
mod signers;
pub mod snapshots;
pub mod spans;
pub mod standing;
pub mod tiles;
mod verified;

use arriving::{DIGEST_NEXT, EXCHANGED, STATE_NEXT, TWINS};
use bodies::{LACKING, Pending, erased_by, forget_body, write_leaf};
pub use judging::CheckError;
use judging::Judging;
use keeping::Kept;
use kept_digest::{DIGEST_LOG, KeptDigest, LOGGED_MAX};
pub use reading::Moment;
pub(crate) use reading::{MerkleTable, unprovable};
use recovering::{UNDO, drop_undo, keep_undo};
use signers::{Signers, changes_core, handover_key};
use snapshots::Snapshots;
use verified::VerifiedSignatures;

/// Leaf bytes by ledger index.
pub const LEDGER: Table = "ledger";
/// Sealed bodies by ledger index: those of neighbours are read together.
pub const SEALED: Table = "sealed";
/// Complete Merkle nodes by level and index.
pub const MERKLE: Table = "merkle";
/// Digest buckets by number.
pub const DIGEST: Table = "digest";
/// Where entries stand in their streams: stream, sequence, ledger index. Derived from the ledger, not part of the digest.
pub const STREAMS: Table = "streams";
/// Position, newest certificate.
pub const META: Table = "ledger_meta";
/// All tables that a replica needs.
pub const TABLES: [Table; 12] =
    [STATE, LEDGER, SEALED, LACKING, MERKLE, DIGEST, DIGEST_LOG, STREAMS, META, UNDO, STATE_NEXT, DIGEST_NEXT];

const META_POSITION: &[u8] = b"position";
const META_CERTIFICATE: &[u8] = b"certificate";
const META_GENESIS: &[u8] = b"genesis";
const META_FORMAT: &[u8] = b"format";
/// How the derived tables are written, the machine's state among them. Raised whenever an older ledger can't be gone on with.
const FORMAT: u32 = 5;
const META_DIVERGED: &[u8] = b"diverged";
/// A certificate of what was certified before is written again when it is so much younger than the written one: an idle
/// ledger would keep every node's disk busy. After a crash a node takes its knowledge for so much older at most.
const CERTIFICATE_YOUNGER_MS: u64 = 30_000;
/// What a usual entry adds to a write, and a little more.
const ENTRY_ROWS: usize = 10;
const ENTRY_BYTES: usize = 1536;
/// Entries that one answer to a follower holds.
pub const ENTRIES_MAX: usize = 1024;

/// Why the ledger could not be opened, appended to or read.
#[derive(Debug, Clone, thiserror::Error)]
pub enum ReplicaError {
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Decode(#[from] DecodeError),
    #[error("this directory holds the ledger of {found}, not of {expected}; use another directory")]
    OtherFederation { found: FederationId, expected: FederationId },
    #[error(
        "this ledger was written by another version of this program (format {found}, expected {}): run that version, \
         or found a new federation; keep this directory until then",
        FORMAT
    )]
    OtherFormat { found: u32 },
    #[error(
        "the ledger is corrupt (inconsistent records: {what}): restore the directory from a backup or start from an \
         empty one"
    )]
    Corrupt { what: &'static str },
    #[error("cannot append entries from {from} to this ledger of {have} entries")]
    NotNext { from: u64, have: u64 },
    #[error(
        "this node's state differs from the certified state at size {size}, so it has stopped applying entries; keep \
         the directory for investigation and start from an empty one"
    )]
    Diverged { size: u64 },
    #[error("the checkpoint is not certified by this federation's core: {0}")]
    Certificate(#[from] CertificateError),
    #[error("the checkpoint is not a signed note: {0}")]
    Note(#[from] NoteError),
    #[error("cannot build the proof: {why}")]
    Proof { why: String },
    #[error("entry {} is not stored on this node; members with an archive replica have it", .index.0)]
    Elsewhere { index: LedgerIndex },
    #[error("the recovery decision in the ledger is invalid: {0}")]
    Recovery(#[from] RecoveryError),
    #[error("another replica is the writer of this ledger")]
    NotTheWriter,
    #[error(
        "the federation uses protocol version {active}, but this program supports only up to {known}: upgrade it. \
         Until then this node applies no new entries"
    )]
    NewerProtocol { active: u32, known: u32 },
}

impl ReplicaError {
    /// Whether what lies on the disk is not what this node wrote.
    pub const fn is_damage(&self) -> bool {
        match self {
            Self::Engine(error) => error.is_damage(),
            Self::Decode(_) | Self::Corrupt { .. } | Self::Certificate(_) | Self::Note(_) | Self::Recovery(_) => true,
            Self::OtherFederation { .. } | Self::OtherFormat { .. } => false,
            Self::NotNext { .. } | Self::Diverged { .. } => false,
            Self::Proof { .. } | Self::Elsewhere { .. } | Self::NotTheWriter | Self::NewerProtocol { .. } => false,
        }
    }
}

/// What became of an appended batch.
#[derive(Clone, Debug)]
pub struct Applied {
    /// Durable once this completes.
    pub ticket: Ticket,
    pub end: BatchEnd,
    /// One for each command, in order, with its place in the ledger.
    pub outcomes: Vec<(LedgerIndex, Outcome)>,
    /// What kinds of commands they are.
    pub kinds: BTreeSet<Kind>,
    /// Whether the last of them changed the core.
    pub ends_epoch: bool,
}

/// Where a command of a stream ended up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Placed {
    pub index: LedgerIndex,
    pub command: Hash,
    pub outcome: Outcome,
}

/// A leaf with the sealed body that lies beside it, as nodes hand it to one another.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LedgerEntry {
    #[serde(with = "serde_bytes")]
    pub leaf: Vec<u8>,
    #[serde(with = "serde_bytes")]
    pub sealed: Option<Vec<u8>>,
}

impl LedgerEntry {
    /// How much it takes on its way, nearly.
    pub fn bytes(&self) -> usize {
        self.leaf.len() + self.sealed.as_ref().map_or(0, Vec::len)
    }

    /// Whether the sealed body that its `leaf` names is not here.
    pub fn lacks_body(&self, leaf: &Leaf) -> bool {
        self.sealed.is_none() && leaf.command.body.sealed.is_some()
    }
}

struct Inner {
    frontier: Frontier,
    digest: Digest,
    certificate: Option<Certificate>,
    /// Size and time of the certificate that lies in the engine.
    written: Option<(Checkpoint, UnixMillis)>,
    diverged: bool,
    /// As the state has them; `None` until somebody asks.
    signers: Option<Signers>,
    /// The last certificate of the newest core that handed over to another.
    handover: Option<Certificate>,
    /// Whether there are entries that can be taken back.
    has_undo: bool,
    pending: Pending,
    snapshots: Snapshots,
    kept: Kept,
}

/// How sure it is that entries stay.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Certainty {
    /// By Raft alone: a recovery may take them back.
    Committed,
    Certified,
}

/// Who keeps the state's digest.
enum Digest {
    /// This replica, bucket by bucket.
    Kept(KeptDigest),
    /// Another, which says what this replica would sign ([`standing`]).
    Told(Checkpoint),
}

/// See the module's header.
pub struct Replica {
    engine: Arc<dyn Engine>,
    /// The same engine, where this replica writes the state.
    twins: Option<Arc<TwinEngine>>,
    domain: Arc<dyn Domain>,
    genesis: Genesis,
    federation: FederationId,
    inner: Mutex<Inner>,
    verified: VerifiedSignatures,
    /// Of the nodes' records, until one of them changes ([`Self::forget_nodes`]).
    meanings: Mutex<Arc<Meanings>>,
    /// The newest version of the protocol that it knows.
    knows: u32,
    /// How long sealed bodies are kept.
    term: Option<Term>,
}

pub(crate) fn merkle_key(level: u8, index: u64) -> [u8; 9] {
    let mut key = [0; 9];
    key[0] = level;
    key[1..].copy_from_slice(&index.to_be_bytes());
    key
}

fn places(stream: &Stream, sequence: Sequence) -> Vec<u8> {
    encode(&(stream, sequence.0.to_be_bytes()))
}

/// The row of an entry in [`STREAMS`].
fn place(body: &CommandBody, index: LedgerIndex) -> Vec<u8> {
    let mut row = places(&body.stream, body.sequence);
    row.extend(index.0.to_be_bytes());
    row
}

impl Replica {
    /// Opens the ledger in `engine`, founding it from `genesis` when it is empty.
    pub fn open(engine: Arc<dyn Engine>, genesis: Genesis, domain: Arc<dyn Domain>) -> Result<Self, ReplicaError> {
        let federation = genesis.federation_id();
        Self::open_as(engine, federation, genesis, domain)
    }

    /// Opens the ledger of a federation that the node has left, for reading. A join replaces the genesis, so `present`
    /// stands in for it, and [`Self::genesis`] says nothing about this ledger. `None` if `engine` holds no ledger.
    pub fn open_former(
        engine: Arc<dyn Engine>,
        present: Genesis,
        domain: Arc<dyn Domain>,
    ) -> Result<Option<Self>, ReplicaError> {
        let (Some(id), Some(_)) = (engine.get(META, META_GENESIS)?, engine.get(META, META_POSITION)?) else {
            return Ok(None);
        };
        let replica = Self::open_as(engine, decode("federation", &id, 64)?, present, domain)?;
        Ok(Some(Self { term: None, ..replica }))
    }

    fn open_as(
        engine: Arc<dyn Engine>,
        federation: FederationId,
        genesis: Genesis,
        domain: Arc<dyn Domain>,
    ) -> Result<Self, ReplicaError> {
        let twins = Arc::new(TwinEngine::open(engine, TWINS, (META, EXCHANGED))?);
        let engine: Arc<dyn Engine> = twins.clone();
        if let Some(found) = engine.get(META, META_GENESIS)? {
            let found: FederationId = decode("federation", &found, 64)?;
            if found != federation {
                return Err(ReplicaError::OtherFederation { found, expected: federation });
            }
            let written = engine.get(META, META_FORMAT)?.map_or(Ok(1), |bytes| decode("format", &bytes, 8))?;
            if written != FORMAT {
                return Err(ReplicaError::OtherFormat { found: written });
            }
        }
        let inner = match engine.get(META, META_POSITION)? {
            Some(bytes) => Self::load(&*engine, &decode("position", &bytes, 4096)?)?,
            None => Self::found(&*engine, &genesis, federation, &*domain)?,
        };
        let (inner, twins) = (Mutex::new(inner), Some(twins));
        let (verified, meanings) = Default::default();
        let (knows, term) = (PROTOCOL_VERSION, domain.term(&genesis.domain)?);
        let replica = Self { engine, twins, domain, genesis, federation, inner, verified, meanings, knows, term };
        replica.read_certificate()?;
        Ok(replica)
    }

    /// The same replica, as a program of another version would keep it.
    #[must_use]
    pub fn knowing(self, protocol: u32) -> Self {
        Self { knows: protocol, ..self }
    }

    /// The newest version of the protocol that it knows.
    pub const fn knows(&self) -> u32 {
        self.knows
    }

    /// What an earlier life believed, and whether it still may.
    fn read_certificate(&self) -> Result<(), ReplicaError> {
        lock(&self.inner).diverged = self.engine.get(META, META_DIVERGED)?.is_some();
        if let Some(note) = self.engine.get(META, META_CERTIFICATE)? {
            let signed = SignedCheckpoint::parse(&String::from_utf8_lossy(&note))?;
            let core = self.core_of(signed.checkpoint().epoch)?;
            let certificate = signed.verify(&core, self.federation)?;
            lock(&self.inner).certificate = Some(certificate);
        }
        Ok(())
    }

    fn load(engine: &dyn Engine, frontier: &Frontier) -> Result<Inner, ReplicaError> {
        let digest = KeptDigest::load(engine, LOGGED_MAX)?;
        let has_undo = !engine.scan(UNDO, &[], None, 1)?.is_empty();
        let pending = Pending { may_erase: has_undo, ..Pending::default() };
        let kept = Kept::load(engine)?;
        Ok(Inner { has_undo, pending, kept, ..Inner::new(frontier.clone(), Digest::Kept(digest)) })
    }

    fn found(
        engine: &dyn Engine,
        genesis: &Genesis,
        federation: FederationId,
        domain: &dyn Domain,
    ) -> Result<Inner, ReplicaError> {
        let mut inner = Inner::new(Frontier::default(), Digest::Kept(KeptDigest::new(LOGGED_MAX)));
        let mut batch = Batch::new();
        let mut state = Transaction::new(engine);
        kernel::found(genesis, domain, &mut state)?;
        batch.put(META, META_GENESIS, encode(&federation));
        batch.put(META, META_FORMAT, encode(&FORMAT));
        batch.put(META, META_POSITION, encode(&inner.frontier));
        inner.submit(engine, &state.finish()?, batch)?;
        Ok(inner)
    }

    pub fn federation(&self) -> FederationId {
        self.federation
    }

    pub fn genesis(&self) -> &Genesis {
        &self.genesis
    }

    /// What the first batch names as its previous one.
    pub fn genesis_hash(&self) -> Hash {
        *self.federation.hash()
    }

    pub fn engine(&self) -> &Arc<dyn Engine> {
        &self.engine
    }

    /// The newest state, for reading.
    pub fn view(&self) -> &dyn View {
        &*self.engine
    }

    pub fn size(&self) -> LedgerSize {
        lock(&self.inner).frontier.size()
    }

    /// What this node would sign for its present state.
    pub fn checkpoint(&self) -> Result<Checkpoint, ReplicaError> {
        let mut inner = lock(&self.inner);
        let epoch = self.signing(&mut inner)?.epoch();
        Ok(inner.checkpoint(self.federation, epoch))
    }

    /// The newest state, for commands that are judged together.
    pub fn judging(&self) -> Judging<'_> {
        Judging { replica: self, state: self.transaction() }
    }

    fn transaction(&self) -> Transaction<'_> {
        Transaction::remembering(self.view(), lock(&self.meanings).clone())
    }

    /// The engine has other records of nodes, or of the core. Who has read one before leaves it where nobody looks any more.
    fn forget_nodes(&self, inner: &mut Inner) {
        inner.signers = None;
        *lock(&self.meanings) = Arc::default();
    }

    /// Applies a committed batch; `extra` joins the same atomic write. A change of the core ends the epoch, and with it the
    /// batch: what stands behind it in there has no outcome, and was never committed.
    pub fn apply_batch(&self, batch: &v1::Batch, extra: Batch) -> Result<Applied, ReplicaError> {
        self.apply_batch_at(self.size(), batch, extra)
    }

    /// The same, where this ledger still has as many entries as `from`.
    pub fn apply_batch_at(&self, from: LedgerSize, batch: &v1::Batch, extra: Batch) -> Result<Applied, ReplicaError> {
        let leaves: Vec<(Leaf, Option<&[u8]>)> = batch.leaves().collect();
        let leaves = leaves.iter().map(|(leaf, sealed)| (leaf.to_bytes(), leaf, *sealed));
        self.append(from, leaves, extra, Certainty::Committed)
    }

    /// Applies entries that were verified against a certified checkpoint, `from` being this ledger's size.
    pub fn apply_entries(&self, from: LedgerSize, entries: &[LedgerEntry]) -> Result<Applied, ReplicaError> {
        let leaves = entries.iter().map(|entry| Leaf::from_bytes(&entry.leaf)).collect::<Result<Vec<_>, _>>()?;
        self.judging().verify_ahead(leaves.iter().map(|leaf| &leaf.command))?;
        let parts = entries.iter().zip(&leaves).map(|(e, leaf)| (e.leaf.clone(), leaf, e.sealed.as_deref()));
        self.append(from, parts, Batch::new(), Certainty::Certified)
    }

    fn append<'l>(
        &self,
        from: LedgerSize,
        leaves: impl Iterator<Item = (Vec<u8>, &'l Leaf, Option<&'l [u8]>)>,
        extra: Batch,
        certainty: Certainty,
    ) -> Result<Applied, ReplicaError> {
        let mut inner = lock(&self.inner);
        let have = inner.frontier.size();
        if have != from {
            return Err(ReplicaError::NotNext { from: from.0, have: have.0 });
        }
        if inner.diverged {
            return Err(ReplicaError::Diverged { size: inner.frontier.size().0 });
        }
        self.append_to(&mut inner, leaves, extra, certainty)
    }

    fn append_to<'l>(
        &self,
        inner: &mut Inner,
        leaves: impl Iterator<Item = (Vec<u8>, &'l Leaf, Option<&'l [u8]>)>,
        extra: Batch,
        certainty: Certainty,
    ) -> Result<Applied, ReplicaError> {
        let mut frontier = inner.frontier.clone();
        let mut batch = Batch::with_capacity(leaves.size_hint().0 * ENTRY_ROWS, leaves.size_hint().0 * ENTRY_BYTES);
        let mut state = self.transaction();
        let (mut outcomes, mut kinds, mut ends_epoch) = (Vec::new(), BTreeSet::new(), false);
        let mut protocol = gates::protocol(&state)?;
        for (bytes, leaf, sealed) in leaves {
            // Of what is certified a part may be applied; what Raft committed is one.
            if protocol > self.knows && certainty == Certainty::Certified {
                break;
            }
            let index = LedgerIndex(frontier.size().0);
            let (domain, verified) = (&*self.domain, &self.verified);
            let outcome = kernel::apply(self.federation, (index, protocol), leaf, domain, verified, &mut state)?;
            write_leaf(&mut batch, index, &bytes, (leaf, sealed), self.term);
            write_nodes(&mut frontier, &bytes, &mut batch);
            outcomes.push((index, outcome));
            kinds.insert(leaf.command.body.kind);
            if leaf.command.body.kind == KIND_MEMBERSHIP {
                protocol = gates::protocol(&state)?;
            }
            ends_epoch = changes_core(self.view(), leaf, outcome, &state)?;
            if ends_epoch && certainty == Certainty::Committed {
                break;
            }
        }
        if protocol > self.knows && (outcomes.is_empty() || certainty == Certainty::Committed) {
            return Err(ReplicaError::NewerProtocol { active: protocol, known: self.knows });
        }
        batch.put(META, META_POSITION, encode(&frontier));
        let changes = state.finish()?;
        let may_be_void = certainty == Certainty::Committed && !outcomes.is_empty();
        if may_be_void {
            keep_undo(inner.frontier.size(), &changes, &mut batch);
            inner.pending.may_erase |= erased_by(&changes).next().is_some();
        } else {
            erased_by(&changes).for_each(|index| forget_body(&mut batch, index));
        }
        batch.extend(extra);
        let ticket = inner.submit(&*self.engine, &changes, batch)?;
        inner.frontier = frontier;
        inner.has_undo |= may_be_void;
        if changes.iter().any(|change| kernel::concerns_core(&change.key)) {
            self.forget_nodes(inner);
        }
        let epoch = self.signing(inner)?.epoch();
        let (size, root, digest) = (inner.frontier.size(), inner.frontier.root(), inner.kept_digest()?.root());
        Ok(Applied { ticket, end: BatchEnd { size, root, digest, epoch }, outcomes, kinds, ends_epoch })
    }

    /// The Merkle frontier, from which a follower computes the root that verified entries must lead to.
    pub fn frontier(&self) -> Frontier {
        lock(&self.inner).frontier.clone()
    }

    /// The newest certified checkpoint that this replica has reached.
    pub fn certificate(&self) -> Option<Certificate> {
        lock(&self.inner).certificate.clone()
    }

    /// How many entries that certificate covers; none before the first one.
    pub fn certified_size(&self) -> LedgerSize {
        lock(&self.inner).certified_size()
    }

    /// Notes, for this life and all later ones, that what is here is not the ledger that was certified: nothing is
    /// applied to it any more. The ticket says when the note survives a power failure.
    pub fn diverge(&self) -> Result<Ticket, EngineError> {
        lock(&self.inner).diverged = true;
        let mut batch = Batch::new();
        batch.put(META, META_DIVERGED, Vec::new());
        self.engine.submit(batch)
    }

    /// Whether this replica is known to differ from what was certified.
    pub fn is_diverged(&self) -> bool {
        lock(&self.inner).diverged
    }

    /// Whether this replica, which has reached the checkpoint's size, had its root there, and its digest as far as known.
    fn agrees(&self, inner: &Inner, theirs: &Checkpoint) -> Result<bool, ReplicaError> {
        if theirs.size != inner.frontier.size() {
            return Ok(self.root_at(theirs.size)? == theirs.root);
        }
        let mine = inner.checkpoint(self.federation, theirs.epoch);
        Ok((mine.root, mine.digest) == (theirs.root, theirs.digest))
    }

    /// Takes a certified checkpoint: keeps it when it is newer than the one that is here and this replica has
    /// reached its size. `false` when it is of no use yet or any more.
    ///
    /// A replica whose own root or digest at that size differs stops for good ([`ReplicaError::Diverged`]). The digest is
    /// known for the newest size only: a follower is shown each certificate when it stands exactly there, a core node's
    /// certifier compares those of recent batch ends. A state that differs does so at the next certificate too.
    pub fn certified(&self, certificate: Certificate) -> Result<bool, ReplicaError> {
        let mut inner = lock(&self.inner);
        let theirs = *certificate.checkpoint();
        if theirs.size > inner.frontier.size() {
            return Ok(false);
        }
        if inner.certificate.as_ref().is_some_and(|old| certificate.rank() <= old.rank()) {
            return Ok(false);
        }
        // An idle ledger's is the same again, of a later time; what an earlier life found is looked at once more.
        let is_known =
            inner.written.is_some() && inner.certificate.as_ref().is_some_and(|old| *old.checkpoint() == theirs);
        if !is_known && !self.agrees(&inner, &theirs)? {
            drop(inner);
            self.diverge()?;
            return Err(ReplicaError::Diverged { size: theirs.size.0 });
        }
        if inner
            .certificate
            .as_ref()
            .is_some_and(|old| old.checkpoint().epoch < theirs.epoch && old.time() > certificate.time())
        {
            // Both wait for a time of the epoch that was rewound.
            inner.pending.term_ends = UnixMillis(0);
            inner.snapshots.clear();
        }
        let is_younger = |(written, time): (Checkpoint, UnixMillis)| {
            written == theirs && certificate.time().since(time) < CERTIFICATE_YOUNGER_MS
        };
        self.signing(&mut inner)?;
        let is_handover = inner.signers.as_ref().is_some_and(|signers| signers.hands_over_at(&certificate));
        let is_written_here = matches!(inner.digest, Digest::Kept(_));
        if is_written_here && !inner.written.is_some_and(is_younger) {
            let mut batch = Batch::new();
            batch.put(META, META_CERTIFICATE, certificate.note());
            if is_handover {
                batch.put(META, handover_key(theirs.epoch), certificate.note());
            }
            let pending = self.erase_certified(&inner, (theirs.size, certificate.time()), &mut batch)?;
            if inner.has_undo {
                drop_undo(inner.written.map_or(LedgerSize(0), |(last, _)| last.size), theirs.size, &mut batch);
            }
            self.engine.submit(batch)?;
            inner.pending = pending;
            inner.has_undo &= theirs.size < inner.frontier.size();
            inner.written = Some((theirs, certificate.time()));
        }
        if is_handover {
            inner.handover = Some(certificate.clone());
        }
        self.keep_snapshot(&mut inner, &certificate);
        inner.certificate = Some(certificate);
        Ok(true)
    }
}

impl Inner {
    fn new(frontier: Frontier, digest: Digest) -> Self {
        Self {
            frontier,
            digest,
            certificate: None,
            written: None,
            diverged: false,
            signers: None,
            handover: None,
            has_undo: false,
            pending: Pending::default(),
            snapshots: Snapshots::default(),
            kept: Kept::default(),
        }
    }

    fn certified_size(&self) -> LedgerSize {
        self.certificate.as_ref().map_or(LedgerSize(0), |newest| newest.checkpoint().size)
    }

    /// Up to here nothing is taken back: who follows applies nothing but what was proved.
    fn proven_size(&self) -> LedgerSize {
        if self.has_undo { self.certified_size() } else { self.frontier.size() }
    }

    fn certified_time(&self) -> UnixMillis {
        self.certificate.as_ref().map_or(UnixMillis(0), Certificate::time)
    }

    /// An error when another replica writes this ledger.
    fn kept_digest(&mut self) -> Result<&mut KeptDigest, ReplicaError> {
        match &mut self.digest {
            Digest::Kept(digest) => Ok(digest),
            Digest::Told(_) => Err(ReplicaError::NotTheWriter),
        }
    }

    /// Writes changes of the state, with `batch`. What the engine does not take leaves no trace: a disk may have room again, and
    /// then the same entries come once more.
    fn submit(&mut self, engine: &dyn Engine, changes: &[Change], mut batch: Batch) -> Result<Ticket, ReplicaError> {
        let digest = self.kept_digest()?;
        let prepared = digest.prepare(changes, &mut batch);
        for Change { key, new, .. } in changes {
            match new {
                Some(value) => batch.put(STATE, key, value),
                None => batch.delete(STATE, key),
            };
        }
        let ticket = engine.submit(batch)?;
        digest.follow(prepared);
        Ok(ticket)
    }

    fn checkpoint(&self, federation: FederationId, epoch: Epoch) -> Checkpoint {
        match &self.digest {
            Digest::Kept(digest) => {
                let (size, root) = (self.frontier.size(), self.frontier.root());
                Checkpoint { federation, size, root, digest: digest.summed().root(), epoch }
            }
            Digest::Told(checkpoint) => Checkpoint { epoch, ..*checkpoint },
        }
    }
}

/// The nodes of the Merkle tree that a leaf completes.
fn write_nodes(frontier: &mut Frontier, leaf: &[u8], batch: &mut Batch) {
    for (level, number, hash) in frontier.push(merkle::leaf_hash(leaf)) {
        with_encoded(&hash, |hash| batch.put(MERKLE, merkle_key(level, number), hash));
    }
}
