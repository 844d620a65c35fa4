//! No worker stops unnoticed.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt;
use tessera_storage::engine::EngineError;

use super::harness::{A, CLINIC, Executor, HOUR_MS, SECOND_MS, START, World, image, patient, ready};
use crate::lock;
use crate::ports::Runtime;
use crate::retry::Trigger;
use crate::supervisor::{Panics, Supervisor};

/// A worker that panics on each of its first ten runs. The ninth works for 100 s before that.
struct Flaky {
    runtime: Arc<dyn Runtime>,
    /// The second at which each run began.
    runs: Mutex<Vec<u64>>,
}

impl Flaky {
    async fn run(self: Arc<Self>) -> Result<(), String> {
        lock(&self.runs).push(self.runtime.monotonic().seconds());
        let run = lock(&self.runs).len();
        if run == 9 {
            self.runtime.sleep(Duration::from_secs(100)).await;
        }
        assert!(run > 10, "run {run} failed");
        Ok(())
    }
}

#[test]
fn a_worker_that_panics_is_restarted_with_backoff_and_listed() {
    let executor = Executor::default();
    let supervisor = Supervisor::new(executor.runtime());
    let flaky = Arc::new(Flaky { runtime: executor.runtime(), runs: Mutex::default() });
    supervisor.spawn("flaky", &flaky, Flaky::run);
    assert!(supervisor.panics().is_empty());
    executor.advance(HOUR_MS);
    // The pause doubles up to a minute, a long run resets it, and a worker that returns is not restarted.
    assert_eq!(*lock(&flaky.runs), [0, 1, 3, 7, 15, 31, 63, 123, 183, 284, 286]);
    let (last_at, last_message) = (START.plus_ms(284 * SECOND_MS), "run 10 failed".to_owned());
    assert_eq!(supervisor.panics(), [Panics { worker: "flaky", count: 10, last_at, last_message }]);
    assert!(supervisor.failure().now_or_never().is_none(), "a panic does not end the process");
}

#[test]
fn the_first_error_of_any_worker_is_the_failure() {
    let executor = Executor::default();
    let (supervisor, runtime) = (Supervisor::new(executor.runtime()), executor.runtime());
    for (worker, seconds) in [("slow", 9), ("fast", 5)] {
        supervisor.spawn(worker, &runtime, move |runtime| async move {
            runtime.sleep(Duration::from_secs(seconds)).await;
            Err(format!("failed after {seconds} s"))
        });
    }
    let mut waiting = Box::pin(supervisor.failure());
    executor.advance(4 * SECOND_MS);
    assert!(waiting.as_mut().now_or_never().is_none());
    executor.advance(HOUR_MS);
    for failure in [ready(waiting), ready(supervisor.failure())] {
        assert_eq!((failure.worker, failure.cause.as_str()), ("fast", "failed after 5 s"));
    }
    assert_eq!(runtime.take_timers().len(), 2, "neither was restarted");
    assert!(supervisor.panics().is_empty());
}

#[test]
fn a_failed_disk_ends_the_outbox_worker() {
    let world = World::with_workers();
    world[A].record_grant(&patient(1));
    world[A].host.disk.fail_next_flush(EngineError::Io { detail: "bad sector".into() });
    world.commit_instantly();
    let failure = ready(world[A].supervisor.failure());
    assert!(failure.worker == "outbox" && failure.cause.contains("bad sector"), "{failure}");
}

#[test]
fn a_panic_in_the_registrar_does_not_stop_registration() {
    let world = World::with_workers();
    let node = &world[CLINIC];
    world.network.panic_in_next_evaluation();
    node.store_quiet(image("1.2.3", 1));
    world.executor.run_until_stalled();
    let panics = Panics { worker: "registrar", count: 1, last_at: world.now(), last_message: "injected panic".into() };
    assert_eq!(node.supervisor.panics(), std::slice::from_ref(&panics));
    assert!(node.registration_of("1.2.3").is_none());

    world.commit();
    node.store_quiet(image("1.2.4", 1));
    world.commit();
    let studies = world[A].history_of(&patient(1), "d001").studies;
    assert_eq!(studies.iter().filter(|study| study.is_certified).count(), 2, "the interrupted study and a later one");
    assert_eq!(node.supervisor.panics(), [panics]);
    assert!(node.supervisor.failure().now_or_never().is_none());
}

#[test]
fn the_panic_of_a_critical_worker_is_the_failure() {
    let executor = Executor::default();
    let supervisor = Supervisor::new(executor.runtime());
    let flaky = Arc::new(Flaky { runtime: executor.runtime(), runs: Mutex::default() });
    supervisor.spawn_critical("flaky", flaky.clone().run());
    executor.advance(HOUR_MS);
    assert_eq!(*lock(&flaky.runs), [0]);
    assert_eq!(ready(supervisor.failure()).to_string(), "the flaky task failed: it panicked: run 1 failed");
}

#[test]
fn a_worker_is_busy_from_its_wakeup_until_it_waits_for_an_event_or_a_deadline() {
    let executor = Executor::default();
    let runtime: Arc<dyn Runtime> = executor.runtime();
    let supervisor = Supervisor::new(runtime.clone());
    let idleness = &supervisor.idleness;
    let trigger = Arc::new(Trigger::default());
    let awaited = trigger.clone();
    supervisor.spawn_critical("paced", async move {
        awaited.fired().await;
        runtime.pace(Duration::from_secs(1)).await;
        runtime.sleep(Duration::from_secs(1)).await;
        runtime.pace(Duration::from_secs(60)).await;
        Ok::<(), String>(())
    });
    assert_eq!(idleness.busy_workers(), ["paced"], "it has not started");
    executor.run_until_stalled();
    assert!(idleness.idle().now_or_never().is_some(), "it waits for an event");

    trigger.fire();
    assert_eq!(idleness.busy_workers(), ["paced"], "it is woken, and has not run");
    let mut idle = Box::pin(idleness.idle());
    assert!(idle.as_mut().now_or_never().is_none());
    executor.advance(SECOND_MS - 1);
    assert!(idle.as_mut().now_or_never().is_none(), "it pauses between rounds");
    executor.advance(1);
    assert!(idle.now_or_never().is_some(), "it waits for a deadline");
    executor.advance(2 * SECOND_MS);
    assert!(idleness.busy_workers().is_empty(), "a long pause is a deadline");
    executor.advance(HOUR_MS);
    assert!(idleness.busy_workers().is_empty(), "it has ended");
}
