//! What this node keeps of the ledger by its role, and how it comes by entries that it gave up.
//!
//! What was given up comes in whole bundles from members that have it, before somebody reads what lies under a patient's keys: so the
//! readers need not know of it. Where nobody can be reached they say what they lack, and a holder refuses.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::follow::{Bundle, Coming, FollowRequest};
use tessera_consensus::replica::ReplicaError;
use tessera_consensus::replica::keeping::{ReplicaRole, Thin};
use tessera_consensus::wire::v1::Role;
use tessera_consensus::{LedgerIndex, LedgerSize, NodeId, kernel};
use tessera_federation::blind::IdentifierKey;
use tessera_federation::history;
use tessera_storage::engine::EngineError;

use super::Member;
use super::again::is_of_a_full_disk;

/// How long somebody who looks a patient up waits for old entries.
const BROUGHT_WITHIN: Duration = Duration::from_secs(15);
/// First come the entries that say who has something, then those; once more for what came meanwhile, or where all were busy.
const ROUNDS: usize = 4;
/// A member that gives to others, or gives this node something else, is asked again after this, so often.
const BUSY_PAUSE: Duration = Duration::from_millis(250);
const BUSY_MAX: usize = 8;
/// Without a certificate for so long, a node looks for others than its neighbours.
const BEHIND_MS: u64 = 30_000;
/// The room of so many entries that were given up is worth some work of the disk.
const TIDY_ENTRIES: u64 = 65_536;
/// Pause when there is nothing to give up, or nobody gives what lacks.
const PAUSE: Duration = Duration::from_secs(10);

impl Member {
    /// What is configured, unless others rely on this node to have everything.
    fn replica_role(&self) -> anyhow::Result<ReplicaRole> {
        let core = kernel::core(self.replica.view())?;
        let is_relied_on = self.role == Role::Observer || core.seats.iter().any(|seat| seat.node == self.node);
        Ok(if is_relied_on { ReplicaRole::Archive } else { self.config.ledger.replica })
    }

    pub(super) fn lacks_old_entries(&self) -> bool {
        self.replica.kept().entries > LedgerSize(0)
    }

    /// What this node takes of a ledger that it begins with. Who may have written some of it takes all, and gives up later what it
    /// does not need.
    pub(super) fn takes(&self) -> anyhow::Result<Option<Thin>> {
        let thin = Thin::of(self.replica_role()?, self.config.ledger.newest_entries);
        let is_new = self.outbox.waiting() == 0 && !self.has_examined()?;
        Ok(thin.filter(|_| is_new))
    }

    /// Fetches the entries under these keys that are not kept here. Whether all are here now.
    pub(super) async fn bring(&self, keys: &[IdentifierKey]) -> anyhow::Result<bool> {
        if !self.lacks_old_entries() {
            return Ok(true);
        }
        let rounds = async {
            for _ in 0..ROUNDS {
                let mut bundles: BTreeMap<u64, BTreeSet<LedgerIndex>> = BTreeMap::new();
                for index in history::look_up(&self.replica, keys)?.elsewhere() {
                    bundles.entry(Bundle::of(index)).or_default().insert(index);
                }
                if bundles.is_empty() {
                    return Ok(true);
                }
                for (number, wanted) in bundles {
                    let keep = |bundle: &Bundle| {
                        self.replica.keep_entries(number, bundle.entries(), |index, _| wanted.contains(&index))
                    };
                    self.fetch_bundle(number, keep).await?;
                }
            }
            anyhow::Ok(false)
        };
        match tokio::time::timeout(BROUGHT_WITHIN, rounds).await {
            Ok(done) => done,
            Err(_) => Ok(false),
        }
    }

    /// Fetches those of these entries that were pruned here. An entry that no peer supplies in time stays missing.
    pub(super) async fn bring_entries(&self, indices: impl IntoIterator<Item = LedgerIndex>) -> anyhow::Result<()> {
        let mut bundles: BTreeMap<u64, BTreeSet<LedgerIndex>> = BTreeMap::new();
        for index in indices {
            if matches!(self.replica.entry(index), Err(ReplicaError::Elsewhere { .. })) {
                bundles.entry(Bundle::of(index)).or_default().insert(index);
            }
        }
        let fetches = async {
            for (number, wanted) in bundles {
                let keep = |bundle: &Bundle| {
                    self.replica.keep_entries(number, bundle.entries(), |index, _| wanted.contains(&index))
                };
                self.fetch_bundle(number, keep).await?;
            }
            anyhow::Ok(())
        };
        tokio::time::timeout(BROUGHT_WITHIN, fetches).await.unwrap_or(Ok(()))
    }

    /// Fetches a bundle from whoever has it. Whether it was kept: where `keep` says no, something of it lacked.
    async fn fetch_bundle(
        &self,
        number: u64,
        keep: impl Fn(&Bundle) -> Result<bool, ReplicaError> + Send + Sync,
    ) -> anyhow::Result<bool> {
        let Ok(peers) = self.peers() else { return Ok(false) };
        // Neighbours first, each time another one; then the core, which has everything.
        let mut givers = peers.connected();
        let turn = number as usize % givers.len().max(1);
        givers.rotate_left(turn);
        let others = self.core_nodes()?.into_iter().filter(|node| !givers.contains(node)).collect::<Vec<_>>();
        givers.extend(others);
        for giver in givers {
            let Some(bundle) = self.ask_for_bundle(giver, number).await? else { continue };
            match keep(&bundle) {
                Ok(false) => {}
                // Reading goes on with what is here.
                Err(ReplicaError::Engine(EngineError::DiskFull { .. })) => return Ok(false),
                kept => return Ok(kept?),
            }
        }
        Ok(false)
    }

    async fn ask_for_bundle(&self, giver: NodeId, number: u64) -> anyhow::Result<Option<Bundle>> {
        let (mut bundle, mut busy) = (Bundle::new(number), 0);
        loop {
            let reply = match self.peers()?.follow(giver, bundle.request()).await {
                Ok(reply) => reply,
                Err(error) => {
                    self.no_answer(giver, &error);
                    return Ok(None);
                }
            };
            match bundle.take(reply, &self.replica)? {
                Ok(Coming::More) => {}
                Ok(Coming::Whole) => return Ok(Some(bundle)),
                // Who has begun to give it has the rest.
                Ok(Coming::Nothing) if !bundle.entries().is_empty() && busy < BUSY_MAX => {
                    busy += 1;
                    tokio::time::sleep(BUSY_PAUSE).await;
                }
                Ok(Coming::Nothing) => return Ok(None),
                Err(why) => {
                    self.suspect(giver, &why);
                    return Ok(None);
                }
            }
        }
    }

    /// Fetches what this node itself wrote, one bundle further back, where the ledger came without its old entries.
    async fn look_back(&self) -> anyhow::Result<bool> {
        let Some(before) = self.looks_back()? else { return Ok(false) };
        if self.replica.size() == LedgerSize(0) {
            // It is noted before the ledger is here.
            return Ok(false);
        }
        let before = self.replica.newest_given_up().map_or(0, |newest| before.min(newest + 1));
        let Some(number) = before.checked_sub(1) else {
            self.note_looking_back(None)?;
            return Ok(false);
        };
        let own = |bundle: &Bundle| {
            self.replica.keep_entries(number, bundle.entries(), |_, leaf| leaf.command.body.stream.node == self.node)
        };
        let is_kept = self.fetch_bundle(number, own).await?;
        if is_kept {
            self.note_looking_back(Some(number))?;
        }
        Ok(is_kept)
    }

    /// All neighbours may have given up what this node lacks. It meets one of the core then, which has everything, and asks that too.
    async fn look_for_an_archive(&self, turn: usize) -> anyhow::Result<()> {
        let (core, is_behind) = (self.core_nodes()?, self.as_of().1.is_none_or(|age_ms| age_ms > BEHIND_MS));
        if is_behind
            && !core.is_empty()
            && let Ok(peers) = self.peers()
        {
            let met = peers.follow(core[turn % core.len()], FollowRequest::Checkpoint).await;
            tracing::debug!(is_met = met.is_ok(), "replica is lagging; contacted a core node");
        }
        Ok(())
    }

    /// One step to what the role asks for. Whether there may be more to do.
    async fn keep_next(self: &Arc<Self>) -> anyhow::Result<bool> {
        if self.look_back().await? {
            return Ok(true);
        }
        let role = self.replica_role()?;
        if role == ReplicaRole::Archive {
            let Some(number) = self.replica.newest_given_up() else { return Ok(false) };
            let all = |bundle: &Bundle| self.replica.take_back_bundle(number, bundle.entries()).map(|()| true);
            return self.fetch_bundle(number, all).await;
        }
        let until = self.replica.size().0.saturating_sub(self.config.ledger.newest_entries);
        let member = self.clone();
        let thinned =
            tokio::task::spawn_blocking(move || member.replica.thin_out(role, &member.node, LedgerSize(until))).await?;
        Ok(thinned?)
    }
}

/// Gives old entries up, or fetches them again, as the node's role asks, until the program ends.
pub async fn keep_to_role(member: Arc<Member>) -> anyhow::Result<()> {
    // What working copies rest on may have gone in the last life.
    let (mut copies_lack, mut given_up) = (true, 0);
    for turn in 0.. {
        let before = member.replica.kept().entries;
        let goes_on = match member.keep_next().await {
            Err(error) if is_of_a_full_disk(&error) => false,
            done => done?,
        };
        let thinned = member.replica.kept().entries.0.saturating_sub(before.0);
        (copies_lack, given_up) = (copies_lack || thinned > 0, given_up + thinned);
        if goes_on {
            continue;
        }
        if copies_lack {
            copies_lack = !member.bring_for_copies().await?;
        }
        if given_up >= TIDY_ENTRIES {
            let replica = member.replica.clone();
            tokio::task::spawn_blocking(move || replica.tidy()).await??;
            given_up = 0;
        }
        member.look_for_an_archive(turn).await?;
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}
