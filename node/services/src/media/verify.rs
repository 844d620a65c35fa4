//! Checks a folder or ZIP archive against the signature that it carries, without a node.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::Path;

use anyhow::{Context as _, ensure};
use ring::digest::{Context, SHA256};
use tessera_site::features::media::is_signed;

use super::{FORMAT, HASHES, Hashing, SIGNATURE, STATEMENT, Statement, sha256};

const FILES_MAX: usize = 500_000;
const LIST_BYTES_MAX: u64 = 64 << 20;
const SEALS: [&str; 3] = [STATEMENT, SIGNATURE, HASHES];
/// What Windows and macOS write to a USB stick or a folder by themselves. The portal's `verify.js` has the same names.
const SYSTEM_FILES: [&str; 5] = ["INDEXERVOLUMEGUID", "WPSETTINGS.DAT", "THUMBS.DB", "DESKTOP.INI", ".DS_STORE"];
const SYSTEM_FOLDERS: [&str; 2] = [".SPOTLIGHT-V100", ".FSEVENTSD"];

pub struct Verified {
    /// It is signed with the key that it names. Whose key that is, the media cannot prove.
    pub statement: Statement,
    pub files: usize,
    /// `changed`, `missing` or `added`, and the path.
    pub faults: BTreeSet<(&'static str, String)>,
    /// Added files that are named like an operating system's.
    pub ignored: BTreeSet<String>,
}

fn is_system_file(path: &str) -> bool {
    let (folders, name) = path.rsplit_once('/').unwrap_or(("", path));
    name.starts_with("._") || SYSTEM_FILES.contains(&name) || folders.split('/').any(|it| SYSTEM_FOLDERS.contains(&it))
}

#[derive(Default)]
struct Contents {
    /// Paths are in upper case, since discs may be mounted in lower case. An unreadable file has no hash.
    hashes: Vec<(String, Option<String>)>,
    seals: BTreeMap<String, Vec<u8>>,
}

impl Contents {
    fn add(&mut self, path: &str, mut file: impl Read) -> anyhow::Result<()> {
        ensure!(self.hashes.len() < FILES_MAX, "there are too many files; name the folder that has DICOMDIR");
        let path = path.replace('\\', "/").to_ascii_uppercase();
        if SEALS.iter().any(|it| path.ends_with(*it)) {
            ensure!(
                self.seals.len() < SEALS.len(),
                "there are several signatures; verify one study's folder at a time"
            );
            let mut bytes = Vec::new();
            file.take(LIST_BYTES_MAX).read_to_end(&mut bytes).with_context(|| format!("cannot read {path:?}"))?;
            ensure!(self.seals.insert(path.clone(), bytes).is_none(), "{path:?} occurs twice");
        } else {
            let mut out = Hashing(io::sink(), Context::new(&SHA256));
            let is_read = io::copy(&mut file, &mut out).is_ok();
            self.hashes.push((path, is_read.then(|| hex::encode(out.1.finish()))));
        }
        Ok(())
    }

    fn add_folder(&mut self, folder: &Path, prefix: &str) -> anyhow::Result<()> {
        for entry in folder.read_dir()? {
            let entry = entry?;
            let (path, kind) = (format!("{prefix}{}", entry.file_name().to_string_lossy()), entry.file_type()?);
            if kind.is_dir() {
                self.add_folder(&entry.path(), &format!("{path}/"))?;
            } else if kind.is_file() {
                self.add(&path, File::open(entry.path()).with_context(|| format!("cannot open {path:?}"))?)?;
            } else {
                self.add(&path, io::empty())?;
            }
        }
        Ok(())
    }

    fn add_zip(&mut self, file: &File) -> anyhow::Result<()> {
        let mut zip = zip::ZipArchive::new(file).context("it is neither a folder nor a whole ZIP archive")?;
        let count = count_entries(file, zip.central_directory_start());
        ensure!(count == zip.len(), "the ZIP archive has several files of one name; ask the hospital for new media");
        for index in 0..count {
            let entry = zip.by_index(index)?;
            let path = String::from_utf8_lossy(entry.name_raw()).into_owned();
            if !entry.is_dir() {
                self.add(&path, entry)?;
            }
        }
        Ok(())
    }
}

/// The library shows one entry for each name, and another program may unpack the other.
fn count_entries(file: &File, mut at: u64) -> usize {
    let (mut header, mut count) = ([0_u8; 46], 0);
    while file.read_exact_at(&mut header, at).is_ok() && header.starts_with(b"PK\x01\x02") {
        let length = |field: usize| u64::from(u16::from_le_bytes([header[field], header[field + 1]]));
        at += 46 + length(28) + length(30) + length(32);
        count += 1;
    }
    count
}

/// An error means that there is no valid signature.
pub fn verify(path: &Path) -> anyhow::Result<Verified> {
    let mut contents = Contents::default();
    if path.is_dir() {
        contents.add_folder(path, "")?;
    } else {
        contents.add_zip(&File::open(path)?)?;
    }
    let root = contents.seals.keys().find_map(|it| it.strip_suffix(STATEMENT)).unwrap_or_default();
    let seal = |name: &'static str| {
        let bytes = contents.seals.get(&format!("{root}{name}"));
        bytes.with_context(|| format!("{name} is missing, so the media are not signed"))
    };
    let (signed, signature, hashes) = (seal(STATEMENT)?, String::from_utf8_lossy(seal(SIGNATURE)?), seal(HASHES)?);
    let statement =
        serde_json::from_slice::<Statement>(signed).ok().filter(|it| is_signed(&it.key, signed, &signature));
    let statement = statement.with_context(|| format!("changed: {STATEMENT} or {SIGNATURE}"))?;
    ensure!(statement.format == FORMAT, "the media have a newer format; upgrade this program");
    ensure!(sha256(hashes) == statement.hashes_sha256, "changed: {HASHES}");
    let lines = std::str::from_utf8(hashes)?.lines().filter_map(|line| line.split_once("  "));
    let mut listed = BTreeMap::from_iter(lines.map(|(hash, name)| (format!("{root}{name}"), hash)));
    let (files, mut faults, mut ignored) = (listed.len(), BTreeSet::new(), BTreeSet::new());
    for (name, found) in &contents.hashes {
        let expected = listed.remove(name);
        if expected.is_none() && is_system_file(name.strip_prefix(root).unwrap_or(name)) {
            ignored.insert(name.clone());
        } else if expected.is_none() || expected != found.as_deref() {
            faults.insert((if expected.is_some() { "changed" } else { "added" }, name.clone()));
        }
    }
    faults.extend(listed.into_keys().map(|name| ("missing", name)));
    Ok(Verified { statement, files, faults, ignored })
}
