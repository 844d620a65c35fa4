//! Rewrites the databases on a schedule, so that erased records leave the disk even if nothing else is written.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use tessera_base::home::replace;
use tessera_base::internal::spawn_blocking;
use tessera_base::time::now_ms;

use super::epochs;
use crate::member::Member;

const DAY_MS: u64 = 86_400_000;
const DATABASES_EVERY_MS: u64 = 28 * DAY_MS;
/// The Raft log keeps its entries for up to two weeks before they are deleted.
const RAFT_LOG_EVERY_MS: u64 = 7 * DAY_MS;
const CHECK_INTERVAL: Duration = Duration::from_secs(600);

/// When each was last purged, in Unix milliseconds.
#[derive(Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
struct Purged {
    databases_ms: u64,
    raft_log_ms: u64,
}

pub async fn run(member: Arc<Member>) -> anyhow::Result<()> {
    loop {
        let member = member.clone();
        if let Err(error) = spawn_blocking(move || purge_due(&member)).await? {
            tracing::warn!(error = format!("{error:#}"), "failed to purge deleted records from the disk; will retry");
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

/// When the archive database and the ledger were last purged; 0 if that is unknown.
pub(crate) fn databases_ms(home: &tessera_base::home::Home) -> u64 {
    let json = std::fs::read(home.purge_state()).unwrap_or_default();
    serde_json::from_slice::<Purged>(&json).map_or(0, |purged| purged.databases_ms)
}

fn purge_due(member: &Member) -> anyhow::Result<()> {
    let (path, now) = (member.home.purge_state(), now_ms());
    let stored: Option<Purged> = std::fs::read(&path).ok().and_then(|json| serde_json::from_slice(&json).ok());
    let mut purged = stored.unwrap_or(Purged { databases_ms: now, raft_log_ms: now });
    // A time in the future was written by a wrong clock.
    let is_due = |last: u64, every: u64| now >= last.saturating_add(every) || last > now + DAY_MS;
    if is_due(purged.databases_ms, DATABASES_EVERY_MS) {
        member.replica.engine().purge()?;
        member.archive.engine().purge()?;
        purged.databases_ms = now;
        tracing::info!("purged deleted records from the ledger and archive databases");
    }
    if is_due(purged.raft_log_ms, RAFT_LOG_EVERY_MS) {
        member.core().map(|core| core.log_engine().purge()).transpose()?;
        remove_ended_logs(member)?;
        purged.raft_log_ms = now;
    }
    if stored != Some(purged) {
        replace(&path, &serde_json::to_vec(&purged)?, 0o644)?;
    }
    Ok(())
}

/// Removes the Raft logs of earlier epochs, once there has been time to investigate them.
fn remove_ended_logs(member: &Member) -> anyhow::Result<()> {
    let (home, federation, present) = (&member.home, member.replica.federation(), member.replica.core()?.epoch());
    let kept = Duration::from_millis(DATABASES_EVERY_MS - RAFT_LOG_EVERY_MS);
    let certainly_past = SystemTime::UNIX_EPOCH + Duration::from_millis(member.site.base.clock.lower_bound().0);
    for epoch in epochs::epochs_on_disk(home, federation)?.into_iter().filter(|epoch| *epoch < present) {
        let log = epochs::directory(home, federation, epoch).join("raft");
        let Ok(changed) = log.metadata().and_then(|metadata| metadata.modified()) else { continue };
        if certainly_past.duration_since(changed).is_ok_and(|age| age >= kept) {
            std::fs::remove_dir_all(log)?;
        }
    }
    Ok(())
}
