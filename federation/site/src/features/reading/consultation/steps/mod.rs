//! The steps that people take in a case, and who may take which.

pub(super) mod appraisals;

use std::sync::Arc;

use strum::IntoStaticStr;
use tessera_consensus::UnixMillis;

use super::log::writer::Change;
use super::wire::{EntryId, Event, KeyImage};
use super::{
    Case, CaseReports, CaseWriter, Cases, ConsultationError, Experts, MINUTE_MS, Remark, checked, invalid, required,
};
use crate::clock::Clock;
use crate::features::assessment::Standards;
use crate::{Caller, Result};

pub(super) const TEXT_CHARS_MAX: usize = 2_000;
pub(super) const NAME_CHARS_MAX: usize = 64;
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

pub(super) fn finding_name(standards: &Standards, code: &str) -> Result<String> {
    let settings = standards.consultation_settings()?;
    let listed = settings.value.critical_finding(code).map(|it| it.name.as_str());
    let name = listed.or(code.is_empty().then_some(OTHER_FINDING)).map(str::to_owned);
    name.ok_or_else(|| invalid("code", "the list of critical findings has no such code"))
}

/// Turns what people do in a case into its entries.
pub(crate) struct Steps {
    pub cases: Arc<Cases>,
    pub experts: Arc<Experts>,
    pub reports: Arc<CaseReports>,
    pub writer: Arc<CaseWriter>,
    pub standards: Arc<Standards>,
    pub clock: Arc<Clock>,
}

impl Steps {
    pub async fn act(&self, caller: &Caller, id: &str, step: Step) -> Result<Arc<Case>> {
        self.cases
            .change(caller, id, (&step).into(), |case, change| {
                if matches!(step, Step::Seen) {
                    match case.is_of_sibling(caller) {
                        true => change.record.sibling_news.retain(|(site, _), _| *site != caller.site),
                        false => change.record.mark_seen(caller, |alert| !alert.is_about_delivery()),
                    }
                    return Ok(self.cases.unreceived(caller, case).map(Event::Received));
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
            Step::ConfirmPatient => Remark::Confirmed(&self.cases.person(caller, state.owner())?.name).event(),
            Step::Accept | Step::Seen => Event::Accepted(assignment),
            Step::Decline { reason: text } => Event::Declined { assignment, obstacle: None, reason: reason(&text)? },
            Step::Return { comment } => self.reports.return_event(caller, case, change, &comment)?,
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
            Step::Reopen { reason: text } => Event::Reopened {
                reason: reason(&text)?,
                due: now.plus_ms(self.experts.time_allowed_ms(&state.request)?),
            },
            Step::Critical { code, text } => {
                let (settings, code) = (self.standards.consultation_settings()?, code.trim().to_owned());
                let name = finding_name(&self.standards, &code)?;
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
