//! Brings a directory up to the newest state of a node's backups and copies: small files, a base, and its change log.
//!
//! `survey` finds the sources, and `choice` picks one for the records. `tessera restore`, a copy's drill and the standby
//! all use [`Restoration`]. From its first base on, the directory holds a consistent state that can be finished
//! without the copy, wherever the process was killed. Replaying a segment twice changes nothing, so the stored position
//! may be behind the databases, but never ahead.

pub(crate) mod choice;
pub mod drill;
mod finish;
mod others;
mod replay;
mod settings;
mod snapshot;
mod sources;
mod state;
pub(crate) mod survey;

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::{Duration, Instant};

use anyhow::Context;
use indicatif::ProgressBar;
use tessera_base::home::{Home, KeyFile, Secrets};
use tessera_site::text::Message;
use tessera_storage::rocks::RocksEngine;

pub use self::finish::{Finished, Packs, restore_backup};
pub use self::replay::Gap;
use self::replay::{Engines, Extent};
pub use self::sources::{Copies, Reach, Source, fewer_images, other_copies, passed_over, unusable};
use self::state::{Held, State};
use self::survey::Survey;
use crate::backup::download::{Download, Pace};
use crate::backup::manifest::{self, Manifest};
use crate::backup::{journal, target};
use crate::off_site::log;

/// How often a follower lists the snapshots, and how often a long replay stores its position.
const LISTING_INTERVAL: Duration = Duration::from_secs(5);
/// The log carries the restrictions too, and the journal's listing grows for ever.
const JOURNAL_INTERVAL: Duration = Duration::from_secs(60);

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
    /// The copy that the state came from no longer has all of it.
    has_source_gone_back: bool,
    /// What the state's file has, so that an idle follower writes nothing.
    saved: Option<(String, Position)>,
    /// It protects the keys as soon as they arrive.
    key_file: Option<KeyFile>,
    /// Usable sources with older records. They may have further images.
    others: Vec<Source>,
    /// Directories of backups, with their restrictions.
    journals: Vec<PathBuf>,
    has_read_copy_journal: bool,
    known_secrets: Option<Secrets>,
    had_locked_keys: bool,
    takes_over: bool,
    _lock: std::fs::File,
}

fn is_due(last: Option<Instant>, interval: Duration) -> bool {
    last.is_none_or(|it| it.elapsed() >= interval)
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
            has_source_gone_back: false,
            saved: None,
            key_file: None,
            others: Vec::new(),
            journals: Vec::new(),
            has_read_copy_journal: false,
            known_secrets: None,
            had_locked_keys: false,
            takes_over: true,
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
        self.state.held.is_some() && target::holds(&self.home, &source.owner()).unwrap_or(false)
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
        self.has_source_gone_back = self.has_source_gone_back || self.has_lost_end(source)?;
        self.protect_keys()?;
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
        self.notes.clear();
        let survey = Survey::of_sources(source, others);
        self.notes.extend(survey.failures());
        self.take_newest(&survey)?;
        self.merge(survey, choice::Choice::Newest)
    }

    /// Restores the state of one snapshot, and the newest restrictions.
    pub fn complete_at(&mut self, source: &Source, snapshot: &str) -> anyhow::Result<()> {
        self.read(source, Some(snapshot), 0)?;
        self.read_journal(source)
    }

    fn holds(&self, source: &Source) -> bool {
        self.state.held.as_ref().is_some_and(|held| held.copy == source.name)
    }

    pub(crate) fn has_source_gone_back(&self) -> bool {
        self.has_source_gone_back
    }

    pub(crate) fn protect_with(&mut self, key_file: KeyFile) -> anyhow::Result<()> {
        self.key_file = Some(key_file);
        self.protect_keys()
    }

    /// Whether `snapshot` is older than the one that came from the same copy. A new copy's are later in time.
    fn is_step_back(&self, download: &Download, snapshot: &str) -> anyhow::Result<bool> {
        let Some(held) = &self.state.held else { return Ok(false) };
        if manifest::serial(snapshot) >= manifest::serial(&held.snapshot) {
            return Ok(false);
        }
        let (found, _) = download.request(|repository| sources::read_records(repository, snapshot))?;
        Ok(found.created_ms <= held.until_ms())
    }

    /// Whether the copy has lost the last segment that was applied from it.
    fn has_lost_end(&self, source: &Source) -> anyhow::Result<bool> {
        let Some((mark, cursor)) = self.state.held.as_ref().and_then(|held| held.log.as_ref()) else {
            return Ok(false);
        };
        let is_beyond_base = cursor.position.number > mark.base.number && cursor.gap.is_none();
        Ok(is_beyond_base && !log::has_segment(&source.repository, cursor.position)?)
    }

    /// Takes the wanted snapshot or the newest, unless its records end before `until_ms_min`, and replays its log.
    fn read(&mut self, source: &Source, wanted: Option<&str>, until_ms_min: u64) -> anyhow::Result<()> {
        self.is_current = false;
        if !target::holds(&self.home, &source.owner())? {
            (self.engines, self.state) = (None, State::default());
            target::begin(&self.home, &source.owner())?;
        }
        self.state.install(&self.home)?;
        let download = &source.download(&self.pace);
        let extent = wanted.map_or(Ok(Extent::Whole), |it| sources::extent_of(download, it))?;
        if wanted.is_none() && self.holds(source) {
            self.replay(download, Extent::Available)?;
        }
        let own = self.manifest().filter(|_| self.holds(source)).map(|(name, _)| name.to_owned());
        let newest = sources::newest(download, own.as_deref())?;
        let snapshot = wanted.unwrap_or(&newest);
        if own.is_some() {
            // A restore starts again instead, because the images of its state are only in the copy.
            let has_images = self.is_following || target::is_standby(&self.home);
            self.has_source_gone_back = has_images && wanted.is_none() && self.is_step_back(download, snapshot)?;
        }
        let is_held = own.as_deref() == Some(snapshot);
        let stays = own.is_some() && self.has_source_gone_back;
        if !stays && (!is_held || extent == Extent::Snapshot || self.is_overtaken(download)?) {
            self.adopt(download, (&source.name, snapshot), extent, until_ms_min)?;
        }
        if self.holds(source) {
            self.source = Some(source.clone());
            if !stays {
                self.replay(download, extent)?;
            }
            self.save_progress()?;
            self.is_current = snapshot == newest && !stays;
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
        self.has_read_copy_journal = true;
        Ok(())
    }

    fn save_progress(&mut self) -> anyhow::Result<()> {
        let now = self.manifest().map(|(name, _)| name.to_owned()).zip(self.position());
        if !self.is_following || now != self.saved {
            self.save()?;
            self.saved = now;
        }
        Ok(())
    }

    fn save(&self) -> anyhow::Result<()> {
        self.engines.iter().try_for_each(Engines::sync)?;
        self.state.save(&self.home)
    }
}
