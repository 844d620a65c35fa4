//! Decides when the databases are captured again, and keeps the snapshot in step with the change log.
//!
//! While the old base still serves, the new one's table files go up a slice in each round, so that images do not wait
//! behind them. Their names are unique in a database, so they lie in the snapshot beside the old ones.

use std::time::{Duration, Instant};

use anyhow::bail;

use super::{Copier, extends};
use crate::backup::manifest::{Mark, Position};
use crate::backup::source::SourceFile;
use crate::copy_progress::Progress;
use crate::off_site::capture::{Captured, Databases};
use crate::off_site::state::BASE_REQUEST;

const BASE_AGE_MS_MAX: u64 = 24 * 3_600_000;
/// A longer log would slow a restore. An idle node writes about half as many segments in a day.
const LOG_SEGMENTS_MAX: u64 = 16_384;
const LOG_BYTES_MAX: u64 = 512 << 20;
const SLICE_BYTES_MAX: u64 = 128 << 20;
const SLICE_SECONDS: u64 = 4;
/// Comparing more shelves with the disk takes seconds or minutes.
const QUICK_SHELVES_MAX: usize = 4;
const STOP_CHECK: Duration = Duration::from_millis(100);

/// Checkpoints that are being uploaded.
pub(super) struct Base {
    captured: Captured,
    mark: Mark,
    /// The size of the log that they replace.
    log_bytes: u64,
}

fn is_outdated(mark: &Mark, layout: &Mark, end: Position, log_bytes: u64) -> bool {
    (&mark.folders, mark.purged_ms) != (&layout.folders, layout.purged_ms)
        || mark.base_ms.abs_diff(layout.base_ms) >= BASE_AGE_MS_MAX
        || end.number.saturating_sub(mark.base.number) >= LOG_SEGMENTS_MAX
        || log_bytes >= LOG_BYTES_MAX
}

impl Copier<'_> {
    pub fn is_sending_base(&self) -> bool {
        self.next_base.is_some()
    }

    /// A new log protects nothing without a base. If the packs will take long, as in a large archive or after a long
    /// outage, the base gets a snapshot of its own, with the packs and the time of the last one.
    pub(super) fn send_base_first(&mut self) -> anyhow::Result<()> {
        let (target, created_ms) = (self.writer.uploader.target, self.writer.manifest.created_ms);
        let is_slow = self.writer.manifest.shelves.len() > QUICK_SHELVES_MAX
            || self.began_ms.saturating_sub(created_ms) >= BASE_AGE_MS_MAX;
        if let Some((databases, lineage)) = self.databases.zip(self.writer.lineage())
            && is_slow
            && self.writer.follows_complete()
            && lineage != self.log_end()?.lineage
        {
            self.writer.committed_at = Instant::now();
            let small = std::mem::take(&mut self.source.capture(&target.config.name)?.files);
            self.send_with_base(databases, small)?;
            self.writer.commit(created_ms, self.is_complete)?;
        }
        Ok(())
    }

    /// Sends the `small` files and any base that is due. Then notes the end of the log, before the packs are measured.
    pub(super) fn send_with_base(&mut self, databases: &dyn Databases, small: Vec<SourceFile>) -> anyhow::Result<()> {
        let target = self.writer.uploader.target;
        let (mut end, log_bytes) = (self.log_end()?, target.progress.get().log_bytes);
        if target.progress.get().lost_lineage.is_some_and(|lost| Some(lost) == self.writer.lineage()) {
            self.writer.preserve();
        }
        let is_requested = target.folder.path(BASE_REQUEST).exists();
        if is_requested || self.is_damaged(None) || self.writer.lineage() != Some(end.lineage) {
            (self.writer.mark, self.next_base) = (None, None);
            target.progress.set(|it| it.lineage = None);
        }
        let layout = Mark { base_ms: self.began_ms, ..databases.layout()? };
        let is_due = self.writer.mark.as_ref().is_none_or(|mark| is_outdated(mark, &layout, end, log_bytes));
        if is_due && self.next_base.is_none() {
            end = self.flush_log()?;
            let captured = databases.checkpoint(&target.config.name)?;
            // A change that only the checkpoint has would lose its sequence number to another after a power failure.
            databases.changes()?.iter().try_for_each(|changes| changes.cut().map(drop))?;
            self.next_base = Some(Base { captured, mark: Mark { base: end, end, ..layout }, log_bytes });
        }
        match self.next_base.take() {
            Some(base) if self.stage(&base)? => self.switch_to(base, small)?,
            unfinished => {
                self.next_base = unfinished;
                self.send_files(small)?;
            }
        }
        // The log must have the changes that go with a dropped pack or a replaced file.
        end = if self.writer.is_changed() || self.is_replacing() { self.flush_log()? } else { self.log_end()? };
        self.is_complete &= self.writer.lineage() == Some(end.lineage);
        self.writer.log_end = Some(end);
        Ok(())
    }

    /// Uploads a slice of the new table files. Returns whether the rest of the base should follow now.
    fn stage(&mut self, base: &Base) -> anyhow::Result<bool> {
        let rate = self.writer.uploader.target.config.bytes_per_second;
        let mut room = rate.map_or(u64::MAX, |rate| rate.saturating_mul(SLICE_SECONDS)).min(SLICE_BYTES_MAX);
        for file in base.captured.files.iter().filter(|it| it.path.extension().is_some_and(|it| it == "sst")) {
            let path = file.path.display().to_string();
            let Some(mark) = self.writer.mark.as_mut().filter(|_| room > 0) else { break };
            let entry = self.writer.manifest.files.get(&path);
            if !mark.is_in_base(&path) || entry.is_some_and(|it| it.bytes == file.bytes || !mark.staged.contains(&path))
            {
                continue;
            }
            let entry = entry.filter(|entry| extends(file, entry)).cloned();
            let sent = entry.as_ref().map_or(0, |entry| entry.bytes);
            let bytes = file.bytes.min(sent + room);
            room -= bytes - sent;
            mark.staged.insert(path);
            let (path, location) = (file.path.clone(), file.location.clone());
            self.queue(None, SourceFile { path, location, content: None, bytes, ..*file }, entry)?;
        }
        self.upload_until(0)?;
        Ok(room > 0)
    }

    fn switch_to(&mut self, mut base: Base, mut files: Vec<SourceFile>) -> anyhow::Result<()> {
        // A partial snapshot that is saved meanwhile has files of both bases.
        self.writer.mark = None;
        files.retain(|file| !base.mark.is_in_base(&file.path.to_string_lossy()));
        files.append(&mut base.captured.files);
        self.send_files(files)?;
        self.writer.mark = Some(base.mark);
        self.writer.uploader.target.progress.set(|it| it.log_bytes = it.log_bytes.saturating_sub(base.log_bytes));
        Ok(())
    }

    fn log_end(&self) -> anyhow::Result<Position> {
        self.writer.uploader.target.progress.get().position.map_or_else(|| self.flush_log(), Ok)
    }

    /// Waits until the log has every record from before the call.
    fn flush_log(&self) -> anyhow::Result<Position> {
        let target = self.writer.uploader.target;
        target.progress.set(|it| it.is_round_waiting = true);
        let asked_at = target.progress.ask();
        let is_over = |it: &Progress| it.records_at >= asked_at || it.log_failure.is_some();
        let mut progress = target.progress.get();
        while !is_over(&progress) && target.wait_until(Instant::now()).is_ok() {
            progress = target.progress.wait(STOP_CHECK, is_over);
        }
        target.progress.set(|it| it.is_round_waiting = false);
        match progress.position {
            Some(position) if progress.records_at >= asked_at => Ok(position),
            _ => bail!(progress.log_failure.unwrap_or_else(|| "the node is stopping".into())),
        }
    }
}
