//! The restriction journal: the decisions that a restore from backup must not undo.
//!
//! An entry states the whole condition of one subject, and is written in the same batch as the change. The newest entry
//! of a subject counts. So copies merge in any order, a lifting wins over what it lifts, and a restored node needs no
//! sequence number that its lost self may have used.

mod files;
mod merge;
mod tail;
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
pub use self::tail::{LogEnd, ReplayedLog};
use self::wire::{Entry, Kind, Record};
use super::schema::{self, OnRestore, Schema};
use super::vault::number_bytes;
use super::{Ordered, Store, VAULT, tables};
use crate::ports::Runtime;
use crate::retry::Trigger;
use crate::{Result, lock};

/// Entries in one file or one write.
pub(crate) const PAGE: usize = 256;

/// The kinds that [`BY_KIND`] lists.
const LISTED_KINDS: [Kind; 2] = [Kind::Denial, Kind::SentReferral];

static BY_KIND: Ordered<Newest> = Ordered {
    name: "kind",
    terms: |newest| Vec::from_iter(LISTED_KINDS.contains(&newest.entry.kind).then(|| encode(&newest.entry.kind))),
    position: |_| 0,
};

tables! {
    /// Subject: its newest entry in the restriction journal.
    RESTRICTIONS: Table<[u8], Newest> {
        number: Prefix::Restrictions, scope: Node, key: By(<[u8]>::to_vec), format: Frozen, indexes: [BY_KIND],
        owner: Node, restore: Recovered, correction: Kept, deletion: Never("any backup may need it"),
    }
    /// Journal entry: itself, to be copied to the ledger.
    pub(crate) UNPUBLISHED: Table<[u8], Entry> {
        number: Prefix::UnpublishedRestrictions, scope: Node, key: By(<[u8]>::to_vec), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Kept, deletion: When("it is in the outbox"),
    }
    /// Subject: itself, if its entry is to be replayed.
    pub(crate) UNAPPLIED: Table<[u8], Vec<u8>> {
        number: Prefix::UnappliedRestrictions, scope: Node, key: By(<[u8]>::to_vec), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Kept, deletion: When("the entry is in force"),
    }
    /// The latest restore.
    LATEST_RESTORE: Table<(), Restore> {
        number: Prefix::RestrictionState, scope: Node, key: Fixed(b"restore"), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// That the restrictions of earlier releases were journalled.
    JOURNAL_SEEDED: Table<(), ()> {
        number: Prefix::RestrictionState, scope: Node, key: Fixed(b"seeded"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

#[derive(Default)]
pub(crate) struct Journal {
    /// With a random number that identifies this run of the process.
    pub(super) runtime: OnceLock<(Arc<dyn Runtime>, u64)>,
    pub(super) shipping: super::continuous::Shipping,
    files: OnceLock<Arc<dyn JournalFiles>>,
    /// At least the number of entries that are in no file. It spares other writes a scan.
    unfiled: AtomicUsize,
    filing: futures::lock::Mutex<()>,
    filing_failure: Mutex<Option<String>>,
    is_seeding: AtomicBool,
    restore: Mutex<Option<Restore>>,
    pub damaged_files: AtomicUsize,
    /// The ledger has no copy, and the files do not stand in for it.
    pub is_unread: AtomicBool,
    /// A restore was unfinished at some time in this run, so the ledger may have entries that the database lacks.
    pub expects_loss: AtomicBool,
    /// It had such entries although none were expected.
    pub has_found_rollback: AtomicBool,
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
        *lock(&self.journal.restore) = Restore::load(self)?;
        self.journal.expects_loss.fetch_or(self.may_lack_restrictions(), Ordering::SeqCst);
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
        if !self.is_counter(&entry) {
            self.mark_awaited(batch);
        }
        self.append(batch, entry, if is_seed { 0 } else { run });
    }

    pub(crate) fn is_counter(&self, entry: &Entry) -> bool {
        entry.kind == Kind::Record
            && self.table_of(&entry.subject).is_some_and(|it| it.schema().restore == OnRestore::Counter)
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
        RESTRICTIONS.scan(self).map(|found| Ok(found?.entry)).collect()
    }

    /// The newest entry of every subject of one kind.
    pub(crate) fn journal_entries_of(&self, kind: Kind) -> Result<Vec<Entry>> {
        assert!(LISTED_KINDS.contains(&kind), "the index lists the kind");
        RESTRICTIONS.ordered(self, &BY_KIND, vec![encode(&kind)], None)?.map(|found| Ok(found?.1.entry)).collect()
    }

    fn newest(&self, name: &[u8]) -> Result<Option<Newest>> {
        RESTRICTIONS.get(self, name)
    }

    pub(super) fn time_and_run(&self) -> (u64, u64) {
        self.journal.runtime.get().map_or((0, 0), |(runtime, run)| (runtime.clocks().wall.0, *run))
    }

    fn append(&self, batch: &mut Batch, entry: Entry, run: u64) {
        self.queue_for_file(batch, &entry);
        UNPUBLISHED.put(self, batch, &entry.id(), &entry);
        RESTRICTIONS.put(self, batch, &entry.name(), &Newest { entry, run });
    }

    pub(crate) fn journal_record(&self, batch: &mut Batch, key: &[u8], name: &[u8], content: Option<Vec<u8>>) {
        self.restrict(batch, Kind::Record, key, &Record { name: name.to_vec(), content });
    }

    /// Writes a journalled record back.
    pub(crate) fn replay_record(&self, batch: &mut Batch, key: &[u8], record: &Record) {
        if let Some(table) = self.table_of(key) {
            self.reindex(batch, table, key, record.content.as_deref());
        }
        self.set_raw(batch, key, record.content.as_deref());
    }

    /// Journals what an earlier release has stored, once. `features` adds what is no plain record.
    pub(crate) fn seed_journal(&self, features: impl FnOnce() -> Result<()>) -> Result<()> {
        if JOURNAL_SEEDED.contains(self, &())? {
            return Ok(());
        }
        self.journal.is_seeding.store(true, Ordering::SeqCst);
        let mut tables = schema::all().iter().map(|it| it.schema()).filter(|it| it.restore == OnRestore::Restriction);
        let seeded = tables.try_for_each(|it| self.seed_records(it)).and_then(|()| features());
        self.journal.is_seeding.store(false, Ordering::SeqCst);
        seeded.and_then(|()| JOURNAL_SEEDED.write(self, &(), &()).map(drop))
    }

    /// Queues the entries since a time again that may have been replayed before what they correct was imported.
    pub(crate) fn replay_corrections(&self, since_ms: u64) -> Result<()> {
        for found in RESTRICTIONS.scan(self) {
            let entry = found?.entry;
            if entry.at >= since_ms && !matches!(entry.kind, Kind::Record | Kind::Account | Kind::Denial) {
                UNAPPLIED.write(self, &entry.name(), &entry.name())?;
            }
        }
        Ok(())
    }

    /// Has [`Self::seed_journal`] run again, for records that came from another node.
    pub(crate) fn reseed_journal(&self, batch: &mut Batch) {
        JOURNAL_SEEDED.delete(self, batch, &());
    }

    fn seed_records(&self, table: &Schema) -> Result<()> {
        self.write_each(
            self.engine.scan_prefix(VAULT, &number_bytes(table.number), usize::MAX)?,
            |batch, (key, sealed)| {
                let is_own = self.table_of(&key).is_some_and(|it| it.schema().name == table.name);
                if let Some(content) = self.vault.open_bytes(&key, &sealed).filter(|_| is_own) {
                    self.journal_record(batch, &key, b"", Some(content));
                }
                Ok(())
            },
        )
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
