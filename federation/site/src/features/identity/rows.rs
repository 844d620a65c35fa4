//! The stored crosswalk. Rows stay encrypted on disk; memory holds only an index of about 60 bytes a row, from which the
//! few rows around one identifier are loaded when needed.

use std::collections::BTreeSet;
use std::sync::{Mutex, MutexGuard};

use tessera_policy::{CheckMode, Crosswalk, CrosswalkRow, CrosswalkRowError, Defect, Identifier};
use tessera_storage::engine::{Batch, View};

use super::issuers::Issuers;
use crate::member::vault::{Shelf, Slot, Vault};
use crate::member::{Member, locked};

/// Rows that are loaded for one identifier. A holder refuses to decide on a patient with a quarter as many.
const PAIRS_PER_IDENTIFIER_MAX: usize = 1024;
/// Former identifiers that are kept for one patient ID.
const FORMER_MAX: usize = 32;

/// One row, with the fields that it is stored as.
#[derive(Clone)]
pub struct Row {
    /// With the local patient ID as the ledger names it.
    pub parsed: CrosswalkRow,
    pub fields: Vec<String>,
    /// The vault entry that holds all rows about the same two identifiers.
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
}

#[derive(Default)]
struct Index {
    /// The hash of an identifier, and the slot of a vault entry that mentions it.
    mentions: BTreeSet<(u64, Slot)>,
    /// Entries whose identifier has a defect, confirmed or not.
    defective: BTreeSet<Slot>,
}

fn hash(identifier: &Identifier) -> u64 {
    let hash = blake3::hash(&identifier.canonical_bytes());
    u64::from_le_bytes(std::array::from_fn(|at| hash.as_bytes()[at]))
}

impl Index {
    fn set(&mut self, slot: Slot, row: &CrosswalkRow, is_stored: bool) {
        let (identifier, defect) = (row.identifier(), row.identifier().defect());
        let mut mentioned = vec![hash(row.local())];
        // Nothing may lead from a placeholder to the many patients who share it.
        if defect != Some(Defect::Placeholder) {
            mentioned.extend([hash(identifier), hash(&identifier.unified())]);
        }
        if is_stored {
            self.mentions.extend(mentioned.into_iter().map(|hash| (hash, slot)));
            self.defective.extend(defect.map(|_| slot));
        } else {
            for hash in mentioned {
                self.mentions.remove(&(hash, slot));
            }
            self.defective.remove(&slot);
        }
    }
}

pub struct Rows {
    index: Mutex<Index>,
    /// Held from reading a patient's rows until the changed ones are submitted and indexed.
    writing: Mutex<()>,
}

impl Rows {
    pub(super) fn load(view: &dyn View, vault: &Vault, issuers: &Issuers) -> anyhow::Result<Self> {
        let mut index = Index::default();
        vault.for_each(view, Shelf::Crosswalk, |slot, statements: Vec<Vec<String>>| {
            // A row whose patient ID is now recognised as a placeholder has no effect.
            if let Some(Ok(row)) = statements.into_iter().next().map(|fields| Row::parse(fields, issuers)) {
                index.set(slot, &row.parsed, true);
            }
        })?;
        Ok(Self { index: Mutex::new(index), writing: Mutex::default() })
    }

    pub fn writing(&self) -> MutexGuard<'_, ()> {
        locked(&self.writing)
    }
}

/// Changes to the stored rows, which take effect together.
#[derive(Default)]
pub struct Changes {
    pub batch: Batch,
    indexed: Vec<(Slot, CrosswalkRow, bool)>,
}

/// The rows as the rules see them. A row that release 8905e2b stored under another form of an 18-digit number keeps
/// that form beside the unified one, because records and consents are under it.
pub fn crosswalk_from(rows: &[Row]) -> anyhow::Result<Crosswalk> {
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

impl Member {
    fn rows_at(&self, slots: Vec<Slot>) -> anyhow::Result<Vec<Row>> {
        let mut rows = Vec::new();
        for slot in slots {
            let entries: Vec<Vec<Vec<String>>> = self.vault.at(&**self.archive.engine(), Shelf::Crosswalk, slot)?;
            for fields in entries.into_iter().flatten() {
                rows.push(self.with_confirmation(Row::parse(fields, &self.identities.issuers)?)?);
            }
        }
        Ok(rows)
    }

    /// The row, marked as confirmed if an operator has confirmed its identifier for this patient.
    pub(in crate::member) fn with_confirmation(&self, mut row: Row) -> anyhow::Result<Row> {
        if row.parsed.defect().is_some_and(Defect::can_be_confirmed) {
            let name = confirmation_name(&row.parsed);
            if self.vault.get::<()>(&**self.archive.engine(), Shelf::ConfirmedIdentifiers, &name)?.is_some() {
                row.parsed = row.parsed.confirmed();
            }
        }
        Ok(row)
    }

    pub(super) fn store_confirmation(&self, batch: &mut Batch, row: &CrosswalkRow) {
        self.vault.put(batch, Shelf::ConfirmedIdentifiers, &confirmation_name(row), &());
    }

    fn rows_mentioning(&self, identifier: &Identifier) -> anyhow::Result<Vec<Row>> {
        let hash = hash(identifier);
        let slots = {
            let index = locked(&self.identities.rows.index);
            let mentions = index.mentions.range((hash, Slot::MIN)..=(hash, Slot::MAX));
            mentions.map(|(_, slot)| *slot).take(PAIRS_PER_IDENTIFIER_MAX).collect()
        };
        self.rows_at(slots)
    }

    /// The rows for a local patient ID.
    pub(in crate::member) fn rows_of(&self, local: &Identifier) -> anyhow::Result<Vec<Row>> {
        let mut rows = self.rows_mentioning(local)?;
        rows.retain(|row| row.parsed.local() == local);
        Ok(rows)
    }

    pub(in crate::member) fn crosswalk_of(&self, local: &Identifier) -> anyhow::Result<Crosswalk> {
        crosswalk_from(&self.rows_of(local)?)
    }

    /// All rows of the patient IDs that are mentioned together with `identifier`.
    pub(in crate::member) fn crosswalk_around(&self, identifier: &Identifier) -> anyhow::Result<Crosswalk> {
        let locals: BTreeSet<_> =
            self.rows_mentioning(identifier)?.iter().map(|row| row.parsed.local().clone()).collect();
        let rows: anyhow::Result<Vec<Vec<Row>>> = locals.iter().map(|local| self.rows_of(local)).collect();
        crosswalk_from(&rows?.concat())
    }

    /// At most `limit` stored rows that link nothing because of their identifier's defect.
    pub(super) fn defective_rows(&self, limit: usize) -> anyhow::Result<Vec<Row>> {
        let (mut found, mut from) = (Vec::new(), Slot::MIN);
        while found.len() < limit {
            let Some(slot) = locked(&self.identities.rows.index).defective.range(from..).next().copied() else { break };
            found.extend(self.rows_at(vec![slot])?.into_iter().find(|row| row.parsed.defect().is_some()));
            let Some(next) = slot.checked_add(1) else { break };
            from = next;
        }
        Ok(found)
    }

    /// Records that a patient's rows change from `before` to `after`.
    pub(in crate::member) fn change_rows(&self, changes: &mut Changes, before: &[Row], after: &[Row]) {
        let mut done = BTreeSet::new();
        for row in before.iter().chain(after).filter(|row| done.insert(&row.pair)) {
            let of_pair = |rows: &[Row]| -> Vec<Vec<String>> {
                rows.iter().filter(|other| other.pair == row.pair).map(|other| other.fields.clone()).collect()
            };
            let statements = of_pair(after);
            if statements == of_pair(before) {
                continue;
            }
            match statements.is_empty() {
                true => self.vault.delete(&mut changes.batch, Shelf::Crosswalk, &row.pair),
                false => self.vault.put(&mut changes.batch, Shelf::Crosswalk, &row.pair, &statements),
            }
            if statements.is_empty() && row.parsed.identifier().defect().is_some() {
                self.vault.delete(&mut changes.batch, Shelf::ConfirmedIdentifiers, &confirmation_name(&row.parsed));
            }
            changes.indexed.push((self.vault.slot(&row.pair), row.parsed.clone(), !statements.is_empty()));
        }
    }

    /// Submits the changes. The caller holds [`Rows::writing`].
    pub(in crate::member) fn submit_rows(&self, changes: Changes) -> anyhow::Result<tessera_storage::engine::Ticket> {
        let ticket = self.archive.engine().submit(changes.batch)?;
        let mut index = locked(&self.identities.rows.index);
        changes.indexed.iter().for_each(|(slot, row, is_stored)| index.set(*slot, row, *is_stored));
        Ok(ticket)
    }

    /// Identifiers under which a patient's studies were once registered or linked. Denials under them still count.
    pub(in crate::member) fn former_identifiers(&self, local: &Identifier) -> anyhow::Result<Vec<Identifier>> {
        let former = self.vault.get(&**self.archive.engine(), Shelf::FormerIdentifiers, &local.canonical_bytes())?;
        Ok(former.unwrap_or_default())
    }

    pub(in crate::member) fn add_former(&self, local: &Identifier, former: &Identifier) -> anyhow::Result<()> {
        let _writing = self.archive.catalogue().lock();
        let mut all = self.former_identifiers(local)?;
        if former == local || all.contains(former) {
            return Ok(());
        }
        all.insert(0, former.clone());
        all.truncate(FORMER_MAX);
        let mut batch = Batch::new();
        self.vault.put(&mut batch, Shelf::FormerIdentifiers, &local.canonical_bytes(), &all);
        Ok(self.archive.submit(batch)?)
    }
}

fn confirmation_name(row: &CrosswalkRow) -> Vec<u8> {
    [row.local().canonical_bytes(), row.identifier().unified().canonical_bytes()].concat()
}
