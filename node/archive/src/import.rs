//! Imports files, directories, DICOMDIRs and ZIP archives for an operator on this machine.
//!
//! Each file is stored or refused on its own. Only a full disk ends an import, because the next file would not fit
//! either. Files are recognised by their content, never by their name.

mod input;
mod listing;
mod media;
#[cfg(test)]
mod tests;
mod unzip;

use std::collections::HashSet;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::{Stream, StreamExt};
use input::{Input, Object};
use tessera_api::archive::{ImportCall, ImportDone};
use tessera_api::progress::{Progress, Reporter};
use tessera_base::internal::spawn_blocking;
use tessera_site::catalogue::Disposition;
use tokio_stream::wrappers::ReceiverStream;
use unzip::{ZIP_LIMITS, Zip};

use crate::Archive;
use crate::ingest::{Filed, IngestError, Origin};

/// Files that are read and written at once.
const FILES_AT_ONCE: usize = 16;
/// Refusals that are listed; the rest go to the log.
const REFUSALS_MAX: usize = 10_000;

/// Paths that cannot be imported, with the reasons.
type Refusals = Vec<(PathBuf, anyhow::Error)>;

/// A file that lists or contains others.
enum Container {
    Dicomdir,
    Zip,
}

/// What became of one file.
enum Outcome {
    Stored(Filed),
    /// It is opened after the plain files.
    Deferred(Container),
    /// It was not tried, because the disk is full.
    Skipped,
}

/// One running import.
struct Import {
    archive: Arc<Archive>,
    reporter: Reporter,
    done: ImportDone,
    progress: Progress,
    is_disk_full: Arc<AtomicBool>,
    containers: Vec<(PathBuf, Container)>,
    /// Fingerprints of the paths queued so far, so that a DICOMDIR does not queue them again.
    queued: HashSet<[u8; 16]>,
}

impl Archive {
    pub async fn import(self: &Arc<Self>, call: ImportCall, reporter: Reporter) -> anyhow::Result<ImportDone> {
        let (files, refusals) = spawn_blocking(move || listing::list(&call.paths)).await??;
        let mut import = Import::new(self.clone(), reporter);
        import.files(files, refusals).await;
        while let Some((path, container)) = import.containers.pop() {
            let opened = match container {
                Container::Dicomdir => import.dicomdir(path.clone()).await,
                Container::Zip => import.zip(path.clone()).await,
            };
            if let Err(error) = opened {
                import.refuse(path, &error);
            }
        }
        Ok(import.done)
    }

    async fn import_file(self: Arc<Self>, path: PathBuf) -> anyhow::Result<Outcome> {
        let archive = self.clone();
        let read = spawn_blocking(move || {
            anyhow::Ok(match Input::open(File::open(path)?)? {
                Input::Object(file) => Ok(file.read_object(&archive)?),
                Input::Dicomdir(_) => Err(Container::Dicomdir),
                Input::Zip => Err(Container::Zip),
            })
        });
        match read.await?? {
            Ok(object) => self.import_object(object).await,
            Err(container) => Ok(Outcome::Deferred(container)),
        }
    }

    async fn import_object(self: Arc<Self>, object: Object) -> anyhow::Result<Outcome> {
        let filed = match object {
            Object::Whole(syntax, data_set) => self.take(Origin::Import, syntax, None, data_set.into()).await?,
            Object::Large(syntax, writer) => {
                spawn_blocking(move || self.finish_large(Origin::Import, &syntax, None, *writer)).await??
            }
        };
        Ok(Outcome::Stored(filed))
    }
}

impl Import {
    fn new(archive: Arc<Archive>, reporter: Reporter) -> Self {
        Self {
            archive,
            reporter,
            done: ImportDone::default(),
            progress: Progress { stage: "importing".into(), ..Progress::default() },
            is_disk_full: Arc::default(),
            containers: Vec::new(),
            queued: HashSet::new(),
        }
    }

    async fn files(&mut self, files: Vec<PathBuf>, refusals: Refusals) {
        for (path, error) in refusals {
            self.refuse(path, &error);
        }
        self.queued.extend(files.iter().map(|path| fingerprint(path)));
        self.progress.objects_total += files.len() as u64;
        let (archive, is_disk_full) = (self.archive.clone(), self.is_disk_full.clone());
        let import = move |path: PathBuf| {
            let (archive, is_skipped) = (archive.clone(), is_disk_full.load(Ordering::Relaxed));
            async move {
                let outcome = if is_skipped { Ok(Outcome::Skipped) } else { archive.import_file(path.clone()).await };
                (path, outcome)
            }
        };
        self.tally_all(futures::stream::iter(files).map(import).buffer_unordered(FILES_AT_ONCE)).await;
    }

    async fn dicomdir(&mut self, path: PathBuf) -> anyhow::Result<()> {
        let (mut files, refusals) = spawn_blocking(move || media::follow(&path)).await??;
        files.retain(|file| self.queued.insert(fingerprint(file)));
        self.files(files, refusals).await;
        Ok(())
    }

    /// One thread unpacks the entries in turn, while several are being stored.
    async fn zip(&mut self, path: PathBuf) -> anyhow::Result<()> {
        let zip = spawn_blocking(move || Zip::open(path, ZIP_LIMITS)).await??;
        self.progress.objects_total += zip.files() as u64;
        let (sender, receiver) = tokio::sync::mpsc::channel(1);
        let (archive, is_disk_full) = (self.archive.clone(), self.is_disk_full.clone());
        let unpacking = spawn_blocking(move || zip.unpack(&archive, &is_disk_full, &sender));
        let archive = self.archive.clone();
        let import = move |(path, unpacked): unzip::Entry| {
            let archive = archive.clone();
            async move {
                match unpacked {
                    Ok(Some(object)) => (path, archive.import_object(object).await),
                    Ok(None) => (path, Ok(Outcome::Skipped)),
                    Err(error) => (path, Err(error)),
                }
            }
        };
        self.tally_all(ReceiverStream::new(receiver).map(import).buffer_unordered(FILES_AT_ONCE)).await;
        for (path, error) in unpacking.await?? {
            self.refuse(path, &error);
        }
        Ok(())
    }

    async fn tally_all(&mut self, mut outcomes: impl Stream<Item = (PathBuf, anyhow::Result<Outcome>)> + Unpin) {
        while let Some((path, outcome)) = outcomes.next().await {
            self.tally(path, outcome);
            self.progress.objects_done += 1;
            self.progress.bytes_done = self.done.bytes;
            self.reporter.step(self.progress.clone());
        }
    }

    fn tally(&mut self, path: PathBuf, outcome: anyhow::Result<Outcome>) {
        let done = &mut self.done;
        match outcome {
            Ok(Outcome::Stored(filed)) => {
                done.bytes += filed.bytes;
                match filed.disposition {
                    Disposition::New => done.stored += 1,
                    Disposition::Known => done.known_already += 1,
                    Disposition::Variant => done.variants += 1,
                    Disposition::Quarantined(_) => done.quarantined += 1,
                }
            }
            Ok(Outcome::Deferred(container)) => self.containers.push((path, container)),
            Ok(Outcome::Skipped) => done.without_room += 1,
            Err(error) if error.downcast_ref().is_some_and(IngestError::is_for_want_of_room) => {
                self.is_disk_full.store(true, Ordering::Relaxed);
                done.no_room.get_or_insert_with(|| error.to_string());
                done.without_room += 1;
            }
            Err(error) => self.refuse(path, &error),
        }
    }

    fn refuse(&mut self, path: PathBuf, error: &anyhow::Error) {
        if self.done.refused.len() < REFUSALS_MAX {
            // The answer is JSON, which cannot hold the GBK file names of some media.
            self.done.refused.push((path.to_string_lossy().into_owned().into(), format!("{error:#}")));
        } else {
            tracing::warn!(path = %path.display(), %error, "failed to import a file");
        }
    }
}

fn fingerprint(path: &Path) -> [u8; 16] {
    let hash = blake3::hash(path.as_os_str().as_encoded_bytes());
    std::array::from_fn(|index| hash.as_bytes()[index])
}
