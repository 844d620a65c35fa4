//! Keeps a backup and the compaction of image packs from running at the same time.

use std::fs;
use std::path::Path;

use anyhow::Context;
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;

/// A lock on the pixel store's directory, held by a backup or by compaction. It ends with its process.
pub struct Pin {
    _directory: fs::File,
}

impl Pin {
    pub fn wait(pixels: &Path) -> anyhow::Result<Self> {
        let directory = fs::File::open(pixels).context("there is nothing to back up until the node has run once")?;
        flock(&directory, FlockOperation::LockExclusive)
            .with_context(|| format!("cannot lock {}", pixels.display()))?;
        Ok(Self { _directory: directory })
    }

    /// `None` while a backup runs.
    pub fn unless_backing_up(pixels: &Path) -> std::io::Result<Option<Self>> {
        let directory = fs::File::open(pixels)?;
        let is_held = flock(&directory, FlockOperation::NonBlockingLockShared) == Err(Errno::WOULDBLOCK);
        Ok((!is_held).then_some(Self { _directory: directory }))
    }
}
