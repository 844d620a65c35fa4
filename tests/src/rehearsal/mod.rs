//! Two counties' day on real nodes, compared with a truth computed from the manual: see docs/internals/rehearsal.md.
//!
//! `population` plans `events`. Each is performed through the `driver` and recorded in the `truth`, from which
//! `questions` derives the right answers. `day`, `death` and `year` have the sequence.

mod alliance;
mod backlog;
mod budgets;
mod calendar;
mod consoles;
mod day;
mod death;
mod driver;
mod events;
mod follow_ups;
mod journal;
mod ledger;
mod light;
mod options;
mod oversight;
mod page;
mod planted;
mod population;
mod questions;
mod research;
mod resources;
mod sent;
mod truth;
mod turnaround;
mod wire;
mod year;

use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde_json::Value;

pub use day::rehearse;
pub use journal::{Kind, Report};
pub use options::Options;

/// The error is a line for the page.
type Attempt<T = ()> = Result<T, String>;

/// Tells the threads in the background that the rehearsal is over.
#[derive(Default)]
struct End(Mutex<bool>, Condvar);

impl End {
    fn announce(&self) {
        *lock(&self.0) = true;
        self.1.notify_all();
    }

    fn comes_within(&self, time: Duration) -> bool {
        *self.1.wait_timeout_while(lock(&self.0), time, |has_come| !*has_come).unwrap_or_else(PoisonError::into_inner).0
    }
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Begins the items in their order.
fn in_parallel<T: Sync>(threads: usize, items: &[T], work: impl Fn(usize, &T) + Sync) {
    let queue = Mutex::new(items.iter().enumerate());
    std::thread::scope(|scope| {
        for _ in 0..threads {
            scope.spawn(|| std::iter::from_fn(|| lock(&queue).next()).for_each(|(index, item)| work(index, item)));
        }
    });
}

fn list(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

fn text(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

fn count(value: &Value) -> u64 {
    value.as_u64().unwrap_or_default()
}

fn fields(object: &Value, names: &[&str]) -> String {
    Vec::from_iter(names.iter().map(|name| text(&object[name]))).join(" ")
}
