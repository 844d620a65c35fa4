//! Critical findings without a case.

use std::collections::BTreeMap;

use tessera_api::critical_findings::{
    CriticalFindingApi, DirectFinding, DirectFindingAction, DirectFindingEvent, DirectFindingList, NewDirectFinding,
};
use tessera_api::internal::{DirectFindingListView, RecentResult, RowFindings};
use tessera_api::{Error, Result};
use tessera_base::internal::spawn_blocking;
use tessera_base::time::rfc3339;
use tessera_site::features::audit::Concerning;
use tessera_site::features::consultation::findings::{self, FindingStep, NewFinding};
use tessera_site::features::identity::PatientRecord;
use tessera_site::features::orders::ReportSubject;
use tessera_site::internal::{finding_gist, patient_findings};
use tessera_site::store::{Cursor, Paging};

use super::super::Operations;
use super::super::patient_details::recent_result;
use super::parse_time;

const PAGE: usize = 50;

impl Operations {
    pub(super) fn shown_finding(&self, it: findings::DirectFinding) -> DirectFinding {
        let service = self.consultations().findings();
        let event = |it: findings::FindingEntry| DirectFindingEvent {
            kind: <&str>::from(it.change).to_owned(),
            time: rfc3339(it.at.0),
            by: it.by,
            person: it.person,
            note: it.note,
        };
        DirectFinding {
            actions: service.steps_open_to(&self.caller(), &it).into_iter().map(str::to_owned).collect(),
            // A failed check must not hide the finding.
            identity_in_doubt: service.is_in_doubt(&it).unwrap_or(true),
            open: it.is_open(),
            overdue: it.is_overdue(self.site.base.clock.now()),
            id: it.id.to_string(),
            revision: it.revision,
            patient_id: it.patient.patient_id,
            patient_name: it.patient.name,
            study_uid: it.study,
            accession: it.accession,
            examination: it.examination,
            code: it.code,
            name: it.name,
            text: it.text,
            phone: it.phone,
            by: it.by.name,
            raised: rfc3339(it.at.0),
            due: rfc3339(it.due.0),
            events: it.entries.into_iter().map(event).collect(),
        }
    }

    /// An error only costs a row the finding's text, because it must not silence an alarm.
    pub(super) fn finding_row(&self, finding: &findings::DirectFinding) -> Option<RowFindings> {
        finding_gist(&self.site, &self.caller(), finding).ok().flatten().map(RowFindings::from)
    }

    pub(crate) async fn direct_finding_rows(
        &self,
        is_all: bool,
        cursor: Option<String>,
    ) -> Result<DirectFindingListView> {
        let after = cursor.map(|cursor| cursor.parse::<Cursor>()).transpose();
        let paging = Paging::new(after.map_err(|_| Error::invalid("cursor", "invalid cursor"))?, PAGE);
        let this = self.clone();
        let read = move || -> Result<_> {
            let page = this.answer(this.consultations().findings().page(&this.caller(), is_all, paging))?;
            let subjects = Vec::from_iter(page.items.iter().map(findings::DirectFinding::subject));
            let rows =
                page.items.iter().filter_map(|finding| Some((finding.id.to_string(), this.finding_row(finding)?)));
            let rows = BTreeMap::from_iter(rows);
            let items = page.items.into_iter().map(|finding| this.shown_finding(finding)).collect();
            let list = DirectFindingList { items, next: page.next.map(|next| next.to_string()) };
            Ok((DirectFindingListView { list, findings: rows }, subjects))
        };
        let (view, subjects) = spawn_blocking(read).await??;
        if !subjects.is_empty() {
            self.record_list(subjects).await?;
        }
        Ok(view)
    }

    pub(crate) async fn patient_finding_rows(&self, typed: &str) -> Result<Vec<RecentResult>> {
        let patient = self.answer(self.site.identity.input.parse(&self.patient(typed)))?;
        let this = self.clone();
        let read = move || this.answer(patient_findings(&this.site, &this.caller(), &patient));
        let results = spawn_blocking(read).await??;
        let studies = results.iter().map(|result| Concerning::Study(result.study.description.study.clone()));
        let subjects = Vec::from_iter(studies);
        if !subjects.is_empty() {
            self.record_list(subjects).await?;
        }
        Ok(results.into_iter().map(recent_result).collect())
    }
}

impl CriticalFindingApi for Operations {
    async fn raise_finding(&self, body: NewDirectFinding) -> Result<DirectFinding> {
        let (caller, mut new) = (self.caller(), NewFinding::default());
        (new.study, new.code, new.text) = (body.study, body.code, body.text);
        if !body.patient_id.is_empty() || new.study.is_empty() {
            let issuer = self.site.base.config.site_or_default(caller.site.as_str()).issuer.clone();
            let (patient_id, name) = (body.patient_id, body.patient_name);
            let subject = ReportSubject {
                site: caller.site.clone(),
                patient: PatientRecord { issuer, patient_id, name, ..PatientRecord::default() },
                study_uid: std::mem::take(&mut new.study),
                accession: body.accession.trim().to_owned(),
                order_numbers: Default::default(),
                procedure: String::new(),
                observed: String::new(),
            };
            new.reference = format!("{}{}", subject.accession, subject.study_uid);
            if !new.reference.is_empty()
                && let Ok(Some(study)) = self.site.orders.study_for_report(&subject)
            {
                new.study = study.description.study;
            }
            (new.patient, new.accession) = (Some(subject.patient), subject.accession);
        }
        Ok(self.shown_finding(self.answer(self.consultations().findings().raise(&caller, &new).await)?))
    }

    async fn direct_findings(&self, all: Option<bool>, cursor: Option<String>) -> Result<DirectFindingList> {
        Ok(self.direct_finding_rows(all == Some(true), cursor).await?.list)
    }

    async fn answer_finding(&self, id: String, body: DirectFindingAction) -> Result<DirectFinding> {
        let step = match body.action.as_str() {
            "acknowledge" => FindingStep::Acknowledge,
            "phoned" => FindingStep::Phoned { to: body.to, at: parse_time(&body.time)? },
            "agree" => FindingStep::Agree,
            "disagree" => FindingStep::Disagree,
            "withdraw" => FindingStep::Withdraw,
            _ => return Err(Error::invalid("action", "choose acknowledge, phoned, agree, disagree or withdraw")),
        };
        let (service, caller) = (self.consultations().findings(), self.caller());
        Ok(self.shown_finding(self.answer(service.act(&caller, &id, body.revision, step, &body.note).await)?))
    }
}
