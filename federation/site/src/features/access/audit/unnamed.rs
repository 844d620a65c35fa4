//! Infers what the records of release 0.2 leave unsaid about views of working copies. The records never change.

use tessera_policy::Identifier;

use super::{Action, Audit, Event};
use crate::catalogue::{self, LocalPatient, StudyRecord, copies};
use crate::features::consultation::CaseBook;
use crate::store::{Prefix, Store};
use crate::{DAY_MS, Result};

/// How long after opening a copy somebody may still have saved an object into it.
const SAVED_WITHIN_MS: u64 = 7 * DAY_MS;

/// Whose a study was from each time on, oldest first.
type Patients = Vec<(u64, Identifier)>;

fn patients(store: &Store, study: &str) -> Result<Patients> {
    Ok(store.get(Prefix::ViewedPatients, study.as_bytes())?.unwrap_or_default())
}

/// The patient of a record that names a study and nobody, as those of an expert's views did.
pub fn inferred_patient(store: &Store, event: &Event, time_ms: u64) -> Result<Vec<Identifier>> {
    let Some(study) = &event.study else { return Ok(Vec::new()) };
    let all = patients(store, study)?;
    Ok(Vec::from_iter(all.iter().rfind(|(since, _)| *since <= time_ms).or(all.first()).map(|(_, it)| it.clone())))
}

impl Audit {
    /// Brings the data of release 0.2 up to date. On a full disk it waits for the next start.
    pub(crate) fn upgrade_views(&self, cases: &CaseBook) -> Result<()> {
        let repair = |()| self.catalogue.repair_annotations(|study| self.follows_view_of_copy(study));
        self.note_viewed_patients(cases).and_then(repair).or_else(|it| if it.is_disk_full() { Ok(()) } else { Err(it) })
    }

    /// Stores, once, whose studies the other sites' cases and the remaining copies show.
    fn note_viewed_patients(&self, cases: &CaseBook) -> Result<()> {
        if self.store.get::<Patients>(Prefix::ViewedPatients, b"")?.is_some() {
            return Ok(());
        }
        cases.for_each(|case| {
            let (state, since) = (&case.state, case.entries().next().map_or(0, |it| it.at.0));
            let patient = LocalPatient::of(&state.patient.issuer, &state.patient.id);
            let mut foreign = state.studies.iter().filter(|_| !case.is_own());
            foreign.try_for_each(|it| self.note_patient(it.uid.as_str(), since, state.owner().as_str(), &patient))
        })?;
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
        self.store.write(Prefix::ViewedPatients, b"", &Patients::new()).map(drop)
    }

    fn note_patient(&self, study: &str, since_ms: u64, holder: &str, patient: &LocalPatient) -> Result<()> {
        let mut all = patients(&self.store, study)?;
        all.extend(self.input.filed_as(holder, patient).map(|it| (since_ms, it)));
        all.sort();
        all.dedup_by(|later, earlier| later.1 == earlier.1);
        self.store.write(Prefix::ViewedPatients, study.as_bytes(), &all).map(drop)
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
