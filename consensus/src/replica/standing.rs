//! Replicas of one ledger that lie in one memory: one of them writes it, the others stand somewhere in it.
//!
//! What entries make of a state is a pure function, so a program that plays hundreds of followers (the simulator) need
//! not compute and keep it for each. A follower in common has an engine that shows the tables that the writing replica
//! filled as they were at this follower's own size ([`stands_at`]), and of the ledger's tables has only [`META`] for itself:
//! its position and its newest certificate, which the engine writes ([`Standing::note`]). It still proves entries itself before it moves on, and compares root and digest
//! with every certificate, as any other.
//!
//! Not here: who keeps the versions. A real node holds its ledger alone.

use std::sync::{Arc, Mutex};

use tessera_storage::engine::{Batch, Engine, View};

use super::{Digest, Inner, META, META_CERTIFICATE, META_GENESIS, META_POSITION, Replica, ReplicaError, Signers, lock};
use crate::checkpoint::{Certificate, Checkpoint};
use crate::ids::LedgerSize;
use crate::kernel::Domain;
use crate::kernel::gates::PROTOCOL_VERSION;
use crate::merkle::Frontier;
use crate::wire::v1::Genesis;
use crate::wire::{decode, encode};

/// Where a ledger stands behind one of its entries; the same for every replica of it.
#[derive(Clone, Debug)]
pub struct Standing {
    frontier: Frontier,
    /// The frontier as it lies in an engine.
    position: Vec<u8>,
    checkpoint: Checkpoint,
    signers: Signers,
}

impl Standing {
    /// Writes down that a replica stands here, and what it believes.
    pub fn note(&self, certificate: Option<&Certificate>, batch: &mut Batch) {
        batch.put(META, META_POSITION, self.position.clone());
        if let Some(newest) = certificate {
            batch.put(META, META_CERTIFICATE, newest.note());
        }
    }
}

/// The size that the replica in an engine stands at, which is known from [`META`] alone.
pub fn stands_at(view: &dyn View) -> Result<LedgerSize, ReplicaError> {
    let position = view.get(META, META_POSITION)?;
    let frontier: Option<Frontier> = position.map(|bytes| decode("position", &bytes, 4096)).transpose()?;
    Ok(frontier.unwrap_or_default().size())
}

impl Replica {
    /// Where this replica stands, for others of the same ledger.
    pub fn standing(&self) -> Result<Standing, ReplicaError> {
        let signers = self.signers()?;
        let inner = lock(&self.inner);
        let (checkpoint, frontier) =
            (inner.checkpoint(self.federation, signers.present.epoch()), inner.frontier.clone());
        Ok(Standing { position: encode(&frontier), frontier, checkpoint, signers })
    }

    /// Opens a replica that another one writes; `at` is where [`stands_at`] says that it stands.
    pub fn open_in_common(
        engine: Arc<dyn Engine>,
        genesis: Genesis,
        domain: Arc<dyn Domain>,
        at: &Standing,
    ) -> Result<Self, ReplicaError> {
        let federation = genesis.federation_id();
        if engine.get(META, META_GENESIS)?.is_none() {
            let mut batch = Batch::new();
            batch.put(META, META_GENESIS, encode(&federation));
            engine.submit(batch)?;
        }
        let inner = Mutex::new(Inner::new(at.frontier.clone(), Digest::Told(at.checkpoint)));
        let (verified, meanings) = Default::default();
        let (knows, term) = (PROTOCOL_VERSION, domain.term(&genesis.domain)?);
        let replica = Self { engine, twins: None, domain, genesis, federation, inner, verified, meanings, knows, term };
        replica.read_certificate()?;
        Ok(replica)
    }

    /// Moves on to where the writing replica has been. The entries up to there must have been proved to be the certified
    /// ledger's, as for [`Replica::apply_entries`].
    pub fn move_to(&self, at: &Standing) -> Result<Checkpoint, ReplicaError> {
        let mut inner = lock(&self.inner);
        if inner.diverged {
            return Err(ReplicaError::Diverged { size: inner.frontier.size().0 });
        }
        inner.frontier = at.frontier.clone();
        inner.digest = Digest::Told(at.checkpoint);
        let epoch = at.signers.after(inner.certificate.as_ref()).epoch();
        self.forget_nodes(&mut inner);
        inner.signers = Some(at.signers.clone());
        Ok(Checkpoint { epoch, ..at.checkpoint })
    }
}
