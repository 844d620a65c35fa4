//! Remembers which patients each user has looked at, and whom somebody else has reported as attending a site.
//!
//! A reason may arrive after its look, so a look stays here until the review finds one. Both records only serve that
//! review and its budget: a failure to write them refuses nothing, and the audit trail remains the evidence.

use std::sync::{Arc, Mutex};

use serde::{Deserialize, Serialize};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_policy::{Identifier, Role};
use tessera_storage::engine::Batch;

use crate::clock::Clock;
use crate::features::encounter_book::EncounterBook;
use crate::store::{Ordered, Store, tables};
use crate::{Caller, DAY_MS, Result, lock};

/// How long a look is kept, and how long before it a reason may lie.
pub(crate) const WINDOW_DAYS: u16 = 14;
pub(crate) const WINDOW_MS: u64 = WINDOW_DAYS as u64 * DAY_MS;
/// How long a look counts against the budget of stricter privacy, and how long a second person admits it.
pub(crate) const BUDGET_MS: u64 = DAY_MS;
/// Of one user.
const LOOKS_MAX: usize = 300;
/// Within this time, a further look or report about one patient is not written.
const REPEAT_MS: u64 = DAY_MS / 2;
/// Expired reports that one write deletes.
const DELETED_MAX: usize = 1_000;

static OLDEST: Ordered<Attendance> =
    Ordered { name: "oldest", terms: |_| vec![Vec::new()], position: |attendance| attendance.at.0 };

tables! {
    /// Site, and user name in lower case: the user's looks at patients for which no reason is known yet.
    OPEN_LOOKS: Table<(SiteId, String), UserLooks> {
        number: 724, scope: Node, key: By(encoded), format: Frozen, indexes: [], owner: Account, restore: Backup,
        correction: Kept, deletion: When("its looks have a reason, or are 14 days old"),
    }
    /// Site and patient: when the HIS, the desk or a case last gave the site a reason to look.
    ATTENDANCES: Table<(SiteId, Identifier), Attendance> {
        number: 729, scope: Node, key: By(encoded), format: Frozen, indexes: [OLDEST], owner: Patient, restore: Backup,
        correction: Kept, deletion: When("it is 28 days old"),
    }
}

/// An encounter, a lookup or a fetch. The order of fields is part of the disk format.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct Look {
    pub at: UnixMillis,
    /// As it was given.
    pub patient: Identifier,
    /// That one, and the others that the patient was known to have.
    pub identifiers: Vec<Identifier>,
    /// By a second person.
    pub is_confirmed: bool,
}

impl Look {
    pub fn is_of_same_patient(&self, other: &Self) -> bool {
        self.identifiers.iter().any(|identifier| other.identifiers.contains(identifier))
    }
}

/// The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
pub(crate) struct UserLooks {
    pub site: SiteId,
    pub user: String,
    /// Oldest first.
    pub looks: Vec<Look>,
}

/// The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
struct Attendance {
    site: SiteId,
    patient: Identifier,
    at: UnixMillis,
}

pub(crate) struct LookBook {
    pub encounters: Arc<EncounterBook>,
    pub store: Arc<Store>,
    pub clock: Arc<Clock>,
    /// Held from reading a record until its change is submitted.
    pub updating: Mutex<()>,
}

/// The command line names its user unverified, and a program looks only in a clinician's name.
pub(crate) fn is_accountable(caller: &Caller) -> bool {
    caller.is_confined && caller.role != Role::Service
}

fn key(site: &SiteId, user: &str) -> (SiteId, String) {
    (site.clone(), user.to_lowercase())
}

impl LookBook {
    pub fn look_now(&self, patient: &Identifier, known_as: &[Identifier]) -> Look {
        let mut identifiers = vec![patient.clone()];
        // Strangers share a placeholder.
        identifiers.extend(known_as.iter().filter(|other| *other != patient && other.defect().is_none()).cloned());
        Look { at: self.clock.now(), patient: patient.clone(), identifiers, is_confirmed: false }
    }

    /// Remembers a look, unless the patient is known to be attending. It does not wait for the disk.
    pub fn note_look(&self, caller: &Caller, patient: &Identifier, known_as: &[Identifier]) {
        if is_accountable(caller)
            && let Err(error) = self.add_look(caller, self.look_now(patient, known_as))
        {
            tracing::warn!(%error, "failed to note a look for the privacy officer");
        }
    }

    fn add_look(&self, caller: &Caller, look: Look) -> Result<()> {
        if self.is_attending(&caller.site, &look.identifiers, look.at)? {
            return Ok(());
        }
        let _updating = lock(&self.updating);
        let own = self.of_user(&caller.site, &caller.user)?;
        if own.looks.iter().any(|known| known.is_of_same_patient(&look) && look.at.0.abs_diff(known.at.0) < REPEAT_MS) {
            return Ok(());
        }
        self.append(own, look)
    }

    /// Remembers that a second person has admitted the caller's looks at a patient.
    pub fn add_confirmed(&self, caller: &Caller, patient: &Identifier, known_as: &[Identifier]) -> Result<()> {
        let _updating = lock(&self.updating);
        let own = self.of_user(&caller.site, &caller.user)?;
        self.append(own, Look { is_confirmed: true, ..self.look_now(patient, known_as) })
    }

    fn append(&self, mut own: UserLooks, look: Look) -> Result<()> {
        if own.looks.len() >= LOOKS_MAX {
            // A flood of looks must not push out those that have used the budget.
            let is_oldest_spent = look.at.since(own.looks[0].at) >= BUDGET_MS;
            own.looks.remove(if is_oldest_spent { 0 } else { LOOKS_MAX - 1 });
        }
        own.looks.push(look);
        OPEN_LOOKS.write(&self.store, &key(&own.site, &own.user), &own).map(drop)
    }

    /// Remembers that a site has a reason to look at a patient, which is not the word of the user who looks.
    pub fn note_attendance(&self, site: &SiteId, patient: &Identifier) {
        if let Err(error) = self.add_attendance(site, patient.unified()) {
            tracing::warn!(%error, "failed to note the reason for a look");
        }
    }

    fn add_attendance(&self, site: &SiteId, patient: Identifier) -> Result<()> {
        let _updating = lock(&self.updating);
        let at = self.clock.now();
        let key = (site.clone(), patient.clone());
        if ATTENDANCES.get(&self.store, &key)?.is_some_and(|known| at.0.abs_diff(known.at.0) < REPEAT_MS) {
            return Ok(());
        }
        ATTENDANCES.write(&self.store, &key, &Attendance { site: site.clone(), patient, at }).map(drop)
    }

    /// Whether a reported encounter is open, or the patient was reported near or after a time.
    pub fn is_attending(&self, site: &SiteId, identifiers: &[Identifier], at: UnixMillis) -> Result<bool> {
        let open = self.encounters.list(Some(identifiers));
        if open.iter().any(|encounter| encounter.site == *site && encounter.is_reported()) {
            return Ok(true);
        }
        for identifier in identifiers {
            let attendance = ATTENDANCES.get(&self.store, &(site.clone(), identifier.unified()))?;
            if attendance.is_some_and(|attendance| at.since(attendance.at) <= WINDOW_MS) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub fn of_user(&self, site: &SiteId, user: &str) -> Result<UserLooks> {
        let stored = OPEN_LOOKS.get(&self.store, &key(site, user))?;
        Ok(stored.unwrap_or_else(|| UserLooks { site: site.clone(), user: user.to_owned(), looks: Vec::new() }))
    }

    pub fn of_all_users(&self) -> Result<Vec<UserLooks>> {
        OPEN_LOOKS.all(&self.store)
    }

    /// Whether it is too old even if the wall clock is ahead, or has the date of a false time.
    pub fn has_expired(&self, look: &Look) -> bool {
        self.clock.lower_bound().since(look.at) > WINDOW_MS || self.clock.is_future(look.at)
    }

    pub fn remove(&self, site: &SiteId, user: &str, settled: &[Look]) -> Result<()> {
        if settled.is_empty() {
            return Ok(());
        }
        let _updating = lock(&self.updating);
        let mut own = self.of_user(site, user)?;
        own.looks.retain(|look| !settled.contains(look));
        let mut batch = Batch::new();
        OPEN_LOOKS.set(&self.store, &mut batch, &key(site, user), (!own.looks.is_empty()).then_some(&own));
        self.store.submit(batch).map(drop)
    }

    /// Deletes some of the reports that can support no stored look.
    pub fn delete_old_attendances(&self) -> Result<()> {
        let _updating = lock(&self.updating);
        let certainly_past = self.clock.lower_bound();
        let mut batch = Batch::new();
        for found in ATTENDANCES.ordered(&self.store, &OLDEST, vec![Vec::new()], None)?.take(DELETED_MAX) {
            let (_, attendance) = found?;
            if certainly_past.since(attendance.at) <= 2 * WINDOW_MS {
                break;
            }
            ATTENDANCES.delete(&self.store, &mut batch, &(attendance.site, attendance.patient));
        }
        if batch.is_empty() { Ok(()) } else { self.store.submit(batch).map(drop) }
    }
}
