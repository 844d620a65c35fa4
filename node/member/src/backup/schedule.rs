//! Runs the configured backups, and remembers how the last one ended.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::Context;
use indicatif::ProgressBar;
use tessera_archive::pin::Pin;
use tessera_base::config::{BackupConfig, Config};
use tessera_base::home::{Home, replace};
use tessera_base::say;
use tessera_base::shares::{self, LONG};
use tessera_base::time::{now_ms, rfc3339};
use tessera_site::text::Message;
use tessera_site::{in_english, message};

use super::create::{self, Created, Target};
use super::repository::Repository;
use super::source;
pub use crate::backup_state::{BackupState, state};
use crate::member::Member;

const CHECK_INTERVAL: Duration = Duration::from_secs(10);
const RETRY_PAUSE: Duration = Duration::from_secs(15 * 60);

fn absolute(path: &Path) -> PathBuf {
    std::path::absolute(path).unwrap_or_else(|_| path.to_owned())
}

/// Records the outcome of a backup to the configured directory, or without one, to the directory in regular use.
pub fn record(home: &Home, config: &Config, directory: &Path, began_ms: u64, outcome: &anyhow::Result<Created>) {
    let (mut state, directory) = (state(home), absolute(directory));
    let is_regular = match &config.backup {
        Some(configured) => configured.to == directory,
        None => outcome.is_ok() || state.directory.as_ref() == Some(&directory),
    };
    if !is_regular {
        return;
    }
    let failure = |done: &Created| done.problems.first().or(done.prune_failure.as_ref()).cloned();
    state.failure = outcome.as_ref().map_or_else(|error| Some(say::whole(error)), failure);
    if let Ok(done) = outcome {
        (state.last_written, state.directory) = (Some(began_ms / 1000), Some(directory));
        state.last_success = state.last_written.filter(|_| done.problems.is_empty()).or(state.last_success);
    }
    save(home, &state);
    if let Some(directory) = state.directory.filter(|_| outcome.is_ok()) {
        super::rotated_keys::deposit(home, &directory);
        crate::restrictions::deposit(home);
    }
}

/// Records the backup that the node was restored from, which cannot hold its own outcome.
pub fn record_restored(home: &Home, directory: &Path, began_ms: u64, is_complete: bool) {
    let last_written = Some(began_ms / 1000);
    let (last_success, directory) = (last_written.filter(|_| is_complete), Some(absolute(directory)));
    save(home, &BackupState { last_success, last_written, directory, failure: None });
}

fn save(home: &Home, state: &BackupState) {
    let json = serde_json::to_vec_pretty(state).unwrap_or_default();
    if let Err(error) = replace(&home.backup_state(), &json, 0o644) {
        tracing::warn!(%error, "failed to record the outcome of the backup");
    }
}

/// For `tessera status`.
pub fn coded_warning(home: &Home) -> Option<Message> {
    let BackupState { last_success, failure, .. } = state(home);
    let was_restored = home.root().join(crate::restrictions::GENERATION).exists();
    let none = if was_restored { "none since the restore or promotion" } else { "never" };
    let last = last_success.map_or(none.into(), |at| rfc3339(at * 1000));
    Some(message!("the last backup failed: {}. Last success: {last}", Message::from_stored(&failure?)))
}

in_english!(warning(home: &Home) -> Option<String> = coded_warning);

pub async fn run(member: Arc<Member>) -> anyhow::Result<()> {
    let mut failed_at: Option<Instant> = None;
    loop {
        let may_retry = failed_at.is_none_or(|at| at.elapsed() >= RETRY_PAUSE);
        let member = member.clone();
        if let Err(error) = tokio::task::spawn_blocking(move || step(&member, may_retry)).await? {
            tracing::error!(error = say::whole(&error), "backup failed; will retry");
            failed_at = Some(Instant::now());
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}

fn step(member: &Member, may_retry: bool) -> anyhow::Result<()> {
    let home = &member.home;
    // A backup command that was killed leaves its checkpoints.
    if let Ok(Some(_pin)) = Pin::unless_backing_up(&home.pixels())
        && let Err(error) = source::remove_checkpoints(home, member.replica.federation())
    {
        tracing::debug!(error = say::whole(&error), "failed to remove stale checkpoints");
    }
    let Some(configured) = member.config.backup.as_ref().filter(|_| may_retry) else { return Ok(()) };
    if configured.is_due(last_written(home, configured), now_ms() / 1000) {
        back_up_now(member)?;
    }
    Ok(())
}

fn last_written(home: &Home, configured: &BackupConfig) -> Option<u64> {
    let state = state(home);
    state.last_written.or(state.last_success).filter(|_| state.directory.as_ref() == Some(&configured.to))
}

/// Takes the configured backup, and records its outcome. Blocks.
pub fn back_up_now(member: &Member) -> anyhow::Result<Created> {
    let configured = member.config.backup.as_ref().context("the configuration has no [backup] section")?;
    let began_ms = now_ms();
    let outcome = back_up(member, configured);
    record(&member.home, &member.config, &configured.to, began_ms, &outcome);
    outcome.inspect(|Created { name, bytes, written_bytes, problems, .. }| match problems.is_empty() {
        true => tracing::info!(name, bytes, written_bytes, "backup complete"),
        false => tracing::error!(name, problems = problems.join("; "), "the backup found problems"),
    })
}

/// Fails if the configured directory has lost its backups: writing to an empty mount point would fill the system's disk.
pub fn check_earlier_backups(home: &Home, configured: &BackupConfig) -> anyhow::Result<()> {
    anyhow::ensure!(
        last_written(home, configured).is_none() || shares::run(&configured.to, LONG, Repository::exists)?,
        message!(
            "the earlier backups in {} are gone. Check that its disk is mounted, or run `tessera backup --start-again` \
             if it is a new disk",
            configured.to.display()
        )
    );
    Ok(())
}

fn back_up(member: &Member, configured: &BackupConfig) -> anyhow::Result<Created> {
    check_earlier_backups(&member.home, configured)?;
    super::compression::before_backup(member);
    let (target, checkpoints): (Target, _) = (configured.into(), || source::write_checkpoints(member));
    let Member { home, config, secrets, .. } = member;
    create::run(home, config, &secrets.site, &target, Some(&checkpoints), &ProgressBar::hidden())
}
