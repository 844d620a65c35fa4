//! Runs password hashes on a few threads, with the clients taking turns.
//!
//! A thread keeps its memory and goes from one hash to the next until none waits, so a busy async runtime does not slow
//! the queue down. The connection limits bound its length.

use std::collections::VecDeque;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::{Arc, Mutex, Weak};

use argon2::Block;
use futures::channel::oneshot;
use futures::future;

use crate::lock;
use crate::ports::Runtime;

/// A flood of sign-ins takes at most this many processors, and 19 MiB for each.
const THREADS_MAX: usize = 2;

pub(super) type Memory = Vec<Block>;

/// Who asks. One client's hashes begin in the order of their arrival.
#[derive(PartialEq, Eq)]
pub(super) enum Client {
    /// Anybody who signs in from a network address.
    Address(String),
    /// A user with a session, who confirms emergency access, for example.
    SignedIn,
    NewPassword,
}

struct Job {
    work: Box<dyn FnOnce(&mut Memory) + Send>,
    waiter: Weak<()>,
}

impl Job {
    fn is_awaited(&self) -> bool {
        self.waiter.strong_count() > 0
    }
}

#[derive(Default)]
struct Waiting {
    clients: VecDeque<(Client, VecDeque<Job>)>,
    threads: usize,
}

impl Waiting {
    /// Returns whether the caller must start a thread.
    fn push(&mut self, client: Client, job: Job) -> bool {
        if let Some((_, jobs)) = self.clients.iter_mut().find(|it| it.0 == client) {
            jobs.retain(Job::is_awaited);
            jobs.push_back(job);
        } else {
            self.clients.push_back((client, [job].into()));
        }
        let needs_thread = self.threads < THREADS_MAX;
        self.threads += usize::from(needs_thread);
        needs_thread
    }

    /// After `None`, the calling thread must end.
    fn pop(&mut self) -> Option<Job> {
        while let Some((client, mut jobs)) = self.clients.pop_front() {
            let job = std::iter::from_fn(|| jobs.pop_front()).find(Job::is_awaited);
            if !jobs.is_empty() {
                self.clients.push_back((client, jobs));
            }
            if job.is_some() {
                return job;
            }
        }
        self.threads -= 1;
        None
    }
}

fn drain(waiting: &Mutex<Waiting>) {
    let mut memory = Memory::new();
    for job in std::iter::from_fn(|| lock(waiting).pop()) {
        (job.work)(&mut memory);
    }
}

#[derive(Default)]
pub(super) struct HashQueue(Arc<Mutex<Waiting>>);

impl HashQueue {
    /// Dropping the future cancels work that has not begun. A panic continues in the caller.
    pub async fn run<T: Send + 'static>(
        &self,
        runtime: &dyn Runtime,
        client: Client,
        work: impl FnOnce(&mut Memory) -> T + Send + 'static,
    ) -> T {
        let ((sender, receiver), waiter) = (oneshot::channel(), Arc::new(()));
        let work = move |memory: &mut Memory| drop(sender.send(catch_unwind(AssertUnwindSafe(|| work(memory)))));
        let needs_thread = lock(&self.0).push(client, Job { work: Box::new(work), waiter: Arc::downgrade(&waiter) });
        if needs_thread {
            let waiting = self.0.clone();
            runtime.spawn_blocking(Box::new(move || drain(&waiting)));
        }
        match receiver.await {
            Ok(result) => result.unwrap_or_else(|panic| resume_unwind(panic)),
            Err(oneshot::Canceled) => future::pending().await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_take_turns_and_nothing_is_hashed_for_one_that_has_left() {
        let (waiting, done) = (Mutex::<Waiting>::default(), Arc::new(Mutex::new(Vec::new())));
        let push = |name: &'static str| {
            let (done, waiter) = (done.clone(), Arc::new(()));
            let job = Job { work: Box::new(move |_| lock(&done).push(name)), waiter: Arc::downgrade(&waiter) };
            (lock(&waiting).push(Client::Address(name[..1].into()), job), waiter)
        };
        let mut queued = Vec::from(["a1", "a2", "a3", "a4", "b1"].map(push));
        assert_eq!(queued.iter().filter(|it| it.0).count(), THREADS_MAX);
        queued.remove(1);
        drain(&waiting);
        assert_eq!(*lock(&done), ["a1", "b1", "a3", "a4"]);
        assert!(push("a5").0, "a thread that has ended is replaced");
    }
}
