//! Applies a visit's events by the time at which they were sent, however they arrive.

use serde::{Deserialize, Serialize};
use tessera_policy::Identifier;
use tessera_policy::internal::is_placeholder_number;

use super::{Encounters, Visit};
use crate::features::encounter_book::EncounterError;
use crate::store::moving::moves;
use crate::store::tables;
use crate::{Caller, REMOVED, Result};

/// Events that are remembered for one program and patient.
const EVENTS_MAX: usize = 64;

tables! {
    /// Site, program and patient ID: the program's latest events about the patient's visits.
    VISIT_EVENTS: Table<(String, String, Identifier), Vec<Reported>> {
        number: Prefix::VisitEvents, scope: Node, key: By(encoded), format: Frozen, indexes: [], owner: Patient,
        restore: Backup, correction: Kept, deletion: Never("a late message must not reopen a visit"),
    }
}

moves! {
    find [VISIT_EVENTS] |packer, patient: &Identifier| {
        for program in packer.programs()? {
            let key = (packer.site.to_string(), program, patient.clone());
            packer.sharing(false, |packer| packer.take(&VISIT_EVENTS, &key))?;
        }
    }
}

/// The order of variants is part of the disk format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum VisitEvent {
    Active,
    Updated,
    Ended,
    /// A transfer. Like `Active`, but void after a discharge.
    Moved,
    /// The discharge is cancelled.
    Resumed,
}

impl VisitEvent {
    /// Orders events with the same time. Those of one rank count as they arrive.
    fn rank(self) -> u8 {
        match self {
            Self::Active => 0,
            Self::Updated | Self::Moved => 1,
            Self::Ended | Self::Resumed => 2,
        }
    }

    fn begins(self) -> bool {
        matches!(self, Self::Active | Self::Resumed)
    }
}

/// The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
struct Reported {
    event: VisitEvent,
    sent: String,
    reference: String,
    /// Empty if the event removes the clinician.
    clinician: Option<String>,
    is_inpatient: bool,
    is_notice_given: bool,
}

fn name(program: &Caller, patient: &Identifier) -> (String, String, Identifier) {
    (program.site.as_str().to_owned(), program.user.clone(), patient.clone())
}

impl Encounters {
    fn reported(&self, program: &Caller, patient: &Identifier) -> Result<Vec<Reported>> {
        Ok(VISIT_EVENTS.get(&self.store, &name(program, patient))?.unwrap_or_default())
    }

    /// The visit's events that follow this one, the last one last. `None` if the others make it void.
    fn following(
        &self,
        program: &Caller,
        visit: &Visit,
        event: VisitEvent,
        sent: &str,
    ) -> Result<Option<Vec<Reported>>> {
        let (mut all, ends) = (Vec::<Reported>::new(), |it: &Reported| it.event == VisitEvent::Ended);
        for alias in self.input.aliases(&visit.patient)? {
            all.extend(self.reported(program, &alias)?);
        }
        // Releases up to 0.4 stored a placeholder as the visit's number.
        for reported in &mut all {
            if is_placeholder_number(&reported.reference) {
                reported.reference.clear();
            }
        }
        // A discharge without a visit number ends every visit.
        all.retain(|it| !sent.is_empty() && (it.reference == visit.reference || (it.reference.is_empty() && ends(it))));
        all.sort_by_key(|it| (it.sent.clone(), it.event.rank()));
        let position = all.partition_point(|it| (it.sent.as_str(), it.event.rank()) <= (sent, event.rank()));
        let later = all.split_off(position);
        let has_clinician = |it: &Reported| it.clinician.as_ref().is_some_and(|name| !name.is_empty());
        let is_void = match event {
            // Without a clinician, later events have opened nothing that the discharge must spare.
            VisitEvent::Ended => later.iter().skip_while(|it| !it.event.begins()).any(has_clinician),
            VisitEvent::Moved if all.iter().rev().take_while(|it| !it.event.begins()).any(ends) => true,
            _ => later.iter().any(ends),
        };
        Ok((!is_void).then_some(later))
    }

    fn record_event(&self, program: &Caller, visit: &Visit, event: VisitEvent, sent: &str) -> Result<()> {
        let Visit { patient, reference, clinician, is_inpatient, is_notice_given } = visit.clone();
        let clinician = clinician.map(|it| it.replace(REMOVED, ""));
        let mut all = self.reported(program, &patient)?;
        all.retain(|it| {
            it.sent.as_str() > sent || it.event != event || it.reference != reference || it.clinician != clinician
        });
        all.drain(..all.len().saturating_sub(EVENTS_MAX - 1));
        all.push(Reported { event, sent: sent.to_owned(), reference, clinician, is_inpatient, is_notice_given });
        self.store.note_program(program)?;
        VISIT_EVENTS.write(&self.store, &name(program, &patient), &all).map(drop)
    }

    /// What [`Self::report_visit`] would return. It changes nothing.
    pub fn preview_visit(&self, program: &Caller, visit: &Visit, event: VisitEvent, sent: &str) -> Result<bool> {
        let Some(later) = self.following(program, visit, event, sent)? else { return Ok(false) };
        if event.begins() || event == VisitEvent::Moved {
            let name = later.into_iter().rev().find_map(|it| it.clinician).or_else(|| visit.clinician.clone());
            let name = name.ok_or(EncounterError::ClinicianRequired)?;
            self.clinician_of_site(program, &name)?.ok_or(EncounterError::InvalidClinician(name))?;
        }
        Ok(true)
    }

    /// Applies an event, and returns `false` if another has made it void. `sent` is the program's time as
    /// `YYYYMMDDHHMMSS`, or empty. A program reports one event at a time.
    pub async fn report_visit(
        &self,
        program: &Caller,
        mut visit: Visit,
        event: VisitEvent,
        sent: &str,
    ) -> Result<bool> {
        let later = self.following(program, &visit, event, sent)?;
        if !sent.is_empty() {
            self.record_event(program, &visit, event, sent)?;
        }
        if later.as_ref().is_none_or(|it| !it.is_empty()) {
            self.note_visit(program, &visit)?;
        }
        let Some(later) = later else { return Ok(false) };
        for newer in later.into_iter().filter(|it| it.clinician.is_some()) {
            let clinician = newer.clinician.map(|it| if it.is_empty() { REMOVED.to_owned() } else { it });
            (visit.clinician, visit.is_inpatient) = (clinician, newer.is_inpatient);
            visit.is_notice_given |= newer.is_notice_given;
        }
        match event {
            VisitEvent::Active | VisitEvent::Moved | VisitEvent::Resumed => {
                self.continue_visit(program, &visit).await?
            }
            VisitEvent::Updated => self.update_visit(program, &visit).await?,
            VisitEvent::Ended => self.end_visit(program, &visit).await?,
        }
        Ok(true)
    }
}
