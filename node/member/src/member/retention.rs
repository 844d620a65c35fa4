//! Prunes old ledger entries, or downloads them again, as this node's replica role requires.

use std::sync::Arc;
use std::time::Duration;

use tessera_base::internal::spawn_blocking;
use tessera_consensus::follow::{Bundle, FollowRequest};
use tessera_consensus::replica::ReplicaError;
use tessera_consensus::replica::keeping::{BUNDLE, ReplicaRole, Thin};
use tessera_consensus::wire::v1::Role;
use tessera_consensus::{LedgerSize, kernel};
use tessera_site::SiteError;

use crate::member::Member;

/// Without a certificate for this long, a node contacts the core instead of only its neighbours.
const LAGGING_MS: u64 = 30_000;
/// The database is compacted after this many entries were pruned.
const COMPACT_AFTER_ENTRIES: u64 = 65_536;
/// The pause when there is nothing to prune, or no peer supplies what is missing.
const IDLE_PAUSE: Duration = Duration::from_secs(10);

impl Member {
    /// The configured role, unless others rely on this node to have everything.
    fn replica_role(&self) -> Result<ReplicaRole, SiteError> {
        let core = kernel::core(self.replica.view())?;
        let is_relied_on = self.role == Role::Observer || core.seats.iter().any(|seat| seat.node == self.node);
        Ok(if is_relied_on { ReplicaRole::Archive } else { self.config.ledger.replica })
    }

    /// Which part of a ledger snapshot this node downloads. A node that may have written entries downloads all of it.
    pub(super) fn snapshot_scope(&self) -> anyhow::Result<Option<Thin>> {
        let thin = Thin::of(self.replica_role()?, self.config.ledger.newest_entries);
        let is_new =
            self.site.base.commands.outbox().waiting() == 0 && !self.site.registration.restore.has_scanned()?;
        Ok(thin.filter(|_| is_new))
    }

    /// Downloads this node's own entries from one more bundle, after a snapshot that lacked old entries.
    async fn backfill_own_entries(&self) -> Result<bool, SiteError> {
        let restore = &self.site.registration.restore;
        // The marker is stored before the snapshot is installed.
        let Some(before) = restore.backfill_before()?.filter(|_| self.replica.size() > LedgerSize(0)) else {
            return Ok(false);
        };
        let before = self.replica.newest_given_up().map_or(0, |newest| before.min(newest + 1));
        let Some(number) = before.checked_sub(1) else { return restore.set_backfill_before(None).map(|()| false) };
        let store_own = |bundle: &Bundle| {
            self.replica.keep_entries(number, bundle.entries(), |_, leaf| leaf.command.body.stream.node == self.node)
        };
        let is_stored = self.site.base.pruned.download_bundle(number, store_own).await?;
        if is_stored {
            restore.set_backfill_before(Some(number))?;
        }
        Ok(is_stored)
    }

    /// All neighbours may have pruned what a lagging node lacks. Connecting to a core node lets the follower ask it.
    async fn contact_core_if_lagging(&self, attempt: usize) -> anyhow::Result<()> {
        let core = self.site.base.ledger.core_nodes()?;
        if self.site.base.clock.freshness_ms().is_none_or(|age_ms| age_ms > LAGGING_MS)
            && !core.is_empty()
            && let Ok(peers) = self.peers()
        {
            let met = peers.follow(core[attempt % core.len()], FollowRequest::Checkpoint).await;
            tracing::debug!(is_met = met.is_ok(), "replica is lagging; contacted a core node");
        }
        Ok(())
    }

    /// The entries that are older than the configured number, and that the site's figures have counted.
    async fn prunable_entries(&self) -> LedgerSize {
        let old = LedgerSize(self.replica.size().0.saturating_sub(self.config.ledger.newest_entries));
        if old.0 < self.replica.kept().entries.0 + BUNDLE {
            return old;
        }
        // Pruning must go on when the counts cannot be saved, because it frees a full disk. The figures mark the gap.
        tessera_site::internal::prunable_entries(&self.site).await.map_or(old, |counted| counted.min(old))
    }

    /// One step towards what the role requires. Returns whether there may be more to do.
    async fn retention_step(&self) -> Result<bool, SiteError> {
        if self.backfill_own_entries().await? {
            return Ok(true);
        }
        let role = self.replica_role()?;
        if role == ReplicaRole::Archive {
            let Some(number) = self.replica.newest_given_up() else { return Ok(false) };
            let store_all = |bundle: &Bundle| -> Result<bool, ReplicaError> {
                self.replica.take_back_bundle(number, bundle.entries()).map(|()| true)
            };
            return self.site.base.pruned.download_bundle(number, store_all).await;
        }
        let until = self.prunable_entries().await;
        let (replica, node) = (self.replica.clone(), self.node);
        Ok(self.site.base.ports.runtime.offload(move || replica.thin_out(role, &node, until)).await?)
    }
}

pub async fn run(member: Arc<Member>) -> anyhow::Result<()> {
    let mut uncompacted = 0;
    for attempt in 0.. {
        let before = member.replica.kept().entries;
        let has_more = match member.retention_step().await {
            Err(error) if error.is_disk_full() => false,
            done => done?,
        };
        let after = member.replica.kept().entries;
        uncompacted += after.0.saturating_sub(before.0);
        // The copies must also see that entries came back, because those may be pruned again before the next pause.
        if !has_more || after < before {
            member.site.disclosure.copies.restore_pruned_entries().await?;
        }
        if has_more {
            continue;
        }
        if uncompacted >= COMPACT_AFTER_ENTRIES {
            let replica = member.replica.clone();
            spawn_blocking(move || replica.tidy()).await??;
            uncompacted = 0;
        }
        member.contact_core_if_lagging(attempt).await?;
        tokio::time::sleep(IDLE_PAUSE).await;
    }
    Ok(())
}
