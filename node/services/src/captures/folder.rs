//! Watched folders. A file stays in its folder until a person, or the instructions in `NAME.json`, name its patient.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{File, Metadata};
use std::io::{self, Read};
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use serde::Deserialize;
use tessera_api::captures::{CaptureKind, StoredCapture, WaitingCapture};
use tessera_api::{Error, Kind, Result};
use tessera_base::internal::spawn_blocking;
use tessera_base::shares::{self, LONG};
use tessera_base::time::rfc3339;
use tessera_consensus::SiteId;
use tessera_dicom::wrap::FILE_BYTES_MAX;
use tessera_policy::Role;
use tessera_site::features::orders::NewCapture;
use tessera_site::{Caller, message};
use tessera_table::decode_text;

use super::Captures;

/// Network shares send no notifications. A file is complete once two rounds have seen it unchanged.
const ROUND: Duration = Duration::from_secs(2);
const INSTRUCTIONS_BYTES_MAX: usize = 4096;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Instructions {
    patient: String,
    kind: CaptureKind,
    #[serde(default)]
    study: String,
    #[serde(default)]
    date: String,
}

/// One version of a regular file. Devices reuse names, so a later version is neither read nor deleted in its place.
#[derive(Clone)]
struct Version {
    path: PathBuf,
    id: String,
    modified: (i64, i64),
}

#[derive(Clone)]
pub struct Waiting {
    file: Version,
    instructions: Option<Version>,
}

fn changed() -> Error {
    Error::new(Kind::Conflict, "request.failed", "the file has changed or left its folder; list the folder again")
}

fn unusable(error: io::Error) -> Error {
    let message = message!("cannot read or change the watched folder; check its path and permissions: {error}");
    Error::new(Kind::Conflict, "request.failed", message)
}

impl Version {
    fn of(path: &Path, it: &Metadata) -> Self {
        let modified = (it.mtime(), it.mtime_nsec());
        let facts = format!("{:?}", (path, it.ino(), it.len(), modified));
        Self { path: path.to_owned(), id: hex::encode(&blake3::hash(facts.as_bytes()).as_bytes()[..16]), modified }
    }

    /// Scanners that write by FTP name their files in GBK.
    fn name(&self) -> String {
        let name = self.path.file_name().unwrap_or_default();
        decode_text(name.as_encoded_bytes()).unwrap_or_else(|_| name.to_string_lossy().into_owned())
    }

    fn is_unchanged(&self, now: io::Result<Metadata>) -> bool {
        now.is_ok_and(|it| Self::of(&self.path, &it).id == self.id)
    }

    /// Reads one byte more than the limit, so that the caller notices a larger file.
    fn read(&self, bytes_max: usize) -> Result<Vec<u8>> {
        let (file, mut bytes) = (File::open(&self.path).map_err(unusable)?, Vec::new());
        (&file).take(bytes_max as u64 + 1).read_to_end(&mut bytes).map_err(unusable)?;
        if self.is_unchanged(file.metadata()) { Ok(bytes) } else { Err(changed()) }
    }

    fn remove(&self) -> io::Result<()> {
        if self.is_unchanged(self.path.symlink_metadata()) { std::fs::remove_file(&self.path) } else { Ok(()) }
    }
}

impl Waiting {
    /// Blocks for the disk.
    pub fn read(&self) -> Result<Vec<u8>> {
        self.in_folder(|it| it.file.read(FILE_BYTES_MAX))
    }

    fn in_folder<T: Send + 'static>(&self, work: impl FnOnce(Self) -> Result<T> + Send + 'static) -> Result<T> {
        let (this, path) = (self.clone(), &self.file.path);
        shares::run(path.parent().unwrap_or(path), LONG, move |_| work(this)).map_err(unusable)?
    }

    fn remove(self) -> Result<()> {
        self.instructions.as_ref().map_or(Ok(()), Version::remove).and_then(|()| self.file.remove()).map_err(unusable)
    }

    /// Instructions that are older than the file may be for an earlier patient's file of the same name.
    fn instructed(&self, by: &Version) -> Result<NewCapture> {
        let bytes = by.read(INSTRUCTIONS_BYTES_MAX)?;
        let parsed = serde_json::from_str::<Instructions>(&decode_text(&bytes).unwrap_or_default());
        let it = parsed.ok().filter(|_| by.modified >= self.file.modified).ok_or_else(|| {
            Error::refused(
                "the instructions are invalid or older than the file; write them again, with the patient and the kind",
            )
        })?;
        Ok(NewCapture { patient: it.patient, study: it.study, kind: it.kind.into(), date: it.date })
    }
}

/// Links, subfolders and hidden files are left alone.
fn list(folder: &Path) -> io::Result<Vec<Waiting>> {
    let mut all = BTreeMap::<String, Version>::new();
    for entry in folder.read_dir()? {
        let entry = entry?;
        // Escaping keeps names in other encodings apart.
        let name = entry.file_name().as_encoded_bytes().escape_ascii().to_string();
        let is_hidden =
            name.starts_with('.') || ["Thumbs.db", "desktop.ini"].iter().any(|it| name.eq_ignore_ascii_case(it));
        if let Some(metadata) = entry.metadata().ok().filter(|it| it.is_file() && !is_hidden) {
            all.insert(name, Version::of(&entry.path(), &metadata));
        }
    }
    let files = all.iter().filter(|(name, _)| !name.ends_with(".json"));
    Ok(files
        .map(|(name, it)| Waiting { file: it.clone(), instructions: all.get(&format!("{name}.json")).cloned() })
        .collect())
}

impl Captures {
    /// The oldest first. A folder that fails is a finding, and an error here unless another has files.
    async fn in_folders(&self, site: &SiteId) -> Result<Vec<Waiting>> {
        let (mut all, mut failure) = (Vec::<Waiting>::new(), None);
        for folder in self.archive.config().watched_folder.clone() {
            if folder.site == site.as_str() {
                let listing = move || shares::probe(&folder.path).and_then(|()| shares::run(&folder.path, LONG, list)?);
                match spawn_blocking(listing).await? {
                    Ok(files) => all.extend(files),
                    Err(error) => failure = Some(unusable(error)),
                }
            }
        }
        all.sort_by_key(|it| it.file.modified);
        failure.filter(|_| all.is_empty()).map_or(Ok(all), Err)
    }

    pub async fn waiting(&self, site: &SiteId) -> Result<Vec<WaitingCapture>> {
        let all = self.in_folders(site).await?;
        let refusals = self.refusals.lock().await;
        let shown = |Waiting { file, .. }: Waiting| WaitingCapture {
            name: file.name(),
            modified: rfc3339(u64::from(u32::try_from(file.modified.0).unwrap_or_default()) * 1000),
            refusal: refusals.get(&file.id).map(|it| it.1.clone()),
            id: file.id,
        };
        Ok(all.into_iter().map(shown).collect())
    }

    pub async fn find_waiting(&self, site: &SiteId, id: &str) -> Result<Waiting> {
        self.in_folders(site).await?.into_iter().find(|it| it.file.id == id).ok_or_else(changed)
    }

    /// Deletes the file once its object is durable, and its instructions first, so that they never outlive it.
    pub async fn store_waiting(
        self: &Arc<Self>,
        caller: &Caller,
        new: NewCapture,
        it: Waiting,
    ) -> Result<StoredCapture> {
        let source = it.clone();
        let file = spawn_blocking(move || source.read()).await??;
        let stored = self.store(caller, new, file).await?;
        spawn_blocking(move || it.in_folder(Waiting::remove)).await??;
        Ok(stored)
    }

    async fn follow(self: &Arc<Self>, site: &SiteId, it: Waiting, by: Version) -> Result<StoredCapture> {
        let (caller, source) = (Caller::operator(site.clone(), "watched-folder", Role::Service), it.clone());
        let new = spawn_blocking(move || source.in_folder(move |it| it.instructed(&by))).await??;
        self.store_waiting(&Caller { is_confined: true, ..caller }, new, it).await
    }

    /// Stores the files that have instructions. One that fails waits for a person, new instructions or a restart.
    pub async fn watch(self: Arc<Self>) -> anyhow::Result<()> {
        let mut seen = BTreeSet::<String>::new();
        loop {
            let before = std::mem::take(&mut seen);
            for site in self.site.base.config.site_ids() {
                // The console shows why a folder cannot be read.
                let all = self.in_folders(&site).await.unwrap_or_default();
                for it in all {
                    let Some(by) = it.instructions.clone() else { continue };
                    let (file, version) = (it.file.id.clone(), by.id.clone());
                    seen.extend([file.clone(), version.clone()]);
                    let has_failed = self.refusals.lock().await.get(&file).is_some_and(|it| it.0 == version);
                    if has_failed || !before.contains(&file) || !before.contains(&version) {
                        continue;
                    }
                    if let Err(error) = self.follow(&site, it, by).await {
                        tracing::warn!(code = error.code, "a file in a watched folder waits for review");
                        self.refusals.lock().await.insert(file, (version, error.message));
                    }
                }
            }
            self.refusals.lock().await.retain(|file, _| seen.contains(file));
            tokio::time::sleep(ROUND).await;
        }
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_file_of_a_crowded_folder_is_listed_with_its_instructions() {
        let folder = tempfile::tempdir().expect("a folder");
        for name in (0..10_001).flat_map(|number| [format!("{number}.jpg"), format!("{number}.jpg.json")]) {
            std::fs::write(folder.path().join(name), "").expect("written");
        }
        let listed = super::list(folder.path()).expect("listed");
        assert_eq!(listed.iter().filter(|it| it.instructions.is_some()).count(), 10_001);
    }
}
