//! Reads evicted packs from their off-site copies, a chunk at a time, through a bounded cache.

mod cache;
pub mod pending;

use std::collections::{BTreeMap, VecDeque};
use std::path::Path;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};
use tessera_base::config::Config;
use tessera_base::{locked, say};
use tessera_consensus::wire::{decode, encode};
use tessera_site::catalogue::{self, ObjectRecord};
use tessera_site::text::Message;
use tessera_site::{in_english, message};
use tessera_storage::pixels::{ColdTier, ObjectHash, StoreError};
use tokio::sync::Notify;

use self::cache::ChunkCache;
use crate::Archive;

/// After a failure, reads of that copy fail at once for this long, so that a study's images do not each wait for it.
const BACKOFF: Duration = Duration::from_secs(2);
/// Downloads at a time. Readers of one chunk share a slot, and so one download.
const DOWNLOADS_MAX: usize = 16;
const PREFETCHES_MAX: usize = 256;

/// One copy of an evicted pack. A stub's locator is the postcard encoding of a list of these, so the fields are frozen.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoteCopy {
    /// The name that the off-site copy had at the eviction.
    pub name: String,
    /// The IDs and sizes of the pack's chunks.
    pub chunks: Vec<([u8; 32], u32)>,
}

impl RemoteCopy {
    pub fn locator(copies: &[Self]) -> Vec<u8> {
        encode(&copies)
    }

    pub fn of_locator(locator: &[u8]) -> anyhow::Result<Vec<Self>> {
        Ok(decode("locator", locator, locator.len())?)
    }

    /// The chunk that holds a byte of the pack, and that byte's offset in it.
    pub fn chunk_at(&self, mut offset: u64) -> Option<([u8; 32], u32, usize)> {
        for &(id, bytes) in &self.chunks {
            match offset.checked_sub(bytes.into()) {
                Some(rest) => offset = rest,
                None => return Some((id, bytes, offset as usize)),
            }
        }
        None
    }
}

/// The off-site copies.
pub trait Remotes: Send + Sync {
    /// Downloads and verifies a chunk. Blocks.
    fn read_chunk(&self, name: &str, id: [u8; 32], bytes: u32) -> anyhow::Result<Vec<u8>>;
}

struct Failure {
    at: Instant,
    chunk: ([u8; 32], u32),
    why: String,
}

pub struct Cold {
    remotes: Mutex<Option<Arc<dyn Remotes>>>,
    cache: ChunkCache,
    downloads: [Mutex<()>; DOWNLOADS_MAX],
    /// Each copy's last failure, until that chunk has been read.
    failures: Mutex<BTreeMap<String, Failure>>,
    eviction_failure: Mutex<Option<String>>,
    redaction_failure: Mutex<Option<String>>,
    /// The UIDs of the studies to prefetch.
    wanted: Mutex<VecDeque<String>>,
    wake: Notify,
}

impl Cold {
    pub(crate) fn new(pixels: &Path, config: &Config, remotes: Option<Arc<dyn Remotes>>) -> Arc<Self> {
        let reserve = config.archive.free_bytes_min.saturating_mul(2);
        Arc::new(Self {
            remotes: Mutex::new(remotes),
            cache: ChunkCache::new(pixels.join("cache"), config.tiers.cache_bytes, reserve),
            downloads: Default::default(),
            failures: Mutex::default(),
            eviction_failure: Mutex::default(),
            redaction_failure: Mutex::default(),
            wanted: Mutex::default(),
            wake: Notify::new(),
        })
    }

    pub fn set_remotes(&self, remotes: Arc<dyn Remotes>) {
        *locked(&self.remotes) = Some(remotes);
    }

    pub fn set_eviction_failure(&self, why: Option<String>) {
        *locked(&self.eviction_failure) = why;
    }

    pub fn set_redaction_failure(&self, why: Option<String>) {
        *locked(&self.redaction_failure) = why;
    }

    pub fn uncache(&self, id: &[u8; 32]) {
        self.cache.discard(id);
    }

    pub fn cached_bytes(&self) -> u64 {
        self.cache.bytes()
    }

    pub(crate) fn read_warning(&self, name: &str) -> Option<Message> {
        let why = locked(&self.failures).get(name)?.why.clone();
        Some(message!("evicted images cannot be read from the continuous copy {name}: {why}"))
    }

    fn read_warnings(&self) -> Vec<Message> {
        let names = Vec::from_iter(locked(&self.failures).keys().cloned());
        names.iter().filter_map(|name| self.read_warning(name)).collect()
    }

    pub fn coded_warnings(&self) -> Vec<Message> {
        let eviction = locked(&self.eviction_failure).as_ref().map(|why| message!("old images are not evicted: {why}"));
        let redaction =
            locked(&self.redaction_failure).as_ref().map(|why| message!("deleted images are still off site: {why}"));
        self.read_warnings().into_iter().chain(eviction).chain(redaction).collect()
    }

    in_english!(warnings(&self) -> Vec<String> = coded_warnings);

    /// Downloads a chunk without the cache, and records the outcome for [`Self::warnings`].
    pub fn download(&self, name: &str, id: [u8; 32], bytes: u32) -> Result<Vec<u8>, String> {
        let remotes = locked(&self.remotes).clone().ok_or("the continuous copies are not open")?;
        let read = remotes.read_chunk(name, id, bytes).map_err(|error| say::whole(&error));
        let mut failures = locked(&self.failures);
        match &read {
            Ok(_) => failures.retain(|copy, failure| copy != name || failure.chunk.0 != id),
            Err(why) => {
                let failure = Failure { at: Instant::now(), chunk: (id, bytes), why: why.clone() };
                if failures.insert(name.to_owned(), failure).is_none() {
                    tracing::warn!(name, why, "failed to read evicted images");
                }
            }
        }
        read
    }

    /// Repeats the reads that failed, so that their warnings end with the outage. Blocks.
    pub fn retry_failures(&self) {
        let failed: Vec<_> = locked(&self.failures).iter().map(|(name, it)| (name.clone(), it.chunk)).collect();
        failed.into_iter().for_each(|(name, (id, bytes))| drop(self.download(&name, id, bytes)));
    }

    /// Reads up to the end of one chunk, and returns how many bytes that were.
    fn read_cached(&self, copy: &RemoteCopy, out: &mut [u8], offset: u64) -> Option<usize> {
        let (id, bytes, within) = copy.chunk_at(offset)?;
        let count = out.len().min(bytes as usize - within);
        self.cache.read(&id, &mut out[..count], within as u64).then_some(count)
    }

    fn read_remote(&self, copy: &RemoteCopy, out: &mut [u8], offset: u64) -> Option<usize> {
        let (id, bytes, within) = copy.chunk_at(offset)?;
        let _slot = locked(&self.downloads[usize::from(id[31]) % DOWNLOADS_MAX]);
        if let Some(count) = self.read_cached(copy, out, offset) {
            return Some(count);
        }
        if locked(&self.failures).get(&copy.name).is_some_and(|failure| failure.at.elapsed() < BACKOFF) {
            return None;
        }
        let (content, count) = (self.download(&copy.name, id, bytes).ok()?, out.len().min(bytes as usize - within));
        out[..count].copy_from_slice(content.get(within..within + count)?);
        if let Err(error) = self.cache.put(&id, &content) {
            tracing::warn!(%error, "failed to cache evicted images");
        }
        Some(count)
    }

    /// Queues one of this site's studies for the cache. It is only a hint: a full queue or a restart drops it.
    pub fn prefetch(&self, study_uid: &str) {
        let mut wanted = locked(&self.wanted);
        if wanted.len() < PREFETCHES_MAX && !wanted.iter().any(|it| it == study_uid) {
            wanted.push_back(study_uid.to_owned());
            self.wake.notify_one();
        }
    }
}

impl ColdTier for Cold {
    fn read_at(&self, locator: &[u8], out: &mut [u8], offset: u64) -> Result<(), String> {
        let (mut copies, mut done) = (RemoteCopy::of_locator(locator).map_err(|error| error.to_string())?, 0);
        copies.sort_by_cached_key(|copy| locked(&self.failures).get(&copy.name).map(|failure| failure.at));
        while done < out.len() {
            let (rest, at) = (&mut out[done..], offset + done as u64);
            let cached = copies.iter().find_map(|copy| self.read_cached(copy, rest, at));
            let count = cached.or_else(|| copies.iter().find_map(|copy| self.read_remote(copy, rest, at)));
            done += count.ok_or_else(|| Message::join(self.read_warnings(), "; ").to_string())?;
        }
        Ok(())
    }
}

impl Archive {
    pub fn cold(&self) -> &Cold {
        &self.cold
    }

    pub fn pending(&self) -> &pending::Pending {
        &self.pending
    }

    /// Fails if evicted objects cannot be read, so that a gateway says so before it starts to answer. It tries the first,
    /// the last and the documents; during an outage, all. Blocks.
    pub fn check_available(&self, objects: &[ObjectRecord]) -> Result<(), StoreError> {
        let hash = |object: &ObjectRecord| ObjectHash::blake3(object.hash);
        let cold: Vec<_> = objects.iter().filter(|it| self.pixels.is_cold(&hash(it)) == Ok(true)).collect();
        let has_outage = self.pending.has_outage() || {
            let failures = locked(&self.cold.failures);
            !failures.is_empty() && self.config.off_site.iter().all(|it| failures.contains_key(&it.name))
        };
        for (index, object) in cold.iter().enumerate() {
            if has_outage || index == 0 || index + 1 == cold.len() || catalogue::moves::is_document(object) {
                self.pixels.read_range(&hash(object), object.size.saturating_sub(1), object.size.min(1))?;
            }
        }
        Ok(())
    }

    /// One study may fill half of the cache.
    fn prefetch_study(&self, study_uid: &str) -> anyhow::Result<()> {
        let mut room = self.config.tiers.cache_bytes / 2;
        for object in catalogue::objects_of(self.catalogue.view(), study_uid, None)? {
            let hash = ObjectHash::blake3(object.hash);
            if self.pixels.is_cold(&hash)? {
                // Opening an object already caches a chunk, so none is tried after the first that does not fit.
                let mut reader = self.pixels.reader(&hash)?;
                let Some(left) = room.checked_sub(reader.stored_bytes()) else { break };
                std::io::copy(&mut reader, &mut std::io::sink())?;
                room = left;
            }
        }
        Ok(())
    }
}

/// Works through the queue of [`Cold::prefetch`].
pub async fn run_prefetches(archive: Arc<Archive>) -> anyhow::Result<()> {
    loop {
        let next = locked(&archive.cold.wanted).pop_front();
        let Some(study) = next else {
            archive.cold.wake.notified().await;
            continue;
        };
        let archive = archive.clone();
        if let Err(error) = tokio::task::spawn_blocking(move || archive.prefetch_study(&study)).await? {
            tracing::warn!(error = say::whole(&error), "failed to prefetch an evicted study");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_locator_format_is_frozen() {
        let copies = [RemoteCopy { name: "s3".into(), chunks: vec![([7; 32], 300)] }];
        let stored = [&b"\x01\x02s3\x01"[..], &[7; 32], b"\xac\x02"].concat();
        assert_eq!(RemoteCopy::locator(&copies), stored);
        assert_eq!(RemoteCopy::of_locator(&stored).expect("a locator"), copies);
    }
}
