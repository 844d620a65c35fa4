//! What the operator of a core node does with it in a recovery, while its process is stopped: as `tessera recovery` does.
//!
//! Each part has its disks as the last life left them. Not here: who decides what, and when ([`crate::world`]).

use std::sync::Arc;

use tessera_consensus::certify;
use tessera_consensus::checkpoint::SigningGuard;
use tessera_consensus::raft::state_machine::begin_epoch;
use tessera_consensus::recovery::{Decision, Knowledge, SignedStatement, end_epoch, rewind};
use tessera_consensus::replica::Replica;
use tessera_consensus::replica::recovering::BeginError;
use tessera_consensus::{NodeId, UnixMillis};
use tessera_storage::engine::{Batch, Engine};

use super::{GUARD, GUARD_KEY, Node, machine};
use crate::disk::Disk;
use crate::runtime::lock;

type Failed = Box<dyn std::error::Error>;

impl Node {
    /// The process is told to end, and syncs what it wrote. Where a disk fails in that, the machine is started again.
    pub fn stop(&mut self) {
        self.end_life();
        lock(&self.health.clock).take();
        if self.health.has_failed() {
            self.crash();
        }
        self.disks().for_each(Disk::sync);
    }

    /// The ledger of a node that is stopped.
    pub fn ledger_at_rest(&mut self) -> Result<Replica, Failed> {
        let genesis = self.surroundings.founding.genesis.clone();
        Ok(Replica::open(self.ledger.mount(), genesis, machine(&self.health))?)
    }

    fn guard_engine(&mut self) -> Arc<dyn Engine> {
        self.guard.as_mut().expect("a core node").mount()
    }

    fn guard_record(engine: &dyn Engine) -> Result<SigningGuard, Failed> {
        let record = engine.get(GUARD, GUARD_KEY)?;
        Ok(record.map(|bytes| SigningGuard::from_bytes(&bytes)).transpose()?.unwrap_or_default())
    }

    fn keep_guard(&self, engine: &dyn Engine, guard: &SigningGuard) -> Result<(), Failed> {
        let mut batch = Batch::new();
        batch.put(GUARD, GUARD_KEY, guard.to_bytes());
        engine.submit(batch)?;
        self.disks().for_each(Disk::sync);
        Ok(())
    }

    /// Whether its process ended because its ledger is not the certified one.
    pub fn is_misled(&self) -> bool {
        self.health.is_misled()
    }

    /// What it got by Raft alone is taken back; from now on it follows, like those outside the core.
    pub fn give_up_seat(&mut self) -> Result<(), Failed> {
        self.stop();
        let taken_back = self.ledger_at_rest()?.take_back_uncertified()?;
        self.disks().for_each(Disk::sync);
        self.has_seat = false;
        self.health.mislead(false);
        if taken_back { Ok(()) } else { Err("what differs was certified here".into()) }
    }

    fn signer(&self, replica: &Replica) -> certify::Identity {
        let identity = self.surroundings.founding.identity(self.host);
        certify::Identity {
            node: identity.node,
            federation: replica.federation(),
            name: identity.signer.clone(),
            checkpoint_key: identity.checkpoint.clone(),
        }
    }

    /// Makes this node's statement ask for a return to its time.
    pub(crate) fn rewind(&mut self, statement: SignedStatement) -> Result<SignedStatement, Failed> {
        let replica = self.ledger_at_rest()?;
        if replica.may_rewind()? {
            Ok(rewind(&self.signer(&replica), statement))
        } else {
            Err("it may not rewind".into())
        }
    }

    /// Ends the epoch for this node. An operator with an old certificate at hand is one of the faults to be found.
    pub fn state(&mut self, next: Vec<NodeId>, now: UnixMillis) -> Result<SignedStatement, Failed> {
        let replica = self.ledger_at_rest()?;
        let signer = self.signer(&replica);
        let certified = replica.certificate().ok_or("nothing was certified")?;
        let certified = self.surroundings.oracle.stated(certified);
        let engine = self.guard_engine();
        let guard = Self::guard_record(&*engine)?;
        let present = replica.core()?.epoch();
        let knowledge = Knowledge { certified: &certified, present, guard: &guard, before: None };
        let (statement, ended) = end_epoch(&signer, knowledge, next, now, "a simulated reason".into())?;
        self.keep_guard(&*engine, &ended)?;
        Ok(statement)
    }

    /// Begins the new epoch: with a Raft log of its own.
    pub fn begin_epoch(&mut self, decision: &Decision) -> Result<(), Failed> {
        let replica = self.ledger_at_rest()?;
        if let Ok(decided) = decision.recovery.verify(&replica.core()?, replica.federation()) {
            let engine = self.guard_engine();
            let guard = Self::guard_record(&*engine)?;
            // Whoever made a statement has ended it already.
            if decision.recovery.rewinds() || guard.begin_epoch(&decided.base, decided.next.epoch()).is_ok() {
                self.keep_guard(&*engine, &decision.recovery.guard_for(&decided, guard))?;
            }
        }
        let epoch = match begin_epoch(&replica, decision) {
            Ok(began) => began.epoch,
            // As a node does: it follows from what was certified here, as a member.
            Err(BeginError::Behind { .. } | BeginError::Differs { .. }) => {
                replica.take_back_uncertified()?;
                self.has_seat = false;
                self.disks().for_each(Disk::sync);
                return Ok(());
            }
            Err(error) => return Err(error.into()),
        };
        self.raft = Some(self.raft_disk(epoch));
        (self.watermark, self.has_seat, self.epoch) = (Arc::default(), true, epoch);
        self.disks().for_each(Disk::sync);
        Ok(())
    }
}
