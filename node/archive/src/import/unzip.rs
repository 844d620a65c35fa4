//! Streams the entries of a ZIP archive into an import, within limits on their number and unpacked size.
//!
//! Nothing is unpacked to a plain file, and entry names are only ever shown. The declared sizes are checked against
//! the limit before anything is read, and each entry is then held to its declared size and checksum.

use std::collections::HashSet;
use std::fs::File;
use std::io::{self, BufReader, Read};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};

use anyhow::{Context, anyhow, bail, ensure};
use tessera_dicom::charset::{CharacterSet, CharacterSets, TextKind};
use tessera_dicom::dicomdir::{FileId, comparable_name};
use tessera_dicom::part10::Part10Error;
use tokio::sync::mpsc::Sender;
use zip::CompressionMethod;
use zip::read::{Config, ZipFileEntry, ZipReadOptions};
use zip::unstable::read::ZipIterable;

use super::input::{Input, Object};
use super::{REFUSALS_MAX, Refusals, fingerprint, media};
use crate::Archive;

pub const ZIP_LIMITS: Limits = Limits { entries: 100_000, unpacked_gib: 16 };

/// Characters of an entry's name that are used.
const NAME_CHARS_MAX: usize = 1024;
/// Enough for one record of the archive's directory; the reader seeks before each.
const DIRECTORY_BUFFER_BYTES: usize = 512;
const UNREADABLE: &str = "cannot open the ZIP archive; copy or download it again";

#[derive(Clone, Copy)]
pub struct Limits {
    pub entries: usize,
    pub unpacked_gib: u64,
}

/// An entry's path below the archive's, and its object; `None` if it was skipped because the disk is full.
pub type Entry = (PathBuf, anyhow::Result<Option<Object>>);

/// An archive that is within the limits.
pub struct Zip {
    path: PathBuf,
    directory: ZipIterable<BufReader<File>>,
    /// What all entries together may still unpack to.
    bytes_left: u64,
    /// Fingerprints of the comparable paths of its files.
    names: HashSet<[u8; 16]>,
}

/// The content of one entry.
enum Content {
    Object(Object),
    Dicomdir(Vec<FileId>, Option<anyhow::Error>),
}

impl Zip {
    pub fn open(path: PathBuf, limits: Limits) -> anyhow::Result<Self> {
        const REMEDY: &str = "unpack it and import the directory";
        let file = BufReader::with_capacity(DIRECTORY_BUFFER_BYTES, File::open(&path)?);
        let mut directory = ZipIterable::try_new(file, Config::default()).context(UNREADABLE)?;
        let (count, Limits { entries, unpacked_gib }) = (directory.len(), limits);
        ensure!(count <= entries, "the ZIP archive has {count} entries and the limit is {entries}; {REMEDY}");
        let (mut bytes, mut names) = (0u64, HashSet::new());
        for entry in directory.files().context(UNREADABLE)? {
            let entry = entry.context(UNREADABLE)?;
            bytes = bytes.saturating_add(entry.size());
            ensure!(!entry.encrypted(), "the ZIP archive is protected by a password; {REMEDY}");
            ensure!(
                bytes <= unpacked_gib << 30,
                "the ZIP archive unpacks to more than the limit of {unpacked_gib} GiB; {REMEDY}"
            );
            names.extend(entry_path(&path, &entry).map(|path| comparable(&path)));
        }
        Ok(Self { path, directory, bytes_left: bytes, names })
    }

    /// The number of files to import.
    pub fn files(&self) -> usize {
        self.names.len()
    }

    /// Sends each object, and returns the entries that are none. Blocks.
    pub fn unpack(
        mut self,
        archive: &Archive,
        is_disk_full: &AtomicBool,
        to: &Sender<Entry>,
    ) -> anyhow::Result<Refusals> {
        let mut body = BufReader::new(File::open(&self.path)?);
        let (mut refusals, mut has_dicom) = (Refusals::new(), false);
        for entry in self.directory.files().context(UNREADABLE)? {
            let entry = entry.context(UNREADABLE)?;
            let Some(path) = entry_path(&self.path, &entry) else { continue };
            // The file may have been replaced since it was checked.
            self.bytes_left = self.bytes_left.checked_sub(entry.size()).context(UNREADABLE)?;
            let is_skipped = is_disk_full.load(Ordering::Relaxed);
            let content = (!is_skipped).then(|| read_entry(entry, &mut body, archive)).transpose();
            let is_dicom = !content.as_ref().is_err_and(is_not_dicom);
            has_dicom |= is_dicom;
            match content {
                Ok(Some(Content::Dicomdir(ids, damage))) => {
                    refusals.extend(missing_files(&path, &ids, &self.names).take(REFUSALS_MAX));
                    refusals.extend(damage.map(|error| (path, error)));
                }
                Err(error) if !is_dicom => refusals.push((path, error)),
                Ok(Some(Content::Object(object))) => send(to, (path, Ok(Some(object))))?,
                Ok(None) => send(to, (path, Ok(None)))?,
                Err(error) => send(to, (path, Err(error)))?,
            }
            refusals.truncate(REFUSALS_MAX);
        }
        // Office documents and Java programs are ZIP archives too; one line is enough for each.
        ensure!(has_dicom, "the ZIP archive contains no DICOM files");
        Ok(refusals)
    }
}

fn send(to: &Sender<Entry>, entry: Entry) -> anyhow::Result<()> {
    to.blocking_send(entry).map_err(|_| anyhow!("the import was cancelled"))
}

fn is_not_dicom(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(Part10Error::NotDicom))
}

fn read_entry(entry: ZipFileEntry<'_>, body: &mut BufReader<File>, archive: &Archive) -> anyhow::Result<Content> {
    let (left, method) = (entry.size(), entry.compression());
    ensure!(
        matches!(method, CompressionMethod::Stored | CompressionMethod::Deflated),
        "cannot unpack the entry: only Deflate compression is supported; unpack the archive with another tool"
    );
    let reader = entry.with_reader(body, ZipReadOptions::new());
    let reader =
        reader.map_err(|why| anyhow!("cannot unpack the entry: {why}; unpack the archive with another tool"))?;
    Ok(match Input::open(DeclaredSize { reader, left })? {
        Input::Object(file) => Content::Object(file.read_object(archive)?),
        Input::Dicomdir(file) => {
            let (ids, damage) = file.read_file_ids()?;
            Content::Dicomdir(ids, damage)
        }
        Input::Zip => {
            bail!("a ZIP archive inside another is not opened; unpack the outer one and import the directory")
        }
    })
}

/// The path under which an entry is reported; `None` for directories, links and the metadata that macOS adds.
fn entry_path(zip: &Path, entry: &ZipFileEntry<'_>) -> Option<PathBuf> {
    // Chinese Windows writes names in GBK.
    let as_gbk = |_| CharacterSets::one(CharacterSet::Gb18030).text(entry.name_raw(), TextKind::Lines);
    let name = std::str::from_utf8(entry.name_raw()).map_or_else(as_gbk, str::to_owned);
    let name: String = name.chars().take(NAME_CHARS_MAX).collect();
    let parts = || name.split(['/', '\\']).filter(|part| !matches!(*part, "" | "."));
    let is_metadata = parts().any(|part| matches!(part, "__MACOSX" | ".DS_Store"));
    (entry.is_file() && !is_metadata).then(|| parts().fold(zip.to_owned(), |path, part| path.join(part)))
}

fn comparable(path: &Path) -> [u8; 16] {
    let name = |part: &std::ffi::OsStr| String::from_utf8_lossy(&comparable_name(part.as_encoded_bytes())).into_owned();
    fingerprint(&path.iter().map(name).collect::<PathBuf>())
}

/// The files that the DICOMDIR at `path` lists and the archive lacks.
fn missing_files<'a>(
    path: &'a Path,
    ids: &'a [FileId],
    names: &'a HashSet<[u8; 16]>,
) -> impl Iterator<Item = (PathBuf, anyhow::Error)> + 'a {
    let listed = ids.iter().map(move |id| media::as_listed(path.parent().unwrap_or(path), id));
    listed.filter(|file| !names.contains(&comparable(file))).map(|file| (file, anyhow!(media::MISSING)))
}

/// Fails as soon as an entry yields more bytes than it declared.
struct DeclaredSize<R> {
    reader: R,
    left: u64,
}

impl<R: Read> Read for DeclaredSize<R> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let damaged = |why: String| io::Error::other(format!("the ZIP entry is damaged ({why}); ask for a new copy"));
        let count = self.reader.read(out).map_err(|error| damaged(error.to_string()))?;
        self.left = self.left.checked_sub(count as u64).ok_or_else(|| damaged("larger than declared".into()))?;
        Ok(count)
    }
}
