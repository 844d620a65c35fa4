//! Brings a case's results out of the node: reports as a page, FHIR or DICOM.

use std::sync::Arc;

use futures::future::BoxFuture;
use tessera_api::{Error, Result};
use tessera_archive::reports::consultation_report_uids;
use tessera_base::internal::spawn_blocking;
use tessera_base::say;
use tessera_site::features::consultation::meetings::wire::MeetingEvent;
use tessera_site::features::consultation::wire::{Annotation, Event, Person};
use tessera_site::features::consultation::{
    Case, ConsultationError, Identity, IssuedReport, ReportFiler, ReportStatus, SignedReport,
};
use tessera_site::internal::{has_withdrawn_finding, report_findings};
use tessera_site::ports::ImageError;
use tessera_site::{SiteError, catalogue};

use super::super::Operations;
use crate::reporting::{Issued, Signer, Status};

/// Who joined the case's meetings before the report was submitted, each once. A later meeting changes no issued version.
fn attendees<'a>(case: &'a Case, report: &IssuedReport) -> Vec<&'a Person> {
    let mut attendees: Vec<&Person> = Vec::new();
    for entry in case.entries().take_while(|entry| entry.id != report.id) {
        let Event::Meeting(MeetingEvent::Joined(_)) = &entry.event else { continue };
        let Some(by) = &entry.by else { continue };
        let is_same = |person: &Person| person.is(&by.site, &by.user);
        if !attendees.iter().any(|person| is_same(person)) {
            let mut recorded = case.state.meeting.attendance.iter().map(|(person, _)| person);
            attendees.extend(recorded.find(|person| is_same(person)));
        }
    }
    attendees
}

impl Operations {
    /// The request's question, and who discussed it in a meeting.
    fn question_with_attendance(&self, case: &Case, report: &IssuedReport) -> String {
        let request = &case.state.request;
        let question = if request.is_in_house() { "" } else { request.question.as_str() };
        let attendees = attendees(case, report);
        // Earlier releases wrote the names into the advice, and such a version stays as its receivers have it.
        let is_in_advice = |person: &&Person| report.report.text.advice.contains(&person.name);
        if attendees.iter().all(is_in_advice) {
            return question.to_owned();
        }
        let described = |person: &Person| format!("{}（{}）", person.name, self.site_name(&person.site));
        let names = Vec::from_iter(attendees.into_iter().map(described)).join("、");
        format!("{question}\n参加会议讨论：{names}").trim_start().to_owned()
    }

    fn signer(&self, it: &Person) -> Signer {
        Signer { name: it.name.clone(), title: it.title, site_name: self.site_name(&it.site) }
    }

    pub(super) fn issued(&self, case: &Case, version: u32) -> Result<Issued> {
        let (state, request, patient, study) =
            (&case.state, &case.state.request, &case.state.patient, case.state.study());
        let it = self.answer(state.version(version).ok_or(SiteError::from(ConsultationError::NotFound)))?;
        let opinions =
            state.reports.iter().take_while(|other| other.id != it.id).filter(|it| it.status == ReportStatus::Opinion);
        let added = case.entries().take_while(|entry| entry.id != it.id).filter_map(|entry| match &entry.event {
            Event::Supplemented(..) | Event::Annotated(Annotation::PatientConfirmed { .. }) => {
                Some(state.wording(entry)?.0)
            }
            _ => None,
        });
        let history =
            Vec::from_iter([request.material.text.clone()].into_iter().chain(added).filter(|it| !it.is_empty()));
        let critical = self.answer(report_findings(&self.site, &self.caller(), case, it))?;
        let held = self.answer(self.consultations().study_of(case))?;
        let follows_gap = it.signer.is_some() && (1..version).any(|earlier| state.version(earlier).is_none());
        let gap_note =
            if follows_gap { "（服务器曾恢复，版本号不连续，不代表修改次数）" } else { "" };
        Ok(Issued {
            case: case.id().to_string(),
            number: case.number(),
            is_in_house: it.signer.iter().chain([&it.author]).all(|it| it.site == *state.owner()),
            version,
            status: match it.status {
                ReportStatus::Final => Status::Final,
                ReportStatus::Corrected => Status::Corrected,
                _ => Status::Preliminary,
            },
            is_superseded: state.is_superseded(it),
            is_study_changed: state.has_study_changed(it),
            is_moved: self.answer(self.consultations().is_misattributed(case))?,
            is_in_doubt: state.identity != Identity::Undoubted,
            is_withdrawn: it.is_withdrawn,
            service: request.service,
            requester_name: self.site_name(state.owner()),
            requested_by: request.requester.name.clone(),
            department: request.department.clone(),
            patient_name: patient.name.clone(),
            patient_id: patient.id.clone(),
            issuer: patient.issuer.clone(),
            sex: patient.sex.clone(),
            birth_date: patient.birth_date.clone(),
            study_uid: study.uid.to_string(),
            study_date: study.date.clone(),
            study_time: held.map(|it| it.description.study_time).unwrap_or_default(),
            study_description: study.description.clone(),
            modality: study.modalities.first().cloned().unwrap_or_default(),
            accession: study.accession.clone(),
            question: self.question_with_attendance(case, it),
            history: history.join("\n"),
            findings: it.report.text.findings.clone(),
            impression: it.report.text.impression.clone(),
            advice: it.report.text.advice.clone(),
            critical: critical.iter().map(|finding| (finding.line(), finding.at.0)).collect(),
            correction_reason: it.report.reason.clone(),
            author: self.signer(&it.author),
            signer: it.signer.as_ref().map(|it| self.signer(it)),
            signature: self.signature_line(case, it)? + gap_note,
            panel: opinions.map(|it| self.signer(&it.author)).collect(),
            time_ms: it.at.0,
            utc_offset_hours: self.answer(self.site.quality.standards.settings())?.value.utc_offset_hours,
        })
    }

    /// One version of a case's report; by default the newest signed one.
    pub async fn issued_report(&self, id: &str, version: Option<u32>) -> Result<Issued> {
        let case = self.answer(self.consultations().read(&self.caller(), id).await)?;
        let version = version.or_else(|| case.state.signed()?.version);
        self.issued(&case, version.ok_or_else(|| Error::refused("the consultation has no signed report yet"))?)
    }

    /// The DICOM file that was filed with the study.
    pub async fn filed_report(&self, id: &str, version: Option<u32>) -> Result<Vec<u8>> {
        let (caller, version) = (self.caller(), self.issued_report(id, version).await?.version);
        let case = self.answer(self.consultations().find(&caller, id))?;
        let object =
            catalogue::object(self.archive.catalogue().view(), &consultation_report_uids(case.id(), version).1)?;
        // A withdrawn study may have moved to another patient, and the report with it.
        let object =
            self.answer(self.consultations().study_of(&case))?.and(object).filter(|_| case.is_requested_by(&caller));
        let object = object.ok_or_else(|| {
            Error::refused(
                "this version is not filed here, or was withdrawn; the requesting site files the signed ones",
            )
        })?;
        if has_withdrawn_finding(self.archive.catalogue().view(), &object.description, None)? {
            return Err(Error::refused(
                "a critical finding was withdrawn, and a DICOM file cannot warn of that; use the PDF, or the corrected report",
            ));
        }
        let archive = self.archive.clone();
        Ok(spawn_blocking(move || archive.report_file(&object)).await??)
    }
}

fn unfiled(error: impl Into<anyhow::Error>) -> ImageError {
    ImageError(say::whole(&error.into()))
}

type Filed<'a, T> = BoxFuture<'a, std::result::Result<T, ImageError>>;

impl ReportFiler for Operations {
    fn render<'a>(&'a self, case: &'a Case, version: u32) -> Filed<'a, Vec<u8>> {
        Box::pin(async move {
            let issued = self.issued(case, version).map_err(unfiled)?;
            self.document(case, issued, true, None).await.map_err(unfiled)
        })
    }

    fn store<'a>(&'a self, report: &'a SignedReport, pdf: Option<Vec<u8>>) -> Filed<'a, ()> {
        Box::pin(async move {
            let SignedReport { case, version, predecessor, study, .. } = report;
            let uids = |version| consultation_report_uids(case.id(), version);
            let signed = self.issued(case, *version).map_err(unfiled)?.signed(predecessor.map(uids));
            match pdf {
                Some(pdf) => self.archive.file_pdf(study, &uids(*version).1, &signed, pdf).await.map_err(unfiled),
                None => self.archive.file_signed(study, uids(*version), &signed).await.map_err(unfiled),
            }
        })
    }
}

/// Files each signed report with its study, as a structured report and as a PDF.
pub async fn file_reports(operations: Arc<Operations>) -> anyhow::Result<()> {
    Ok(operations.site.exchange.consultations.clone().file_reports(operations).await?)
}
