//! A continuous copy or a directory of backups, and how recent it is. A backup is a snapshot without a change log.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::ensure;
use indicatif::{HumanBytes, ProgressBar};
use tessera_base::config::{Config, OffSiteConfig};
use tessera_base::home::{Home, KeyFile};
use tessera_base::say;
use tessera_base::time::beijing;
use tessera_site::message;
use tessera_site::text::Message;

use super::replay::{Cursor, Extent, Gap};
use crate::backup::download::{Download, Pace};
use crate::backup::manifest::{Chunks, Entry, Manifest, Mark};
use crate::backup::repository::{Damaged, Repository};
use crate::backup::restore::Backup;
use crate::backup::snapshot::{File, Snapshot};
use crate::backup::target;
use crate::images::{Listing, Origin};
use crate::off_site::log;
use crate::off_site::sheet::Sheet;

pub(super) const OWNER: &[u8] = b"tessera restore 1: owner";

/// A continuous copy, or a directory of backups.
#[derive(Clone)]
#[non_exhaustive]
pub struct Source {
    /// A copy's name in the node's configuration, or the backups' directory.
    pub name: String,
    pub repository: Arc<Repository>,
    /// Its directory, if the configuration names another place.
    pub moved_to: Option<PathBuf>,
    pub(super) passphrase_file: Option<PathBuf>,
    /// Set once the node's keys have shown whose backups these are.
    pub(super) owner: Option<[u8; 32]>,
}

/// How far a copy reaches, if its log has no earlier gap.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct Reach {
    pub until_ms: u64,
    /// After this time the log shows no change to the archive.
    pub changed_ms: u64,
}

impl Source {
    pub fn new(name: impl Into<String>, repository: impl Into<Arc<Repository>>) -> Self {
        Self { name: name.into(), repository: repository.into(), moved_to: None, passphrase_file: None, owner: None }
    }

    pub(super) fn is_backup(&self) -> bool {
        self.repository.directory().is_some()
    }

    /// The same for all sources of one node.
    pub(super) fn owner(&self) -> [u8; 32] {
        self.owner.unwrap_or_else(|| self.repository.id_of(OWNER))
    }

    pub(super) fn listing(&self, snapshot: &str, manifest: &Manifest) -> anyhow::Result<Listing> {
        if self.is_backup() {
            return Ok(Listing::of_backup(&self.repository.read_snapshot(snapshot)?));
        }
        Ok(Listing::of_copy(manifest))
    }

    /// Where the node finds this snapshot's packs.
    pub(super) fn origin(&self, snapshot: &str) -> Origin {
        match (self.repository.directory(), &self.moved_to) {
            (Some(directory), _) => Origin::backup(directory, snapshot, self.passphrase_file.as_deref()),
            (None, Some(directory)) => Origin::copy(&self.name, snapshot).at(directory),
            (None, None) => Origin::copy(&self.name, snapshot),
        }
    }

    pub(super) fn download(&self, pace: &Pace) -> Download<'_> {
        Download { repository: &self.repository, pace: pace.clone() }
    }

    /// Reads only what follows the newest intact snapshot, and waits out no outage.
    pub fn reach(&self) -> anyhow::Result<Reach> {
        let download = self.download(&Pace::default());
        let (manifest, mark) = read_records(&self.repository, &newest(&download, None)?)?;
        let Some(mark) = mark else {
            return Ok(Reach { until_ms: manifest.created_ms, changed_ms: manifest.created_ms });
        };
        let mut cursor = Cursor::after(mark.end);
        let mut changed_ms = cursor.until_ms(&mark);
        cursor.read(&download, &mark, Extent::Available, |segment| {
            if !segment.archive.is_empty() {
                changed_ms = segment.position.until_ms;
            }
            Ok(true)
        })?;
        Ok(Reach { until_ms: cursor.until_ms(&mark), changed_ms })
    }

    /// Reads the log that a restore of the snapshot would replay. Returns until when it has every record, and its gap.
    pub fn verify_log(&self, snapshot: &str) -> anyhow::Result<Option<(u64, Option<Gap>)>> {
        let download = self.download(&Pace::patient(ProgressBar::hidden()));
        let Some(mark) = download.request(|it| it.read_restorable(snapshot))?.1 else { return Ok(None) };
        let mut cursor = Cursor::after(mark.base);
        cursor.read(&download, &mark, extent_of(&download, snapshot)?, |_| Ok(true))?;
        Ok(Some((cursor.until_ms(&mark), cursor.gap)))
    }
}

/// A snapshot without its packs, and its place in the change log if there is one.
pub(super) fn read_records(repository: &Repository, snapshot: &str) -> anyhow::Result<(Manifest, Option<Mark>)> {
    if repository.directory().is_none() {
        return repository.read_restorable(snapshot);
    }
    let Snapshot { node_name, created_ms, files } = repository.read_snapshot(snapshot)?;
    let describe = |file: File| {
        let bytes = file.bytes();
        let File { path, mode, modified_ns, chunks, .. } = file;
        let chunks = Chunks::Inline(chunks);
        (path, Entry { bytes, mode, modified_ns, fingerprint: [0; 16], is_evicted: false, chunks })
    };
    let files = files.into_iter().filter(|file| !file.is_pack()).map(describe).collect();
    Ok((Manifest { node_name, created_ms, files, ..Manifest::default() }, None))
}

/// The newest snapshot that can be read. One that is `known` is not read again.
pub(super) fn newest(download: &Download, known: Option<&str>) -> anyhow::Result<String> {
    let mut damage = None;
    for name in download.request(Repository::snapshots)?.into_iter().rev() {
        if known == Some(name.as_str()) {
            return Ok(name);
        }
        match download.request(|repository| read_records(repository, &name)) {
            Err(error) if error.is::<Damaged>() => drop(damage.get_or_insert(error)),
            read => return read.map(|_| name),
        }
    }
    Err(damage.unwrap_or_else(|| anyhow::Error::msg(message!("it has no complete snapshot yet"))))
}

/// The last snapshot of a lineage also stands for the changes after it.
pub(super) fn extent_of(download: &Download, snapshot: &str) -> anyhow::Result<Extent> {
    let is_last =
        download.repository.directory().is_some() || download.request(|it| log::is_last_of_lineage(it, snapshot))?;
    Ok(if is_last { Extent::Whole } else { Extent::Snapshot })
}

pub fn unusable(copy: &str, error: &anyhow::Error) -> Message {
    message!("The copy {copy} may hold newer data, but cannot be used: {}", say::coded(error))
}

/// Only times can order sources that may belong to different histories of the node, so the operator must see them.
pub fn passed_over(source: &str, until_ms: u64) -> Message {
    message!(
        "{source} ends earlier, at {}, by the old server's clock. If that clock was ever wrong, it may have later \
         records: restore it with --only.",
        beijing(until_ms)
    )
}

pub(super) fn image_bytes(manifest: &Manifest) -> u64 {
    manifest.shelves.values().map(|(_, bytes)| bytes).sum()
}

/// Warns if the copy with the newest records is behind another copy or a backup with its images.
pub fn fewer_images(used: &Manifest, other: &str, taken_ms: u64, bytes: u64) -> Option<Message> {
    let more = bytes.saturating_sub(image_bytes(used));
    (more > 0 && taken_ms > used.created_ms).then(|| {
        message!(
            "{other} has {} of images that the restored copy lacks. Keep it until `tessera missing-images` lists nothing.",
            HumanBytes(more)
        )
    })
}

/// The reachable copies in the directory's configuration.
pub fn other_copies(home: &Home, except: &str) -> Vec<Source> {
    Copies::of(home, except).unwrap_or_default().reachable
}

/// The copies in a node's configuration.
#[derive(Default)]
#[non_exhaustive]
pub struct Copies {
    pub reachable: Vec<Source>,
    /// Why each of the others is not.
    pub failures: Vec<Message>,
    /// What protects the keys that opened them.
    pub key_file: Option<KeyFile>,
}

impl Copies {
    /// Those of a directory that has the node's configuration and keys.
    pub fn of(home: &Home, except: &str) -> anyhow::Result<Self> {
        let mut config = Config::read(&home.config())?;
        config.off_site.retain(|it| it.name != except);
        Self::open(home, &config, None)
    }

    /// Those that a backup names. Its keys are unpacked inside `home`, the directory that is to be restored.
    pub fn named_in(backup: &Backup, home: &Home) -> anyhow::Result<Self> {
        let _claim = target::claim(home)?;
        let scratch = Home::new(target::work(home).join("settings"));
        let download = Download { repository: backup.repository, pace: Pace::default() };
        let unpack = |path: &Path| {
            let found = Vec::from_iter(backup.snapshot.files.iter().find(|it| Path::new(&it.path) == path));
            download.files(home, scratch.root(), &found, false).map(drop)
        };
        let read = || {
            ["tessera.toml", "secrets.json", "core/checkpoint.key"].map(Path::new).into_iter().try_for_each(unpack)?;
            let (mut config, root) = (Config::read(&scratch.config())?, std::path::absolute(home.root())?);
            for file in config.off_site.iter_mut().flat_map(|it| [&mut it.secret_key_file, &mut it.ca_file]).flatten() {
                *file = file.strip_prefix(&root).unwrap_or(file.as_path()).to_owned();
                unpack(file)?;
            }
            Self::open(&scratch, &config, backup.repository.directory())
        };
        let copies = read().unwrap_or_else(|error| Self::unknown(&error));
        target::remove(scratch.root())?;
        Ok(copies)
    }

    /// For a configuration that cannot be read.
    pub fn unknown(error: &anyhow::Error) -> Self {
        let failure = message!("Cannot look for newer continuous copies: {}", say::coded(error));
        Self { failures: vec![failure], ..Self::default() }
    }

    pub(crate) fn open(home: &Home, config: &Config, backups: Option<&Path>) -> anyhow::Result<Self> {
        if config.off_site.is_empty() {
            return Ok(Self::default());
        }
        let secrets = home.load_secrets()?;
        let mut copies = Self { key_file: secrets.key_file.clone(), ..Self::default() };
        for copy in &config.off_site {
            match open_copy(home, &secrets.site, config, copy, backups) {
                Ok(source) => copies.reachable.push(source),
                Err(error) => copies.failures.push(unusable(&copy.name, &error)),
            }
        }
        Ok(copies)
    }
}

/// `home` has the files that the configuration names. A copy inside the backup directory moves with the `backups`.
pub(super) fn open_copy(
    home: &Home,
    site_key: &[u8; 32],
    config: &Config,
    copy: &OffSiteConfig,
    backups: Option<&Path>,
) -> anyhow::Result<Source> {
    let open = |copy: &OffSiteConfig| -> anyhow::Result<Source> {
        ensure!(copy.partner.is_none(), "it is at a partner hospital; restore it with --sheet and --approval");
        let ca_file = copy.ca_file.as_ref().map(|file| home.root().join(file));
        Ok(Source::new(&copy.name, Sheet::of(home, site_key, copy)?.open(ca_file.as_deref(), None)?))
    };
    let moved = || {
        let inner = copy.directory.as_ref()?.strip_prefix(&config.backup.as_ref()?.to).ok()?;
        let mut copy = copy.clone();
        copy.directory = Some(std::path::absolute(backups?.join(inner)).ok()?);
        Some(Source { moved_to: copy.directory.clone(), ..open(&copy).ok()? })
    };
    open(copy).or_else(|error| moved().ok_or(error))
}
