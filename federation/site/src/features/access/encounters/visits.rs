//! Keeps a visit's encounters in step with the hospital information system: admission, transfer and discharge.

use tessera_policy::Identifier;
use tessera_policy::internal::is_placeholder_number;

use super::{Encounters, OpenEncounter};
use crate::features::encounter_book::{Encounter, EncounterError};
use crate::{Caller, REMOVED, Result};

/// A patient's visit, as a program reports it.
#[derive(Clone, Debug)]
pub struct Visit {
    pub patient: Identifier,
    /// The hospital's own visit number.
    pub reference: String,
    /// The account of the clinician in charge, if the program names one.
    pub clinician: Option<String>,
    /// An inpatient's encounter lasts as long as the federation allows.
    pub is_inpatient: bool,
    pub is_notice_given: bool,
}

impl Encounters {
    /// Also a visit that opens no encounter starts retention periods, and is a reason to look at its patient.
    pub(super) fn note_visit(&self, program: &Caller, visit: &Visit) -> Result<()> {
        self.looks.note_attendance(&program.site, &visit.patient);
        self.book.note_visit(&visit.patient, visit.is_inpatient)
    }

    /// Without a visit number, only the program's own encounters are certain to be meant.
    fn of_visit(&self, program: &Caller, visit: &Visit) -> Result<Vec<Encounter>> {
        let is_meant = |it: &Encounter| match visit.reference.trim() {
            "" => it.opened_by == program.user,
            // Releases up to 0.4 took a placeholder for the visit's number, although another field had the real one.
            _ if !it.reference.is_empty() && is_placeholder_number(&it.reference) => it.opened_by == program.user,
            reference => it.reference == reference,
        };
        let open = self.book.closable(Some(&self.input.aliases(&visit.patient)?));
        Ok(open.into_iter().filter(|it| it.site == program.site && is_meant(it)).collect())
    }

    /// Opens or renews the encounter of the clinician in charge, and closes those that the program opened for others.
    /// It does the latter even if it fails because the clinician was removed or has no account.
    pub async fn continue_visit(&self, program: &Caller, visit: &Visit) -> Result<()> {
        self.note_visit(program, visit)?;
        self.input.bring_forward(&visit.patient);
        let clinician = visit.clinician.as_ref().ok_or(EncounterError::ClinicianRequired)?;
        let mut is_notice_given = visit.is_notice_given;
        for open in self.of_visit(program, visit)?.iter().filter(|it| it.opened_by == program.user) {
            is_notice_given |= open.notice.is_some();
            if open.clinician.to_lowercase() != clinician.to_lowercase() {
                self.remove(program, open, open.id.to_string(), false).await?;
            }
        }
        if clinician == REMOVED {
            return Err(EncounterError::ClinicianRequired.into());
        }
        let hours_max = self.policy.in_force(&program.site)?.settings.encounter_hours_max;
        let request = OpenEncounter {
            patient: visit.patient.reveal_command_form(),
            clinician: Some(clinician.clone()),
            is_notice_given,
            hours: visit.is_inpatient.then_some(hours_max),
            reference: visit.reference.clone(),
        };
        self.open(program, request).await.map(drop)
    }

    /// The same, but only for a visit with an open encounter: records are also updated long after a discharge.
    pub async fn update_visit(&self, program: &Caller, visit: &Visit) -> Result<()> {
        if visit.clinician.is_none() || self.of_visit(program, visit)?.is_empty() {
            return Ok(());
        }
        self.continue_visit(program, visit).await
    }

    pub async fn end_visit(&self, program: &Caller, visit: &Visit) -> Result<()> {
        self.note_visit(program, visit)?;
        for open in self.of_visit(program, visit)? {
            self.remove(program, &open, open.id.to_string(), false).await?;
        }
        Ok(())
    }

    /// The clinician behind an account of this site, if it can be used.
    pub(crate) fn clinician_of_site(&self, program: &Caller, name: &str) -> Result<Option<Caller>> {
        match self.clinician_named(program, name) {
            Ok(clinician) => Ok(Some(clinician).filter(|it| it.site == program.site)),
            Err(crate::SiteError::Encounter(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// The clinicians of a patient's open encounters at the program's site, the latest first.
    pub(crate) fn clinicians_of(&self, program: &Caller, aliases: &[Identifier]) -> Vec<String> {
        let mut open = self.book.list(Some(aliases));
        open.sort_by_key(|it| std::cmp::Reverse(it.opened));
        open.into_iter().filter(|it| it.site == program.site).map(|it| it.clinician).collect()
    }
}
