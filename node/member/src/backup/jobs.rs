//! Backups and drills that an administrator starts in a running node, one at a time.

use std::fs;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::{Context, ensure};
use indicatif::ProgressBar;
use tessera_api::storage::{BackupJob, BackupJobKind, BackupJobOutcome as Outcome, BackupSummary};
use tessera_api::{Error, Kind};
use tessera_base::config::BackupConfig;
use tessera_base::home::{Home, replace};
use tessera_base::internal::spawn_blocking;
use tessera_base::shares::{self, SHORT};
use tessera_base::time::{now_ms, rfc3339};
use tessera_base::{locked, say};

use super::repository::{Passphrase, Repository, names_in};
use super::restore::Backup;
use super::{drill, growth, report, schedule};
use crate::Member;

const FILE: &str = "backup-jobs.json";
/// A drill unpacks the node's keys, so it stays inside the node's directory.
const SCRATCH: &str = "drill";
/// Holds the time at which a backup was last read back without damage, in Unix milliseconds.
const READ_BACK: &str = "backup-read-back";
const SAMPLE_INTERVAL: Duration = Duration::from_secs(600);

pub struct Jobs {
    member: Arc<Member>,
    /// The last of each kind.
    last: Mutex<Vec<BackupJob>>,
}

fn is_running(job: &BackupJob) -> bool {
    matches!(job.outcome, Outcome::Running)
}

pub(crate) fn last_drill_ms(home: &Home) -> Option<u64> {
    fs::read_to_string(home.root().join(READ_BACK)).ok()?.parse().ok()
}

/// The time in a backup's name, such as `000001-20260102T030405Z`.
pub(crate) fn time_of(name: &str) -> Option<String> {
    let it = name.split_once('-').map(|it| it.1).filter(|it| it.is_ascii() && it.len() == 16)?;
    Some(format!("{}-{}-{}:{}:{}", &it[..4], &it[4..6], &it[6..11], &it[11..13], &it[13..]))
}

impl Jobs {
    pub fn open(member: Arc<Member>) -> Arc<Self> {
        let json = fs::read(member.home.root().join(FILE)).unwrap_or_default();
        let mut last: Vec<BackupJob> = serde_json::from_slice(&json).unwrap_or_default();
        last.iter_mut().filter(|it| is_running(it)).for_each(|it| it.outcome = Outcome::Interrupted);
        Arc::new(Self { member, last: Mutex::new(last) })
    }

    pub fn list(&self) -> Vec<BackupJob> {
        locked(&self.last).clone()
    }

    /// It does not lock the repository, which would fail a backup that starts meanwhile.
    pub fn summary(&self) -> BackupSummary {
        let (state, configured) = (schedule::state(&self.member.home), self.member.config.backup.as_ref());
        let directory = configured.map(|it| &it.to).or(state.directory.as_ref());
        let names = directory.map(|it| shares::run(it, SHORT, |it| names_in(&it.join("snapshots")))?).transpose();
        let last_success = state.last_success.filter(|_| state.directory.as_ref() == directory);
        BackupSummary {
            is_scheduled: configured.is_some(),
            directory: directory.map(|it| it.display().to_string()),
            last_success: last_success.map(|at| rfc3339(at * 1000)),
            failure: names.as_ref().err().map(say::whole).or(state.failure),
            kept: names.iter().flatten().flatten().rev().filter_map(|name| time_of(name)).collect(),
        }
    }

    /// Returns at once; [`Self::list`] has the outcome.
    pub fn start(self: &Arc<Self>, kind: BackupJobKind, user: &str) -> tessera_api::Result<BackupJob> {
        let Some(configured) = self.member.config.backup.clone() else {
            let message = "no backup directory is configured; set [backup] to in tessera.toml and restart the node";
            return Err(Error::new(Kind::Conflict, "backup.not_configured", message));
        };
        let mut last = locked(&self.last);
        if last.iter().any(is_running) {
            return Err(Error::new(Kind::Conflict, "backup.running", "a backup or drill is running; wait for it"));
        }
        let job =
            BackupJob { kind, user: user.into(), started: rfc3339(now_ms()), ended: None, outcome: Outcome::Running };
        self.store(&mut last, job.clone());
        tokio::spawn(self.clone().perform(job.clone(), configured));
        Ok(job)
    }

    async fn perform(self: Arc<Self>, job: BackupJob, configured: BackupConfig) {
        let (this, kind) = (self.clone(), job.kind);
        let work = move || match kind {
            BackupJobKind::Backup => this.back_up(),
            BackupJobKind::Drill => this.drill(&configured).inspect(|_| this.record_drill()),
        };
        let outcome = spawn_blocking(work).await.unwrap_or_else(|panic| Err(panic.into()));
        let outcome = outcome.unwrap_or_else(|error| Outcome::Failed { error: say::whole(&error) });
        let job = BackupJob { ended: Some(rfc3339(now_ms())), outcome, ..job };
        spawn_blocking(move || self.store(&mut locked(&self.last), job));
    }

    fn store(&self, last: &mut Vec<BackupJob>, job: BackupJob) {
        last.retain(|it| it.kind != job.kind);
        last.insert(0, job);
        let json = serde_json::to_vec_pretty(last).unwrap_or_default();
        if let Err(error) = replace(&self.member.home.root().join(FILE), &json, 0o600) {
            tracing::warn!(%error, "failed to record a backup job");
        }
    }

    fn record_drill(&self) {
        if let Err(error) = replace(&self.member.home.root().join(READ_BACK), now_ms().to_string().as_bytes(), 0o600) {
            tracing::warn!(%error, "failed to record the drill");
        }
    }

    fn back_up(&self) -> anyhow::Result<Outcome> {
        let created = schedule::back_up_now(&self.member)?;
        // A backup can be written and still lack images.
        ensure!(created.problems.is_empty(), "{}", created.problems.join("; "));
        Ok(Outcome::BackedUp { bytes: created.bytes, written_bytes: created.written_bytes })
    }

    fn drill(&self, configured: &BackupConfig) -> anyhow::Result<Outcome> {
        let passphrase = configured.passphrase_file.as_deref().map(Passphrase::read).transpose()?;
        let repository = &Repository::open(&configured.to, passphrase.as_ref())?;
        let snapshot = repository.read_snapshot(&repository.snapshots()?.pop().context("there is no backup yet")?)?;
        let (bytes, root) = (snapshot.bytes(), self.member.home.root());
        let backup = Backup { repository, snapshot, progress: ProgressBar::hidden() };
        // Images go on arriving, so a drill takes at most half of the room for them.
        if bytes > growth::used_and_free(root)?.1.saturating_sub(self.member.config.archive.free_bytes_min) / 2 {
            let damaged = backup.verify()?;
            ensure!(damaged.is_empty(), "{} files of the backup are damaged; the first: {}", damaged.len(), damaged[0]);
            let lacking = report::incompleteness(repository, &backup.snapshot)?;
            ensure!(lacking.is_empty(), "{}", lacking.join("; "));
            return Ok(Outcome::Verified { bytes });
        }
        fs::create_dir_all(root.join(SCRATCH))?;
        let drill::Drilled { studies, objects, evicted_objects, damaged_studies: damaged, .. } =
            drill::run(&backup, &root.join(SCRATCH))?;
        ensure!(damaged.is_empty(), "{} studies in the backup are damaged; the first: {}", damaged.len(), damaged[0]);
        Ok(Outcome::Drilled { studies, objects, evicted_objects })
    }

    /// Between jobs, removes what an interrupted drill has left and samples the disk's use.
    pub async fn run(self: Arc<Self>) -> anyhow::Result<()> {
        loop {
            let this = self.clone();
            if let Err(error) = spawn_blocking(move || this.sample()).await? {
                tracing::warn!(error = say::whole(&error), "failed to sample the disk's use; will retry");
            }
            tokio::time::sleep(SAMPLE_INTERVAL).await;
        }
    }

    fn sample(&self) -> anyhow::Result<()> {
        let (last, scratch) = (locked(&self.last), self.member.home.root().join(SCRATCH));
        if last.iter().any(is_running) {
            return Ok(());
        }
        if scratch.exists() {
            fs::remove_dir_all(scratch)?;
        }
        growth::sample(&self.member)
    }
}
