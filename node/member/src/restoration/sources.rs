//! Finds a node's continuous copies, and how recent each is.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::{Context, ensure};
use indicatif::{HumanBytes, ProgressBar};
use tessera_base::config::{Config, OffSiteConfig};
use tessera_base::home::{Home, KeyFile};
use tessera_base::say;
use tessera_base::time::beijing;
use tessera_site::message;
use tessera_site::text::Message;

use super::replay::{Cursor, Extent, Gap};
use crate::backup::download::{Download, Pace};
use crate::backup::manifest::Manifest;
use crate::backup::repository::Repository;
use crate::backup::restore::Backup;
use crate::backup::target;
use crate::off_site::log;
use crate::off_site::sheet::Sheet;

/// A continuous copy.
#[derive(Clone)]
#[non_exhaustive]
pub struct Source {
    /// Its name in the node's configuration.
    pub name: String,
    pub repository: Arc<Repository>,
    /// Its directory, if the configuration names another place.
    pub moved_to: Option<PathBuf>,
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
        Self { name: name.into(), repository: repository.into(), moved_to: None }
    }

    pub(super) fn download(&self, pace: &Pace) -> Download<'_> {
        Download { repository: &self.repository, pace: pace.clone() }
    }

    /// Reads only what follows the newest snapshot, and waits out no outage.
    pub fn reach(&self) -> anyhow::Result<Reach> {
        let download = self.download(&Pace::default());
        let (manifest, mark) = self.repository.read_restorable(&newest(&download)?)?;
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

pub(super) fn newest(download: &Download) -> anyhow::Result<String> {
    download.request(Repository::snapshots)?.pop().context("the copy is not complete yet, so it cannot be restored")
}

/// The last snapshot of a lineage also stands for the changes after it.
pub(super) fn extent_of(download: &Download, snapshot: &str) -> anyhow::Result<Extent> {
    let is_last = download.request(|it| log::is_last_of_lineage(it, snapshot))?;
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
        let open = |copy: &OffSiteConfig| -> anyhow::Result<Source> {
            ensure!(copy.partner.is_none(), "it is at a partner hospital; restore it with --sheet and --approval");
            let ca_file = copy.ca_file.as_ref().map(|it| home.root().join(it));
            Ok(Source::new(&copy.name, Sheet::of(home, &secrets.site, copy)?.open(ca_file.as_deref(), None)?))
        };
        // A copy inside the backup directory moves with it.
        let moved = |copy: &OffSiteConfig| {
            let inner = copy.directory.as_ref()?.strip_prefix(&config.backup.as_ref()?.to).ok()?;
            let mut copy = copy.clone();
            copy.directory = Some(std::path::absolute(backups?.join(inner)).ok()?);
            Some(Source { moved_to: copy.directory.clone(), ..open(&copy).ok()? })
        };
        let mut copies = Self { key_file: secrets.key_file.clone(), ..Self::default() };
        for copy in &config.off_site {
            match open(copy).or_else(|error| moved(copy).ok_or(error)) {
                Ok(source) => copies.reachable.push(source),
                Err(error) => copies.failures.push(unusable(&copy.name, &error)),
            }
        }
        Ok(copies)
    }
}
