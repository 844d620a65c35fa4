//! Finds the keys of a rotation that came after a backup.

use std::path::Path;

use anyhow::{Context, bail};
use tessera_base::home::Home;
use tessera_base::shares::{self, LONG, SHORT};
use tessera_site::message;

use super::repository::Repository;
use crate::founding::installed;
pub use crate::member::rotation_file::FILE;
use crate::member::rotation_file::{self, read};

fn install(home: &Home, files: impl IntoIterator<Item = Vec<u8>>) -> anyhow::Result<bool> {
    let (own, genesis) = installed(home)?;
    rotation_file::install(home, (genesis.federation_id(), own.node_id()), files)
}

pub(super) fn deposit(home: &Home, directory: &Path) -> Option<()> {
    let (own, genesis) = installed(home).ok()?;
    let (home, owner) = (home.clone(), (genesis.federation_id(), own.node_id()));
    shares::run(directory, LONG, move |it| rotation_file::deposit(&home, owner, it)).ok()?
}

/// Whether the last regular backup's directory lacks the file of the last rotation.
pub fn is_undeposited(home: &Home) -> bool {
    read(home.root()).is_some_and(|own| {
        super::schedule::state(home).directory.and_then(|it| shares::run(&it, SHORT, read).ok()?) != Some(own)
    })
}

fn in_snapshot(repository: &Repository, name: &str) -> anyhow::Result<Vec<u8>> {
    let chunks = match repository.directory() {
        Some(_) => repository.read_snapshot(name)?.files.into_iter().find(|it| it.path == FILE).map(|it| it.chunks),
        None => {
            repository.read_manifest(name)?.files.get(FILE).map(|it| repository.read_chunks(&it.chunks)).transpose()?
        }
    };
    let mut content = Vec::new();
    chunks.iter().flatten().try_for_each(|chunk| repository.read_chunk(chunk, &mut content))?;
    Ok(content)
}

/// Gives a restored directory the newest keys that its repository has.
pub(crate) fn recover(home: &Home, repository: &Repository) -> anyhow::Result<()> {
    // An older snapshot is often chosen because the newest is damaged.
    let newest = repository.snapshots()?.iter().rev().find_map(|name| in_snapshot(repository, name).ok());
    install(home, newest.into_iter().chain(repository.directory().and_then(read))).map(drop)
}

/// Gives a stopped node the keys in such a file, or in a directory that has one.
pub fn import(home: &Home, from: &Path) -> anyhow::Result<()> {
    home.check_owner()?;
    home.check_in_service()?;
    let _stopped = super::source::lock_stopped(home)?;
    let path = if from.is_dir() { from.join(FILE) } else { from.to_owned() };
    if !install(home, [std::fs::read(&path).with_context(|| path.display().to_string())?])? {
        bail!(message!("{} has no newer keys of this node: use the file of its last rotation", path.display()));
    }
    Ok(())
}
