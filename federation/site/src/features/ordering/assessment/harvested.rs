//! Assesses harvested studies whose images are in the PACS, or did not all come from it.

use tessera_clinical::Outcome;
use tessera_clinical::facts::{Examination, ImageFacts};
use tessera_clinical::quality::{Check, Finding, Level, Report, Severity};

use super::{Assessor, Inspection};
use crate::Result;
use crate::catalogue::declared::{self, Job, Lane, Shortfall};
use crate::catalogue::{self, StudyRecord};

/// Says in a quality report that images are missing. It is no failure of whoever made them.
pub(super) fn with_shortfall(mut report: Report, shortfall: Option<Shortfall>) -> Report {
    let Some(Shortfall { held, expected }) = shortfall else { return report };
    let finding = Finding {
        rule: Check::Readable.name().to_owned(),
        level: Level::National,
        check: Check::Readable,
        severity: Severity::Warning,
        series: String::new(),
        images: expected.saturating_sub(held),
        message: format!("incomplete: the PACS sent {held} of {expected} objects, so the study cannot be recognised"),
        message_zh: format!("图像不完整：应有 {expected} 幅，现有 {held} 幅，该检查不可互认"),
    };
    report.findings.insert(0, finding);
    report.findings.sort_by_key(|it| it.severity);
    if report.outcome == Outcome::Pass {
        report.outcome = Outcome::Warning;
    }
    report
}

impl Assessor {
    /// What is known of a study without its images: enough to map it. An evicted one is retrieved for its check.
    pub(super) fn inspection_without_images(&self, study: &StudyRecord) -> Result<Inspection> {
        let uid = &study.description.study;
        if !study.is_declared() {
            self.catalogue.schedule(uid, Lane::Live, Job::default())?;
        }
        let series = catalogue::series_of(self.catalogue.view(), uid)?.into_iter().map(|it| it.description);
        let facts = Vec::from_iter(series.map(|it| ImageFacts {
            is_acquired_image: !matches!(&*it.modality, "SR" | "DOC" | "KO" | "PR"),
            modality: it.modality,
            study_description: study.description.study_description.clone(),
            series_description: it.series_description,
            body_part: it.body_part,
            ..ImageFacts::default()
        }));
        let (content, instances, device, technologist) = Default::default();
        Ok(Inspection { content, instances, examination: Examination::of(&facts), device, technologist, checked: None })
    }

    /// Whether the PACS has, or may yet get, images that no check has seen.
    pub(super) fn may_lack_images(&self, study: &StudyRecord) -> Result<bool> {
        let (view, uid) = (self.catalogue.view(), &study.description.study);
        Ok(study.is_declared() || declared::is_incomplete(view, uid)? || declared::is_arriving(view, uid)?)
    }
}
