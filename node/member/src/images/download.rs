//! Appends a pack's chunks to a file. The file is always a prefix of the pack, so any download resumes at its end.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::{FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, ensure};
use tessera_base::home::{Home, sync_entry_of};
use tessera_base::say;
use tessera_base::workers;
use tessera_site::message;

use crate::backup::manifest::{Entry, pack_path};
use crate::backup::repository::{Damaged, Repository, names_in, unless_damaged};
use crate::backup::snapshot::{Chunk, spans};
use crate::backup::source::PACKS;

/// Chunks in memory at a time.
const BATCH_CHUNKS: usize = 9;
/// What a directory without a running node keeps free for its databases.
const RESERVE_BYTES: u64 = 512 << 20;

pub(super) type Stop<'a> = &'a dyn Fn() -> bool;

/// Holds the packs that are not whole yet. No backup has it.
pub(super) fn folder(home: &Home) -> PathBuf {
    home.pixels().join("returning")
}

pub(super) fn draft(home: &Home, pack: u64) -> PathBuf {
    folder(home).join(format!("{pack:010}.part"))
}

pub(super) fn local(home: &Home, pack: u64) -> PathBuf {
    home.root().join(pack_path(pack))
}

/// The lengths of the packs on this disk.
pub(super) fn local_packs(home: &Home) -> anyhow::Result<BTreeMap<u64, u64>> {
    let names = names_in(&home.root().join(PACKS))?;
    let packs = names.iter().filter_map(|name| name.strip_suffix(".pack")?.parse().ok());
    packs.map(|pack| Ok((pack, local(home, pack).metadata()?.len()))).collect()
}

pub(super) fn modified(entry: &Entry) -> std::time::SystemTime {
    UNIX_EPOCH + Duration::from_nanos(entry.modified_ns)
}

pub(super) fn check_room(home: &Home, bytes: u64) -> anyhow::Result<()> {
    let disk = rustix::fs::statvfs(home.pixels())?;
    let (free, needed) = (disk.f_bavail.saturating_mul(disk.f_frsize) / 1_000_000, bytes.div_ceil(1_000_000));
    ensure!(
        free >= needed,
        message!("the next image pack needs {needed} MB of free space, and {free} MB are free: enlarge the disk")
    );
    Ok(())
}

pub(super) struct Download {
    file: fs::File,
    pub has: u64,
    pub wants: u64,
}

impl Download {
    pub fn open(path: &Path, wants: u64) -> anyhow::Result<Self> {
        let failed = || message!("cannot write {}", path.display());
        path.parent().map_or(Ok(()), fs::create_dir_all).with_context(failed)?;
        let file = fs::File::options().read(true).write(true).create(true).truncate(false).mode(0o600).open(path);
        let file = file.with_context(failed)?;
        Ok(Self { has: file.metadata()?.len(), file, wants })
    }

    /// Keeps the chunks before the first that fails.
    pub fn append(&mut self, repository: &Repository, chunks: &[Chunk], stop: Stop) -> anyhow::Result<()> {
        let due = Vec::from_iter(spans(chunks).filter(|(span, _)| span.start.max(self.has) < span.end.min(self.wants)));
        for batch in due.chunks(BATCH_CHUNKS) {
            ensure!(!stop(), message!("the node is stopping"));
            let mut contents = vec![None; batch.len()];
            let read = workers::for_each(batch.iter().zip(&mut contents), |((_, chunk), slot), content| {
                repository.read_chunk(chunk, content).map(|()| *slot = Some(std::mem::take(content)))
            });
            for ((span, chunk), content) in batch.iter().zip(contents) {
                let (is_read, mut content) = (content.is_some(), content.unwrap_or_default());
                match read {
                    _ if is_read => {}
                    Err(error) if !error.is::<Damaged>() => return Err(error),
                    // The damage may be a later chunk's.
                    _ => repository.read_chunk(chunk, &mut content)?,
                }
                let end = span.end.min(self.wants);
                let part = content.get((self.has - span.start) as usize..(end - span.start) as usize);
                self.file.write_all_at(part.context("a chunk is too short")?, self.has)?;
                self.has = end;
            }
            self.file.sync_data()?;
        }
        Ok(())
    }

    /// Where the next chunk ends, if these chunks reach further than the file.
    pub fn next_end(&self, chunks: &[Chunk]) -> Option<u64> {
        spans(chunks).map(|(span, _)| span.end.min(self.wants)).find(|end| *end > self.has)
    }

    /// Zeros take the place of a damaged chunk. The pixel store reports them as damage.
    pub fn resize(&mut self, bytes: u64) -> anyhow::Result<()> {
        Ok(self.file.set_len(bytes).map(|()| self.has = bytes)?)
    }

    /// Records have random salts, so packs that differ anywhere differ in their last bytes.
    fn is_prefix(&self, repository: &Repository, chunks: &[Chunk]) -> anyhow::Result<bool> {
        let last = spans(chunks).find(|(span, _)| span.start < self.has && self.has <= span.end);
        let Some((span, chunk)) = last else { return Ok(self.has == 0) };
        let (mut remote, mut own) = (Vec::new(), vec![0; (self.has - span.start) as usize]);
        self.file.read_exact_at(&mut own, span.start)?;
        Ok(unless_damaged(repository.read_chunk(chunk, &mut remote))?.is_none() || remote.starts_with(&own))
    }

    /// Writes again the chunks that the copy may have replaced because objects in them were blanked. An ID begins with
    /// its snapshot's number, so those are newer than a chunk behind them, or the newest of a pack that has not grown.
    fn refresh(&self, repository: &Repository, chunks: &[Chunk], stop: Stop) -> anyhow::Result<()> {
        let serial = |chunk: &Chunk| chunk.id.first_chunk().copied().map_or(0, u32::from_be_bytes);
        let newest = chunks.iter().map(serial).max().filter(|_| self.has == self.wants);
        let (mut oldest_behind, mut content) = (u32::MAX, Vec::new());
        for (span, chunk) in Vec::from_iter(spans(chunks)).into_iter().rev() {
            oldest_behind = oldest_behind.min(serial(chunk));
            if span.end <= self.has && (serial(chunk) > oldest_behind || Some(serial(chunk)) == newest) {
                ensure!(!stop(), message!("the node is stopping"));
                repository.read_chunk(chunk, &mut content)?;
                self.file.write_all_at(&content, span.start)?;
            }
        }
        Ok(())
    }

    /// Backups and eviction go by the pack's old time.
    pub fn finish(self, entry: Option<&Entry>) -> anyhow::Result<()> {
        entry.map_or(Ok(()), |entry| self.file.set_modified(modified(entry)))?;
        Ok(self.file.sync_all()?)
    }
}

/// Makes a pack of a directory without a running node equal to `entry`. With `skipped`, damage is listed there.
pub(super) fn fetch(
    (repository, home): (&Repository, &Home),
    (pack, entry): (u64, &Entry),
    mut skipped: Option<&mut Vec<String>>,
    stop: Stop,
) -> anyhow::Result<()> {
    let (chunks, target) = (repository.read_chunks(&entry.chunks)?, local(home, pack));
    let extends = target.exists() && Download::open(&target, entry.bytes)?.is_prefix(repository, &chunks)?;
    let path = if extends { target.clone() } else { draft(home, pack) };
    let mut download = Download::open(&path, entry.bytes)?;
    if !extends && !download.is_prefix(repository, &chunks)? {
        download.resize(0)?;
    }
    // A restored node blanks its packs itself.
    if skipped.is_none() {
        download.refresh(repository, &chunks, stop)?;
    }
    check_room(home, entry.bytes.saturating_sub(download.has) + RESERVE_BYTES)?;
    while let Err(error) = download.append(repository, &chunks, stop) {
        let Some(skipped) = skipped.as_mut().filter(|_| error.is::<Damaged>()) else { return Err(error) };
        skipped.push(say::whole(&error));
        download.resize(download.next_end(&chunks).unwrap_or(entry.bytes))?;
    }
    download.finish(Some(entry))?;
    target.parent().map_or(Ok(()), fs::create_dir_all)?;
    fs::rename(&path, &target)?;
    Ok(sync_entry_of(&target)?)
}
