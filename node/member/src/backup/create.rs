//! Writes a backup, reading only the files and the ends of packs that the previous one lacks.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, ensure};
use indicatif::ProgressBar;
use serde::{Deserialize, Serialize};
use tessera_archive::pin::Pin;
use tessera_base::config::{BackupConfig, Config};
use tessera_base::home::Home;
use tessera_base::shares::{self, LONG};
use tessera_base::time::now_ms;
use tessera_base::workers;
use tessera_storage::pixels::{Inventory, OBJECTS, PixelStore, SiteKey};
use tessera_storage::rocks::ReadOnlyTable;

use super::packs::{self, Checked, Earlier};
use super::repository::{Passphrase, Repository};
use super::snapshot::{Chunk, ChunkId, File, Snapshot};
use super::source::{self, Checkpointing, SourceFile};
use super::{keys, pruning};
use crate::founding::installed;

const TAIL_BYTES: u64 = 64 * 1024;
/// What a failing disk loses as a whole.
const SECTOR_BYTES: u64 = 512;
/// The ID of a chunk that has yet to be read.
pub(super) const UNREAD: ChunkId = [0; 32];

pub struct Target {
    pub directory: PathBuf,
    pub passphrase_file: Option<PathBuf>,
    /// How many backups to keep; all, if `None`.
    pub keep: Option<usize>,
}

#[derive(Serialize, Deserialize)]
pub struct Created {
    pub name: String,
    pub encrypted: bool,
    pub files: usize,
    /// The size of what a restore produces.
    pub bytes: u64,
    /// How much of it was new to the repository.
    pub written_bytes: u64,
    pub pruned: usize,
    /// Why older backups were not deleted. The new one is complete all the same.
    pub prune_failure: Option<String>,
    /// Images that are only in the off-site copies, and so not in this backup.
    #[serde(default)]
    pub evicted_bytes: u64,
    /// Damaged images and unusable keys. The backup was written, but counts as failed.
    #[serde(default)]
    pub problems: Vec<String>,
}

pub(super) struct Copied {
    pub(super) files: Vec<File>,
    pub(super) written_bytes: u64,
    checked: Checked,
}

/// Backs the node up. Blocks.
pub fn run(
    home: &Home,
    config: &Config,
    site_key: &[u8; 32],
    target: &Target,
    running: Option<Checkpointing>,
    progress: &ProgressBar,
) -> anyhow::Result<Created> {
    let federation = installed(home)?.1.federation_id();
    ensure!(
        !shares::run(&target.directory, LONG, source::resolve)??.starts_with(source::resolve(home.root())?),
        "{} is inside the node's directory: choose one on another disk",
        target.directory.display()
    );
    let passphrase = target.passphrase_file.as_deref().map(Passphrase::read).transpose()?;
    let pin = Pin::wait(&home.pixels())?;
    let repository = Repository::open_for_backup(&target.directory, site_key, passphrase.as_ref())?;
    // After a failure it is dropped before the repository, whose lock file may hang when it is closed.
    let _pin = pin;
    let shares_disk = home.pixels().metadata()?.dev() == shares::run(repository.root(), LONG, Path::metadata)??.dev();
    let reserve_bytes = if shares_disk { config.archive.free_bytes_min.saturating_mul(2) } else { 0 };
    let created_ms = now_ms();
    PixelStore::check_key(&home.pixels(), SiteKey::new(*site_key))?;
    let copied = source::capture(home, federation, running).and_then(|sources| {
        let database = if running.is_some() { source::checkpoint_of(&home.database()) } else { home.database() };
        let index = ReadOnlyTable::open(&database, OBJECTS).context("cannot read the archive database")?;
        let inventory = Inventory::new(&home.pixels(), SiteKey::new(*site_key), &index);
        copy(&repository, &sources, Some(&inventory), reserve_bytes, progress)
    });
    source::remove_checkpoints(home, federation)?;
    let Copied { files, written_bytes, checked: Checked { report, evicted_bytes, has_pending, originals, .. } } =
        copied?;
    let key_problem = keys::warning(home, site_key);
    let snapshot = Snapshot { node_name: config.name.clone(), created_ms, files };
    let (name, files, bytes) = (repository.write_snapshot(&snapshot)?, snapshot.files.len(), snapshot.bytes());
    drop(snapshot);
    // Older backups may hold the last good copy of the keys, and of the packs that are not back yet.
    let pruned = target
        .keep
        .filter(|_| key_problem.is_none() && !has_pending)
        .map_or(Ok(0), |keep| pruning::prune(&repository, keep, originals));
    let (prune_failure, pruned) = (pruned.as_ref().err().map(tessera_base::say::whole), pruned.unwrap_or(0));
    let (encrypted, problems) = (
        repository.is_encrypted(),
        key_problem.into_iter().chain(report.problems(super::report::UNRESTORED)).collect(),
    );
    // A backup that waits for the pin must find the repository unlocked.
    drop(repository);
    Ok(Created { name, encrypted, files, bytes, written_bytes, pruned, prune_failure, evicted_bytes, problems })
}

/// Stores the chunks that are missing. With an `inventory`, the packs are verified first.
pub(super) fn copy(
    repository: &Repository,
    sources: &[SourceFile],
    inventory: Option<&Inventory>,
    reserve_bytes: u64,
    progress: &ProgressBar,
) -> anyhow::Result<Copied> {
    // If the previous snapshot is damaged, everything is read again.
    let mut previous =
        repository.snapshots()?.last().and_then(|name| Earlier::read(repository, name).ok()).unwrap_or_default();
    let planned =
        sources.iter().map(|it| plan(repository, it, &mut previous.files).map(|file| (file.path.clone(), file)));
    let mut files = planned.collect::<anyhow::Result<BTreeMap<String, File>>>()?;
    let checked =
        inventory.map(|it| packs::check(repository, it, &previous, &mut files)).transpose()?.unwrap_or_default();
    let report = checked.report.to_file()?;
    if let Some(report) = &report {
        let file = plan(repository, report, &mut previous.files)?;
        files.insert(file.path.clone(), file);
    }
    let sources: BTreeMap<&Path, &SourceFile> = sources.iter().chain(&report).map(|it| (&*it.path, it)).collect();
    let mut unread = Vec::new();
    for (path, file) in &mut files {
        let source = sources.get(Path::new(path)).copied();
        let flaws = packs::number_of(path).and_then(|pack| checked.unreadable.get(&pack));
        for (span, chunk) in packs::spans(file).into_iter().zip(&mut file.chunks).filter(|(_, it)| it.id == UNREAD) {
            unread.push((source, span.start, flaws.is_some_and(|flaws| packs::overlaps(flaws, &span)), chunk));
        }
    }
    progress.set_length(unread.iter().map(|(.., chunk)| u64::from(chunk.bytes)).sum());
    let written = AtomicU64::new(0);
    workers::for_each(unread.into_iter(), |(source, offset, is_flawed, chunk), content| {
        match source {
            Some(source) if !is_flawed => read(source, offset, chunk.bytes as usize, content)?,
            source => *content = salvage(source, offset, chunk.bytes as usize),
        }
        chunk.id = repository.id_of(content);
        if !repository.has(chunk) {
            check_room(repository, reserve_bytes)?;
            repository.write_chunk(chunk, content)?;
            written.fetch_add(chunk.bytes.into(), Ordering::Relaxed);
        }
        progress.inc(chunk.bytes.into());
        Ok(())
    })?;
    Ok(Copied { files: files.into_values().collect(), written_bytes: written.into_inner(), checked })
}

/// Divides a file into chunks, and takes the IDs of unchanged ones from the previous backup.
fn plan(repository: &Repository, source: &SourceFile, previous: &mut BTreeMap<String, File>) -> anyhow::Result<File> {
    let path = source.path.to_str();
    let path = path.with_context(|| format!("the name of {} is not UTF-8: rename it", source.location.display()))?;
    let SourceFile { mode, modified_ns, .. } = *source;
    let mut file = File { path: path.to_owned(), mode, modified_ns, tail: None, chunks: Vec::new() };
    if let Some(before) = previous.remove(path).filter(|it| source.content.is_none() && it.bytes() <= source.bytes) {
        let is_unchanged = before.bytes() == source.bytes && before.modified_ns == modified_ns;
        let has_grown = before.bytes() < source.bytes && file.is_pack();
        let is_prefix =
            is_unchanged || (has_grown && tail(source, before.bytes()).is_ok_and(|it| before.tail == Some(it)));
        file.tail = before.tail.filter(|_| is_unchanged);
        // The old boundaries stay even if the chunks are read again, so that equal content is not stored twice.
        let reused =
            |chunk: Chunk| if is_prefix && repository.has(&chunk) { chunk } else { Chunk { id: UNREAD, ..chunk } };
        file.chunks = before.chunks.into_iter().map(reused).collect();
    }
    file.extend_to(source.bytes, UNREAD);
    if file.is_pack() && file.tail.is_none() {
        file.tail = tail(source, source.bytes).ok();
    }
    Ok(file)
}

/// The hash of the bytes before `end`. Records have random salts, so packs that differ anywhere differ there.
fn tail(source: &SourceFile, end: u64) -> anyhow::Result<[u8; 32]> {
    let (bytes, mut content) = (end.min(TAIL_BYTES), Vec::new());
    read(source, end - bytes, bytes as usize, &mut content)?;
    Ok(blake3::hash(&content).into())
}

fn read(source: &SourceFile, offset: u64, bytes: usize, content: &mut Vec<u8>) -> anyhow::Result<()> {
    if content.len() < bytes {
        // With room for the authentication tag, so that encryption does not copy the chunk.
        *content = vec![0; bytes + ring::aead::MAX_TAG_LEN];
    }
    content.truncate(bytes);
    match &source.content {
        Some(all) => content.copy_from_slice(&all[offset as usize..][..bytes]),
        None => fs::File::open(&source.location)
            .and_then(|file| file.read_exact_at(content, offset))
            .with_context(|| format!("cannot read {}", source.location.display()))?,
    }
    Ok(())
}

/// Reads a part of a pack that is known to be flawed, with zeros for what is missing or unreadable.
fn salvage(source: Option<&SourceFile>, offset: u64, bytes: usize) -> Vec<u8> {
    let (mut content, mut done) = (vec![0; bytes], 0);
    let Some(file) = source.and_then(|it| fs::File::open(&it.location).ok()) else { return content };
    while done < bytes {
        let at = offset + done as u64;
        done += match file.read_at(&mut content[done..], at) {
            Ok(0) => break,
            Ok(count) => count,
            Err(_) => (SECTOR_BYTES - at % SECTOR_BYTES) as usize,
        };
    }
    content
}

/// A backup on the node's own disk must not stop its ingest.
fn check_room(repository: &Repository, reserve_bytes: u64) -> anyhow::Result<()> {
    let disk = shares::run(repository.root(), LONG, |root| rustix::fs::statvfs(root))??;
    ensure!(
        disk.f_bavail.saturating_mul(disk.f_frsize) >= reserve_bytes,
        "{} is on the node's own disk, which has less than {reserve_bytes} bytes free: back up to another disk",
        repository.root().display()
    );
    Ok(())
}

impl From<&BackupConfig> for Target {
    fn from(config: &BackupConfig) -> Self {
        Self { directory: config.to.clone(), passphrase_file: config.passphrase_file.clone(), keep: Some(config.keep) }
    }
}
