//! Decides when the next round begins: soon after images or small files have changed, and after each interval.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use super::capture::{Source, extent};
use super::round::Copier;
use super::upload::Target;
use crate::member::Member;

const POLL_INTERVAL: Duration = Duration::from_millis(100);
const FILES_INTERVAL: Duration = Duration::from_secs(2);
/// A snapshot names every table file, so those of a large database are written less often.
const SPACING_PER_FILE: Duration = Duration::from_millis(5);
const SPACING_MIN: Duration = Duration::from_secs(1);
const SPACING_MAX: Duration = Duration::from_secs(5);

pub(super) struct Pace<'t> {
    member: &'t Member,
    target: &'t Target,
    round_at: Instant,
    interval_at: Instant,
    files_at: Instant,
    files: Vec<(PathBuf, u64, u64)>,
}

impl<'t> Pace<'t> {
    pub fn new(member: &'t Member, target: &'t Target) -> Self {
        let now = Instant::now();
        Self { member, target, round_at: now, interval_at: now, files_at: now, files: Vec::new() }
    }

    /// Waits until a round is due, and returns whether an interval has passed.
    pub fn wait(&mut self, copier: &Copier) -> anyhow::Result<bool> {
        let spacing = (SPACING_PER_FILE * copier.writer.manifest.files.len() as u32).clamp(SPACING_MIN, SPACING_MAX);
        let (shared, is_unfinished) = (&self.target.progress, copier.is_sending_base() || copier.writer.is_changed());
        loop {
            let (now, progress) = (Instant::now(), shared.get());
            self.target.wait_until(now)?;
            let has_images = progress.extent == Some(extent(self.member));
            if has_images {
                shared.set(|it| it.images_at = Some(now));
            }
            let has_passed = self.interval_at.elapsed() >= self.target.interval();
            let is_awaited = progress.stopping_at > Some(self.round_at)
                || (!has_images && progress.asked_at > Some(self.round_at) && progress.is_awaited());
            let is_behind = !has_images
                || is_unfinished
                || copier.is_replacing()
                || !progress.replaced.is_empty()
                || !progress.has_base();
            if has_passed || is_awaited || (is_behind && now - self.round_at >= spacing) || self.have_files_changed() {
                self.round_at = now;
                if has_passed {
                    self.interval_at = now;
                }
                return Ok(has_passed);
            }
            shared.wait(POLL_INTERVAL, |it| it.asked_at != progress.asked_at);
        }
    }

    fn have_files_changed(&mut self) -> bool {
        if self.files_at.elapsed() < FILES_INTERVAL {
            return false;
        }
        self.files_at = Instant::now();
        // The round reports an error that lasts.
        let Ok(captured) = self.member.capture(&self.target.config.name) else { return true };
        let files = Vec::from_iter(captured.files.iter().map(|it| (it.path.clone(), it.bytes, it.modified_ns)));
        std::mem::replace(&mut self.files, files) != self.files
    }
}
