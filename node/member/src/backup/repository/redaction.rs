//! Replaces an off-site chunk with a *version* in which deleted objects are zeros, or damage is healed.
//!
//! Versions are found by the chunk's ID, so every snapshot and backup that names the chunk still reads the rest of it.
//! Nothing is overwritten, and nothing readable is deleted until its replacement has been read back.

use std::ops::Range;

use super::{Repository, unless_damaged};
use crate::backup::snapshot::{Chunk, ChunkId};

/// A version leaves out the blocks of zeros at its end.
const ZEROS: &[u8] = &[0; 4096];
/// A version may be replaced between listing and reading it.
const READ_ATTEMPTS: usize = 3;

fn folder(id: &ChunkId) -> String {
    format!("redacted/{}", hex::encode(id))
}

/// Selects the version's key, which ties its content to its name.
fn id_of_version(name: &str) -> ChunkId {
    blake3::derive_key("tessera backup 1: redacted chunk", name.as_bytes())
}

fn serial(name: &str) -> Option<u32> {
    name.rsplit_once('/')?.1.split_once('-')?.0.parse().ok()
}

impl Repository {
    /// The names of a chunk's versions, newest first. Only an interruption leaves more than one.
    pub(super) fn versions(&self, id: &ChunkId) -> anyhow::Result<Vec<String>> {
        let folder = folder(id);
        Ok(self.store.list(&folder)?.iter().rev().map(|name| format!("{folder}/{name}")).collect())
    }

    fn first_intact(&self, chunk: &Chunk, versions: &[String]) -> anyhow::Result<Option<(String, Vec<u8>)>> {
        for name in versions {
            if let Some(mut content) = unless_damaged(self.get_verified(name, &id_of_version(name)))? {
                content.resize(chunk.bytes as usize, 0);
                return Ok(Some((name.clone(), content)));
            }
        }
        Ok(None)
    }

    pub(super) fn read_redacted(&self, chunk: &Chunk) -> anyhow::Result<Option<Vec<u8>>> {
        for _ in 0..READ_ATTEMPTS {
            let versions = self.versions(&chunk.id)?;
            let found = self.first_intact(chunk, &versions)?;
            if found.is_some() || versions.is_empty() {
                return Ok(found.map(|(_, content)| content));
            }
        }
        Ok(None)
    }

    /// Writes the version after `versions`, reads it back, and returns its name.
    fn write_version(&self, chunk: &Chunk, versions: &[String], mut content: Vec<u8>) -> anyhow::Result<String> {
        let next = versions.iter().find_map(|name| serial(name)).unwrap_or(0).saturating_add(1);
        let name = format!("{}/{next:010}-{:032x}", folder(&chunk.id), rand::random::<u128>());
        let last_block = content.chunks(ZEROS.len()).rposition(|block| !ZEROS.starts_with(block));
        content.truncate(last_block.map_or(0, |block| (block + 1) * ZEROS.len()));
        self.encrypt(&id_of_version(&name), &mut content);
        self.store.put(&name, &content)?;
        self.get_verified(&name, &id_of_version(&name)).map(|_| name)
    }

    /// Replaces a chunk that is damaged or missing. What is left of it goes first: it may hold deleted objects, and
    /// nothing would look for it once the chunk reads well.
    pub(crate) fn heal(&self, chunk: &Chunk, content: Vec<u8>) -> anyhow::Result<()> {
        self.delete_chunk(&chunk.id)?;
        self.write_version(chunk, &[], content).map(drop)
    }

    /// Zeroes ranges within a chunk. Repeat it after an error.
    pub(crate) fn redact(&self, chunk: &Chunk, ranges: &[Range<usize>]) -> anyhow::Result<()> {
        let (original, versions) = (self.chunk_name(&chunk.id), self.versions(&chunk.id)?);
        let (mut kept, before) = match self.first_intact(chunk, &versions)? {
            Some(found) => found,
            None => (original.clone(), self.get_verified(&original, &chunk.id)?),
        };
        let mut content = before.clone();
        ranges.iter().for_each(|range| content[range.clone()].fill(0));
        if content != before {
            kept = self.write_version(chunk, &versions, content)?;
        }
        versions.iter().chain([&original]).filter(|name| **name != kept).try_for_each(|name| self.store.delete(name))
    }
}
