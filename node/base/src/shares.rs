//! Access to directories outside the node's own, which may be on a share that hangs or is not mounted.
//!
//! A file system call cannot be cancelled, so it runs on a thread that the caller abandons after a timeout. Further
//! calls then fail at once, apart from ever rarer retries, until any call returns.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::os::unix::fs::MetadataExt;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, mpsc};
use std::time::{Duration, Instant};

use tessera_site::message;

use crate::locked;

/// The timeout of a small read for which somebody waits.
pub const SHORT: Duration = Duration::from_secs(10);
/// The timeout of writes, listings and background work.
pub const LONG: Duration = Duration::from_secs(120);
/// For each directory.
const THREADS_MAX: usize = 128;

/// The directories that have calls in progress.
static SHARES: Mutex<BTreeMap<PathBuf, Share>> = Mutex::new(BTreeMap::new());

struct Share {
    threads: usize,
    last_start: Instant,
    /// The start of a call that timed out, unless one has returned since.
    silent_since: Option<Instant>,
}

impl Share {
    /// Retries are needed because the calls to a share that was mounted anew may never return.
    fn admits(&self, timeout: Duration, now: Instant) -> bool {
        let is_due = |silence: Duration| silence < timeout || now - self.last_start >= (silence / 4).max(timeout * 3);
        self.threads < THREADS_MAX && self.silent_since.is_none_or(|since| is_due(now - since))
    }
}

/// One of a directory's threads.
struct Slot(PathBuf);

impl Slot {
    fn take(root: &Path, timeout: Duration, now: Instant) -> Option<Self> {
        let mut shares = locked(&SHARES);
        let share = shares.entry(root.to_owned()).or_insert(Share { threads: 0, last_start: now, silent_since: None });
        share.admits(timeout, now).then(|| {
            (share.threads, share.last_start) = (share.threads + 1, now);
            Self(root.to_owned())
        })
    }
}

impl Drop for Slot {
    fn drop(&mut self) {
        let mut shares = locked(&SHARES);
        if let Some(share) = shares.remove(&self.0).filter(|it| it.threads > 1) {
            shares.insert(self.0.clone(), Share { threads: share.threads - 1, silent_since: None, ..share });
        }
    }
}

/// Runs `work` with `root`, and blocks for `timeout` at most. Work that timed out may still take effect later.
pub fn run<T: Send + 'static>(
    root: &Path,
    timeout: Duration,
    work: impl FnOnce(&Path) -> T + Send + 'static,
) -> io::Result<T> {
    let hangs =
        || io::Error::new(ErrorKind::TimedOut, message!("the folder {} does not respond", root.display()).to_string());
    let (began, (sender, receiver)) = (Instant::now(), mpsc::channel());
    let slot = Slot::take(root, timeout, began).ok_or_else(hangs)?;
    std::thread::Builder::new().name("share".into()).spawn(move || {
        let outcome = catch_unwind(AssertUnwindSafe(|| work(&slot.0)));
        drop(slot);
        drop(sender.send(outcome));
    })?;
    let Ok(outcome) = receiver.recv_timeout(timeout) else {
        if let Some(share) = locked(&SHARES).get_mut(root) {
            share.silent_since.get_or_insert(began);
        }
        return Err(hangs());
    };
    Ok(outcome.unwrap_or_else(|panic| resume_unwind(panic)))
}

/// Fails unless the directory exists and responds. Unlike its attributes, its free space is not cached.
pub fn probe(root: &Path) -> io::Result<()> {
    Ok(run(root, SHORT, |root| rustix::fs::statvfs(root).map(drop))??)
}

/// Fails if `/etc/fstab` puts the path on a file system that is not mounted. Call it within [`run`].
pub fn check_mounted(path: &Path) -> io::Result<()> {
    match missing_mount(&std::fs::read_to_string("/etc/fstab").unwrap_or_default(), path) {
        Some(point) => Err(io::Error::other(message!("nothing is mounted at {}", point.display()).to_string())),
        None => Ok(()),
    }
}

/// Compares devices, because systemd's `ReadWritePaths` makes even an empty mount point appear among the mounts.
fn missing_mount(fstab: &str, path: &Path) -> Option<PathBuf> {
    let path = path.ancestors().find_map(|it| Some(it.canonicalize().ok()?.join(path.strip_prefix(it).ok()?)))?;
    let device = |path: &Path| path.metadata().ok().map(|it| it.dev());
    fstab.lines().find_map(|line| {
        let [source, point, _, options, ..] = Vec::from_iter(line.split_whitespace())[..] else { return None };
        let point = PathBuf::from(point.replace("\\040", " "));
        let applies = !source.starts_with('#') && !options.contains("bind") && path.starts_with(&point);
        let parent = point.parent().filter(|_| applies)?;
        device(&point).is_none_or(|own| Some(own) == device(parent)).then_some(point)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_hang_times_out_and_spares_other_directories() {
        let (release, gate) = mpsc::channel::<()>();
        let outcome = run(Path::new("hanging"), Duration::from_millis(20), move |_| gate.recv());
        assert_eq!(outcome.expect_err("a timeout").kind(), ErrorKind::TimedOut);
        assert_eq!(run(Path::new("other"), LONG, |_| 7).expect("an answer"), 7);
        drop(release);
        assert_eq!(run(Path::new("hanging"), LONG, |_| 7).expect("an answer"), 7);
    }

    #[test]
    fn a_week_of_silence_takes_few_threads() {
        let start = Instant::now();
        let mut share = Share { threads: 1, last_start: start, silent_since: Some(start) };
        for now in (1..60_480).map(|step| start + SHORT * step) {
            if share.admits(SHORT, now) {
                (share.threads, share.last_start) = (share.threads + 1, now);
            }
        }
        assert!((20..50).contains(&share.threads), "{}", share.threads);
        assert!(!Share { threads: THREADS_MAX, silent_since: None, ..share }.admits(LONG, start));
    }

    #[test]
    fn an_empty_mount_point_is_recognised() {
        let scratch = tempfile::tempdir().expect("a folder");
        let point = scratch.path().canonicalize().expect("a path");
        for (line, is_missing) in [
            ("nas:/a POINT nfs nofail 0 0", true),
            ("#nas:/a POINT nfs nofail", false),
            ("/srv POINT none bind", false),
            ("nas:/a POINT2 nfs nofail", false),
            ("/dev/sda / ext4 defaults", false),
        ] {
            let fstab = line.replace("POINT", &point.display().to_string());
            assert_eq!(missing_mount(&fstab, &point.join("tessera")).is_some(), is_missing, "{line}");
        }
    }
}
