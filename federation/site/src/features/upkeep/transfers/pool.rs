//! A semaphore that serves its waiters in order of arrival.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use futures::channel::oneshot;

use crate::lock;

pub(super) struct Pool(Mutex<State>);

/// Nobody waits while a slot is free.
struct State {
    free: usize,
    waiting: VecDeque<oneshot::Sender<Slot>>,
}

/// Returns to its pool when it is dropped.
pub(super) struct Slot(Arc<Pool>);

impl Pool {
    pub fn new(free: usize) -> Arc<Self> {
        Arc::new(Self(Mutex::new(State { free, waiting: VecDeque::new() })))
    }

    pub fn try_acquire(self: &Arc<Self>) -> Option<Slot> {
        self.take(&mut lock(&self.0))
    }

    pub async fn acquire(self: &Arc<Self>) -> Slot {
        let (sender, receiver) = oneshot::channel();
        {
            let mut state = lock(&self.0);
            if let Some(slot) = self.take(&mut state) {
                return slot;
            }
            state.waiting.retain(|it| !it.is_canceled());
            state.waiting.push_back(sender);
        }
        receiver.await.expect("the pool drops only the senders of waiters that have left")
    }

    fn take(self: &Arc<Self>, state: &mut State) -> Option<Slot> {
        state.free = state.free.checked_sub(1)?;
        Some(Slot(self.clone()))
    }

    pub fn owns(self: &Arc<Self>, slot: &Slot) -> bool {
        Arc::ptr_eq(self, &slot.0)
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut state = lock(&self.0.0);
        match std::iter::from_fn(|| state.waiting.pop_front()).find(|it| !it.is_canceled()) {
            None => state.free += 1,
            Some(waiter) => {
                // If the waiter leaves meanwhile, its slot is dropped in turn.
                drop(state);
                drop(waiter.send(Self(self.0.clone())));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    #[test]
    fn a_slot_goes_to_the_oldest_waiter_that_is_still_there() {
        let pool = Pool::new(1);
        let slot = pool.try_acquire().expect("a free slot");
        let mut waiters = [(); 4].map(|()| Box::pin(pool.acquire()));
        assert!(waiters.iter_mut().all(|it| it.now_or_never().is_none()));
        let [left_before, left_after, mut third, mut fourth] = waiters;
        drop((left_before, slot));
        drop(left_after);
        assert!(pool.try_acquire().is_none() && fourth.as_mut().now_or_never().is_none());
        drop(third.as_mut().now_or_never().expect("its turn"));
        drop(fourth.now_or_never().expect("its turn"));
        assert_eq!([pool.try_acquire(), pool.try_acquire()].map(|it| it.is_some()), [true, false]);
    }
}
