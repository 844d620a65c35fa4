//! One round of copying.
//!
//! Packs are dropped from the snapshot before the end of the change log is noted, and measured afterwards, so the log up
//! to there refers to nothing that the snapshot lacks. Bytes that the copy has are replaced only after they were blanked,
//! and are verified first: local damage cannot spread.

mod base;
mod replacement;

use std::collections::BTreeSet;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use anyhow::Context;
use rand::seq::IteratorRandom;

use super::capture::{Absence, Databases, Source, overlaps};
use super::packs::Packs;
use super::state::{BASE_REQUEST, Resend};
use super::upload::{BATCH_BYTES, BATCH_CHUNKS, Job, fingerprint, read};
use super::writer::Writer;
use crate::backup::manifest::{Entry, SHELF_PACKS};
use crate::backup::repository::unless_damaged;
use crate::backup::snapshot::{Chunk, spans};
use crate::backup::source::SourceFile;

/// How often a long round saves its progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(60);
/// A log that has grown this often is uploaded again in one piece.
const APPENDS_MAX: u64 = 256;
const HEALED_SHELVES_MAX: usize = 2;
/// Less than blanking adds to a pack's time, and more than a copying tool rounds away.
const BLANKING_STEP_MIN_NS: u64 = 1_000_000_000;

/// Whether a restore has brought the pack back as it was while it still grew. A truncated file would be newer.
fn is_earlier_state(file: &SourceFile, entry: &Entry) -> bool {
    file.bytes < entry.bytes && entry.modified_ns.saturating_sub(file.modified_ns) > BLANKING_STEP_MIN_NS
}

/// After an error it must be dropped, and a new one continues from the last commit.
pub(super) struct Copier<'t> {
    pub writer: Writer<'t>,
    source: &'t dyn Source,
    pub databases: Option<&'t dyn Databases>,
    next_base: Option<base::Base>,
    replacements: replacement::Replacements,
    packs: Packs,
    /// Packs that changed in the last round, and may have changed again.
    recent: BTreeSet<u64>,
    /// Each round also compares one shelf in turn, for changes that leave no trace in the directory.
    next_shelf: u64,
    /// Set for the rounds between two intervals, which leave that out.
    pub is_quick: bool,

    /// Damage to the copy that this round has yet to mend.
    resends: Vec<Resend>,
    jobs: Vec<Job>,
    began_ms: u64,
    is_complete: bool,
    /// One blanked pack a round, so that new images do not wait for many.
    has_sent_blanks: bool,
}

fn packs_of(shelf: u64) -> Range<u64> {
    shelf * SHELF_PACKS..(shelf + 1) * SHELF_PACKS
}

/// The damage that one round looks at. A copy that is being refilled has some in every evicted pack, for weeks.
fn some_of(mut resends: Vec<Resend>) -> Vec<Resend> {
    let shelves = BTreeSet::from_iter(resends.iter().filter_map(|it| Some(it.pack? / SHELF_PACKS)));
    let shelves = shelves.into_iter().choose_multiple(&mut tessera_base::rng(), HEALED_SHELVES_MAX);
    resends.retain(|it| it.pack.is_none_or(|pack| shelves.contains(&(pack / SHELF_PACKS))));
    resends
}

fn extends(file: &SourceFile, entry: &Entry) -> bool {
    entry.bytes <= file.bytes && fingerprint(file, entry.bytes).is_ok_and(|it| it == entry.fingerprint)
}

impl<'t> Copier<'t> {
    pub fn new(writer: Writer<'t>, source: &'t dyn Source, root: &Path) -> Self {
        let ((recent, resends, jobs), packs) = (Default::default(), Packs::new(root));
        Self {
            writer,
            source,
            databases: None,
            next_base: None,
            replacements: replacement::Replacements::new(),
            is_quick: false,
            packs,
            recent,
            next_shelf: 0,
            resends,
            jobs,
            began_ms: 0,
            is_complete: false,
            has_sent_blanks: false,
        }
    }

    /// Returns whether the copy now has everything from before the call. It has not if a file vanished meanwhile.
    pub fn round(&mut self, now_ms: u64) -> anyhow::Result<bool> {
        let target = self.writer.uploader.target;
        self.writer.check_head()?;
        let (resends, released) = (some_of(target.folder.resends()), target.folder.released());
        (self.began_ms, self.is_complete, self.resends) = (now_ms, true, resends.clone());
        self.writer.manifest.preserved.retain(|name| !released.contains(name));
        self.has_sent_blanks = false;
        self.send_base_first()?;
        self.begin_replacements();
        let (mut due, pending_bytes) = self.survey()?;
        target.progress.set(|it| it.pending_bytes = pending_bytes);
        self.writer.committed_at = Instant::now();

        let is_base_requested = target.folder.path(BASE_REQUEST).exists();
        let files = std::mem::take(&mut self.source.capture(&target.config.name)?.files);
        match self.databases {
            Some(databases) => self.send_with_base(databases, files)?,
            None => self.send_files(files)?,
        }
        self.recent.extend(self.packs.changes().map_or_else(|| self.packs.list(), Ok)?);
        self.recent.insert(self.source.durable_end().pack);
        due.extend(&self.recent);
        due.into_iter().try_for_each(|pack| self.send_pack(pack))?;
        self.upload_until(0)?;
        self.writer.commit(now_ms, self.is_complete)?;
        self.end_replacements()?;

        resends.iter().filter(|it| !self.resends.contains(it)).try_for_each(|it| target.folder.remove(&it.file()))?;
        let missing = self.writer.manifest.missing.len() + self.writer.manifest.flaws.len();
        target.update(|state| state.missing_packs = missing as u64)?;
        target.progress.set(|it| it.pending_bytes = 0);
        if is_base_requested {
            target.folder.remove(BASE_REQUEST)?;
        }
        Ok(self.is_complete)
    }

    /// Notes the packs that are gone. Returns those with something to upload, and its size.
    fn survey(&mut self) -> anyhow::Result<(BTreeSet<u64>, u64)> {
        let growing = self.source.durable_end().pack;
        let mut changed = std::mem::take(&mut self.recent);
        let last_shelf = self.writer.manifest.shelves.keys().max().map_or(0, |it| *it).max(growing / SHELF_PACKS);
        self.next_shelf = (self.next_shelf + u64::from(!self.is_quick)) % (last_shelf + 1);
        let shelves: BTreeSet<u64> = match self.packs.changes() {
            Some(changes) => {
                changed.extend(changes);
                // A pack that a restore lacked stops being needed without a trace in the directory.
                changed.extend(self.writer.manifest.missing.iter().rev().take(SHELF_PACKS as usize));
                let damaged = self.resends.iter().filter_map(|it| Some(it.pack? / SHELF_PACKS));
                damaged.chain((!self.is_quick).then_some(self.next_shelf)).collect()
            }
            None => self.packs.list()?.iter().map(|pack| pack / SHELF_PACKS).chain(0..=last_shelf).collect(),
        };
        changed.retain(|pack| !shelves.contains(&(pack / SHELF_PACKS)));
        let (mut due, mut bytes) = (BTreeSet::new(), 0);
        for pack in shelves.into_iter().flat_map(packs_of).chain(changed) {
            if let Some(pending) = self.compare(pack)? {
                bytes += pending;
                due.insert(pack);
            }
        }
        // A pack is created before it becomes the growing one, so a newer one may still grow.
        self.recent.extend(due.range(growing..).chain([&growing]));
        Ok((due, bytes))
    }

    fn is_damaged(&self, pack: Option<u64>) -> bool {
        self.resends.iter().any(|it| it.pack == pack)
    }

    /// Whether the pack was uploaded with damage that has since been repaired.
    fn is_healed(&self, pack: u64) -> bool {
        let flaws = self.writer.manifest.flaws.get(&pack);
        flaws.is_some_and(|ranges| self.source.flaws(pack, ranges).is_ok_and(|left| left.is_empty()))
    }

    /// Where blanking may have made the file differ from the copy. That is anywhere if the node was restored to an
    /// earlier state: the copy may then have zeros for objects that are live again.
    fn unsent_blanks(&self, pack: u64, file: &SourceFile, entry: Option<&Entry>) -> anyhow::Result<Vec<Range<u64>>> {
        let Some(entry) = entry.filter(|entry| entry.modified_ns != file.modified_ns) else { return Ok(Vec::new()) };
        let blanks = self.source.blank_ranges(pack)?;
        let has_diverged = match blanks.is_empty() {
            true => entry.modified_ns.saturating_sub(file.modified_ns) > BLANKING_STEP_MIN_NS,
            false => file.modified_ns.saturating_sub(entry.modified_ns) <= BLANKING_STEP_MIN_NS,
        };
        Ok(if has_diverged && entry.bytes == file.bytes { std::iter::once(0..file.bytes).collect() } else { blanks })
    }

    /// Replaces the chunks that hold blanked objects, and returns the new entry. Thinning deletes the old chunks.
    fn send_blanks(&mut self, pack: u64, file: &SourceFile, entry: Entry) -> anyhow::Result<Entry> {
        let (blanks, uploader) = (self.unsent_blanks(pack, file, Some(&entry))?, &self.writer.uploader);
        if self.has_sent_blanks {
            self.recent.insert(pack);
            return Ok(entry);
        }
        let mut chunks: Vec<Chunk> =
            unless_damaged(uploader.repository.read_chunks(&entry.chunks))?.unwrap_or_default();
        let (places, ranges): (Vec<usize>, Vec<Range<u64>>) =
            spans(&chunks).map(|it| it.0).enumerate().filter(|it| overlaps(&blanks, &it.1)).unzip();
        if chunks.is_empty() || !self.source.flaws(pack, &ranges).is_ok_and(|it| it.is_empty()) {
            return Ok(entry);
        }
        let (mut content, mut source) = (Vec::new(), file.clone());
        for (place, range) in places.into_iter().zip(ranges) {
            match read(file, range.start, range.end - range.start, &mut content) {
                Ok(()) => chunks[place] = uploader.put(&mut content)?,
                Err(_) => source.modified_ns = entry.modified_ns,
            }
        }
        let entry = Job { pack: Some(pack), source, chunks, unreadable: None }.entry()?;
        self.has_sent_blanks = true;
        self.writer.set_pack(pack, Some(entry.clone())).map(|()| entry)
    }

    /// How much of the pack is to be uploaded, if anything.
    fn compare(&mut self, pack: u64) -> anyhow::Result<Option<u64>> {
        let before = self.writer.pack(pack)?;
        self.writer.manifest.missing.remove(&pack);
        let file = self.packs.file(pack)?;
        let absence = file.is_none().then(|| self.source.absence(pack)).transpose()?;
        let mut entry = before.clone().map(|entry| Entry { is_evicted: absence == Some(Absence::Evicted), ..entry });
        if entry.is_none() && absence == Some(Absence::Evicted) {
            entry = super::upkeep::entry_from_stub(self.source, self.writer.uploader.target, pack)?;
        }
        match (&file, absence) {
            (Some(file), _) => entry = entry.filter(|entry| !self.writer.has_diverged || extends(file, entry)),
            (_, Some(Absence::Unneeded)) if self.is_kept(pack)? => {}
            (_, Some(Absence::Unneeded)) => {
                // The copy may be the only one, and a rebuilt database knows nothing of it.
                if before.as_ref().is_some_and(|entry| entry.is_evicted) {
                    self.writer.preserve();
                }
                entry = None;
            }
            _ => self.writer.manifest.missing.extend(entry.is_none().then_some(pack)),
        }
        if entry.is_none() {
            self.writer.manifest.flaws.remove(&pack);
        }
        let sent = entry.as_ref().map(|entry| entry.bytes);
        let blanks = file.as_ref().map(|it| self.unsent_blanks(pack, it, entry.as_ref())).transpose()?;
        let is_blanked = blanks.is_some_and(|it| !it.is_empty());
        let is_older = file.as_ref().zip(entry.as_ref()).is_some_and(|(file, entry)| is_earlier_state(file, entry));
        let page = self.writer.manifest.shelves.get(&(pack / SHELF_PACKS)).map(|(page, _)| page.id);
        let is_page_damaged = self.resends.iter().any(|it| Some(it.id) == page);
        self.resends.retain(|it| Some(it.id) != page && (it.pack != Some(pack) || sent.is_some()));
        if entry != before || is_page_damaged {
            self.writer.set_pack(pack, entry)?;
        }
        let due = file.filter(|file| {
            sent < Some(file.bytes) || is_older || is_blanked || self.is_damaged(Some(pack)) || self.is_healed(pack)
        });
        Ok(due.map(|file| file.bytes.saturating_sub(sent.unwrap_or(0))))
    }

    fn send_files(&mut self, files: Vec<SourceFile>) -> anyhow::Result<()> {
        let paths: BTreeSet<&Path> = files.iter().map(|file| file.path.as_path()).collect();
        let is_in_base = |path: &str| self.writer.mark.as_ref().is_some_and(|mark| mark.is_in_base(path));
        self.writer.manifest.files.retain(|path, _| is_in_base(path) || paths.contains(Path::new(path)));
        for file in files {
            let path = file.path.to_str();
            let path =
                path.with_context(|| format!("the name of {} is not UTF-8: rename it", file.location.display()))?;
            let is_untouched = |entry: &Entry| {
                file.content.is_none() && (entry.bytes, entry.modified_ns) == (file.bytes, file.modified_ns)
            };
            let entry =
                self.writer.manifest.files.get(path).filter(|entry| is_untouched(entry) || extends(&file, entry));
            self.queue(None, file, entry.cloned())?;
        }
        self.resends.retain(|it| it.pack.is_some());
        self.upload_until(0)
    }

    fn send_pack(&mut self, pack: u64) -> anyhow::Result<()> {
        let Some(mut file) = self.packs.file(pack)? else { return self.skip(pack, &ErrorKind::NotFound.into()) };
        let (end, mut entry) = (self.source.durable_end(), self.writer.pack(pack)?);
        // The copy has more of a pack that was truncated, unless the node has gone on writing at its new end.
        let is_shortened = end.pack != pack || file.bytes < end.offset;
        if end.pack == pack {
            file.bytes = file.bytes.min(end.offset);
            self.recent.insert(pack);
        }
        match &entry {
            Some(entry) if file.bytes < entry.bytes && is_shortened && !is_earlier_state(&file, entry) => return Ok(()),
            Some(sent) if file.bytes != sent.bytes && !extends(&file, sent) => {
                if let Err(error) = fingerprint(&file, sent.bytes.min(file.bytes)) {
                    return self.skip(pack, &error);
                }
                self.writer.preserve();
                entry = None;
            }
            _ => {}
        }
        if !self.unsent_blanks(pack, &file, entry.as_ref())?.is_empty() {
            entry = entry.map(|it| self.send_blanks(pack, &file, it)).transpose()?;
            // The entry keeps its old time until the blanks are sent.
            file.modified_ns = entry.as_ref().map_or(file.modified_ns, |it| it.modified_ns);
        }
        match self.slice_end(pack, entry.as_ref().map_or(0, |it| it.bytes), file.bytes)? {
            0 if file.bytes > 0 => return Ok(()),
            end => file.bytes = end,
        }
        self.queue(Some(pack), file, entry)
    }

    /// One unreadable pack must not keep all newer images from being copied.
    fn skip(&mut self, pack: u64, error: &io::Error) -> anyhow::Result<()> {
        let absence = (error.kind() == ErrorKind::NotFound).then(|| self.source.absence(pack)).transpose()?;
        let (end, sent) = (self.source.durable_end(), self.writer.pack(pack)?.map(|entry| entry.bytes));
        match absence {
            Some(Absence::Unneeded) if self.is_kept(pack)? => {}
            // The captured database may still expect it on the disk.
            Some(Absence::Unneeded) => self.is_complete = false,
            Some(Absence::Evicted) if sent.is_some() => {}
            // The copy has all that the node wrote to its growing pack.
            Some(Absence::Lost) if end.pack == pack && sent >= Some(end.offset) => {}
            _ => self.writer.manifest.missing.extend([pack]),
        }
        Ok(())
    }

    /// Queues what follows `entry`, which describes the beginning of the file.
    fn queue(&mut self, pack: Option<u64>, source: SourceFile, entry: Option<Entry>) -> anyhow::Result<()> {
        let healed = pack.filter(|pack| self.is_healed(*pack));
        let healed = healed.and_then(|pack| self.writer.manifest.flaws.remove(&pack)).unwrap_or_default();
        if entry.as_ref().is_some_and(|it| it.bytes == source.bytes) && !self.is_damaged(pack) && healed.is_empty() {
            return Ok(());
        }
        let uploader = &self.writer.uploader;
        let chunks = entry.map(|entry| unless_damaged(uploader.repository.read_chunks(&entry.chunks))).transpose()?;
        let mut chunks = chunks.flatten().unwrap_or_default();
        if pack.is_none() && chunks.len() as u64 > APPENDS_MAX + (source.bytes >> 20) {
            chunks.clear();
        }
        let (mut offset, mut content, mut fresh) = (0, Vec::new(), Vec::new());
        for chunk in &mut chunks {
            let range = offset..offset + u64::from(chunk.bytes);
            offset = range.end;
            if self.resends.contains(&Resend { pack, id: chunk.id }) || overlaps(&healed, &range) {
                if read(&source, range.start, chunk.bytes.into(), &mut content).is_ok() {
                    *chunk = uploader.put(&mut content)?;
                }
                fresh.push(range);
            }
        }
        if let Some(pack) = pack {
            self.resends.retain(|it| it.pack != Some(pack) || chunks.iter().any(|chunk| chunk.id == it.id));
            fresh.push(offset..source.bytes);
            let began = Instant::now();
            // What cannot be verified counts as damaged until it can.
            for flaw in self.source.flaws(pack, &fresh).unwrap_or(fresh) {
                let known = self.writer.manifest.flaws.entry(pack).or_default();
                known.retain(|it| *it != flaw);
                known.push(flaw);
            }
            self.replacements.verifying += began.elapsed();
        }
        self.jobs.push(Job { pack, source, chunks, unreadable: None });
        // What was just verified is uploaded while it is still in the page cache.
        let queued: u64 = self.jobs.iter().map(|job| job.source.bytes.saturating_sub(job.sent())).sum();
        self.upload_until(if queued < BATCH_BYTES { BATCH_CHUNKS } else { 0 })
    }

    /// Uploads until at most `left` files are queued.
    fn upload_until(&mut self, left: usize) -> anyhow::Result<()> {
        while self.jobs.len() > left {
            let bytes = self.writer.uploader.advance(&mut self.jobs)?;
            if self.jobs[0].pack.is_some() {
                self.writer
                    .uploader
                    .target
                    .progress
                    .set(|it| it.pending_bytes = it.pending_bytes.saturating_sub(bytes));
            }
            for mut job in std::mem::take(&mut self.jobs) {
                match (job.entry(), job.pack) {
                    (Ok(_), _) if job.chunks.is_empty() && job.source.bytes > 0 => {}
                    (Ok(entry), Some(pack)) => self.writer.set_pack(pack, Some(entry))?,
                    (Ok(entry), None) => {
                        drop(self.writer.manifest.files.insert(job.source.path.display().to_string(), entry))
                    }
                    (Err(error), _) => job.unreadable = Some(error),
                }
                match (job.unreadable.take(), job.pack) {
                    (Some(error), Some(pack)) => self.skip(pack, &error)?,
                    (Some(error), None) => {
                        return Err(error).context(format!("cannot read {}", job.source.location.display()));
                    }
                    (None, _) => self.jobs.extend((job.sent() < job.source.bytes).then_some(job)),
                }
            }
            if self.writer.committed_at.elapsed() >= PROGRESS_INTERVAL {
                self.writer.commit(self.began_ms, false)?;
            }
        }
        Ok(())
    }
}
