//! Reads packs where they are: in a stopped node's directory, in a backup, or in the off-site copies.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::fs::File;
use std::os::unix::fs::FileExt;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use tessera_archive::cold::RemoteCopy;
use tessera_base::home::Home;
use tessera_base::{locked, say};
use tessera_site::message;
use tessera_storage::pixels::ColdTier;

use crate::backup::packs::{number_of, path_of};
use crate::backup::repository::{Damaged, Repository, names_in};
use crate::backup::snapshot::{Chunk, ChunkId, Snapshot};
use crate::backup::source::PACKS;
use crate::restoration::Source;

/// Of up to 16 MiB each.
const CACHED_CHUNKS_MAX: usize = 8;
/// A copy that does not answer is left alone for this long, so that each of its images does not wait for it.
const BACKOFF: Duration = Duration::from_secs(300);

pub(super) enum Held {
    Node(Home),
    Backup(Arc<Repository>, BTreeMap<u64, RemoteCopy>),
}

impl Held {
    pub fn of_backup(repository: Arc<Repository>, snapshot: Snapshot) -> Self {
        let packs = snapshot.files.into_iter().filter_map(|file| {
            let chunks = file.chunks.iter().map(|it| (it.id, it.bytes)).collect();
            Some((number_of(&file.path)?, RemoteCopy { name: String::new(), chunks }))
        });
        Self::Backup(repository, packs.collect())
    }

    pub fn numbers(&self) -> anyhow::Result<BTreeSet<u64>> {
        Ok(match self {
            Self::Node(home) => {
                let names = names_in(&home.root().join(PACKS))?;
                names.iter().filter_map(|name| number_of(&format!("{PACKS}/{name}"))).collect()
            }
            Self::Backup(_, packs) => packs.keys().copied().collect(),
        })
    }

    pub fn bytes(&self, pack: u64) -> u64 {
        match self {
            Self::Node(home) => home.root().join(path_of(pack)).metadata().map_or(0, |it| it.len()),
            Self::Backup(_, packs) => packs.get(&pack).map_or(0, |it| it.chunks.iter().map(|it| u64::from(it.1)).sum()),
        }
    }
}

/// Unlike the node's own tier, it caches in memory, and a damaged chunk fails no other.
pub(super) struct Packs {
    pub held: Held,
    copies: Vec<Source>,
    /// The most recently used comes last.
    cache: Mutex<VecDeque<(ChunkId, Vec<u8>)>>,
    failed_at: Mutex<BTreeMap<String, Instant>>,
}

impl Packs {
    pub fn new(held: Held, copies: Vec<Source>) -> Self {
        Self { held, copies, cache: Mutex::default(), failed_at: Mutex::default() }
    }

    /// Reads up to the end of one chunk, and returns how many bytes that were.
    fn read_chunk(&self, from: &Repository, pack: &RemoteCopy, out: &mut [u8], offset: u64) -> anyhow::Result<usize> {
        let short = || message!("its pack is missing or truncated");
        let ((id, bytes, within), mut cache) = (pack.chunk_at(offset).with_context(short)?, locked(&self.cache));
        let mut content = Vec::new();
        match cache.iter().position(|(known, _)| *known == id).and_then(|at| cache.remove(at)) {
            Some((_, cached)) => content = cached,
            None => from.read_chunk(&Chunk { id, bytes }, &mut content)?,
        }
        let count = out.len().min(bytes as usize - within);
        out[..count].copy_from_slice(content.get(within..within + count).with_context(short)?);
        if cache.len() == CACHED_CHUNKS_MAX {
            cache.pop_front();
        }
        cache.push_back((id, content));
        Ok(count)
    }

    fn read_evicted(&self, packs: &[RemoteCopy], out: &mut [u8], offset: u64) -> anyhow::Result<usize> {
        let mut failure = None;
        for pack in packs {
            let is_down = locked(&self.failed_at).get(&pack.name).is_some_and(|at| at.elapsed() < BACKOFF);
            let Some(copy) = self.copies.iter().find(|it| it.name == pack.name && !is_down) else { continue };
            let error = match self.read_chunk(&copy.repository, pack, out, offset) {
                Ok(count) => return Ok(count),
                Err(error) => failure.insert(error),
            };
            if !error.is::<Damaged>() {
                locked(&self.failed_at).insert(pack.name.clone(), Instant::now());
            }
        }
        let names = Vec::from_iter(packs.iter().map(|it| it.name.as_str())).join(" / ");
        Err(failure.unwrap_or_else(|| anyhow!(message!("it was evicted to {names}, which the export cannot read"))))
    }

    pub fn read_held(&self, pack: u64, out: &mut [u8], offset: u64) -> anyhow::Result<()> {
        match &self.held {
            Held::Node(home) => {
                let path = home.root().join(path_of(pack));
                File::open(&path)
                    .and_then(|it| it.read_exact_at(out, offset))
                    .with_context(|| path.display().to_string())
            }
            Held::Backup(repository, packs) => {
                let pack = packs.get(&pack).with_context(|| message!("its pack is missing or truncated"))?;
                fill(out, offset, |rest, at| self.read_chunk(repository, pack, rest, at))
            }
        }
    }
}

fn fill(out: &mut [u8], offset: u64, read: impl Fn(&mut [u8], u64) -> anyhow::Result<usize>) -> anyhow::Result<()> {
    let mut done = 0;
    while done < out.len() {
        done += read(&mut out[done..], offset + done as u64)?;
    }
    Ok(())
}

impl ColdTier for Packs {
    fn read_at(&self, locator: &[u8], out: &mut [u8], offset: u64) -> Result<(), String> {
        let read = RemoteCopy::of_locator(locator)
            .and_then(|packs| fill(out, offset, |rest, at| self.read_evicted(&packs, rest, at)));
        read.map_err(|error| say::whole(&error))
    }

    fn read_pending(&self, pack: u64, out: &mut [u8], offset: u64) -> Result<(), String> {
        self.read_held(pack, out, offset).map_err(|error| say::whole(&error))
    }
}
