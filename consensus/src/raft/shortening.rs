//! The Raft log loses its beginning when nobody needs that any more: a core node would fill its disk with what its ledger has.
//!
//! Invariants:
//! 1. An entry goes only when every core node holds it durably, as the leader says, and when it is older than
//!    [`Keeping::keep_ms`], whatever the leader says. So a core node that comes back finds in the others' logs what it
//!    lacks, however long it was away; under a leader that lies, if it was away for no longer than that.
//! 2. Before it goes, the ledger here holds durably what it led to.
//!
//! Raft snapshots are references to states of the ledger ([`super::state_machine`]): openraft wants one before it forgets.

use std::sync::Arc;
use std::time::Duration;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::type_config::TypeConfigExt;
use openraft::{AsyncRuntime, Raft};
use tessera_storage::engine::Batch;

use super::WallClock;
use super::log_store::{LogError, LogStore, TipAt, until_durable};
use super::network::PeerBook;
use super::state_machine::StateMachine;
use super::types::TypeConfig;
use crate::replica::Replica;

/// How much of its Raft log a core node keeps.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Keeping {
    /// Batches stay for so long at least.
    pub keep_ms: u64,
    /// So many entries go at a time; one batch of commands each.
    pub entries: u64,
    /// How often it is looked whether they may go.
    pub look_every: Duration,
}

impl Default for Keeping {
    fn default() -> Self {
        Self { keep_ms: 7 * 86_400_000, entries: 4096, look_every: Duration::from_secs(60) }
    }
}

/// Raft's end is noticed within this time: until then the task holds the ledger open.
const END_SEEN_WITHIN: Duration = Duration::from_secs(1);

/// An idle log may never fill a group of [`Keeping::entries`]. A smaller group is purged once it is this much older than
/// [`Keeping::keep_ms`], because it may hold the bodies of erased records.
const OVERDUE_MS: u64 = 7 * 86_400_000;

/// The task that shortens a core node's log.
pub(super) struct Shortening<Rt: AsyncRuntime> {
    pub raft: Raft<TypeConfig<Rt>, StateMachine>,
    pub log: LogStore,
    pub replica: Arc<Replica>,
    pub book: PeerBook,
    pub clock: WallClock,
    pub keeping: Keeping,
}

impl<Rt: AsyncRuntime> Shortening<Rt> {
    /// Runs until Raft has stopped.
    pub async fn run(self) {
        let mut waited = Duration::ZERO;
        loop {
            let pause = self.keeping.look_every.min(END_SEEN_WITHIN);
            TypeConfig::<Rt>::sleep(pause).await;
            if self.raft.metrics().borrow_watched().running_state.is_err() {
                return;
            }
            waited += pause;
            if waited < self.keeping.look_every {
                continue;
            }
            waited = Duration::ZERO;
            if let Err(error) = self.shorten().await {
                tracing::warn!(%error, "failed to purge the Raft log");
            }
        }
    }

    async fn shorten(&self) -> Result<(), LogError> {
        let Some(last) = self.last_to_purge()? else { return Ok(()) };
        let snapshot = self.raft.metrics().borrow_watched().snapshot.map(|id| id.index);
        let asked = if snapshot < Some(last) {
            // The next look finds it.
            self.raft.trigger().snapshot().await
        } else {
            self.make_durable().await?;
            self.raft.trigger().purge_log(last).await
        };
        // Raft has stopped: the next look finds that too.
        drop(asked);
        Ok(())
    }

    fn last_to_purge(&self) -> Result<Option<u64>, LogError> {
        let (first, keep_ms) = (self.log.purged().map_or(0, |id| id.index + 1), self.keeping.keep_ms);
        let Some(replicated) = self.book.everyone_has(self.log.vote()) else { return Ok(None) };
        let full = first + self.keeping.entries - 1;
        if replicated >= full && self.is_older(full, keep_ms)? {
            return Ok(Some(full));
        }
        if replicated < first || !self.is_older(first, keep_ms.saturating_add(OVERDUE_MS))? {
            return Ok(None);
        }
        let (mut old, mut recent) = (first, full.min(replicated) + 1);
        while recent - old > 1 {
            let middle = old.midpoint(recent);
            *(if self.is_older(middle, keep_ms)? { &mut old } else { &mut recent }) = middle;
        }
        Ok(Some(old))
    }

    fn is_older(&self, index: u64, age_ms: u64) -> Result<bool, LogError> {
        let Some(id) = self.log.log_id_at(index)? else { return Ok(false) };
        let TipAt::Known(tip) = self.log.tip_at(Some(id))? else { return Ok(false) };
        Ok((self.clock)().since(tip.time) >= age_ms)
    }

    /// Whatever the ledger's engine was given until now, the snapshot's record among it.
    async fn make_durable(&self) -> Result<(), LogError> {
        let engine = &**self.replica.engine();
        until_durable(engine, engine.submit(Batch::new())?).await
    }
}
