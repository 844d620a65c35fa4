//! Downloads files from a repository, so that an interrupted restore continues where it was.
//!
//! A file grows under a name that follows from its chunks. It gets its own name, with its original time, once it is
//! whole and durable. So a file with the expected size and time needs no second download.

use std::fs;
use std::os::unix::fs::{FileExt, OpenOptionsExt, PermissionsExt};
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex};
use std::time::{Duration, UNIX_EPOCH};

use anyhow::{Context, ensure};
use indicatif::ProgressBar;
use rustix::io::Errno;
use tessera_base::home::Home;
use tessera_base::workers;
use tessera_base::{locked, say};
use tessera_consensus::wire::encode;
use tessera_site::message;

use super::repository::{Damaged, Repository};
use super::snapshot::{CHUNK_BYTES_MAX, Chunk, File};
use super::target;

/// With pauses that double, a restore outlasts an outage of a quarter of an hour.
const RETRIES: u32 = 10;
/// So much of a partial file may be lost in a power failure, whatever its length says.
const UNSYNCED_BYTES_MAX: u64 = 2 * CHUNK_BYTES_MAX as u64;

/// How a download shows its progress, and when it gives up.
#[derive(Clone)]
pub(crate) struct Pace {
    pub progress: ProgressBar,
    pub waits_out_outages: bool,
    pub stop: Arc<AtomicBool>,
}

impl Default for Pace {
    fn default() -> Self {
        Self { progress: ProgressBar::hidden(), waits_out_outages: false, stop: Arc::default() }
    }
}

impl Pace {
    pub fn patient(progress: ProgressBar) -> Self {
        Self { progress, waits_out_outages: true, ..Self::default() }
    }
}

pub(crate) struct Download<'r> {
    pub repository: &'r Repository,
    pub pace: Pace,
}

/// Whether the repository answered, with something that is missing or wrong.
pub(crate) fn is_damage(error: &anyhow::Error) -> bool {
    let number = |it: &std::io::Error| Errno::from_io_error(it);
    error.is::<Damaged>() || error.chain().any(|it| it.downcast_ref().and_then(number) == Some(Errno::IO))
}

/// Whether a download has left this file at `path`.
pub(crate) fn is_at(path: &Path, bytes: u64, modified_ns: u64) -> bool {
    let modified = UNIX_EPOCH + Duration::from_nanos(modified_ns);
    path.metadata().is_ok_and(|found| found.len() == bytes && found.modified().ok() == Some(modified))
}

impl Download<'_> {
    pub fn request<T>(&self, mut send: impl FnMut(&Repository) -> anyhow::Result<T>) -> anyhow::Result<T> {
        let is_patient = self.pace.waits_out_outages && self.repository.directory().is_none();
        let mut attempt = 0;
        loop {
            ensure!(!self.pace.stop.load(Ordering::Relaxed), "the download was stopped");
            match send(self.repository) {
                Err(error) if is_patient && attempt < RETRIES && !is_damage(&error) => {
                    let notice = message!("the copy does not answer, and the restore waits: {}", say::coded(&error));
                    self.pace.progress.suspend(|| say::error(&say::localised(&notice)));
                    std::thread::park_timeout(Duration::from_secs(1 << attempt));
                    attempt += 1;
                }
                answer => return answer,
            }
        }
    }

    pub fn chunk(&self, file: &File, chunk: &Chunk, content: &mut Vec<u8>) -> anyhow::Result<()> {
        self.pace.progress.inc(chunk.bytes.into());
        self.request(|it| it.read_chunk(chunk, content)).map_err(|error| match is_damage(&error) {
            true => error.context(message!("the backup of {} is damaged", file.path)),
            false => error.context(message!("the backup of {} is temporarily unavailable", file.path)),
        })
    }

    /// The files that `directory` lacks. Fails if there is no room for them.
    pub fn plan<'f>(
        &self,
        home: &Home,
        directory: &Path,
        files: impl IntoIterator<Item = &'f File>,
    ) -> anyhow::Result<Vec<&'f File>> {
        let is_lacking = |file: &&File| !is_at(&directory.join(&file.path), file.bytes(), file.modified_ns);
        let lacking = Vec::from_iter(files.into_iter().filter(is_lacking));
        let (disk, bytes) = (rustix::fs::statvfs(home.root())?, lacking.iter().map(|it| it.bytes()).sum::<u64>());
        let free = disk.f_bavail.saturating_mul(disk.f_frsize);
        ensure!(
            free >= bytes,
            message!("the backup needs {bytes} bytes, but {} has only {free} free", home.root().display())
        );
        self.pace.progress.inc_length(bytes);
        Ok(lacking)
    }

    /// Writes the files below `directory`. Returns the damage that it skipped.
    pub fn files(
        &self,
        home: &Home,
        directory: &Path,
        files: &[&File],
        skips_damage: bool,
    ) -> anyhow::Result<Vec<String>> {
        let (parts, skipped) = (target::parts(home), Mutex::new(Vec::new()));
        fs::create_dir_all(&parts)?;
        workers::for_each(files.iter(), |file, content| {
            self.file(&parts, &directory.join(&file.path), file, content, skips_damage.then_some(&skipped))
        })?;
        Ok(std::mem::take(&mut locked(&skipped)))
    }

    /// With `skipped`, a damaged chunk is listed there and restored as zeros, which the pixel store reports as damage.
    fn file(
        &self,
        parts: &Path,
        path: &Path,
        file: &File,
        content: &mut Vec<u8>,
        skipped: Option<&Mutex<Vec<String>>>,
    ) -> anyhow::Result<()> {
        let failed = || format!("cannot write {}", path.display());
        let mut part = parts.join(blake3::hash(&encode(file)).to_string());
        let out = fs::File::options().write(true).create(true).truncate(false).mode(0o600).open(&part);
        let out = out.with_context(failed)?;
        let mut durable = out.metadata()?.len().saturating_sub(UNSYNCED_BYTES_MAX);
        let (mut end, mut is_whole) = (0, true);
        for chunk in &file.chunks {
            let start = end;
            end += u64::from(chunk.bytes);
            if end <= durable {
                self.pace.progress.inc(chunk.bytes.into());
                continue;
            }
            if let Err(error) = self.chunk(file, chunk, content) {
                let Some(skipped) = skipped.filter(|_| is_damage(&error)) else { return Err(error) };
                locked(skipped).push(format!("{error:#}"));
                *content = vec![0; chunk.bytes as usize];
                // A later attempt must not take the zeros for data.
                let flawed = part.with_extension("flawed");
                fs::rename(&part, &flawed).with_context(failed)?;
                (part, is_whole) = (flawed, false);
            }
            if end - durable > UNSYNCED_BYTES_MAX {
                out.sync_data().with_context(failed)?;
                durable = start;
            }
            out.write_all_at(content, start).with_context(failed)?;
        }
        if is_whole {
            // The next backup also recognises unchanged files by their times.
            out.set_modified(UNIX_EPOCH + Duration::from_nanos(file.modified_ns)).with_context(failed)?;
        }
        out.set_permissions(fs::Permissions::from_mode(file.mode))
            .and_then(|()| out.sync_all())
            .with_context(failed)?;
        target::rename(&part, path)
    }
}
