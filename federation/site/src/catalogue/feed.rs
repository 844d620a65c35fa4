//! The durable feed of changed studies and patients. Each worker follows it with its own cursor.
//!
//! An entry is written in the batch of its change, and deleted once every follower has handled it. After a restart,
//! all followers begin at the oldest entry, so a change is handled at least once. An entry says only what to look at.
//!
//! Catalogue keys: `Q<number>`. `Q` alone carries a change in a batch that has no number yet, and is never stored.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};
use std::time::Duration;

use event_listener::{Event, EventListener};
use serde::{Deserialize, Serialize};
use strum::IntoEnumIterator;
use tessera_federation::RecognitionId;
use tessera_policy::Identifier;
use tessera_storage::engine::{Batch, Engine, EngineError, Operation, Ticket};

use super::LocalPatient;
use super::keys::{CATALOGUE, load, store};
use crate::ports::Runtime;
use crate::retry::{Backoff, ROUND_PAUSE, Round, retry_on_error};
use crate::{Result, lock};

const FEED: &[u8] = b"Q";
const FEED_END: &[u8] = b"R";
const PAGE: usize = if cfg!(test) { 16 } else { 256 };
const UNREAD_MAX: usize = 4096;
/// A change that keeps failing is entered again after this many others, so that those can be deleted.
const LAG_MAX: u64 = if cfg!(test) { 64 } else { 100_000 };
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(30);

/// The order of variants is part of the disk format.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Change {
    /// A study's record, holds, reports, identity or disclosures.
    Study(String),
    /// What examination a study is, or what it was ordered for.
    Assessed(String),
    /// A crosswalk row with this identifier was corrected or removed. As a reminder, any change of the patient.
    Patient(Identifier),
    /// A decided prompt's decision, alerts or performed examinations.
    Prompt(RecognitionId),
    /// The prompts whose examination a study performed, or its booking and what its referrer is told.
    Tied(String),
    /// A study of this patient was deleted or moved, so that its record no longer leads to the patient.
    Left(LocalPatient),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, strum::EnumIter)]
pub(crate) enum Follower {
    Identity,
    Recalls,
    Repeats,
    Examinations,
    FollowUps,
    Referrals,
    PeerReviews,
    DeidentifiedCopies,
    PatientTexts,
    TextedFilms,
    Orders,
    Alerts,
    OptOuts,
}

impl Follower {
    /// Whether it runs only on some nodes. Entries wait for it only once it has joined or read.
    pub const fn is_optional(self) -> bool {
        matches!(self, Self::PatientTexts | Self::TextedFilms | Self::Orders | Self::Alerts | Self::OptOuts)
    }
}

impl Change {
    /// Adds the change to the feed when the batch is submitted. Writing a study or a hold does this by itself, and
    /// so does taking a study from its patient.
    pub fn note(&self, batch: &mut Batch) {
        store(batch, FEED.to_vec(), self);
        batch.delete(CATALOGUE, FEED);
    }

    fn of(operation: Operation<'_>) -> Option<Self> {
        let uid = match operation {
            Operation::Put { table: CATALOGUE, key: FEED, value } => return load(value).ok(),
            Operation::Delete { table: CATALOGUE, key: [b'p', rest @ ..] } => return patient_in(rest).map(Self::Left),
            Operation::Put { table: CATALOGUE, key: [b'A' | b'c', rest @ ..], .. }
            | Operation::Delete { table: CATALOGUE, key: [b'c', rest @ ..] } => rest.split(|it| *it == 0).next()?,
            _ => return None,
        };
        (!uid.is_empty()).then(|| Self::Study(String::from_utf8_lossy(uid).into_owned()))
    }

    pub fn study(&self) -> Option<&str> {
        if let Self::Study(uid) = self { Some(uid) } else { None }
    }
}

#[derive(Default)]
struct Cursor {
    next: u64,
    /// What was read and is not handled yet, each with the number of its entry.
    open: BTreeMap<Change, u64>,
    /// What only this follower is to look at. It is lost in a restart.
    extra: BTreeSet<Change>,
}

#[derive(Default)]
struct State {
    /// The numbers of the stored entries.
    stored: std::ops::Range<u64>,
    /// Empty until the feed is first used.
    cursors: BTreeMap<Follower, Cursor>,
    /// Changes that no follower has read yet need no second entry.
    unread: BTreeSet<Change>,
}

pub(crate) struct Feed {
    engine: Arc<dyn Engine>,
    state: Mutex<State>,
    grew: Event,
}

fn entry_key(number: u64) -> Vec<u8> {
    [FEED, &number.to_be_bytes()].concat()
}

fn number_of(key: &[u8]) -> u64 {
    key.last_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes))
}

/// The patient in `<issuer>\0<id>\0<study>`, a key of the index by patient.
fn patient_in(key: &[u8]) -> Option<LocalPatient> {
    let (issuer, rest) = std::str::from_utf8(key).ok()?.split_once('\0')?;
    let (patient_id, _study) = rest.rsplit_once('\0')?;
    Some(LocalPatient { issuer: issuer.to_owned(), patient_id: patient_id.to_owned() })
}

impl Feed {
    pub(super) fn new(engine: Arc<dyn Engine>) -> Self {
        Self { engine, state: Mutex::default(), grew: Event::new() }
    }

    fn state(&self) -> Result<MutexGuard<'_, State>, EngineError> {
        let mut state = lock(&self.state);
        if state.cursors.is_empty() {
            let first = self.engine.scan(CATALOGUE, FEED, Some(FEED_END), 1)?.pop();
            let last = self.engine.scan_back(CATALOGUE, FEED, Some(FEED_END), 1)?.pop();
            state.stored = first.map_or(0, |it| number_of(&it.0))..last.map_or(0, |it| number_of(&it.0) + 1);
            let followers = Follower::iter().filter(|it| !it.is_optional());
            state.cursors = followers.map(|it| (it, Cursor::default())).collect();
        }
        Ok(state)
    }

    /// Submits a batch together with the entries for its changes.
    pub(super) fn submit(&self, mut batch: Batch) -> Result<Ticket, EngineError> {
        let mut changes = BTreeSet::from_iter(batch.operations().filter_map(Change::of));
        if changes.is_empty() {
            return self.engine.submit(batch);
        }
        // Held until the batch is visible, so that no follower passes a number that is yet to appear.
        let mut state = self.state()?;
        changes.retain(|it| !state.unread.contains(it));
        // Deletions must go on when the disk is full.
        if !batch.operations().any(|it| matches!(it, Operation::Put { .. })) && self.engine.check_room().is_err() {
            state.cursors.values_mut().for_each(|it| it.extra.extend(changes.iter().cloned()));
            changes.clear();
        }
        (state.stored.end..).zip(&changes).for_each(|(number, change)| store(&mut batch, entry_key(number), change));
        let ticket = self.engine.submit(batch)?;
        state.stored.end += changes.len() as u64;
        if state.unread.len() < UNREAD_MAX {
            state.unread.extend(changes);
        }
        drop(state);
        self.grew.notify(usize::MAX);
        Ok(ticket)
    }

    /// Enters a change that has no batch. A crash before this loses it, and on a full disk only the running followers
    /// learn of it. A change that is stored belongs in its batch: see [`Change::note`].
    pub fn add(&self, change: &Change) {
        let mut batch = Batch::new();
        change.note(&mut batch);
        if self.submit(batch).is_err() {
            Follower::iter().for_each(|follower| self.remind(follower, [change.clone()]));
        }
    }

    /// Has one follower look at these too.
    pub fn remind(&self, follower: Follower, changes: impl IntoIterator<Item = Change>) {
        if let Some(cursor) = self.state().ok().as_mut().and_then(|it| it.cursors.get_mut(&follower)) {
            cursor.extra.extend(changes);
        }
        self.grew.notify(usize::MAX);
    }

    /// How many entries the follower has yet to handle.
    pub(crate) fn backlog(&self, follower: Follower) -> Result<u64> {
        let State { stored, cursors, .. } = &*self.state()?;
        let unread = |it: &Cursor| stored.end.saturating_sub(it.next.max(stored.start));
        Ok(cursors.get(&follower).map_or(0, |it| unread(it) + it.open.len() as u64))
    }

    /// Whether the follower has yet to read a reminder.
    pub fn has_reminders(&self, follower: Follower) -> bool {
        lock(&self.state).cursors.get(&follower).is_some_and(|it| !it.extra.is_empty())
    }

    /// Announces a change of patients' rows, links or orders. It needs no entry: these followers begin with a scan,
    /// count the crosswalk's edits, or see the new link in the ledger.
    pub fn remind_of_patients(&self, patients: &[Identifier]) {
        for follower in [
            Follower::Orders,
            Follower::Alerts,
            Follower::Referrals,
            Follower::Examinations,
            Follower::FollowUps,
            Follower::OptOuts,
            Follower::TextedFilms,
        ] {
            self.remind(follower, patients.iter().cloned().map(Change::Patient));
        }
    }

    /// Keeps entries and reminders for an optional follower during its scan, before its first read.
    pub fn join(&self, follower: Follower) {
        if let Ok(mut state) = self.state() {
            state.cursors.entry(follower).or_default();
        }
    }

    /// Stops keeping entries for an optional follower, until its next read.
    pub fn leave(&self, follower: Follower) {
        lock(&self.state).cursors.remove(&follower);
    }

    pub fn on_growth(&self) -> EventListener {
        self.grew.listen()
    }

    /// The follower's next changes, which are open until they are handled.
    fn read(&self, follower: Follower) -> Result<BTreeSet<Change>> {
        let State { stored, cursors, unread } = &mut *self.state()?;
        let cursor = cursors.entry(follower).or_default();
        let mut changes = BTreeMap::from_iter(std::mem::take(&mut cursor.extra).into_iter().map(|it| (it, stored.end)));
        if cursor.next < stored.end {
            unread.clear();
            let (from, to) = (entry_key(cursor.next.max(stored.start)), entry_key(stored.end));
            for (key, value) in self.engine.scan(CATALOGUE, &from, Some(&to), PAGE)? {
                changes.insert(load(&value)?, number_of(&key));
                cursor.next = number_of(&key) + 1;
            }
        }
        cursor.open.extend(changes.clone());
        Ok(changes.into_keys().collect())
    }

    /// Closes what was handled, and deletes the entries that no follower needs.
    fn acknowledge(&self, follower: Follower, handled: &[Change]) -> Result<()> {
        let (State { stored, cursors, .. }, mut batch) = (&mut *self.state()?, Batch::new());
        let cursor = cursors.entry(follower).or_default();
        handled.iter().for_each(|it| _ = cursor.open.remove(it));
        let overdue = cursor.next.saturating_sub(LAG_MAX + 16 * cursor.open.len() as u64);
        for (change, number) in cursor.open.iter_mut().filter(|(_, number)| **number < overdue) {
            store(&mut batch, entry_key(stored.end), change);
            if self.engine.submit(std::mem::take(&mut batch)).is_ok() {
                (*number, stored.end) = (stored.end, stored.end + 1);
            }
        }
        let needed = cursors.values().flat_map(|it| it.open.values().chain([&it.next])).min().copied().unwrap_or(0);
        let needed = needed.min(stored.start + 2 * LAG_MAX);
        if needed > stored.start {
            (stored.start..needed).for_each(|number| _ = batch.delete(CATALOGUE, entry_key(number)));
            self.engine.submit(batch)?;
            stored.start = needed;
        }
        Ok(())
    }

    /// Handles the follower's failed and new changes. One that fails holds up no other.
    pub async fn catch_up<F: Future<Output = Result<()>>>(
        &self,
        follower: Follower,
        runtime: &dyn Runtime,
        mut handle: impl FnMut(Change) -> F,
    ) -> Result<Round> {
        let end = self.state()?.stored.end;
        self.read(follower)?;
        let mut changes = BTreeSet::from_iter(self.state()?.cursors[&follower].open.keys().cloned());
        let mut round = Round::Done;
        while !changes.is_empty() {
            let mut handled = Vec::new();
            for change in changes {
                match retry_on_error(handle(change.clone()).await, "a check")? {
                    Round::Done => handled.push(change),
                    Round::Retry => round = Round::Retry,
                }
            }
            self.acknowledge(follower, &handled)?;
            // Later changes wait for the next round, so that a steady stream does not keep the failed ones waiting.
            if self.state()?.cursors[&follower].next >= end {
                break;
            }
            // Lets other tasks run.
            runtime.offload(|| ()).await;
            changes = self.read(follower)?;
        }
        Ok(round)
    }

    /// Catches up whenever the feed grows, and with backoff while a change fails. Only a disk failure ends it.
    pub async fn follow<F: Future<Output = Result<()>>>(
        &self,
        follower: Follower,
        runtime: &dyn Runtime,
        mut handle: impl FnMut(Change) -> F,
    ) -> Result<()> {
        let mut backoff = Backoff::new(ROUND_PAUSE, RETRY_PAUSE_MAX);
        loop {
            let grew = self.grew.listen();
            let round = self.catch_up(follower, runtime, &mut handle).await;
            let round = round.or_else(|error| retry_on_error(Err(error), "a check"))?;
            let ended = runtime.monotonic();
            if round == Round::Retry {
                runtime.timeout(backoff.next_pause(), grew).await;
            } else {
                backoff.reset();
                grew.await;
            }
            // The images of one study then share a round.
            if Duration::from_millis(runtime.monotonic().since(ended)) < ROUND_PAUSE {
                runtime.pace(ROUND_PAUSE).await;
            }
        }
    }
}
