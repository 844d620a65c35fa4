//! What a round reads from the running node.

use std::fs;
use std::ops::Range;
use std::path::{Path, PathBuf};

use anyhow::Context;
use tessera_archive::cold::RemoteCopy;
use tessera_consensus::kernel;
use tessera_storage::pixels::{Inventory, SiteKey};

use super::packs::modified_ns;
use crate::backup::journal::JOURNAL;
use crate::backup::snapshot::ChunkId;
use crate::backup::source::{self, PACKS, SourceFile};
use crate::member::{Member, epochs};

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
    /// Verifies the records that overlap `ranges`, and returns the damage to those that are still needed.
    fn flaws(&self, pack: u64, ranges: &[Range<u64>]) -> anyhow::Result<Vec<Range<u64>>>;
    /// Everything but the packs, in the order that [`source`] explains.
    fn capture(&self, target: &str) -> anyhow::Result<Captured>;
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
    fn add<E: std::error::Error + Send + Sync + 'static>(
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

    fn flaws(&self, pack: u64, ranges: &[Range<u64>]) -> anyhow::Result<Vec<Range<u64>>> {
        let inventory = Inventory::new(&self.home.pixels(), SiteKey::new(*self.secrets.site), &**self.archive.engine());
        let flaws = inventory.check(pack, &|record| overlaps(ranges, record))?.into_iter();
        Ok(flaws.filter(|flaw| flaw.is_needed && overlaps(ranges, &flaw.range)).map(|flaw| flaw.range).collect())
    }

    fn capture(&self, target: &str) -> anyhow::Result<Captured> {
        let (home, federation) = (&self.home, self.replica.federation());
        let mut skipped = source::databases(home, federation)?;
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
