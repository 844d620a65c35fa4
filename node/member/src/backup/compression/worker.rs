//! Converts packs a batch at a time: throttled in the background, and at full speed for a caller who waits.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use anyhow::{Context, anyhow};
use tessera_archive::pin::Pin;
use tessera_base::config::StorageCompression;
use tessera_base::{locked, say};
use tessera_site::message;
use tessera_site::store::node_tables::COMPRESSION_PROGRESS;
use tessera_storage::pixels::{Backlog, StoreError};
use tokio_util::sync::CancellationToken;

use super::obstacles;
use crate::backup::packs::path_of;
use crate::member::Member;

/// Most images are read on their first day, which is faster while they are uncompressed.
const RECENT_FOR: Duration = Duration::from_secs(86_400);
const BYTES_PER_S: u64 = 32 << 20;
/// While images arrive. It is still four times a county's average ingest.
const YIELDING_BYTES_PER_S: u64 = 8 << 20;
const YIELDS_FOR: Duration = Duration::from_secs(2);
/// A batch ends at either limit, and the next one waits until the copies have it.
const BATCH_PACKS: usize = 64;
const BATCH_BYTES: u64 = 512 << 20;
/// A backup that is late is worse than one that is large.
const BACKUP_DELAY_MAX: Duration = Duration::from_secs(3600);
/// How long a caller waits for a pack whose last objects are still being catalogued.
const IN_USE_WAIT: Duration = Duration::from_secs(5);
/// A pass in which a pack failed starts again after this time, so that the finding ends soon after a repair.
const FAILED_PASS_MAX: Duration = Duration::from_secs(1800);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const DAMAGES_MAX: usize = 10_000;

/// Converts packs in the background, at the interval of compaction.
pub async fn run(member: Arc<Member>) -> anyhow::Result<()> {
    let (interval, stop) =
        (Duration::from_millis(member.config.archive.compaction_interval_ms), CancellationToken::new());
    let _stopping = stop.clone().drop_guard();
    if super::is_agreed(&member).unwrap_or(false) {
        member.conversion.wake.notify_one();
    }
    while super::check_on(&member).is_ok() {
        _ = tokio::time::timeout(interval, member.conversion.wake.notified()).await;
        let (shared, stop) = (member.clone(), stop.clone());
        let outcome = tokio::task::spawn_blocking(move || in_background(&shared, &stop)).await?;
        let obstacle = outcome.err().filter(|error| !is_broken_off(error)).map(|error| say::coded(&error));
        let mut shown = locked(&member.conversion.obstacle);
        if let Some(why) = obstacle.as_ref().filter(|_| shown.is_none()) {
            tracing::warn!(error = why.as_str(), "failed to compress images; will retry");
        }
        *shown = obstacle;
    }
    Ok(())
}

fn is_broken_off(error: &anyhow::Error) -> bool {
    matches!(error.downcast_ref(), Some(StoreError::BrokenOff))
}

/// An existing archive takes weeks, so the recent arrivals get a pass between its batches.
fn in_background(member: &Member, stop: &CancellationToken) -> anyhow::Result<()> {
    let _converting = locked(&member.conversion.lock);
    let is_interrupted = || stop.is_cancelled() || member.conversion.waiting.load(Ordering::SeqCst) > 0;
    let is_paused = || is_interrupted() || !super::is_agreed(member).unwrap_or(false);
    let (mut existing, began) = (Pass::new(member, Backlog::Earlier, &is_paused), Instant::now());
    loop {
        let recent = Pass::new(member, Backlog::Recent, &is_interrupted).finish();
        if is_paused() {
            return recent;
        }
        if !existing.convert_batch()? || (existing.failure.is_some() && began.elapsed() > FAILED_PASS_MAX) {
            return existing.failure.map_or(recent, Err);
        }
        *locked(&member.conversion.obstacle) = recent.as_ref().err().or(existing.failure.as_ref()).map(say::coded);
    }
}

/// Converts all recent arrivals at full speed. Blocks.
pub fn now(member: &Member) -> tessera_api::Result<()> {
    super::check_on(member)?;
    Ok(at_once(member, &|| false)?)
}

/// Converts the recent arrivals, so that a backup copies them only once. It never waits for an off-site copy. Blocks.
pub fn before_backup(member: &Member) {
    if super::check_on(member).is_err() || !member.config.off_site.is_empty() || obstacles::awaits_first_backup(member)
    {
        return;
    }
    let began = Instant::now();
    if let Err(error) = at_once(member, &|| began.elapsed() > BACKUP_DELAY_MAX) {
        tracing::warn!(
            error = say::whole(&error),
            "failed to compress recent images; the backup takes them as they are"
        );
    }
}

fn at_once(member: &Member, should_stop: &dyn Fn() -> bool) -> anyhow::Result<()> {
    let state = &member.conversion;
    state.waiting.fetch_add(1, Ordering::SeqCst);
    let _converting = locked(&state.lock);
    state.waiting.fetch_sub(1, Ordering::SeqCst);
    let pixels = member.archive.pixels();
    pixels.close_for_conversion()?;
    let last = pixels.packs_to_convert(Backlog::Recent, 0, usize::MAX).pop().unwrap_or(0);
    Pass { is_awaited: true, last, ..Pass::new(member, Backlog::Recent, should_stop) }.finish()
}

/// Visits each pack of a backlog once. A pack that fails does not hold up the others.
struct Pass<'a> {
    member: &'a Member,
    backlog: Backlog,
    should_stop: &'a dyn Fn() -> bool,
    is_awaited: bool,
    /// The packs that remain to be visited.
    next: u64,
    last: u64,
    /// After a pack found no room, only much smaller ones are tried. They may free enough for the next pass.
    bytes_max: u64,
    failure: Option<anyhow::Error>,
    /// How many objects the store had taken, and when that last changed.
    arrivals: (u64, Option<Instant>),
    paced_at: Instant,
}

impl<'a> Pass<'a> {
    fn new(member: &'a Member, backlog: Backlog, should_stop: &'a dyn Fn() -> bool) -> Self {
        let (arrivals, paced_at) = ((member.archive.pixels().stats().objects, None), Instant::now());
        Self {
            member,
            backlog,
            should_stop,
            is_awaited: false,
            next: 0,
            last: u64::MAX,
            bytes_max: u64::MAX,
            failure: None,
            arrivals,
            paced_at,
        }
    }

    fn finish(mut self) -> anyhow::Result<()> {
        while self.convert_batch()? {}
        self.failure.map_or(Ok(()), Err)
    }

    /// How long a pack must have been unchanged. Nothing waits if another day like the last would fill the disk.
    fn age_min(&self) -> anyhow::Result<Duration> {
        let (config, pixels) = (&self.member.config, self.member.archive.pixels());
        let waits = matches!(self.backlog, Backlog::Recent)
            && !self.is_awaited
            && config.compression_mode() == StorageCompression::Automatic
            && pixels.free_bytes()?.saturating_sub(config.archive.free_bytes_min) > pixels.savings().recent_bytes;
        Ok(if waits { RECENT_FOR } else { Duration::ZERO })
    }

    /// The next packs that are due, with their lengths.
    fn next_batch(&mut self) -> anyhow::Result<Vec<(u64, u64)>> {
        let (pixels, age_min, mut batch, mut bytes) = (self.member.archive.pixels(), self.age_min()?, Vec::new(), 0);
        while batch.len() < BATCH_PACKS
            && bytes < BATCH_BYTES
            && let Some(pack) = pixels.packs_to_convert(self.backlog, self.next, 1).pop().filter(|it| *it <= self.last)
        {
            self.next = pack + 1;
            // The damage check reports a file that is lost.
            let Ok(file) = self.member.home.root().join(path_of(pack)).metadata() else { continue };
            if file.len() <= self.bytes_max
                && file.modified()?.elapsed().unwrap_or_else(|ahead| ahead.duration()) >= age_min
            {
                batch.push((pack, file.len()));
                bytes += file.len();
            }
        }
        Ok(batch)
    }

    /// Returns false once no pack is left.
    fn convert_batch(&mut self) -> anyhow::Result<bool> {
        let (member, batch, listed_at) = (self.member, self.next_batch()?, Instant::now());
        if batch.is_empty() {
            return Ok(false);
        }
        let pixels = member.archive.pixels();
        obstacles::check_restored(member)?;
        if matches!(self.backlog, Backlog::Earlier) {
            // The next backup brings a day's work at once, in about half its size.
            obstacles::check_destinations(member, pixels.savings().earlier_bytes.min(BYTES_PER_S * 86_400) / 2)?;
            obstacles::check_quotas(member, batch.iter().map(|it| it.1).sum())?;
        }
        self.wait_for(|| Ok(obstacles::are_copies_current(member, listed_at)?.then_some(())))?;
        let damaged = BTreeSet::from_iter(pixels.damages(DAMAGES_MAX)?.iter().map(|it| it.place.pack()));
        for (pack, bytes) in batch {
            let damage = || Some(anyhow!(message!("image pack {pack} is damaged; run `tessera repair`")));
            if damaged.contains(&pack) {
                self.failure = damage();
            } else if bytes <= self.bytes_max
                && let Err(error) = self.convert(pack, bytes)
            {
                match error.downcast_ref() {
                    Some(StoreError::BrokenOff) => return Err(error),
                    Some(StoreError::PackInUse { .. }) if !self.is_awaited => {}
                    Some(StoreError::WatermarkReached { .. } | StoreError::DiskFull { .. }) => {
                        let why = message!("the disk has no room for a compressed pack; free some space");
                        (self.failure, self.bytes_max) = (Some(anyhow!(why)), bytes / 2);
                    }
                    Some(StoreError::Damaged { .. }) => self.failure = damage(),
                    _ => self.failure = Some(error),
                }
            }
        }
        Ok(true)
    }

    fn convert(&mut self, pack: u64, bytes: u64) -> anyhow::Result<()> {
        let (member, began) = (self.member, Instant::now());
        let (pixels, failed) = (member.archive.pixels(), || message!("cannot compress image pack {pack}"));
        let conversion = loop {
            match pixels.convert(pack, &mut |bytes| self.pace(bytes)) {
                Err(StoreError::PackInUse { .. }) if self.is_awaited && began.elapsed() < IN_USE_WAIT => {
                    std::thread::park_timeout(POLL_INTERVAL);
                }
                drafted => break drafted.with_context(failed)?,
            }
        };
        let _pin = self.wait_for(|| Ok(Pin::unless_backing_up(&member.home.pixels())?))?;
        member.copies.set_replaced(pack, true);
        let freed = conversion.commit();
        if member.home.root().join(path_of(pack)).exists() {
            member.copies.set_replaced(pack, false);
        }
        let freed = freed.with_context(failed)?;
        tracing::info!(pack, bytes, freed, "pack compressed");
        if matches!(self.backlog, Backlog::Earlier) {
            let store = &member.site.base.store;
            let before = COMPRESSION_PROGRESS.get(store, &())?.unwrap_or_default();
            COMPRESSION_PROGRESS.write(store, &(), &(before.0 + bytes, before.1 + freed))?;
        }
        Ok(())
    }

    fn pace(&mut self, bytes: u64) -> Result<(), StoreError> {
        let objects = self.member.archive.pixels().stats().objects;
        if objects != self.arrivals.0 {
            self.arrivals = (objects, Some(Instant::now()));
        }
        if !self.is_awaited {
            let yields = self.arrivals.1.is_some_and(|at| at.elapsed() < YIELDS_FOR);
            let share = bytes * 1_000_000 / if yields { YIELDING_BYTES_PER_S } else { BYTES_PER_S };
            std::thread::park_timeout(Duration::from_micros(share).saturating_sub(self.paced_at.elapsed()));
            self.paced_at = Instant::now();
        }
        self.check_stop()
    }

    fn check_stop(&self) -> Result<(), StoreError> {
        if (self.should_stop)() { Err(StoreError::BrokenOff) } else { Ok(()) }
    }

    fn wait_for<T>(&self, attempt: impl Fn() -> anyhow::Result<Option<T>>) -> anyhow::Result<T> {
        loop {
            self.check_stop()?;
            match attempt()? {
                Some(found) => return Ok(found),
                None => std::thread::park_timeout(POLL_INTERVAL),
            }
        }
    }
}
