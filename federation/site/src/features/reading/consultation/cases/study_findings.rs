//! A study's critical findings, wherever they were raised, as rows and reports word them.

use tessera_clinical::internal::label;
use tessera_consensus::UnixMillis;

use super::Cases;
use crate::features::consultation::findings::{self, DirectFinding, FindingChange};
use crate::features::consultation::{Case, Critical, IssuedReport};
use crate::{Caller, Result};

/// Stands in a report for a finding that was withdrawn after signing, which the report's text may still rely on.
pub const WITHDRAWN_SINCE: &str = "【危急值已撤回】本报告签发后，该检查有危急值已撤回或经复核否定，请向检查医院核实。";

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

    /// For the row of somebody who may read the report. Only the typed text has the side.
    pub(super) fn label(&self) -> String {
        let typed = label(&self.text);
        if typed.is_empty() {
            self.name.clone()
        } else if self.is_free_text() || typed.contains(&self.name) {
            typed
        } else {
            format!("{}（{typed}）", self.name)
        }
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

    /// What the requesting site knows of the case's study besides: findings without a case, and those of its other
    /// cases. The oldest first. A case whose study has moved to another patient neither gets nor gives any.
    pub(crate) fn outside_findings(&self, caller: &Caller, case: &Case) -> Result<Vec<StudyFinding>> {
        if !case.is_requested_by(caller) || self.concealed(caller, case).is_some() || self.study_of(case)?.is_none() {
            return Ok(Vec::new());
        }
        let uid = case.state.study().uid.as_str();
        let owner = case.state.owner();
        let direct = self.direct_findings(uid)?.into_iter().filter(|finding| finding.by.site == *owner);
        let mut all = Vec::from_iter(direct.map(StudyFinding::from));
        for other in self.book.with_study(uid)? {
            let is_about_study = other.state.study().uid.as_str() == uid && other.state.owner() == owner;
            if other.id() != case.id() && is_about_study && self.study_of(&other)?.is_some() {
                all.extend(other.state.critical.iter().map(StudyFinding::from));
            }
        }
        all.sort_by_key(|finding| finding.at);
        Ok(all)
    }

    /// The findings that were raised before a report and still stand, the oldest first, and a warning if one was
    /// withdrawn after it. A certificate signs none of them.
    pub(crate) fn report_findings(
        &self,
        caller: &Caller,
        case: &Case,
        report: &IssuedReport,
    ) -> Result<Vec<StudyFinding>> {
        let mut all = self.outside_findings(caller, case)?;
        all.retain(|finding| finding.at <= report.at);
        for entry in case.entries().take_while(|entry| entry.id != report.id) {
            let raised = case.state.critical.iter().find(|finding| finding.id == entry.id);
            all.extend(raised.map(StudyFinding::from));
        }
        for entry in case.entries() {
            if report.version.is_some() && entry.version_with_withdrawn_finding() == report.version {
                let text = WITHDRAWN_SINCE.to_owned();
                all.push(StudyFinding { code: String::new(), name: String::new(), text, at: entry.logged });
            }
        }
        all.sort_by_key(|finding| finding.at);
        Ok(all)
    }
}
