//! Heals a running node's damaged packs from its backups and off-site copies.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use anyhow::Context;
use tessera_api::ledger::{RepairCall, RepairDone};
use tessera_archive::pin::Pin;
use tessera_base::{locked, say};
use tessera_storage::pixels::{DamagedPack, PackCopy, PixelStore, ScrubCursor};

use crate::backup::packs::spans;
use crate::backup::repository::{Passphrase, Repository, unless_damaged};
use crate::backup::schedule;
use crate::backup::snapshot::{ChunkId, File};
use crate::images::leftovers;
use crate::member::Member;
use crate::off_site;

/// After so many unreadable chunks, a copy of a pack counts as unreachable.
const BAD_CHUNKS_MAX: usize = 3;
/// The newest snapshots of each repository that are searched.
const SNAPSHOTS_MAX: usize = 64;
const SEARCH_POLL: Duration = Duration::from_millis(500);
const RETRY_PAUSE: Duration = Duration::from_secs(3600);

/// Takes the images that a restore lacks, or found damaged, from the other copies and the backups. Ends once all of them have answered.
pub async fn after_restore(member: Arc<Member>) -> anyhow::Result<()> {
    while member.archive.missing_images().is_searching {
        tokio::time::sleep(SEARCH_POLL).await;
    }
    let flawed = leftovers::flawed(&member.home);
    for &pack in &flawed {
        let pixels = member.archive.pixels().clone();
        if let Err(error) = tokio::task::spawn_blocking(move || pixels.verify_pack(pack)).await? {
            tracing::warn!(%error, pack, "failed to verify a restored pack");
        }
    }
    while member.archive.pixels().has_lacking() || !flawed.is_empty() {
        let (member, call) = (member.clone(), RepairCall { from: None, passphrase_file: None, check_all: false });
        let done = tokio::task::spawn_blocking(move || repair(&member, &call, 1)).await?;
        let Some(error) = done.map_or_else(|it| Some(say::whole(&it)), |mut it| it.failures.pop()) else { break };
        tracing::warn!(error, "failed to look for missing images in a copy or backup; will retry");
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    leftovers::forget_flawed(&member.home)
}

/// Blocks.
pub fn run(member: &Arc<Member>, call: &RepairCall) -> anyhow::Result<RepairDone> {
    repair(member, call, SNAPSHOTS_MAX)
}

fn repair(member: &Arc<Member>, call: &RepairCall, snapshots: usize) -> anyhow::Result<RepairDone> {
    let (pixels, mut done) = (member.archive.pixels(), RepairDone::default());
    if call.check_all {
        pixels.local_packs(ScrubCursor::default())?.iter().try_for_each(|it| pixels.verify_pack(it.0).map(drop))?;
    }
    let _pin = Pin::wait(&member.home.pixels())?;
    pixels.census()?;
    let (mut repositories, mut next) = (Vec::new(), 0);
    for opened in sources(member, call) {
        match opened {
            Ok(repository) => repositories.push(Arc::new(repository)),
            Err(error) => done.failures.push(say::whole(&error)),
        }
    }
    done.sources = repositories.len();
    while let packs = pixels.survey(next)?
        && !packs.is_empty()
    {
        for mut damaged in packs {
            let lost = damaged.lost.len();
            for repository in &repositories {
                let failure = heal(pixels, repository, snapshots, &mut damaged).err();
                done.failures.extend(failure.map(|error| format!("pack {}: {}", damaged.pack, say::whole(&error))));
            }
            done.healed_objects += lost - damaged.lost.len();
            done.healed_packs += usize::from(damaged.flaws.is_empty());
            done.damaged_packs += usize::from(!damaged.flaws.is_empty());
            next = damaged.pack + 1;
        }
    }
    member.archive.find_damaged_studies()?;
    done.damaged_studies = member.archive.damaged_studies().into_iter().map(|it| it.study).collect();
    done.needs_restart = done.damaged_packs == 0 && !pixels.damages(1)?.is_empty();
    tracing::info!(done.healed_objects, done.damaged_packs, "repair finished");
    Ok(done)
}

/// The named backups, or else the regular ones and then each off-site copy.
fn sources(member: &Arc<Member>, call: &RepairCall) -> Vec<anyhow::Result<Repository>> {
    let configured = member.config.backup.as_ref();
    let open = |directory: &Path| {
        let usual = configured.filter(|it| it.to == directory).and_then(|it| it.passphrase_file.as_deref());
        let passphrase = call.passphrase_file.as_deref().or(usual).map(Passphrase::read).transpose()?;
        Repository::open(directory, passphrase.as_ref())
    };
    if let Some(directory) = &call.from {
        return vec![open(directory)];
    }
    let regular = configured.map(|it| it.to.clone()).or(schedule::state(&member.home).directory);
    let copies = member.config.off_site.iter();
    let copies = copies.map(|it| off_site::open(member, it).with_context(|| format!("continuous copy {}", it.name)));
    regular.as_deref().map(open).into_iter().chain(copies).collect()
}

/// So many of the newest snapshots, and the preserved ones, which have what a restored node never had.
fn searched(repository: &Repository, count: usize) -> anyhow::Result<Vec<String>> {
    let mut names = Vec::from_iter(repository.snapshots()?.into_iter().rev().take(count));
    if let Some(newest) = names.first().filter(|_| repository.directory().is_none()) {
        let preserved = unless_damaged(repository.read_manifest(newest))?.unwrap_or_default().preserved;
        names.extend(preserved.into_iter().rev());
    }
    Ok(names)
}

/// Tries each version of the pack, newest first. A snapshot from before it was compressed has the pack that it replaced.
fn heal(
    pixels: &PixelStore,
    repository: &Arc<Repository>,
    snapshots: usize,
    damaged: &mut DamagedPack,
) -> anyhow::Result<()> {
    if damaged.flaws.is_empty() {
        return Ok(());
    }
    let (mut tried, mut failures) = (Vec::new(), Vec::new());
    let packs = Vec::from_iter([damaged.pack].into_iter().chain(pixels.converted_from(damaged.pack)?));
    let names = searched(repository, snapshots)?;
    for (name, &pack) in names.iter().flat_map(|name| packs.iter().map(move |pack| (name, pack))) {
        let attempt = repository.pack(name, pack).and_then(|file| {
            let Some(file) = file.filter(|file| !tried.contains(&file.chunks)) else { return Ok(()) };
            tried.push(file.chunks.clone());
            let copy = StoredPack { repository: repository.clone(), file, reading: Mutex::default() };
            let repair = if pack == damaged.pack { PixelStore::repair } else { PixelStore::repair_from_original };
            Ok(repair(pixels, damaged, Box::new(copy))?)
        });
        failures.extend(attempt.err());
        if damaged.flaws.is_empty() {
            return Ok(());
        }
        if failures.len() == BAD_CHUNKS_MAX * packs.len() {
            break;
        }
    }
    failures.pop().map_or(Ok(()), Err)
}

/// A pack in a repository. A damaged chunk reads as zeros, so that the records in the others are still found.
struct StoredPack {
    repository: Arc<Repository>,
    file: File,
    reading: Mutex<Reading>,
}

#[derive(Default)]
struct Reading {
    /// The last two chunks: a record is read twice, and may span them.
    recent: [(Option<ChunkId>, Vec<u8>); 2],
    bad: BTreeSet<ChunkId>,
}

impl PackCopy for StoredPack {
    fn bytes(&self) -> u64 {
        self.file.bytes()
    }

    fn read_at(&self, out: &mut [u8], offset: u64) -> Result<(), String> {
        let Reading { recent, bad } = &mut *locked(&self.reading);
        for (span, chunk) in spans(&self.file).into_iter().zip(&self.file.chunks) {
            let (start, end) = (span.start.max(offset), span.end.min(offset + out.len() as u64));
            if start >= end {
                continue;
            }
            if recent[0].0 != Some(chunk.id) {
                recent.swap(0, 1);
            }
            let (id, content) = &mut recent[0];
            if id.replace(chunk.id) != Some(chunk.id)
                && let Err(error) = self.repository.read_chunk(chunk, content)
            {
                tracing::warn!(error = say::whole(&error), "failed to read a chunk for the repair");
                *content = vec![0; chunk.bytes as usize];
                if bad.insert(chunk.id) && bad.len() > BAD_CHUNKS_MAX {
                    return Err(say::whole(&error));
                }
            }
            let part = content.get((start - span.start) as usize..(end - span.start) as usize);
            out[(start - offset) as usize..(end - offset) as usize]
                .copy_from_slice(part.ok_or("a chunk is too short")?);
        }
        Ok(())
    }
}
