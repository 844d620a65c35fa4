//! Finds a set of files from which a node starts as it would after a power failure.
//!
//! A running node changes its files, so they are captured in an order in which nothing refers to anything later: the
//! small files with the signing guard, then checkpoints of the archive database, the ledger and the Raft log, then the
//! lengths of the packs. Packs are only appended to, and the [`Pin`](tessera_archive::pin::Pin) keeps them from being compacted meanwhile.

use std::fs;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, bail, ensure};
use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use tessera_base::home::Home;
use tessera_consensus::{FederationId, kernel};
use tessera_storage::rocks::RocksEngine;

use crate::member::{Member, epochs};

pub(crate) const PACKS: &str = "archive/pixels/packs";
/// Transient files, and those that describe this directory and not its data.
const SKIPPED: [&str; 24] = [
    crate::member::pending_recovery::FILE,
    super::target::WORK,
    tessera_base::fallback::FAILURE,
    tessera_base::fallback::WORKING,
    tessera_base::setup_link::FILE,
    "alerts.json",
    "backup-jobs.json",
    "disk-use.json",
    "drill",
    "leftovers",
    "archive/pixels/incoming",
    "archive/pixels/partial",
    "archive/pixels/LOCK",
    "archive/pixels/cache",
    "archive/pixels/cold",
    "archive/pixels/returning",
    "archive/pixels/suspect",
    "off-site",
    "backup-report.json",
    "backup.json",
    "standby",
    "survey.json",
    "replaced.txt",
    "restarting",
];
const CHECKPOINT_EXTENSIONS: [&str; 2] = ["checkpoint", "checkpoint.tmp"];
/// Files up to this size are read at once, because the node may replace them.
const SMALL_FILE_BYTES_MAX: u64 = 1 << 20;
/// Stops at a loop of symbolic links.
const DEPTH_MAX: usize = 16;

#[derive(Clone)]
pub struct SourceFile {
    /// Relative to the node's directory.
    pub path: PathBuf,
    /// Where to read it.
    pub location: PathBuf,
    /// Its content, if that has been read already.
    pub content: Option<Vec<u8>>,
    pub bytes: u64,
    pub mode: u32,
    pub modified_ns: u64,
}

/// An absolute path without symbolic links, for a file that may not exist yet.
pub fn resolve(path: &Path) -> anyhow::Result<PathBuf> {
    let path = std::path::absolute(path)?;
    let resolved = |ancestor: &Path| Some(ancestor.canonicalize().ok()?.join(path.strip_prefix(ancestor).ok()?));
    path.ancestors().find_map(resolved).with_context(|| format!("cannot resolve {}", path.display()))
}

/// Lists the regular files below `directory`, as if it were at `path` in the node's directory. Follows symbolic links.
pub fn list(directory: &Path, path: &Path, is_skipped: &dyn Fn(&Path) -> bool) -> anyhow::Result<Vec<SourceFile>> {
    ensure!(
        path.iter().count() < DEPTH_MAX,
        "{} is nested too deeply: remove the link that loops",
        directory.display()
    );
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).with_context(|| format!("cannot list {}", directory.display()))? {
        let name = entry?.file_name();
        let (path, location) = (path.join(&name), directory.join(&name));
        if name == "lost+found" || is_skipped(&path) {
            continue;
        }
        let found = match location.metadata() {
            Err(error) if error.kind() == ErrorKind::NotFound && !location.is_symlink() => continue,
            found => found.with_context(|| format!("cannot read {}", location.display()))?,
        };
        if found.is_dir() {
            files.extend(list(&location, &path, is_skipped)?);
        } else if found.is_file() {
            let modified_ns =
                (found.mtime() as u64).wrapping_mul(1_000_000_000).wrapping_add(found.mtime_nsec() as u64);
            let (bytes, mode) = (found.len(), found.mode() & 0o777);
            files.push(SourceFile { path, location, content: None, bytes, mode, modified_ns });
        }
    }
    Ok(files)
}

/// Keeps the node from starting while it is held. Fails if the node is running.
pub fn lock_stopped(home: &Home) -> anyhow::Result<Option<fs::File>> {
    let Ok(database) = fs::File::open(home.database()) else { return Ok(None) };
    if flock(&database, FlockOperation::NonBlockingLockExclusive) == Err(Errno::WOULDBLOCK) {
        bail!("the node's database is in use: stop the node first, or wait until it has started");
    }
    Ok(Some(database))
}

/// The databases that a running node may have open, in the order in which they are captured.
pub(crate) fn databases(home: &Home, federation: FederationId) -> anyhow::Result<Vec<PathBuf>> {
    let epochs = epochs::epochs_on_disk(home, federation)?.into_iter();
    let logs = epochs.map(|epoch| epochs::directory(home, federation, epoch).join("raft"));
    Ok([home.database(), home.ledger(federation)].into_iter().chain(logs).collect())
}

pub(super) fn checkpoint_of(database: &Path) -> PathBuf {
    database.with_extension(CHECKPOINT_EXTENSIONS[0])
}

/// Removes the checkpoints, which hold on to old files. The caller has the [`Pin`](tessera_archive::pin::Pin).
pub fn remove_checkpoints(home: &Home, federation: FederationId) -> anyhow::Result<()> {
    for database in databases(home, federation)? {
        for checkpoint in CHECKPOINT_EXTENSIONS.map(|it| database.with_extension(it)).iter().filter(|it| it.exists()) {
            fs::remove_dir_all(checkpoint).with_context(|| format!("cannot remove {}", checkpoint.display()))?;
        }
    }
    Ok(())
}

/// Writes a checkpoint beside each open database. Only a node on its own can use a restored Raft log.
pub fn write_checkpoints(member: &Member) -> anyhow::Result<()> {
    let (home, federation) = (&member.home, member.replica.federation());
    remove_checkpoints(home, federation)?;
    member.archive.engine().checkpoint(&checkpoint_of(&home.database()))?;
    member.replica.engine().checkpoint(&checkpoint_of(&home.ledger(federation)))?;
    if let Some(core) = member.core()
        && kernel::nodes(member.replica.view())?.len() == 1
    {
        let log = epochs::directory(home, federation, member.replica.core()?.epoch()).join("raft");
        core.log_engine().checkpoint(&checkpoint_of(&log))?;
    }
    Ok(())
}

/// Has the running node call [`write_checkpoints`].
pub type Checkpointing<'a> = &'a dyn Fn() -> anyhow::Result<()>;

/// Lists the files to copy. Without `running`, the node must stay stopped. The caller has the [`Pin`](tessera_archive::pin::Pin).
pub fn capture(
    home: &Home,
    federation: FederationId,
    running: Option<Checkpointing>,
) -> anyhow::Result<Vec<SourceFile>> {
    let root = home.root();
    remove_checkpoints(home, federation)?;
    let open = if running.is_some() { databases(home, federation)? } else { Vec::new() };
    let mut files = small_files(home, &open)?;
    if let Some(write_checkpoints) = running {
        write_checkpoints().context("the node cannot write a checkpoint of its databases")?;
    }
    for (index, database) in open.iter().enumerate() {
        // The archive database and the ledger always have one.
        if index < 2 || checkpoint_of(database).exists() {
            files.extend(list(&checkpoint_of(database), database.strip_prefix(root)?, &|_| false)?);
        }
    }
    files.extend(list(&root.join(PACKS), Path::new(PACKS), &|_| false)?);
    files.sort_by(|one, other| one.path.cmp(&other.path));
    Ok(files)
}

/// Whether a database keeps its changes there, which only this directory's off-site copies need.
fn is_kept_for_copy(path: &Path) -> bool {
    let keeps = |database: &&Path| RocksEngine::change_files(database).iter().any(|it| it == path);
    path.parent().filter(keeps).is_some_and(|database| database.join("CURRENT").exists())
}

/// Lists all but the packs, the `open` databases and checkpoints, and reads the small files.
pub(crate) fn small_files(home: &Home, open: &[PathBuf]) -> anyhow::Result<Vec<SourceFile>> {
    let root = home.root();

    let is_skipped = |path: &Path| {
        SKIPPED.iter().chain([&PACKS]).any(|skipped| path == Path::new(skipped))
            || open.contains(&root.join(path))
            || is_kept_for_copy(&root.join(path))
            || path.ends_with(crate::member::audit::POSITION_FILE)
            || (CHECKPOINT_EXTENSIONS.iter().any(|end| path.to_string_lossy().ends_with(&format!(".{end}")))
                && !root.join(path).is_file())
    };
    let mut files = Vec::new();
    for mut file in list(root, Path::new(""), &is_skipped)? {
        if file.bytes <= SMALL_FILE_BYTES_MAX {
            let content = match fs::read(&file.location) {
                Err(error) if error.kind() == ErrorKind::NotFound => continue,
                read => read.with_context(|| format!("cannot read {}", file.location.display()))?,
            };
            (file.bytes, file.content) = (content.len() as u64, Some(content));
        }
        files.push(file);
    }
    Ok(files)
}
