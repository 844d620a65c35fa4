//! The submission of reports and opinions. Every submitted text stays in the case's log.

pub(super) mod displays;
pub(super) mod disputes;
pub(super) mod drafts;
mod evidence_copies;
pub(super) mod filing;
pub(crate) mod follow_ups;
pub(super) mod marks;
pub(crate) mod pins;
mod renewal;
mod returns;
pub(super) mod templates;

use std::sync::Arc;

use tessera_clinical::consultation::Duty;
use tessera_clinical::consultation::report::{self, Subject};
use tessera_clinical::internal::is_raised_as_concluded;
use tessera_federation::ConsultationId;

use super::images::is_version;
use super::wire::{Entry, Event, Report, StudyChange, Text};
use super::{
    Case, CaseBook, CaseImages, CaseWriter, Cases, ConsultationError, Draft, Experts, Signing, Workstation, checked,
    required,
};
use crate::catalogue::{Catalogue, copies};
use crate::clock::Clock;
use crate::features::assessment::Standards;
use crate::features::audit::Audit;
use crate::features::disclosure::Retrieval;
use crate::store::Store;
use crate::{Caller, Result, SiteConfig};

pub use crate::catalogue::renditions::derived_uid;

pub(super) const FINDINGS_CHARS_MAX: usize = 6_000;
const SECTION_CHARS_MAX: usize = 2_000;

#[derive(Clone, Default)]
pub struct Submission {
    pub text: Text,
    /// Of a correction.
    pub reason: String,
    /// The author has seen the warnings.
    pub is_confirmed: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Warning {
    pub kind: &'static str,
    pub message: String,
    pub message_zh: String,
}

/// The series and SOP instance UIDs of one version of a consultation's report.
pub fn report_uids(case: ConsultationId, version: u32) -> (String, String) {
    let sop = derived_uid(&[b"consultation", case.as_bytes(), &version.to_be_bytes()]);
    (derived_uid(&[sop.as_bytes()]), sop)
}

pub(super) fn checked_text(text: &Text) -> Result<Text> {
    Ok(Text {
        findings: checked("findings", &text.findings, FINDINGS_CHARS_MAX)?,
        impression: checked("impression", &text.impression, SECTION_CHARS_MAX)?,
        advice: checked("advice", &text.advice, SECTION_CHARS_MAX)?,
    })
}

/// Takes a report from its draft to its filing, and keeps the evidence that it rests on.
pub(crate) struct CaseReports {
    pub cases: Arc<Cases>,
    pub experts: Arc<Experts>,
    pub images: Arc<CaseImages>,
    pub signing: Arc<Signing>,
    pub book: Arc<CaseBook>,
    pub writer: Arc<CaseWriter>,
    pub config: Arc<SiteConfig>,
    pub standards: Arc<Standards>,
    pub retrieval: Arc<Retrieval>,
    pub audit: Arc<Audit>,
    pub catalogue: Arc<Catalogue>,
    pub store: Arc<Store>,
    pub clock: Arc<Clock>,
}

impl CaseReports {
    /// `report` or `correct`.
    pub(super) fn writing_step(&self, caller: &Caller, case: &Case) -> &'static str {
        if self.cases.steps_open_to(caller, case).contains(&"correct") { "correct" } else { "report" }
    }

    fn warnings(&self, caller: &Caller, case: &Case, text: &Text) -> Result<Vec<Warning>> {
        let (state, settings) = (&case.state, self.standards.consultation_settings()?);
        let written = report::Text { findings: &text.findings, impression: &text.impression, advice: &text.advice };
        let subject = Subject { sex: &state.patient.sex, description: &state.study().description };
        let mut unraised = settings.value.critical.clone();
        unraised.retain(|listed| state.critical.iter().all(|raised| raised.code != listed.code));
        let outside = self.cases.outside_findings(caller, case)?;
        unraised.retain(|listed| {
            let alike = outside.iter().filter(|raised| raised.code == listed.code);
            let texts = Vec::from_iter(alike.map(|raised| raised.text.as_str()));
            texts.is_empty() || !is_raised_as_concluded(listed, &texts, &text.impression)
        });
        let found = report::check(&written, &subject, &unraised).into_iter();
        let found = found.map(|it| Warning { kind: it.kind.into(), message: it.message, message_zh: it.message_zh });
        let awaited = state.seats().iter().filter(|(_, duty)| *duty == Duty::Advise).count();
        let panel =
            (awaited > 0 && case.assignment_to(caller).is_some_and(|it| it.offer.signs && it.is_open())).then(|| {
                Warning {
                    kind: "panel",
                    message: format!(
                        "{awaited} of the panel's opinions have not arrived; signing closes the case without them"
                    ),
                    message_zh: format!("还有 {awaited} 位专家的意见未到，签发后会诊即结束"),
                }
            });
        let own = case.assignment_to(caller).filter(|it| it.is_open()).map(|it| it.id);
        let is_change = |it: &Entry| matches!(&it.event, Event::StudyChanged { change, study, .. } if *change != StudyChange::Renamed && study.uid == state.study().uid);
        let changed = case.entries().skip_while(|it| Some(it.id) != own).any(is_change).then(|| Warning {
            kind: "study",
            message: format!(
                "the study has changed since it was assigned, and now has {} images; open it again",
                state.study().objects
            ),
            message_zh: format!("分派后检查有变动，现有 {} 幅图像，请重新打开核对", state.study().objects),
        });
        let incomplete = state.study().is_incomplete().then(|| Warning {
            kind: "incomplete",
            message: "the study is incomplete: its hospital's PACS did not send every image; say so in the report"
                .into(),
            message_zh: "该检查图像不完整：申请医院缺少部分图像，请在报告中注明".into(),
        });
        Ok(incomplete
            .into_iter()
            .chain(changed)
            .chain(state.meeting.warnings(text))
            .chain(found)
            .chain(panel)
            .collect())
    }

    /// Submits the caller's report, opinion or correction, unless it has warnings that are not confirmed. Returns whether
    /// it was submitted, and the warnings.
    pub async fn submit(&self, caller: &Caller, id: &str, submission: Submission) -> Result<(bool, Vec<Warning>)> {
        self.submit_from(caller, id, submission, None).await
    }

    /// Like [`Self::submit`], but refuses if the caller's draft has changed since `revision`.
    pub async fn submit_from(
        &self,
        caller: &Caller,
        id: &str,
        submission: Submission,
        revision: Option<u32>,
    ) -> Result<(bool, Vec<Warning>)> {
        self.submit_at(caller, id, submission, revision, None).await
    }

    /// Like [`Self::submit_from`], with the workstation that shows the images.
    pub async fn submit_at(
        &self,
        caller: &Caller,
        id: &str,
        submission: Submission,
        revision: Option<u32>,
        at: Option<&Workstation>,
    ) -> Result<(bool, Vec<Warning>)> {
        let (seen, text) = (self.cases.find(caller, id)?, checked_text(&submission.text)?);
        let step = self.writing_step(caller, &seen);
        self.cases.require(caller, &seen, step)?;
        let edited = revision.map(|revision| Draft { text: submission.text.clone(), revision });
        let require_newest = |case: &Case| edited.iter().try_for_each(|it| self.require_newest_draft(caller, case, it));
        require_newest(&seen)?;
        let is_opinion = seen.assignment_to(caller).is_some_and(|it| it.offer.duty == Duty::Advise);
        let missing =
            [("findings", text.findings.is_empty() && !is_opinion), ("impression", text.impression.is_empty())];
        if let missing @ [_, ..] = &Vec::from_iter(missing.into_iter().filter(|it| it.1).map(|it| it.0))[..] {
            return Err(ConsultationError::Incomplete(missing.to_vec()).into());
        }
        let check = if step == "correct" { required } else { checked };
        let (reason, mut warnings) =
            (check("reason", &submission.reason, SECTION_CHARS_MAX)?, self.warnings(caller, &seen, &text)?);
        let needs_confirmation = !warnings.is_empty();
        warnings.extend(self.follow_up_warnings(caller, &seen, &text)?);
        if !submission.is_confirmed {
            // It stops no report, since a program's user may have read the study at a workstation.
            warnings.extend(self.images.unsent_warning(caller, &seen)?);
            if needs_confirmation {
                return Ok((false, warnings));
            }
        }
        let study = seen.state.study();
        if !self.images.is_here(caller, study)? {
            self.retrieval.require_complete(caller, study.uid.as_str(), |copy| is_version(study, copy)).await?;
        }
        // An eviction must not delete the objects that become evidence. A prior that is still arriving was not read.
        let mut locks = vec![self.retrieval.lock_hurrying(study.uid.as_str()).await];
        locks.extend(seen.state.studies[1..].iter().filter_map(|it| self.catalogue.try_lock_study(it.uid.as_str())));
        let make = |case: &Case, change: &mut super::log::writer::Change| {
            require_newest(case)?;
            let corrected = case.state.signed().filter(|_| step == "correct");
            let own = corrected.map_or(case.assignment_to(caller), |it| case.state.assignment(it.report.assignment));
            let own = own.ok_or(ConsultationError::NotAllowed(step))?;
            if let Some(obstacle) = self.experts.disqualification(&case.state, &own.offer)? {
                return Err(ConsultationError::NotEligible { expert: own.offer.expert.name.clone(), obstacle }.into());
            }
            if own.is_open() && !self.images.is_here(caller, case.state.study())? {
                return Err(ConsultationError::NotViewed.into());
            }
            let mut kept = Vec::new();
            for study in case.state.studies.iter().filter(|it| locks.iter().any(|lock| lock.uid() == it.uid.as_str())) {
                let copy = match study.copy().filter(|_| !own.has_access) {
                    Some(id) => {
                        copies::copy(self.catalogue.view(), &id)?.filter(|it| it.state == copies::CopyState::Complete)
                    }
                    None => self.images.open_copy(caller, study)?,
                };
                kept.extend(copy.map(|it| (study.uid.to_string(), it)));
            }
            self.keep_evidence(&caller.site, case, change, kept)?;
            self.cases.skip_lost_versions(&case.state, change)?;
            self.record_display(caller, case, change, own, at)?;
            self.submit_marks(caller, case, change)?;
            // A correction without a new reading rests on the same images as the report.
            let read = corrected.map_or_else(|| case.state.study().content(), |it| it.report.read);
            self.delete_draft(&mut change.batch, caller, case);
            let event = Event::Reported(Box::new(Report { assignment: own.id, text, reason, read }));
            self.signing.begin_signing(case, change, &own.offer.expert, &event)?;
            Ok(Some(event))
        };
        self.cases.change(caller, id, step, make).await.map(|_| (true, warnings))
    }

    /// The warnings that a text would draw, and one more if an open reading has shown or sent its author no image.
    pub fn check_report(&self, caller: &Caller, id: &str, text: &Text, is_viewed: bool) -> Result<Vec<Warning>> {
        let case = self.cases.find(caller, id)?;
        self.cases.require(caller, &case, self.writing_step(caller, &case))?;
        let unseen = (!is_viewed && case.assignment_to(caller).is_some_and(|it| it.is_open())).then(|| Warning {
            kind: "unseen",
            message: "you have not viewed an image of this study here; open the images first".into(),
            message_zh: "您尚未在本机查看该检查的图像，请先阅片".into(),
        });
        let unseen = unseen.or(self.images.unsent_warning(caller, &case)?);
        let text = checked_text(text)?;
        let about_advice = self.follow_up_warnings(caller, &case, &text)?;
        Ok(unseen.into_iter().chain(self.warnings(caller, &case, &text)?).chain(about_advice).collect())
    }
}
