//! `tessera identity`.

use std::collections::BTreeSet;

use tessera_api::identity::{
    Attributes, IdentityAction, IdentityApi, IdentityDecideCall, IdentityDecideDone, IdentityDecision, IdentityIssue,
    IdentityListCall, IdentityListDone, IssueKind, IssueStudy, RealName, RealNameApi,
};
use tessera_api::internal::{HeldNumber, NewbornApi, NewbornCase, NewbornQuery, ParentsNumber};
use tessera_api::{Error, Kind, Result};
use tessera_base::time::rfc3339;
use tessera_policy::Identifier;
use tessera_site::catalogue::Description;
use tessera_site::catalogue::corrections::{Corrected, LoggedDecision, patient_line};
use tessera_site::catalogue::moves::MovedReports;
use tessera_site::features::audit::Concerning;
use tessera_site::features::identity as site;
use tessera_site::features::identity::{Decided, IssueDetail};
use tessera_site::internal::{self, NameConfirmation, NameOutcome};
use tessera_site::message;
use tessera_site::text::{Coded, English, Message};

use super::{Operations, joined};

fn typed(action: IdentityAction) -> site::IdentityAction {
    let typed = |Attributes { name, sex, birth_date }| site::Attributes { name, sex, birth_date };
    match action {
        IdentityAction::Accept { studies } => site::IdentityAction::Accept { studies },
        IdentityAction::Correct { study, attributes } => {
            site::IdentityAction::Correct { study, attributes: typed(attributes) }
        }
        IdentityAction::Move { study, patient_id, issuer, attributes } => {
            site::IdentityAction::Move { study, patient_id, issuer, attributes: typed(attributes) }
        }
        IdentityAction::Keep { study } => site::IdentityAction::Keep { study },
        IdentityAction::Confirm { patient, id } => site::IdentityAction::Confirm { patient, identifier: id },
    }
}

fn issue_shown(issue: site::IdentityIssue) -> IdentityIssue {
    let (kind, detail) = match &issue.detail {
        IssueDetail::Resend(shown) if shown.is_empty() => {
            (IssueKind::Resend, "another hospital on this node has it under another patient; ask the operator".into())
        }
        IssueDetail::Resend(listed) if listed.iter().all(|it| it.sop_instance.is_empty()) => (
            IssueKind::Resend,
            message!("the PACS lists it under {}", joined(listed.iter().map(patient_line), " and ")),
        ),
        IssueDetail::Resend(objects) => {
            let patients: BTreeSet<String> = objects.iter().map(patient_line).collect();
            (IssueKind::Resend, message!("{} objects were resent as {}", objects.len(), joined(patients, " and ")))
        }
        IssueDetail::UndoneMerge(others) => {
            let patients: BTreeSet<String> = others.iter().map(patient_line).collect();
            (IssueKind::Resend, message!("a merge was undone, and it may belong to {}", joined(patients, " or ")))
        }
        IssueDetail::Conflict { patient_ids, fields } => {
            let ids: BTreeSet<String> = patient_ids.iter().map(Identifier::reveal_command_form).collect();
            let (ids, fields) = (joined(ids, " and "), Message::join(fields, ", "));
            (IssueKind::Conflict, message!("the images or rows of {ids} disagree on {fields}"))
        }
        IssueDetail::CompetingNumbers { patient_ids, numbers } => {
            let ids = joined(patient_ids.iter().map(Identifier::reveal_command_form), ", ");
            let numbers = joined(numbers.iter().map(Identifier::reveal_command_form), " ≠ ");
            (IssueKind::CompetingNumbers, message!("{numbers} ({ids})"))
        }
        IssueDetail::CrosswalkMismatch(reasons) => {
            (IssueKind::CrosswalkMismatch, Message::join(reasons.iter().map(Coded::coded), "; "))
        }
        IssueDetail::InvalidIdentifier(identifier, defect) => (
            IssueKind::InvalidIdentifier,
            message!("{} links nothing: {}", identifier.reveal_command_form(), defect.coded()),
        ),
    };
    let studies = issue.studies.into_iter().map(study_shown).collect();
    let patient = issue.patient.reveal_command_form();
    IdentityIssue { kind, patient, detail: detail.to_string(), coded_detail: detail, studies }
}

fn study_shown(study: Description) -> IssueStudy {
    IssueStudy { patient: patient_line(&study), study_uid: study.study, study_date: study.study_date }
}

fn number_shown(held: internal::HeldNumber) -> HeldNumber {
    HeldNumber {
        id: held.number.reveal_command_form(),
        other_patient_ids: held.other_patient_ids.iter().map(Identifier::reveal_command_form).collect(),
        may_remove: held.may_remove,
    }
}

fn decision_shown(logged: LoggedDecision) -> IdentityDecision {
    let LoggedDecision { decided_ms, justification, subject, what } = logged;
    IdentityDecision { decided: rfc3339(decided_ms), by: justification.by, reason: justification.reason, subject, what }
}

fn correction_done(study: &Description, corrected: Corrected, needs_review: bool) -> IdentityDecideDone {
    let Corrected { objects, released, variants } = corrected;
    let resends = (released + variants > 0).then(|| {
        message!(
            "{released} resent objects were added to the study; {variants} duplicate its objects and remain in the \
             quarantine as variants"
        )
    });
    let review = needs_review.then(|| "the study still needs review; see `tessera identity`".into());
    let outcome = message!(
        "{objects} objects now belong to {}. The originals are kept. The old ledger record will be withdrawn, which \
         closes working copies at other hospitals, and the study registered again",
        patient_line(study)
    );
    decision_done(outcome, resends.into_iter().chain(review).collect())
}

fn decision_done(coded_outcome: Message, coded_notes: Vec<Message>) -> IdentityDecideDone {
    let (outcome, notes) = (coded_outcome.to_string(), coded_notes.clone().english());
    IdentityDecideDone { outcome, coded_outcome, notes, coded_notes, reports: Vec::new() }
}

impl IdentityApi for Operations {
    async fn list_identities(&self, call: IdentityListCall) -> Result<IdentityListDone> {
        let (review, caller, limit) = (&self.site.identity.review, self.caller(), call.limit as usize);
        if call.decided {
            let page = review.decisions(&caller, limit).await.map_err(|error| self.failed(error))?;
            let about = |it: &LoggedDecision| match it.subject.contains(':') {
                true => Concerning::Patient(it.subject.clone()),
                false => Concerning::Each(it.subject.split([',', ' ']).map(Concerning::uid).collect()),
            };
            self.record_search("identity decisions", page.items.iter().map(about).collect()).await?;
            let decisions = page.items.into_iter().map(decision_shown).collect();
            return Ok(IdentityListDone { decisions, more: page.has_more, issues: Vec::new() });
        }
        let page = review.issues(&caller, limit).await.map_err(|error| self.failed(error))?;
        let about = |it: &site::IdentityIssue| match &it.studies[..] {
            [] => Concerning::Identifiers(vec![it.patient.clone()]),
            studies => Concerning::Each(studies.iter().map(|it| Concerning::Study(it.study.clone())).collect()),
        };
        self.record_search("identity review", page.items.iter().map(about).collect()).await?;
        let issues = page.items.into_iter().map(issue_shown).collect();
        Ok(IdentityListDone { issues, more: page.has_more, decisions: Vec::new() })
    }

    async fn decide_identity(&self, call: IdentityDecideCall) -> Result<IdentityDecideDone> {
        if let IdentityAction::Correct { study, .. } | IdentityAction::Move { study, .. } = &call.action {
            self.pin_to_correct(&self.caller_named(&call.by), study).await?;
        }
        let former = match &call.action {
            IdentityAction::Move { study, attributes: Attributes { name: None, .. }, .. } => {
                tessera_site::catalogue::study(self.archive.catalogue().view(), study.trim())?
            }
            _ => None,
        };
        let decision = site::IdentityDecision { action: typed(call.action), reason: call.reason };
        let progress = self.on_progress();
        let decided = self
            .site
            .identity
            .review
            .decide_keeping(&self.caller_named(&call.by), decision, call.keep_reports, progress)
            .await;
        let (decided, moved) = decided.map_err(|error| self.failed(error))?;
        let name = former.map(|it| it.description.patient_name).filter(|it| !it.is_empty());
        let is_kept =
            matches!(&decided, Decided::Corrected { study, .. } if Some(&study.patient_name) == name.as_ref());
        let mut done = self.identity_decided(decided, moved).await?;
        if is_kept {
            let note = Message::from(
                "the study has kept its name; if that is the wrong patient's, correct the name, sex and birth date",
            );
            done.notes.push(note.to_string());
            done.coded_notes.push(note);
        }
        Ok(done)
    }
}

impl RealNameApi for Operations {
    async fn confirm_real_name(&self, body: RealName) -> Result<IdentityDecideDone> {
        let caller = self.caller();
        let RealName { patient, id, name, reason, studies, .. } = body;
        let confirmation = NameConfirmation { patient, number: id, name, reason, shown: studies };
        let outcome = internal::confirm_shown_name(&self.site, &caller, confirmation).await;
        let NameOutcome::Confirmed(decided) = self.answer(outcome)? else {
            let why = "the patient has a study that was not shown; review the studies again";
            return Err(Error::new(Kind::Conflict, "identity.study_not_shown", why));
        };
        self.identity_decided(decided, MovedReports::default()).await
    }
}

impl NewbornApi for Operations {
    async fn newborn_case(&self, body: NewbornQuery) -> Result<NewbornCase> {
        let caller = self.caller();
        let case = internal::newborn_case(&self.site, &caller, &body.patient).await;
        let case = self.answer(case)?;
        let mut about = vec![Concerning::Identifiers(vec![case.patient.clone()])];
        about.extend(case.studies.iter().map(|study| Concerning::Study(study.study.clone())));
        self.record_search("identity review", about).await?;
        Ok(NewbornCase {
            patient: case.patient.reveal_command_form(),
            studies: case.studies.into_iter().map(study_shown).collect(),
            numbers: case.numbers.into_iter().map(number_shown).collect(),
        })
    }

    async fn remove_parents_number(&self, body: ParentsNumber) -> Result<IdentityDecideDone> {
        let caller = self.caller();
        let removed = internal::remove_parents_number(&self.site, &caller, &body.patient, &body.id, &body.reason).await;
        self.answer(removed)?;
        Ok(decision_done(message!("removed {}, which is a parent's number", body.id), Vec::new()))
    }
}

impl Operations {
    async fn identity_decided(&self, decided: Decided, moved: MovedReports) -> Result<IdentityDecideDone> {
        let (outcome, notes) = match decided {
            Decided::Corrected { study, corrected, needs_review } => {
                let reports = self.moved_reports(moved).await?;
                return Ok(IdentityDecideDone { reports, ..correction_done(&study, corrected, needs_review) });
            }
            Decided::Accepted { studies, still_in_doubt } => {
                let note = |study| message!("study {study} still needs review; see `tessera identity`");
                (message!("{studies} studies are accepted as one person's"), still_in_doubt.iter().map(note).collect())
            }
            Decided::Kept { study, resent_objects } => {
                let outcome = message!(
                    "study {study} stays with its patient and can be disclosed again; {resent_objects} resent objects \
                     remain in the quarantine"
                );
                (outcome, Vec::new())
            }
            Decided::Confirmed { patient, identifier, report } => {
                let done = self.crosswalk_done(&report);
                let notes = done.contradicted.into_iter().chain(done.doubtful).map(|(_, why)| why.into()).collect();
                (
                    message!("{} is confirmed for {}", identifier.reveal_command_form(), patient.reveal_command_form()),
                    notes,
                )
            }
        };
        Ok(decision_done(outcome, notes))
    }
}
