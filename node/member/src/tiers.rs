//! Evicts old packs whose off-site copies have been read back, and keeps sampling those copies afterwards.

mod healing;
mod redaction;
mod sources;

use std::collections::{BTreeMap, BTreeSet};
use std::io::Read;
use std::path::PathBuf;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context, ensure};
use tessera_archive::cold::{RemoteCopy, Remotes};
use tessera_archive::pin::Pin;
use tessera_base::config::{Config, OffSiteConfig};
use tessera_base::home::Home;
use tessera_base::{locked, say};
use tessera_site::catalogue::{cache, copies};
use tessera_storage::pixels::{ObjectHash, StoreError, Stub};
use zeroize::Zeroizing;

use self::healing::Healing;
use crate::backup::packs::path_of;
use crate::backup::repository::{Damaged, Repository, unless_damaged};
use crate::backup::snapshot::{Chunk, ChunkId, File};
use crate::member::Member;
use crate::off_site;

const SAMPLE_INTERVAL: Duration = Duration::from_secs(3600);
/// A pack that was read back in vain waits for this many steps, because downloads may be charged for.
const RETRY_STEPS: u32 = 60;
/// A step ends after so many packs that are not ready, and the next one continues there.
const POSTPONED_MAX: usize = 8;
/// Reads report so many damaged chunks between two steps.
const DAMAGED_MAX: usize = 1024;

type Opener = Box<dyn Fn(&OffSiteConfig) -> anyhow::Result<Repository> + Send + Sync>;

/// The off-site copies, each opened at its first use.
struct Repositories {
    configs: Vec<OffSiteConfig>,
    opener: Opener,
    open: Mutex<BTreeMap<String, Arc<Repository>>>,
    /// Chunks that reads have found damaged, until healing takes them.
    damaged: Mutex<BTreeSet<ChunkId>>,
}

impl Repositories {
    fn new(config: &Config, opener: Opener) -> Arc<Self> {
        Arc::new(Self { configs: config.off_site.clone(), opener, open: Mutex::default(), damaged: Mutex::default() })
    }

    /// Reopens the repository after an error, which also picks up a new secret key.
    fn with<T>(&self, name: &str, work: impl FnOnce(&Repository) -> anyhow::Result<T>) -> anyhow::Result<T> {
        let config = self.configs.iter().find(|it| it.name == name);
        let config = config.context("no [[off_site]] section has this name any more; add it again")?;
        let known = locked(&self.open).get(name).cloned();
        let repository = known.map_or_else(|| (self.opener)(config).map(Arc::new), Ok)?;
        locked(&self.open).insert(name.to_owned(), repository.clone());
        work(&repository).inspect_err(|_| drop(locked(&self.open).remove(name)))
    }
}

impl Remotes for Repositories {
    fn read_chunk(&self, name: &str, id: [u8; 32], bytes: u32) -> anyhow::Result<Vec<u8>> {
        let mut content = Vec::new();
        let read = self.with(name, |repository| repository.read_chunk(&Chunk { id, bytes }, &mut content));
        let mut damaged = locked(&self.damaged);
        if read.as_ref().is_err_and(|error| error.is::<Damaged>()) && damaged.len() < DAMAGED_MAX {
            damaged.insert(id);
        }
        read.map(|()| content)
    }
}

/// The copies that can be read before the node has connected to its peers: all but the partners.
pub fn direct_remotes(home: &Home, config: &Config, site_key: &[u8; 32]) -> Arc<dyn Remotes> {
    let (home, key) = (home.clone(), Zeroizing::new(*site_key));
    Repositories::new(config, Box::new(move |config| off_site::open_at(&home, &key, config)))
}

/// Finding the packs in use reads every object of every copy. That takes one part in so many of an idle evictor's time.
const SCAN_SHARE: u32 = 100;

struct Evictor {
    member: Arc<Member>,
    repositories: Arc<Repositories>,
    interval: Duration,
    sampled_at: Option<Instant>,
    last_pack: u64,
    /// How long the last step took to find the packs in use.
    scanned_for: Duration,
    /// When and why packs could not be evicted.
    failed: BTreeMap<u64, (Instant, String)>,
    /// When and why packs could not be redacted.
    unredacted: BTreeMap<u64, (Instant, String)>,
    healing: Healing,
}

pub async fn run(member: Arc<Member>) -> anyhow::Result<()> {
    let weak = Arc::downgrade(&member);
    let opener = move |config: &OffSiteConfig| off_site::open(&weak.upgrade().context("the node is stopping")?, config);
    let repositories = Repositories::new(&member.config, Box::new(opener));
    member.archive.cold().set_remotes(repositories.clone());
    let mut pause = Duration::from_millis(member.config.archive.compaction_interval_ms);
    let mut evictor = Evictor {
        member,
        repositories,
        interval: pause,
        sampled_at: None,
        last_pack: 0,
        scanned_for: Duration::ZERO,
        failed: BTreeMap::new(),
        unredacted: BTreeMap::new(),
        healing: Healing::default(),
    };
    loop {
        tokio::time::sleep(pause).await;
        (pause, evictor) = tokio::task::spawn_blocking(move || (evictor.step(), evictor)).await?;
    }
}

impl Evictor {
    /// Returns the pause before the next step.
    fn step(&mut self) -> Duration {
        let outcome = self.sample().and_then(|()| self.evict_one());
        let mut healing = std::mem::take(&mut self.healing);
        let healed = self.heal_one(&mut healing);
        let healed = healed.inspect_err(|error| tracing::warn!(error = say::whole(error), "failed to heal the copies"));
        self.healing = healing;
        let redacted = self.redact_one();
        let [failure, unredacted] = [&self.failed, &self.unredacted]
            .map(|packs| packs.first_key_value().map(|(pack, (_, why))| format!("pack {pack}: {why}")));
        let cold = self.member.archive.cold();
        cold.set_eviction_failure(outcome.as_ref().err().map(say::whole).or(failure));
        cold.set_redaction_failure(redacted.as_ref().err().map(say::whole).or(unredacted));
        if outcome.unwrap_or(false) || redacted.unwrap_or(false) || healed.unwrap_or(false) {
            return Duration::ZERO;
        }
        cold.retry_failures();
        (self.scanned_for * SCAN_SHARE).clamp(self.interval, self.interval * 30)
    }

    /// Reads one random chunk of an evicted pack from each of its copies. A failure becomes a warning.
    fn sample(&mut self) -> anyhow::Result<()> {
        if self.sampled_at.is_some_and(|at| at.elapsed() < SAMPLE_INTERVAL) {
            return Ok(());
        }
        self.sampled_at = Some(Instant::now());
        let (archive, random) = (&self.member.archive, || rand::random::<u32>() as usize);
        let packs = archive.pixels().evicted_packs()?;
        let Some(pack) = packs.get(random() % packs.len().max(1)) else { return Ok(()) };
        let Some(stub) = archive.pixels().stub(*pack)? else { return Ok(()) };
        for RemoteCopy { name, chunks } in RemoteCopy::of_locator(&stub.locator)? {
            if let Some(&(id, bytes)) = chunks.get(random() % chunks.len().max(1)) {
                drop(archive.cold().download(&name, id, bytes));
            }
        }
        Ok(())
    }

    fn path(&self, pack: u64) -> PathBuf {
        self.member.home.root().join(path_of(pack))
    }

    /// Returns whether a pack was evicted.
    fn evict_one(&mut self) -> anyhow::Result<bool> {
        let Some(days) = self.member.config.tiers.evict_after_days else { return Ok(false) };
        let began = Instant::now();
        let mut packs = self.member.archive.pixels().complete_packs()?;
        self.failed.retain(|pack, _| packs.binary_search(pack).is_ok());
        let passed = packs.partition_point(|pack| *pack <= self.last_pack);
        packs.rotate_left(passed);
        let age = |pack: u64| self.path(pack).metadata().ok()?.modified().ok()?.elapsed().ok();
        let is_due = |pack: &u64| {
            self.failed.get(pack).is_none_or(|(at, _)| at.elapsed() / RETRY_STEPS >= self.interval)
                && age(*pack).is_some_and(|age| age.as_secs() / 86_400 >= u64::from(days))
        };
        let due: Vec<u64> = packs.into_iter().filter(is_due).take(POSTPONED_MAX).collect();
        let in_use = if due.is_empty() { BTreeSet::new() } else { self.packs_of_working_copies()? };
        self.scanned_for = began.elapsed();
        for pack in due {
            self.last_pack = pack;
            self.failed.remove(&pack);
            match if in_use.contains(&pack) { Ok(false) } else { self.evict(pack) } {
                Ok(true) => return Ok(true),
                Ok(false) => {}
                Err(error) => drop(self.failed.insert(pack, (Instant::now(), say::whole(&error)))),
            }
        }
        Ok(false)
    }

    /// Working copies and images cached from a PACS expire, and an evicted pack is never compacted.
    fn packs_of_working_copies(&self) -> anyhow::Result<BTreeSet<u64>> {
        let (archive, mut packs) = (&self.member.archive, BTreeSet::new());
        for copy in copies::all(archive.catalogue().view())? {
            for object in copies::objects(archive.catalogue().view(), &copy.id, None)? {
                packs.extend(archive.pixels().pack_of(&ObjectHash::blake3(object.hash))?);
            }
        }
        for usage in cache::usages(archive.catalogue().view())? {
            for hash in cache::cached_hashes(archive.catalogue().view(), &usage.study)? {
                packs.extend(archive.pixels().pack_of(&ObjectHash::blake3(hash))?);
            }
        }
        Ok(packs)
    }

    /// Every configured copy must hold the whole pack first: none can receive it afterwards.
    fn shipped(&self, pack: u64, bytes: u64) -> anyhow::Result<Option<Vec<(String, File)>>> {
        let mut configs: Vec<_> = self.member.config.off_site.iter().collect();
        configs.sort_by_key(|it| it.partner.is_some());
        let is_blanked = !self.member.archive.pixels().blank_ranges(pack)?.is_empty();
        let modified_ns = self.path(pack).metadata()?.modified()?.duration_since(std::time::UNIX_EPOCH)?.as_nanos();
        let is_current =
            |file: &File| file.bytes() == bytes && (!is_blanked || u128::from(file.modified_ns) == modified_ns);
        let find = |OffSiteConfig { name, .. }: &OffSiteConfig| -> anyhow::Result<_> {
            if off_site::is_resending(&self.member.home, name, pack) {
                return Ok(None);
            }
            let file = self.repositories.with(name, |it| it.newest_pack(pack));
            let file = file.with_context(|| format!("cannot read the continuous copy {name}"))?;
            Ok(file.filter(is_current).map(|file| (name.clone(), file)))
        };
        configs.into_iter().map(find).collect()
    }

    /// Returns false if the pack is not ready.
    fn evict(&self, pack: u64) -> anyhow::Result<bool> {
        let (pixels, directory) = (self.member.archive.pixels(), self.member.home.pixels());
        let usage = pixels.usage(pack)?;
        // Compaction will take a pack that is mostly deleted objects.
        if usage.live_bytes * 2 <= usage.bytes || Pin::unless_backing_up(&directory)?.is_none() {
            return Ok(false);
        }
        let Some(shipped) = self.shipped(pack, usage.bytes)? else { return Ok(false) };
        ensure!(pixels.verify_pack(pack)?, "it is damaged; run `tessera repair`");
        let copies = shipped.iter().map(|(name, file)| self.read_back(pack, name, file));
        let copies = copies.collect::<anyhow::Result<Vec<_>>>()?;
        // Chunk IDs are random, so equal ones are one copy under two names.
        let distinct = copies.iter().map(|copy| &copy.chunks).collect::<BTreeSet<_>>().len();
        ensure!(distinct >= self.member.config.tiers.copies_min(), "two [[off_site]] sections name the same place");
        let _pin = Pin::wait(&directory)?;
        ensure!(self.shipped(pack, usage.bytes)? == Some(shipped), "a continuous copy changed while it was read back");
        match pixels.evict(&Stub { pack, bytes: usage.bytes, locator: RemoteCopy::locator(&copies) }) {
            Err(StoreError::PackInUse { .. }) => return Ok(false),
            evicted => evicted?,
        }
        tracing::info!(pack, bytes = usage.bytes, "pack evicted");
        Ok(true)
    }

    /// Compares every byte of a copy with the pack. A chunk that fails is sent again.
    fn read_back(&self, pack: u64, name: &str, file: &File) -> anyhow::Result<RemoteCopy> {
        let (mut local, mut is_intact) = (std::fs::File::open(self.path(pack))?, true);
        for chunk in &file.chunks {
            let mut expected = vec![0; chunk.bytes as usize];
            local.read_exact(&mut expected)?;
            let read = unless_damaged(self.repositories.read_chunk(name, chunk.id, chunk.bytes));
            if read.with_context(|| format!("cannot read the continuous copy {name}"))? != Some(expected) {
                off_site::resend(&self.member.home, name, pack, chunk);
                is_intact = false;
            }
        }
        ensure!(is_intact, "it is damaged in the continuous copy {name}, and is being sent again");
        Ok(RemoteCopy { name: name.to_owned(), chunks: file.chunks.iter().map(|it| (it.id, it.bytes)).collect() })
    }
}
