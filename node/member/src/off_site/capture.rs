//! What a round reads from the running node.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::Context;
use tessera_archive::cold::RemoteCopy;
use tessera_base::config::Config;
use tessera_base::home::Home;
use tessera_consensus::kernel;
use tessera_storage::changes::Changes;
use tessera_storage::pixels::{Inventory, SiteKey};
use tessera_storage::{EngineError, RocksEngine};

use super::packs::modified_ns;
use crate::backup::journal::JOURNAL;
use crate::backup::manifest::Mark;
use crate::backup::repository::Repository;
use crate::backup::snapshot::ChunkId;
use crate::backup::source::{self, PACKS, SourceFile};
use crate::member::seat::GUARD;
use crate::member::{Member, epochs, purging};

/// Why a pack is not on the disk.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Absence {
    /// It was compacted, or never existed.
    Unneeded,
    Evicted,
    Lost,
}

#[derive(Clone, Copy)]
pub(super) struct Place {
    pub pack: u64,
    pub offset: u64,
}

pub(super) trait Source {
    /// Where the synced part of the growing pack ends. What follows may yet be cut off.
    fn durable_end(&self) -> Place;
    fn absence(&self, pack: u64) -> anyhow::Result<Absence>;
    /// The chunks, in any copy, from which the node reads a pack. Empty unless it is evicted.
    fn evicted_chunks(&self, pack: u64) -> anyhow::Result<Vec<ChunkId>>;
    /// The chunks of an evicted pack in the copy `name`, if it was evicted to there.
    fn evicted_to(&self, _pack: u64, _name: &str) -> anyhow::Result<Option<RemoteCopy>> {
        Ok(None)
    }
    /// The pack that this one replaced when it was compressed.
    fn converted_from(&self, _pack: u64) -> anyhow::Result<Option<u64>> {
        Ok(None)
    }
    /// Where removed objects were overwritten in a local pack.
    fn blank_ranges(&self, pack: u64) -> anyhow::Result<Vec<Range<u64>>>;
    /// Verifies the records that overlap `ranges`, and returns the damage to those that are still needed.
    fn flaws(&self, pack: u64, ranges: &[Range<u64>]) -> anyhow::Result<Vec<Range<u64>>>;
    /// Everything but the packs and the base.
    fn capture(&self, target: &str) -> anyhow::Result<Captured>;
}

/// What the change log and its bases are made from.
pub(super) trait Databases {
    /// Of the archive database and the ledger.
    fn changes(&self) -> anyhow::Result<[&dyn Changes; 2]>;
    /// Changes with every record that should be shipped soon. An idle ledger's renewed certificates can wait.
    fn activity(&self) -> [u64; 3];
    fn extent(&self) -> [u64; 3];
    /// Fails if another machine has taken the node over.
    fn check_fence(&self, repository: &Repository) -> anyhow::Result<()>;
    /// Records that the archive database has lost changes that the log has, up to this time.
    fn note_rollback(&self, _until_ms: u64) -> anyhow::Result<()> {
        Ok(())
    }
    /// The paths of a base, and the time of the last purge.
    fn layout(&self) -> anyhow::Result<Mark>;
    /// The files of a base, in the order that [`source`] explains.
    fn checkpoint(&self, target: &str) -> anyhow::Result<Captured>;
}

/// Dropping it removes its checkpoints.
pub(super) struct Captured {
    pub files: Vec<SourceFile>,
    pub checkpoints: Vec<PathBuf>,
}

impl Drop for Captured {
    fn drop(&mut self) {
        self.checkpoints.iter().for_each(|checkpoint| drop(fs::remove_dir_all(checkpoint)));
    }
}

impl Captured {
    /// The checkpoint lies beside its database, where hard links work.
    pub fn add<E: std::error::Error + Send + Sync + 'static>(
        &mut self,
        (root, target): (&Path, &str),
        database: &Path,
        write: impl FnOnce(&Path) -> Result<(), E>,
    ) -> anyhow::Result<()> {
        let checkpoint = database.with_extension(format!("{target}.checkpoint"));
        drop(fs::remove_dir_all(&checkpoint));
        self.checkpoints.push(checkpoint.clone());
        write(&checkpoint).with_context(|| format!("cannot write a checkpoint of {}", database.display()))?;
        self.files.extend(source::list(&checkpoint, database.strip_prefix(root)?, &|_| false)?);
        Ok(())
    }
}

impl Source for Member {
    fn durable_end(&self) -> Place {
        let end = self.archive.pixels().durable_end();
        Place { pack: end.pack(), offset: end.offset() }
    }

    fn absence(&self, pack: u64) -> anyhow::Result<Absence> {
        let pixels = self.archive.pixels();
        Ok(match (pixels.is_evicted(pack)?, pixels.knows_pack(pack)?) {
            (true, _) => Absence::Evicted,
            (_, true) => Absence::Lost,
            _ => Absence::Unneeded,
        })
    }

    fn evicted_chunks(&self, pack: u64) -> anyhow::Result<Vec<ChunkId>> {
        if self.absence(pack)? != Absence::Evicted {
            return Ok(Vec::new());
        }
        let stub = self.archive.pixels().stub(pack)?.context("its stub is missing")?;
        Ok(RemoteCopy::of_locator(&stub.locator)?.into_iter().flat_map(|it| it.chunks).map(|(id, _)| id).collect())
    }

    fn evicted_to(&self, pack: u64, name: &str) -> anyhow::Result<Option<RemoteCopy>> {
        let Some(stub) = self.archive.pixels().stub(pack)? else { return Ok(None) };
        Ok(RemoteCopy::of_locator(&stub.locator)?.into_iter().find(|it| it.name == name))
    }

    fn flaws(&self, pack: u64, ranges: &[Range<u64>]) -> anyhow::Result<Vec<Range<u64>>> {
        let inventory = Inventory::new(&self.home.pixels(), SiteKey::new(*self.secrets.site), &**self.archive.engine());
        let flaws = inventory.check(pack, &|record| overlaps(ranges, record))?.into_iter();
        Ok(flaws.filter(|flaw| flaw.is_needed && overlaps(ranges, &flaw.range)).map(|flaw| flaw.range).collect())
    }

    fn blank_ranges(&self, pack: u64) -> anyhow::Result<Vec<Range<u64>>> {
        Ok(self.archive.pixels().blank_ranges(pack)?)
    }

    fn converted_from(&self, pack: u64) -> anyhow::Result<Option<u64>> {
        Ok(self.archive.pixels().converted_from(pack)?)
    }

    fn capture(&self, _: &str) -> anyhow::Result<Captured> {
        let (home, mut skipped) = (&self.home, base_paths(self)?);
        skipped.extend(guards(self)?.iter().map(|guard| guard.with_extension("new")));
        skipped.push(home.root().join(JOURNAL));
        let mut captured = Captured { files: source::small_files(home, &skipped)?, checkpoints: Vec::new() };
        // A directory that is being deleted must not become the newest snapshot.
        for needed in ["tessera.toml", "secrets.json", "core/checkpoint.key", "federation/genesis", "federation/join"] {
            let found = captured.files.iter().find(|file| file.path == Path::new(needed));
            found.with_context(|| format!("{} is missing", home.root().join(needed).display()))?;
        }
        // The key file is lost with the machine, and the recovery sheet must be enough.
        for file in captured.files.iter_mut().filter(|file| file.path.ends_with("secrets.json")) {
            if let (Some(key_file), Some(content)) = (&self.secrets.key_file, &mut file.content) {
                key_file.unprotect(content)?;
                file.bytes = content.len() as u64;
            }
        }
        Ok(captured)
    }
}

fn guards(member: &Member) -> anyhow::Result<Vec<PathBuf>> {
    let (home, federation) = (&member.home, member.replica.federation());
    let epochs = epochs::epochs_on_disk(home, federation)?.into_iter();
    Ok(epochs.map(|epoch| epochs::directory(home, federation, epoch).join(GUARD)).collect())
}

/// The small files that are captured just before the databases. A record of a purge that was newer than the base would
/// make a restored node skip that purge.
fn base_files(member: &Member) -> anyhow::Result<Vec<PathBuf>> {
    let mut files = guards(member)?;
    files.push(member.home.purge_state());
    Ok(files)
}

fn base_paths(member: &Member) -> anyhow::Result<Vec<PathBuf>> {
    Ok([source::databases(&member.home, member.replica.federation())?, base_files(member)?].concat())
}

/// Has a closed database keep its changes if the node has a copy, and drop them otherwise.
pub fn keep_changes(home: &Home, config: &Config, database: &Path) -> anyhow::Result<()> {
    // Opening the database explains that it is missing or in use.
    if database == home.database() && home.evidence_of_earlier_start().is_some() && !database.join("CURRENT").exists() {
        return Ok(());
    }
    match RocksEngine::keep_changes(database, !config.off_site.is_empty()) {
        Err(EngineError::Locked { .. }) => Ok(()),
        outcome => Ok(outcome?),
    }
}

impl Databases for Member {
    fn changes(&self) -> anyhow::Result<[&dyn Changes; 2]> {
        let both = self.archive.engine().changes().zip(self.replica.engine().changes());
        both.map(Into::into).context("the databases keep no changes")
    }

    fn activity(&self) -> [u64; 3] {
        let written = self.archive.engine().changes().map_or(0, |changes| changes.written());
        [written, self.replica.size().0, self.replica.certified_size().0]
    }

    fn extent(&self) -> [u64; 3] {
        extent(self)
    }

    fn check_fence(&self, repository: &Repository) -> anyhow::Result<()> {
        super::fence::check(repository, &self.home)
    }

    fn note_rollback(&self, until_ms: u64) -> anyhow::Result<()> {
        let (restrictions, until) = (self.site.restrictions(), tessera_consensus::UnixMillis(until_ms));
        Ok(tokio::runtime::Handle::current().block_on(restrictions.note_rollback(until))?)
    }

    fn layout(&self) -> anyhow::Result<Mark> {
        let relative = |path: PathBuf| anyhow::Ok(path.strip_prefix(self.home.root())?.display().to_string());
        Ok(Mark {
            purged_ms: purging::databases_ms(&self.home),
            ledger: relative(self.home.ledger(self.replica.federation()))?,
            folders: base_paths(self)?.into_iter().map(relative).collect::<anyhow::Result<_>>()?,
            ..Mark::default()
        })
    }

    fn checkpoint(&self, target: &str) -> anyhow::Result<Captured> {
        let (home, federation) = (&self.home, self.replica.federation());
        let mut captured = Captured { files: Vec::new(), checkpoints: Vec::new() };
        for location in base_files(self)?.into_iter().filter(|file| file.exists()) {
            let (path, content) = (location.strip_prefix(home.root())?.to_owned(), fs::read(&location)?);
            let (bytes, modified_ns) = (content.len() as u64, modified_ns(&location.metadata()?));
            captured.files.push(SourceFile { path, location, content: Some(content), bytes, mode: 0o600, modified_ns });
        }
        let place = (home.root(), target);
        captured.add(place, &home.database(), |to| self.archive.engine().checkpoint(to))?;
        captured.add(place, &home.ledger(federation), |to| self.replica.engine().checkpoint(to))?;
        if let Some(core) = self.core()
            && kernel::nodes(self.replica.view())?.len() == 1
        {
            let log = epochs::directory(home, federation, self.replica.core()?.epoch()).join("raft");
            captured.add(place, &log, |to| core.log_engine().checkpoint(to))?;
        }
        Ok(captured)
    }
}

/// Changes whenever an image is stored: a small one extends the growing pack, and a large one adds a file.
pub(super) fn extent(member: &Member) -> [u64; 3] {
    let Place { pack, offset } = member.durable_end();
    [pack, offset, member.home.root().join(PACKS).metadata().map_or(0, |found| modified_ns(&found))]
}

pub(super) fn overlaps(ranges: &[Range<u64>], other: &Range<u64>) -> bool {
    ranges.iter().any(|range| range.start < other.end && other.start < range.end)
}
