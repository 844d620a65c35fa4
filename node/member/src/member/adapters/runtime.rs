//! The operating system's clocks and randomness, and tokio's tasks.

use std::time::Duration;

use futures::future::BoxFuture;
use rand::SeedableRng;
use rand_chacha::ChaCha20Rng;
use tessera_consensus::UnixMillis;
use tessera_consensus::clock::{BootId, Clocks};
use tessera_site::ports::Runtime;
use tokio::runtime::Handle;

use crate::archive::ingest::now_ms;

pub fn clocks() -> Clocks {
    Clocks { wall: UnixMillis(now_ms()), boot_ms: monotonic().0 }
}

/// Time for timeouts and backoff: it never jumps, and its origin means nothing.
pub fn monotonic() -> UnixMillis {
    let time = rustix::time::clock_gettime(rustix::time::ClockId::Boottime);
    let seconds = u64::try_from(time.tv_sec).unwrap_or(0);
    UnixMillis(seconds * 1000 + u64::try_from(time.tv_nsec).unwrap_or(0) / 1_000_000)
}

/// The kernel's ID of this boot. If it cannot be read, a random one that no later start will match.
pub fn boot_id() -> BootId {
    let text = std::fs::read_to_string("/proc/sys/kernel/random/boot_id").unwrap_or_default();
    let id = u128::from_str_radix(&text.trim().replace('-', ""), 16).ok();
    BootId(id.map_or_else(rand::random, u128::to_be_bytes))
}

pub struct TokioRuntime(pub Handle);

impl Runtime for TokioRuntime {
    fn clocks(&self) -> Clocks {
        clocks()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'static, ()> {
        let _entered = self.0.enter();
        Box::pin(tokio::time::sleep(duration))
    }

    fn spawn(&self, task: BoxFuture<'static, ()>) {
        self.0.spawn(task);
    }

    fn spawn_blocking(&self, work: Box<dyn FnOnce() + Send>) {
        self.0.spawn_blocking(work);
    }

    fn rng(&self) -> ChaCha20Rng {
        ChaCha20Rng::from_rng(&mut rand::rng())
    }
}
