//! The loop that workers share: idle until triggered, and retry with backoff while work remains.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use event_listener::Event;
use futures::future;

use crate::Result;
use crate::ledger::Ledger;
use crate::ports::Runtime;

/// The shortest pause between two rounds, which bounds the load that a stream of events causes.
pub(crate) const ROUND_PAUSE: Duration = Duration::from_millis(250);
pub(crate) const RETRY_PAUSE_MAX: Duration = Duration::from_secs(4);

/// Exponential backoff.
pub(crate) struct Backoff {
    min: Duration,
    max: Duration,
    next: Duration,
}

impl Backoff {
    pub fn new(min: Duration, max: Duration) -> Self {
        Self { min, max, next: min }
    }

    pub fn next_pause(&mut self) -> Duration {
        let pause = self.next;
        self.next = (pause * 2).min(self.max);
        pause
    }

    pub fn reset(&mut self) {
        self.next = self.min;
    }
}

/// Wakes one worker. A trigger that fires while the worker is busy is remembered.
#[derive(Default)]
pub(crate) struct Trigger {
    is_set: AtomicBool,
    event: Event,
}

impl Trigger {
    pub fn fire(&self) {
        self.is_set.store(true, Ordering::SeqCst);
        self.event.notify(usize::MAX);
    }

    /// Waits until the trigger has fired, and clears it.
    pub async fn fired(&self) {
        loop {
            let listener = self.event.listen();
            if self.is_set.swap(false, Ordering::SeqCst) {
                return;
            }
            listener.await;
        }
    }
}

/// What a round of background work left behind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Round {
    Done,
    /// Some work waits for the ledger, a core node or disk space.
    Retry,
}

/// Runs `round` once the ledger has caught up, and again whenever `trigger` fires. After [`Round::Retry`] or an error
/// it also runs when the ledger grows or a backoff has passed. Only a disk failure ends the loop.
pub(crate) async fn run_rounds<F: Future<Output = Result<Round>>>(
    runtime: &dyn Runtime,
    ledger: &Ledger,
    trigger: &Trigger,
    round: impl Fn() -> F,
) -> Result<()> {
    ledger.caught_up().await;
    let mut backoff = Backoff::new(ROUND_PAUSE, RETRY_PAUSE_MAX);
    loop {
        let grew = ledger.on_growth();
        match round().await {
            Ok(Round::Done) => {
                drop(grew);
                backoff.reset();
                trigger.fired().await;
                continue;
            }
            Ok(Round::Retry) => {}
            Err(error) if error.is_disk_failure() => return Err(error),
            Err(error) => tracing::warn!(%error, "failed to scan a retry queue; will retry"),
        }
        runtime.pace(ROUND_PAUSE).await;
        runtime.timeout(backoff.next_pause(), future::select(grew, Box::pin(trigger.fired()))).await;
    }
}

/// The result of one item of a round. An item that fails holds up no other, unless the disk has failed.
pub(crate) fn retry_on_error(result: Result<()>, what: &'static str) -> Result<Round> {
    match result {
        Ok(()) => Ok(Round::Done),
        Err(error) if error.is_disk_failure() => Err(error),
        Err(error) => {
            tracing::debug!(%error, "failed to resubmit {what}; will retry");
            Ok(Round::Retry)
        }
    }
}

impl Round {
    pub fn and(self, other: Self) -> Self {
        if self == Self::Retry { self } else { other }
    }
}

/// Runs `check` whenever one of `wake`'s events occurs, and every minute while it returns that it has something to watch.
/// `wake` is told whether it had nothing. However many events come, checking takes a twentieth of the time at most.
pub(crate) async fn run_checks<F: Future<Output = Result<bool>>>(
    runtime: &dyn Runtime,
    wake: impl Fn(bool) -> Vec<event_listener::EventListener>,
    check: impl Fn() -> F,
) -> Result<()> {
    const INTERVAL: Duration = Duration::from_secs(60);
    loop {
        let ([idle, busy], began) = ([true, false].map(|it| future::select_all(wake(it))), runtime.monotonic());
        let is_idle = match check().await {
            Ok(has_work) => !has_work,
            Err(error) => retry_on_error(Err(error), "a check").map(|_| false)?,
        };
        if is_idle {
            idle.await;
            continue;
        }
        let pause = Duration::from_millis(19 * runtime.monotonic().since(began));
        runtime.pace(pause.clamp(ROUND_PAUSE, INTERVAL)).await;
        runtime.timeout(INTERVAL, busy).await;
    }
}
