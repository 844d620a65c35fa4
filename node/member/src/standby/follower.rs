//! The standby's threads. Records, images, reports and checks each have one, so that none delays another.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tessera_api::standby::{StandbyDrill, StandbyStatus};
use tessera_base::home::{Home, remove_if_there};
use tessera_base::time::{beijing, now_ms, rfc3339};
use tessera_base::{locked, say};
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;
use tokio::task::JoinSet;

use super::drill;
use super::folder::{DRILL_REQUEST, DRILL_RESULT, Folder, Settings};
use super::last_written::LastWritten;
use super::mailbox::{DRILL, Mailbox, REPORT, Report};
use crate::backup::manifest::Manifest;
use crate::backup::target;
use crate::images::{self, leftovers};
use crate::key_protection;
use crate::off_site::log::HEARTBEAT_MS;
use crate::restoration::{Position, Restoration, Source};

const POLL_INTERVAL: Duration = Duration::from_millis(300);
const RETRY_PAUSE: Duration = Duration::from_secs(3);
const REPORT_INTERVAL: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
pub(super) const RECORDS_LAG_MAX_S: u64 = 120;
const IMAGES_LAG_MAX_S: u64 = 600;
/// A primary that reaches the copy is heard within this time.
const HEARTBEAT_TIME: Duration = Duration::from_millis(HEARTBEAT_MS + 10_000);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Task {
    Records,
    Images,
    Reports,
}

impl Task {
    fn finding(self, why: &Message) -> Finding {
        let remedy =
            "check the standby's free disk space, its access to the copy, and that it runs the primary's release";
        match self {
            Self::Records => {
                Finding::error("standby.failing", message!("cannot apply the change log ({why})")).remedy(remedy)
            }
            Self::Images => {
                Finding::error("standby.failing", message!("cannot download images ({why})")).remedy(remedy)
            }
            Self::Reports => Finding::warning("standby.failing", message!("cannot write to the copy ({why})"))
                .remedy("let the service write there, as the promoted node must too"),
        }
    }
}

#[derive(Default)]
struct State {
    position: Option<Position>,
    snapshot: Option<(String, Arc<Manifest>)>,
    /// The standby has every record, or image, that the copy had then.
    records_at: Option<Instant>,
    images_at: Option<Instant>,
    /// When the newest segment arrived, if this process was waiting for it.
    heard_at: Option<Instant>,
    has_copy_gone_back: bool,
    is_protected: bool,
    failures: BTreeMap<Task, Message>,
    checked: Vec<Finding>,
    /// From a drill's checkpoint until its result.
    has_checkpoint: bool,
    drills: u64,
    drill: Option<StandbyDrill>,
}

impl State {
    /// For how long nothing has come from the primary, if it has missed a heartbeat.
    fn primary_silence(&self) -> Option<Duration> {
        // Only a segment that was already there is dated by comparing the two machines' clocks.
        let by_clocks = Duration::from_millis(now_ms().saturating_sub(self.position?.time_ms));
        Some(self.heard_at.map_or(by_clocks, |at| at.elapsed())).filter(|silence| *silence > HEARTBEAT_TIME)
    }

    /// How far what was current in the copy `at` that moment is behind the primary.
    fn lag_seconds(&self, at: Option<Instant>) -> Option<u64> {
        Some(at?.elapsed().max(self.primary_silence().unwrap_or_default()).as_secs())
    }
}

pub struct Follower {
    folder: Folder,
    settings: Settings,
    stop: Arc<AtomicBool>,
    state: Mutex<State>,
    reported: Mutex<LastWritten>,
}

impl Follower {
    /// `check` finds what would keep the node from working here. A thread ends only by [`Self::stop`] or a panic.
    pub fn start(home: &Home, check: fn(&Home) -> Vec<Finding>) -> anyhow::Result<(Arc<Self>, JoinSet<()>)> {
        let (folder, stop) = (Folder::of(home), Arc::new(AtomicBool::new(false)));
        let (settings, mut restoration) = (folder.settings()?, Restoration::open(home)?.stop_with(stop.clone()));
        target::remove(folder.checkpoint().root())?;
        if let Some(key_file) = settings.open_key_file(home)? {
            folder.write_settings(&settings)?;
            restoration.protect_with(key_file)?;
        }
        let is_protected = settings.key_file.is_some();
        let (drills, drill) = folder.read(DRILL_RESULT).unwrap_or_default();
        let state =
            Mutex::new(State { drills, drill, is_protected, position: restoration.position(), ..State::default() });
        let this = Arc::new(Self { folder, settings, stop, state, reported: Mutex::default() });
        let mut threads = JoinSet::new();
        let [records, images, reports, checks, status] = [(); 5].map(|()| this.clone());
        threads.spawn_blocking(move || records.follow_log(&mut restoration));
        threads.spawn_blocking(move || images.repeat_on_copy(Task::Images, POLL_INTERVAL, Self::mirror));
        threads.spawn_blocking(move || {
            // A restart then raises no warning on the primary.
            reports.pause(RETRY_PAUSE);
            reports.repeat_on_copy(Task::Reports, REPORT_INTERVAL, Self::exchange);
        });
        threads.spawn_blocking(move || {
            checks.repeat(|| {
                if locked(&checks.state).position.is_none() {
                    return POLL_INTERVAL;
                }
                let checked = check(&checks.folder.home);
                locked(&checks.state).checked = checked;
                CHECK_INTERVAL
            });
        });
        threads.spawn_blocking(move || status.publish_status());
        Ok((this, threads))
    }

    pub fn stop(&self) {
        self.stop.store(true, Ordering::SeqCst);
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::SeqCst)
    }

    /// `step` returns the pause that follows it.
    fn repeat(&self, mut step: impl FnMut() -> Duration) {
        while !self.is_stopped() {
            self.pause(step());
        }
    }

    fn pause(&self, pause: Duration) {
        let began = Instant::now();
        while !self.is_stopped() && began.elapsed() < pause {
            std::thread::park_timeout(POLL_INTERVAL);
        }
    }

    /// Records the outcome, and returns whether it succeeded. After a failure the copy is opened again.
    fn attempt(&self, task: Task, open: &mut Option<Source>, work: impl FnOnce(&Source) -> anyhow::Result<()>) -> bool {
        let source = open.take().map_or_else(|| self.settings.open(), Ok);
        let outcome = source.and_then(|source| work(&source).map(|()| *open = Some(source)));
        let failures = &mut locked(&self.state).failures;
        match &outcome {
            Ok(()) => drop(failures.remove(&task)),
            Err(_) if self.is_stopped() => {}
            Err(error) => {
                if failures.insert(task, say::coded(error)).is_none() {
                    tracing::warn!(error = say::whole(error), "the standby cannot follow the copy; will retry");
                }
            }
        }
        outcome.is_ok()
    }

    fn repeat_on_copy(&self, task: Task, interval: Duration, work: fn(&Self, &Source) -> anyhow::Result<()>) {
        let mut source = None;
        self.repeat(|| if self.attempt(task, &mut source, |it| work(self, it)) { interval } else { RETRY_PAUSE });
    }

    /// A status that cannot be written shows by its age.
    fn publish_status(&self) {
        let mut written = LastWritten::default();
        self.repeat(|| {
            let status = self.report().status;
            written.write_if_due(&status, || self.folder.publish(&status)).map_or(RETRY_PAUSE, |()| POLL_INTERVAL)
        });
    }

    /// Gives the standby a key file at the primary's path, unless it has its own.
    fn inherit_key_file(&self, restoration: &mut Restoration) -> anyhow::Result<()> {
        let home = &self.folder.home;
        let Some(path) = key_protection::wanted(home).filter(|_| !locked(&self.state).is_protected) else {
            return Ok(());
        };
        // A finding names the remedy.
        let Ok(successor) = key_protection::successor(home, Some(path)) else { return Ok(()) };
        let mut settings = self.folder.settings()?;
        settings.key_file = Some(successor.key_file.path().to_owned());
        self.folder.write_settings(&settings)?;
        restoration.protect_with(successor.key_file)?;
        locked(&self.state).is_protected = true;
        Ok(())
    }

    fn follow_log(&self, restoration: &mut Restoration) {
        let mut source = None;
        self.repeat(|| {
            let began = Instant::now();
            let has_read = self.attempt(Task::Records, &mut source, |copy| {
                restoration.advance(copy)?;
                self.inherit_key_file(restoration)
            });
            let mut state = locked(&self.state);
            let time_ms = |position: Option<Position>| position.map(|position| position.time_ms);
            if time_ms(state.position) != time_ms(restoration.position()) {
                let was_waiting = state.records_at.is_some_and(|at| at.elapsed() < HEARTBEAT_TIME);
                state.heard_at = was_waiting.then_some(began);
            }
            state.position = restoration.position();
            state.has_copy_gone_back = restoration.has_source_gone_back();
            if has_read && !state.has_copy_gone_back && state.position.is_some_and(|it| it.gap.is_none()) {
                state.records_at = Some(began);
            }
            if let Some((name, manifest)) = restoration.manifest()
                && state.snapshot.as_ref().is_none_or(|it| it.0 != name)
            {
                state.snapshot = Some((name.to_owned(), Arc::new(manifest.clone())));
            }
            let is_drill_due = !state.has_checkpoint && self.folder.is_drilling();
            drop(state);
            match is_drill_due.then(|| drill::write_checkpoint(&self.folder, restoration)) {
                Some(Ok(())) => locked(&self.state).has_checkpoint = true,
                Some(Err(error)) => self.end_drill(Err(vec![say::coded(&error)])),
                None => {}
            }
            if has_read { POLL_INTERVAL } else { RETRY_PAUSE }
        });
    }

    fn mirror(&self, source: &Source) -> anyhow::Result<()> {
        let state = locked(&self.state);
        let (Some((_, manifest)), current_at) = (state.snapshot.clone(), state.records_at) else { return Ok(()) };
        if state.has_copy_gone_back {
            return Ok(());
        }
        drop(state);
        images::mirror(&source.repository, &manifest, &self.folder.home, &|| self.is_stopped())?;
        locked(&self.state).images_at = current_at;
        Ok(())
    }

    fn exchange(&self, source: &Source) -> anyhow::Result<()> {
        let mailbox = Mailbox { repository: &source.repository, standby: &self.settings.name };
        // First, because a full disk refuses the request below.
        let report = self.report();
        locked(&self.reported).write_if_due(&report.status, || mailbox.put(REPORT, &report))?;
        if mailbox.get::<()>(DRILL)?.is_some() {
            self.folder.request_drill()?;
            mailbox.delete(DRILL)?;
        }
        Ok(())
    }

    fn report(&self) -> Report {
        let (state, mut status) = (locked(&self.state), StandbyStatus::default());
        (status.name, status.copy) = (self.settings.name.clone(), self.settings.sheet.name.clone());
        status.segment = state.position.map_or(0, |it| it.segment);
        status.records_until = state.position.map(|it| rfc3339(it.time_ms));
        status.records_behind_seconds = state.lag_seconds(state.records_at);
        status.images_behind_seconds = state.lag_seconds(state.images_at);
        status.findings = self.own_findings(&state).into_iter().chain(state.checked.clone()).map(Into::into).collect();
        (status.is_drilling, status.drill) = (self.folder.is_drilling(), state.drill.clone());
        let (version, until_ms) = (env!("CARGO_PKG_VERSION").into(), state.position.map_or(0, |it| it.time_ms));
        Report { nonce: rand::random(), version, until_ms, drills: state.drills, status }
    }

    fn own_findings(&self, state: &State) -> Vec<Finding> {
        let mut all = Vec::from_iter(self.following_finding(state));
        all.extend(state.position.and_then(|it| it.gap).map(|gap| {
            Finding::error("standby.gap", gap.message()).remedy("run `tessera off-site check` on the primary")
        }));
        if !state.is_protected && state.snapshot.as_ref().is_some_and(|it| it.1.had_key_file) {
            let finding = Finding::warning("standby.key_file", "the primary has a key file, and the standby has none");
            all.push(finding.remedy("repeat `tessera standby init` with --key-file, and restart the standby"));
        }
        all.extend(leftovers::kept(&self.folder.home).iter().map(|folder| {
            let says =
                message!("the primary has lost images without deleting them, and {} keeps them", folder.display());
            let remedy =
                "copy that folder to the primary, run `tessera standby import --from` with it there, and delete it";
            Finding::warning("standby.kept", says).remedy(remedy)
        }));
        all
    }

    /// The one cause that keeps the standby from being current.
    fn following_finding(&self, state: &State) -> Option<Finding> {
        if let Some(position) = state.position.filter(|_| state.has_copy_gone_back) {
            let says = message!(
                "the copy has gone back to an earlier state; the standby keeps its own records and images, up to {}",
                beijing(position.time_ms)
            );
            let remedy = "if the primary is dead, promote this standby: a restore from the copy would lose the newer \
                          data. Otherwise restart the primary";
            return Some(Finding::error("standby.went_back", says).remedy(remedy));
        }
        if let Some((task, why)) = state.failures.first_key_value() {
            return Some(task.finding(why));
        }
        if state.position.is_none() {
            return Some(lagging(message!("the standby cannot be promoted until it has downloaded the databases")));
        }
        let is_late = |at: Option<Instant>, limit| at.is_none_or(|at| at.elapsed().as_secs() > limit);
        if is_late(state.records_at, RECORDS_LAG_MAX_S) {
            return Some(lagging(message!("the standby's records are behind")));
        }
        if let Some(silence) = state.primary_silence().filter(|silence| silence.as_secs() > RECORDS_LAG_MAX_S) {
            let says = message!("the primary has written nothing to the copy for {} s", silence.as_secs());
            let remedy = "check that the primary runs, and that it reaches the copy";
            return Some(Finding::warning("standby.behind", says).remedy(remedy));
        }
        is_late(state.images_at, IMAGES_LAG_MAX_S).then(|| lagging(message!("the standby's images are behind")))
    }

    /// Whether a checkpoint waits for its drill.
    pub fn has_checkpoint(&self) -> bool {
        locked(&self.state).has_checkpoint
    }

    /// Records what the drill read, or what it found wrong. A standby that does not keep up fails it too.
    pub fn end_drill(&self, outcome: Result<Vec<Message>, Vec<Message>>) {
        let removed = target::remove(self.folder.checkpoint().root());
        let (mut state, mut drill) = (locked(&self.state), StandbyDrill::default());
        let findings = self.own_findings(&state);
        (drill.ended, drill.has_passed) = (rfc3339(now_ms()), outcome.is_ok() && findings.is_empty());
        drill.lines = findings.iter().map(Finding::text).chain(outcome.unwrap_or_else(|lines| lines)).collect();
        (state.drills, state.drill, state.has_checkpoint) = (state.drills + 1, Some(drill), false);
        let written = self.folder.write(DRILL_RESULT, &(state.drills, &state.drill));
        let closed = remove_if_there(&self.folder.path(DRILL_REQUEST)).map_err(anyhow::Error::from);
        if let Err(error) = removed.and(written).and(closed) {
            tracing::warn!(error = say::whole(&error), "failed to record the drill");
        }
    }
}

pub(super) fn lagging(what: Message) -> Finding {
    Finding::warning("standby.behind", what).remedy("if this lasts, check the link between the standby and the copy")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_lag_counts_from_the_primarys_last_heartbeat() {
        // The age of the newest segment by the clocks, for how long this process has had it, and the lag.
        for (age_s, heard_s, lag_s) in [(30, None, 0), (150, None, 150), (150, Some(1), 0), (0, Some(150), 150)] {
            let time_ms = now_ms() - age_s * 1000;
            let position = Some(Position { lineage: 1, segment: 1, time_ms, is_closed: false, gap: None });
            let heard_at = heard_s.and_then(|seconds| Instant::now().checked_sub(Duration::from_secs(seconds)));
            let state = State { position, heard_at, ..State::default() };
            let lag = state.lag_seconds(Some(Instant::now())).expect("a lag");
            assert!((lag_s..lag_s + 20).contains(&lag), "{age_s} {heard_s:?}: {lag}");
        }
    }
}
