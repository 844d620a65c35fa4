//! The configuration and the keys of a dead node, which name and open its other sources.

use std::path::{Path, PathBuf};

use anyhow::Context;
use tessera_base::config::{Config, ConfigError};
use tessera_base::home::Home;

use super::sources::{Source, read_records};
use crate::backup::download::{Pace, is_damage};
use crate::backup::manifest::Manifest;
use crate::backup::snapshot::File;
use crate::backup::target;

const KEY_FILES: [&str; 2] = ["secrets.json", "core/checkpoint.key"];
/// Older snapshots are tried if these files are damaged in the newest.
const SNAPSHOTS_MAX: usize = 8;

/// Reads a small file of a snapshot, if it has one at that path.
pub(super) fn read_file(source: &Source, manifest: &Manifest, path: &str) -> anyhow::Result<Option<Vec<u8>>> {
    let Some(entry) = manifest.files.get(path) else { return Ok(None) };
    let mut content = Vec::new();
    let mut piece = Vec::new();
    for chunk in source.repository.read_chunks(&entry.chunks)? {
        source.repository.read_chunk(&chunk, &mut piece)?;
        content.append(&mut piece);
    }
    Ok(Some(content))
}

/// The snapshot's own path of a file that the configuration names inside the old directory, wherever that was.
fn inner_path<'m>(manifest: &'m Manifest, named: &Path) -> Option<&'m String> {
    manifest.files.keys().filter(|path| named.ends_with(path)).max_by_key(|path| path.len())
}

/// Where those files are unpacked, inside the directory that is being restored. Dropping it removes them.
pub(super) struct Scratch {
    pub home: Home,
    /// The directory that is being restored.
    target: Home,
}

impl Drop for Scratch {
    fn drop(&mut self) {
        // The end of the restore removes what is left.
        drop(target::remove(self.home.root()));
    }
}

impl Scratch {
    pub fn inside(target: &Home) -> anyhow::Result<Self> {
        let target = Home::new(std::path::absolute(target.root())?);
        Ok(Self { home: Home::new(target::work(&target).join("settings")), target })
    }

    /// Where an unpacked file will be once the directory is restored.
    pub fn final_path(&self, path: &Path) -> PathBuf {
        path.strip_prefix(self.home.root()).map_or_else(|_| path.to_owned(), |inner| self.target.root().join(inner))
    }

    /// Unpacks the keys and the configuration of the `chosen` snapshot, or of the newest that has a valid one.
    pub fn unpack(&self, source: &Source, chosen: Option<&str>) -> anyhow::Result<Config> {
        let snapshots = chosen.map_or_else(|| source.repository.snapshots(), |name| Ok(vec![name.to_owned()]))?;
        let mut failure = None;
        for snapshot in snapshots.iter().rev().take(SNAPSHOTS_MAX) {
            match self.unpack_snapshot(source, snapshot) {
                Err(error) if is_unusable(&error) => drop(failure.get_or_insert(error)),
                unpacked => return unpacked,
            }
        }
        Err(failure.context("it has no complete snapshot yet")?)
    }

    fn unpack_snapshot(&self, source: &Source, snapshot: &str) -> anyhow::Result<Config> {
        let (manifest, _) = read_records(&source.repository, snapshot)?;
        let unpack = |path: &str| -> anyhow::Result<PathBuf> {
            let entry = manifest.files.get(path).with_context(|| format!("{path} is missing"))?;
            let chunks = source.repository.read_chunks(&entry.chunks)?;
            let file = File { path: path.to_owned(), mode: 0o600, modified_ns: 0, tail: None, chunks };
            source.download(&Pace::default()).files(&self.target, self.home.root(), &[&file], false)?;
            Ok(self.home.root().join(path))
        };
        KEY_FILES.into_iter().try_for_each(|path| unpack(path).map(drop))?;
        let mut config = Config::read(&unpack("tessera.toml")?)?;
        let Config { off_site, backup, .. } = &mut config;
        let of_copies = off_site.iter_mut().flat_map(|copy| [&mut copy.secret_key_file, &mut copy.ca_file]);
        for file in of_copies.chain(backup.as_mut().map(|backup| &mut backup.passphrase_file)).flatten() {
            if let Some(path) = inner_path(&manifest, file) {
                *file = unpack(path)?;
            }
        }
        Ok(config)
    }
}

/// The copy takes the configuration as it is on the disk, even with a mistake that no restart has shown yet.
pub(super) fn is_unusable(error: &anyhow::Error) -> bool {
    is_damage(error) || error.is::<ConfigError>()
}
