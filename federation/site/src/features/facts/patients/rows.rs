//! The stored crosswalk. Rows stay encrypted on disk, where an index leads to the few around one identifier.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard};

use serde::Serialize;
use tessera_policy::{
    CheckMode, Crosswalk, CrosswalkRow, CrosswalkRowError, Defect, Demographics, Identifier, PersonName,
};
use tessera_storage::engine::{Batch, Ticket};

use super::issuers::Issuers;
use crate::catalogue::feed::{self, Feed, Follower};
use crate::catalogue::scan_cache::ScanCache;
use crate::ledger::AccessChanges;
use crate::store::journal::wire::Kind;
use crate::store::moving::moves;
use crate::store::{Entry, NameHash, Store, tables};
use crate::{Result, lock};

/// Rows that are loaded for one identifier. A holder refuses to decide on a patient with a quarter as many.
const PAIRS_PER_IDENTIFIER_MAX: usize = 1024;
/// Raise it when parsing, defects or unified forms of identifiers change, so that the index is rebuilt.
const INDEX_VERSION: u32 = 1;

tables! {
    /// Patient ID and identifier: the crosswalk rows about them.
    pub(crate) CROSSWALK: Table<[u8], Vec<Vec<String>>> {
        number: Prefix::Crosswalk, scope: Node, key: By(<[u8]>::to_vec), format: Frozen, indexes: [], owner: Patient,
        restore: Recovered, correction: Follows, deletion: When("its rows are removed"),
    }
    /// Identifier, defect or merge: the crosswalk rows that have it.
    CROSSWALK_INDEX: Table<Term, ()> {
        number: Prefix::CrosswalkIndex, scope: Node, key: By(encoded), format: Entries, indexes: [], owner: Patient,
        restore: Recovered, correction: Follows, deletion: When("its rows are removed"),
    }
    /// Patient ID and identifier: an operator confirmed the identifier despite its defect.
    CONFIRMED_IDENTIFIERS: Table<CrosswalkRow, ()> {
        number: Prefix::ConfirmedIdentifiers, scope: Node, key: By(confirmation_name), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Kept, deletion: When("its rows are removed"),
    }
    /// Patient ID: a document, and the name on it, which an operator confirmed although it reads as a newborn's.
    REAL_NAMES: Table<Identifier, (Identifier, PersonName)> {
        number: 689, scope: Node, key: By(Identifier::canonical_bytes), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Kept, deletion: When("its rows are removed"),
    }
    /// How often the crosswalk was edited. It shows a worker whether a restart has lost the reminder of an edit.
    CROSSWALK_EDITS: Table<(), u64> {
        number: 967, scope: Node, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal, deletion: Never("there is only one"),
    }
}

moves! {
    find [CROSSWALK, CONFIRMED_IDENTIFIERS, REAL_NAMES] |packer, row: &Row| {
        // An issuer without a site would mean the new node's first site.
        let (local, mut fields) = (row.parsed.local(), row.fields.clone());
        let pair = [local.canonical_bytes(), row.parsed.identifier().canonical_bytes()].concat();
        if pair != row.pair {
            local.issuer().as_str().clone_into(&mut fields[0]);
        }
        packer.give(&CROSSWALK, &pair, &vec![fields]);
        packer.take(&CONFIRMED_IDENTIFIERS, &row.parsed)?;
        packer.take(&REAL_NAMES, local)?;
        if packer.is_exclusive(local) {
            let (index, record) = (CROSSWALK_INDEX.index(packer.store), CROSSWALK.name_hash(packer.store, &row.pair));
            terms(&row.parsed).iter().for_each(|term| index.remove(&mut packer.removal, term, record.into()));
            CROSSWALK.delete(packer.store, &mut packer.removal, &row.pair);
        }
    }
    adopt CROSSWALK |to| {
        let (index, record) = (CROSSWALK_INDEX.index(to.store), CROSSWALK.name_hash(to.store, &to.record.name));
        let issuers = Issuers::of(to.config)?.with_former(crate::catalogue::numberings::all(&**to.store.engine())?);
        for fields in to.value(&CROSSWALK)? {
            let row = Row::parse(fields, &issuers)?;
            terms(&row.parsed).iter().for_each(|term| index.add(&mut to.batch, term, record.into()));
        }
        to.merge(&CROSSWALK, |new, mut all| {
            new.retain(|it| !all.contains(it));
            all.append(new);
            *new = all;
        })?;
    }
}

/// One row, with the fields that it is stored as.
#[derive(Clone)]
pub(crate) struct Row {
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
pub(crate) fn crosswalk_from(rows: &[Row]) -> Result<Crosswalk> {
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

/// What leads to a vault record of rows. The order is part of the disk format.
#[derive(Serialize)]
enum Term {
    /// An identifier's canonical bytes.
    Mentions(Vec<u8>),
    /// Its identifier has a defect, confirmed or not.
    Defective,
    Merge,
}

fn terms(row: &CrosswalkRow) -> Vec<Term> {
    let (identifier, defect) = (row.identifier(), row.identifier().defect());
    let mut mentioned = BTreeSet::from([row.local().canonical_bytes()]);
    // Nothing may lead from a placeholder to the many patients who share it.
    if defect != Some(Defect::Placeholder) {
        mentioned.extend([identifier.canonical_bytes(), identifier.unified().canonical_bytes()]);
    }
    let kinds = defect.map(|_| Term::Defective).into_iter().chain(is_merge(row).then_some(Term::Merge));
    mentioned.into_iter().map(Term::Mentions).chain(kinds).collect()
}

pub(crate) struct Rows {
    store: Arc<Store>,
    issuers: Arc<Issuers>,
    editing: Mutex<()>,
    /// By the canonical bytes of an identifier that the rows mention.
    cache: ScanCache<Row>,
    feed: Arc<Feed>,
    changes: Arc<AccessChanges>,
}

/// Changes to the stored rows, which take effect together. Only one edit exists at a time.
pub(crate) struct RowEdit<'a> {
    rows: &'a Rows,
    batch: Batch,
    /// The identifiers in the changed rows.
    changed: Vec<Identifier>,
    has_removal: bool,
    has_real_name: bool,
    _exclusive: MutexGuard<'a, ()>,
}

fn confirmation_name(row: &CrosswalkRow) -> Vec<u8> {
    [row.local().canonical_bytes(), row.identifier().unified().canonical_bytes()].concat()
}

impl Rows {
    /// Builds the index after an upgrade or a change of the configured issuers. No identity is decided without it.
    pub fn load(
        store: Arc<Store>,
        issuers: Arc<Issuers>,
        feed: Arc<Feed>,
        changes: Arc<AccessChanges>,
    ) -> Result<Self> {
        let (index, basis) =
            (CROSSWALK_INDEX.index(&store), format!("{INDEX_VERSION}/{}", issuers.typed_fingerprint()));
        let add = |batch: &mut Batch, record: NameHash, statements: Vec<Vec<String>>| -> Result<()> {
            // A row whose patient ID is now recognised as a placeholder has no effect.
            if let Some(Ok(row)) = statements.into_iter().next().map(|fields| Row::parse(fields, &issuers)) {
                terms(&row.parsed).iter().for_each(|term| index.add(batch, term, record.into()));
            }
            Ok(())
        };
        if index.build_page(&CROSSWALK, &basis, add)? {
            tracing::info!("indexing the crosswalk; this happens once");
            while index.build_page(&CROSSWALK, &basis, add)? {}
        }
        Ok(Self { store, issuers, editing: Mutex::default(), cache: ScanCache::default(), feed, changes })
    }

    /// How often the rows were edited. It waits for a running edit, so the feed has the reminders of all of them.
    pub fn announced_edits(&self) -> Result<u64> {
        let _exclusive = lock(&self.editing);
        Ok(CROSSWALK_EDITS.get(&self.store, &())?.unwrap_or(0))
    }

    /// Parses a row, with what an operator has confirmed for this patient.
    pub fn parse(&self, fields: Vec<String>) -> Result<Row> {
        let mut row = Row::parse(fields, &self.issuers)?;
        if row.parsed.defect().is_some_and(Defect::can_be_confirmed)
            && CONFIRMED_IDENTIFIERS.contains(&self.store, &row.parsed)?
        {
            row.parsed = row.parsed.confirmed();
        }
        let real_name = self.real_name(row.parsed.local())?;
        row.parsed = row.parsed.with_real_name(real_name);
        Ok(row)
    }

    fn real_name(&self, local: &Identifier) -> Result<Option<PersonName>> {
        Ok(REAL_NAMES.get(&self.store, local)?.map(|(_, name)| name))
    }

    /// Whether a name reads as a newborn's, and is not confirmed as this patient's real one.
    pub fn is_newborn(&self, local: &Identifier, said: &Demographics) -> Result<bool> {
        Ok(said.is_newborn() && !said.has_real_name(self.real_name(local)?.as_ref()))
    }

    pub fn confirm(&self, batch: &mut Batch, row: &CrosswalkRow) {
        CONFIRMED_IDENTIFIERS.put(&self.store, batch, row, &());
        // A stored row takes effect at once, and may dispute another.
        feed::Change::Patient(row.local().clone()).note(batch);
    }

    fn read(&self, record: NameHash) -> Result<Vec<Row>> {
        CROSSWALK.by_name_hash(&self.store, record)?.into_iter().flatten().map(|fields| self.parse(fields)).collect()
    }

    /// The rows of each record that has a term.
    fn records(&self, term: Term) -> impl Iterator<Item = Result<Vec<Row>>> {
        CROSSWALK_INDEX.index(&self.store).entries(vec![term], 0).map(move |entry| self.read(entry? as NameHash))
    }

    pub fn mentioning(&self, identifier: &Identifier) -> Result<Vec<Row>> {
        let name = identifier.canonical_bytes();
        // A defect is confirmed without an edit.
        let is_stable = |row: &Row| row.parsed.identifier().defect().is_none();
        self.cache.get_or_read(&name, is_stable, || -> Result<Vec<Row>> {
            let records = self.records(Term::Mentions(name.clone()));
            Ok(records.take(PAIRS_PER_IDENTIFIER_MAX).collect::<Result<Vec<_>>>()?.concat())
        })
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
        let defective = |rows: Vec<Row>| rows.into_iter().find(|row| row.parsed.defect().is_some());
        self.records(Term::Defective).filter_map(|rows| rows.map(defective).transpose()).take(limit).collect()
    }

    /// Each retired patient ID with its surviving one: all of them, or where one of the two is among `ids`.
    pub fn merged(&self, ids: Option<&[Identifier]>) -> Result<BTreeMap<Identifier, Identifier>> {
        let rows: Result<Vec<_>> = match ids {
            Some(ids) => ids.iter().map(|id| self.mentioning(id)).collect(),
            None => self.records(Term::Merge).collect(),
        };
        let merging = rows?.into_iter().flatten().filter(Row::is_merge);
        Ok(merging.map(|it| (it.parsed.local().clone(), it.parsed.identifier().clone())).collect())
    }

    /// Call it after rows were removed without an edit.
    pub fn clear_cache(&self) {
        self.cache.write(None, || ());
    }

    /// Starts an edit. Read the rows that it changes only after this.
    pub fn edit(&self) -> RowEdit<'_> {
        RowEdit {
            rows: self,
            batch: Batch::new(),
            changed: Vec::new(),
            has_removal: false,
            has_real_name: false,
            _exclusive: lock(&self.editing),
        }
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
            // A new row is journalled only if it lifts a removal.
            if of_pair(before).iter().any(|it| !statements.contains(it))
                || !matches!(store.newest_entry(&Kind::Rows.name_of(&row.pair)), Ok(None))
            {
                let value = (row.parsed.local(), row.parsed.identifier(), &statements);
                store.restrict(&mut self.batch, Kind::Rows, &row.pair, &value);
                [value.0, value.1].into_iter().for_each(|it| feed::Change::Patient(it.clone()).note(&mut self.batch));
            }
            CROSSWALK.set(store, &mut self.batch, &row.pair, (!statements.is_empty()).then_some(&statements));
            if statements.is_empty() && row.parsed.identifier().defect().is_some() {
                CONFIRMED_IDENTIFIERS.delete(store, &mut self.batch, &row.parsed);
            }
            // If the confirmation cannot be read, ending it is the safe side.
            let is_its_document = |it: (Identifier, PersonName)| it.0 == row.parsed.identifier().unified();
            if statements.is_empty()
                && REAL_NAMES.get(store, row.parsed.local()).ok().is_none_or(|it| it.is_some_and(is_its_document))
            {
                REAL_NAMES.delete(store, &mut self.batch, row.parsed.local());
            }
            let record = Entry::from(CROSSWALK.name_hash(store, &row.pair));
            for term in terms(&row.parsed) {
                match statements.is_empty() {
                    true => CROSSWALK_INDEX.index(store).remove(&mut self.batch, &term, record),
                    false => CROSSWALK_INDEX.index(store).add(&mut self.batch, &term, record),
                }
            }
            self.changed.extend([row.parsed.local().clone(), row.parsed.identifier().clone()]);
            self.has_removal |= statements.is_empty();
        }
    }

    /// Records the name on a row's document as the patient's real one, until that row is removed.
    pub fn confirm_name(&mut self, row: &CrosswalkRow, name: PersonName) {
        REAL_NAMES.put(&self.rows.store, &mut self.batch, row.local(), &(row.identifier().unified(), name));
        self.has_real_name = true;
        self.changed.extend([row.local().clone(), row.identifier().clone()]);
    }

    /// For records that must change together with the rows.
    pub fn batch(&mut self) -> &mut Batch {
        &mut self.batch
    }

    pub fn submit(mut self) -> Result<Ticket> {
        if !self.changed.is_empty() {
            let edits = CROSSWALK_EDITS.get(&self.rows.store, &())?.unwrap_or(0);
            CROSSWALK_EDITS.put(&self.rows.store, &mut self.batch, &(), &(edits + 1));
        }
        let names = self.changed.iter().flat_map(|it| [it.canonical_bytes(), it.unified().canonical_bytes()]);
        // A real name, which a removal may end, is also part of the patient's unchanged rows.
        let changed = if self.has_removal || self.has_real_name { None } else { Some(Vec::from_iter(names)) };
        let ticket = self.rows.cache.write(changed, || self.rows.store.submit(self.batch))?;
        if self.has_removal {
            // A follower that was quicker than this may have used a cached answer.
            self.rows.changes.local_change();
            self.rows.feed.remind(Follower::Identity, self.changed.iter().cloned().map(feed::Change::Patient));
        }
        if !self.changed.is_empty() {
            self.rows.feed.remind_of_patients(&self.changed);
        }
        Ok(ticket)
    }
}
