//! The open encounters: durable, and indexed in memory. Closed and expired ones remain only in the audit trail.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use strum::{IntoStaticStr, VariantNames};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{Identifier, Role};
use tessera_storage::engine::{Batch, Ticket};

use crate::clock::Clock;
use crate::store::journal::wire::Kind;
use crate::store::moving::moves;
use crate::store::wakeups::{Audience, Topic};
use crate::store::{Store, tables};
use crate::{Caller, Result, lock, message};

/// Of one site.
const OPEN_MAX: usize = if cfg!(test) { 5_000 } else { 200_000 };
pub(crate) const REFERENCE_CHARS_MAX: usize = 64;

tables! {
    /// Encounter: its patient, clinician and period.
    ENCOUNTERS: Table<EncounterId, Encounter> {
        number: Prefix::Encounters, scope: Node, key: By(|id| id.0.to_vec()), format: Frozen, indexes: [],
        owner: Patient, restore: Backup, correction: Follows, deletion: When("it is closed or has expired"),
    }
    /// Identifier, and whether as an inpatient: the time of the patient's last visit.
    pub(crate) LAST_VISITS: Table<(Identifier, bool), u64> {
        number: Prefix::LastVisits, scope: Node, key: By(encoded), format: Frozen, indexes: [], owner: Patient,
        restore: Backup, correction: Kept, deletion: Never("retention periods run from it"),
    }
}

moves! {
    find [ENCOUNTERS] |packer, _: &SiteId| {
        packer.scan(&ENCOUNTERS, |it| (&it.site, it.id))?;
    }
    find [LAST_VISITS] |packer, patient: &Identifier| {
        packer.take(&LAST_VISITS, &(patient.clone(), false))?;
        packer.take(&LAST_VISITS, &(patient.clone(), true))?;
    }
    find [ENCOUNTERS] |packer, encounter: &Encounter| {
        packer.patient(&encounter.patient)?;
    }
    adopt LAST_VISITS |to| {
        to.merge(&LAST_VISITS, |last, present| *last = present.max(*last))?;
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct EncounterId(pub(crate) [u8; 16]);

impl EncounterId {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        hex::decode(text.trim()).ok()?.try_into().ok().map(Self)
    }
}

impl fmt::Display for EncounterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&hex::encode(self.0))
    }
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Encounter {
    pub id: EncounterId,
    pub site: SiteId,
    /// The account's name.
    pub clinician: String,
    /// As it was typed. Its aliases are looked up at each use, so a corrected crosswalk row applies at once.
    pub patient: Identifier,
    pub reference: String,
    pub opened: UnixMillis,
    pub expires: UnixMillis,
    pub opened_by: String,
    /// When the patient's notice was recorded.
    pub notice: Option<UnixMillis>,
}

impl Encounter {
    /// Whether it was opened for its clinician, usually by the hospital information system.
    pub(crate) fn is_reported(&self) -> bool {
        self.opened_by != self.clinician
    }
}

#[derive(Default)]
struct Index {
    by_id: BTreeMap<EncounterId, Encounter>,
    by_patient: BTreeMap<Identifier, BTreeSet<EncounterId>>,
    by_clinician: BTreeSet<(String, EncounterId)>,
    by_expiry: BTreeSet<(UnixMillis, EncounterId)>,
}

impl Index {
    fn insert(&mut self, encounter: Encounter) {
        self.remove(&encounter.id);
        self.by_patient.entry(encounter.patient.clone()).or_default().insert(encounter.id);
        self.by_clinician.insert((encounter.clinician.clone(), encounter.id));
        self.by_expiry.insert((encounter.expires, encounter.id));
        self.by_id.insert(encounter.id, encounter);
    }

    fn remove(&mut self, id: &EncounterId) {
        let Some(encounter) = self.by_id.remove(id) else { return };
        self.by_clinician.remove(&(encounter.clinician.clone(), *id));
        self.by_expiry.remove(&(encounter.expires, *id));
        if self.by_patient.get_mut(&encounter.patient).is_some_and(|ids| ids.remove(id) && ids.is_empty()) {
            self.by_patient.remove(&encounter.patient);
        }
    }

    fn of_patient<'a>(&'a self, aliases: &'a [Identifier]) -> impl Iterator<Item = &'a Encounter> {
        aliases.iter().filter_map(|alias| self.by_patient.get(alias)).flatten().filter_map(|id| self.by_id.get(id))
    }
}

pub struct EncounterBook {
    store: Arc<Store>,
    clock: Arc<Clock>,
    index: Mutex<Index>,
}

pub(crate) const fn is_clinician(role: Role) -> bool {
    matches!(role, Role::Physician | Role::Radiologist)
}

impl EncounterBook {
    pub(crate) fn open(store: Arc<Store>, clock: Arc<Clock>) -> Result<Self> {
        let mut index = Index::default();
        ENCOUNTERS.all(&store)?.into_iter().for_each(|encounter| index.insert(encounter));
        Ok(Self { store, clock, index: Mutex::new(index) })
    }

    /// The later of the two clocks, so that setting one back reopens nothing.
    fn now(&self) -> UnixMillis {
        self.clock.wall().max(self.clock.lower_bound())
    }

    pub fn get(&self, id: &EncounterId) -> Option<Encounter> {
        let now = self.now();
        lock(&self.index).by_id.get(id).filter(|encounter| now < encounter.expires).cloned()
    }

    /// A signed-in clinician's open encounter with a patient; one with a notice if there is any.
    pub(crate) fn find(&self, caller: &Caller, aliases: &[Identifier]) -> Option<Encounter> {
        let is_theirs = |it: &Encounter| it.site == caller.site && it.clinician == caller.user;
        let open = self.list(Some(aliases)).into_iter().filter(|_| caller.is_confined && is_clinician(caller.role));
        open.filter(is_theirs).max_by_key(|encounter| (encounter.notice.is_some(), encounter.expires))
    }

    /// How long the patient's last encounter stays open, if there is one.
    pub(crate) fn remaining_ms(&self, aliases: &[Identifier]) -> Option<u64> {
        self.list(Some(aliases)).iter().map(|encounter| encounter.expires.since(self.now())).max()
    }

    /// The open encounters, of one patient or of all.
    pub(crate) fn list(&self, aliases: Option<&[Identifier]>) -> Vec<Encounter> {
        self.open_at(self.now(), aliases)
    }

    /// Also those that only a clock that is ahead shows as expired. Unless closed, they reopen when it is corrected.
    pub(crate) fn closable(&self, aliases: Option<&[Identifier]>) -> Vec<Encounter> {
        self.open_at(self.clock.now(), aliases)
    }

    pub(crate) fn get_closable(&self, id: &EncounterId) -> Option<Encounter> {
        let now = self.clock.now();
        lock(&self.index).by_id.get(id).filter(|encounter| now < encounter.expires).cloned()
    }

    fn open_at(&self, now: UnixMillis, aliases: Option<&[Identifier]>) -> Vec<Encounter> {
        let index = lock(&self.index);
        let is_open = |encounter: &&Encounter| now < encounter.expires;
        match aliases {
            Some(aliases) => index.of_patient(aliases).filter(is_open).cloned().collect(),
            None => index.by_id.values().filter(is_open).cloned().collect(),
        }
    }

    /// The caller's own open encounters.
    pub(crate) fn of_clinician(&self, caller: &Caller) -> Vec<Encounter> {
        let (now, index) = (self.now(), lock(&self.index));
        let [first, last] = [0, u8::MAX].map(|byte| (caller.user.clone(), EncounterId([byte; 16])));
        let own = index.by_clinician.range(first..=last).filter_map(|(_, id)| index.by_id.get(id));
        own.filter(|it| it.site == caller.site && now < it.expires).cloned().collect()
    }

    /// Remembers a visit beyond its encounter, because retention periods run from the last one.
    pub(crate) fn note_visit(&self, patient: &Identifier, is_inpatient: bool) -> Result<()> {
        let mut batch = Batch::new();
        self.put_visit(&mut batch, patient, is_inpatient);
        self.store.submit(batch).map(drop)
    }

    fn put_visit(&self, batch: &mut Batch, patient: &Identifier, is_inpatient: bool) {
        LAST_VISITS.put(&self.store, batch, &(patient.clone(), is_inpatient), &self.clock.now().0);
    }

    /// Stores an encounter, and deletes the expired ones. If the clinician has one open for this visit, it is renewed.
    pub(crate) fn put(
        &self,
        mut new: Encounter,
        aliases: &[Identifier],
        audit: impl FnOnce(&mut Batch, &Encounter) -> Result<()>,
    ) -> Result<(Encounter, Ticket)> {
        let (now, certainly_past) = (self.now(), self.clock.lower_bound());
        let (mut index, mut batch) = (lock(&self.index), Batch::new());
        let is_same = |it: &&Encounter| {
            (&it.site, &it.clinician, &it.reference) == (&new.site, &new.clinician, &new.reference) && now < it.expires
        };
        if let Some(open) = index.of_patient(aliases).find(is_same) {
            new = Encounter { expires: new.expires, notice: open.notice.or(new.notice), ..open.clone() };
        }
        let expired = index.by_expiry.iter().take_while(|(expires, _)| *expires <= certainly_past);
        let expired: Vec<EncounterId> = expired.map(|(_, id)| *id).collect();
        let competes = |it: &&Encounter| it.site == new.site && it.id != new.id && it.expires > certainly_past;
        if index.by_id.len() >= OPEN_MAX && index.by_id.values().filter(competes).count() >= OPEN_MAX {
            return Err(EncounterError::TooMany.into());
        }
        expired.iter().for_each(|id| ENCOUNTERS.delete(&self.store, &mut batch, id));
        ENCOUNTERS.put(&self.store, &mut batch, &new.id, &new);
        aliases.iter().for_each(|patient| self.put_visit(&mut batch, patient, false));
        audit(&mut batch, &new)?;
        let ticket = self.store.submit(batch)?;
        expired.iter().for_each(|id| index.remove(id));
        index.insert(new.clone());
        self.announce(&new);
        Ok((new, ticket))
    }

    /// Closes the encounters of the patients whose visit was opened, renewed or ended under a false time, and returns
    /// their number. A renewal's date is kept only as the patient's last visit.
    pub(crate) fn end_falsely_dated(&self) -> Result<usize> {
        let mut count = 0;
        for encounter in self.closable(None) {
            let last = |is_inpatient| LAST_VISITS.get(&self.store, &(encounter.patient.clone(), is_inpatient));
            let visited = UnixMillis(last(false)?.max(last(true)?).unwrap_or(0));
            if self.clock.is_future(encounter.opened.max(visited)) {
                self.remove(&encounter.id, false, Batch::new())?;
                count += 1;
            }
        }
        Ok(count)
    }

    /// After a restore nobody knows which reported visits have ended.
    pub(crate) fn close_reported(&self) -> Result<()> {
        self.closable(None)
            .iter()
            .filter(|it| it.is_reported())
            .try_for_each(|it| self.remove(&it.id, false, Batch::new()).map(drop))
    }

    /// The routine end of a reported visit only waits for the copy: there are too many for a permanent journal.
    pub(crate) fn remove(&self, id: &EncounterId, is_restriction: bool, mut batch: Batch) -> Result<Ticket> {
        let mut index = lock(&self.index);
        if is_restriction {
            self.store.restrict(&mut batch, Kind::ClosedEncounter, &id.0, id);
        }
        self.store.mark_awaited(&mut batch);
        ENCOUNTERS.delete(&self.store, &mut batch, id);
        let ticket = self.store.submit(batch)?;
        index.by_id.get(id).inspect(|it| self.announce(it));
        index.remove(id);
        Ok(ticket)
    }

    fn announce(&self, encounter: &Encounter) {
        self.store.wakeups.announce(Audience::User(&encounter.site, &encounter.clinician), &[Topic::Patients]);
    }
}

#[derive(Clone, Debug, thiserror::Error, IntoStaticStr, VariantNames)]
#[strum(prefix = "encounter.", serialize_all = "snake_case")]
pub enum EncounterError {
    #[error("name the account of the physician or radiologist who treats the patient")]
    ClinicianRequired,
    #[error("{}", message!("{_0} is not an enabled physician or radiologist account of this site"))]
    InvalidClinician(String),
    #[error("a clinician can open only their own encounters")]
    OtherClinician,
    #[error("{}", message!("an encounter must last 1 to {_0} hours"))]
    InvalidHours(u32),
    #[error("the visit number must have at most {} characters, on one line", REFERENCE_CHARS_MAX)]
    InvalidReference,
    #[error("this site has {} open encounters, which is the limit", OPEN_MAX)]
    TooMany,
    #[error("no such encounter is open; it may have expired")]
    NotFound,
    #[error("the encounter is another patient's")]
    OtherPatient,
    #[error("only a program can act for an encounter's clinician")]
    NotAProgram,
}
