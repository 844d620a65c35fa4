//! The search of reports, final diagnoses, and reviewers' scores.

use tessera_api::paging::{Page, Window};
use tessera_api::report_data::{
    DiagnosisAction, FinalDiagnosis, ReportDataApi, ReportDataRow, ReportDataSearch, ReportField, ReportObservation,
    ReportScore, SignedImpression,
};
use tessera_api::{Error, Result};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::rfc3339;
use tessera_clinical::consultation::report::data::Condition;
use tessera_site::Caller;
use tessera_site::features::consultation::{ListedReport, ReportFilter};
use tessera_site::store::{Cursor, Paging};

use super::super::quality::parse_day;
use super::super::{Operations, parse_field};

fn filter(call: ReportDataSearch) -> Result<ReportFilter> {
    let day = |field: &'static str, text: Option<String>| text.map(|it| parse_day(field, &it)).transpose();
    let mut filter = ReportFilter::new(parse_field("list", call.list.into())?);
    filter.conditions =
        call.conditions.iter().map(|it| Condition::new(&it.field, &it.value, [it.least, it.most])).collect();
    filter.days = [day("from", call.from)?, day("until", call.until)?];
    (filter.source, filter.words) = (call.source, call.words);
    Ok(filter)
}

impl Operations {
    fn report_data_row(&self, caller: &Caller, listed: ListedReport) -> ReportDataRow {
        let ListedReport { case, observations, warnings, due, diagnosis, .. } = listed;
        let versions = Vec::from_iter(case.state.reports.iter().filter_map(|it| {
            Some(SignedImpression {
                version: it.version?,
                signer: self.participant(it.signer.as_ref()?),
                impression: it.report.text.impression.clone(),
                time: rfc3339(it.at.0),
                withdrawn: it.is_withdrawn,
            })
        }));
        let observations = observations.into_iter().map(|it| ReportObservation {
            source: it.source,
            fields: it.fields.into_iter().map(|(name, value)| ReportField { name, value }).collect(),
        });
        let outcome = case.judgement().map(|it| FinalDiagnosis {
            version: it.version,
            verdict: <&str>::from(it.verdict).to_owned(),
            diagnosis,
            by: it.by.as_ref().map(|by| self.participant(by)),
            time: rfc3339(it.at.0),
            unaware: it.unaware.into_iter().map(|author| author.name).collect(),
        });
        let due = due.map(|it| self.local_day(it));
        ReportDataRow {
            case: self.case_summary(caller, &case),
            versions,
            observations: observations.collect(),
            warnings: Vec::from_iter(warnings),
            due: due.map(|it| it.to_string()),
            overdue: due.is_some_and(|it| it < self.local_day(self.site.base.clock.now())),
            outcome,
            actions: case.diagnosis_steps_open_to(caller).into_iter().map(String::from).collect(),
        }
    }
}

impl ReportDataApi for Operations {
    async fn search_report_data(&self, call: ReportDataSearch, window: Window) -> Result<Page<ReportDataRow>> {
        let after = window.cursor.as_deref().map(str::parse::<Cursor>).transpose();
        let paging = Paging::new(after.map_err(|_| Error::invalid("cursor", "invalid cursor"))?, window.limit);
        let (service, caller, filter) = (self.consultations().report_data(), self.caller(), filter(call)?);
        let (truncated, searcher) = (!self.answer(service.is_complete())?, caller.clone());
        let found = self.answer(spawn_blocking(move || service.search(&searcher, &filter, paging)).await?)?;
        let subjects = Vec::from_iter(found.items.iter().map(|it| it.case.subject()));
        if !subjects.is_empty() {
            self.record_list(subjects).await?;
        }
        let items = found.items.into_iter().map(|it| self.report_data_row(&caller, it)).collect();
        Ok(Page { items, next: found.next.map(|it| it.to_string()), truncated })
    }

    async fn follow_diagnosis(&self, id: String, call: DiagnosisAction) -> Result<()> {
        let (service, caller) = (self.consultations().report_data(), self.caller());
        let done = match call {
            DiagnosisAction::Track { days } => service.track(&caller, &id, days).await,
            DiagnosisAction::Judge { version, verdict, diagnosis } => {
                let verdict = parse_field("verdict", verdict.into())?;
                service.judge(&caller, &id, version, verdict, &diagnosis).await
            }
            DiagnosisAction::Learn { verdict } => {
                let verdict = parse_field("verdict", verdict.into())?;
                service.learn(&caller, &id, verdict).await
            }
        };
        self.answer(done)
    }

    async fn score_report(&self, id: String, call: ReportScore) -> Result<()> {
        let points = [call.details, call.technique, call.findings, call.impression, call.advice];
        self.answer(self.site.exchange.peer_review.score_report(&self.caller(), &id, points, &call.comment).await)
    }
}
