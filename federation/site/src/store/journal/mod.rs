//! The restriction journal: the decisions that a restore from backup must not undo.
//!
//! An entry states the whole condition of one subject, and is written in the same batch as the change. The newest entry
//! of a subject counts. So copies merge in any order, a lifting wins over what it lifts, and a restored node needs no
//! sequence number that its lost self may have used.

mod files;
mod merge;
pub(crate) mod wire;

use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Arc, Mutex, OnceLock};

use event_listener::Event;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_storage::engine::Batch;

pub use self::files::{JournalFiles, MemoryFiles};
pub use self::merge::Restore;
pub(crate) use self::merge::Source;
use self::wire::{Entry, Kind, Record};
use super::{Prefix, Store, VAULT};
use crate::ports::Runtime;
use crate::retry::Trigger;
use crate::{Result, lock};

/// Every change of these records is journalled, and a replay writes it back as it was.
const JOURNALLED: &[Prefix] = &[
    Prefix::SensitivityOverrides,
    Prefix::Erasures,
    Prefix::ExternalAccounts,
    Prefix::Devices,
    Prefix::LocalRevocations,
    Prefix::FormerIdentifiers,
    Prefix::Separations,
    Prefix::UndoneMerges,
    Prefix::CopyRecalls,
    Prefix::LegalHolds,
    Prefix::Deletions,
    Prefix::ReleasedDevices,
    Prefix::DeviceMasks,
];
/// Entries in one file or one write.
pub(crate) const PAGE: usize = 256;
const SEEDED: &[u8] = b"seeded";

#[derive(Default)]
pub(crate) struct Journal {
    /// With a random number that identifies this run of the process.
    runtime: OnceLock<(Arc<dyn Runtime>, u64)>,
    files: OnceLock<Arc<dyn JournalFiles>>,
    /// At least the number of entries that are in no file. It spares other writes a scan.
    unfiled: AtomicUsize,
    filing: futures::lock::Mutex<()>,
    filing_failure: Mutex<Option<String>>,
    is_seeding: AtomicBool,
    restore: Mutex<Option<Restore>>,
    pub damaged_files: AtomicUsize,
    /// Held while entries are merged or replayed.
    pub replaying: futures::lock::Mutex<()>,
    pub recorded: Trigger,
    pub replayed: Event,
}

#[derive(Serialize, Deserialize)]
struct Newest {
    entry: Entry,
    /// The run that made the decision; 0 if the entry was seeded or came from a copy.
    run: u64,
}

impl Store {
    pub(crate) fn open_journal(&self, runtime: &Arc<dyn Runtime>) -> Result<()> {
        let nonce = self.vault.seal_bytes(b"", b"");
        self.journal.runtime.get_or_init(|| (runtime.clone(), self.vault.name_hash(&nonce)));
        *lock(&self.journal.restore) = self.get(Prefix::RestrictionState, merge::RESTORE)?;
        Ok(())
    }

    /// Journals a subject's new condition, unless its newest entry states it already. A replay can therefore call the
    /// function that made the change.
    pub(crate) fn restrict<T: Serialize>(&self, batch: &mut Batch, kind: Kind, subject: &[u8], value: &T) {
        let (now, run) = self.time_and_run();
        let mut entry = Entry { at: now, kind, subject: subject.to_vec(), value: encode(value) };
        let is_seed = self.journal.is_seeding.load(Ordering::SeqCst);
        // An unreadable entry is replaced.
        match self.newest(&entry.name()).ok().flatten() {
            Some(known) if is_seed || known.entry.value == entry.value => return,
            Some(known) => entry.at = now.max(known.entry.at + 1),
            // The backup of an earlier release is older than any entry that may still be found.
            None if is_seed && self.restored().is_some() => entry.at = 0,
            None => {}
        }
        self.append(batch, entry, if is_seed { 0 } else { run });
    }

    /// What the newest entry states about a subject.
    pub(crate) fn restriction<T: Serialize + DeserializeOwned>(&self, kind: Kind, subject: &[u8]) -> Result<Option<T>> {
        self.newest(&kind.name_of(subject))?.map(|it| it.entry.read()).transpose()
    }

    pub(crate) fn newest_entry(&self, name: &[u8]) -> Result<Option<Entry>> {
        Ok(self.newest(name)?.map(|it| it.entry))
    }

    /// The newest entry of every subject.
    pub(crate) fn journal_entries(&self) -> Result<Vec<Entry>> {
        let mut all = Vec::new();
        self.vault.for_each(&*self.engine, Prefix::Restrictions, |_, it: Newest| all.push(it.entry))?;
        Ok(all)
    }

    fn newest(&self, name: &[u8]) -> Result<Option<Newest>> {
        self.get(Prefix::Restrictions, name)
    }

    fn time_and_run(&self) -> (u64, u64) {
        self.journal.runtime.get().map_or((0, 0), |(runtime, run)| (runtime.clocks().wall.0, *run))
    }

    fn append(&self, batch: &mut Batch, entry: Entry, run: u64) {
        self.queue_for_file(batch, &entry);
        self.put(batch, Prefix::UnpublishedRestrictions, &entry.id(), &entry);
        self.put(batch, Prefix::Restrictions, &entry.name(), &Newest { entry, run });
    }

    pub(super) fn journal_put<T: Serialize>(&self, batch: &mut Batch, prefix: Prefix, name: &[u8], value: &T) {
        if JOURNALLED.contains(&prefix) {
            self.journal_as(batch, prefix, name, value);
        }
    }

    /// Has a replay write this value as the record.
    pub(crate) fn journal_as<T: Serialize>(&self, batch: &mut Batch, prefix: Prefix, name: &[u8], value: &T) {
        self.journal_record(batch, &self.vault.key(prefix, name), name, Some(encode(value)));
    }

    /// A token is journalled only when it is revoked, and a notice without its patient's name.
    pub(super) fn journal_delete(&self, batch: &mut Batch, prefix: Prefix, name: &[u8]) {
        if JOURNALLED.contains(&prefix) || matches!(prefix, Prefix::Tokens | Prefix::RecallNotices) {
            let key = self.vault.key(prefix, name);
            if self.engine.get(VAULT, &key) != Ok(None) {
                self.journal_record(batch, &key, name, None);
            }
        }
    }

    fn journal_record(&self, batch: &mut Batch, key: &[u8], name: &[u8], content: Option<Vec<u8>>) {
        self.restrict(batch, Kind::Record, key, &Record { name: name.to_vec(), content });
    }

    /// Writes a journalled record back.
    pub(crate) fn replay_record(&self, batch: &mut Batch, key: &[u8], record: &Record) {
        match &record.content {
            Some(content) => batch.put(VAULT, key, self.vault.seal_bytes(key, content)),
            None => batch.delete(VAULT, key),
        };
    }

    /// Journals what an earlier release has stored, once. `features` adds what is no plain record.
    pub(crate) fn seed_journal(&self, features: impl FnOnce() -> Result<()>) -> Result<()> {
        if self.get::<()>(Prefix::RestrictionState, SEEDED)?.is_some() {
            return Ok(());
        }
        self.journal.is_seeding.store(true, Ordering::SeqCst);
        let seeded = JOURNALLED.iter().try_for_each(|prefix| self.seed_records(*prefix)).and_then(|()| features());
        self.journal.is_seeding.store(false, Ordering::SeqCst);
        seeded.and_then(|()| self.write(Prefix::RestrictionState, SEEDED, &()).map(drop))
    }

    fn seed_records(&self, prefix: Prefix) -> Result<()> {
        self.write_each(self.engine.scan_prefix(VAULT, &[prefix as u8], usize::MAX)?, |batch, (key, sealed)| {
            if let Some(content) = self.vault.open_bytes(&key, &sealed) {
                self.journal_record(batch, &key, b"", Some(content));
            }
            Ok(())
        })
    }

    /// Submits each item's changes on their own, so that no batch grows with the journal.
    pub(crate) fn write_each<T>(
        &self,
        items: impl IntoIterator<Item = T>,
        mut change: impl FnMut(&mut Batch, T) -> Result<()>,
    ) -> Result<()> {
        items.into_iter().try_for_each(|item| {
            let mut batch = Batch::new();
            change(&mut batch, item)?;
            if batch.is_empty() { Ok(()) } else { self.submit(batch).map(drop) }
        })
    }
}
