//! The standby's threads. Records, images, reports and checks each have one, so that none delays another.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use tessera_api::standby::{StandbyDrill, StandbyStatus};
use tessera_base::home::{Home, remove_if_there};
use tessera_base::time::{now_ms, rfc3339};
use tessera_base::{locked, say};
use tessera_site::finding::Finding;
use tessera_site::message;
use tessera_site::text::Message;
use tokio::task::JoinSet;

use super::drill;
use super::folder::{DRILL_REQUEST, DRILL_RESULT, Folder, Settings};
use super::mailbox::{DRILL, Mailbox, REPORT, Report};
use crate::backup::manifest::Manifest;
use crate::backup::target;
use crate::images;
use crate::restoration::{Position, Restoration, Source};

const POLL_INTERVAL: Duration = Duration::from_millis(300);
const RETRY_PAUSE: Duration = Duration::from_secs(3);
pub(super) const REPORT_INTERVAL: Duration = Duration::from_secs(5);
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
pub(super) const RECORDS_LAG_MAX_S: u64 = 120;
const IMAGES_LAG_MAX_S: u64 = 600;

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
    failures: BTreeMap<Task, Message>,
    checked: Vec<Finding>,
    /// From a drill's checkpoint until its result.
    has_checkpoint: bool,
    drills: u64,
    drill: Option<StandbyDrill>,
}

pub struct Follower {
    folder: Folder,
    settings: Settings,
    stop: Arc<AtomicBool>,
    state: Mutex<State>,
}

impl Follower {
    /// `check` finds what would keep the node from working here. A thread ends only by [`Self::stop`] or a panic.
    pub fn start(home: &Home, check: fn(&Home) -> Vec<Finding>) -> anyhow::Result<(Arc<Self>, JoinSet<()>)> {
        let (folder, stop) = (Folder::of(home), Arc::new(AtomicBool::new(false)));
        let (settings, mut restoration) = (folder.settings()?, Restoration::open(home)?.stop_with(stop.clone()));
        target::remove(folder.checkpoint().root())?;
        let (drills, drill) = folder.read(DRILL_RESULT).unwrap_or_default();
        let state = Mutex::new(State { drills, drill, position: restoration.position(), ..State::default() });
        let (this, mut threads) = (Arc::new(Self { folder, settings, stop, state }), JoinSet::new());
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
        // A status that cannot be written shows by its age.
        threads.spawn_blocking(move || {
            status.repeat(|| status.folder.publish(&status.report().status).map_or(RETRY_PAUSE, |()| POLL_INTERVAL));
        });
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

    fn follow_log(&self, restoration: &mut Restoration) {
        let mut source = None;
        self.repeat(|| {
            let began = Instant::now();
            let has_read = self.attempt(Task::Records, &mut source, |it| restoration.advance(it));
            let mut state = locked(&self.state);
            state.position = restoration.position();
            if has_read && state.position.is_some_and(|it| it.gap.is_none()) {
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
        drop(state);
        images::mirror(&source.repository, &manifest, &self.folder.home, &|| self.is_stopped())?;
        locked(&self.state).images_at = current_at;
        Ok(())
    }

    fn exchange(&self, source: &Source) -> anyhow::Result<()> {
        let mailbox = Mailbox { repository: &source.repository, standby: &self.settings.name };
        // First, because a full disk refuses the request below.
        mailbox.put(REPORT, &self.report())?;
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
        status.records_behind_seconds = state.records_at.map(|it| it.elapsed().as_secs());
        status.images_behind_seconds = state.images_at.map(|it| it.elapsed().as_secs());
        status.findings = self.own_findings(&state).into_iter().chain(state.checked.clone()).map(Into::into).collect();
        (status.is_drilling, status.drill) = (self.folder.is_drilling(), state.drill.clone());
        let (version, until_ms) = (env!("CARGO_PKG_VERSION").into(), state.position.map_or(0, |it| it.time_ms));
        Report { nonce: rand::random(), version, until_ms, drills: state.drills, status }
    }

    fn own_findings(&self, state: &State) -> Vec<Finding> {
        let mut all = Vec::from_iter(state.failures.iter().map(|(task, why)| task.finding(why)));
        let is_late = |at: Option<Instant>, limit| at.is_none_or(|it| it.elapsed().as_secs() > limit);
        let behind = match state.position {
            None => Some(message!("the standby cannot be promoted until it has downloaded the databases")),
            Some(_) if is_late(state.records_at, RECORDS_LAG_MAX_S) => {
                Some(message!("the standby's records are behind"))
            }
            Some(_) if is_late(state.images_at, IMAGES_LAG_MAX_S) => Some(message!("the standby's images are behind")),
            Some(_) => None,
        };
        all.extend(behind.map(lagging));
        all.extend(state.position.and_then(|it| it.gap).map(|gap| {
            Finding::error("standby.gap", gap.message()).remedy("run `tessera off-site check` on the primary")
        }));
        if self.settings.key_file.is_none() && state.snapshot.as_ref().is_some_and(|it| it.1.had_key_file) {
            let finding = Finding::warning("standby.key_file", "the primary has a key file, and the standby has none");
            all.push(finding.remedy("repeat `tessera standby init` with --key-file, and restart the standby"));
        }
        all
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
