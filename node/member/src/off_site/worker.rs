//! The threads of each copy. The change log, rounds, the journal, the check and the thinning each have one, so that none
//! delays another.

use std::sync::Arc;
use std::time::{Duration, Instant};

use anyhow::ensure;
use tessera_base::shares::{self, LONG};
use tessera_base::time::now_ms;
use tessera_base::{locked, say};
use tessera_site::message;
use tokio::task::JoinSet;

use super::capture::extent;
use super::check::{Sample, check};
use super::log::{self, Shipper};
use super::pace::Pace;
use super::round::Copier;
use super::state::CHECK_REQUEST;
use super::upload::Target;
use super::writer::Writer;
use super::{location, start_again, upkeep};
use crate::backup::journal;
use crate::backup::repository::{Repository, create_directory};
use crate::backup::source::resolve;
use crate::copy_progress::Progress;
use crate::member::Member;
use crate::member::claim::Claim;

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const RETRY_PAUSE: Duration = Duration::from_secs(20);
const THINNING_INTERVAL: Duration = Duration::from_secs(600);
const CHECK_PAUSE_MAX: Duration = Duration::from_secs(3600);
const CHECK_INTERVAL_MS: u64 = 24 * 3_600_000;

struct Task {
    member: Arc<Member>,
    target: Arc<Target>,
    /// Its place among the state's failures.
    index: usize,
}

/// Stops the threads when the node does.
struct Running(Vec<Arc<Target>>);

impl Drop for Running {
    fn drop(&mut self) {
        self.0.iter().for_each(|target| target.stop());
    }
}

pub async fn run(member: Arc<Member>) -> anyhow::Result<()> {
    let target = |config| {
        let target = Target::new(&member.home, config);
        let progress = member.copies.of(&target.config.name);
        Arc::new(target.resume(&member.home, progress))
    };
    let running = Running(member.config.off_site.iter().map(target).collect());
    let mut threads = JoinSet::new();
    for target in &running.0 {
        for (index, work) in [Task::copy, Task::copy_journal, Task::check, Task::thin].into_iter().enumerate() {
            let task = Task { member: member.clone(), target: target.clone(), index };
            threads.spawn_blocking(move || work(&task));
        }
        let (member, target) = (member.clone(), target.clone());
        threads.spawn_blocking(move || ship(&member, &target));
    }
    // A thread ends only by a panic. The supervisor may start new ones once all have stopped.
    let ended = threads.join_next().await;
    drop(running);
    while threads.join_next().await.is_some() {}
    match ended {
        Some(Err(error)) if error.is_panic() => std::panic::resume_unwind(error.into_panic()),
        _ => Ok(()),
    }
}

/// Its failures stay in memory, so that it never waits for the state's file.
fn ship(member: &Arc<Member>, target: &Target) {
    let (mut shipper, mut opened, mut pause) = (Shipper::new(target, &**member), None, Duration::ZERO);
    let mut writer = target.state().writer;
    while target.wait_until(Instant::now() + pause).is_ok() {
        // A copy that was started again has none of the old log.
        if writer != target.state().writer {
            writer = target.state().writer;
            shipper = Shipper::new(target, &**member);
            opened = None;
            target.progress.set(Progress::forget_log);
        }
        // The first round creates the copy.
        if opened.is_none() && !target.state().was_used {
            pause = POLL_INTERVAL / 10;
            continue;
        }
        let repository = opened.take().map_or_else(|| location::open(member, &target.config), Ok);
        match repository.and_then(|repository| shipper.step(&repository).map(|()| repository)) {
            Ok(repository) => (opened, pause) = (Some(repository), Duration::ZERO),
            Err(error) => {
                let error = say::whole(&error);
                if target.progress.get().log_failure.is_none() {
                    tracing::warn!(name = target.config.name, error, "failed to ship the change log; will retry");
                }
                target.progress.set(|it| it.log_failure = Some(error));
                pause = POLL_INTERVAL.min(target.interval());
            }
        }
    }
}

fn gone(member: &Member, target: &Target) -> String {
    let backups = member.config.backup.as_ref().map(|backup| &backup.to);
    if target.config.directory.as_ref().zip(backups).is_some_and(|(copy, backups)| copy.starts_with(backups)) {
        return "it is gone. Check that its disk is mounted, or run `tessera backup --start-again` if it is a new disk"
            .to_owned();
    }
    let text = message!(
        "it is gone from {}. Check that its disk is mounted. To start a new copy, which gets evicted images only from \
         other copies, stop the node and delete {}",
        target.config.location(),
        target.folder.path("").display()
    );
    text.to_string()
}

impl Task {
    fn interval(&self) -> Duration {
        self.target.interval()
    }

    fn open(&self) -> anyhow::Result<Repository> {
        location::open(&self.member, &self.target.config)
    }

    /// Repeats `step`, which returns the time from its start to the next, and records its failures. The pause after
    /// those doubles up to `pause_max`.
    fn repeat(&self, pause_max: Duration, mut step: impl FnMut() -> anyhow::Result<Duration>) {
        let (name, pause_min) = (&self.target.config.name, self.interval().min(POLL_INTERVAL));
        let (mut next, mut pause) = (Instant::now(), pause_min);
        while self.target.wait_until(next).is_ok() {
            let (began, outcome) = (Instant::now(), step());
            if self.target.wait_until(began).is_err() {
                return;
            }
            (next, pause) = match &outcome {
                Ok(interval) => (began + *interval, pause_min),
                Err(_) => (Instant::now() + pause, pause_max.min(pause * 2)),
            };
            let failure = outcome.err().map(|error| say::whole(&error));
            if failure.is_some() && self.target.state().failures[self.index].is_none() {
                tracing::warn!(name, error = failure, "the continuous copy failed; will retry");
            }
            if let Err(error) = self.target.update(|state| state.failures[self.index] = failure) {
                tracing::warn!(name, %error, "failed to record the state of the continuous copy");
            }
        }
    }

    fn copy(&self) {
        let (mut idle, mut may_take_over): (Option<Copier>, _) = (None, true);
        let mut pace = Pace::new(&self.member, &self.target);
        let mut step = || {
            let mut copier = idle.take();
            if let Some(copier) = &mut copier {
                copier.is_quick = !pace.wait(copier)?;
            } else {
                let (began_ms, extent) = (now_ms(), Some(extent(&self.member)));
                if self.target.state().extent == extent {
                    self.target.update(|state| state.protected_ms = began_ms)?;
                }
            }
            let mut copier = copier.map_or_else(|| self.begin(may_take_over), Ok)?;
            self.round(&mut copier)?;
            (idle, may_take_over) = (Some(copier), false);
            anyhow::Ok(Duration::ZERO)
        };
        self.repeat(RETRY_PAUSE.min(self.interval() * 5), || {
            let outcome = step();
            self.target.progress.set(|it| (it.round_at, it.has_round_failed) = (None, outcome.is_err()));
            outcome
        });
    }

    fn round(&self, copier: &mut Copier) -> anyhow::Result<()> {
        let (began, began_ms, extent) = (Some(Instant::now()), now_ms(), Some(extent(&self.member)));
        self.target.progress.set(|it| (it.round_at, it.has_round_failed) = (began, false));
        if !copier.round(began_ms)? {
            return Ok(());
        }
        self.target.progress.set(|it| (it.images_at, it.files_at, it.extent) = (began, began, extent));
        self.send_journal()?;
        let progress = self.target.progress.get();
        let records_ms = progress.records_ms.max(copier.writer.mark.as_ref().map_or(0, |mark| mark.end.until_ms));
        self.target.update(|it| {
            (it.copied_ms, it.protected_ms, it.extent) = (Some(began_ms.min(records_ms)), began_ms, extent);
            if let Some(end) = progress.position.filter(|end| Some(end.lineage) == it.lineage) {
                (it.segment, it.log_bytes) = (end.number, progress.log_bytes);
            }
        })
    }

    fn begin(&self, may_take_over: bool) -> anyhow::Result<Copier<'_>> {
        start_again::carry_out(&self.target)?;
        let (member, target, was_used) = (&self.member, &*self.target, self.target.state().was_used);
        if let Some(directory) = target.config.directory.as_ref().filter(|_| !was_used) {
            let is_inside = shares::run(directory, LONG, resolve)??.starts_with(resolve(member.home.root())?);
            ensure!(!is_inside, "{} is inside the node's directory: choose another place", directory.display());
            let is_shared = shares::run(directory, LONG, Repository::exists)?
                || member.config.backup.iter().any(|it| it.to == *directory);
            ensure!(!is_shared, "{} is for backups: give the copy its own directory", directory.display());
            shares::run(directory, LONG, shares::check_mounted)??;
            shares::run(directory, LONG, create_directory)??;
        }
        let repository = location::repository(member, &target.config)?;
        if !repository.is_initialised()? {
            target.update(|state| (state.copied_ms, state.extent) = (None, None))?;
            // Starting again in an empty mount point would fill the system's disk.
            ensure!(!was_used, gone(member, target));
            repository.initialise()?;
        }
        target.update(|state| state.was_used = true)?;
        // No snapshot is written before the journal is there, and a restored node gets the restrictions that it lacks.
        journal::mend(&repository, &member.home, false)?;
        let is_lacking = !journal::remote(&repository)?.is_subset(&journal::local(&member.home)?);
        let downloaded = journal::download(&repository, Some(&member.home));
        if is_lacking {
            tokio::runtime::Handle::current().block_on(member.site.restrictions().reload())?;
        }
        for damage in downloaded? {
            tracing::warn!(damage, "cannot read a restriction from the continuous copy");
        }
        // The last upload of a fenced machine may arrive late.
        let may_take_over = may_take_over || Claim::read(&member.home)?.fences;
        let mut writer = Writer::open(target, repository, may_take_over)?;
        writer.manifest.node_name.clone_from(&member.config.name);
        writer.manifest.had_key_file = member.secrets.key_file.is_some();
        let lineage = writer.lineage().filter(|it| Some(*it) == target.state().based_lineage);
        target.progress.set(|it| it.lineage = lineage);
        let mut copier = Copier::new(writer, &**member, member.home.root());
        copier.databases = Some(&**member);
        Ok(copier)
    }

    fn copy_journal(&self) {
        self.repeat(RETRY_PAUSE.min(self.interval()), || {
            if self.target.state().was_used {
                self.send_journal()?;
            }
            Ok(POLL_INTERVAL.min(self.interval()))
        });
    }

    fn send_journal(&self) -> anyhow::Result<()> {
        let (home, mut sent) = (&self.member.home, locked(&self.target.journal));
        let local = journal::local(home)?;
        if !local.is_subset(&sent) {
            let repository = self.open()?;
            if sent.is_empty() {
                *sent = journal::remote(&repository)?;
            }
            for name in &local - &*sent {
                journal::upload(&repository, home, &name)?;
                sent.insert(name);
            }
        }
        self.target.update(|state| state.journal_files = local.len())
    }

    fn check(&self) {
        let folder = &self.target.folder;
        self.repeat(CHECK_PAUSE_MAX, || {
            let (state, is_requested) = (self.target.state(), folder.path(CHECK_REQUEST).exists());
            let is_due = state.checked_ms.is_none_or(|at| at.abs_diff(now_ms()) >= CHECK_INTERVAL_MS);
            if state.copied_ms.is_some() && (is_due || is_requested) {
                let repository = self.open()?;
                journal::mend(&repository, &self.member.home, is_requested)?;
                log::check(&repository, folder)?;
                let damaged = check(&repository, folder, if is_requested { Sample::ALL } else { Sample::DAILY })?;
                tracing::info!(
                    name = self.target.config.name,
                    damaged,
                    is_whole = is_requested,
                    "continuous copy read back"
                );
                match (is_requested, damaged) {
                    (true, _) => folder.remove(CHECK_REQUEST)?,
                    // Damage in a small sample means that there is more.
                    (false, 1..) => folder.write(CHECK_REQUEST, b"")?,
                    (false, 0) => {}
                }
                self.target.update(|state| state.checked_ms = Some(now_ms()))?;
            }
            Ok(POLL_INTERVAL)
        });
    }

    fn thin(&self) {
        self.repeat(THINNING_INTERVAL, || {
            let has_begun = self.target.state().stored_bytes > 0;
            let is_done = has_begun && upkeep::thin(&self.member, &self.target, &self.open()?)?;
            Ok(if is_done { THINNING_INTERVAL } else { RETRY_PAUSE })
        });
    }
}
