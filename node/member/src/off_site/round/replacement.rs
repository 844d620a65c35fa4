//! Sends a compressed pack a slice in each round, so that new images do not wait behind it.
//!
//! The snapshot keeps the pack that it replaces until it is whole, and a restore goes back to that one.

use std::collections::BTreeSet;
use std::time::{Duration, Instant};

use super::Copier;

const SLICE_BYTES_MIN: u64 = 1 << 20;
const SLICE_BYTES_MAX: u64 = 128 << 20;
/// Slices grow while a round takes less, and shrink when new images or a slow link make it longer.
const ROUND_TIME: Duration = Duration::from_secs(2);
const POLL_INTERVAL: Duration = Duration::from_millis(5);

pub(super) struct Replacements {
    /// The old packs that were gone when the round began. Its log has their replacement.
    gone: BTreeSet<u64>,
    /// Those of them whose replacements are not whole yet.
    unfinished: BTreeSet<u64>,
    slice_bytes: u64,
    /// What is left of this round's slice.
    room: u64,
    began: Instant,
    /// Each slice of a large object verifies all of it, so a smaller slice would not shorten that.
    pub verifying: Duration,
}

impl Replacements {
    pub fn new() -> Self {
        let (gone, unfinished) = Default::default();
        Self {
            gone,
            unfinished,
            slice_bytes: SLICE_BYTES_MIN,
            room: 0,
            began: Instant::now(),
            verifying: Duration::ZERO,
        }
    }
}

impl Copier<'_> {
    pub fn is_replacing(&self) -> bool {
        !self.replacements.gone.is_empty()
    }

    /// Whether the snapshot keeps this pack, although compression has removed it.
    pub(super) fn is_kept(&mut self, pack: u64) -> anyhow::Result<bool> {
        Ok(self.writer.pack(pack)?.is_some() && self.writer.uploader.target.progress.get().replaced.contains(&pack))
    }

    pub(super) fn begin_replacements(&mut self) {
        if self.writer.has_diverged {
            // This snapshot may have only a part of an old pack.
            self.writer.uploader.target.progress.set(|it| it.replaced.clear());
        }
        let (mut gone, slice_bytes) =
            (self.writer.uploader.target.progress.get().replaced, self.replacements.slice_bytes);
        gone.retain(|pack| matches!(self.packs.file(*pack), Ok(None)));
        self.replacements = Replacements { gone, slice_bytes, room: slice_bytes, ..Replacements::new() };
    }

    /// A compressed pack appears a moment before the index says what it replaces. The old one goes last.
    fn await_commit(&self) -> anyhow::Result<()> {
        let (target, began) = (self.writer.uploader.target, Instant::now());
        let is_there = |pack: &u64| matches!(self.packs.file(*pack), Ok(Some(_)));
        while began.elapsed() < ROUND_TIME && target.progress.get().replaced.iter().any(is_there) {
            target.wait_until(Instant::now() + POLL_INTERVAL)?;
        }
        Ok(())
    }

    /// How much of a pack of this length the copy is to have after the round.
    pub(super) fn slice_end(&mut self, pack: u64, sent: u64, bytes: u64) -> anyhow::Result<u64> {
        if sent == 0 {
            self.await_commit()?;
        }
        let Some(old) = self.source.converted_from(pack)? else { return Ok(bytes) };
        let manifest = &self.writer.manifest;
        if manifest.flaws.contains_key(&old) || manifest.missing.contains(&old) || !self.is_kept(old)? {
            return Ok(bytes);
        }
        let Replacements { gone, unfinished, room, .. } = &mut self.replacements;
        let end = bytes.min(sent + if gone.contains(&old) { *room } else { 0 });
        *room -= end.saturating_sub(sent);
        if end < bytes {
            unfinished.insert(old);
            self.recent.insert(pack);
        }
        Ok(end)
    }

    /// After a complete round, lets the next one drop the packs whose replacements are whole and intact.
    pub(super) fn end_replacements(&mut self) -> anyhow::Result<()> {
        let Replacements { gone, unfinished, slice_bytes, room, began, verifying } = &mut self.replacements;
        if gone.is_empty() || !self.is_complete {
            return Ok(());
        }
        for pack in self.writer.manifest.flaws.keys().chain(&self.writer.manifest.missing) {
            unfinished.extend(self.source.converted_from(*pack)?);
        }
        let done = &*gone - &*unfinished;
        self.writer.uploader.target.progress.set(|it| it.replaced.retain(|pack| !done.contains(pack)));
        self.recent.extend(done);
        if began.elapsed() > ROUND_TIME + *verifying * 2 {
            *slice_bytes = SLICE_BYTES_MIN.max(*slice_bytes / 2);
        } else if *room == 0 {
            *slice_bytes = SLICE_BYTES_MAX.min(*slice_bytes * 2);
        }
        Ok(())
    }
}
