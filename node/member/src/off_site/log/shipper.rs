//! Writes the databases' changes to one copy, a segment at a time.

use std::time::{Duration, Instant};

use anyhow::ensure;
use tessera_base::time::now_ms;
use tessera_storage::changes::{Changes, Cursor};

use super::segment::{self, Segment};
use super::{HEARTBEAT_MS, Position};
use crate::backup::repository::Repository;
use crate::copy_progress::Progress;
use crate::off_site::capture::Databases;
use crate::off_site::upload::Target;

/// A segment ends with the record that reaches this size.
const SEGMENT_BYTES: usize = 4 << 20;
/// The S3 client reads no larger object, so a base carries such a record.
const SEGMENT_BYTES_MAX: usize = 60 << 20;
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// Changes gather for this long unless somebody waits.
const GATHERING: Duration = Duration::from_secs(1);
/// A change waits for its images until it is this old.
const IMAGE_WAIT: Duration = Duration::from_millis(1400);

/// It outlives errors, because a segment whose upload failed may have arrived, and must be repeated byte for byte.
pub(in crate::off_site) struct Shipper<'t> {
    target: &'t Target,
    databases: &'t dyn Databases,
    /// The end of the log, and its place in the archive database and the ledger.
    end: Option<(Position, [Cursor; 2])>,
    unsent: Option<Segment>,
    /// What was last shipped whole, and when it was cut.
    shipped: Option<(Cause, Instant)>,
}

/// A segment is due when any of this changes.
#[derive(PartialEq, Eq)]
struct Cause {
    activity: [u64; 3],
    snapshot: String,
    is_closing: bool,
}

fn cut([archive, ledger]: [&dyn Changes; 2]) -> anyhow::Result<[Cursor; 2]> {
    Ok([archive.cut()?, ledger.cut()?])
}

impl<'t> Shipper<'t> {
    pub fn new(target: &'t Target, databases: &'t dyn Databases) -> Self {
        Self { target, databases, end: None, unsent: None, shipped: None }
    }

    /// Ships what is due, and then waits briefly for more.
    pub fn step(&mut self, repository: &Repository) -> anyhow::Result<()> {
        let (now, began_ms, progress) = (Instant::now(), now_ms(), self.target.progress.get());
        let (snapshot, is_closing) = (progress.snapshot.clone(), progress.is_closing);
        let cause = Cause { activity: self.databases.activity(), snapshot, is_closing };
        let age = self.shipped.as_ref().map_or(Duration::MAX, |(_, at)| at.elapsed());
        let is_current = self.shipped.as_ref().is_some_and(|(shipped, _)| *shipped == cause)
            && age + GATHERING < Duration::from_millis(HEARTBEAT_MS);
        let is_due = !is_current && (progress.is_awaited() || age >= GATHERING.min(self.target.interval()));
        if is_due {
            self.shipped = None;
            self.ship(repository, &cause, began_ms)?;
            self.shipped = Some((cause, now));
        }
        // A successor fences the copy and then reads the log, so it finds whatever is confirmed after this check.
        if progress.is_awaited() {
            self.databases.check_fence(repository)?;
        }
        if is_due || is_current {
            self.target.progress.set(|it| {
                (it.records_at, it.log_failure) = (Some(now), None);
                if it.has_base() {
                    it.records_ms = began_ms;
                }
            });
        }
        self.target.progress.wait(POLL_INTERVAL, Progress::is_awaited);
        Ok(())
    }

    fn ship(&mut self, repository: &Repository, cause: &Cause, until_ms: u64) -> anyhow::Result<()> {
        if self.end.is_none() {
            self.end = self.find_end(repository)?;
        }
        self.send(repository)?;
        let changes = self.databases.changes()?;
        let cuts = cut(changes)?;
        let is_closed = self.await_images() && cause.is_closing;
        loop {
            let Some(mut segment) = self.next(changes, cuts) else {
                ensure!(self.end.is_none_or(|(_, cursors)| cursors != cuts), "the databases keep no changes");
                self.begin_lineage(cuts)?;
                continue;
            };
            let is_last = segment.cursors == cuts;
            segment.snapshot.clone_from(&cause.snapshot);
            if is_last {
                (segment.position.until_ms, segment.is_closed) = (until_ms, is_closed);
            }
            self.unsent = Some(segment);
            self.send(repository)?;
            if is_last {
                return Ok(());
            }
            self.target.wait_until(Instant::now())?;
        }
    }

    /// The end of the log that this directory wrote before it stopped, unless the copy has lost it.
    fn find_end(&self, repository: &Repository) -> anyhow::Result<Option<(Position, [Cursor; 2])>> {
        let state = self.target.state();
        let Some(lineage) = state.lineage else { return Ok(None) };
        let last = segment::read(repository, lineage, segment::last(repository, lineage, state.segment)?)?;
        let [archive, _] = self.databases.changes()?;
        if let Some(lost) = last.as_ref().filter(|segment| archive.has_lost(segment.cursors[0])) {
            self.databases.note_rollback(lost.position.until_ms)?;
            self.target.progress.set(|it| it.lost_lineage = Some(lineage));
        }
        Ok(last.map(|segment| (segment.position, segment.cursors)))
    }

    fn begin_lineage(&mut self, cuts: [Cursor; 2]) -> anyhow::Result<()> {
        let position = Position { lineage: rand::random(), ..Position::default() };
        tracing::info!(name = self.target.config.name, "beginning a new change log in the continuous copy");
        self.target.update(|state| (state.lineage, state.segment) = (Some(position.lineage), 0))?;
        self.end = Some((position, cuts));
        Ok(())
    }

    /// Returns whether the copy has the images that are stored now. Waits for them briefly, if they keep up.
    fn await_images(&self) -> bool {
        let (now, extent, shared) = (Instant::now(), Some(self.databases.extent()), &self.target.progress);
        let has_images = |it: &Progress| it.extent == extent || it.images_at >= Some(now);
        let is_futile = |it: &Progress| {
            it.is_down()
                || it.has_round_failed
                || it.is_round_waiting
                || it.round_at.is_some_and(|at| at.elapsed() > IMAGE_WAIT)
        };
        let age = shared.get().records_at.map_or(IMAGE_WAIT, |at| at.elapsed());
        has_images(&shared.wait(IMAGE_WAIT.saturating_sub(age), |it| has_images(it) || is_futile(it)))
    }

    /// `None` if the databases do not continue the log.
    fn next(&self, [archive, ledger]: [&dyn Changes; 2], cuts: [Cursor; 2]) -> Option<Segment> {
        let (after, mut cursors) = self.end?;
        let ledger = ledger.read(&mut cursors[1], cuts[1], SEGMENT_BYTES)?;
        // There is room only once the ledger has reached its cut.
        let room = SEGMENT_BYTES.saturating_sub(ledger.iter().map(Vec::len).sum());
        let archive = archive.read(&mut cursors[0], cuts[0], room)?;
        let (position, snapshot) = (Position { number: after.number + 1, ..after }, String::new());
        let segment = Segment { position, snapshot, is_closed: false, ledger, archive, previous: after.hash, cursors };
        Some(segment).filter(|it| it.record_bytes() <= SEGMENT_BYTES_MAX)
    }

    fn send(&mut self, repository: &Repository) -> anyhow::Result<()> {
        let Some(unsent) = &mut self.unsent else { return Ok(()) };
        let content = unsent.encode();
        segment::write(repository, unsent.position, &content)?;
        // It counts towards the bandwidth limit, but only the images wait for that.
        self.target.reserve(content.len(), Instant::now());
        let (position, bytes) = (unsent.position, unsent.record_bytes() as u64);
        self.target.progress.set(|it| (it.position, it.log_bytes) = (Some(position), it.log_bytes + bytes));
        self.end = Some((position, unsent.cursors));
        self.unsent = None;
        Ok(())
    }
}
