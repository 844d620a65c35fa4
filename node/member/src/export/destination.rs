//! The export's directory. Its marker says whose it is, how recent, and whether the last run exported everything.

use std::fs;
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, ensure};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use serde::{Deserialize, Serialize};
use tessera_base::home::replace;
use tessera_site::message;

use crate::backup::repository::is_empty_but_for;

const MARKER: &str = "tessera-export.json";

#[derive(Default, Serialize, Deserialize)]
struct Marker {
    node: String,
    /// The time of the backup, or of the export from a node.
    source_ms: u64,
    is_complete: bool,
}

pub(super) struct Destination {
    root: PathBuf,
    lock: fs::File,
    marker: Marker,
}

impl Destination {
    pub fn claim(root: &Path) -> anyhow::Result<Self> {
        let created = fs::DirBuilder::new().recursive(true).mode(0o700).create(root);
        let lock =
            created.and_then(|()| fs::File::open(root)).with_context(|| message!("cannot write {}", root.display()))?;
        let is_busy = flock(&lock, FlockOperation::NonBlockingLockExclusive) == Err(Errno::WOULDBLOCK);
        ensure!(!is_busy, message!("another export into {} is running", root.display()));
        let marker = fs::read(root.join(MARKER)).ok().and_then(|json| serde_json::from_slice::<Marker>(&json).ok());
        ensure!(
            marker.is_some() || is_empty_but_for(root, &["lost+found", &format!("{MARKER}.new")])?,
            message!("{} is not empty and has no {MARKER}: choose an empty directory", root.display())
        );
        Ok(Self { root: root.to_owned(), lock, marker: marker.unwrap_or_default() })
    }

    pub fn begin(&mut self, node: String, source_ms: u64) -> anyhow::Result<()> {
        ensure!(
            self.marker.node.is_empty() || (self.marker.node == node && self.marker.source_ms <= source_ms),
            message!(
                "{} holds an export of another node or of a later state: choose an empty directory",
                self.root.display()
            )
        );
        self.marker = Marker { node, source_ms, is_complete: false };
        self.save()
    }

    pub fn finish(mut self, is_complete: bool) -> anyhow::Result<()> {
        rustix::fs::syncfs(&self.lock)?;
        self.marker.is_complete = is_complete;
        self.save()
    }

    fn save(&self) -> anyhow::Result<()> {
        Ok(replace(&self.root.join(MARKER), &serde_json::to_vec_pretty(&self.marker)?, 0o600)?)
    }
}
