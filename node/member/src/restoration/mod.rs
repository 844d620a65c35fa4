//! Brings a directory up to the newest state of a continuous copy: small files, a base, and the change log after it.
//!
//! `tessera restore`, its drill and the standby all use [`Restoration`]. From its first base on, the directory holds a
//! consistent state that can be finished without the copy, wherever the process was killed. Replaying a segment twice
//! changes nothing, so the stored position may be behind the databases, but never ahead.

pub mod drill;
mod finish;
mod replay;
mod snapshot;
mod sources;
mod state;

use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use anyhow::Context;
use indicatif::ProgressBar;
use tessera_base::home::Home;
use tessera_site::message;
use tessera_site::text::Message;
use tessera_storage::rocks::RocksEngine;

pub use self::finish::{Finished, Packs, restore_backup};
pub use self::replay::Gap;
use self::replay::{Engines, Extent};
pub use self::sources::{Copies, Reach, Source, fewer_images, other_copies, passed_over, unusable};
use self::state::{Held, State};
use crate::backup::download::{Download, Pace};
use crate::backup::manifest::Manifest;
use crate::backup::{journal, target};

/// How often a follower lists the snapshots, and how often the position is stored.
const LISTING_INTERVAL: Duration = Duration::from_secs(5);
/// The log carries the restrictions too, and the journal's listing grows for ever.
const JOURNAL_INTERVAL: Duration = Duration::from_secs(60);
/// Two copies that were both current end within this time.
const SAME_END_MS: u64 = 300_000;

/// How far a restore has come. In a copy without a change log, `lineage` and `segment` are 0.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Position {
    pub lineage: u64,
    /// The last one that was applied.
    pub segment: u64,
    /// Every record from before this time is there, by the clock of the node that wrote the copy.
    pub time_ms: u64,
    /// Whether that node stopped in an orderly way then.
    pub is_closed: bool,
    pub gap: Option<Gap>,
}

/// Every method blocks.
pub struct Restoration {
    home: Home,
    state: State,
    engines: Option<Engines>,
    pace: Pace,
    /// The copy that the state came from.
    source: Option<Source>,
    /// Whether the last call read that copy's newest state.
    is_current: bool,
    /// A follower takes each new base, which carries the node's purges and keeps their table files alike.
    is_following: bool,
    keeps_keys: bool,
    listed_at: Option<Instant>,
    journal_at: Option<Instant>,
    damaged_journal: Vec<String>,
    notes: Vec<Message>,
    _lock: std::fs::File,
}

fn is_due(last: Option<Instant>, interval: Duration) -> bool {
    last.is_none_or(|it| it.elapsed() >= interval)
}

/// The same for all copies of one node.
fn owner(source: &Source) -> [u8; 32] {
    source.repository.id_of(b"tessera restore 1: owner")
}

impl Restoration {
    /// Begins or resumes in a standby's directory. Sends no request.
    pub fn open(home: &Home) -> anyhow::Result<Self> {
        Self::with_lock(home, target::lock(home)?)
    }

    /// Like [`Self::open`], in a directory that no node or standby uses.
    pub fn claim(home: &Home) -> anyhow::Result<Self> {
        Self::with_lock(home, target::claim(home)?)
    }

    fn with_lock(home: &Home, lock: std::fs::File) -> anyhow::Result<Self> {
        Ok(Self {
            home: home.clone(),
            state: State::load(home)?,
            engines: None,
            pace: Pace::default(),
            source: None,
            is_current: false,
            is_following: false,
            keeps_keys: false,
            listed_at: None,
            journal_at: None,
            damaged_journal: Vec::new(),
            notes: Vec::new(),
            _lock: lock,
        })
    }

    /// While the flag is set, every download ends with an error.
    pub fn stop_with(mut self, stop: Arc<AtomicBool>) -> Self {
        self.pace.stop = stop;
        self
    }

    /// Waits out outages. Otherwise an outage is an error, and the call can be repeated.
    pub fn patient(mut self, progress: ProgressBar) -> Self {
        (self.pace.progress, self.pace.waits_out_outages) = (progress, true);
        self
    }

    /// `None` until a base is in place.
    pub fn position(&self) -> Option<Position> {
        let held = self.state.held.as_ref()?;
        let cursor = held.cursor();
        Some(Position {
            lineage: cursor.map_or(0, |it| it.position.lineage),
            segment: cursor.map_or(0, |it| it.position.number),
            time_ms: held.until_ms(),
            is_closed: cursor.is_some_and(|it| it.is_closed),
            gap: cursor.and_then(|it| it.gap),
        })
    }

    pub fn manifest(&self) -> Option<(&str, &Manifest)> {
        self.state.held.as_ref().map(|held| (held.snapshot.as_str(), &held.manifest))
    }

    /// Whether the directory holds a state of the node that wrote this copy.
    pub fn is_begun_for(&self, source: &Source) -> bool {
        self.state.held.is_some() && target::holds(&self.home, &owner(source)).unwrap_or(false)
    }

    pub fn source(&self) -> Option<&Source> {
        self.source.as_ref()
    }

    /// The archive database and the ledger. A write to either would take the log's sequence numbers.
    pub fn engines(&mut self) -> anyhow::Result<[&RocksEngine; 2]> {
        self.open_engines()?;
        let engines = self.engines.as_ref().context("no change log has been read yet")?;
        Ok([&engines.archive, &engines.ledger])
    }

    /// Applies what is new. Between two listings, that takes one request if nothing is.
    pub fn advance(&mut self, source: &Source) -> anyhow::Result<()> {
        self.is_following = true;
        if !is_due(self.listed_at, LISTING_INTERVAL) && self.holds(source) {
            self.is_current = false;
            return self.replay(&source.download(&self.pace), Extent::Available);
        }
        self.listed_at = None;
        self.read(source, None, 0)?;
        // The node goes on writing.
        self.is_current = false;
        if is_due(self.journal_at, JOURNAL_INTERVAL) {
            self.read_journal(source)?;
        }
        self.listed_at = Some(Instant::now());
        Ok(())
    }

    /// Reads the copy to its end, and turns to one of the `others` if that is newer or reaches beyond a gap.
    pub fn complete(&mut self, source: &Source, others: &[Source]) -> anyhow::Result<()> {
        (self.is_following, self.listed_at, self.notes) = (false, None, Vec::new());
        let mut all = Vec::from_iter([source].into_iter().chain(others).filter(|it| owner(it) == owner(source)));
        all.sort_by_key(|it| !self.holds(it));
        // A standby whose own copy is unreachable must not fall back to less than it has.
        let kept = self.position().filter(|_| target::is_standby(&self.home) && !self.holds(all[0]));
        let first = self.read(all[0], None, kept.map_or(0, |it| it.time_ms)).and_then(|()| self.read_journal(all[0]));
        for other in &all[1..] {
            if let Err(error) = self.consider(other) {
                self.notes.push(unusable(&other.name, &error));
            }
        }
        match first {
            Err(error) if self.is_current && !self.holds(all[0]) => self.notes.push(unusable(&all[0].name, &error)),
            first => first?,
        }
        Ok(())
    }

    /// Restores the state of one snapshot, and the newest restrictions.
    pub fn complete_at(&mut self, source: &Source, snapshot: &str) -> anyhow::Result<()> {
        self.read(source, Some(snapshot), 0)?;
        self.read_journal(source)
    }

    fn holds(&self, source: &Source) -> bool {
        self.state.held.as_ref().is_some_and(|held| held.copy == source.name)
    }

    /// Segments are never mixed: another copy may belong to another history of the node.
    fn consider(&mut self, other: &Source) -> anyhow::Result<()> {
        let (reach, before, was_current) = (other.reach()?, self.state.held.clone(), self.is_current);
        let until_ms = before.as_ref().map_or(0, Held::until_ms);
        let gap = self.position().and_then(|it| it.gap);
        if reach.changed_ms > until_ms || (gap.is_some() && reach.until_ms > until_ms) {
            let read = self.read(other, None, until_ms + 1);
            match (before, self.state.held.as_mut().filter(|held| held.copy == other.name)) {
                (Some(before), Some(held)) => {
                    self.notes.push(message!(
                        "The copy {} reaches further than {}, and was used.",
                        held.copy,
                        before.copy
                    ));
                    if gap.is_none() && until_ms + SAME_END_MS < reach.until_ms {
                        self.notes.push(passed_over(&before.copy, until_ms));
                    }
                    let (taken_ms, bytes) = (before.manifest.created_ms, sources::image_bytes(&before.manifest));
                    self.notes.extend(fewer_images(&held.manifest, &before.copy, taken_ms, bytes));
                    gap.into_iter().for_each(|gap| held.inherit(gap));
                }
                (_, None) => self.is_current = was_current && read.is_ok(),
                (None, Some(_)) => {}
            }
            read?;
        } else if reach.until_ms + SAME_END_MS < until_ms {
            self.notes.push(passed_over(&other.name, reach.until_ms));
        }
        self.read_journal(other)
    }

    /// Takes the wanted snapshot or the newest, unless its records end before `until_ms_min`, and replays its log.
    fn read(&mut self, source: &Source, wanted: Option<&str>, until_ms_min: u64) -> anyhow::Result<()> {
        self.is_current = false;
        if !target::holds(&self.home, &owner(source))? {
            (self.engines, self.state) = (None, State::default());
            target::begin(&self.home, &owner(source))?;
        }
        self.state.install(&self.home)?;
        let download = &source.download(&self.pace);
        let extent = wanted.map_or(Ok(Extent::Whole), |it| sources::extent_of(download, it))?;
        if wanted.is_none() && self.holds(source) {
            self.replay(download, Extent::Available)?;
        }
        let newest = sources::newest(download)?;
        let snapshot = wanted.unwrap_or(&newest);
        let is_held = self.holds(source) && self.manifest().is_some_and(|(name, _)| name == snapshot);
        if !is_held || extent == Extent::Snapshot || self.is_overtaken(download)? {
            self.adopt(download, (&source.name, snapshot), extent, until_ms_min)?;
        }
        if self.holds(source) {
            self.source = Some(source.clone());
            self.replay(download, extent)?;
            self.save()?;
            self.is_current = snapshot == newest;
        }
        Ok(())
    }

    /// Whether the log has grown since an interrupted finish wrote to the databases.
    fn is_overtaken(&self, download: &Download) -> anyhow::Result<bool> {
        let log = self.state.held.as_ref().and_then(|held| held.log.as_ref());
        let Some((mark, cursor)) = log.filter(|_| self.state.is_finishing) else { return Ok(false) };
        let mut ahead = *cursor;
        ahead.read(download, mark, Extent::Whole, |_| Ok(true))?;
        Ok(ahead != *cursor)
    }

    fn open_engines(&mut self) -> anyhow::Result<()> {
        self.state.install(&self.home)?;
        if let (None, Some(Held { log: Some((mark, _)), .. })) = (&self.engines, &self.state.held) {
            self.engines = Some(Engines::open(self.home.root(), mark)?);
        }
        Ok(())
    }

    fn replay(&mut self, download: &Download, extent: Extent) -> anyhow::Result<()> {
        let log = self.state.held.as_ref().and_then(|held| held.log.clone());
        let Some((mark, mut cursor)) = log.filter(|_| !self.state.is_finishing) else { return Ok(()) };
        self.open_engines()?;
        let mut saved_at = Instant::now();
        let read = cursor.read(download, &mark, extent, |segment| {
            // A database that failed, on a full disk for example, is opened again by the next call.
            let engines = self.engines.take().context("no change log has been read yet")?;
            let fits = engines.apply(segment)?;
            self.engines = Some(engines);
            if fits && saved_at.elapsed() >= LISTING_INTERVAL {
                self.state.move_to(replay::Cursor::at(segment));
                self.save()?;
                saved_at = Instant::now();
            }
            Ok(fits)
        });
        match self.engines {
            Some(_) => self.state.move_to(cursor),
            None => self.state = State::load(&self.home)?,
        }
        read
    }

    fn read_journal(&mut self, source: &Source) -> anyhow::Result<()> {
        let damaged = source.download(&self.pace).request(|it| journal::download(it, Some(&self.home)))?;
        if self.holds(source) {
            (self.damaged_journal, self.journal_at) = (damaged, Some(Instant::now()));
        }
        Ok(())
    }

    fn save(&self) -> anyhow::Result<()> {
        self.engines.iter().try_for_each(Engines::sync)?;
        self.state.save(&self.home)
    }
}
