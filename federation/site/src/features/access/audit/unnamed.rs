//! Infers what the records of release 0.2 leave unsaid about views of working copies. The records never change.

use tessera_policy::Identifier;

use super::{Action, Audit, Event};
use crate::catalogue::{self, LocalPatient, StudyRecord, copies};
use crate::store::{Store, tables};
use crate::{DAY_MS, Result};

/// How long after opening a copy somebody may still have saved an object into it.
const SAVED_WITHIN_MS: u64 = 7 * DAY_MS;

tables! {
    /// Study UID: whose it was when release 0.2 showed it to an expert.
    VIEWED_PATIENTS: Table<str, Patients> {
        number: Prefix::ViewedPatients, scope: Node, key: By(text), format: Frozen, indexes: [],
        owner: Study, restore: Backup, correction: Kept, deletion: Never("it is evidence"),
    }
    /// That the patients whom release 0.2 showed to experts were stored.
    VIEWED_PATIENTS_NOTED: Table<(), Patients> {
        number: Prefix::ViewedPatients, scope: Node, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
}

/// Whose a study was from each time on, oldest first.
type Patients = Vec<(u64, Identifier)>;

fn patients(store: &Store, study: &str) -> Result<Patients> {
    Ok(VIEWED_PATIENTS.get(store, study)?.unwrap_or_default())
}

/// The patient of a record that names a study and nobody, as those of an expert's views did.
pub fn inferred_patient(store: &Store, event: &Event, time_ms: u64) -> Result<Vec<Identifier>> {
    let Some(study) = &event.study else { return Ok(Vec::new()) };
    let all = patients(store, study)?;
    Ok(Vec::from_iter(all.iter().rfind(|(since, _)| *since <= time_ms).or(all.first()).map(|(_, it)| it.clone())))
}

impl Audit {
    /// Brings the data of release 0.2 up to date. On a full disk it waits for the next start. `note_cases` calls
    /// [`Self::note_patient`] for the studies of other sites' cases.
    pub(crate) fn upgrade_views(&self, note_cases: impl FnOnce() -> Result<()>) -> Result<()> {
        let repair = |()| self.catalogue.repair_annotations(|study| self.follows_view_of_copy(study));
        self.note_viewed_patients(note_cases)
            .and_then(repair)
            .or_else(|it| if it.is_disk_full() { Ok(()) } else { Err(it) })
    }

    /// Stores, once, whose studies the other sites' cases and the remaining copies show.
    fn note_viewed_patients(&self, note_cases: impl FnOnce() -> Result<()>) -> Result<()> {
        if VIEWED_PATIENTS_NOTED.get(&self.store, &())?.is_some() {
            return Ok(());
        }
        note_cases()?;
        for copy in copies::all(self.catalogue.view())? {
            if let Some(it) = copies::any_object(self.catalogue.view(), &copy.id)?.map(|it| it.description) {
                self.note_patient(
                    &it.study,
                    copy.study.first_received_ms,
                    copy.id.holder.as_str(),
                    &catalogue::patient_of(&it),
                )?;
            }
        }
        VIEWED_PATIENTS_NOTED.write(&self.store, &(), &Patients::new()).map(drop)
    }

    pub(crate) fn note_patient(&self, study: &str, since_ms: u64, holder: &str, patient: &LocalPatient) -> Result<()> {
        let mut all = patients(&self.store, study)?;
        all.extend(self.input.filed_as(holder, patient).map(|it| (since_ms, it)));
        all.sort();
        all.dedup_by(|later, earlier| later.1 == earlier.1);
        VIEWED_PATIENTS.write(&self.store, study, &all).map(drop)
    }

    /// Whether a study with this UID was opened here shortly before the own one began.
    fn follows_view_of_copy(&self, own: &StudyRecord) -> Result<bool> {
        let (before, local) =
            (own.first_received_ms.saturating_sub(SAVED_WITHIN_MS)..own.first_received_ms, self.of_study(own));
        for (number, _) in super::accesses::indexed(&self.store, &own.description.study)? {
            let stored = self.log.record(number)?;
            // The time alone could be that of a wrong clock. A view of the own study names its patient ID first.
            let is_own = stored.identifiers.first().is_some_and(|it| !it.kind().is_person_wide() && local.contains(it));
            if before.contains(&stored.time_ms)
                && !is_own
                && stored.event(&self.config.default_site().id).action != Action::Disclosed
            {
                return Ok(true);
            }
        }
        Ok(false)
    }
}
