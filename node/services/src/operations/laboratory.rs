//! Laboratory results and pathology reviews.

use tessera_api::laboratory::{
    LabResult, LaboratoryApi, NewPathologyReview, PathologyReview, PathologyVerdict, StudyResults,
};
use tessera_api::{Error, Result};
use tessera_base::time::rfc3339;
use tessera_site::Caller;
use tessera_site::catalogue::StudyRecord;
use tessera_site::features::laboratory::{self as service, Laboratory, Verdict};
use tessera_site::features::recognition::OrderCheck;

use super::Operations;

impl LaboratoryApi for Operations {
    async fn study_results(&self, study: String) -> Result<StudyResults> {
        let study = self.study_with_results(&study)?;
        let (results, review) = self.answer(self.laboratory().read(&self.caller(), &study).await)?;
        let review = review.map(|it| PathologyReview {
            conclusion: self.lab_result(it.conclusion),
            verdict: it.verdict.into(),
            by: it.by,
            time: rfc3339(it.at.0),
            outdated: it.is_outdated,
        });
        let may_lack_results = !results.is_empty() && self.answer(self.laboratory().may_lack_results(&study))?;
        Ok(StudyResults { results: self.lab_results(results), review, may_lack_results })
    }

    async fn review_pathology(&self, study: String, body: NewPathologyReview) -> Result<StudyResults> {
        let verdict = match body.verdict {
            PathologyVerdict::Agrees => Verdict::Agrees,
            PathologyVerdict::PartlyAgrees => Verdict::PartlyAgrees,
            PathologyVerdict::Disagrees => Verdict::Disagrees,
        };
        let record = self.study_with_results(&study)?;
        let service = self.consultations().report_data();
        if !self.answer(service.review(&self.caller(), &record, &body.result, verdict).await)? {
            return Err(Error::invalid("result", "choose a final pathology conclusion of this patient"));
        }
        self.study_results(study).await
    }
}

impl Operations {
    fn laboratory(&self) -> &Laboratory {
        &self.consultations().laboratory
    }

    fn study_with_results(&self, uid: &str) -> Result<StudyRecord> {
        let study = self.answer(self.laboratory().own_study(&self.caller(), uid))?;
        study.ok_or_else(|| Error::invalid("study", "this hospital has no study with this UID"))
    }

    pub(super) async fn kidney_results(
        &self,
        caller: &Caller,
        check: &OrderCheck,
        text: &str,
    ) -> Result<Option<Vec<LabResult>>> {
        let item = check.item.as_ref().map_or(text, |it| it.code.as_str());
        let results = self.answer(self.laboratory().kidney(caller, &check.patient, item).await)?;
        Ok(results.map(|it| self.lab_results(it)))
    }

    pub(super) fn lab_results(&self, results: Vec<service::LabResult>) -> Vec<LabResult> {
        results.into_iter().map(|it| self.lab_result(it)).collect()
    }

    pub(super) fn lab_result(&self, it: service::LabResult) -> LabResult {
        let [year, month, day, hour, minute] =
            [0..4, 4..6, 6..8, 8..10, 10..12].map(|range| it.observed.get(range).unwrap_or_default());
        LabResult {
            id: it.key(),
            observed: format!("{year}-{month}-{day} {hour}:{minute}"),
            age_days: self.site.quality.standards.today().ok().and_then(|today| it.age_days(today)).map(|it| it.max(0)),
            kind: it.kind.into(),
            status: it.status.into(),
            name: it.name,
            value: it.value,
            unit: it.unit,
            range: it.range,
            flag: it.flag,
        }
    }
}
