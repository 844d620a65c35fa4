//! The stored crosswalk. Rows stay encrypted on disk; memory holds only an index of about 60 bytes a row, from which the
//! few rows around one identifier are loaded when needed.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard};

use event_listener::Event;
use tessera_policy::{CheckMode, Crosswalk, CrosswalkRow, CrosswalkRowError, Defect, Identifier};
use tessera_storage::engine::{Batch, Ticket};

use super::issuers::Issuers;
use crate::store::{NameHash, Prefix, Store};
use crate::{Result, lock};

/// Rows that are loaded for one identifier. A holder refuses to decide on a patient with a quarter as many.
const PAIRS_PER_IDENTIFIER_MAX: usize = 1024;

/// One row, with the fields that it is stored as.
#[derive(Clone)]
pub(super) struct Row {
    /// With the local patient ID as the ledger names it.
    pub parsed: CrosswalkRow,
    pub fields: Vec<String>,
    /// The name of the vault record that holds all rows about the same two identifiers.
    pub pair: Vec<u8>,
}

impl Row {
    pub fn parse(fields: Vec<String>, issuers: &Issuers) -> Result<Self, CrosswalkRowError> {
        let trimmed: Vec<&str> = fields.iter().map(|field| field.trim()).collect();
        let written = CrosswalkRow::parse(&trimmed, CheckMode::Warn)?;
        let pair = [written.local().canonical_bytes(), written.identifier().canonical_bytes()].concat();
        let local = issuers.of_typed(written.local());
        Ok(Self { parsed: written.with_local(local), fields, pair })
    }

    pub fn is_merge(&self) -> bool {
        is_merge(&self.parsed)
    }

    pub fn is_same_pair(&self, other: &Self) -> bool {
        let pair = |row: &Self| (row.parsed.local().clone(), row.parsed.identifier().unified());
        pair(self) == pair(other)
    }
}

/// Whether a row retires its patient ID for another of the same issuer.
fn is_merge(row: &CrosswalkRow) -> bool {
    (row.local().kind(), row.local().issuer()) == (row.identifier().kind(), row.identifier().issuer())
}

/// The rows as the rules see them. A row that release 8905e2b stored under another form of an 18-digit number keeps
/// that form beside the unified one, because records and consents are under it.
pub(super) fn crosswalk_from(rows: &[Row]) -> Result<Crosswalk> {
    let mut crosswalk = Crosswalk::default();
    for row in rows {
        crosswalk.insert(row.parsed.clone())?;
    }
    for row in rows.iter().map(|row| row.parsed.clone().unified()) {
        if crosswalk.check_room(&row).is_ok() {
            crosswalk.insert(row)?;
        }
    }
    Ok(crosswalk)
}

#[derive(Default)]
struct Index {
    /// The hash of an identifier, and a vault record that mentions it.
    mentions: BTreeSet<(u64, NameHash)>,
    /// Records whose identifier has a defect, confirmed or not.
    defective: BTreeSet<NameHash>,
    merges: BTreeSet<NameHash>,
}

fn hash(identifier: &Identifier) -> u64 {
    let hash = blake3::hash(&identifier.canonical_bytes());
    u64::from_le_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
}

impl Index {
    fn set(&mut self, record: NameHash, row: &CrosswalkRow, is_stored: bool) {
        let (identifier, defect) = (row.identifier(), row.identifier().defect());
        let mut mentioned = vec![hash(row.local())];
        // Nothing may lead from a placeholder to the many patients who share it.
        if defect != Some(Defect::Placeholder) {
            mentioned.extend([hash(identifier), hash(&identifier.unified())]);
        }
        if is_stored {
            self.mentions.extend(mentioned.into_iter().map(|hash| (hash, record)));
            self.defective.extend(defect.map(|_| record));
            self.merges.extend(is_merge(row).then_some(record));
        } else {
            for hash in mentioned {
                self.mentions.remove(&(hash, record));
            }
            self.defective.remove(&record);
            self.merges.remove(&record);
        }
    }
}

pub(super) struct Rows {
    store: Arc<Store>,
    issuers: Arc<Issuers>,
    index: Mutex<Index>,
    editing: Mutex<()>,
    /// Counts the edits that removed a row, and announces them.
    pub removals: (AtomicU64, Event),
}

/// Changes to the stored rows, which take effect together. Only one edit exists at a time.
pub(super) struct RowEdit<'a> {
    rows: &'a Rows,
    batch: Batch,
    indexed: Vec<(NameHash, CrosswalkRow, bool)>,
    _exclusive: MutexGuard<'a, ()>,
}

fn confirmation_name(row: &CrosswalkRow) -> Vec<u8> {
    [row.local().canonical_bytes(), row.identifier().unified().canonical_bytes()].concat()
}

impl Rows {
    pub fn load(store: Arc<Store>, issuers: Arc<Issuers>) -> Result<Self> {
        let mut index = Index::default();
        store.vault().for_each(&**store.engine(), Prefix::Crosswalk, |record, statements: Vec<Vec<String>>| {
            // A row whose patient ID is now recognised as a placeholder has no effect.
            if let Some(Ok(row)) = statements.into_iter().next().map(|fields| Row::parse(fields, &issuers)) {
                index.set(record, &row.parsed, true);
            }
        })?;
        Ok(Self { store, issuers, index: Mutex::new(index), editing: Mutex::default(), removals: Default::default() })
    }

    /// Parses a row, and marks it as confirmed if an operator has confirmed its identifier for this patient.
    pub fn parse(&self, fields: Vec<String>) -> Result<Row> {
        let mut row = Row::parse(fields, &self.issuers)?;
        if row.parsed.defect().is_some_and(Defect::can_be_confirmed)
            && self.store.get::<()>(Prefix::ConfirmedIdentifiers, &confirmation_name(&row.parsed))?.is_some()
        {
            row.parsed = row.parsed.confirmed();
        }
        Ok(row)
    }

    pub fn confirm(&self, batch: &mut Batch, row: &CrosswalkRow) {
        self.store.put(batch, Prefix::ConfirmedIdentifiers, &confirmation_name(row), &());
    }

    fn read(&self, record: NameHash) -> Result<Vec<Row>> {
        let records: Vec<Vec<Vec<String>>> =
            self.store.vault().by_name_hash(&**self.store.engine(), Prefix::Crosswalk, record)?;
        records.into_iter().flatten().map(|fields| self.parse(fields)).collect()
    }

    pub fn mentioning(&self, identifier: &Identifier) -> Result<Vec<Row>> {
        let hash = hash(identifier);
        let records: Vec<NameHash> = {
            let index = lock(&self.index);
            let mentions = index.mentions.range((hash, NameHash::MIN)..=(hash, NameHash::MAX));
            mentions.map(|(_, record)| *record).take(PAIRS_PER_IDENTIFIER_MAX).collect()
        };
        Ok(records.into_iter().map(|record| self.read(record)).collect::<Result<Vec<_>>>()?.concat())
    }

    /// The rows for a local patient ID.
    pub fn of(&self, local: &Identifier) -> Result<Vec<Row>> {
        let mut rows = self.mentioning(local)?;
        rows.retain(|row| row.parsed.local() == local);
        Ok(rows)
    }

    pub fn crosswalk_of(&self, local: &Identifier) -> Result<Crosswalk> {
        crosswalk_from(&self.of(local)?)
    }

    /// All rows of the patient IDs that are mentioned together with `identifier`.
    pub fn crosswalk_around(&self, identifier: &Identifier) -> Result<Crosswalk> {
        let locals: BTreeSet<_> = self.mentioning(identifier)?.iter().map(|row| row.parsed.local().clone()).collect();
        crosswalk_from(&locals.iter().map(|local| self.of(local)).collect::<Result<Vec<_>>>()?.concat())
    }

    /// At most `limit` stored rows that link nothing because of their identifier's defect.
    pub fn defective(&self, limit: usize) -> Result<Vec<Row>> {
        let (mut found, mut from) = (Vec::new(), NameHash::MIN);
        while found.len() < limit {
            let Some(record) = lock(&self.index).defective.range(from..).next().copied() else { break };
            found.extend(self.read(record)?.into_iter().find(|row| row.parsed.defect().is_some()));
            let Some(next) = record.checked_add(1) else { break };
            from = next;
        }
        Ok(found)
    }

    /// Each retired patient ID with its surviving one.
    pub fn merged(&self) -> Result<Vec<(Identifier, Identifier)>> {
        let (records, mut pairs) = (lock(&self.index).merges.clone(), Vec::new());
        for record in records {
            pairs.extend(
                self.read(record)?.first().map(|it| (it.parsed.local().clone(), it.parsed.identifier().clone())),
            );
        }
        Ok(pairs)
    }

    /// Starts an edit. Read the rows that it changes only after this.
    pub fn edit(&self) -> RowEdit<'_> {
        RowEdit { rows: self, batch: Batch::new(), indexed: Vec::new(), _exclusive: lock(&self.editing) }
    }
}

impl RowEdit<'_> {
    /// Changes a patient's rows from `before` to `after`.
    pub fn replace(&mut self, before: &[Row], after: &[Row]) {
        let (store, mut done) = (&self.rows.store, BTreeSet::new());
        for row in before.iter().chain(after).filter(|row| done.insert(&row.pair)) {
            let of_pair = |rows: &[Row]| -> Vec<Vec<String>> {
                rows.iter().filter(|other| other.pair == row.pair).map(|other| other.fields.clone()).collect()
            };
            let statements = of_pair(after);
            if statements == of_pair(before) {
                continue;
            }
            match statements.is_empty() {
                true => store.delete(&mut self.batch, Prefix::Crosswalk, &row.pair),
                false => store.put(&mut self.batch, Prefix::Crosswalk, &row.pair, &statements),
            }
            if statements.is_empty() && row.parsed.identifier().defect().is_some() {
                store.delete(&mut self.batch, Prefix::ConfirmedIdentifiers, &confirmation_name(&row.parsed));
            }
            self.indexed.push((store.vault().name_hash(&row.pair), row.parsed.clone(), !statements.is_empty()));
        }
    }

    /// For records that must change together with the rows.
    pub fn batch(&mut self) -> &mut Batch {
        &mut self.batch
    }

    pub fn submit(self) -> Result<Ticket> {
        let ticket = self.rows.store.submit(self.batch)?;
        let mut index = lock(&self.rows.index);
        self.indexed.iter().for_each(|(record, row, is_stored)| index.set(*record, row, *is_stored));
        if self.indexed.iter().any(|(_, _, is_stored)| !is_stored) {
            let (count, event) = &self.rows.removals;
            count.fetch_add(1, Ordering::SeqCst);
            event.notify(usize::MAX);
        }
        Ok(ticket)
    }
}
