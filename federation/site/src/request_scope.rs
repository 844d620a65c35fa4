//! Tells which request or worker makes a change, so that no other request waits for the continuous copy because of it.
//!
//! A scope follows its future and the work that this offloads. It does not follow a spawned task.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

thread_local! {
    static CURRENT: RefCell<Scope> = const { RefCell::new(Scope(None)) };
}

#[derive(Clone)]
pub(crate) struct Scope(Option<Arc<AtomicBool>>);

/// Puts the outer scope back, also after a panic.
struct Entered(Scope);

impl Drop for Entered {
    fn drop(&mut self) {
        CURRENT.set(self.0.clone());
    }
}

impl Scope {
    pub fn begin() -> Self {
        Self(Some(Arc::default()))
    }

    pub fn current() -> Self {
        CURRENT.with_borrow(Self::clone)
    }

    /// Returns `false` outside any scope.
    pub fn mark(&self) -> bool {
        self.0.as_ref().inspect(|it| it.store(true, Ordering::SeqCst)).is_some()
    }

    pub fn is_marked(&self) -> bool {
        self.0.as_ref().is_some_and(|it| it.load(Ordering::SeqCst))
    }

    pub fn run<T>(&self, work: impl FnOnce() -> T) -> T {
        let _outer = Entered(CURRENT.replace(self.clone()));
        work()
    }

    pub fn around<F: Future>(self, work: F) -> impl Future<Output = F::Output> {
        let mut work = Box::pin(work);
        std::future::poll_fn(move |context| self.run(|| work.as_mut().poll(context)))
    }
}
