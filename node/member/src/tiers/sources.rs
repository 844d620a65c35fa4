//! Assembles bytes of a pack from all of its copies, which divide it into chunks differently.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::ops::Range;

use tessera_archive::cold::{RemoteCopy, Remotes};

use crate::backup::repository::unless_damaged;
use crate::backup::snapshot::{Chunk, ChunkId};

const CACHED_CHUNKS_MAX: usize = 8;

/// Each chunk with its bytes of the pack.
pub(super) fn chunks_of(copy: &RemoteCopy) -> impl Iterator<Item = (Chunk, Range<u64>)> {
    copy.chunks.iter().scan(0, |end: &mut u64, &(id, bytes)| {
        *end += u64::from(bytes);
        Some((Chunk { id, bytes }, *end - u64::from(bytes)..*end))
    })
}

/// The part of `range` that lies in `span`, counted from the span's start.
fn within(span: &Range<u64>, range: &Range<u64>) -> Range<usize> {
    let offset = |at: u64| (at.clamp(span.start, span.end) - span.start) as usize;
    offset(range.start)..offset(range.end)
}

/// Zeroes a range of the pack in `content`, which holds `span`.
pub(super) fn zero(content: &mut [u8], span: &Range<u64>, range: &Range<u64>) {
    content[within(span, range)].fill(0);
}

pub(super) struct Sources<'a> {
    remotes: &'a dyn Remotes,
    copies: &'a [RemoteCopy],
    cache: BTreeMap<(String, ChunkId), Option<Vec<u8>>>,
}

impl<'a> Sources<'a> {
    pub fn new(remotes: &'a dyn Remotes, copies: &'a [RemoteCopy]) -> Self {
        Self { remotes, copies, cache: BTreeMap::new() }
    }

    /// `None` if the chunk is damaged or missing.
    pub fn chunk(&mut self, name: &str, chunk: Chunk) -> anyhow::Result<Option<&[u8]>> {
        if self.cache.len() >= CACHED_CHUNKS_MAX {
            self.cache.retain(|(_, id), _| *id == chunk.id);
        }
        let content = match self.cache.entry((name.to_owned(), chunk.id)) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => new.insert(unless_damaged(self.remotes.read_chunk(name, chunk.id, chunk.bytes))?),
        };
        Ok(content.as_deref())
    }

    /// The bytes, and the holes that no copy can fill, which are zeros. It fails if an unreachable copy might fill one.
    pub fn read(&mut self, wanted: &Range<u64>) -> anyhow::Result<(Vec<u8>, Vec<Range<u64>>)> {
        let mut content = vec![0; (wanted.end - wanted.start) as usize];
        let (mut holes, mut outage) = (vec![wanted.clone()], None);
        for copy in self.copies {
            for (chunk, span) in chunks_of(copy) {
                if holes.iter().all(|hole| within(&span, hole).is_empty()) {
                    continue;
                }
                match self.chunk(&copy.name, chunk) {
                    Ok(Some(found)) => content[within(wanted, &span)].copy_from_slice(&found[within(&span, wanted)]),
                    Ok(None) => continue,
                    Err(error) => {
                        outage = Some(error);
                        break;
                    }
                }
                let around = |it: &Range<u64>| [it.start..it.end.min(span.start), it.start.max(span.end)..it.end];
                holes = holes.iter().flat_map(around).filter(|it| it.start < it.end).collect();
            }
        }
        outage.filter(|_| !holes.is_empty()).map_or(Ok((content, holes)), Err)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::backup::repository::Repository;
    use crate::backup::store::Directory;

    /// A chunk's ID is its offset, and so is each byte. The chunks at 4 and 6 are missing.
    struct Stores(Repository);

    impl Remotes for Stores {
        fn read_chunk(&self, name: &str, id: [u8; 32], bytes: u32) -> anyhow::Result<Vec<u8>> {
            anyhow::ensure!(name != "down", "an outage");
            if [4, 6].contains(&id[0]) {
                self.0.read_chunk(&Chunk { id, bytes }, &mut Vec::new())?;
            }
            Ok((id[0]..).take(bytes as usize).collect())
        }
    }

    #[test]
    fn copies_fill_each_others_holes_and_an_outage_is_no_loss() {
        let empty = tempfile::tempdir().expect("a directory");
        let stores = Stores(Repository::off_site(Box::new(Directory::new(empty.path())), "a", &[7; 32]));
        let copies = [("a", 4_u8), ("b", 3), ("down", 12), ("c", 12)].map(|(name, size)| RemoteCopy {
            name: name.into(),
            chunks: (0..12).step_by(size.into()).map(|at| ([at; 32], size.into())).collect(),
        });
        let read = |count: usize| Sources::new(&stores, &copies[..count]).read(&(3..10)).ok();
        assert_eq!(read(2), Some((vec![3, 4, 5, 0, 0, 8, 9], Vec::from_iter(Some(6..8)))));
        assert_eq!(read(3), None);
        assert_eq!(read(4), Some((Vec::from_iter(3..10), Vec::new())));
    }
}
