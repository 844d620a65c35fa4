//! Runs one transfer's attempts, and waits between them.

use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt;
use futures::future::{AbortHandle, AbortRegistration, Abortable};
use tessera_consensus::NodeId;
use tessera_consensus::clock::Clocks;
use tessera_consensus::follow::FollowRequest;

use super::retry::{attempt_pause, probe_pause};
use super::{Attempted, Counts, Entry, Phase, Queue, Record, Source, TransferError};
use crate::catalogue::{StudyGuard, copies};
use crate::features::disclosure::{DisclosureError, Fetched};
use crate::ports::{OnProgress, Priority, Progress, Stage};
use crate::text::Message;
use crate::{Caller, SiteError, lock};

/// A node that has just started needs a moment to find its peers.
const START_PAUSE: Duration = Duration::from_secs(2);
const SAMPLE_PAUSE: Duration = Duration::from_millis(100);
/// Progress is stored only to be shown after a restart; the working copy knows what has arrived.
const SAVE_MS: u64 = 5_000;
const CONNECTION_POLL: Duration = Duration::from_secs(1);

type Outcome = Result<Option<Fetched>, TransferError>;

pub(super) struct Driver {
    queue: Arc<Queue>,
    id: String,
    abort: AbortHandle,
}

/// A driver whose task is still to be spawned.
pub(super) struct NewDriver(Driver, AbortRegistration);

/// Whether the request names nothing that exists, or exists any longer. No record of it is kept.
fn is_void(error: &TransferError) -> bool {
    matches!(
        error,
        TransferError::Site(
            SiteError::Input(_) | SiteError::Identity(_) | SiteError::Disclosure(DisclosureError::StudyNotFound(_))
        )
    )
}

impl NewDriver {
    pub fn start(self, guard: Option<StudyGuard>) {
        self.spawn(|driver| async move { driver.run(guard, true).await });
    }

    pub fn resume(self) {
        self.spawn(|driver| async move {
            driver.await_holder(START_PAUSE).await;
            driver.run(None, false).await
        });
    }

    fn spawn<F: Future + Send + 'static>(self, work: impl FnOnce(Driver) -> F) {
        let runtime = self.0.queue.runtime.clone();
        runtime.spawn(Box::pin(Abortable::new(work(self.0), self.1).map(drop)));
    }
}

impl Driver {
    /// Stops an entry's driver, and makes its successor.
    pub fn replace(queue: &Queue, entry: &mut Entry) -> NewDriver {
        let (abort, registration) = AbortHandle::new_pair();
        entry.driver.replace(abort.clone()).iter().for_each(AbortHandle::abort);
        entry.now.estimate = Default::default();
        NewDriver(Self { queue: queue.shared(), id: entry.now.record.id.clone(), abort }, registration)
    }

    /// `None` if this driver was stopped.
    fn update<T>(&self, change: impl FnOnce(&mut Entry) -> T) -> Option<T> {
        lock(&self.queue.table).get_mut(&self.id).filter(|_| !self.abort.is_aborted()).map(change)
    }

    /// A record that cannot be stored only makes a restart repeat an attempt.
    fn save(&self, entry: &Entry) {
        if let Err(error) = self.queue.save(&entry.now.record) {
            tracing::warn!(code = error.code(), transfer = self.id, "failed to store a transfer's state");
        }
    }

    async fn run(&self, mut held: Option<StudyGuard>, mut is_requested: bool) -> Option<()> {
        let mut failures = 0;
        loop {
            let before = self.update(|entry| {
                entry.now.phase = Phase::Queued;
                entry.now.record.clone()
            })?;
            let (slot, guard) = self.queue.await_turn(&before, held.take()).await;
            self.update(|entry| {
                (entry.now.phase, entry.slot) = (Phase::Running, slot);
                entry.now.record.attempts = before.attempts.saturating_add(1);
            })?;
            let attempt = AssertUnwindSafe(self.observed_attempt(&before, &guard)).catch_unwind().await;
            let (result, counts) = attempt.unwrap_or((Err(TransferError::Crashed), Counts::default()));
            failures = if counts.fresh_bytes() > 0 { 0 } else { failures };
            let pause = match &result {
                Err(TransferError::Site(error)) => attempt_pause(error, failures),
                _ => None,
            };
            lock(&self.queue.totals).add(&counts, result.is_ok(), pause.is_some());
            if let Err(error) = &result {
                self.report(&before, error, is_requested || pause.is_none()).await;
            }
            self.conclude(Attempted { result, is_retried: pause.is_some(), lock: Some(Arc::new(guard)) }, pause);
            self.await_holder(pause?).await;
            (failures, is_requested) = (failures.saturating_add(1), false);
        }
    }

    /// Makes an attempt, and samples its progress.
    async fn observed_attempt(&self, record: &Record, guard: &StudyGuard) -> (Outcome, Counts) {
        let reported = Arc::new(Mutex::new((None, Counts::default())));
        let report = reported.clone();
        let progress = move |it: Progress| match it.stage {
            Stage::Contacting(holder) => lock(&report).0 = Some(holder),
            Stage::Fetching | Stage::Correcting => {
                let Progress {
                    objects_done, objects_total, bytes_done, bytes_total, bytes_resumed, wire_bytes, ..
                } = it;
                lock(&report).1 =
                    Counts { objects_done, objects_total, bytes_done, bytes_total, bytes_resumed, wire_bytes };
            }
        };
        let (mut attempt, mut saved_ms) = (pin!(self.attempt(record, Arc::new(progress), guard)), 0);
        loop {
            let result = self.queue.runtime.timeout(SAMPLE_PAUSE, &mut attempt).await;
            let ((holder, counts), now) = (lock(&reported).clone(), self.queue.runtime.clocks());
            self.update(|entry| {
                entry.now.record.holder = holder.or(entry.now.record.holder.take());
                if counts.objects_total > 0 {
                    observe(entry, counts, now);
                    if now.boot_ms >= saved_ms + SAVE_MS {
                        saved_ms = now.boot_ms;
                        self.save(entry);
                    }
                }
            });
            match result {
                Some(result) => return (result, counts),
                None if record.is_background => self.hurry_for_readers(&record.study),
                None => {}
            }
        }
    }

    /// A reader may have asked for the study since this attempt began in the background.
    fn hurry_for_readers(&self, study: &str) {
        let is_waiting_reader = |it: &super::Snapshot| {
            it.record.study == study && !it.record.is_background && matches!(it.phase, Phase::Queued | Phase::Running)
        };
        if !self.queue.select(is_waiting_reader).is_empty() {
            let copies = copies::of_study(self.queue.catalogue.view(), study).unwrap_or_default();
            copies.iter().for_each(|copy| self.queue.transfers.hurry(&copy.id));
        }
    }

    async fn attempt(&self, record: &Record, progress: OnProgress, guard: &StudyGuard) -> Outcome {
        let Queue { tokens, retrieval, orders, break_glass, peer_review, case_images, .. } = &*self.queue;
        let caller: &Caller = &tokens.renew(&record.caller())?.ok_or(TransferError::UserChanged)?;
        let priority = if record.is_background { Priority::Background } else { Priority::Reader };
        let request = &record.fetch_request();
        Ok(Some(match &record.source {
            Source::Study { .. } => retrieval.fetch_with(caller, request, priority, progress, guard).await?,
            Source::Prior { order, .. } if !orders.is_open(*order) => return Err(TransferError::OrderClosed),
            Source::Prior { order, .. } => orders.fetch_prior(caller, (*order, request), progress, guard).await?,
            Source::Emergency { case, .. } => break_glass.fetch(caller, case, progress, guard).await?,
            Source::Review { assignment } => peer_review.fetch(caller, assignment, progress, guard).await?,
            Source::Consultation { case, .. } => {
                case_images.fetch_locked(caller, case, priority, progress, guard).await?;
                return Ok(None);
            }
        }))
    }

    /// Logs and audits a failure, unless it only repeats the last one. A consultation has its own log, so only
    /// its holder's refusal is audited.
    async fn report(&self, record: &Record, error: &TransferError, is_notable: bool) {
        if is_notable || record.error.as_ref().is_none_or(|(code, _)| code != error.code()) {
            tracing::info!(code = error.code(), transfer = self.id, "a transfer attempt failed");
            if let Source::Consultation { case, .. } = &record.source {
                if error.code() == "disclosure.refused"
                    && let Ok(case) = self.queue.case_images.cases.find(&record.caller(), case)
                {
                    self.queue.audit.log_refusal(&record.caller(), &case.subject(), Message::of(&error));
                } else if error.code() == "disclosure.refused"
                    && let Ok(Some(referral)) = self.queue.case_images.referral_for(&record.caller(), case)
                {
                    self.queue.audit.log_refusal(&record.caller(), &referral.subject(), Message::of(&error));
                }
            } else {
                self.queue.audit_failure(&record.caller(), record.fetch_request(), error.code()).await;
            }
        }
    }

    fn conclude(&self, attempted: Attempted, pause: Option<Duration>) {
        let mut table = lock(&self.queue.table);
        let Some(entry) = table.get_mut(&self.id).filter(|_| !self.abort.is_aborted()) else { return };
        entry.now.phase = self.waiting(pause.unwrap_or_default());
        entry.conclude(&attempted, self.queue.now_ms());
        self.save(entry);
        if attempted.result.as_ref().is_err_and(is_void) {
            // A record that remains expires with the others.
            drop(self.queue.remove(&mut table, &self.id));
        }
    }

    /// Waits for the pause, and then until an attempt has a chance: each one looks the patient up, and is audited.
    async fn await_holder(&self, pause: Duration) {
        self.update(|entry| entry.now.phase = self.waiting(pause));
        let Queue { ledger, peers, runtime, .. } = &*self.queue;
        runtime.sleep(pause).await;
        for failures in 0.. {
            let node = self.holder_node();
            let is_connected = || node.is_none_or(|node| peers.connected().contains(&node));
            let is_reachable = match node {
                Some(node) if !is_connected() => peers.follow(node, FollowRequest::Checkpoint).await.is_ok(),
                _ => true,
            };
            if is_reachable && ledger.seen().is_some() {
                return;
            }
            let pause = probe_pause(failures);
            self.update(|entry| entry.now.phase = self.waiting(pause));
            for _ in 0..pause.as_secs() / CONNECTION_POLL.as_secs() {
                runtime.sleep(CONNECTION_POLL).await;
                if is_connected() && ledger.seen().is_some() {
                    return;
                }
            }
        }
    }

    fn holder_node(&self) -> Option<NodeId> {
        let holder = self.update(|entry| entry.now.record.holder.clone())??;
        Some(self.queue.ledger.node_of(&holder).ok()??.join.node_id())
    }

    fn waiting(&self, pause: Duration) -> Phase {
        Phase::Waiting(self.queue.runtime.monotonic().0 + pause.as_millis() as u64)
    }
}

fn observe(entry: &mut Entry, counts: Counts, clocks: Clocks) {
    let now = &mut entry.now;
    if counts.fresh_bytes() > 0 && counts != now.record.counts {
        (now.record.advanced_ms, now.record.error, now.cause) = (clocks.wall.0, None, None);
    }
    // An attempt reports nothing as done until it has looked at what is here.
    if counts.bytes_done > 0 || counts.bytes_total != now.record.counts.bytes_total {
        now.record.counts = counts;
    }
    now.estimate.sample(clocks.boot_ms, counts);
}
