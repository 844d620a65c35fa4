//! Writes a backup, reading only the files and the ends of packs that the previous one lacks.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{FileExt, MetadataExt};
use std::path::PathBuf;
use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::{Context, ensure};
use indicatif::ProgressBar;
use serde::{Deserialize, Serialize};
use tessera_archive::pin::Pin;
use tessera_base::config::{BackupConfig, Config};
use tessera_base::home::Home;
use tessera_base::time::now_ms;

use super::repository::{Passphrase, Repository};
use super::snapshot::{CHUNK_BYTES_MAX, Chunk, ChunkId, File, Snapshot};
use super::source::{self, Checkpointing, SourceFile};
use super::workers;
use crate::founding::installed;

const TAIL_BYTES: u64 = 64 * 1024;
/// The ID of a chunk that has yet to be read.
const UNREAD: ChunkId = [0; 32];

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
        !source::resolve(&target.directory)?.starts_with(source::resolve(home.root())?),
        "{} is inside the node's directory: choose one on another disk",
        target.directory.display()
    );
    let passphrase = target.passphrase_file.as_deref().map(Passphrase::read).transpose()?;
    let _pin = Pin::wait(&home.pixels())?;
    let repository = Repository::open_for_backup(&target.directory, site_key, passphrase.as_ref())?;
    let shares_disk = home.pixels().metadata()?.dev() == repository.root().metadata()?.dev();
    let reserve_bytes = if shares_disk { config.archive.free_bytes_min.saturating_mul(2) } else { 0 };
    let created_ms = now_ms();
    let copied =
        source::capture(home, federation, running).and_then(|it| copy(&repository, &it, reserve_bytes, progress));
    source::remove_checkpoints(home, federation)?;
    let (files, written_bytes) = copied?;
    let snapshot = Snapshot { node_name: config.name.clone(), created_ms, files };
    let (name, files, bytes) = (repository.write_snapshot(&snapshot)?, snapshot.files.len(), snapshot.bytes());
    drop(snapshot);
    let pruned = target.keep.map_or(Ok(0), |keep| repository.prune(keep));
    let pruned = pruned.context("the backup is complete, but older ones could not be deleted");
    let (prune_failure, pruned) = (pruned.as_ref().err().map(tessera_base::say::whole), pruned.unwrap_or(0));
    Ok(Created { name, encrypted: repository.is_encrypted(), files, bytes, written_bytes, pruned, prune_failure })
}

/// Stores the chunks that are missing. Returns the files' descriptions and the bytes written.
pub(super) fn copy(
    repository: &Repository,
    sources: &[SourceFile],
    reserve_bytes: u64,
    progress: &ProgressBar,
) -> anyhow::Result<(Vec<File>, u64)> {
    // If the previous snapshot is damaged, everything is read again.
    let previous = repository.snapshots()?.last().and_then(|name| repository.read_snapshot(name).ok());
    let previous = previous.into_iter().flat_map(|snapshot| snapshot.files).map(|file| (file.path.clone(), file));
    let mut previous: BTreeMap<String, File> = previous.collect();
    let plan = |source: &SourceFile| plan(repository, source, &mut previous);
    let mut files = sources.iter().map(plan).collect::<anyhow::Result<Vec<File>>>()?;
    let mut unread = Vec::new();
    for (source, file) in sources.iter().zip(&mut files) {
        let mut end = 0;
        for chunk in &mut file.chunks {
            let offset = end;
            end += u64::from(chunk.bytes);
            unread.extend((chunk.id == UNREAD).then_some((source, offset, chunk)));
        }
    }
    progress.set_length(unread.iter().map(|(.., chunk)| u64::from(chunk.bytes)).sum());
    let written = AtomicU64::new(0);
    workers::for_each(unread.into_iter(), |(source, offset, chunk), content| {
        read(source, offset, chunk.bytes as usize, content)?;
        chunk.id = repository.id_of(content);
        if !repository.has(chunk) {
            check_room(repository, reserve_bytes)?;
            repository.write_chunk(chunk, content)?;
            written.fetch_add(chunk.bytes.into(), Ordering::Relaxed);
        }
        progress.inc(chunk.bytes.into());
        Ok(())
    })?;
    Ok((files, written.into_inner()))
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
        let is_prefix = is_unchanged || (has_grown && before.tail == Some(tail(source, before.bytes())?));
        file.tail = before.tail.filter(|_| is_unchanged);
        // The old boundaries stay even if the chunks are read again, so that equal content is not stored twice.
        let reused =
            |chunk: Chunk| if is_prefix && repository.has(&chunk) { chunk } else { Chunk { id: UNREAD, ..chunk } };
        file.chunks = before.chunks.into_iter().map(reused).collect();
    }
    for offset in (file.bytes()..source.bytes).step_by(CHUNK_BYTES_MAX as usize) {
        file.chunks.push(Chunk { id: UNREAD, bytes: (source.bytes - offset).min(CHUNK_BYTES_MAX.into()) as u32 });
    }
    if file.is_pack() && file.tail.is_none() {
        file.tail = Some(tail(source, source.bytes)?);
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

/// A backup on the node's own disk must not stop its ingest.
fn check_room(repository: &Repository, reserve_bytes: u64) -> anyhow::Result<()> {
    let disk = rustix::fs::statvfs(repository.root())?;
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
