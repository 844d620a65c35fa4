//! Uploads the new ends of files, several chunks at a time and within the bandwidth limit.

use std::collections::BTreeSet;
use std::fs;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::{Duration, Instant};

use anyhow::ensure;
use tessera_base::config::OffSiteConfig;
use tessera_base::home::Home;
use tessera_base::locked;
use tessera_base::workers;

use super::state::{Folder, State};
use crate::backup::manifest::{Chunks, Entry, pack_path};
use crate::backup::repository::Repository;
use crate::backup::snapshot::Chunk;
use crate::backup::source::SourceFile;
use crate::copy_progress::Shared;

/// Small enough to fetch for one cold image.
const CHUNK_BYTES: u64 = 4 << 20;
pub(super) const BATCH_CHUNKS: usize = 24;
pub(super) const BATCH_BYTES: u64 = BATCH_CHUNKS as u64 * CHUNK_BYTES;
/// Uploads at a time. On a limited link, more of them would delay the change log.
const STREAMS: usize = 8;
const LIMITED_STREAMS: usize = 3;
const TAIL_BYTES: u64 = 4096;

/// What the threads that work for one copy share.
pub(super) struct Target {
    pub config: OffSiteConfig,
    pub folder: Folder,
    pub progress: Arc<Shared>,
    /// The journal's files that the copy has.
    pub journal: Mutex<BTreeSet<String>>,
    state: Mutex<State>,
    /// When the bandwidth limit allows the next upload.
    free_at: Mutex<Instant>,
    stopped: (Mutex<bool>, Condvar),
}

impl Target {
    pub fn new(home: &Home, config: &OffSiteConfig) -> Self {
        let (folder, location) = (Folder::of(home, &config.name), config.location());
        let mut state = folder.load();
        if state.location != location {
            state = State { heads: state.heads, ..State::at(config) };
        }
        let (state, free_at) = (Mutex::new(state), Mutex::new(Instant::now()));
        Self {
            config: config.clone(),
            folder,
            progress: Arc::default(),
            journal: Mutex::default(),
            state,
            free_at,
            stopped: Default::default(),
        }
    }

    /// Reports to `progress`, which continues from the saved state.
    pub fn resume(self, home: &Home, progress: Arc<Shared>) -> Self {
        let State { log_bytes, mut replaced, .. } = self.state();
        // The conversion of a pack that is still here was interrupted.
        replaced.retain(|pack| !home.root().join(pack_path(*pack)).exists());
        progress.set(|it| {
            it.log_bytes = log_bytes;
            it.replaced.extend(replaced);
        });
        Self { progress, ..self }
    }

    pub fn interval(&self) -> Duration {
        Duration::from_millis(self.config.interval_ms)
    }

    pub fn state(&self) -> State {
        locked(&self.state).clone()
    }

    /// Also saves the replaced packs, which the conversion notes only in memory.
    pub fn update(&self, change: impl FnOnce(&mut State)) -> anyhow::Result<()> {
        let mut state = locked(&self.state);
        let mut changed = State { replaced: self.progress.get().replaced, ..state.clone() };
        change(&mut changed);
        if changed != *state {
            self.folder.save(&changed)?;
            *state = changed;
        }
        Ok(())
    }

    pub fn stop(&self) {
        *locked(&self.stopped.0) = true;
        self.stopped.1.notify_all();
    }

    /// Fails as soon as the node stops.
    pub fn wait_until(&self, time: Instant) -> anyhow::Result<()> {
        let pause = time.saturating_duration_since(Instant::now());
        let waited = self.stopped.1.wait_timeout_while(locked(&self.stopped.0), pause, |stopped| !*stopped);
        ensure!(!*waited.unwrap_or_else(PoisonError::into_inner).0, "the node is stopping");
        Ok(())
    }

    /// Counts an upload of this size, and returns when it may begin.
    pub fn reserve(&self, bytes: usize, now: Instant) -> Instant {
        self.progress.set(|it| it.written_bytes += bytes as u64);
        let Some(rate) = self.config.bytes_per_second else { return now };
        let mut free_at = locked(&self.free_at);
        let begins = now.max(*free_at);
        *free_at = begins + Duration::from_secs_f64(bytes as f64 / rate as f64);
        begins
    }
}

pub(super) fn read(source: &SourceFile, offset: u64, bytes: u64, content: &mut Vec<u8>) -> io::Result<()> {
    if content.len() < bytes as usize {
        // With room for the authentication tag.
        *content = vec![0; bytes as usize + ring::aead::MAX_TAG_LEN];
    }
    content.truncate(bytes as usize);
    match &source.content {
        Some(all) => (&all[offset as usize..]).read_exact(content),
        None => fs::File::open(&source.location)?.read_exact_at(content, offset),
    }
}

/// Identifies the bytes before `end`. Records of packs have random salts, and a database's tables never change.
pub(super) fn fingerprint(source: &SourceFile, end: u64) -> io::Result<[u8; 16]> {
    let (mut hasher, mut content) = (blake3::Hasher::new(), Vec::new());
    let extension = source.path.extension().and_then(|it| it.to_str());
    if extension == Some("sst") {
        hasher.update(&source.modified_ns.to_be_bytes());
    }
    let start = if matches!(extension, Some("pack" | "sst")) { end.saturating_sub(TAIL_BYTES) } else { 0 };
    for offset in (start..end).step_by(CHUNK_BYTES as usize) {
        read(source, offset, CHUNK_BYTES.min(end - offset), &mut content)?;
        hasher.update(&content);
    }
    let hash = hasher.finalize();
    Ok(std::array::from_fn(|index| hash.as_bytes()[index]))
}

/// A file, and the chunks of its beginning that the copy has.
pub(super) struct Job {
    pub pack: Option<u64>,
    pub source: SourceFile,
    pub chunks: Vec<Chunk>,
    /// Why the rest of the local file cannot be read.
    pub unreadable: Option<io::Error>,
}

impl Job {
    pub fn sent(&self) -> u64 {
        self.chunks.iter().map(|chunk| u64::from(chunk.bytes)).sum()
    }

    pub fn entry(&self) -> io::Result<Entry> {
        let (SourceFile { mode, modified_ns, .. }, bytes) = (&self.source, self.sent());
        let (fingerprint, chunks) = (fingerprint(&self.source, bytes)?, Chunks::Inline(self.chunks.clone()));
        Ok(Entry { bytes, mode: *mode, modified_ns: *modified_ns, fingerprint, is_evicted: false, chunks })
    }
}

pub(super) struct Uploader<'t> {
    pub target: &'t Target,
    pub repository: Repository,
    /// The serial number of the snapshot that is being written.
    pub serial: u32,
}

impl Uploader<'_> {
    /// How the IDs of this snapshot's chunks begin, so that those of an interrupted one can be found.
    pub fn id_prefix(&self) -> Vec<u8> {
        [self.serial.to_be_bytes(), self.target.state().writer.to_be_bytes()].concat()
    }

    pub fn put(&self, content: &mut Vec<u8>) -> anyhow::Result<Chunk> {
        self.target.wait_until(self.target.reserve(content.len(), Instant::now()))?;
        let (mut chunk, prefix) = (Chunk { id: rand::random(), bytes: content.len() as u32 }, self.id_prefix());
        chunk.id[..prefix.len()].copy_from_slice(&prefix);
        self.repository.write_chunk(&chunk, content)?;
        Ok(chunk)
    }

    /// Uploads the next chunks of the first jobs. Returns their size.
    pub fn advance(&self, jobs: &mut [Job]) -> anyhow::Result<u64> {
        let pieces = jobs.iter().enumerate().flat_map(|(index, job)| {
            (job.sent()..job.source.bytes).step_by(CHUNK_BYTES as usize).map(move |offset| (index, offset, None))
        });
        let mut pieces: Vec<(usize, u64, Option<io::Result<Chunk>>)> = pieces.take(BATCH_CHUNKS).collect();
        let unreadable_from = Mutex::new(vec![u64::MAX; jobs.len()]);
        let is_limited = self.target.config.bytes_per_second.is_some() || self.target.config.partner.is_some();
        let streams = pieces.len().min(if is_limited { LIMITED_STREAMS } else { STREAMS });
        workers::for_each_on(streams, pieces.iter_mut(), |(index, offset, outcome), content| {
            if locked(&unreadable_from)[*index] < *offset {
                return Ok(());
            }
            let source = &jobs[*index].source;
            *outcome = Some(match read(source, *offset, CHUNK_BYTES.min(source.bytes - *offset), content) {
                Ok(()) => Ok(self.put(content)?),
                Err(error) => {
                    locked(&unreadable_from)[*index] = *offset;
                    Err(error)
                }
            });
            Ok(())
        })?;
        let mut bytes = 0;
        for (index, outcome) in pieces.into_iter().filter_map(|(index, _, outcome)| Some((index, outcome?))) {
            match outcome {
                Ok(chunk) if jobs[index].unreadable.is_some() => self.repository.delete_chunk(&chunk.id)?,
                Ok(chunk) => {
                    bytes += u64::from(chunk.bytes);
                    jobs[index].chunks.push(chunk);
                }
                Err(error) => jobs[index].unreadable = Some(error),
            }
        }
        Ok(bytes)
    }
}
