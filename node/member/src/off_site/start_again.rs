//! Starts a copy again on a disk that was replaced. Without this request, a vanished copy counts as unmounted.

use std::os::unix::fs::MetadataExt;
use std::path::Path;

use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_base::locked;
use tessera_base::shares::{self, SHORT};

use super::state::{Folder, State};
use super::upload::Target;
use crate::backup::repository::holds_repository;

const REQUEST: &str = "start-again";

fn device(path: &Path) -> Option<u64> {
    path.ancestors().find_map(|existing| existing.metadata().ok()).map(|found| found.dev())
}

/// On the system's disk, a neighbour may be the empty mount point of a share that is only away.
fn shares_disk(copy: &Path, backups: &Path) -> bool {
    copy.starts_with(backups) || (device(copy) == device(backups) && device(backups) != device(Path::new("/")))
}

/// Has the node start the copies again that vanished with the backups' disk. Returns their names.
pub fn start_copies_again(home: &Home, config: &Config, backups: &Path) -> anyhow::Result<Vec<String>> {
    let mut names = Vec::new();
    for copy in &config.off_site {
        let Some(directory) = &copy.directory else { continue };
        let backups = backups.to_owned();
        let has_vanished = move |directory: &Path| shares_disk(directory, &backups) && !holds_repository(directory);
        if shares::run(directory, SHORT, has_vanished).unwrap_or(false) {
            Folder::of(home, &copy.name).write(REQUEST, b"")?;
            names.push(copy.name.clone());
        }
    }
    Ok(names)
}

/// Forgets the vanished copy if that was requested. Its snapshots' numbers go on, so that a standby follows.
pub(super) fn carry_out(target: &Target) -> anyhow::Result<()> {
    if !target.folder.path(REQUEST).exists() {
        return Ok(());
    }
    let directory = target.config.directory.as_deref().unwrap_or(Path::new(""));
    if !shares::run(directory, SHORT, holds_repository)? {
        target.progress.set(|progress| progress.replaced.clear());
        target
            .update(|state| *state = State { heads: std::mem::take(&mut state.heads), ..State::at(&target.config) })?;
        locked(&target.journal).clear();
    }
    target.folder.remove(REQUEST)
}
