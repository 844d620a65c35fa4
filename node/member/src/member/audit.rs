//! Reading this node's own ledger again, slowly, round after round ([`tessera_consensus::audit`]).
//!
//! A fault ends the node: what is wrong here would be served to peers, who would take it for a lie, and the next entry
//! would be applied to a wrong state. The message names the place and the way back, which loses nothing: all that is in
//! the ledger comes again from peers, on a core node from its own Raft log.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use tessera_archive::scrubbing::pace;
use tessera_base::home::{Home, replace};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::now_ms;
use tessera_consensus::internal::{AuditProgress, AuditRounds};
use tessera_consensus::{FederationId, UnixMillis};
use tessera_storage::engine::EngineError;
use tokio::time::Instant;

use crate::member::Member;

/// The audit's position. It describes this disk, so it lies beside the database's files: it is deleted with them, and
/// no backup, copy or standby has it.
pub(crate) const POSITION_FILE: &str = "AUDITED";
const SAVE_INTERVAL: Duration = Duration::from_secs(30);
/// How often a resting audit checks whether the next round is due.
const CHECK_INTERVAL: Duration = Duration::from_secs(3600);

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
    let federation = member.replica.federation();
    let path = member.home.ledger(federation).join(POSITION_FILE);
    let mut saved = std::fs::read(&path).unwrap_or_default();
    let mut saved_at = Instant::now();
    let mut rounds = AuditRounds::resume(&saved);
    loop {
        let replica = member.replica.clone();
        let stepped = spawn_blocking(move || {
            let progress = rounds.step(&replica, UnixMillis(now_ms()));
            (rounds, progress)
        });
        let (same, progress) = stepped.await?;
        rounds = same;
        let progress = progress.map_err(|fault| with_way_back(&member.home, federation, fault.is_damage(), fault))?;
        if progress == AuditProgress::Resting || saved_at.elapsed() >= SAVE_INTERVAL {
            let position = rounds.to_bytes();
            if position != saved && save(path.clone(), position.clone()).await? {
                saved = position;
            }
            saved_at = Instant::now();
        }
        match progress {
            AuditProgress::Read { bytes } => tokio::time::sleep(pace(bytes)).await,
            AuditProgress::Resting => tokio::time::sleep(CHECK_INTERVAL).await,
        }
    }
}

/// Returns whether the position is stored. If it is not, the next start only repeats some work.
async fn save(path: PathBuf, position: Vec<u8>) -> anyhow::Result<bool> {
    let written = spawn_blocking(move || replace(&path, &position, 0o600)).await?;
    if let Err(error) = &written {
        tracing::warn!(%error, "failed to store the position of the ledger audit; will retry");
    }
    Ok(written.is_ok())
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
