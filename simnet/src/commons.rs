//! What those that follow have in common, kept and computed once for a run: the ledger with its state, and the notes
//! that they read.
//!
//! The machine is a pure function of the entries, so hundreds of followers need not each apply and keep what all of
//! them agree on. One replica, the *scribe*, applies each entry when the first follower has proved it, into tables that
//! remember every version of a row. A follower's [`Shelf`] shows them as they were at its own size, beside what is its
//! own alone: position, certificate, outbox, catalogue. Those lie on its own disk, so a crash sets it back to where
//! that disk had it.
//!
//! Where one takes ledger and state as a whole from others, what came is held against what lies in common.
//!
//! Not shared: the core's ledgers. Each core node applies for itself, and by the certificates' digests followers are held
//! against what those computed. A follower still proves every entry, and compares every certificate, itself.

use std::collections::{BTreeMap, BTreeSet, HashMap, VecDeque};
use std::ops::Bound;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};

use smallvec::SmallVec;
use tessera_consensus::checkpoint::{Certificate, Checkpoint, Core};
use tessera_consensus::digest::BucketNumber;
use tessera_consensus::follow::{FollowError, News, NoteReader, StatePair, read_note};
use tessera_consensus::kernel::gates::protocol;
use tessera_consensus::kernel::membership::changed_at;
use tessera_consensus::replica::arriving::Piece;
use tessera_consensus::replica::kept_digest::DIGEST_LOG;
use tessera_consensus::replica::standing::{Standing, stands_at};
use tessera_consensus::replica::{self, LedgerEntry, Replica, ReplicaError};
use tessera_consensus::state::STATE;
use tessera_consensus::wire::v1::Genesis;
use tessera_consensus::{FederationId, LedgerIndex, LedgerSize};
use tessera_storage::engine::{
    Batch, DurableCallback, Engine, EngineError, KeyBytes, Operation, Pairs, Table, Ticket, View,
};

use crate::next::{NEXT, NextMachine};
use crate::node::DiskHealth;
use crate::runtime::lock;

/// The ledger's table that each follower has for itself.
pub const OWN: Table = replica::META;
/// Notes that are remembered; a run has few that are new at the same time.
const NOTES_MAX: usize = 16;

/// A row's value since a size of the ledger; `None` where it was deleted.
type Version = (u64, Option<Arc<[u8]>>);

/// A table. Among so many rows one is found by its hash much sooner than in a tree, which only says their order.
#[derive(Default)]
struct Rows {
    /// Most rows have one version only.
    versions: HashMap<KeyBytes, SmallVec<[Version; 1]>>,
    order: BTreeSet<KeyBytes>,
}

impl Rows {
    fn at(&self, key: &[u8], size: u64) -> Option<&Arc<[u8]>> {
        let versions = self.versions.get(key)?;
        let behind = versions.partition_point(|(since, _)| *since <= size);
        versions[..behind].last()?.1.as_ref()
    }
}

/// The ledger's tables at every size that the scribe reached.
#[derive(Default)]
struct Versions {
    tables: [Rows; replica::TABLES.len()],
    /// The newest size; `None` before the founding.
    size: Option<u64>,
}

fn slot(table: Table) -> Result<usize, EngineError> {
    let slot = replica::TABLES.iter().position(|known| *known == table);
    slot.ok_or_else(|| EngineError::UnknownTable { table: table.to_owned() })
}

impl Versions {
    fn write(&mut self, table: Table, key: &[u8], value: Option<&[u8]>, size: u64) -> Result<(), EngineError> {
        let rows = &mut self.tables[slot(table)?];
        let versions = match rows.versions.get_mut(key) {
            Some(versions) => versions,
            None => {
                rows.order.insert(KeyBytes::from_slice(key));
                rows.versions.entry(KeyBytes::from_slice(key)).or_default()
            }
        };
        // Only the scribe reads these, at its newest size.
        if [replica::DIGEST, DIGEST_LOG, replica::META].contains(&table) {
            versions.clear();
        }
        versions.push((size, value.map(Into::into)));
        Ok(())
    }

    /// Of what only the scribe reads: a ledger grows.
    fn forget(&mut self, table: Table, from: &[u8], to: &[u8]) -> Result<(), EngineError> {
        assert_eq!(table, DIGEST_LOG, "a ledger only grows");
        let rows = &mut self.tables[slot(table)?];
        let forgotten: Vec<KeyBytes> =
            rows.order.range::<[u8], _>((Bound::Included(from), Bound::Excluded(to.max(from)))).cloned().collect();
        for key in forgotten {
            rows.order.remove(&key);
            rows.versions.remove(&key);
        }
        Ok(())
    }

    fn range<'a>(
        &'a self,
        table: Table,
        from: &'a [u8],
        to: Option<&'a [u8]>,
        size: u64,
    ) -> Result<impl DoubleEndedIterator<Item = (Vec<u8>, Vec<u8>)> + 'a, EngineError> {
        let upper = to.map_or(Bound::Unbounded, |to| Bound::Excluded(to.max(from)));
        let rows = &self.tables[slot(table)?];
        let keys = rows.order.range::<[u8], _>((Bound::Included(from), upper));
        Ok(keys.filter_map(move |key| Some((key.to_vec(), rows.at(key, size)?.to_vec()))))
    }
}

/// The tables as they were at one size.
struct Seen {
    versions: Arc<Mutex<Versions>>,
    size: u64,
    /// Whether bits have flipped in some rows, which the disk then refuses to give.
    is_damaged: bool,
}

/// One row in so many is damaged where any is.
const DAMAGED_ONE_IN: u8 = 8;

impl Seen {
    fn sound(&self, key: &[u8]) -> Result<(), EngineError> {
        let sum = || key.iter().fold(0_u8, |sum, byte| sum.wrapping_add(*byte));
        match self.is_damaged && sum().is_multiple_of(DAMAGED_ONE_IN) {
            true => Err(EngineError::Corrupt { detail: "bits flipped".into() }),
            false => Ok(()),
        }
    }

    fn all_sound(&self, rows: Pairs) -> Result<Pairs, EngineError> {
        rows.iter().try_for_each(|(key, _)| self.sound(key))?;
        Ok(rows)
    }
}

impl View for Seen {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.sound(key)?;
        let versions = lock(&self.versions);
        Ok(versions.tables[slot(table)?].at(key, self.size).map(|value| value.to_vec()))
    }
    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.all_sound(lock(&self.versions).range(table, from, to, self.size)?.take(limit).collect())
    }
    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.all_sound(lock(&self.versions).range(table, from, to, self.size)?.rev().take(limit).collect())
    }
}

/// The scribe's engine. Its first batch is the founding, each later one an entry.
struct Pen(Arc<Mutex<Versions>>);

impl Pen {
    fn newest(&self) -> Seen {
        Seen { versions: self.0.clone(), size: u64::MAX, is_damaged: false }
    }
}

impl View for Pen {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.newest().get(table, key)
    }
    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.newest().scan(table, from, to, limit)
    }
    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.newest().scan_back(table, from, to, limit)
    }
}

impl Engine for Pen {
    fn submit(&self, batch: Batch) -> Result<Ticket, EngineError> {
        let mut versions = lock(&self.0);
        let size = versions.size.map_or(0, |size| size + 1);
        versions.size = Some(size);
        for operation in batch.operations() {
            match operation {
                Operation::Put { table, key, value } => versions.write(table, key, Some(value), size)?,
                Operation::Delete { table, key } => versions.write(table, key, None, size)?,
                Operation::DeleteRange { table, from, to } => versions.forget(table, from, to)?,
            }
        }
        Ok(Ticket::ZERO)
    }
    fn on_durable(&self, _: Ticket, done: DurableCallback) {
        done(Ok(()));
    }
    fn durable(&self) -> Ticket {
        Ticket::ZERO
    }
    fn snapshot(&self) -> Box<dyn View> {
        let size = lock(&self.0).size.unwrap_or_default();
        Box::new(Seen { versions: self.0.clone(), size, is_damaged: false })
    }
}

struct Scribe {
    replica: Replica,
    /// Where the ledger stands at each size.
    standings: Vec<Position>,
}

struct Position {
    standing: Arc<Standing>,
    membership_changed_at: Option<LedgerIndex>,
    protocol: u32,
}

impl Position {
    fn of(replica: &Replica) -> Result<Self, ReplicaError> {
        Ok(Self {
            standing: replica.standing()?.into(),
            membership_changed_at: changed_at(replica.view())?,
            protocol: protocol(replica.view())?,
        })
    }
}

/// Clones are the same run's.
#[derive(Clone)]
pub struct Commons {
    versions: Arc<Mutex<Versions>>,
    scribe: Arc<Mutex<Scribe>>,
    notes: Arc<Mutex<VecDeque<Note>>>,
}

struct Note {
    text: String,
    core: Core,
    read: Result<Certificate, FollowError>,
    /// The news that it came with, whose text is known by its place.
    news: Option<Certificate>,
}

fn is_same_core(one: &Core, other: &Core) -> bool {
    one.epoch() == other.epoch() && std::ptr::eq(one.members(), other.members()) || one == other
}

impl Commons {
    pub fn new(genesis: Genesis) -> Result<Self, ReplicaError> {
        let versions = Arc::<Mutex<Versions>>::default();
        let replica = Replica::open(Arc::new(Pen(versions.clone())), genesis, Arc::new(NextMachine))?.knowing(NEXT);
        let standings = vec![Position::of(&replica)?];
        Ok(Self { versions, scribe: Arc::new(Mutex::new(Scribe { replica, standings })), notes: Arc::default() })
    }

    /// What a follower finds in a note, read once for all that hold the same core to be the core.
    pub fn reader(&self) -> NoteReader {
        let notes = self.notes.clone();
        Arc::new(move |text: &str, core: &Core, federation| {
            let mut notes = lock(&notes);
            if let Some(known) = notes.iter().rev().find(|note| note.text == text && is_same_core(&note.core, core)) {
                return known.read.clone();
            }
            let read = read_note(text, core, federation);
            if notes.len() == NOTES_MAX {
                notes.pop_front();
            }
            notes.push_back(Note { text: text.to_owned(), core: core.clone(), read: read.clone(), news: None });
            read
        })
    }

    /// The same of news, which all followers get from each other as one and the same.
    pub fn read_news(&self, news: &News, core: &Core, federation: FederationId) -> Result<(), FollowError> {
        let text = news.certificate().note();
        let is_it = |note: &Note| {
            note.news.as_ref().is_some_and(|known| std::ptr::eq(known.note(), text)) && is_same_core(&note.core, core)
        };
        if let Some(known) = lock(&self.notes).iter().rev().find(|note| is_it(note)) {
            return known.read.clone().map(drop);
        }
        let read = self.reader()(text, core, federation);
        let mut notes = lock(&self.notes);
        if let Some(note) = notes.iter_mut().rev().find(|note| note.text == text && is_same_core(&note.core, core)) {
            note.news = Some(news.certificate().clone());
        }
        read.map(drop)
    }

    /// Brings the ledger in common behind these entries, which a follower has proved. Applied one by one, for the next
    /// follower may get them in other pieces.
    fn behind(&self, from: LedgerSize, entries: &[LedgerEntry]) -> Result<(), ReplicaError> {
        let mut scribe = lock(&self.scribe);
        let written = scribe.replica.size().0.saturating_sub(from.0) as usize;
        for entry in entries.iter().skip(written) {
            let size = scribe.replica.size();
            scribe.replica.apply_entries(size, std::slice::from_ref(entry))?;
            let position = Position::of(&scribe.replica)?;
            scribe.standings.push(position);
        }
        Ok(())
    }
}

impl Scribe {
    fn at(&self, LedgerSize(size): LedgerSize) -> Result<&Position, ReplicaError> {
        self.standings.get(size as usize).ok_or(ReplicaError::Corrupt { what: "a position in common" })
    }
}

/// A follower's engine: its own disk, and the ledger in common as it was at the follower's size.
pub struct Shelf {
    own: Arc<dyn Engine>,
    commons: Commons,
    size: AtomicU64,
    /// Its newest certificate, which changes all the time, and position: written with the next other thing, such as the
    /// clock's floor. A crash sets the follower back a little further, to a state that it had all the same.
    held: Mutex<Option<Certificate>>,
    aside: Mutex<Aside>,
    /// The newest version of the protocol that its program knows.
    knows: u32,
    health: Arc<DiskHealth>,
}

/// Of a ledger that arrives as a whole: what others may not have applied yet, and the state.
#[derive(Default)]
struct Aside {
    entries: BTreeMap<u64, Arc<[LedgerEntry]>>,
    state: BTreeMap<Vec<u8>, Vec<u8>>,
    /// What was refused and is there all the same, in a world with that fault.
    refused: Vec<StatePair>,
}

impl Shelf {
    /// Opens a follower's replica on what its disk holds.
    pub fn open(
        own: Arc<dyn Engine>,
        commons: Commons,
        genesis: Genesis,
        knows: u32,
        health: Arc<DiskHealth>,
    ) -> Result<(Arc<Self>, Replica), ReplicaError> {
        let size = stands_at(&*own)?;
        let standing = lock(&commons.scribe).at(size)?.standing.clone();
        let shelf = Arc::new(Self {
            own,
            commons,
            size: AtomicU64::new(size.0),
            held: Mutex::default(),
            aside: Mutex::default(),
            knows,
            health,
        });
        let replica = Replica::open_in_common(shelf.clone(), genesis, Arc::new(NextMachine), &standing)?;
        Ok((shelf, replica))
    }

    /// As [`Replica::apply_entries`].
    pub fn apply(
        &self,
        replica: &Replica,
        from: LedgerSize,
        entries: &[LedgerEntry],
    ) -> Result<Checkpoint, ReplicaError> {
        let have = replica.size();
        if have != from {
            return Err(ReplicaError::NotNext { from: from.0, have: have.0 });
        }
        self.commons.behind(from, entries)?;
        let checkpoint = replica.move_to(&*self.reached(from, LedgerSize(from.0 + entries.len() as u64))?)?;
        self.size.store(checkpoint.size.0, Ordering::Relaxed);
        Ok(checkpoint)
    }

    /// As far as its program knows what to do.
    fn reached(&self, from: LedgerSize, to: LedgerSize) -> Result<Arc<Standing>, ReplicaError> {
        let scribe = lock(&self.commons.scribe);
        let active = scribe.at(from)?.protocol;
        if active > self.knows {
            return Err(ReplicaError::NewerProtocol { active, known: self.knows });
        }
        let is_unknown = |size: &LedgerSize| scribe.at(*size).is_ok_and(|at| at.protocol > self.knows);
        let begins = (from.0..to.0).map(LedgerSize).find(is_unknown);
        Ok(scribe.at(begins.unwrap_or(to))?.standing.clone())
    }

    /// As [`Replica::keep`].
    pub fn keep(&self, piece: Piece) {
        let mut aside = lock(&self.aside);
        match piece {
            Piece::History { before, entries, .. } => drop(aside.entries.insert(before.size().0, entries)),
            // Simulated members keep everything.
            Piece::Tree { .. } => {}
            Piece::State(part) => {
                let (first, count) = (part.first.get(), part.sums.len().max(1) as u16);
                let is_left_over = |key: &[u8]| (first..first + count).contains(&BucketNumber::of_key(key).get());
                aside.state.retain(|key, _| !(part.begins && is_left_over(key)));
                aside.state.extend(part.pairs);
            }
        }
    }

    pub fn keep_refused(&self, pairs: Vec<StatePair>) {
        lock(&self.aside).refused.extend(pairs);
    }

    /// As [`Replica::take_over`]; `None` where what came is not the state that lies in common.
    pub fn take_over(&self, replica: &Replica, size: LedgerSize) -> Result<Option<Checkpoint>, ReplicaError> {
        let Aside { entries, mut state, refused } = std::mem::take(&mut *lock(&self.aside));
        for (from, entries) in entries {
            self.commons.behind(LedgerSize(from), &entries)?;
        }
        state.extend(refused.into_iter().map(|pair| (pair.key, pair.value)));
        let seen = Seen { versions: self.commons.versions.clone(), size: size.0, is_damaged: false };
        if !seen.scan(STATE, &[], None, usize::MAX)?.into_iter().eq(state) {
            return Ok(None);
        }
        let checkpoint = replica.move_to(&*self.reached(size, size)?)?;
        self.size.store(checkpoint.size.0, Ordering::Relaxed);
        Ok(Some(checkpoint))
    }

    /// The follower believes this now.
    pub fn certified(&self, certificate: Certificate) {
        *lock(&self.held) = Some(certificate);
    }

    /// As [`changed_at`] of the state here.
    pub fn membership_changed_at(&self) -> Result<Option<LedgerIndex>, EngineError> {
        let size = LedgerSize(self.size.load(Ordering::Relaxed));
        Ok(lock(&self.commons.scribe).at(size).ok().and_then(|here| here.membership_changed_at))
    }

    fn ledger(&self) -> Seen {
        let (versions, size) = (self.commons.versions.clone(), self.size.load(Ordering::Relaxed));
        Seen { versions, size, is_damaged: self.health.is_damaged() }
    }
}

fn is_common(table: Table) -> bool {
    table != OWN && replica::TABLES.contains(&table)
}

impl View for Shelf {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        if is_common(table) { self.ledger().get(table, key) } else { self.own.get(table, key) }
    }
    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        if is_common(table) {
            self.ledger().scan(table, from, to, limit)
        } else {
            self.own.scan(table, from, to, limit)
        }
    }
    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        match is_common(table) {
            true => self.ledger().scan_back(table, from, to, limit),
            false => self.own.scan_back(table, from, to, limit),
        }
    }
}

impl Engine for Shelf {
    /// With position and certificate, in one. Its own disk lacks the tables in common, so nobody writes those by mistake.
    fn submit(&self, other: Batch) -> Result<Ticket, EngineError> {
        let (held, mut batch) = (&mut *lock(&self.held), Batch::new());
        let size = LedgerSize(self.size.load(Ordering::Relaxed));
        if let Ok(here) = lock(&self.commons.scribe).at(size) {
            here.standing.note(held.as_ref(), &mut batch);
        }
        batch.extend(other);
        let ticket = self.own.submit(batch)?;
        *held = None;
        Ok(ticket)
    }
    fn on_durable(&self, ticket: Ticket, done: DurableCallback) {
        self.own.on_durable(ticket, done);
    }
    fn durable(&self) -> Ticket {
        self.own.durable()
    }
    fn snapshot(&self) -> Box<dyn View> {
        Box::new(Moment { own: self.own.snapshot(), ledger: self.ledger() })
    }
}

/// A follower's state at one moment.
struct Moment {
    own: Box<dyn View>,
    ledger: Seen,
}

impl Moment {
    fn part(&self, table: Table) -> &dyn View {
        if is_common(table) { &self.ledger } else { &*self.own }
    }
}

impl View for Moment {
    fn get(&self, table: Table, key: &[u8]) -> Result<Option<Vec<u8>>, EngineError> {
        self.part(table).get(table, key)
    }
    fn scan(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.part(table).scan(table, from, to, limit)
    }
    fn scan_back(&self, table: Table, from: &[u8], to: Option<&[u8]>, limit: usize) -> Result<Pairs, EngineError> {
        self.part(table).scan_back(table, from, to, limit)
    }
}
