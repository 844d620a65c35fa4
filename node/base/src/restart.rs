//! Keeps the operator's commands from failing while the node restarts with new keys.
//!
//! The node leaves a marker beside its control socket, and lets running calls finish. Clients wait while it is there.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// For a call that began just before the marker to arrive, and for an answer to leave.
const TRANSIT: Duration = Duration::from_millis(150);
const DRAIN_WAIT: Duration = Duration::from_secs(12);
const RESTART_WAIT: Duration = Duration::from_secs(60);

static CALLS: AtomicUsize = AtomicUsize::new(0);
static IS_ANNOUNCED: AtomicBool = AtomicBool::new(false);

/// A running call on the control socket.
pub struct Call(());

impl Call {
    pub fn begin() -> Self {
        CALLS.fetch_add(1, Ordering::SeqCst);
        Self(())
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        CALLS.fetch_sub(1, Ordering::SeqCst);
    }
}

fn marker(socket: &Path) -> PathBuf {
    socket.with_file_name("restarting")
}

async fn wait_while(limit: Duration, condition: impl Fn() -> bool) {
    let began = Instant::now();
    while condition() && began.elapsed() < limit {
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// Holds new calls back, and waits for the running ones.
pub async fn announce(socket: &Path) {
    IS_ANNOUNCED.store(true, Ordering::SeqCst);
    if let Err(error) = fs::write(marker(socket), std::process::id().to_string()) {
        tracing::warn!(%error, "cannot announce the restart; commands may fail during it");
    }
    tokio::time::sleep(TRANSIT).await;
    wait_while(DRAIN_WAIT, || CALLS.load(Ordering::SeqCst) > 0).await;
    tokio::time::sleep(TRANSIT).await;
}

/// Lets calls in again without a restart.
pub fn cancel(socket: &Path) {
    IS_ANNOUNCED.store(false, Ordering::SeqCst);
    finish(socket);
}

/// Call it once the socket is bound.
pub fn finish(socket: &Path) {
    if !IS_ANNOUNCED.load(Ordering::SeqCst) {
        drop(fs::remove_file(marker(socket)));
    }
}

/// Waits until an announced restart is over, or its process has ended. A restart keeps the process ID.
pub async fn wait(socket: &Path) {
    let marker = marker(socket);
    let is_restarting = || {
        let process: u32 = fs::read_to_string(&marker).ok()?.parse().ok()?;
        let age = marker.metadata().ok()?.modified().ok()?.elapsed().unwrap_or_default();
        Some(age < RESTART_WAIT && Path::new("/proc").join(process.to_string()).exists())
    };
    wait_while(RESTART_WAIT, || is_restarting() == Some(true)).await;
}
