//! The site's runtime port: simulated time, seeded randomness, and tasks that end with the process.

use std::future::poll_fn;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use futures::future::BoxFuture;
use openraft::AsyncRuntime;
use rand::{Rng, RngCore, SeedableRng};
use rand_chacha::ChaCha20Rng;
use tessera_consensus::UnixMillis;
use tessera_consensus::clock::Clocks;
use tessera_consensus::replica::Replica;
use tessera_site::ports::Runtime;

use super::Process;
use crate::clock::{MachineClock, true_time};
use crate::founding::EPOCH;
use crate::mutation::Mutation;
use crate::runtime::{Life, NodeRuntime, lock};

/// Blocking work starts after up to this long, so that other tasks get in between as they do with threads.
const OFFLOAD_DELAY_US_MAX: u64 = 2_000;

pub(super) struct SimulatedRuntime {
    life: Life,
    clock: MachineClock,
    rng: Mutex<ChaCha20Rng>,
    is_stopped: Arc<AtomicBool>,
    mutation: Option<Mutation>,
    replica: Arc<Replica>,
    latest_wall_ms: AtomicU64,
}

/// An independent generator.
pub(super) fn fork(rng: &mut impl RngCore) -> ChaCha20Rng {
    ChaCha20Rng::from_rng(rng)
}

impl SimulatedRuntime {
    pub fn new(process: &Process<'_>, rng: ChaCha20Rng) -> Self {
        Self {
            life: process.life.clone(),
            clock: process.clock.clone(),
            rng: Mutex::new(rng),
            is_stopped: Arc::default(),
            mutation: process.world.plan.mutation,
            replica: process.replica.clone(),
            latest_wall_ms: AtomicU64::new(0),
        }
    }

    pub fn stop(&self) {
        self.is_stopped.store(true, Ordering::Relaxed);
    }
}

impl Runtime for SimulatedRuntime {
    fn clocks(&self) -> Clocks {
        let clocks = self.clock.read();
        match self.mutation {
            // Both readings are the latest that the wall clock has shown, so time stands still after it is set back.
            Some(Mutation::FreshnessFromWallClock) => {
                let wall = self.latest_wall_ms.fetch_max(clocks.wall.0, Ordering::Relaxed).max(clocks.wall.0);
                Clocks { wall: UnixMillis(wall), boot_ms: wall.saturating_sub(EPOCH.0) }
            }
            Some(Mutation::LeaseUnderDrift) => {
                let lost_ms = self.replica.certificate().map_or(0, |newest| true_time().since(newest.time()) / 10);
                Clocks { wall: UnixMillis(clocks.wall.0 - lost_ms), boot_ms: clocks.boot_ms.saturating_sub(lost_ms) }
            }
            _ => clocks,
        }
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let oversleeps = self.mutation == Some(Mutation::OversleepsDeadlines) && duration > Duration::from_secs(60);
        Box::pin(NodeRuntime::sleep(if oversleeps { duration * 10 } else { duration }))
    }

    fn spawn(&self, mut task: BoxFuture<'static, ()>) {
        let is_stopped = self.is_stopped.clone();
        self.life.spawn(poll_fn(move |context| match is_stopped.load(Ordering::Relaxed) {
            true => Poll::Pending,
            false => task.as_mut().poll(context),
        }));
    }

    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>) {
        let delay = Duration::from_micros(lock(&self.rng).random_range(0..OFFLOAD_DELAY_US_MAX));
        self.spawn(Box::pin(async move {
            NodeRuntime::sleep(delay).await;
            work();
        }));
    }

    fn rng(&self) -> ChaCha20Rng {
        fork(&mut *lock(&self.rng))
    }
}
