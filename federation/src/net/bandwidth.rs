//! Limits and measures the bytes of retrieval streams.

use std::num::NonZeroU64;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

/// A limited stream is read and written in pieces of this size.
pub(super) const PIECE_BYTES: usize = 16 * 1024;
/// Unused time that may be made up for, which evens out late timers.
const BURST: Duration = Duration::from_millis(50);

/// A rate that all its clones share.
#[derive(Clone, Debug)]
pub struct BandwidthLimit {
    bytes_per_second: NonZeroU64,
    /// When everything granted so far has been paid for.
    paid_at: Arc<Mutex<Instant>>,
}

impl BandwidthLimit {
    pub fn new(bytes_per_second: NonZeroU64) -> Self {
        Self { bytes_per_second, paid_at: Arc::new(Mutex::new(Instant::now())) }
    }

    /// Returns when `bytes` will have been paid for.
    fn charge(&self, paid_at: &mut Instant, now: Instant, bytes: usize) -> Instant {
        let cost = Duration::from_secs_f64(bytes as f64 / self.bytes_per_second.get() as f64);
        *paid_at = (*paid_at).max(now.checked_sub(BURST).unwrap_or(now)) + cost;
        *paid_at
    }

    /// Grants `bytes` at once, unless earlier ones are still being paid for.
    pub(super) fn try_take(&self, bytes: usize) -> bool {
        let (mut paid_at, now) = (self.paid_at.lock().unwrap_or_else(PoisonError::into_inner), Instant::now());
        let is_free = *paid_at <= now;
        if is_free {
            self.charge(&mut paid_at, now, bytes);
        }
        is_free
    }

    /// Waits until `bytes` may pass.
    pub(super) async fn take(&self, bytes: usize) {
        let now = Instant::now();
        let due = self.charge(&mut self.paid_at.lock().unwrap_or_else(PoisonError::into_inner), now, bytes);
        if due > now {
            tokio::time::sleep_until(due).await;
        }
    }
}

/// Counts what a stream receives.
#[derive(Debug, Default)]
pub(super) struct Meter {
    bytes: AtomicU64,
    /// Time spent inside frames. It excludes the wait for a frame's first byte, and so the sender's disk and codec.
    busy_micros: AtomicU64,
}

impl Meter {
    pub fn add(&self, bytes: usize, took: Duration) {
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
        self.busy_micros.fetch_add(took.as_micros() as u64, Ordering::Relaxed);
    }

    pub fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    pub fn busy_micros(&self) -> u64 {
        self.busy_micros.load(Ordering::Relaxed)
    }
}
