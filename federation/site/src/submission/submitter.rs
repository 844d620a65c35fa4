//! The worker that sends the outbox to the core and reports outcomes.
//!
//! A command is resent until its entry is certified, which is harmless. The urgent lane (revocations, denials,
//! erasures) never waits for the bulk lane, for a full disk, or for the replica to catch up.

use std::pin::pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::channel::oneshot;
use futures::future::{self, Either};
use tessera_consensus::wire::v1::Submission;
use tessera_consensus::{Lane, LedgerSize};
use tessera_federation::machine::rejections;
use tessera_federation::outbox::{Answer, Settled};
use tessera_federation::wire::v2::DOCUMENT;
use tessera_federation::wire::v3::{INDEX_KEY_KINDS, kind_name};
use tessera_storage::engine::{Batch, EngineError};

use super::pacing::{Pacing, Refused, Starved, limit_bytes};
use super::{CommandContext, Commands, OutcomeHandler};
use crate::idleness::Busy;
use crate::ledger::Ledger;
use crate::ports::{Peers, Runtime};
use crate::{Result, lock};

/// The pause between attempts while the core is unreachable or the disk is full.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// The ledger's size and certified size.
type Position = (LedgerSize, LedgerSize);

pub struct Submitter {
    commands: Arc<Commands>,
    ledger: Arc<Ledger>,
    peers: Arc<dyn Peers>,
    runtime: Arc<dyn Runtime>,
    handlers: Vec<Arc<dyn OutcomeHandler>>,
    pacing: Mutex<Pacing>,
    attempts: AtomicUsize,
    /// Outcomes that the outbox has given out and the handlers have not seen; kept here to survive a worker restart.
    unreported: Mutex<Vec<Settled>>,
}

impl Submitter {
    pub(crate) fn new(
        commands: Arc<Commands>,
        ledger: Arc<Ledger>,
        peers: Arc<dyn Peers>,
        runtime: Arc<dyn Runtime>,
        handlers: Vec<Arc<dyn OutcomeHandler>>,
    ) -> Self {
        let (pacing, attempts, unreported) = Default::default();
        Self { commands, ledger, peers, runtime, handlers, pacing, attempts, unreported }
    }

    pub fn refused(&self) -> Option<Refused> {
        lock(&self.pacing).refused(self.runtime.monotonic().0)
    }

    pub fn starved(&self) -> Option<Starved> {
        lock(&self.pacing).starved(self.runtime.monotonic().0, self.ledger.replica().certified_size().0)
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        let mut reported = None;
        loop {
            let grew = self.ledger.on_growth();
            let must_retry = match self.round(&mut reported).await {
                Ok(true) => continue,
                Ok(false) => self.commands.outbox().waiting() > 0,
                Err(error) if error.is_disk_full() => {
                    tracing::warn!(why = %error, "the outbox is paused until disk space is freed");
                    true
                }
                Err(error) => return Err(error),
            };
            let woken = future::select(grew, Box::pin(self.commands.sendable.fired()));
            match must_retry {
                true => drop(self.runtime.timeout(RETRY_PAUSE, woken).await),
                false => drop(woken.await),
            }
        }
    }

    /// Returns whether another round should follow at once. `reported` is the position up to which all outcomes are
    /// reported.
    async fn round(self: &Arc<Self>, reported: &mut Option<Position>) -> Result<bool> {
        // Earlier releases queued a regulator's audit anchors, which the core refuses.
        if self.ledger.is_observer() && reported.is_none() {
            self.commands.outbox().discard(Lane::Bulk)?;
        }
        self.drain_urgent().await?;
        if !self.ledger.progress().caught_up {
            return Ok(false);
        }
        let position = (self.ledger.replica().size(), self.ledger.replica().certified_size());
        if *reported != Some(position) {
            self.report_outcomes().await?;
            *reported = Some(position);
        }
        for lane in Lane::ALL {
            let oldest = self.commands.outbox().oldest(lane);
            lock(&self.pacing).record_oldest(lane, self.runtime.monotonic().0, position.1.0, oldest);
        }
        self.drain_urgent().await?;
        // A core node that does not answer costs a timeout, during which urgent commands are still sent.
        let (mut bulk, mut was_woken) = (pin!(self.submit(Lane::Bulk)), false);
        loop {
            let woken = pin!(self.runtime.timeout(RETRY_PAUSE, self.commands.sendable.fired()));
            match future::select(bulk.as_mut(), woken).await {
                Either::Left((accepted, _)) => return Ok(accepted? || was_woken),
                Either::Right((fired, _)) => was_woken |= fired.is_some(),
            }
            self.drain_urgent().await?;
        }
    }

    async fn drain_urgent(&self) -> Result<()> {
        while self.submit(Lane::Urgent).await? {}
        Ok(())
    }

    /// Sends one batch of a lane. Returns whether the core accepted any of it.
    pub(crate) async fn submit(&self, lane: Lane) -> Result<bool> {
        if lane == Lane::Bulk && self.commands.is_bulk_held.load(Ordering::SeqCst) {
            return Ok(false);
        }
        let (outbox, now) = (self.commands.outbox(), self.runtime.monotonic());
        let Some(batch_size) = lock(&self.pacing).allowance(lane, now.0) else { return Ok(false) };
        let submissions = limit_bytes(outbox.pending(now, lane, batch_size)?);
        if submissions.is_empty() {
            return Ok(false);
        }
        let answers = match self.peers.submit_locally(&submissions) {
            Some(outcomes) => vec![Answer::of(outcomes.await)],
            None => self.submit_to_core_nodes(&submissions).await,
        };
        let now = self.runtime.monotonic();
        if let Some(why) = lock(&self.pacing).record_answers(lane, now.0, submissions.len(), &answers) {
            tracing::warn!(?lane, %why, "the core refuses this node's commands; will retry");
        }
        Ok(outbox.answered(now, &submissions, &answers) > 0)
    }

    /// Asks one core node after another until one accepts.
    async fn submit_to_core_nodes(&self, submissions: &[Submission]) -> Vec<Answer> {
        let mut nodes = self.ledger.core_nodes().unwrap_or_default();
        // Start with a different node each time: one that accepts commands and drops them must not starve this node.
        let first = self.attempts.fetch_add(1, Ordering::Relaxed) % nodes.len().max(1);
        nodes.rotate_left(first);
        let connected = self.peers.connected();
        nodes.sort_by_key(|node| !connected.contains(node));
        let mut answers = Vec::new();
        for node in nodes {
            match self.peers.submit(node, submissions.to_vec()).await {
                Ok(outcomes) => answers.push(Answer::of(outcomes)),
                Err(error) => tracing::debug!(?node, %error, "failed to submit commands to a core node"),
            }
            if answers.last().is_some_and(Answer::is_taken) {
                break;
            }
        }
        answers
    }

    /// Reports the outcome of every certified command.
    pub(crate) async fn report_outcomes(self: &Arc<Self>) -> Result<()> {
        let this = self.clone();
        self.runtime.offload(move || this.handlers.iter().try_for_each(|handler| handler.before_outcomes())).await?;
        loop {
            if self.next_unreported().is_some() {
                self.sync_ledger().await?;
            }
            // Asking the outbox again deletes what it gave out before, so all of that must be reported first.
            while let Some(settled) = self.next_unreported() {
                self.report_until_stored(&settled).await?;
                lock(&self.unreported).pop();
            }
            let settled = self.commands.outbox().settle(self.ledger.replica())?;
            if settled.is_empty() {
                self.commands.outcomes.notify(usize::MAX);
                return Ok(());
            }
            *lock(&self.unreported) = settled.into_iter().rev().collect();
        }
    }

    /// A reported command leaves the outbox, so a crash must not take its entry from the replica.
    async fn sync_ledger(&self) -> Result<()> {
        let (engine, (sender, receiver)) = (self.ledger.replica().engine(), oneshot::channel());
        let _busy = Busy::current();
        engine.on_durable(engine.submit(Batch::new())?, Box::new(move |result| drop(sender.send(result))));
        let closed = |_| EngineError::Dead { cause: "closed before the ledger was durable".to_owned() };
        Ok(receiver.await.map_err(closed)??)
    }

    fn next_unreported(&self) -> Option<Settled> {
        lock(&self.unreported).last().cloned()
    }

    /// Retries while the disk is the obstacle. Any other error would recur, and must not hold up later outcomes.
    async fn report_until_stored(&self, settled: &Settled) -> Result<()> {
        while let Err(error) = self.report(settled) {
            tracing::warn!(why = %error, "failed to record a command's outcome");
            if error.is_disk_failure() {
                return Err(error);
            }
            if !error.is_disk_full() {
                break;
            }
            self.runtime.sleep(RETRY_PAUSE).await;
            self.submit(Lane::Urgent).await?;
        }
        Ok(())
    }

    /// Reports one outcome to the services.
    pub fn report(&self, settled: &Settled) -> Result<()> {
        self.commands.release_slots(settled);
        // A round of key sharing normally ends before its slowest node has answered.
        let is_late = INDEX_KEY_KINDS.contains(&settled.kind) && settled.outcome == Err(rejections::ENDED_BEFORE);
        // Completeness statements overtake each other by design.
        let is_overtaken = settled.kind == DOCUMENT && settled.outcome == Err(rejections::DOCUMENT_CHANGED);
        if let (Err(rejection), false) = (settled.outcome, is_late || is_overtaken) {
            let (kind, why) = (kind_name(settled.kind).unwrap_or("kernel"), rejections::sentence(rejection));
            tracing::warn!(kind, index = settled.index.0, why, "the ledger rejected a command of this node");
        }
        let context = CommandContext::of(settled)?;
        self.handlers.iter().try_for_each(|handler| handler.on_outcome(&context, settled))
    }
}
