//! The quality of reading, the quarterly report, and the evidence of a dispute.

use std::collections::BTreeSet;

use tessera_api::consultation::Consultation;
use tessera_api::reading_quality::{
    CommitteeChoice, HospitalReport, NewAppraisal, ProviderFigures, QuarterlyReport, ReaderFigures, ReadingQuality,
    ReadingQualityApi, ReviewProblem,
};
use tessera_api::{Error, Result};
use tessera_base::time::rfc3339;
use tessera_clinical::Grade;
use tessera_consensus::SiteId;
use tessera_site::catalogue::ObjectRecord;
use tessera_site::features::committee::{Quarter, SiteReport};
use tessera_site::features::consultation::{Appraisal, Evidence};

use super::super::indicators::month_text;
use super::super::{Operations, parse_field};

/// The contents of an evidence archive.
pub struct EvidenceFiles {
    /// The short case number.
    pub number: String,
    /// By path.
    pub documents: Vec<(String, Vec<u8>)>,
    /// By folder.
    pub images: Vec<(String, Vec<ObjectRecord>)>,
}

impl ReadingQualityApi for Operations {
    async fn appraise_case(&self, id: String, call: NewAppraisal) -> Result<Consultation> {
        let (appraisal, text) = match call {
            NewAppraisal::Rate { stars, comment } => (Appraisal::Rating(stars), comment),
            NewAppraisal::Waive { percent, reason } => (Appraisal::Waiver(percent), reason),
            NewAppraisal::Dispute { reason } => (Appraisal::Dispute, reason),
        };
        let caller = self.caller();
        let case = self.answer(self.consultations().appraise(&caller, &id, appraisal, &text).await)?;
        self.answer(self.site.retention.hold_disputes().await)?;
        self.consultation_shown(&caller, &case)
    }

    fn reading_quality(&self) -> Result<ReadingQuality> {
        let table = self.answer(self.consultations().outcomes(&self.caller()))?;
        let sites =
            BTreeSet::from_iter(table.keys().flat_map(|it| it.group.provider.iter().chain([&it.group.requester])));
        let site_names = sites.into_iter().map(|site| (site.to_string(), self.site_name(site))).collect();
        let rows = table.into_iter().map(|(key, outcomes)| ReaderFigures {
            month: month_text(key.group.month),
            requester: key.group.requester.to_string(),
            provider: key.group.provider.map(|site| site.to_string()).unwrap_or_default(),
            expert: key.group.expert.unwrap_or_default(),
            expert_name: key.expert_name,
            modality: key.modality,
            counts: outcomes.into(),
        });
        Ok(ReadingQuality { site_names, rows: rows.collect() })
    }

    fn quarterly_report(&self, quarter: Option<String>) -> Result<QuarterlyReport> {
        let (service, ledger, caller) = (&self.site.exchange.committee, &self.site.base.ledger, self.caller());
        let quarter = match quarter {
            Some(text) => {
                Quarter::parse(&text).ok_or_else(|| Error::invalid("quarter", "write a quarter as 2026-Q1"))?
            }
            None => self.answer(service.present_quarter())?,
        };
        let (reports, mut missing) =
            (self.answer(service.reports(&caller, quarter))?, self.answer(ledger.hospitals())?);
        let is_committee = ledger.is_observer() || reports.len() > 1;
        missing.retain(|site| is_committee && reports.iter().all(|it| it.site != site.id));
        missing.retain(|site| ledger.may_report(&site.id, &caller.site).unwrap_or(true));
        let seats = self.answer(service.seats_for(&caller.site))?.into_iter().filter(|it| *it != caller.site);
        Ok(QuarterlyReport {
            quarter: quarter.to_string(),
            hospitals: reports.into_iter().map(|it| self.hospital_report(it)).collect(),
            missing: missing.into_iter().map(|it| it.legal_name).collect(),
            committee: self.answer(service.seat_of(&caller.site))?.map(|it| it.to_string()),
            seats: seats.map(|it| (it.to_string(), self.site_name(&it))).collect(),
        })
    }

    async fn set_committee(&self, call: CommitteeChoice) -> Result<()> {
        let seat = call.committee.map(|text| parse_field::<SiteId>("committee", &text)).transpose()?;
        self.answer(self.site.exchange.committee.report_to(&self.caller(), seat).await)
    }
}

impl Operations {
    fn hospital_report(&self, report: SiteReport) -> HospitalReport {
        let today = self.local_day(self.site.base.clock.now());
        let readings = report.readings.into_iter();
        let readings =
            readings.map(|(site, it)| ProviderFigures { provider_name: self.site_name(&site), counts: it.into() });
        let listed = report.listed.into_iter().map(|it| ReviewProblem {
            reviewer_site_name: self.site_name(&it.reviewer),
            modality: it.modality,
            grade: Grade::ALL.get(usize::from(it.grade)).map_or("", |grade| grade.letter()).into(),
            problem: it.text,
            due: self.local_day(it.due).to_string(),
            overdue: it.action.is_none() && self.local_day(it.due) < today,
            action: it.action,
        });
        HospitalReport {
            site: report.site.to_string(),
            site_name: self.site_name(&report.site),
            made: rfc3339(report.made.0),
            readings: readings.collect(),
            assigned: report.assigned,
            grades: report.grades.to_vec(),
            problems: report.problems,
            rectified: report.rectified,
            listed: listed.collect(),
        }
    }

    pub async fn dispute_files(&self, id: &str) -> Result<EvidenceFiles> {
        let caller = self.caller();
        let Evidence { case, attachments, study, copies } =
            self.answer(self.consultations().dispute_evidence(&caller, id).await)?;
        let record =
            serde_json::to_vec_pretty(&self.consultation_shown(&caller, &case)?).map_err(anyhow::Error::from)?;
        let mut documents = vec![("会诊记录.json".to_owned(), record)];
        for version in case.state.reports.iter().filter_map(|it| it.version) {
            documents.push((format!("报告/第{version}版.html"), self.issued(&case, version)?.page().into_bytes()));
            let signature = self.signature_files(&case, version)?.into_iter();
            documents.extend(signature.map(|(name, bytes)| (format!("报告/第{version}版签名/{name}"), bytes)));
        }
        for (number, file) in (1_u32..).zip(attachments) {
            // Another site chose the name.
            let name = file.name.replace(|c: char| !c.is_alphanumeric() && c != '.', "_");
            documents.push((format!("附件/{number}-{name}"), file.bytes));
        }
        let own = tessera_site::Caller { is_confined: true, ..caller };
        let locations = self.answer(self.site.pinned_evidence().locations(&own, &case))?;
        documents.extend(super::evidence::documents(&locations));
        // Counted in what is exported, since more may have arrived meanwhile.
        let exported = BTreeSet::from_iter(copies.iter().flatten().map(|it| it.hash));
        let mut manifests = locations.iter().filter_map(|it| it.manifest.as_ref());
        let is_whole = manifests.all(|it| tessera_site::catalogue::copies::hashes(it).is_subset(&exported));
        let folder = if is_whole { "阅片时影像" } else { "阅片时影像（不完整）" };
        let read = (1_u32..).zip(copies).map(|(number, objects)| (format!("{folder}/{number}"), objects));
        let images = read.chain([("现存影像".to_owned(), study)]).collect();
        Ok(EvidenceFiles { number: case.number(), documents, images })
    }
}
