//! A number of bytes that threads borrow and wait for, in the order of their arrival.

use std::collections::VecDeque;
use std::sync::{Condvar, Mutex, PoisonError};
use std::time::Duration;

use super::PixelError;

const WAIT: Duration = Duration::from_secs(120);

pub struct Budget {
    bytes_max: usize,
    state: Mutex<State>,
    changed: Condvar,
}

struct State {
    used: usize,
    /// One ticket for each waiting thread.
    queue: VecDeque<u64>,
    tickets: u64,
}

/// Returns its bytes when it is dropped.
pub struct Lease(&'static Budget, usize);

impl Budget {
    pub const fn new(bytes_max: usize) -> Self {
        let state = State { used: 0, queue: VecDeque::new(), tickets: 0 };
        Self { bytes_max, state: Mutex::new(state), changed: Condvar::new() }
    }

    /// A request for more than the whole budget takes all of it.
    pub fn take(&'static self, bytes: usize) -> Result<Lease, PixelError> {
        let bytes = bytes.min(self.bytes_max);
        let mut state = self.state.lock().unwrap_or_else(PoisonError::into_inner);
        state.tickets += 1;
        let ticket = state.tickets;
        state.queue.push_back(ticket);
        let must_wait = |state: &mut State| state.queue.front() != Some(&ticket) || state.used + bytes > self.bytes_max;
        let (mut state, wait) =
            self.changed.wait_timeout_while(state, WAIT, must_wait).unwrap_or_else(PoisonError::into_inner);
        state.queue.retain(|waiting| *waiting != ticket);
        self.changed.notify_all();
        if wait.timed_out() {
            return Err(PixelError::Busy);
        }
        state.used += bytes;
        Ok(Lease(self, bytes))
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        self.0.state.lock().unwrap_or_else(PoisonError::into_inner).used -= self.1;
        self.0.changed.notify_all();
    }
}
