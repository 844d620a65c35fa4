//! Runs blocking work on a few threads, so that hashing and encryption overlap with waiting for the disk.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, PoisonError};

const THREADS: usize = 3;

/// Calls `work` for every item, with a buffer that its thread reuses. Stops at the first error.
pub fn for_each<T>(
    items: impl Iterator<Item = T> + Send,
    work: impl Fn(T, &mut Vec<u8>) -> anyhow::Result<()> + Sync,
) -> anyhow::Result<()> {
    for_each_on(THREADS, items, work)
}

/// The same on so many threads, for requests whose latency counts.
pub fn for_each_on<T>(
    threads: usize,
    items: impl Iterator<Item = T> + Send,
    work: impl Fn(T, &mut Vec<u8>) -> anyhow::Result<()> + Sync,
) -> anyhow::Result<()> {
    let (items, has_failed) = (Mutex::new(items), AtomicBool::new(false));
    let next = || items.lock().unwrap_or_else(PoisonError::into_inner).next();
    let run = || {
        let mut buffer = Vec::new();
        while let Some(item) = next().filter(|_| !has_failed.load(Ordering::Relaxed)) {
            work(item, &mut buffer).inspect_err(|_| has_failed.store(true, Ordering::Relaxed))?;
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let threads = Vec::from_iter((0..threads).map(|_| scope.spawn(run)));
        threads.into_iter().try_for_each(|thread| thread.join().unwrap_or_else(|it| std::panic::resume_unwind(it)))
    })
}
