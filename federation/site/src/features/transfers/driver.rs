//! Runs one transfer's attempts, and waits between them.

use std::panic::AssertUnwindSafe;
use std::pin::pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt;
use tessera_base::locked;
use tessera_base::time::{monotonic, now_ms};
use tessera_consensus::NodeId;
use tessera_consensus::follow::FollowRequest;
use tessera_site::catalogue::{StudyGuard, copies};
use tessera_site::features::disclosure::{DisclosureError, Fetched};
use tessera_site::ports::{OnProgress, Priority, Progress, Stage};
use tessera_site::{Caller, SiteError};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::retry::{attempt_pause, probe_pause};
use super::{Attempted, Counts, Entry, Phase, Queue, Record, Source, TransferError, audit_failure};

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
    token: CancellationToken,
}

/// Whether the request names nothing that exists, or exists any longer. No record of it is kept.
fn is_void(error: &TransferError) -> bool {
    matches!(
        error,
        TransferError::Site(
            SiteError::Input(_) | SiteError::Identity(_) | SiteError::Disclosure(DisclosureError::StudyNotFound(_))
        )
    )
}

impl Driver {
    /// Stops an entry's driver, and makes its successor.
    pub fn replace(queue: &Arc<Queue>, entry: &mut Entry) -> Self {
        std::mem::take(&mut entry.driver).cancel();
        entry.now.estimate = Default::default();
        Self { queue: queue.clone(), id: entry.now.record.id.clone(), token: entry.driver.clone() }
    }

    pub fn start(self, lock: Option<StudyGuard>) {
        tokio::spawn(async move { self.token.run_until_cancelled(self.run(lock, true)).await });
    }

    pub fn resume(self) {
        tokio::spawn(async move {
            let resumed = async {
                self.await_holder(START_PAUSE).await;
                self.run(None, false).await
            };
            self.token.run_until_cancelled(resumed).await
        });
    }

    /// `None` if this driver was stopped.
    fn update<T>(&self, change: impl FnOnce(&mut Entry) -> T) -> Option<T> {
        locked(&self.queue.table).get_mut(&self.id).filter(|_| !self.token.is_cancelled()).map(change)
    }

    /// A record that cannot be stored only makes a restart repeat an attempt.
    fn save(&self, entry: &Entry) {
        if let Err(error) = self.queue.save(&entry.now.record) {
            tracing::warn!(code = error.code(), transfer = self.id, "failed to store a transfer's state");
        }
    }

    async fn run(&self, mut lock: Option<StudyGuard>, mut is_requested: bool) -> Option<()> {
        let mut failures = 0;
        loop {
            let before = self.update(|entry| {
                entry.now.phase = Phase::Queued;
                entry.now.record.clone()
            })?;
            let (slot, guard) = self.queue.await_turn(&before, lock.take()).await;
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
            locked(&self.queue.totals).add(&counts, result.is_ok(), pause.is_some());
            if let Err(error) = &result {
                self.report(&before, error, is_requested || pause.is_none()).await;
            }
            self.conclude(Attempted { result, is_retried: pause.is_some(), lock: Some(Arc::new(guard)) }, pause);
            self.await_holder(pause?).await;
            (failures, is_requested) = (failures.saturating_add(1), false);
        }
    }

    /// Makes an attempt, and samples its progress.
    async fn observed_attempt(&self, record: &Record, lock: &StudyGuard) -> (Outcome, Counts) {
        let reported = Arc::new(Mutex::new((None, Counts::default())));
        let report = reported.clone();
        let progress = move |it: Progress| match it.stage {
            Stage::Contacting(holder) => locked(&report).0 = Some(holder),
            Stage::Fetching | Stage::Correcting => {
                let Progress {
                    objects_done, objects_total, bytes_done, bytes_total, bytes_resumed, wire_bytes, ..
                } = it;
                locked(&report).1 =
                    Counts { objects_done, objects_total, bytes_done, bytes_total, bytes_resumed, wire_bytes };
            }
        };
        let (mut attempt, mut saved_ms) = (pin!(self.attempt(record, Arc::new(progress), lock)), 0);
        loop {
            let result = tokio::time::timeout(SAMPLE_PAUSE, &mut attempt).await;
            let ((holder, counts), now) = (locked(&reported).clone(), monotonic());
            self.update(|entry| {
                entry.now.record.holder = holder.or(entry.now.record.holder.take());
                if counts.objects_total > 0 {
                    observe(entry, counts, now.0);
                    if now.0 >= saved_ms + SAVE_MS {
                        saved_ms = now.0;
                        self.save(entry);
                    }
                }
            });
            match result {
                Ok(result) => return (result, counts),
                Err(_) if record.is_background => self.hurry_for_readers(&record.study),
                Err(_) => {}
            }
        }
    }

    /// A reader may have asked for the study since this attempt began in the background.
    fn hurry_for_readers(&self, study: &str) {
        let is_waiting_reader = |it: &super::Snapshot| {
            it.record.study == study && !it.record.is_background && matches!(it.phase, Phase::Queued | Phase::Running)
        };
        if !self.queue.select(is_waiting_reader).is_empty() {
            let archive = &self.queue.archive;
            let copies = copies::of_study(archive.catalogue().view(), study).unwrap_or_default();
            copies.iter().filter_map(|copy| archive.arrivals().of(&copy.id)).for_each(|arrival| arrival.hurry());
        }
    }

    async fn attempt(&self, record: &Record, progress: OnProgress, lock: &StudyGuard) -> Outcome {
        let site = &self.queue.site;
        let caller: &Caller = &site.users.tokens.renew(&record.caller())?.ok_or(TransferError::UserChanged)?;
        let priority = if record.is_background { Priority::Background } else { Priority::Reader };
        let (request, orders) = (&record.fetch_request(), &site.feeds.follow_up);
        Ok(Some(match &record.source {
            Source::Study { .. } => {
                site.disclosure.retrieval.fetch_with(caller, request, priority, progress, lock).await?
            }
            Source::Prior { order, .. } if !orders.is_open(*order) => return Err(TransferError::OrderClosed),
            Source::Prior { order, .. } => orders.fetch_prior(caller, (*order, request), progress, lock).await?,
            Source::Emergency { case, .. } => site.access.break_glass.fetch(caller, case, progress, lock).await?,
            Source::Review { assignment } => {
                site.exchange.peer_review.fetch(caller, assignment, progress, lock).await?
            }
            Source::Consultation { case, .. } => {
                site.exchange.consultations.fetch_locked(caller, case, priority, progress, lock).await?;
                return Ok(None);
            }
        }))
    }

    /// Logs and audits a failure, unless it only repeats the last one. A consultation has its own log.
    async fn report(&self, record: &Record, error: &TransferError, is_notable: bool) {
        if is_notable || record.error.as_ref().is_none_or(|(code, _)| code != error.code()) {
            tracing::info!(code = error.code(), transfer = self.id, "a transfer attempt failed");
            if !matches!(record.source, Source::Consultation { .. }) {
                audit_failure(&self.queue.site, &record.caller(), record.fetch_request(), error.code()).await;
            }
        }
    }

    fn conclude(&self, attempted: Attempted, pause: Option<Duration>) {
        let mut table = locked(&self.queue.table);
        let Some(entry) = table.get_mut(&self.id).filter(|_| !self.token.is_cancelled()) else { return };
        entry.now.phase = waiting(pause.unwrap_or_default());
        entry.conclude(&attempted);
        self.save(entry);
        if attempted.result.as_ref().is_err_and(is_void) {
            // A record that remains expires with the others.
            drop(self.queue.remove(&mut table, &self.id));
        }
    }

    /// Waits for the pause, and then until an attempt has a chance: each one looks the patient up, and is audited.
    async fn await_holder(&self, pause: Duration) {
        self.update(|entry| entry.now.phase = waiting(pause));
        sleep(pause).await;
        let (ledger, peers) = (&self.queue.site.base.ledger, &self.queue.site.base.ports.peers);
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
            self.update(|entry| entry.now.phase = waiting(pause));
            for _ in 0..pause.as_secs() / CONNECTION_POLL.as_secs() {
                sleep(CONNECTION_POLL).await;
                if is_connected() && ledger.seen().is_some() {
                    return;
                }
            }
        }
    }

    fn holder_node(&self) -> Option<NodeId> {
        let holder = self.update(|entry| entry.now.record.holder.clone())??;
        Some(self.queue.site.base.ledger.node_of(&holder).ok()??.join.node_id())
    }
}

fn waiting(pause: Duration) -> Phase {
    Phase::Waiting(monotonic().0 + pause.as_millis() as u64)
}

fn observe(entry: &mut Entry, counts: Counts, monotonic_ms: u64) {
    let now = &mut entry.now;
    if counts.fresh_bytes() > 0 && counts != now.record.counts {
        (now.record.advanced_ms, now.record.error, now.cause) = (now_ms(), None, None);
    }
    // An attempt reports nothing as done until it has looked at what is here.
    if counts.bytes_done > 0 || counts.bytes_total != now.record.counts.bytes_total {
        now.record.counts = counts;
    }
    now.estimate.sample(monotonic_ms, counts);
}
