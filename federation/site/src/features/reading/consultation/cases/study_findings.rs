//! A study's critical findings, wherever they were raised, as rows and reports word them.

use tessera_clinical::internal::label;
use tessera_consensus::UnixMillis;

use super::Cases;
use crate::Result;
use crate::features::consultation::Critical;
use crate::features::consultation::findings::{self, DirectFinding, FindingChange};

pub struct StudyFinding {
    /// Empty for a finding that the list lacks.
    pub code: String,
    pub name: String,
    pub text: String,
    pub at: UnixMillis,
}

impl From<&Critical> for StudyFinding {
    fn from(finding: &Critical) -> Self {
        Self { code: finding.code.clone(), name: finding.name.clone(), text: finding.text.clone(), at: finding.at }
    }
}

impl From<DirectFinding> for StudyFinding {
    fn from(finding: DirectFinding) -> Self {
        Self { code: finding.code, name: finding.name, text: finding.text, at: finding.at }
    }
}

impl StudyFinding {
    /// Its name then says only that the list lacks it.
    fn is_free_text(&self) -> bool {
        self.code.is_empty() && !self.text.is_empty()
    }

    /// For the row of somebody who may read the report.
    pub(super) fn label(&self) -> String {
        if self.is_free_text() { label(&self.text) } else { self.name.clone() }
    }

    /// For a report.
    pub fn line(&self) -> String {
        if self.is_free_text() {
            return self.text.clone();
        }
        format!("{}：{}", self.name, self.text).trim_matches('：').to_owned()
    }
}

impl Cases {
    /// A study's findings without a case that still stand.
    pub(super) fn direct_findings(&self, study: &str) -> Result<Vec<DirectFinding>> {
        let mut all = findings::of_study(&self.store, study)?;
        all.retain(|finding| {
            let correction = finding.last(FindingChange::Withdrawn).or(finding.last(FindingChange::Disagreed));
            correction.is_none() && !finding.is_study_deleted()
        });
        Ok(all)
    }
}
