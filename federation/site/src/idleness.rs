//! Tracks which workers have work in hand, so that a test can wait until a node has handled all that is due.
//!
//! A worker is busy from the moment it is woken until it waits again. It stays busy while it holds a [`Busy`]: for
//! offloaded work, the disk, a peer's answer or the pause between two rounds. Waiting for an event, a deadline or the
//! next retry is idle. A worker that wakes another is still busy then, so the node never looks idle in between.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, Weak};
use std::task::{Context, Poll, Wake, Waker};

use event_listener::Event;
use futures::future::BoxFuture;

use crate::lock;

thread_local! {
    /// The worker that this thread is polling.
    static CURRENT: RefCell<Option<Worker>> = const { RefCell::new(None) };
}

#[derive(Default)]
pub struct Idleness {
    /// The number of [`Busy`] guards of each worker that has any.
    guards: Mutex<BTreeMap<&'static str, usize>>,
    became_idle: Event,
    messages: AtomicU64,
}

impl Idleness {
    pub fn busy_workers(&self) -> Vec<&'static str> {
        lock(&self.guards).keys().copied().collect()
    }

    /// Waits for a moment at which no worker is busy.
    pub async fn idle(&self) {
        let became_idle = {
            let guards = lock(&self.guards);
            if guards.is_empty() {
                return;
            }
            self.became_idle.listen()
        };
        became_idle.await;
    }

    /// How many site-to-site messages have arrived. Each may have given an idle node new work.
    pub fn messages(&self) -> u64 {
        self.messages.load(Ordering::SeqCst)
    }

    pub(crate) fn count_message(&self) {
        self.messages.fetch_add(1, Ordering::SeqCst);
    }

    /// Wraps a worker's task, which must catch its own panics. It is busy until it first waits.
    pub(crate) fn track(self: &Arc<Self>, name: &'static str, task: BoxFuture<'static, ()>) -> BoxFuture<'static, ()> {
        let worker = Worker { name, idleness: self.clone() };
        let wakeup = Arc::new(Mutex::new(Wakeup { pending: Some(worker.busy()), executor: Waker::noop().clone() }));
        let waker = Waker::from(Arc::new(TrackingWaker { worker: worker.clone(), wakeup: Arc::downgrade(&wakeup) }));
        Box::pin(TrackedTask { worker, task, wakeup, waker })
    }
}

#[derive(Clone)]
struct Worker {
    name: &'static str,
    idleness: Arc<Idleness>,
}

impl Worker {
    fn busy(&self) -> Busy {
        *lock(&self.idleness.guards).entry(self.name).or_default() += 1;
        Busy { worker: self.clone() }
    }
}

/// Keeps a worker busy until it is dropped.
pub struct Busy {
    worker: Worker,
}

impl Busy {
    /// A guard for the calling worker, or `None` outside a worker.
    pub fn current() -> Option<Self> {
        CURRENT.with_borrow(|worker| worker.as_ref().map(Worker::busy))
    }
}

impl Drop for Busy {
    fn drop(&mut self) {
        let Worker { name, idleness } = &self.worker;
        let mut guards = lock(&idleness.guards);
        match guards.get_mut(name) {
            Some(count) if *count > 1 => *count -= 1,
            _ => drop(guards.remove(name)),
        }
        if guards.is_empty() {
            idleness.became_idle.notify(usize::MAX);
        }
    }
}

struct Wakeup {
    /// Held from a wake-up until the poll that follows it.
    pending: Option<Busy>,
    executor: Waker,
}

struct TrackingWaker {
    worker: Worker,
    /// Weak, so that waking a task that has ended does not leave it busy.
    wakeup: Weak<Mutex<Wakeup>>,
}

impl Wake for TrackingWaker {
    fn wake(self: Arc<Self>) {
        let Some(wakeup) = self.wakeup.upgrade() else { return };
        let executor = {
            let mut wakeup = lock(&wakeup);
            wakeup.pending.get_or_insert_with(|| self.worker.busy());
            wakeup.executor.clone()
        };
        executor.wake();
    }
}

struct TrackedTask {
    worker: Worker,
    task: BoxFuture<'static, ()>,
    wakeup: Arc<Mutex<Wakeup>>,
    waker: Waker,
}

impl Future for TrackedTask {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let this = self.get_mut();
        let _running = {
            let mut wakeup = lock(&this.wakeup);
            wakeup.executor.clone_from(context.waker());
            wakeup.pending.take().unwrap_or_else(|| this.worker.busy())
        };
        let outer = CURRENT.replace(Some(this.worker.clone()));
        let poll = this.task.as_mut().poll(&mut Context::from_waker(&this.waker));
        CURRENT.set(outer);
        poll
    }
}
