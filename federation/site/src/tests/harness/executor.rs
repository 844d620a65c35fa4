//! A single-threaded executor whose clock moves only when a test moves it.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::mem::take;
use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use futures::FutureExt;
use futures::channel::oneshot;
use futures::executor::LocalPool;
use futures::future::BoxFuture;
use futures::task::SpawnExt;
use rand::SeedableRng;
use rand_chacha::ChaCha20Rng;
use tessera_consensus::UnixMillis;
use tessera_consensus::clock::Clocks;

use crate::lock;
use crate::ports::Runtime;

/// When every test begins: 2026-05-28 12:00 UTC.
pub const START: UnixMillis = UnixMillis(1_779_969_600_000);

#[derive(Default)]
struct Scheduler {
    elapsed_ms: AtomicU64,
    /// By the elapsed time at which they fire.
    timers: Mutex<BTreeMap<u64, Vec<oneshot::Sender<()>>>>,
    spawned: Mutex<Vec<BoxFuture<'static, ()>>>,
    next_seed: AtomicU64,
}

#[derive(Default)]
pub struct Executor {
    scheduler: Arc<Scheduler>,
    pool: RefCell<LocalPool>,
}

impl Executor {
    /// The runtime of one more machine.
    pub fn runtime(&self) -> Arc<TestRuntime> {
        let (wall_error_ms, sleeps) = Default::default();
        Arc::new(TestRuntime { scheduler: self.scheduler.clone(), wall_error_ms, sleeps })
    }

    /// The true time.
    pub fn now(&self) -> UnixMillis {
        START.plus_ms(self.scheduler.elapsed_ms.load(Ordering::SeqCst))
    }

    /// Runs the tasks until all of them wait. No timer fires.
    pub fn run_until_stalled(&self) {
        let mut pool = self.pool.borrow_mut();
        loop {
            pool.run_until_stalled();
            let spawned = take(&mut *lock(&self.scheduler.spawned));
            if spawned.is_empty() {
                return;
            }
            for task in spawned {
                pool.spawner().spawn(task).expect("the pool is alive");
            }
        }
    }

    /// Moves the clock forward, and runs the tasks after each timer on the way.
    pub fn advance(&self, ms: u64) {
        let elapsed_ms = &self.scheduler.elapsed_ms;
        let end_ms = elapsed_ms.load(Ordering::SeqCst) + ms;
        self.run_until_stalled();
        while let Some((at_ms, timers)) = self.next_timers(end_ms) {
            elapsed_ms.store(at_ms, Ordering::SeqCst);
            // A timer fires when its sender is dropped.
            drop(timers);
            self.run_until_stalled();
        }
        elapsed_ms.store(end_ms, Ordering::SeqCst);
    }

    fn next_timers(&self, end_ms: u64) -> Option<(u64, Vec<oneshot::Sender<()>>)> {
        let mut timers = lock(&self.scheduler.timers);
        timers.first_entry().filter(|first| *first.key() <= end_ms).map(|first| first.remove_entry())
    }
}

pub struct TestRuntime {
    scheduler: Arc<Scheduler>,
    wall_error_ms: AtomicI64,
    sleeps: Mutex<Vec<Duration>>,
}

impl TestRuntime {
    /// Sets this machine's wall clock ahead of the true time, or behind it.
    pub fn set_wall_error(&self, ms: i64) {
        self.wall_error_ms.store(ms, Ordering::SeqCst);
    }

    /// The durations of the timers that were created since the last call.
    pub fn take_timers(&self) -> Vec<Duration> {
        take(&mut lock(&self.sleeps))
    }
}

impl Runtime for TestRuntime {
    fn clocks(&self) -> Clocks {
        let boot_ms = self.scheduler.elapsed_ms.load(Ordering::SeqCst);
        let wall = (START.0 + boot_ms).saturating_add_signed(self.wall_error_ms.load(Ordering::SeqCst));
        Clocks { wall: UnixMillis(wall), boot_ms }
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        lock(&self.sleeps).push(duration);
        let (sender, receiver) = oneshot::channel();
        let at_ms = self.clocks().boot_ms + duration.as_millis() as u64;
        lock(&self.scheduler.timers).entry(at_ms).or_default().push(sender);
        Box::pin(receiver.map(drop))
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        lock(&self.scheduler.spawned).push(task);
    }

    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>) {
        work();
    }

    fn rng(&self) -> ChaCha20Rng {
        ChaCha20Rng::seed_from_u64(self.scheduler.next_seed.fetch_add(1, Ordering::SeqCst))
    }
}
