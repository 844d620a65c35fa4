//! How far each copy has come. Its threads, the status and those who wait for the copy meet here, without any I/O.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use futures::FutureExt;
use futures::future::{BoxFuture, join_all};
use futures::stream::{FuturesUnordered, StreamExt};
use serde::{Deserialize, Serialize};
use tessera_base::config::OffSiteConfig;
use tessera_base::locked;
use tessera_site::store::ContinuousCopy;
use tokio::sync::Notify;

const WAIT_MAX: Duration = Duration::from_secs(3);

/// The place after one segment of a copy's change log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Position {
    /// Names one unbroken log.
    pub lineage: u64,
    /// 0 before the first segment.
    pub number: u64,
    pub hash: [u8; 32],
    /// Up to here the log has every record from before this time.
    pub until_ms: u64,
}

#[derive(Clone, Default)]
pub(crate) struct Progress {
    /// The end of the log.
    pub position: Option<Position>,
    /// The log has every record from before this moment.
    pub records_at: Option<Instant>,
    /// The same as a time, as far as the log has a base.
    pub records_ms: u64,
    /// The size of the records since the last base.
    pub log_bytes: u64,
    pub log_failure: Option<String>,
    /// When somebody last asked for all records to be shipped.
    pub asked_at: Option<Instant>,
    /// When the node began to stop, which makes a last round due.
    pub stopping_at: Option<Instant>,
    pub is_closing: bool,
    /// A lineage with records that the archive database no longer has.
    pub lost_lineage: Option<u64>,

    /// The newest complete snapshot, and the lineage that continues its base.
    pub snapshot: String,
    pub lineage: Option<u64>,
    /// It has every image from before this moment, at which the packs had this extent.
    pub images_at: Option<Instant>,
    pub extent: Option<[u64; 3]>,
    /// When the last complete round began.
    pub files_at: Option<Instant>,
    /// When the running round began.
    pub round_at: Option<Instant>,
    /// The round waits for the log, which therefore must not wait for the images.
    pub is_round_waiting: bool,
    pub has_round_failed: bool,
    pub pending_bytes: u64,
    pub written_bytes: u64,
    /// Packs that the copy has whole, and keeps until it has the compressed packs that replace them.
    pub replaced: BTreeSet<u64>,
}

impl Progress {
    pub fn is_awaited(&self) -> bool {
        self.asked_at > self.records_at
    }

    pub fn forget_log(&mut self) {
        self.position = None;
        self.lineage = None;
        self.records_ms = 0;
        self.log_bytes = 0;
        self.log_failure = None;
        self.snapshot.clear();
    }

    /// A log restores nothing until its base is complete.
    pub fn has_base(&self) -> bool {
        self.position.is_some_and(|it| Some(it.lineage) == self.lineage)
    }

    /// Whether it is futile to wait for the log. One that has a base goes on while the rounds fail.
    pub fn is_down(&self) -> bool {
        let is_base_far = self.has_round_failed || self.round_at.is_some_and(|at| at.elapsed() > WAIT_MAX);
        self.log_failure.is_some() || (!self.has_base() && is_base_far)
    }
}

#[derive(Default)]
pub(crate) struct Shared {
    progress: Mutex<Progress>,
    threads: Condvar,
    tasks: Notify,
}

impl Shared {
    pub fn get(&self) -> Progress {
        locked(&self.progress).clone()
    }

    pub fn set(&self, change: impl FnOnce(&mut Progress)) {
        change(&mut locked(&self.progress));
        self.threads.notify_all();
        self.tasks.notify_waiters();
    }

    pub fn wait(&self, timeout: Duration, is_ready: impl Fn(&Progress) -> bool) -> Progress {
        let waited = self.threads.wait_timeout_while(locked(&self.progress), timeout, |it| !is_ready(it));
        waited.unwrap_or_else(PoisonError::into_inner).0.clone()
    }

    /// Has the shipper go at once. It is done when `records_at` has reached the result.
    pub fn ask(&self) -> Option<Instant> {
        let mut now = None;
        self.set(|it| {
            now = Some(Instant::now());
            it.asked_at = now;
        });
        now
    }

    /// Returns whether `is_done` came true in time.
    async fn until(&self, is_done: impl Fn(&Progress) -> bool) -> bool {
        let deadline = tokio::time::Instant::now() + WAIT_MAX;
        loop {
            let (changed, progress) = (self.tasks.notified(), self.get());
            if progress.is_down() {
                return false;
            }
            if is_done(&progress) {
                return true;
            }
            if tokio::time::timeout_at(deadline, changed).await.is_err() {
                return false;
            }
        }
    }

    /// A failed round may mean that the newest snapshot is another machine's, so the log is then not vouched for.
    pub async fn shipped(self: Arc<Self>) -> bool {
        let asked_at = self.ask();
        self.until(|it| it.has_base() && it.records_at >= asked_at).await && !self.get().has_round_failed
    }

    /// Ships the records, then the images and small files, and then the segment that closes the log.
    async fn close(self: Arc<Self>) {
        let now = Some(Instant::now());
        self.set(|it| it.stopping_at = now);
        if self.clone().shipped().await && self.until(|it| it.files_at >= now).await {
            self.set(|it| it.is_closing = true);
            self.shipped().await;
        }
    }
}

/// The copies of a running node, by name.
#[derive(Clone)]
pub struct Copies(BTreeMap<String, Arc<Shared>>);

impl Copies {
    pub(crate) fn new(configs: &[OffSiteConfig]) -> Self {
        Self(configs.iter().map(|config| (config.name.clone(), Arc::default())).collect())
    }

    pub(crate) fn of(&self, name: &str) -> Arc<Shared> {
        self.0.get(name).cloned().unwrap_or_default()
    }

    pub(crate) fn set_replaced(&self, pack: u64, is_replaced: bool) {
        for copy in self.0.values() {
            copy.set(|it| _ = if is_replaced { it.replaced.insert(pack) } else { it.replaced.remove(&pack) });
        }
    }

    /// The latest moment up to which one copy has both the images and the records.
    pub(crate) fn complete_at(&self) -> Option<Instant> {
        let usable = self.0.values().map(|it| it.get()).filter(Progress::has_base);
        usable.filter_map(|it| it.images_at.min(it.records_at)).max()
    }

    /// The newest segment that was shipped.
    pub fn position(&self, name: &str) -> Option<Position> {
        self.of(name).get().position
    }

    /// Waits briefly until one copy can restore all that is durable now. Returns whether it can.
    pub async fn wait(&self) -> bool {
        let mut copies = FuturesUnordered::from_iter(self.0.values().cloned().map(Shared::shipped));
        while let Some(is_shipped) = copies.next().await {
            if is_shipped {
                return true;
            }
        }
        false
    }

    /// Ships the last changes of a node that is stopping.
    pub async fn close(&self) {
        join_all(self.0.values().cloned().map(Shared::close)).await;
    }
}

impl ContinuousCopy for Copies {
    fn shipped(&self) -> BoxFuture<'static, bool> {
        let copies = self.clone();
        async move { copies.wait().await }.boxed()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_record_waits_for_a_working_log_even_if_the_last_round_failed() {
        for has_round_failed in [false, true] {
            let shared = Arc::new(Shared::default());
            let position = Some(Position::default());
            shared.set(|it| *it = Progress { position, lineage: Some(0), has_round_failed, ..Progress::default() });
            let mut shipped = shared.clone().shipped().boxed();
            assert_eq!((&mut shipped).now_or_never(), None);
            shared.set(|it| it.records_at = it.asked_at);
            assert_eq!(shipped.await, !has_round_failed);
        }
    }
}
