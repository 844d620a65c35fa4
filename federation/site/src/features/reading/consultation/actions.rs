//! The steps that people take in a case, and who may take which.

use std::sync::Arc;

use strum::IntoStaticStr;
use tessera_clinical::consultation::Duty;
use tessera_consensus::UnixMillis;
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::wire::{EntryId, Event, KeyImage, Person, Source};
use super::writer::Change;
use super::{
    AssignmentState, Case, CaseState, ConsultationError, Consultations, MINUTE_MS, Phase, checked, invalid, required,
};
use super::{Identity, Remark};
use crate::features::audit::Action;
use crate::{Caller, Result};

const TEXT_CHARS_MAX: usize = 2_000;
const NAME_CHARS_MAX: usize = 64;
/// From here on, a case takes only the steps that bring it to an end.
pub(super) const ENTRIES_MAX: usize = 500;
/// The name of a critical finding that the list lacks.
const OTHER_FINDING: &str = "其他危急值";

#[derive(Clone, IntoStaticStr)]
#[strum(serialize_all = "kebab-case")]
pub enum Step {
    Accept,
    Decline {
        reason: String,
    },
    /// Sends a preliminary report back to its author.
    Return {
        comment: String,
    },
    RequestMaterial {
        text: String,
    },
    Note {
        text: String,
        key_image: Option<KeyImage>,
    },
    Cancel {
        reason: String,
    },
    Reopen {
        reason: String,
    },
    /// `code` is empty for a finding that the list lacks.
    Critical {
        code: String,
        text: String,
    },
    Acknowledge {
        finding: EntryId,
        note: String,
    },
    Phoned {
        finding: EntryId,
        to: String,
        at: UnixMillis,
        note: String,
    },
    Seen,
    /// Lets a study whose identity is under review be read.
    ConfirmPatient,
}

/// Neither a program nor a clerk can vouch for a patient. The node's operator names the clinician.
pub(super) fn may_confirm(caller: &Caller) -> bool {
    !caller.is_confined || matches!(caller.role, Role::Physician | Role::Radiologist)
}

impl Consultations {
    /// The names of the steps that are open to the caller, with `supplement`, `report` and `correct`.
    pub fn steps_open_to(&self, caller: &Caller, case: &Case) -> Vec<&'static str> {
        let (state, is_requester) = (&case.state, case.is_requested_by(caller));
        let own = case.assignment_to(caller).filter(|_| matches!(caller.role, Role::Physician | Role::Radiologist));
        let is = |wanted: AssignmentState| own.is_some_and(|it| it.state == wanted && !it.offer.is_invitation());
        let is_reading = own.is_some_and(|it| it.is_open());
        let has_read = is_reading || is(AssignmentState::Done) || own.is_some_and(|it| it.is_superseded());
        let has_replied = own.is_some_and(|own| state.reports.iter().any(|it| it.report.assignment == own.id));
        let is_reported = state.phase() == Phase::Reported;
        let is_caller = |person: &Person| own.is_some() && person.is(&caller.site, &caller.user);
        let is_signer = is_reported && state.signed().and_then(|it| it.signer.as_ref()).is_some_and(is_caller);
        let has_raised = state.critical.iter().any(|it| is_caller(&it.by));
        let is_person = !caller.is_confined || caller.role != Role::Service;
        let steps = [
            ("accept", is(AssignmentState::Offered) || is(AssignmentState::AwaitingMaterial)),
            ("decline", is_reading),
            ("return", own.is_some_and(|it| it.is_open() && it.offer.duty == Duty::Audit)),
            ("request-material", is_reading),
            ("report", has_read && !has_replied),
            ("correct", is_signer),
            ("critical", has_read || is_signer || is(AssignmentState::Closed)),
            ("note", is_requester || is_reading || is(AssignmentState::Done) || case.may_join(caller)),
            ("supplement", is_requester && state.is_open),
            (
                "confirm-patient",
                is_requester && state.is_open && state.identity == Identity::InDoubt && may_confirm(caller),
            ),
            ("cancel", is_requester && state.is_open),
            ("reopen", is_reported && (is_requester || is_signer) && state.study().source != Source::Withdrawn),
            ("acknowledge", is_requester && is_person && state.critical.iter().any(|it| it.told.is_none())),
            ("phoned", (is_requester || has_read || has_raised) && is_person && !state.critical.is_empty()),
            (
                "seen",
                (is_requester || own.is_some())
                    && (case.news_for(caller).iter().any(|it| !it.is_about_delivery())
                        || self.unreceived(caller, case).is_some()),
            ),
        ];
        steps.into_iter().filter_map(|(name, is_open)| is_open.then_some(name)).collect()
    }

    fn unreceived(&self, caller: &Caller, case: &Case) -> Option<u32> {
        case.state.signed()?.version.filter(|version| *version > case.state.received && case.is_requested_by(caller))
    }

    pub(super) fn require(&self, caller: &Caller, case: &Case, step: &'static str) -> Result<()> {
        if !self.steps_open_to(caller, case).contains(&step) && !case.appraisals_open_to(caller).contains(&step) {
            return Err(ConsultationError::NotAllowed(step).into());
        }
        let limit = match step {
            "note" | "supplement" | "request-material" | "return" | "reopen" | "correct" => ENTRIES_MAX,
            _ => 4 * ENTRIES_MAX,
        };
        let used = case.entries().filter(|it| !case.state.is_about_meeting(it)).count();
        if used >= limit { Err(ConsultationError::CaseFull.into()) } else { Ok(()) }
    }

    /// Adds a change's audit record to its batch.
    pub(super) fn audit_step(&self, batch: &mut Batch, caller: &Caller, case: &CaseState, detail: &str) -> Result<()> {
        self.audit.stage(batch, caller, Action::Consultation, &case.subject(), detail)
    }

    /// Takes one step in the caller's name, durably.
    pub(super) async fn change(
        &self,
        caller: &Caller,
        id: &str,
        step: &'static str,
        make: impl FnOnce(&Case, &mut Change) -> Result<Option<Event>>,
    ) -> Result<Arc<Case>> {
        let (case, ticket) = {
            let (_updating, case) = (self.book.lock(), self.find(caller, id)?);
            if step == "seen" && self.require(caller, &case, step).is_err() {
                return Ok(case.shown_to(caller));
            }
            self.require(caller, &case, step)?;
            let expert =
                case.assignment_to(caller).filter(|it| !it.offer.is_invitation() || !case.is_requested_by(caller));
            let expert = expert.map(|it| Ok(it.offer.expert.clone()));
            let (by, mut change) =
                (expert.unwrap_or_else(|| self.person(caller, case.state.owner()))?, Change::of(&case));
            if let Some(event) = make(&case, &mut change)? {
                self.writer.append(&mut change, Some(by), event)?;
            }
            self.audit_step(&mut change.batch, caller, &case.state, &format!("{step} in {}", case.id()))?;
            self.writer.commit(change)?
        };
        self.audit.durable(ticket).await.map(|()| case.shown_to(caller))
    }

    pub async fn act(&self, caller: &Caller, id: &str, step: Step) -> Result<Arc<Case>> {
        self.change(caller, id, (&step).into(), |case, change| {
            if matches!(step, Step::Seen) {
                match case.is_of_sibling(caller) {
                    true => change.record.sibling_news.retain(|(site, _), _| *site != caller.site),
                    false => change.record.news.retain(|it, _| it.is_about_delivery()),
                }
                return Ok(self.unreceived(caller, case).map(Event::Received));
            }
            if matches!(step, Step::ConfirmPatient) {
                let event = self.event_of(caller, case, change, step)?;
                return self.writer.append(change, None, event).map(|()| None);
            }
            self.event_of(caller, case, change, step).map(Some)
        })
        .await
    }

    fn event_of(&self, caller: &Caller, case: &Case, change: &mut Change, step: Step) -> Result<Event> {
        let (state, now, assignment) =
            (&case.state, self.clock.now(), case.assignment_to(caller).map_or(0, |it| it.id));
        let reason = |text: &str| required("reason", text, TEXT_CHARS_MAX);
        let finding = |id| state.critical.iter().find(|it| it.id == id).ok_or(ConsultationError::NotFound);
        Ok(match step {
            Step::ConfirmPatient => Remark::Confirmed(&self.person(caller, state.owner())?.name).event(),
            Step::Accept | Step::Seen => Event::Accepted(assignment),
            Step::Decline { reason: text } => Event::Declined { assignment, obstacle: None, reason: reason(&text)? },
            Step::Return { comment } => self.return_event(caller, case, change, &comment)?,
            Step::RequestMaterial { text } => {
                Event::MaterialRequested { assignment, text: required("text", &text, TEXT_CHARS_MAX)? }
            }
            Step::Note { text, key_image } => {
                if key_image.as_ref().is_some_and(|image| state.studies.iter().all(|it| it.uid != image.study)) {
                    return Err(invalid("key_image", "the image is not in a study of this case"));
                }
                let check = if key_image.is_some() { checked } else { required };
                Event::Note { text: check("text", &text, TEXT_CHARS_MAX)?, key_image }
            }
            Step::Cancel { reason: text } => Event::Cancelled { reason: reason(&text)? },
            Step::Reopen { reason: text } => {
                Event::Reopened { reason: reason(&text)?, due: now.plus_ms(self.time_allowed_ms(&state.request)?) }
            }
            Step::Critical { code, text } => {
                let (settings, code) = (self.standards.consultation_settings()?, code.trim().to_owned());
                let listed = settings.value.critical_finding(&code).map(|it| it.name.as_str());
                let name = listed.or(code.is_empty().then_some(OTHER_FINDING));
                let name =
                    name.ok_or_else(|| invalid("code", "the list of critical findings has no such code"))?.into();
                let due = now.plus_ms(u64::from(settings.value.critical_minutes) * MINUTE_MS);
                Event::Critical { code, name, text: required("text", &text, TEXT_CHARS_MAX)?, due }
            }
            Step::Acknowledge { finding: id, .. }
                if state.request.is_in_house() && finding(id)?.by.is(&caller.site, &caller.user) =>
            {
                return Err(invalid(
                    "finding",
                    "the treating doctor acknowledges it; telephone them, and record the call",
                ));
            }
            Step::Acknowledge { finding: id, note } => {
                Event::Acknowledged { finding: finding(id)?.id, note: checked("note", &note, TEXT_CHARS_MAX)? }
            }
            Step::Phoned { finding: id, to, at, note } => {
                // The call may have come before the finding was typed, and a form's time has no seconds.
                if at > now.plus_ms(MINUTE_MS) || at.plus_ms(MINUTE_MS) < state.requested {
                    return Err(invalid("time", "the call must be after the request, and not in the future"));
                }
                let (to, note) = (required("to", &to, NAME_CHARS_MAX)?, checked("note", &note, TEXT_CHARS_MAX)?);
                Event::Phoned { finding: finding(id)?.id, to, at, note }
            }
        })
    }
}
