//! Removes deleted objects from the off-site copies of evicted packs.

use std::ops::Range;
use std::time::Instant;

use anyhow::Context;
use tessera_archive::cold::RemoteCopy;
use tessera_base::say;

use super::{Evictor, RETRY_STEPS};
use crate::backup::repository::Damaged;
use crate::backup::snapshot::Chunk;

/// The chunks that ranges of a pack touch, each with its own part of them.
fn split(chunks: &[([u8; 32], u32)], ranges: &[Range<u64>]) -> Vec<(Chunk, Vec<Range<usize>>)> {
    let (mut touched, mut start) = (Vec::new(), 0_u64);
    for &(id, bytes) in chunks {
        let within = |offset: u64| offset.saturating_sub(start).min(u64::from(bytes)) as usize;
        let parts: Vec<_> =
            ranges.iter().map(|it| within(it.start)..within(it.end)).filter(|it| it.start < it.end).collect();
        if !parts.is_empty() {
            touched.push((Chunk { id, bytes }, parts));
        }
        start += u64::from(bytes);
    }
    touched
}

impl Evictor {
    /// Returns whether a pack was redacted. Those that have failed come last.
    pub(super) fn redact_one(&mut self) -> anyhow::Result<bool> {
        let packs = self.member.archive.pixels().packs_to_redact()?;
        self.unredacted.retain(|pack, _| packs.binary_search(pack).is_ok());
        let next = packs.into_iter().map(|pack| (self.unredacted.get(&pack).map(|(at, _)| *at), pack)).min();
        let due = next.filter(|(failed_at, _)| failed_at.is_none_or(|at| at.elapsed() / RETRY_STEPS >= self.interval));
        let Some((_, pack)) = due else { return Ok(false) };
        self.unredacted.remove(&pack);
        let outcome = self.redact(pack);
        if let Err(error) = &outcome {
            self.unredacted.insert(pack, (Instant::now(), say::whole(error)));
        }
        Ok(outcome.is_ok())
    }

    /// A copy that fails does not hold up the others.
    fn redact(&self, pack: u64) -> anyhow::Result<()> {
        let pixels = self.member.archive.pixels();
        let redaction = pixels.redaction(pack)?.context("its stub is missing")?;
        let mut outcome: anyhow::Result<()> = Ok(());
        for copy in RemoteCopy::of_locator(&redaction.stub.locator)? {
            outcome = outcome.and(self.redact_copy(pack, &copy, &redaction.ranges).with_context(|| copy.name.clone()));
        }
        outcome?;
        tracing::info!(pack, records = redaction.ranges.len(), "evicted pack redacted");
        Ok(pixels.redacted(redaction)?)
    }

    /// Goes on after a damaged chunk, but not in an outage.
    fn redact_copy(&self, pack: u64, copy: &RemoteCopy, ranges: &[Range<u64>]) -> anyhow::Result<()> {
        let mut outcome = Ok(());
        for (chunk, parts) in split(&copy.chunks, ranges) {
            match self.repositories.with(&copy.name, |it| it.redact(&chunk, &parts)) {
                Err(error) if error.is::<Damaged>() => {
                    crate::off_site::resend(&self.member.home, &copy.name, pack, &chunk);
                    outcome = Err(error);
                }
                redacted => redacted?,
            }
            self.member.archive.cold().uncache(&chunk.id);
        }
        outcome
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ranges_are_split_at_the_ends_of_chunks() {
        let touched = split(&[0_u8, 1, 2, 3, 4].map(|id| ([id; 32], 10)), &[10..12, 19..31, 35..40]);
        let parts = touched.iter().flat_map(|(chunk, parts)| parts.iter().map(move |it| (chunk.id[0], it.clone())));
        assert_eq!(Vec::from_iter(parts), [(1, 0..2), (1, 9..10), (2, 0..10), (3, 0..1), (3, 5..10)]);
        assert_eq!(touched.len(), 3);
    }
}
