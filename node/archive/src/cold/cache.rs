//! A disk cache of chunks that drops the least recently used. Pack bytes are encrypted, so the files are too. It is
//! emptied at every start, which makes syncing unnecessary.

use std::collections::BTreeMap;
use std::fs;
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Mutex;

use tessera_base::locked;

pub(super) struct ChunkCache {
    directory: PathBuf,
    bytes_max: u64,
    /// The cache stops growing before it would stop ingest.
    free_bytes_min: u64,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    /// Each chunk's last use and size.
    chunks: BTreeMap<[u8; 32], (u64, u64)>,
    clock: u64,
    bytes: u64,
}

impl ChunkCache {
    pub(super) fn new(directory: PathBuf, bytes_max: u64, free_bytes_min: u64) -> Self {
        drop(fs::remove_dir_all(&directory));
        Self { directory, bytes_max, free_bytes_min, state: Mutex::default() }
    }

    fn path(&self, id: &[u8; 32]) -> PathBuf {
        self.directory.join(blake3::Hash::from_bytes(*id).to_string())
    }

    pub(super) fn bytes(&self) -> u64 {
        locked(&self.state).bytes
    }

    /// Returns whether `out` was filled.
    pub(super) fn read(&self, id: &[u8; 32], out: &mut [u8], offset: u64) -> bool {
        {
            let state = &mut *locked(&self.state);
            let Some((used, _)) = state.chunks.get_mut(id) else { return false };
            state.clock += 1;
            *used = state.clock;
        }
        fs::File::open(self.path(id)).and_then(|file| file.read_exact_at(out, offset)).is_ok()
    }

    pub(super) fn put(&self, id: &[u8; 32], content: &[u8]) -> std::io::Result<()> {
        fs::create_dir_all(&self.directory)?;
        let (state, disk) = (&mut *locked(&self.state), rustix::fs::statvfs(&self.directory)?);
        self.remove(state, id);
        let room = (state.bytes + disk.f_bavail.saturating_mul(disk.f_frsize)).saturating_sub(self.free_bytes_min);
        let bytes = content.len() as u64;
        while state.bytes + bytes > self.bytes_max.min(room)
            && let Some((&oldest, _)) = state.chunks.iter().min_by_key(|(_, (used, _))| *used)
        {
            self.remove(state, &oldest);
        }
        fs::write(self.path(id), content).inspect_err(|_| self.remove(state, id))?;
        (state.clock, state.bytes) = (state.clock + 1, state.bytes + bytes);
        state.chunks.insert(*id, (state.clock, bytes));
        Ok(())
    }

    pub(super) fn discard(&self, id: &[u8; 32]) {
        self.remove(&mut locked(&self.state), id);
    }

    pub(super) fn clear(&self) {
        let mut state = locked(&self.state);
        *state = State::default();
        drop(fs::remove_dir_all(&self.directory));
    }

    fn remove(&self, state: &mut State, id: &[u8; 32]) {
        state.bytes -= state.chunks.remove(id).map_or(0, |(_, bytes)| bytes);
        drop(fs::remove_file(self.path(id)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_least_recently_used_chunks_make_room() {
        // A nearly full disk leaves only the chunk that is being read.
        for (free_bytes_min, kept) in [(0, vec![0, 4]), (u64::MAX, vec![4])] {
            let folder = tempfile::tempdir().expect("a folder");
            let cache = ChunkCache::new(folder.path().join("cache"), 250, free_bytes_min);
            let has = |id: &u8| {
                let mut out = [9; 2];
                cache.read(&[*id; 32], &mut out, 98) && out == [*id; 2]
            };
            for id in 0..5 {
                cache.put(&[id; 32], &[id; 100]).expect("written");
                has(&0);
            }
            assert_eq!((0..5).filter(has).collect::<Vec<_>>(), kept);
            assert_eq!(fs::read_dir(&cache.directory).expect("files").count(), kept.len());
        }
    }
}
