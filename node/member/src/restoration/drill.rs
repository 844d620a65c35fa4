//! Restores a continuous copy into a scratch directory, in which no node can start.

use std::path::Path;

use anyhow::Context;
use indicatif::ProgressBar;
use tessera_base::home::Home;

use super::{Position, Restoration, Source};
use crate::backup::drill::{self, Drilled};
use crate::backup::upgrade::{self, Opened};
use crate::member::Member;

/// Dropping it deletes the directory.
pub struct Drill {
    restoration: Restoration,
    pub position: Position,
    _directory: tempfile::TempDir,
}

impl Drill {
    /// Restores the records of a snapshot, or the newest ones.
    pub fn begin(
        source: &Source,
        snapshot: Option<&str>,
        scratch: &Path,
        progress: ProgressBar,
    ) -> anyhow::Result<Self> {
        let directory = drill::scratch_directory(scratch)?;
        let mut restoration = Restoration::claim(&Home::new(directory.path()))?.patient(progress);
        restoration.read(source, snapshot, 0)?;
        // A running node has written further snapshots meanwhile, with the images of the newest records.
        restoration.read(source, snapshot, 0)?;
        let position = restoration.position().context("the databases have not been downloaded yet")?;
        Ok(Self { restoration, position, _directory: directory })
    }

    /// Restores the images and reads everything. Also returns how many objects had not reached the copy.
    pub fn read_back(mut self) -> anyhow::Result<(Drilled, u64)> {
        let restoration = &mut self.restoration;
        restoration.copy_images(false)?;
        let held = restoration.end_replay()?;
        if held.log.is_some() {
            restoration.attach_images(&held, restoration.source())?;
        }
        drill::read_objects(&restoration.home, true)
    }

    /// As [`upgrade::run`].
    pub fn upgrade(mut self, open_services: impl FnOnce(&Member) -> anyhow::Result<()>) -> anyhow::Result<Opened> {
        self.restoration.end_replay()?;
        upgrade::open_and_read(self.restoration.home.clone(), open_services)
    }
}
