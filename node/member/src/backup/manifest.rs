//! The snapshots of an off-site copy. They are postcard, so the order of the fields is frozen once released.
//!
//! A snapshot is a tree whose pages are chunks, and shares every unchanged page with the one before. Chunks have
//! random IDs, so each belongs to one file, and one that the newest snapshot has dropped is never needed again.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;
use std::path::Path;
use std::sync::Mutex;

use anyhow::ensure;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_base::locked;
use tessera_base::time::rfc3339;
use tessera_base::workers;
use tessera_consensus::wire::{decode, encode};

use super::repository::{Repository, SNAPSHOTS};
use super::snapshot::{Chunk, File, Snapshot};
use super::source::PACKS;
pub use crate::copy_progress::Position;

/// How many consecutive pack numbers share a page.
pub const SHELF_PACKS: u64 = 1024;
const SERIAL_DIGITS: usize = 10;
const PARTIAL: &str = "-partial";

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Manifest {
    pub node_name: String,
    pub created_ms: u64,
    /// Whether a key file protected the node's keys. The copy holds them without it.
    pub had_key_file: bool,
    /// Earlier snapshots with data that this one lacks. They are not thinned.
    pub preserved: Vec<String>,
    /// Packs that the node could not read, so that they are absent or end early.
    pub missing: BTreeSet<u64>,
    /// Ranges of packs that were already damaged when they were uploaded.
    pub flaws: BTreeMap<u64, Vec<Range<u64>>>,
    /// Everything but the packs, by path.
    pub files: BTreeMap<String, Entry>,
    /// By pack number divided by [`SHELF_PACKS`]: the page of a [`Shelf`], and the size of its packs.
    pub shelves: BTreeMap<u64, (Chunk, u64)>,
}

/// Ties a snapshot to the change log. It is stored after the [`Manifest`]; release 0.3 wrote none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Mark {
    /// Where the replay over the snapshot's databases begins.
    pub base: Position,
    /// How far the log had come. The snapshot has every image that the log names up to here, unless it is dated before
    /// its base.
    pub end: Position,
    pub base_ms: u64,
    /// When the databases had last been purged.
    pub purged_ms: u64,
    /// The ledger's directory.
    pub ledger: String,
    /// The directories and files that change only with the base: databases and signing guards.
    pub folders: Vec<String>,
    /// Table files of the next base, which may be incomplete. A restore leaves them out.
    pub staged: BTreeSet<String>,
}

impl Mark {
    pub fn is_in_base(&self, path: &str) -> bool {
        self.folders.iter().any(|folder| Path::new(path).starts_with(folder))
    }
}

pub type Shelf = BTreeMap<u64, Entry>;

/// The first `bytes` of a file.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Entry {
    pub bytes: u64,
    pub mode: u32,
    pub modified_ns: u64,
    /// Tells whether a local file still begins with these bytes.
    pub fingerprint: [u8; 16],
    /// The node no longer keeps this pack on its disk, and a restore leaves it in the copy.
    pub is_evicted: bool,
    pub chunks: Chunks,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Chunks {
    Inline(Vec<Chunk>),
    Page(Chunk),
}

impl Manifest {
    pub fn bytes(&self) -> u64 {
        self.files.values().map(|file| file.bytes).chain(self.shelves.values().map(|shelf| shelf.1)).sum()
    }
}

/// A serial number and the UTC time. A partial snapshot saves the progress of a long upload, and cannot be restored.
pub fn name(serial: u32, created_ms: u64, is_complete: bool) -> String {
    let time = rfc3339(created_ms).replace(['-', ':'], "");
    format!("{serial:0SERIAL_DIGITS$}-{time}{}", if is_complete { "" } else { PARTIAL })
}

pub fn is_complete(name: &str) -> bool {
    !name.ends_with(PARTIAL)
}

pub fn serial(name: &str) -> Option<u32> {
    let (serial, time) = name.trim_end_matches(PARTIAL).split_once('-')?;
    serial.parse().ok().filter(|_| serial.len() == SERIAL_DIGITS && time.len() == 16 && time.is_ascii())
}

pub fn pack_path(pack: u64) -> String {
    format!("{PACKS}/{pack:010}.pack")
}

impl Repository {
    /// The names of complete and partial snapshots, oldest first.
    pub(crate) fn manifests(&self) -> anyhow::Result<Vec<String>> {
        Ok(self.store().list(SNAPSHOTS)?.into_iter().filter(|name| serial(name).is_some()).collect())
    }

    pub fn read_manifest(&self, name: &str) -> anyhow::Result<Manifest> {
        Ok(self.read_manifest_at(&format!("{SNAPSHOTS}/{name}"))?.0)
    }

    /// A snapshot without the [staged](Mark::staged) files.
    pub fn read_restorable(&self, name: &str) -> anyhow::Result<(Manifest, Option<Mark>)> {
        let (mut manifest, mark) = self.read_manifest_at(&format!("{SNAPSHOTS}/{name}"))?;
        manifest.files.retain(|path, _| mark.as_ref().is_none_or(|mark| !mark.staged.contains(path)));
        Ok((manifest, mark))
    }

    pub(crate) fn read_manifest_at(&self, path: &str) -> anyhow::Result<(Manifest, Option<Mark>)> {
        self.read_sealed_with(path, |content| match decode::<(Manifest, Mark)>("snapshot", content, content.len()) {
            Ok((manifest, mark)) => Some((manifest, Some(mark))),
            Err(_) => Some((decode("snapshot", content, content.len()).ok()?, None)),
        })
    }

    /// Returns its size.
    pub(crate) fn write_manifest(&self, name: &str, manifest: &Manifest, mark: Option<&Mark>) -> anyhow::Result<usize> {
        let content = [encode(manifest), mark.map(encode).unwrap_or_default()].concat();
        let bytes = content.len();
        self.write_sealed_bytes(&format!("{SNAPSHOTS}/{name}"), content).map(|()| bytes)
    }

    pub(crate) fn read_page<T: Serialize + DeserializeOwned>(&self, page: &Chunk) -> anyhow::Result<T> {
        let mut content = Vec::new();
        self.read_chunk(page, &mut content)?;
        Ok(decode("snapshot page", &content, content.len())?)
    }

    pub(crate) fn read_shelf(&self, manifest: &Manifest, number: u64) -> anyhow::Result<Shelf> {
        manifest.shelves.get(&number).map_or(Ok(Shelf::new()), |(page, _)| self.read_page(page))
    }

    pub(crate) fn read_chunks(&self, chunks: &Chunks) -> anyhow::Result<Vec<Chunk>> {
        match chunks {
            Chunks::Inline(chunks) => Ok(chunks.clone()),
            Chunks::Page(page) => self.read_page(page),
        }
    }

    fn file(&self, path: String, entry: &Entry) -> anyhow::Result<File> {
        let chunks = self.read_chunks(&entry.chunks)?;
        Ok(File { path, mode: entry.mode, modified_ns: entry.modified_ns, tail: None, chunks })
    }

    /// Reads every page. `on_error` may accept that a page of packs is unreadable, which leaves those packs out.
    pub fn expand(
        &self,
        manifest: &Manifest,
        with_evicted: bool,
        on_error: impl Fn(anyhow::Error) -> anyhow::Result<()> + Sync,
    ) -> anyhow::Result<Snapshot> {
        let files = manifest.files.iter().map(|(path, entry)| self.file(path.clone(), entry));
        let files = Mutex::new(files.collect::<anyhow::Result<Vec<File>>>()?);
        for (page, _) in manifest.shelves.values() {
            let shelf = self.read_page(page).or_else(|error| on_error(error).map(|()| Shelf::new()))?;
            workers::for_each(shelf.iter().filter(|(_, it)| with_evicted || !it.is_evicted), |(pack, entry), _| {
                self.file(pack_path(*pack), entry).map(|file| locked(&files).push(file)).or_else(&on_error)
            })?;
        }
        let mut files = std::mem::take(&mut *locked(&files));
        files.sort_by(|one, other| one.path.cmp(&other.path));
        let snapshot = Snapshot { node_name: manifest.node_name.clone(), created_ms: manifest.created_ms, files };
        ensure!(snapshot.is_well_formed(), "the snapshot is corrupt");
        Ok(snapshot)
    }

    /// One pack of a snapshot. In an off-site copy this takes at most three requests.
    pub fn pack(&self, snapshot: &str, pack: u64) -> anyhow::Result<Option<File>> {
        let path = pack_path(pack);
        if self.directory().is_some() {
            return Ok(self.read_snapshot(snapshot)?.files.into_iter().find(|file| file.path == path));
        }
        let shelf = self.read_shelf(&self.read_manifest(snapshot)?, pack / SHELF_PACKS)?;
        shelf.get(&pack).map(|entry| self.file(path, entry)).transpose()
    }

    pub fn newest_pack(&self, pack: u64) -> anyhow::Result<Option<File>> {
        self.snapshots()?.last().map_or(Ok(None), |name| self.pack(name, pack))
    }
}
