//! Recreates a node's directory from a backup, verifying every chunk.

use std::fs;
use std::io::Write;
use std::os::unix::fs::{OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::sync::Mutex;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, ensure};
use indicatif::ProgressBar;
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use tessera_base::home::{Home, remove_if_there, replace};
use tessera_base::{locked, rng};
use tessera_consensus::kernel;
use tessera_site::message;
use tessera_site::store::Vault;

use super::repository::{Damaged, Repository, create_directory, is_empty_but_for};
use super::snapshot::{Chunk, File, Snapshot};
use super::workers;
use crate::databases::open_archive;
use crate::founding::installed;
use crate::member::seat::forfeit_seat;
use crate::member::{epochs, open_ledger};
use crate::restrictions;

/// With pauses that double, a restore outlasts an outage of a quarter of an hour.
const RETRIES: u32 = 10;

pub struct Backup<'r> {
    pub repository: &'r Repository,
    pub snapshot: Snapshot,
    pub progress: ProgressBar,
}

pub struct Restored {
    /// Whether the node is in the core of a federation, where it can no longer vote.
    pub has_lost_seat: bool,
    /// What is wrong with the chunks of images that were skipped.
    pub skipped: Vec<String>,
}

impl Backup<'_> {
    fn read_chunk(&self, file: &File, chunk: &Chunk, content: &mut Vec<u8>) -> anyhow::Result<()> {
        self.progress.inc(chunk.bytes.into());
        let mut read = self.repository.read_chunk(chunk, content);
        for attempt in 0..RETRIES {
            let Some(error) = read.as_ref().err().filter(|error| !self.is_damage(error)) else { break };
            self.progress.println(format!("{error:#}; will retry"));
            std::thread::park_timeout(Duration::from_secs(1 << attempt));
            read = self.repository.read_chunk(chunk, content);
        }
        read.map_err(|error| {
            let state = if self.is_damage(&error) { "is damaged" } else { "is temporarily unavailable" };
            error.context(format!("the backup of {} {state}", file.path))
        })
    }

    /// An outage of a remote store is no reason to give up images.
    fn is_damage(&self, error: &anyhow::Error) -> bool {
        self.repository.directory().is_some() || error.is::<Damaged>() || error.chain().any(is_bad_sector)
    }

    /// Checks every chunk without writing anything. Returns what is wrong with the damaged ones.
    pub fn verify(&self) -> anyhow::Result<Vec<String>> {
        self.progress.set_length(self.snapshot.bytes());
        let chunks = self.snapshot.files.iter().flat_map(|file| file.chunks.iter().map(move |chunk| (file, chunk)));
        let damaged = Mutex::new(Vec::new());
        workers::for_each(chunks, |(file, chunk), content| {
            match self.read_chunk(file, chunk, content) {
                Err(error) if self.is_damage(&error) => locked(&damaged).push(format!("{error:#}")),
                read => read?,
            }
            Ok(())
        })?;
        Ok(std::mem::take(&mut locked(&damaged)))
    }

    /// Restores into a directory that is missing or empty, or holds an interrupted restore. It is empty after an error.
    pub fn restore(&self, home: &Home, skip_damaged_images: bool) -> anyhow::Result<Restored> {
        let _claim = claim(home)?;
        let restored = self.unpack(home, skip_damaged_images).and_then(|mut skipped| {
            match self.repository.directory() {
                Some(directory) => drop(restrictions::import(home, directory)?),
                None => skipped.extend(super::journal::download(self.repository, Some(home))?),
            }
            super::rotated_keys::recover(home, self.repository)?;
            restrictions::mark_restored(home)?;
            let has_lost_seat = forfeit_seats(home).context("the restored databases cannot be opened")?;
            Ok(Restored { has_lost_seat, skipped })
        });
        if restored.is_err() {
            clear(home)?;
        }
        remove_if_there(&home.restoring())?;
        restored
    }

    /// Writes the files into a directory that is marked as being restored. Returns the skipped damage.
    pub(super) fn unpack(&self, home: &Home, skip_damaged_images: bool) -> anyhow::Result<Vec<String>> {
        let (disk, bytes) = (rustix::fs::statvfs(home.root())?, self.snapshot.bytes());
        let free = disk.f_bavail.saturating_mul(disk.f_frsize);
        ensure!(
            free > bytes,
            message!("the backup needs {bytes} bytes, but {} has only {free} free", home.root().display())
        );
        self.progress.set_length(bytes);
        let skipped = Mutex::new(Vec::new());
        let write = |file: &File, content: &mut Vec<u8>| {
            let skipped = (skip_damaged_images && file.is_pack()).then_some(&skipped);
            self.write_file(&home.root().join(&file.path), file, content, skipped)
        };
        workers::for_each(self.snapshot.files.iter().filter(|file| !file.is_pack()), write)?;
        // A missing key file is reported before hours are spent on the images.
        home.load_secrets()?;
        workers::for_each(self.snapshot.files.iter().filter(|file| file.is_pack()), write)?;
        rustix::fs::syncfs(fs::File::open(home.root())?)?;
        Ok(std::mem::take(&mut locked(&skipped)))
    }

    /// With `skipped`, a damaged chunk is listed there and restored as zeros, which the pixel store reports as damage.
    fn write_file(
        &self,
        path: &Path,
        file: &File,
        content: &mut Vec<u8>,
        skipped: Option<&Mutex<Vec<String>>>,
    ) -> anyhow::Result<()> {
        let failed = || format!("cannot write {}", path.display());
        path.parent().map_or(Ok(()), fs::create_dir_all).with_context(failed)?;
        let mut out =
            fs::File::options().write(true).create_new(true).mode(file.mode).open(path).with_context(failed)?;
        for chunk in &file.chunks {
            if let Err(error) = self.read_chunk(file, chunk, content) {
                let Some(skipped) = skipped.filter(|_| self.is_damage(&error)) else { return Err(error) };
                locked(skipped).push(format!("{error:#}"));
                *content = vec![0; chunk.bytes as usize];
            }
            out.write_all(content).with_context(failed)?;
        }
        // The next backup recognises unchanged files by their times.
        out.set_modified(UNIX_EPOCH + Duration::from_nanos(file.modified_ns)).with_context(failed)?;
        out.sync_all().with_context(failed)
    }
}

fn is_bad_sector(error: &(dyn std::error::Error + 'static)) -> bool {
    error.downcast_ref::<std::io::Error>().and_then(Errno::from_io_error) == Some(Errno::IO)
}

/// Makes the directory private and empty, locks it, and marks it so that no node starts in it.
pub(super) fn claim(home: &Home) -> anyhow::Result<fs::File> {
    let root = home.root();
    // First, because a running node would write into the new directory.
    home.check_vacant()?;
    create_directory(root)?;
    home.check_owner()?;
    let directory = fs::File::open(root)?;
    let is_busy = flock(&directory, FlockOperation::NonBlockingLockExclusive) == Err(Errno::WOULDBLOCK);
    ensure!(!is_busy, message!("another restore into {} is running", root.display()));
    ensure!(
        home.restoring().exists() || is_empty_but_for(root, &[])?,
        message!(
            "{} is not empty, and a restore overwrites nothing: move it away, or choose another --dir",
            root.display()
        )
    );
    directory.set_permissions(fs::Permissions::from_mode(0o700))?;
    replace(&home.restoring(), b"", 0o600)?;
    clear(home)?;
    Ok(directory)
}

/// Removes everything but the marker.
fn clear(home: &Home) -> anyhow::Result<()> {
    for entry in fs::read_dir(home.root())? {
        let (entry, marker) = (entry?, home.restoring());
        if entry.path() != marker && entry.file_name() != "lost+found" {
            let remove = if entry.file_type()?.is_dir() { fs::remove_dir_all } else { fs::remove_file };
            remove(entry.path()).with_context(|| format!("cannot remove {}", entry.path().display()))?;
        }
    }
    Ok(())
}

/// Opens both databases, and records that the node has forgotten its votes, unless it is the only node.
fn forfeit_seats(home: &Home) -> anyhow::Result<bool> {
    let (secrets, (own, genesis)) = (home.load_secrets()?, installed(home)?);
    let federation = genesis.federation_id();
    let (archive, replica) = (open_archive(home, &secrets.site)?, open_ledger(home, genesis)?);
    let (core, vault) = (replica.core()?, Vault::new(&secrets.site, federation, rng()));
    if kernel::nodes(replica.view())?.iter().all(|node| node.join.node_id() == own.node_id()) {
        return Ok(false);
    }
    let is_in_core = core.member(&own.node_id()).is_some();
    for epoch in epochs::epochs_on_disk(home, federation)?.into_iter().chain(is_in_core.then(|| core.epoch())) {
        forfeit_seat(&archive, &vault, epoch, "the node's directory was restored from backup")?;
    }
    Ok(is_in_core)
}
