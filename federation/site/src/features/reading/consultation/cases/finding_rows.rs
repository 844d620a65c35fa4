//! Words critical findings for a patient's card and page, and for the task of one without a case.

use tessera_policy::Identifier;

use super::Cases;
use super::gists::{RowGist, StudyGist, may_read_gists};
use super::study_findings::StudyFinding;
use crate::catalogue::StudyRecord;
use crate::features::consultation::findings::DirectFinding;
use crate::ports::Images;
use crate::{Caller, Result};

/// A shorter patient ID or Latin name would match a measurement or a part of a word.
const NAME_BYTES_MIN: usize = 4;

/// A finding's text without the names and IDs of these patients, since its author wrote it about one of them.
fn without_patients(label: &str, patients: &[String]) -> String {
    let mut shown = label.to_owned();
    for part in patients.iter().flat_map(|patient| patient.split([' ', '='])) {
        let written = part.replace('^', "");
        if written.len() >= NAME_BYTES_MIN {
            shown = shown.replace(&written, "***");
        }
    }
    shown
}

impl Cases {
    /// The name and ID of each patient under whom a finding or a case of the study began, before it moved.
    fn former_patients(&self, caller: &Caller, study: &StudyRecord) -> Result<Vec<String>> {
        let uid = study.description.study.as_str();
        let mut former = Vec::new();
        for finding in self.direct_findings(uid)? {
            former.extend(finding.former_patients(study));
        }
        for case in self.book.with_study(uid)? {
            let is_about_study = case.state.study().uid.as_str() == uid && case.is_requested_by(caller);
            if is_about_study && self.is_misattributed(&case)? {
                former.push(format!("{} {}", case.state.patient.name, case.state.patient.id));
            }
        }
        Ok(former)
    }

    /// The results of those studies that the caller's site has made recently, the newest first. It blocks.
    pub(super) fn recent_gists(
        &self,
        caller: &Caller,
        studies: Vec<StudyRecord>,
        images: &dyn Images,
    ) -> Result<Vec<StudyGist>> {
        if !may_read_gists(caller) || self.accounts.is_restricted() {
            return Ok(Vec::new());
        }
        let mut results = Vec::new();
        for study in self.recent_studies(caller, studies)? {
            let Some(mut gist) = self.study_gist(caller, &study.description.study, images)? else { continue };
            let former = self.former_patients(caller, &study)?;
            for label in &mut gist.critical {
                *label = without_patients(label, &former);
            }
            results.push(StudyGist { study, gist, is_moved: !former.is_empty() });
        }
        Ok(results)
    }

    /// Those of the results behind a patient's row that have a critical finding, without their reports. It blocks.
    pub(crate) fn patient_findings(
        &self,
        caller: &Caller,
        patient: &Identifier,
        images: &dyn Images,
    ) -> Result<Vec<StudyGist>> {
        let mut results = self.recent_gists(caller, self.patients_studies(caller, patient)?, images)?;
        results.retain(|result| !result.gist.critical.is_empty());
        for result in &mut results {
            result.gist.report = None;
        }
        Ok(results)
    }

    /// What the row of a finding without a case says, by the rules for a case's row. It may block.
    pub(crate) fn finding_gist(&self, caller: &Caller, finding: &DirectFinding) -> Result<Option<RowGist>> {
        if !may_read_gists(caller) || finding.text.is_empty() {
            return Ok(None);
        }
        let study = finding.study.as_str();
        if !study.is_empty() && !self.is_quotable(study)? {
            return Ok(None);
        }
        let label = StudyFinding::from(finding.clone()).label();
        Ok(Some(RowGist { critical: vec![label], ..RowGist::default() }))
    }
}

#[cfg(test)]
mod tests {
    use super::without_patients;

    #[test]
    fn a_moved_findings_text_names_no_former_patient() {
        let former = ["ZHANG^SAN=张^三 20260107".to_owned(), "李四 30".to_owned()];
        for (label, expected) in [
            ("张三右侧气胸", "***右侧气胸"),
            ("患者20260107（李四）脑出血", "患者***（***）脑出血"),
            ("右侧气胸，肺压缩30%", "右侧气胸，肺压缩30%"),
        ] {
            assert_eq!(without_patients(label, &former), expected);
        }
    }
}
