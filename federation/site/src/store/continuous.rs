//! Waits for the continuous copy before a change that must not be lost is acknowledged.
//!
//! Such a change marks its batch. The wait is where an answer leaves the node, and not in [`Store::durable`], so no lock
//! is held meanwhile and a request waits once however much it has changed.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Duration;

use futures::future::BoxFuture;
use tessera_consensus::UnixMillis;
use tessera_storage::engine::Batch;

use super::{Store, tables};
use crate::request_scope::Scope;
use crate::retry::Trigger;
use crate::{Result, lock};

const WAIT_MAX: Duration = Duration::from_secs(3);
const RETRY_PAUSE: Duration = Duration::from_secs(1);

tables! {
    /// A number that changes with each write that waits for the continuous copy.
    AWAITED_MARK: Table<(), u64> {
        number: 600, scope: Node, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

/// The copies to which the node ships its change log.
pub trait ContinuousCopy: Send + Sync + 'static {
    /// `true` once all that is durable at the call is in a copy, and `false` if no copy can take it. It may hang.
    fn shipped(&self) -> BoxFuture<'static, bool>;
}

#[derive(Default)]
pub(crate) struct Shipping {
    copy: OnceLock<Arc<dyn ContinuousCopy>>,
    marks: AtomicU64,
    /// The marks that were made outside any [`Scope`]. Each may belong to any request that was running.
    unscoped_marks: AtomicU64,
    copied_mark: Mutex<Option<u64>>,
    /// Nobody waits while this is set.
    failing_since: Mutex<Option<UnixMillis>>,
    failed: Trigger,
}

/// Keeps work that is about to be spawned a part of the current request, so that no other waits for its changes.
pub fn in_this_request<F: Future>(work: F) -> impl Future<Output = F::Output> {
    Scope::current().around(work)
}

impl Store {
    /// Without a copy, nothing waits and nothing warns. Only the first call counts.
    pub fn attach_copy(&self, copy: Arc<dyn ContinuousCopy>) {
        self.journal.shipping.copy.get_or_init(|| copy);
    }

    /// Has the acknowledgement of this batch wait for the copy. The mark is a record, so that it shows only once the
    /// batch is submitted.
    pub fn mark_awaited(&self, batch: &mut Batch) {
        let shipping = &self.journal.shipping;
        if shipping.copy.get().is_none() {
            return;
        }
        let mark = self.time_and_run().1.wrapping_add(shipping.marks.fetch_add(1, Ordering::SeqCst));
        AWAITED_MARK.put(self, batch, &(), &mark);
        if !Scope::current().mark() {
            shipping.unscoped_marks.fetch_add(1, Ordering::SeqCst);
        }
    }

    /// Runs a request, and then waits for the copy if it made an awaited change. With `false`, that change is in force
    /// but in no copy, and whoever made it should be told.
    pub async fn acknowledge<T>(&self, request: impl Future<Output = T>) -> (T, bool) {
        let unscoped = || self.journal.shipping.unscoped_marks.load(Ordering::SeqCst);
        let (scope, before) = (Scope::begin(), unscoped());
        let output = scope.clone().around(request).await;
        let must_wait = scope.is_marked() || unscoped() != before;
        (output, !must_wait || self.copied().await)
    }

    /// Waits a few seconds at most until the copy has every awaited change so far, and returns whether it has.
    pub async fn copied(&self) -> bool {
        let shipping = &self.journal.shipping;
        if self.uncopied_since().is_some() {
            return false;
        }
        let began = UnixMillis(self.time_and_run().0);
        let is_copied = self.ship().await;
        if !is_copied {
            lock(&shipping.failing_since).get_or_insert(began);
            shipping.failed.fire();
        }
        is_copied
    }

    pub(super) fn has_continuous_copy(&self) -> bool {
        self.journal.shipping.copy.get().is_some()
    }

    /// Waits a few seconds at most until a copy has all that is durable. Without a copy, it returns `false`.
    ///
    /// A copy is compared with the database before it is continued, so `true` also means that a reset of the machine to
    /// a snapshot has not gone unnoticed.
    pub(crate) async fn is_copy_current(&self) -> bool {
        let Some(copy) = self.journal.shipping.copy.get() else { return false };
        let Some((runtime, _)) = self.journal.runtime.get() else { return false };
        self.uncopied_since().is_none() && runtime.timeout(WAIT_MAX, copy.shipped()).await == Some(true)
    }

    /// Since when awaited changes are acknowledged without the copy.
    pub fn uncopied_since(&self) -> Option<UnixMillis> {
        *lock(&self.journal.shipping.failing_since)
    }

    async fn ship(&self) -> bool {
        let shipping = &self.journal.shipping;
        let Some((copy, (runtime, _))) = shipping.copy.get().zip(self.journal.runtime.get()) else { return true };
        let Ok(mark) = AWAITED_MARK.get(self, &()) else { return false };
        if mark == *lock(&shipping.copied_mark) {
            return true;
        }
        let Ok(ticket) = self.submit(Batch::new()) else { return false };
        if self.synced(ticket).await.is_err() || runtime.timeout(WAIT_MAX, copy.shipped()).await != Some(true) {
            return false;
        }
        *lock(&shipping.copied_mark) = mark;
        true
    }

    /// Resumes the waiting once a copy that failed has caught up.
    pub(crate) async fn watch_copy(self: Arc<Self>) -> Result<()> {
        let Some((runtime, _)) = self.journal.runtime.get() else { return Ok(()) };
        loop {
            self.journal.shipping.failed.fired().await;
            while !self.ship().await {
                runtime.sleep(RETRY_PAUSE).await;
            }
            *lock(&self.journal.shipping.failing_since) = None;
        }
    }
}
