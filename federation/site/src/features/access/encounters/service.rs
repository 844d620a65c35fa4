//! Opens, lists and closes encounters. A clinician manages their own; the desk, programs and the operator anybody's.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::sync::Arc;
use tessera_policy::Identifier;

use crate::clock::Clock;
use crate::features::accounts::Accounts;
use crate::features::audit::{Action, Audit, Concerning};
use crate::features::consent::validity_start;
use crate::features::encounter_book::{
    Encounter, EncounterBook, EncounterError, EncounterId, REFERENCE_CHARS_MAX, is_clinician,
};
use crate::features::look_book::LookBook;
use crate::features::patients::PatientInput;
use crate::features::policy::Policy;
use crate::ports::Runtime;
use crate::store::Store;
use crate::text::Message;
use crate::text::wording;
use crate::{Caller, Result, message};

const DEFAULT_HOURS: u32 = 24;
const HOUR_MS: u64 = 3_600_000;

#[derive(Clone, Debug, Default)]
pub struct OpenEncounter {
    /// An identifier as it was typed.
    pub patient: String,
    /// An account's name; the caller if absent.
    pub clinician: Option<String>,
    pub is_notice_given: bool,
    pub hours: Option<u32>,
    /// The hospital's own visit number.
    pub reference: String,
}

#[derive(Clone)]
pub struct Encounters {
    pub(crate) book: Arc<EncounterBook>,
    pub(crate) looks: Arc<LookBook>,
    pub(crate) accounts: Arc<Accounts>,
    pub(crate) policy: Arc<Policy>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) store: Arc<Store>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

fn is_signed_in_clinician(caller: &Caller) -> bool {
    caller.is_confined && is_clinician(caller.role)
}

fn may_manage(caller: &Caller, encounter: &Encounter) -> bool {
    caller.may_see(encounter.site.as_str()) && (!is_signed_in_clinician(caller) || encounter.clinician == caller.user)
}

fn about(encounter: &Encounter) -> Concerning {
    Concerning::Patient(encounter.patient.reveal_command_form())
}

impl Encounters {
    pub async fn open(&self, caller: &Caller, request: OpenEncounter) -> Result<Encounter> {
        let patient = self.input.parse(&request.patient)?;
        self.input.ensure_identifies(&self.input.meanings(&patient)?[0]).await?;
        let clinician = self.clinician_for(caller, request.clinician.as_deref())?;
        let hours_max = self.policy.in_force(&clinician.site)?.settings.encounter_hours_max;
        let hours = request.hours.unwrap_or(DEFAULT_HOURS.min(hours_max));
        if !(1..=hours_max).contains(&hours) {
            return Err(EncounterError::InvalidHours(hours_max).into());
        }
        let reference = request.reference.trim();
        if reference.chars().count() > REFERENCE_CHARS_MAX || reference.chars().any(char::is_control) {
            return Err(EncounterError::InvalidReference.into());
        }
        let (now, aliases) = (validity_start(&self.clock)?, self.input.aliases(&patient)?);
        let new = Encounter {
            id: EncounterId(self.runtime.random()),
            site: clinician.site,
            clinician: clinician.user,
            patient,
            reference: reference.to_owned(),
            opened: now,
            expires: now.plus_ms(u64::from(hours) * HOUR_MS),
            opened_by: caller.user.clone(),
            notice: request.is_notice_given.then_some(now),
        };
        if new.is_reported() {
            self.looks.note_attendance(&new.site, &new.patient);
        } else {
            self.looks.note_look(caller, &new.patient, &aliases);
        }
        let (encounter, ticket) = self.book.put(new, &aliases, |batch, encounter| {
            let notice = if encounter.notice.is_some() { "patient notified" } else { "no patient notice" };
            let notice = match reference.trim_end() {
                "" => notice.into(),
                reference => message!("{} {reference}", wording(notice)),
            };
            let detail = message!("{} for {}, {hours} h, {notice}", encounter.id, encounter.clinician);
            let recorder = Caller { site: encounter.site.clone(), ..caller.clone() };
            self.audit.stage(batch, &recorder, Action::EncounterOpened, &about(encounter), detail)
        })?;
        self.input.bring_forward(&encounter.patient);
        self.audit.durable(ticket).await.map(|()| encounter)
    }

    fn clinician_for(&self, caller: &Caller, named: Option<&str>) -> Result<Caller> {
        match named.map(str::trim).filter(|name| !name.is_empty()) {
            Some(name) if is_signed_in_clinician(caller) && name.to_lowercase() != caller.user.to_lowercase() => {
                Err(EncounterError::OtherClinician.into())
            }
            _ if is_signed_in_clinician(caller) => Ok(caller.clone()),
            Some(name) => self.clinician_named(caller, name),
            None => Err(EncounterError::ClinicianRequired.into()),
        }
    }

    pub(crate) fn clinician_named(&self, caller: &Caller, name: &str) -> Result<Caller> {
        let principal = self.accounts.enabled(name)?.filter(|it| caller.may_see(it.site.as_str()));
        let acting =
            principal.and_then(|it| Some(it.acting_as(it.roles.iter().copied().find(|it| is_clinician(*it))?)));
        Ok(acting.ok_or_else(|| EncounterError::InvalidClinician(name.chars().take(REFERENCE_CHARS_MAX).collect()))?)
    }

    /// The open encounters that the caller may manage, newest first.
    pub async fn list(&self, caller: &Caller, patient: Option<&str>) -> Result<Vec<Encounter>> {
        let aliases = patient.map(|text| self.input.aliases(&self.input.parse(text)?)).transpose()?;
        let about = patient.map_or(Concerning::Nobody, |text| Concerning::Patient(text.to_owned()));
        self.audit.record_access(caller, Action::Search, about, "encounters".into()).await?;
        let mut open = match aliases.as_deref() {
            None if is_signed_in_clinician(caller) => self.book.of_clinician(caller),
            aliases => self.book.list(aliases),
        };
        open.retain(|encounter| may_manage(caller, encounter));
        open.sort_by_key(|encounter| Reverse(encounter.opened));
        let patients = open.iter().map(|it| Concerning::Local(it.site.clone(), it.patient.clone())).collect();
        self.audit.record_listed(caller, "encounters", patients).await?;
        Ok(open)
    }

    pub async fn close(&self, caller: &Caller, id: &str) -> Result<()> {
        let found = EncounterId::parse(id).and_then(|id| self.book.get_closable(&id));
        let encounter = found.filter(|it| may_manage(caller, it)).ok_or(EncounterError::NotFound)?;
        let is_program = caller.is_confined && caller.role == tessera_policy::Role::Service;
        self.remove(caller, &encounter, encounter.id.to_string(), !is_program).await
    }

    pub(crate) fn of_clinician(&self, caller: &Caller) -> Vec<Encounter> {
        self.book.of_clinician(caller)
    }

    pub(crate) fn ids_under(&self, identifiers: &[Identifier]) -> BTreeSet<EncounterId> {
        self.book.closable(Some(identifiers)).iter().map(|it| it.id).collect()
    }

    /// Closes a patient's encounters apart from `kept`, and returns their number.
    pub(crate) async fn close_others(
        &self,
        caller: &Caller,
        identifiers: &[Identifier],
        kept: &BTreeSet<EncounterId>,
        why: &str,
    ) -> Result<u32> {
        let mut count = 0;
        for encounter in self.book.closable(Some(identifiers)).iter().filter(|it| !kept.contains(&it.id)) {
            self.remove(caller, encounter, message!("{}: {why}", encounter.id), true).await?;
            count += 1;
        }
        Ok(count)
    }

    pub(super) async fn remove(
        &self,
        caller: &Caller,
        encounter: &Encounter,
        detail: impl Into<Message>,
        is_restriction: bool,
    ) -> Result<()> {
        let recorder = Caller { site: encounter.site.clone(), ..caller.clone() };
        let batch = self.audit.batch_about(&recorder, Action::EncounterClosed, &about(encounter), detail)?;
        let remove = |batch| self.book.remove(&encounter.id, is_restriction || !encounter.is_reported(), batch);
        let ticket = match remove(batch) {
            // A discharge ends the access even if there is no room for its record.
            Err(error) if error.is_disk_full() => remove(Default::default())
                .inspect(|_| tracing::error!(user = caller.user, %error, "failed to write to the audit log")),
            removed => removed,
        };
        self.audit.durable(ticket?).await
    }

    /// The clinician in whose name a program looks up or fetches for the patient of an open encounter.
    pub async fn act_for(&self, program: &Caller, id: &str, patient: &str) -> Result<Caller> {
        if !program.is_confined || program.role != tessera_policy::Role::Service {
            return Err(EncounterError::NotAProgram.into());
        }
        let encounter = self.managed(program, id)?;
        if !self.input.aliases(&self.input.parse(patient)?)?.contains(&encounter.patient) {
            return Err(EncounterError::OtherPatient.into());
        }
        let clinician = self.clinician_named(program, &encounter.clinician)?;
        let detail = message!("for {} in encounter {}", clinician.user, encounter.id);
        self.audit.log_access(program, Action::ActedForClinician, about(&encounter), detail).await?;
        Ok(clinician)
    }

    /// The clinician for whom a program searches: the named one, or else the only one, of the patient's open encounters.
    pub async fn act_for_search(&self, program: &Caller, patient: &str, name: &str) -> Result<Option<Caller>> {
        if !program.is_confined || program.role != tessera_policy::Role::Service {
            return Ok(None);
        }
        let mut open = self.list(program, Some(patient)).await?;
        open.retain(|it| name.is_empty() || it.clinician.to_lowercase() == name.to_lowercase());
        let Some(newest) = open.first() else { return Ok(None) };
        if open.iter().any(|it| it.clinician != newest.clinician) {
            return Err(EncounterError::ClinicianRequired.into());
        }
        self.act_for(program, &newest.id.to_string(), patient).await.map(Some)
    }

    /// The clinician in whose name a program checks an order.
    pub async fn act_for_order(&self, program: &Caller, clinician: Option<&str>, patient: &str) -> Result<Caller> {
        self.for_order(program, clinician, patient, |clinician| std::future::ready(Ok(clinician))).await
    }

    /// Does `work` in that clinician's name. The audit record precedes its writes, and is durable before its result.
    pub async fn for_order<T, F: Future<Output = Result<T>>>(
        &self,
        program: &Caller,
        clinician: Option<&str>,
        patient: &str,
        work: impl FnOnce(Caller) -> F,
    ) -> Result<T> {
        let clinician = self.clinician_for(program, clinician)?;
        if is_signed_in_clinician(program) {
            return work(clinician).await;
        }
        // The work itself refuses an invalid identifier.
        if let Ok(ordered_for) = self.input.parse(patient) {
            self.looks.note_attendance(&clinician.site, &ordered_for);
        }
        let (about, detail) = (Concerning::Patient(patient.to_owned()), message!("for {}'s order", clinician.user));
        self.audit.record_around(program, (Action::ActedForClinician, about, detail), work(clinician)).await
    }

    fn managed(&self, caller: &Caller, id: &str) -> Result<Encounter> {
        let found = EncounterId::parse(id).and_then(|id| self.book.get(&id));
        Ok(found.filter(|encounter| may_manage(caller, encounter)).ok_or(EncounterError::NotFound)?)
    }
}
