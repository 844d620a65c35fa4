//! Purges the databases at night, so that erased records leave the disk even if nothing else is written.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use serde::{Deserialize, Serialize};
use tessera_base::home::{Home, replace};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::now_ms;
use tessera_consensus::UnixMillis;

use super::epochs;
use crate::member::Member;

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;
const CHINA_OFFSET_MS: u64 = 8 * HOUR_MS;
/// The night begins at midnight in China, so that a purge usually precedes the nightly backup.
const NIGHT_MS: u64 = 5 * HOUR_MS;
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
pub(crate) fn databases_ms(home: &Home) -> u64 {
    let json = std::fs::read(home.purge_state()).unwrap_or_default();
    serde_json::from_slice::<Purged>(&json).map_or(0, |purged| purged.databases_ms)
}

/// Whether to purge now, so that at most `every_ms` pass between two purges. The last night before that deadline is
/// preferred. A node that was off in that night purges at the deadline, at any hour.
fn is_due(last_ms: u64, every_ms: u64, now_ms: u64) -> bool {
    // A time in the future was written by a wrong clock.
    if last_ms > now_ms + DAY_MS {
        return true;
    }
    let left_ms = last_ms.saturating_add(every_ms).saturating_sub(now_ms);
    let is_night = (now_ms + CHINA_OFFSET_MS) % DAY_MS < NIGHT_MS;
    left_ms == 0 || (is_night && left_ms <= DAY_MS + NIGHT_MS)
}

/// Stands in for a missing record. Deleted data may be as old as the node's membership.
fn never_purged(home: &Home, now_ms: u64) -> Purged {
    let joined = home.genesis().metadata().and_then(|metadata| metadata.modified()).ok();
    let since_epoch = joined.and_then(|time| time.duration_since(SystemTime::UNIX_EPOCH).ok());
    let joined_ms = since_epoch.map_or(0, |duration| duration.as_millis() as u64).min(now_ms);
    Purged { databases_ms: joined_ms, raft_log_ms: joined_ms }
}

fn purge_due(member: &Member) -> anyhow::Result<()> {
    let now = now_ms();
    run_due(&member.home, now, || purge_databases(member, now), || purge_raft_log(member))
}

/// Runs the purges that are due, and records those that succeed. One that fails neither blocks nor repeats the other.
fn run_due(
    home: &Home,
    now_ms: u64,
    databases: impl FnOnce() -> anyhow::Result<()>,
    raft_log: impl FnOnce() -> anyhow::Result<()>,
) -> anyhow::Result<()> {
    let path = home.purge_state();
    let stored: Option<Purged> = std::fs::read(&path).ok().and_then(|json| serde_json::from_slice(&json).ok());
    let mut purged = stored.unwrap_or_else(|| never_purged(home, now_ms));
    let mut outcome = Ok(());
    if is_due(purged.databases_ms, DATABASES_EVERY_MS, now_ms) {
        match databases() {
            Ok(()) => purged.databases_ms = now_ms,
            Err(error) => outcome = Err(error),
        }
    }
    if is_due(purged.raft_log_ms, RAFT_LOG_EVERY_MS, now_ms) {
        match raft_log() {
            Ok(()) => purged.raft_log_ms = now_ms,
            Err(error) => outcome = outcome.and(Err(error)),
        }
    }
    if stored != Some(purged) {
        replace(&path, &serde_json::to_vec(&purged)?, 0o644)?;
    }
    outcome
}

fn purge_databases(member: &Member, now_ms: u64) -> anyhow::Result<()> {
    tessera_consensus::internal::release_old_snapshots(&member.replica, UnixMillis(now_ms));
    member.replica.engine().purge()?;
    member.archive.engine().purge()?;
    tracing::info!("purged deleted records from the ledger and archive databases");
    Ok(())
}

fn purge_raft_log(member: &Member) -> anyhow::Result<()> {
    member.core().map(|core| core.log_engine().purge()).transpose()?;
    remove_ended_logs(member)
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

#[cfg(test)]
mod tests {
    use super::*;

    /// A time in China.
    fn at(day: u64, hour: u64) -> u64 {
        (20_000 + day) * DAY_MS + hour * HOUR_MS - CHINA_OFFSET_MS
    }

    #[test]
    fn a_purge_is_due_in_the_last_night_or_at_the_deadline() {
        let cases = [
            ("an earlier night", at(0, 0), at(26, 4), false),
            ("the evening before", at(0, 0), at(26, 23), false),
            ("the last night", at(0, 0), at(27, 0), true),
            ("a late purge does not delay the next", at(0, 4), at(27, 0), true),
            ("the morning after", at(0, 0), at(27, 5), false),
            ("the night after a purge by day", at(0, 14), at(28, 0), true),
            ("off at night, before the deadline", at(0, 14), at(28, 13), false),
            ("off at night, at the deadline", at(0, 14), at(28, 14), true),
            ("off for months", at(0, 0), at(90, 10), true),
            ("a clock that was slightly ahead", at(0, 12), at(0, 10), false),
            ("a clock that was far ahead", at(9, 0), at(0, 10), true),
        ];
        for (case, last_ms, now_ms, expected) in cases {
            assert_eq!(is_due(last_ms, DATABASES_EVERY_MS, now_ms), expected, "{case}");
        }
    }

    #[test]
    fn a_purge_that_fails_is_not_recorded_and_the_other_one_is() {
        let directory = tempfile::tempdir().expect("a directory");
        let home = Home::new(directory.path());
        let succeed = || anyhow::Ok(());
        let fail = || Err(anyhow::anyhow!("the disk is full"));
        let recorded = || {
            let json = std::fs::read(home.purge_state()).expect("a record");
            let purged: Purged = serde_json::from_slice(&json).expect("valid");
            [purged.databases_ms, purged.raft_log_ms]
        };
        assert!(run_due(&home, at(0, 0), fail, succeed).is_err());
        assert_eq!(recorded(), [0, at(0, 0)]);
        assert!(run_due(&home, at(8, 0), succeed, fail).is_err());
        assert_eq!(recorded(), [at(8, 0), at(0, 0)]);
    }

    #[test]
    fn without_a_record_the_time_counts_from_the_joining() {
        let directory = tempfile::tempdir().expect("a directory");
        let home = Home::new(directory.path());
        std::fs::create_dir(directory.path().join("federation")).expect("created");
        let joined = SystemTime::UNIX_EPOCH + Duration::from_millis(at(0, 0));
        std::fs::File::create(home.genesis()).and_then(|file| file.set_modified(joined)).expect("written");
        assert_eq!(never_purged(&home, at(40, 0)).databases_ms, at(0, 0));
    }
}
