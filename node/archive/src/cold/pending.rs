//! Reads the packs that a restore has not copied back yet. They have no stubs, so their chunks are looked up on demand.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::{Arc, Mutex, OnceLock};
use std::time::Instant;

use tessera_base::config::Config;
use tessera_base::{locked, say};
use tessera_site::text::Message;
use tessera_storage::pixels::ColdTier;

use super::{BACKOFF, Cold, RemoteCopy, Remotes};

/// Packs whose chunks are remembered.
const LOCATORS_MAX: usize = 1024;

type Locator = Arc<Vec<u8>>;

/// The copies and backups that may hold pending packs.
pub trait Sources: Remotes {
    /// The one that the node was restored from comes first.
    fn names(&self) -> Vec<String>;

    /// A pack's chunks in one source; none if it lacks the pack. Blocks.
    fn locate(&self, name: &str, pack: u64) -> anyhow::Result<RemoteCopy>;
}

/// How far copying back has come.
#[derive(Clone, Default)]
#[non_exhaustive]
pub struct Progress {
    pub packs: u64,
    pub bytes: u64,
    pub failure: Option<Message>,
}

/// The pixel store's cold tier.
pub struct Pending {
    evicted: Arc<Cold>,
    preferred: OnceLock<Arc<dyn ColdTier>>,
    /// Apart from `evicted`, so that its failures and its cache end with the restore.
    reader: Arc<Cold>,
    sources: Mutex<Option<Arc<dyn Sources>>>,
    located: Mutex<BTreeMap<(String, u64), Locator>>,
    /// The sources whose last read failed.
    failed_at: Mutex<BTreeMap<String, Instant>>,
    pub progress: Mutex<Progress>,
}

impl Pending {
    pub(crate) fn new(pixels: &Path, config: &Config, evicted: Arc<Cold>) -> Arc<Self> {
        let (sources, located, failed_at, progress) = Default::default();
        let reader = Cold::new(&pixels.join("cache"), config, None);
        Arc::new(Self { evicted, preferred: OnceLock::new(), reader, sources, located, failed_at, progress })
    }

    /// Evicted packs are read from this tier instead, and pending ones from it first.
    pub fn prefer(&self, tier: Arc<dyn ColdTier>) {
        self.preferred.get_or_init(|| tier);
    }

    pub fn set_sources(&self, sources: Arc<dyn Sources>) {
        self.reader.set_remotes(sources.clone());
        *locked(&self.sources) = Some(sources);
    }

    /// No pack is pending any more. The sources stay, for readers that have begun.
    pub fn finish(&self) {
        self.reader.cache.clear();
        locked(&self.located).clear();
        locked(&self.failed_at).clear();
        *locked(&self.progress) = Progress::default();
    }

    pub(super) fn has_outage(&self) -> bool {
        let (names, failed) = (locked(&self.sources).as_ref().map(|it| it.names()), locked(&self.failed_at));
        !failed.is_empty() && names.is_some_and(|names| names.iter().all(|name| failed.contains_key(name)))
    }

    fn locator(&self, sources: &dyn Sources, name: &str, pack: u64) -> Result<Locator, String> {
        let key = (name.to_owned(), pack);
        if let Some(known) = locked(&self.located).get(&key) {
            return Ok(known.clone());
        }
        if locked(&self.failed_at).get(name).is_some_and(|at| at.elapsed() < BACKOFF) {
            return Err(name.to_owned());
        }
        let copy = sources.locate(name, pack).map_err(|error| {
            locked(&self.failed_at).insert(name.to_owned(), Instant::now());
            say::whole(&error)
        })?;
        let (locator, mut located) = (Arc::new(RemoteCopy::locator(&[copy])), locked(&self.located));
        if located.len() >= LOCATORS_MAX {
            located.clear();
        }
        located.insert(key, locator.clone());
        Ok(locator)
    }
}

impl ColdTier for Pending {
    fn read_at(&self, locator: &[u8], out: &mut [u8], offset: u64) -> Result<(), String> {
        match self.preferred.get() {
            Some(tier) => tier.read_at(locator, out, offset),
            None => self.evicted.read_at(locator, out, offset),
        }
    }

    fn read_pending(&self, pack: u64, out: &mut [u8], offset: u64) -> Result<(), String> {
        let Some(tier) = self.preferred.get() else { return self.read_sources(pack, out, offset) };
        tier.read_pending(pack, out, offset).or_else(|why| self.read_sources(pack, out, offset).or(Err(why)))
    }
}

impl Pending {
    fn read_sources(&self, pack: u64, out: &mut [u8], offset: u64) -> Result<(), String> {
        let sources = locked(&self.sources).clone().ok_or("the continuous copies are not open")?;
        let (mut names, mut failure) = (sources.names(), String::new());
        names.sort_by_cached_key(|name| locked(&self.failed_at).get(name).copied());
        for name in names {
            let read = self.locator(&*sources, &name, pack).and_then(|it| self.reader.read_at(&it, out, offset));
            let mut failed = locked(&self.failed_at);
            let Err(why) = read else {
                failed.remove(&name);
                return Ok(());
            };
            // Lacking this pack is no failure of the source.
            if let Some(at) = locked(&self.reader.failures).get(&name).map(|it| it.at) {
                failed.entry(name).and_modify(|known| *known = at.max(*known)).or_insert(at);
            }
            failure = why;
        }
        Err(failure)
    }
}
