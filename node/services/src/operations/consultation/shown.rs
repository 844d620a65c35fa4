//! Words a case for the API and the command line.

use std::collections::BTreeMap;
use std::sync::Arc;

use tessera_api::Result;
use tessera_api::consultation::{
    CaseAssignment, CaseAttachment, CaseEvent, CaseEventKind as Kind, CaseReport, CaseSummary, Consultation,
    ConsultedStudy, CriticalAlert, Exclusion, HeldReading, KeyImage, MovedStudy, Participant, ReportDraft, ReportEdits,
    RoutingChoice, Vacancy,
};
use tessera_api::internal::RowFindings;
use tessera_archive::reports::consultation_report_uids;
use tessera_base::time::rfc3339;
use tessera_clinical::consultation::routing::Obstacle;
use tessera_consensus::UnixMillis;
use tessera_site::features::consultation::wire::{Ending, Entry, EntryId, Event, Person, Source, Study, StudyChange};
use tessera_site::features::consultation::{Case, CaseState, IssuedReport, Remark};
use tessera_site::internal::{awaits_correction, case_gist, version_with_withdrawn_finding};
use tessera_site::{Caller, catalogue};

use super::super::Operations;

fn name(term: impl Into<&'static str>) -> String {
    term.into().to_owned()
}

fn time(at: UnixMillis) -> String {
    rfc3339(at.0)
}

fn exclusions(excluded: &[(Obstacle, u32)]) -> Vec<Exclusion> {
    excluded
        .iter()
        .map(|&(it, experts)| Exclusion { code: it.into(), message: it.explanation().into(), experts })
        .collect()
}

pub(super) fn held_reading(study: catalogue::StudyRecord) -> HeldReading {
    let it = study.description;
    HeldReading {
        study_uid: it.study,
        patient_name: it.patient_name,
        patient_id: it.patient_id,
        sex: it.sex,
        birth_date: it.birth_date,
        modality: Vec::from_iter(study.modalities).join("+"),
        description: it.study_description,
        received: rfc3339(study.first_received_ms),
    }
}

/// Shown in place of the logged text, which earlier releases parse and which states a loss as certain.
const VERSIONS_SKIPPED: &str = "【报告版本号不连续】服务器曾恢复或切换，此前签发的报告可能未能找回。\
                                为避免重号，已跳过部分版本号，请以最新版本为准。";

/// An entry's kind, text, assignment and detail. `None` for one that means nothing to people.
fn event_parts<'a>(
    state: &'a CaseState,
    entry: &'a Entry,
    wording: Option<&'a str>,
) -> Option<(Kind, &'a str, Option<EntryId>, Option<String>)> {
    if let Some(remark) = Remark::of(entry) {
        return Some(match remark {
            Remark::Doubt => (Kind::IdentityInDoubt, "", None, None),
            Remark::Confirmed(by) => (Kind::PatientConfirmed, "", None, Some(by.into())),
            Remark::Moved => return None,
            Remark::VersionsLost(_) => (Kind::Note, VERSIONS_SKIPPED, None, None),
            Remark::Resolved => (Kind::IdentityResolved, "", None, None),
            Remark::ReportWithdrawn(version) => (Kind::ReportWithdrawn, "", None, Some(version.to_string())),
        });
    }
    if state.return_comment(&entry.event).is_some() {
        return Some((Kind::Returned, wording?, None, None));
    }
    let finding = |id: &EntryId| state.critical.iter().find(|it| it.id == *id).map_or("", |it| &it.name);
    Some(match &entry.event {
        Event::Requested(_) => (Kind::Requested, "", None, None),
        Event::Supplemented(material, _) => (Kind::Supplemented, &material.text, None, None),
        Event::Assigned(offer) if offer.expert.is_pool() => (Kind::Pooled, "", None, None),
        Event::Accepted(id)
            if state.assignment(*id).is_some_and(|it| it.is_pool() || it.renewals.contains(&entry.id)) =>
        {
            return None;
        }
        Event::Assigned(_) => (Kind::Assigned, "", Some(entry.id), None),
        Event::Unassigned(_) => (Kind::Unassigned, "", None, None),
        Event::Accepted(id) => (Kind::Accepted, "", Some(*id), None),
        Event::Declined { assignment, obstacle, .. } => {
            (Kind::Declined, wording?, Some(*assignment), obstacle.map(name))
        }
        Event::MaterialRequested { assignment, text } => (Kind::MaterialRequested, text, Some(*assignment), None),
        Event::Escalated(id, Ending::Late) => (Kind::Late, "", Some(*id), None),
        // Its ending follows at once.
        Event::Escalated(_, Ending::Unreachable) => return None,
        Event::Escalated(id, _) => (Kind::Unanswered, "", Some(*id), None),
        Event::Ended(id, _) => (Kind::AssignmentEnded, "", Some(*id), None),
        Event::Withheld | Event::Meeting(_) | Event::Priors(_) => return None,
        Event::Overdue => (Kind::Overdue, "", None, None),
        Event::Reported(report) => {
            let status = state.reports.iter().find(|it| it.id == entry.id).map(|it| name(it.status));
            (Kind::Reported, &report.reason, Some(report.assignment), status)
        }
        Event::Received(_) => (Kind::Received, "", None, None),
        Event::Reopened { reason, .. } => (Kind::Reopened, reason, None, None),
        Event::Cancelled { reason } => (Kind::Cancelled, reason, None, None),
        Event::Note { .. } | Event::Annotated(_) => {
            (Kind::Note, wording?, None, version_with_withdrawn_finding(entry).map(|version| version.to_string()))
        }
        Event::StudyChanged { change, study, .. } => {
            let kind = match change {
                StudyChange::Renamed => return None,
                StudyChange::ImagesAdded => Kind::ImagesAdded,
                StudyChange::Corrected => Kind::StudyCorrected,
                StudyChange::Withdrawn => Kind::StudyWithdrawn,
            };
            (kind, "", None, Some(study.uid.to_string()))
        }
        Event::Critical { name, .. } => (Kind::Critical, name, None, None),
        Event::CriticalEscalated(id) => (Kind::CriticalEscalated, finding(id), None, None),
        Event::Acknowledged { note, .. } => (Kind::CriticalAcknowledged, note, None, None),
        Event::Phoned { to, at, note, .. } => (Kind::Phoned, note, None, Some(format!("{to} ({})", time(*at)))),
    })
}

impl Operations {
    pub(super) fn participant(&self, it: &Person) -> Participant {
        let (site, site_name) = (it.site.to_string(), self.site_name(&it.site));
        Participant { site, site_name, user: it.user.clone(), name: it.name.clone(), title: it.title.map(Into::into) }
    }

    fn case_assignment(&self, state: &CaseState, id: EntryId) -> Option<CaseAssignment> {
        let (number, it) =
            (1..).zip(&state.assignments).find(|(_, it)| it.id == id && !it.is_pool() && !it.offer.is_invitation())?;
        let (offer, merits) = (&it.offer, &it.offer.merits);
        Some(CaseAssignment {
            number,
            duty: offer.duty.into(),
            signs: offer.signs,
            expert: self.participant(&offer.expert),
            state: it.state.into(),
            assigned: time(it.at),
            answer_by: time(offer.answer_by),
            due: time(offer.due),
            taken: it.pooling.is_taken,
            released: it.pooling.is_released,
            choice: RoutingChoice {
                named: merits.is_named,
                preferred_site: merits.is_at_preferred_site,
                reachable: merits.is_reachable,
                level: merits.level.into(),
                specialty_rank: merits.specialty_rank,
                load: merits.load,
                capacity: merits.capacity,
                available: merits.available,
                excluded: exclusions(&offer.excluded),
            },
        })
    }

    pub(super) fn case_summary(&self, caller: &Caller, case: &Case) -> CaseSummary {
        let concealed = self.consultations().concealed(caller, case);
        let case = concealed.as_deref().unwrap_or(case);
        let (state, request, patient) = (&case.state, &case.state.request, &case.state.patient);
        let signer = || state.signed().filter(|_| !state.is_open)?.signer.as_ref();
        let moved = self.consultations().moved_study(case).ok().flatten().filter(|_| case.is_requested_by(caller));
        let moved =
            moved.map(|it| MovedStudy { patient_name: it.description.patient_name, patient_id: it.patient.patient_id });
        CaseSummary {
            moved: moved.or_else(|| state.is_moved.then(MovedStudy::default)),
            id: case.id().to_string(),
            number: Some(case.number()),
            state: state.phase().into(),
            service: request.service.into(),
            in_house: request.is_in_house(),
            urgency: request.urgency.into(),
            specialty: request.specialty.clone(),
            requester: self.participant(&request.requester),
            patient_name: patient.name.clone(),
            patient_id: patient.id.clone(),
            sex: patient.sex.clone(),
            birth_date: patient.birth_date.clone(),
            modality: state.study().modalities.join("+"),
            description: state.study().description.clone(),
            requested: time(state.requested),
            due: time(state.due),
            overdue: state.is_overdue || (state.is_open && self.site.base.clock.now() >= state.due),
            pooled: state
                .in_seat(0)
                .filter(|it| it.is_pool() || it.is_reservation())
                .or_else(|| state.claimable_pool().filter(|it| it.offer.expert.site == caller.site))
                .map(|it| it.offer.duty.into()),
            expert: state
                .in_seat(0)
                .filter(|it| !it.is_pool())
                .map(|it| &it.offer.expert)
                .or_else(signer)
                .map(|it| self.participant(it)),
            own: case.assignment_to(caller).and_then(|it| self.case_assignment(state, it.id)),
            invitation_ended: !case.is_requested_by(caller)
                && case.assignment_to(caller).is_some_and(|it| it.offer.is_invitation() && !it.has_access),
            alerts: self.consultations().row_alerts(caller, case).into_iter().map(Into::into).collect(),
        }
    }

    /// By case ID. It may block.
    pub(super) fn row_findings(&self, cases: &[Arc<Case>]) -> Result<BTreeMap<String, RowFindings>> {
        let caller = self.caller();
        let mut findings = BTreeMap::new();
        for case in cases {
            let gist = self.answer(case_gist(&self.site, &caller, case))?;
            findings.extend(gist.map(|gist| (case.id().to_string(), gist.into())));
        }
        Ok(findings)
    }

    /// The IDs of those whose report the caller has to correct.
    pub(super) fn cases_to_correct(&self, cases: &[Arc<Case>]) -> Vec<String> {
        let caller = self.caller();
        cases.iter().filter(|case| awaits_correction(&caller, case)).map(|case| case.id().to_string()).collect()
    }

    fn case_report(&self, case: &Case, it: &IssuedReport) -> Result<CaseReport> {
        let sop = it.version.filter(|_| case.is_own()).map(|version| consultation_report_uids(case.id(), version).1);
        let filed = sop.map(|sop| catalogue::object(self.archive.catalogue().view(), &sop)).transpose()?.flatten();
        Ok(CaseReport {
            version: it.version,
            status: it.status.into(),
            text: it.report.text.clone().into(),
            reason: it.report.reason.clone(),
            author: self.participant(&it.author),
            signer: it.signer.as_ref().map(|it| self.participant(it)),
            time: time(it.at),
            signature: self.signature_shown(case, it)?,
            display: self.answer(self.consultations().signing_display(case, it))?.map(Into::into),
            superseded: case.state.is_superseded(it),
            study_changed: case.state.has_study_changed(it),
            withdrawn: it.is_withdrawn,
            filed: filed.map(|object| object.description.sop_instance),
        })
    }

    fn case_event(&self, state: &CaseState, entry: &Entry) -> Option<CaseEvent> {
        let (wording, key_image) = state.wording(entry).unzip();
        let (kind, text, assignment, detail) =
            event_parts(state, entry, wording.as_deref()).filter(|_| !state.is_about_meeting(entry))?;
        let is_automatic = matches!(entry.event, Event::Declined { obstacle: Some(_), .. });
        Some(CaseEvent {
            recorded: matches!(kind, Kind::Note) && (entry.is_annotation() || entry.by.is_none()),
            kind,
            time: time(entry.at),
            by: entry.by.as_ref().filter(|_| !is_automatic).map(|it| self.participant(it)),
            text: text.into(),
            edits: state.return_edits(&entry.event).map(|[findings, impression, advice]| ReportEdits {
                findings,
                impression,
                advice,
            }),
            assignment: (1..)
                .zip(&state.assignments)
                .find_map(|(number, it)| (Some(it.id) == assignment).then_some(number)),
            detail,
            key_image: key_image.flatten().map(|it| KeyImage {
                study_uid: it.study.to_string(),
                series_uid: it.series.to_string(),
                sop_instance_uid: it.instance.to_string(),
            }),
        })
    }

    fn case_timeline(&self, case: &Case, is_concealed: bool) -> Result<Vec<CaseEvent>> {
        let mut timeline = Vec::new();
        for entry in case.entries() {
            let Some(mut event) = self.case_event(&case.state, entry) else { continue };
            let is_refusal = matches!(entry.event, Event::Declined { obstacle: Some(Obstacle::AccessRefused), .. });
            if is_refusal
                && !is_concealed
                && let Some(cause) = self.missing_images_cause(case, entry.at)?
            {
                event.detail = Some(cause.to_owned());
            }
            timeline.push(event);
        }
        Ok(timeline)
    }

    /// The code to show for a refusal of access, if this node lacked its own study at the time, as after a restore.
    /// The log has one obstacle for both causes, so the catalogue tells them apart.
    fn missing_images_cause(&self, case: &Case, refused_at: UnixMillis) -> Result<Option<&'static str>> {
        let state = &case.state;
        let study = state.study();
        let is_held_here = case.is_own() && study.holder == *state.owner();
        if !is_held_here || state.request.is_outline() || study.source == Source::Withdrawn {
            return Ok(None);
        }
        let uid = study.uid.to_string();
        let record = catalogue::study(self.archive.catalogue().view(), &uid)?;
        Ok(match record {
            None if state.is_open => Some("images-missing"),
            Some(record) if record.first_received_ms > refused_at.0 => Some("images-resent"),
            _ => None,
        })
    }

    fn case_studies(&self, caller: &Caller, state: &CaseState) -> Result<Vec<ConsultedStudy>> {
        if state.request.is_outline() {
            return Ok(vec![ConsultedStudy {
                withdrawn: false,
                ..self.consulted_study(caller, state.study(), false)?
            }]);
        }
        state.studies.iter().enumerate().map(|(at, it)| self.consulted_study(caller, it, at > 0)).collect()
    }

    pub(super) fn consulted_study(&self, caller: &Caller, it: &Study, prior: bool) -> Result<ConsultedStudy> {
        Ok(ConsultedStudy {
            study_uid: it.uid.to_string(),
            holder: it.holder.to_string(),
            holder_name: self.site_name(&it.holder),
            prior,
            study_date: it.date.clone(),
            description: it.description.clone(),
            modality: it.modalities.join("+"),
            objects: it.objects,
            withdrawn: it.source == Source::Withdrawn,
            here: self.answer(self.consultations().is_here(caller, it))?,
        })
    }

    pub(super) fn consultation_shown(&self, caller: &Caller, case: &Case) -> Result<Consultation> {
        let concealed = self.consultations().concealed(caller, case);
        let case = concealed.as_deref().unwrap_or(case);
        let (state, request, service) = (&case.state, &case.state.request, self.consultations());
        let attachments = state.attachments.iter().map(|it| {
            let here = self.answer(service.has_attachment(case, it))?;
            Ok(CaseAttachment { id: hex::encode(it.hash), name: it.name.clone(), bytes: it.bytes, here })
        });
        let critical = state.critical.iter().map(|it| CriticalAlert {
            id: format!("{:016x}", it.id),
            code: it.code.clone(),
            name: it.name.clone(),
            text: it.text.clone(),
            by: self.participant(&it.by),
            raised: time(it.at),
            due: time(it.due),
            escalated: it.is_escalated || (it.told.is_none() && self.site.base.clock.now() >= it.due),
            told: it.told.as_ref().map(|(who, ..)| who.clone()),
            told_at: it.told.as_ref().map(|(_, at, _)| time(*at)),
            by_telephone: it.told.as_ref().is_some_and(|(.., by_telephone)| *by_telephone),
        });
        let vacancies = state.vacancies.values();
        Ok(Consultation {
            summary: self.case_summary(caller, case),
            outgoing: case.is_requested_by(caller),
            has_meeting: state.meeting.plan.is_some(),
            identity: state.identity.into(),
            question: request.question.clone(),
            history: request.material.text.clone(),
            department: request.department.clone(),
            phone: request.phone.clone(),
            agreement: request.agreement.into(),
            hosting: request.hosting.as_ref().map(|(_, mode)| (*mode).into()),
            panel: request.panel,
            studies: self.case_studies(caller, state)?,
            priors: self.answer(self.case_priors(caller, case))?,
            results: self.lab_results(case.results()),
            may_lack_results: case.may_lack_results(),
            opt_out_unchecked: case.entries().any(Entry::is_opt_out_warning),
            concealed: concealed.is_some(),
            outline: request.is_outline(),
            attachments: attachments.collect::<Result<_>>()?,
            assignments: state.assignments.iter().filter_map(|it| self.case_assignment(state, it.id)).collect(),
            expired_contracts: match state.vacancies.is_empty() || !case.is_requested_by(caller) {
                true => Vec::new(),
                false => self.expired_contracts(state.owner(), tessera_policy::Purpose::Consultation, None),
            },
            vacancies: vacancies
                .map(|it| Vacancy {
                    duty: it.duty.into(),
                    excluded: exclusions(&it.excluded),
                    refusal: it.refusal.clone(),
                })
                .collect(),
            reports: state.reports.iter().map(|it| self.case_report(case, it)).collect::<Result<_>>()?,
            critical: critical.collect(),
            timeline: self.case_timeline(case, concealed.is_some())?,
            draft: self
                .answer(service.draft(caller, case))?
                .filter(|_| concealed.is_none())
                .map(|it| ReportDraft { text: it.text.into(), revision: it.revision }),
            actions: service
                .steps_open_to(caller, case)
                .into_iter()
                .filter(|it| concealed.is_none() || *it == "seen")
                .map(Into::into)
                .collect(),
            appraisals: case.appraisals_open_to(caller).into_iter().map(Into::into).collect(),
            undelivered: self.answer(service.is_undelivered(case))?,
        })
    }
}
