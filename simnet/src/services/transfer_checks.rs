//! What must hold of the transfer queue: a transfer ends or is still pending, also after a crash.

use std::collections::BTreeSet;

use tessera_site::features::transfers::{End, Phase, Snapshot, TransferError};

use super::Services;
use crate::journal::Promise;

/// One hospital's transfers, by ID.
#[derive(Default)]
pub(super) struct Queued {
    /// The queue has reported them as durable.
    durable: BTreeSet<String>,
    /// Those of them that had not ended when the last process did.
    pending: Vec<String>,
    ended: BTreeSet<String>,
}

impl Services {
    fn with_queued<T>(&self, read_or_change: impl FnOnce(&mut Queued) -> T) -> T {
        read_or_change(self.witness.casebook().transfers.entry(self.host).or_default())
    }

    /// Takes note of the transfers that are new, or have ended.
    pub(super) async fn watch_transfers(&self) {
        let queue = &self.site.transfer_queue;
        let unseen = self.with_queued(|queued| queue.select(|it| !queued.ended.contains(&it.record.id)));
        let is_new = self.with_queued(|queued| unseen.iter().any(|it| !queued.durable.contains(&it.record.id)));
        if is_new && queue.sync().await.is_err() {
            return;
        }
        for Snapshot { record, phase, cause, .. } in unseen {
            if let Some(TransferError::Crashed) = cause {
                self.breach(Promise::NoPanic, format!("an attempt to transfer study {} panicked", record.study));
            }
            if let Phase::Ended(end) = phase {
                self.note(if end == End::Completed { "queued transfer completed" } else { "queued transfer given up" });
                if record.attempts > 1 {
                    self.note("queued transfer retried");
                }
                self.with_queued(|queued| queued.ended.insert(record.id.clone()));
            }
            self.with_queued(|queued| queued.durable.insert(record.id));
        }
    }

    /// Call it when the process has ended.
    pub fn note_pending_transfers(&self) {
        let ids = self.site.transfer_queue.select(|it| it.record.end.is_none()).into_iter().map(|it| it.record.id);
        self.with_queued(|queued| queued.pending = ids.filter(|id| queued.durable.contains(id)).collect());
    }

    /// Call it before the queue runs.
    pub(super) fn check_pending_transfers(&self) {
        for id in self.with_queued(|queued| std::mem::take(&mut queued.pending)) {
            match self.site.transfer_queue.get(&id) {
                Some(_) => self.note("queued transfer kept across a restart"),
                None if self.is_restored() => {}
                None => self.breach(Promise::NothingLost, format!("lost the pending transfer {id} in a restart")),
            }
        }
    }

    /// How many transfers have neither ended nor a next attempt ahead. One that nothing drives keeps the run from ending.
    pub(super) fn transfers_under_way(&self) -> usize {
        let now = self.site.base.ports.runtime.monotonic().0;
        let is_under_way = |it: &Snapshot| match it.phase {
            Phase::Queued | Phase::Running => true,
            Phase::Waiting(until) => until < now,
            Phase::Ended(_) => false,
        };
        self.site.transfer_queue.select(is_under_way).len()
    }
}
