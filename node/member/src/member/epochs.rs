//! A core node's files for each epoch, and what a running node does when the core has moved on.

use std::path::PathBuf;

use anyhow::Context;
use tessera_base::home::{Home, replace};
use tessera_consensus::recovery::Decision;
use tessera_consensus::replica::Replica;
use tessera_consensus::{Epoch, FederationId};
use tessera_site::store::Vault;
use tessera_storage::engine::Engine;

use super::seat::give_up_seat;

/// A decision that waits for the next start.
const DECISION: &str = "decision";

/// Where a core node has its part of an epoch.
pub fn directory(home: &Home, federation: FederationId, epoch: Epoch) -> PathBuf {
    let core = home.core().join(federation.short());
    if epoch == Epoch(0) { core } else { core.join(format!("epoch-{}", epoch.0)) }
}

/// The epochs for which the core directory has files, in ascending order.
pub fn epochs_on_disk(home: &Home, federation: FederationId) -> anyhow::Result<Vec<Epoch>> {
    let first = directory(home, federation, Epoch(0));
    if !first.try_exists()? {
        return Ok(Vec::new());
    }
    let mut epochs = vec![Epoch(0)];
    for entry in std::fs::read_dir(first)? {
        let name = entry?.file_name();
        let number = name.to_str().and_then(|name| name.strip_prefix("epoch-")?.parse().ok());
        epochs.extend(number.map(Epoch));
    }
    epochs.sort_unstable();
    Ok(epochs)
}

/// Removes the Raft logs of all epochs but the present one and the one before.
pub fn forget_logs(home: &Home, federation: FederationId, present: Epoch) -> anyhow::Result<()> {
    let mut over = epochs_on_disk(home, federation)?;
    over.retain(|epoch| *epoch < present);
    over.pop();
    for epoch in over {
        let log = directory(home, federation, epoch).join("raft");
        if log.try_exists()? {
            std::fs::remove_dir_all(&log).with_context(|| log.display().to_string())?;
        }
    }
    Ok(())
}

pub fn waiting(home: &Home, federation: FederationId) -> PathBuf {
    home.core().join(federation.short()).join(DECISION)
}

/// Keeps a decision for [`crate::recovery::finish`].
pub fn keep(home: &Home, federation: FederationId, decision: &Decision) -> anyhow::Result<()> {
    Ok(replace(&waiting(home, federation), &decision.to_bytes(), 0o600)?)
}

/// What this node took by Raft is not what the core certified: it was sent other entries than the rest, or its software was
/// wrong. What was not certified is taken back, and the node goes on as a member; `false` when that is not where it differs.
pub fn give_in(replica: &Replica, archive: &dyn Engine, vault: &Vault) -> anyhow::Result<bool> {
    if !replica.has_uncertified()? {
        return Ok(false);
    }
    let why = "it was given other entries than those that the core certified";
    tracing::error!(why, "rolling back this core node's uncertified entries");
    // Nobody may start it as a core node again once its ledger is shorter than its Raft log says.
    let certified = replica.certificate().map(|certificate| certificate.checkpoint().epoch);
    for epoch in [Some(replica.core()?.epoch()), certified].into_iter().flatten() {
        give_up_seat(archive, vault, epoch, why)?;
    }
    Ok(replica.take_back_uncertified()?)
}
#[cfg(test)]
mod tests {
    use tessera_consensus::Hash;

    use super::*;

    #[test]
    fn of_epochs_that_are_over_the_last_ones_log_stays() {
        let scratch = tempfile::tempdir().expect("a directory");
        let (home, federation) = (Home::new(scratch.path()), FederationId::new(Hash::blake3(&[b"federation"])));
        let log = |epoch| directory(&home, federation, Epoch(epoch)).join("raft");
        for epoch in [0, 1, 4, 6] {
            std::fs::create_dir_all(log(epoch)).expect("a directory");
        }
        for (present, left) in [(0, vec![0, 1, 4, 6]), (4, vec![1, 4, 6]), (6, vec![4, 6]), (6, vec![4, 6])] {
            forget_logs(&home, federation, Epoch(present)).expect("removed");
            let here: Vec<u32> = (0..8).filter(|epoch| log(*epoch).exists()).collect();
            assert_eq!(here, left, "in epoch {present}");
        }
    }
}
