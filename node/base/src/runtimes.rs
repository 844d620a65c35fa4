//! The program's threads: as many as there are processors for all its work, and one for the core's Raft and its network.
//!
//! A record passes a dozen small tasks there. On one thread each hands it to the next, where several would wake one another; and no
//! heartbeat waits behind images. What takes long gives that thread's tasks to another one meanwhile ([`ASIDE`]).

use std::sync::{Condvar, Mutex, OnceLock};
use std::time::{Duration, Instant};

use tessera_consensus::raft::aside::Aside;
use tokio::runtime::{Builder, Handle, Runtime, RuntimeFlavor};

/// How long what still blocks for the disk may hold up the end. A crash in the midst of it would lose nothing either.
const END_MAX: Duration = Duration::from_secs(5);
/// How long a detached thread may hold it up.
const DETACHED_END_MAX: Duration = Duration::from_secs(2);

static DETACHED: Mutex<usize> = Mutex::new(0);
static DETACHED_ENDED: Condvar = Condvar::new();
static OF_RAFT: OnceLock<Handle> = OnceLock::new();

pub const ASIDE: Aside = Aside(|work| match Handle::current().runtime_flavor() {
    RuntimeFlavor::MultiThread => tokio::task::block_in_place(work),
    _ => work(),
});

/// Runs the program, once; whatever it leaves running ends with it.
pub fn run<T>(program: impl Future<Output = T>) -> std::io::Result<T> {
    let general = Runtime::new()?;
    let raft = Builder::new_multi_thread().worker_threads(1).thread_name("raft").enable_all().build()?;
    OF_RAFT.get_or_init(|| raft.handle().clone());
    let ended = general.block_on(program);
    let ending = Instant::now();
    general.shutdown_timeout(END_MAX);
    raft.shutdown_timeout(END_MAX.saturating_sub(ending.elapsed()));
    drop(DETACHED_ENDED.wait_timeout_while(crate::locked(&DETACHED), DETACHED_END_MAX, |count| *count > 0));
    Ok(ended)
}

struct Detached;

impl Drop for Detached {
    fn drop(&mut self) {
        *crate::locked(&DETACHED) -= 1;
        DETACHED_ENDED.notify_all();
    }
}

/// Starts a thread for work that may hang. The program's end waits briefly for it: it may hold the last handle to a
/// database, and RocksDB aborts if one closes while the process exits.
pub fn detach(name: &str, work: impl FnOnce() + Send + 'static) -> std::io::Result<()> {
    *crate::locked(&DETACHED) += 1;
    let counted = Detached;
    let thread = std::thread::Builder::new().name(name.into()).spawn(move || {
        work();
        drop(counted);
    });
    thread.map(drop)
}

/// Where Raft runs; in a test, on that test's runtime.
pub fn of_raft() -> Handle {
    OF_RAFT.get().cloned().unwrap_or_else(Handle::current)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_threads_other_tasks_go_on_beside_long_work() {
        let one = Builder::new_multi_thread().worker_threads(1).build().expect("a runtime");
        let working = one.spawn(async {
            let (beat, heard) = std::sync::mpsc::channel();
            tokio::spawn(async move { beat.send(()) });
            ASIDE.0(&mut || heard.recv_timeout(Duration::from_secs(60)).expect("a heartbeat meanwhile"));
        });
        one.block_on(working).expect("the work ends");
    }
}
