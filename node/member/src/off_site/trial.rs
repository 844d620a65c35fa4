//! Tests the place of a new copy before it is configured.

use std::path::Path;

use anyhow::ensure;
use tessera_base::config::{Config, OffSiteConfig};
use tessera_base::home::Home;
use tessera_base::shares::{self, SHORT};
use tessera_site::message;

use super::location::store_at;
use super::sheet::RecoveryKey;
use crate::backup::repository::{Repository, create_directory};
use crate::backup::source::{PACKS, resolve};

const TRIALS: &str = "trials";

/// Writes, lists, reads and deletes an object in a directory or an S3 store. A directory needs room for the images.
pub fn try_out(home: &Home, site_key: &[u8; 32], config: &Config, copy: &OffSiteConfig) -> anyhow::Result<()> {
    if let Some(directory) = &copy.directory {
        let is_taken = shares::run(directory, SHORT, resolve)??.starts_with(resolve(home.root())?)
            || shares::run(directory, SHORT, Repository::exists)?
            || config.backup.iter().any(|it| it.to == *directory);
        ensure!(!is_taken, message!("the copy needs a directory of its own, outside the node's"));
        shares::run(directory, SHORT, shares::check_mounted)??;
        shares::run(directory, SHORT, create_directory)??;
    }
    let key = RecoveryKey::of(site_key).for_content();
    let repository = Repository::off_site(store_at(home, copy)?, &copy.location(), &key);
    if let (false, Some(directory)) = (repository.is_initialised()?, &copy.directory) {
        check_room(home, directory)?;
    }
    let (store, leaf) = (repository.store(), hex::encode(rand::random::<[u8; 8]>()));
    let name = format!("{TRIALS}/{leaf}");
    store.put(&name, leaf.as_bytes())?;
    let (listed, read) = (store.list(TRIALS), store.get(&name));
    store.delete(&name)?;
    let is_returned = listed?.contains(&leaf) && read? == Some(leaf.into_bytes());
    ensure!(is_returned, message!("the store does not return what was written to it"));
    Ok(())
}

/// A copy that fills the backups' disk would stop them too.
fn check_room(home: &Home, directory: &Path) -> anyhow::Result<()> {
    let folders = [home.root().join(PACKS), home.database()];
    let files = folders.iter().flat_map(std::fs::read_dir).flatten().flatten();
    let needed: u64 = files.filter_map(|file| file.metadata().ok()).map(|it| it.len()).sum();
    let disk = shares::run(directory, SHORT, |path| rustix::fs::statvfs(path))??;
    let [needed, free] = [needed, disk.f_bavail.saturating_mul(disk.f_frsize)].map(|bytes| bytes / 1_000_000);
    ensure!(needed <= free, message!("the copy needs {needed} MB, and only {free} MB are free; choose a larger disk"));
    Ok(())
}
