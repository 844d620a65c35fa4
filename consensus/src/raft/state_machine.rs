//! openraft's state machine over the node's [`Replica`]: a committed batch and its place in the Raft log reach the
//! ledger's engine in one atomic write.
//!
//! Invariants:
//! 1. The position (last applied entry, membership, tip of the batches) is always that of the ledger beside it, so
//!    nothing is applied twice and nothing is left out, whenever the process dies.
//! 2. Nothing is applied before this node's own log holds it durably, so the ledger is never ahead of the log.
//! 3. A Raft snapshot is a reference to a state of the ledger. It is installed only where the ledger is exactly
//!    there already, reached by following; its data never travels through Raft.
//! 4. Each epoch of the ledger has a Raft log of its own. What this one commits behind a change of the core is void, and
//!    nothing is applied where the ledger has gone on without it.
//!
//! Writes here are not awaited: what is committed lies durably in the logs of a majority and is applied again.

use std::io;
use std::sync::Arc;

use futures::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::{AsyncRuntime, EntryPayload, OptionalSend, RaftSnapshotBuilder};
use serde::{Deserialize, Serialize};
use tessera_storage::engine::{Batch, EngineError, Table};

use super::aside::{Aside, let_others_run};
use super::log_store::{LogStore, Tip, Waits};
use super::types::{
    BatchReceipt, CoreNode, LeaderId, LogEntry, LogId, RaftId, SnapshotMeta, StoredMembership, TypeConfig, submissions,
};
use super::wire::{self, SnapshotReference, WireLogId, WireStoredMembership};
use crate::checkpoint::Checkpoint;
use crate::ids::{Epoch, Hash, LedgerSize};
use crate::kernel::{self, epochs};
use crate::recovery::Decision;
use crate::replica::recovering::BeginError;
use crate::replica::{Applied, Replica, ReplicaError};
use crate::wire::DecodeError;
use crate::wire::v1::Leaf;

/// The Raft position, in the ledger's engine: a core node opens it with this table beside the replica's.
pub const RAFT_APPLIED: Table = "raft_applied";

/// The records of one epoch: their keys end with its number.
const POSITION: &[u8] = b"position";
const SNAPSHOT: &[u8] = b"snapshot";
/// The entry at which a leader's snapshot took the place of this node's log.
const INSTALLED: &[u8] = b"installed";
/// What the epoch's first batch names as its previous one; absent in the first epoch, and where a node only followed into it.
const ORIGIN: &[u8] = b"origin";

/// That this node left the epoch's Raft log.
const LEFT: &[u8] = b"left";

fn key(record: &[u8], epoch: Epoch) -> Vec<u8> {
    [record, &epoch.0.to_be_bytes()].concat()
}
/// A membership of 64 seats with long addresses.
const RECORD_BYTES_MAX: usize = 64 * 1024;

/// Told of every batch that was applied, on the state machine's task: must be short.
pub type AppliedListener = Arc<dyn Fn(&Applied) + Send + Sync>;

/// Why the state machine could not go on.
#[derive(Debug, thiserror::Error)]
pub enum StateMachineError {
    #[error(transparent)]
    Replica(#[from] ReplicaError),
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error("cannot read the stored Raft position: {0}")]
    Position(#[from] DecodeError),
    #[error(
        "the snapshot is at {wanted} ledger entries and this node at {have}: it will be installed once this node has \
         caught up"
    )]
    NotReached { wanted: u64, have: u64 },
    #[error("this node's ledger differs from the snapshot at {size} entries: keep the directory for investigation")]
    Differs { size: u64 },
}

impl StateMachineError {
    /// The engine's error, if it is one.
    fn engine(&self) -> Option<&EngineError> {
        match self {
            Self::Engine(error) | Self::Replica(ReplicaError::Engine(error)) => Some(error),
            _ => None,
        }
    }
}

impl From<StateMachineError> for io::Error {
    fn from(error: StateMachineError) -> Self {
        io::Error::other(error)
    }
}

/// Where the ledger stands in the Raft log.
#[derive(Clone, Debug, PartialEq)]
struct Position {
    last: Option<LogId>,
    membership: StoredMembership,
    tip: Tip,
}

#[derive(Serialize, Deserialize)]
struct WirePosition {
    last: Option<WireLogId>,
    membership: WireStoredMembership,
    tip: Tip,
}

#[derive(Serialize, Deserialize)]
struct WireSnapshot {
    last: Option<WireLogId>,
    membership: WireStoredMembership,
    reference: SnapshotReference,
}

/// See the module's header.
pub struct StateMachine {
    replica: Arc<Replica>,
    log: LogStore,
    epoch: Epoch,
    position: Position,
    /// Where the ledger stands, by what was applied here.
    size: LedgerSize,
    /// Whether the core has handed over to the next one.
    is_over: bool,
    listener: AppliedListener,
    aside: Aside,
}

impl StateMachine {
    /// Reads the position that lies beside the ledger.
    pub fn open(
        replica: Arc<Replica>,
        log: LogStore,
        listener: AppliedListener,
        aside: Aside,
    ) -> Result<Self, StateMachineError> {
        let epoch = replica.core()?.epoch();
        let position = Position::read(&replica, epoch)?;
        if let Some(last) = position.last {
            log.expect_snapshot(last, position.tip);
        }
        let (size, is_over) = (replica.size(), kernel::core(replica.view())?.epoch != epoch);
        Ok(Self { replica, log, epoch, position, size, is_over, listener, aside })
    }

    /// The newest applied entry.
    pub fn last_applied(&self) -> Option<LogId> {
        self.position.last
    }

    /// The entry that the newest snapshot of another node stands at.
    pub fn installed(&self) -> Result<Option<LogId>, StateMachineError> {
        let bytes = self.replica.engine().get(RAFT_APPLIED, &key(INSTALLED, self.epoch))?;
        let id = bytes.map(|bytes| wire::from_bytes::<WireLogId>("Raft position", &bytes, RECORD_BYTES_MAX));
        Ok(id.transpose()?.map(Into::into))
    }

    /// Applies one committed entry and writes the new position with it.
    fn apply_entry(&mut self, entry: &LogEntry) -> Result<BatchReceipt, StateMachineError> {
        if self.is_over {
            // Nobody gets a receipt, and whoever waits for one sends it to the next core.
            return Ok(BatchReceipt::default());
        }
        let mut position = Position { last: Some(entry.log_id), ..self.position.clone() };
        let receipt = match &entry.payload {
            EntryPayload::Normal(batch) => {
                position.tip = Tip::of(batch);
                let applied = self.replica.apply_batch_at(self.size, batch.batch(), position.record(self.epoch))?;
                (self.size, self.is_over) = (applied.end.size, applied.ends_epoch);
                (self.listener)(&applied);
                BatchReceipt { commands: applied.outcomes }
            }
            EntryPayload::Blank => {
                self.replica.engine().submit(position.record(self.epoch))?;
                BatchReceipt::default()
            }
            EntryPayload::Membership(membership) => {
                position.membership = StoredMembership::new(Some(entry.log_id), membership.clone());
                self.replica.engine().submit(position.record(self.epoch))?;
                BatchReceipt::default()
            }
        };
        self.position = position;
        Ok(receipt)
    }

    fn reference(&self) -> Result<SnapshotReference, StateMachineError> {
        let here = self.replica.checkpoint()?;
        Ok(SnapshotReference { size: here.size, root: here.root, digest: here.digest, tip: self.position.tip })
    }

    fn install(&mut self, meta: &SnapshotMeta, reference: &SnapshotReference) -> Result<(), StateMachineError> {
        reached(&self.replica, reference)?;
        let membership = meta.last_membership.clone();
        let position = Position { last: meta.last_log_id, membership, tip: reference.tip };
        let mut batch = position.record(self.epoch);
        batch.extend(snapshot_record(self.epoch, meta, reference));
        if let Some(last) = meta.last_log_id {
            batch.put(RAFT_APPLIED, key(INSTALLED, self.epoch), wire::to_bytes(&WireLogId::from(last)));
        }
        self.replica.engine().submit(batch)?;
        if let Some(last) = meta.last_log_id {
            self.log.expect_snapshot(last, reference.tip);
        }
        self.position = position;
        Ok(())
    }
}

/// The chain of batches before the first one of the epoch that the core signs in.
pub fn origin(replica: &Replica) -> Result<Tip, StateMachineError> {
    match replica.engine().get(RAFT_APPLIED, &key(ORIGIN, replica.core()?.epoch()))? {
        Some(bytes) => Ok(wire::from_bytes("origin of the epoch", &bytes, RECORD_BYTES_MAX)?),
        None => Ok(Tip { hash: replica.genesis_hash(), time: replica.genesis().created }),
    }
}

/// What the first batch behind this entry names as its previous one, where an epoch begins with it, or ends.
fn origin_behind(entry: &Leaf) -> Tip {
    Tip { hash: Hash::blake3(&[b"tessera/v1/epoch\0", &entry.to_bytes()]), time: entry.time }
}

/// This node takes no more part in the Raft log of this epoch: from here on its ledger follows, and the log's position in it says
/// nothing any more.
pub fn leave(replica: &Replica, epoch: Epoch) -> Result<(), EngineError> {
    let mut batch = Batch::new();
    batch.put(RAFT_APPLIED, key(LEFT, epoch), Vec::new());
    replica.engine().submit(batch).map(drop)
}

/// Whether it did that, in this life or an earlier one.
pub fn has_left(replica: &Replica) -> Result<bool, StateMachineError> {
    Ok(replica.engine().get(RAFT_APPLIED, &key(LEFT, replica.core()?.epoch()))?.is_some())
}

/// Whether this node has a part in the Raft log of the epoch that the core signs in: it did not only follow into it. Where that
/// was handed over to, it has from the moment in which its ledger stands exactly there; nobody may write to that meanwhile.
pub fn begins_here(replica: &Replica) -> Result<bool, StateMachineError> {
    let epoch = replica.core()?.epoch();
    let place = key(ORIGIN, epoch);
    if epoch == Epoch(0) || replica.engine().get(RAFT_APPLIED, &place)?.is_some() {
        return Ok(true);
    }
    let handover = epochs::handover_to(replica.view(), epoch)?;
    let Some(end) = handover.filter(|end| end.handover() == Some(replica.size())) else { return Ok(false) };
    let last = replica.entry(end.entry)?.ok_or(ReplicaError::Corrupt { what: "epochs" })?;
    let mut batch = Batch::new();
    batch.put(RAFT_APPLIED, place, wire::to_bytes(&origin_behind(&Leaf::from_bytes(&last.leaf)?)));
    replica.engine().submit(batch)?;
    Ok(true)
}

/// Begins the epoch that a recovery decided on, in the ledger of a core node that is not running. Its Raft log begins anew,
/// in a directory of its own.
pub fn begin_epoch(replica: &Replica, decision: &Decision) -> Result<Checkpoint, BeginError> {
    replica.begin_epoch(decision, |first| {
        let epoch = Epoch(first.command.body.stream.incarnation.0);
        let mut batch = Batch::new();
        batch.put(RAFT_APPLIED, key(ORIGIN, epoch), wire::to_bytes(&origin_behind(first)));
        batch
    })
}

/// Whether the ledger stands exactly where a snapshot stands.
pub fn reached(replica: &Replica, reference: &SnapshotReference) -> Result<(), StateMachineError> {
    let LedgerSize(have) = replica.size();
    if have != reference.size.0 {
        return Err(StateMachineError::NotReached { wanted: reference.size.0, have });
    }
    let here = replica.checkpoint()?;
    if here.root != reference.root || here.digest != reference.digest {
        return Err(StateMachineError::Differs { size: have });
    }
    Ok(())
}

/// What a node has applied, as one would refer to it.
#[derive(Clone, Debug, PartialEq)]
pub struct Standing {
    pub applied: Option<LogId>,
    pub reference: SnapshotReference,
}

impl Standing {
    /// As it lies beside the ledger.
    pub fn read(replica: &Replica) -> Result<Self, StateMachineError> {
        let here = replica.checkpoint()?;
        let position = Position::read(replica, here.epoch)?;
        let reference = SnapshotReference { size: here.size, root: here.root, digest: here.digest, tip: position.tip };
        Ok(Self { applied: position.last, reference })
    }
}

impl Position {
    fn read(replica: &Replica, epoch: Epoch) -> Result<Self, StateMachineError> {
        let Some(bytes) = replica.engine().get(RAFT_APPLIED, &key(POSITION, epoch))? else {
            return Ok(Self { last: None, membership: Default::default(), tip: origin(replica)? });
        };
        let wire: WirePosition = wire::from_bytes("Raft position", &bytes, RECORD_BYTES_MAX)?;
        Ok(Self { last: wire.last.map(Into::into), membership: wire.membership.try_into()?, tip: wire.tip })
    }

    fn record(&self, epoch: Epoch) -> Batch {
        let wire =
            WirePosition { last: self.last.map(Into::into), membership: (&self.membership).into(), tip: self.tip };
        let mut batch = Batch::new();
        batch.put(RAFT_APPLIED, key(POSITION, epoch), wire::to_bytes(&wire));
        batch
    }
}

fn snapshot_record(epoch: Epoch, meta: &SnapshotMeta, reference: &SnapshotReference) -> Batch {
    let wire = WireSnapshot {
        last: meta.last_log_id.map(Into::into),
        membership: (&meta.last_membership).into(),
        reference: reference.clone(),
    };
    let mut batch = Batch::new();
    batch.put(RAFT_APPLIED, key(SNAPSHOT, epoch), wire::to_bytes(&wire));
    batch
}

type Snapshot = openraft::Snapshot<LeaderId, RaftId, CoreNode, SnapshotReference>;

fn stored_snapshot(replica: &Replica, epoch: Epoch) -> Result<Option<Snapshot>, StateMachineError> {
    let Some(bytes) = replica.engine().get(RAFT_APPLIED, &key(SNAPSHOT, epoch))? else { return Ok(None) };
    let wire: WireSnapshot = wire::from_bytes("Raft snapshot", &bytes, RECORD_BYTES_MAX)?;
    let meta = SnapshotMeta { last_log_id: wire.last.map(Into::into), last_membership: wire.membership.try_into()? };
    Ok(Some(Snapshot { meta, snapshot: wire.reference }))
}

/// Writes down the reference that was taken when the builder was made.
pub struct SnapshotBuilder {
    replica: Arc<Replica>,
    epoch: Epoch,
    log: LogStore,
    taken: Result<Snapshot, StateMachineError>,
}

impl<Rt: AsyncRuntime> RaftSnapshotBuilder<TypeConfig<Rt>> for SnapshotBuilder {
    type SnapshotData = SnapshotReference;

    async fn build_snapshot(&mut self) -> Result<Snapshot, io::Error> {
        let snapshot = self.taken.as_ref().map_err(|error| io::Error::other(error.to_string()))?.clone();
        let record = || snapshot_record(self.epoch, &snapshot.meta, &snapshot.snapshot);
        let write = || self.replica.engine().submit(record()).map_err(StateMachineError::from);
        self.log.with_room::<Rt, _, _>(Waits::StateMachine, StateMachineError::engine, write).await?;
        Ok(snapshot)
    }
}

impl<Rt: AsyncRuntime> RaftStateMachine<TypeConfig<Rt>> for StateMachine {
    type SnapshotData = SnapshotReference;
    type SnapshotBuilder = SnapshotBuilder;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        Ok((self.position.last, self.position.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig<Rt>>, io::Error>> + Unpin + OptionalSend,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            // The ledger's disk may be faster than the log's: after a power cut the ledger would be ahead of the log.
            self.log.durable(entry.log_id.index).await?;
            let (log, aside) = (self.log.clone(), self.aside.for_these(submissions(&entry)));
            let apply = || aside.run(|| self.apply_entry(&entry));
            let receipt = log.with_room::<Rt, _, _>(Waits::StateMachine, StateMachineError::engine, apply).await?;
            if let Some(responder) = responder {
                responder.send(receipt);
            }
            let_others_run().await;
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> SnapshotBuilder {
        let meta = SnapshotMeta { last_log_id: self.position.last, last_membership: self.position.membership.clone() };
        let taken = self.reference().map(|snapshot| Snapshot { meta, snapshot });
        SnapshotBuilder { replica: self.replica.clone(), epoch: self.epoch, log: self.log.clone(), taken }
    }

    async fn install_snapshot(&mut self, meta: &SnapshotMeta, snapshot: SnapshotReference) -> Result<(), io::Error> {
        Ok(self.install(meta, &snapshot)?)
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>, io::Error> {
        Ok(stored_snapshot(&self.replica, self.epoch)?)
    }
}
