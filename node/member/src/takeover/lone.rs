//! Gives a lone node a new epoch behind its replayed ledger, because Raft logs and signing guards are not replayed.

use anyhow::Context;
use tessera_base::home::{Home, Secrets, replace};
use tessera_consensus::certify::Identity;
use tessera_consensus::checkpoint::{SignedCheckpoint, SigningGuard, cosign};
use tessera_consensus::raft::state_machine;
use tessera_consensus::recovery::{Decision, Knowledge, Recovery, end_epoch};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::Genesis;
use tessera_consensus::{Epoch, kernel};
use tessera_storage::engine::{Batch, wait_durable};

use crate::member::claim::Claim;
use crate::member::epochs::directory;
use crate::member::open_ledger;
use crate::member::seat::GUARD;

/// Call it at each start, with the directory locked and the ledger closed. After a crash it begins one more epoch.
pub fn begin_epoch(home: &Home, secrets: &Secrets, genesis: &Genesis) -> anyhow::Result<()> {
    if !Claim::read(home)?.needs_epoch {
        return Ok(());
    }
    // It may have joined a federation since the restore.
    if genesis.joins.len() == 1 {
        let (federation, replica) = (genesis.federation_id(), open_ledger(home, genesis.clone())?);
        let all_epochs = directory(home, federation, Epoch(0));
        if all_epochs.try_exists()? {
            std::fs::remove_dir_all(&all_epochs).with_context(|| all_epochs.display().to_string())?;
        }
        let (decision, guard) = decide(&replica, secrets)?;
        let epoch = state_machine::begin_epoch(&replica, &decision)?.epoch;
        wait_durable(&**replica.engine(), replica.engine().submit(Batch::new())?)?;
        replace(&directory(home, federation, epoch).join(GUARD), &guard.to_bytes(), 0o600)?;
        rustix::fs::syncfs(std::fs::File::open(all_epochs)?)?;
    }
    Claim::update(home, |claim| claim.needs_epoch = false)
}

/// Certifies every replayed entry, since its certificate may be in the lost tail, and ends the epoch there.
fn decide(replica: &Replica, secrets: &Secrets) -> anyhow::Result<(Decision, SigningGuard)> {
    let (core, checkpoint, federation) = (replica.core()?, replica.checkpoint()?, replica.federation());
    let (own, checkpoint_key) = (&core.members()[0], secrets.checkpoint.clone());
    // A new machine's clock may be wrong.
    let time = kernel::time(replica.view())?.max(replica.certified_time()?.unwrap_or_default());
    let signature = cosign(&checkpoint, &own.name, &checkpoint_key, time.seconds());
    let certified = SignedCheckpoint::new(checkpoint, vec![signature])?.verify(&core, federation)?;
    let signer = Identity { node: own.node, federation, name: own.name.clone(), checkpoint_key };
    let knowledge =
        Knowledge { certified: &certified, present: core.epoch(), guard: &SigningGuard::new(), before: None };
    let (statement, guard) = end_epoch(&signer, knowledge, vec![own.node], time, "takeover".into())?;
    Ok((Decision::new(Recovery::new(vec![statement]), replica.frontier(), Vec::new()), guard))
}
