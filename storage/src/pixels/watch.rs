//! Tells whether anybody but the store has added, removed or renamed a pack or a stub, without listing them.

use std::os::unix::fs::MetadataExt;
use std::path::PathBuf;
use std::sync::{Mutex, MutexGuard, PoisonError};

/// A hash of the directories' inodes and change times. No tool can set a change time, and any other value counts as a
/// change, so a wrong clock does no harm.
pub(crate) type Stamp = u64;

pub(crate) struct Watch {
    directories: [PathBuf; 2],
    state: Mutex<State>,
}

struct State {
    /// As the store has left the directories. `None` once somebody else has changed them.
    stamp: Option<Stamp>,
    changes_in_progress: usize,
}

/// Held while the store itself changes a directory.
pub(crate) struct OwnChange<'a>(&'a Watch);

fn stamp_of(directories: &[PathBuf]) -> Stamp {
    let mut hasher = blake3::Hasher::new();
    for metadata in directories.iter().filter_map(|directory| directory.metadata().ok()) {
        hasher.update(&metadata.ino().to_le_bytes());
        hasher.update(&metadata.ctime().to_le_bytes());
        hasher.update(&metadata.ctime_nsec().to_le_bytes());
    }
    let mut bytes = [0; 8];
    hasher.finalize_xof().fill(&mut bytes);
    u64::from_le_bytes(bytes)
}

impl Watch {
    pub(crate) fn new(directories: [PathBuf; 2]) -> Self {
        let state = State { stamp: Some(stamp_of(&directories)), changes_in_progress: 0 };
        Self { directories, state: Mutex::new(state) }
    }

    pub(crate) fn stamp(&self) -> Option<Stamp> {
        self.lock().stamp
    }

    pub(crate) fn own_change(&self) -> OwnChange<'_> {
        let mut state = self.lock();
        if state.changes_in_progress == 0 && state.stamp != Some(stamp_of(&self.directories)) {
            state.stamp = None;
        }
        state.changes_in_progress += 1;
        OwnChange(self)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Drop for OwnChange<'_> {
    fn drop(&mut self) {
        let mut state = self.0.lock();
        state.changes_in_progress -= 1;
        if state.stamp.is_some() {
            state.stamp = Some(stamp_of(&self.0.directories));
        }
    }
}
