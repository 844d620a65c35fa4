//! Reading this node's own ledger again, slowly, round after round ([`tessera_consensus::audit`]).
//!
//! A fault ends the node: what is wrong here would be served to peers, who would take it for a lie, and the next entry
//! would be applied to a wrong state. The message names the place and the way back, which loses nothing: all that is in
//! the ledger comes again from peers, on a core node from its own Raft log.

use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use tessera_archive::scrubbing::pace;
use tessera_base::home::Home;
use tessera_base::internal::spawn_blocking;
use tessera_consensus::audit::{AuditFault, StatePass, leaves};
use tessera_consensus::{FederationId, LedgerIndex};
use tessera_storage::engine::EngineError;

use crate::member::Member;

/// The pause after a round is this many times as long as the round, within the bounds below.
const REST_FACTOR: u32 = 200;
const REST_MIN: Duration = Duration::from_secs(24 * 3600);
const REST_MAX: Duration = Duration::from_secs(30 * 24 * 3600);

/// An error of the ledger's database; if it is damage, with what to do about it.
pub fn with_way_back(
    home: &Home,
    federation: FederationId,
    is_damage: bool,
    error: impl std::error::Error + Send + Sync + 'static,
) -> anyhow::Error {
    let error = anyhow::Error::new(error);
    let ledger = home.ledger(federation);
    match is_damage {
        true => error.context(format!(
            "this node's ledger database is corrupt. Stop the node, check the disk, delete the directory {} and \
             restart: the node resynchronises the ledger from other nodes, and nothing is lost. A core node may then \
             need `tessera promote` to become a voter again",
            ledger.display()
        )),
        false => error.context(format!("ledger database {}", ledger.display())),
    }
}

/// Audits for ever; ends only with a fault.
pub async fn audit(member: Arc<Member>) -> anyhow::Result<()> {
    loop {
        let began = tokio::time::Instant::now();
        if let Err(fault) = round(&member).await? {
            return Err(with_way_back(&member.home, member.replica.federation(), fault.is_damage(), fault));
        }
        tokio::time::sleep((began.elapsed() * REST_FACTOR).clamp(REST_MIN, REST_MAX)).await;
    }
}

async fn round(member: &Arc<Member>) -> anyhow::Result<Result<(), AuditFault>> {
    let mut next = Some(LedgerIndex(0));
    while let Some(from) = next {
        let reading = member.clone();
        match spawn_blocking(move || leaves(&reading.replica, from)).await? {
            Ok(step) => {
                next = step.next;
                tokio::time::sleep(pace(step.bytes)).await;
            }
            Err(fault) => return Ok(Err(fault)),
        }
    }
    let mut pass = StatePass::begin(&member.replica);
    loop {
        let stepped = spawn_blocking(move || {
            let bytes = pass.step();
            (pass, bytes)
        });
        let (same, bytes) = stepped.await?;
        pass = same;
        match bytes {
            Ok(Some(bytes)) => tokio::time::sleep(pace(bytes)).await,
            Ok(None) => return Ok(Ok(())),
            Err(fault) => return Ok(Err(fault)),
        }
    }
}

/// Adds the directory to an error of the Raft log, and the remedy if it is damage.
pub fn raft_log_error(directory: &Path, error: EngineError) -> anyhow::Error {
    let context = match error.is_damage() {
        true => format!(
            "this core node's Raft log is corrupt. Stop the node, check the disk, delete the directory {} and restart: \
             without its log the node stops being a voter and runs as a member",
            directory.display()
        ),
        false => format!("cannot open the Raft log {}", directory.display()),
    };
    anyhow::Error::new(error).context(context)
}
