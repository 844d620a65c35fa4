//! Runs background workers, so that none can stop unnoticed.
//!
//! A worker that panics is restarted with exponential backoff and shown in the status: one bad study must not take
//! ingest and reads down with it. A worker that returns an error cannot go on safely, and the process must end.

use std::any::Any;
use std::collections::BTreeMap;
use std::fmt::Display;
use std::panic::AssertUnwindSafe;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use event_listener::Event;
use futures::FutureExt;
use futures::future::BoxFuture;
use tessera_consensus::UnixMillis;

use crate::idleness::Idleness;
use crate::ports::Runtime;
use crate::request_scope::Scope;
use crate::retry::Backoff;
use crate::{lock, message};

const RESTART_PAUSE_MIN: Duration = Duration::from_secs(1);
const RESTART_PAUSE_MAX: Duration = Duration::from_secs(60);

/// A worker's fatal error.
#[derive(Clone, Debug, thiserror::Error)]
#[error("{}", message!("the {worker} task failed: {cause}"))]
pub struct WorkerFailed {
    pub worker: &'static str,
    pub cause: String,
}

/// The panics of one worker since the process started.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Panics {
    pub worker: &'static str,
    pub count: u64,
    pub last_at: UnixMillis,
    pub last_message: String,
}

pub struct Supervisor {
    runtime: Arc<dyn Runtime>,
    panics: Mutex<BTreeMap<&'static str, Panics>>,
    failure: Mutex<Option<WorkerFailed>>,
    failed: Event,
    pub(crate) idleness: Arc<Idleness>,
}

/// One run of a worker, and the text of its error. It is boxed so that the supervising code is compiled once.
type Run = BoxFuture<'static, Result<(), String>>;

fn boxed_run<E: Display>(work: impl Future<Output = Result<(), E>> + Send + 'static) -> Run {
    Box::pin(async move { work.await.map_err(|error| format!("{error:#}")) })
}

fn panic_message(panic: &(dyn Any + Send)) -> &str {
    let text = panic.downcast_ref::<&str>().copied().or_else(|| panic.downcast_ref::<String>().map(String::as_str));
    text.unwrap_or("no message")
}

impl Supervisor {
    pub fn new(runtime: Arc<dyn Runtime>) -> Arc<Self> {
        Arc::new(Self {
            runtime,
            panics: Mutex::default(),
            failure: Mutex::default(),
            failed: Event::new(),
            idleness: Arc::default(),
        })
    }

    /// Runs `work(service)` until it returns.
    pub fn spawn<S, F, E>(
        self: &Arc<Self>,
        worker: &'static str,
        service: &Arc<S>,
        work: impl Fn(Arc<S>) -> F + Send + 'static,
    ) where
        S: Send + Sync + 'static,
        F: Future<Output = Result<(), E>> + Send + 'static,
        E: Display,
    {
        let service = service.clone();
        self.spawn_restarting(worker, Box::new(move || boxed_run(work(service.clone()))));
    }

    fn spawn_restarting(self: &Arc<Self>, worker: &'static str, run: Box<dyn Fn() -> Run + Send>) {
        let this = self.clone();
        let task = Box::pin(async move {
            let mut backoff = Backoff::new(RESTART_PAUSE_MIN, RESTART_PAUSE_MAX);
            loop {
                let started = this.runtime.monotonic();
                match AssertUnwindSafe(Scope::begin().around(run())).catch_unwind().await {
                    Ok(Ok(())) => return,
                    Ok(Err(cause)) => return this.fail(WorkerFailed { worker, cause }),
                    Err(panic) => this.record_panic(worker, &*panic),
                }
                if Duration::from_millis(this.runtime.monotonic().since(started)) > RESTART_PAUSE_MAX {
                    backoff.reset();
                }
                this.runtime.sleep(backoff.next_pause()).await;
            }
        });
        self.runtime.spawn(self.idleness.track(worker, task));
    }

    /// Runs a worker whose queue a repeatable panic would block for good. Its panic is fatal.
    pub fn spawn_critical<E: Display>(
        self: &Arc<Self>,
        worker: &'static str,
        work: impl Future<Output = Result<(), E>> + Send + 'static,
    ) {
        let this = self.clone();
        let task = Box::pin(async move {
            let cause = match AssertUnwindSafe(Scope::begin().around(work)).catch_unwind().await {
                Ok(Ok(())) => return,
                Ok(Err(error)) => format!("{error:#}"),
                Err(panic) => format!("it panicked: {}", panic_message(&*panic)),
            };
            this.fail(WorkerFailed { worker, cause });
        });
        self.runtime.spawn(self.idleness.track(worker, task));
    }

    /// Waits for the first fatal error of any worker.
    pub async fn failure(&self) -> WorkerFailed {
        loop {
            let failed = self.failed.listen();
            if let Some(failure) = lock(&self.failure).clone() {
                return failure;
            }
            failed.await;
        }
    }

    pub fn panics(&self) -> Vec<Panics> {
        lock(&self.panics).values().cloned().collect()
    }

    fn fail(&self, failure: WorkerFailed) {
        lock(&self.failure).get_or_insert(failure);
        self.failed.notify(usize::MAX);
    }

    fn record_panic(&self, worker: &'static str, panic: &(dyn Any + Send)) {
        let (last_message, last_at) = (panic_message(panic).to_owned(), self.runtime.clocks().wall);
        tracing::error!(worker, panic = last_message, "a background task panicked; restarting it");
        let mut panics = lock(&self.panics);
        let count = panics.get(worker).map_or(0, |earlier| earlier.count) + 1;
        panics.insert(worker, Panics { worker, count, last_at, last_message });
    }
}
