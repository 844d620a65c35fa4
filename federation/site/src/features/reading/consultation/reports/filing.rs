//! Files each signed report with its study, as a structured report and as a PDF.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;

use super::CaseReports;
use crate::Result;
use crate::catalogue::renditions::pdf_uid;
use crate::catalogue::{self, StudyRecord, retired};
use crate::delivery::{Blocks, Outcome};
use crate::features::consultation::{Case, Filing, report_uids};
use crate::ports::ImageError;

const SIGNATURE_POLL: Duration = Duration::from_secs(1);

/// Encodes and stores reports. Its errors name no patient.
pub trait ReportFiler: Send + Sync + 'static {
    /// One version as a PDF file.
    fn render<'a>(&'a self, case: &'a Case, version: u32) -> BoxFuture<'a, Result<Vec<u8>, ImageError>>;

    /// Adds one object to the study: the PDF if it is given, and otherwise the structured report.
    fn store<'a>(&'a self, report: &'a SignedReport, pdf: Option<Vec<u8>>) -> BoxFuture<'a, Result<(), ImageError>>;
}

#[non_exhaustive]
pub struct SignedReport {
    pub case: Arc<Case>,
    pub version: u32,
    /// The signed version that it replaces.
    pub predecessor: Option<u32>,
    pub study: StudyRecord,
}

impl CaseReports {
    /// The worker.
    pub async fn file_reports(self: Arc<Self>, filer: Arc<dyn ReportFiler>) -> Result<()> {
        self.writer.filings.queue.run(|it| self.file_report(&*filer, it)).await
    }

    /// A version that waits holds up no correction.
    pub(crate) async fn file_report(&self, filer: &dyn ReportFiler, filing: Arc<Filing>) -> Result<Outcome> {
        let Filing { case: id, version } = *filing;
        let stands = |case: &Arc<Case>| case.state.version(version).is_some_and(|it| !it.is_withdrawn);
        let Some(case) = self.cases.revalidate(&id)?.filter(stands) else { return Ok(Outcome::Done) };
        self.cases.replace_lost_versions(&case, version)?;
        if self.signing.awaits_signature(&case, version) {
            return Ok(Outcome::postponed(Blocks::Nothing, SIGNATURE_POLL));
        }
        let [lacks_text, lacks_pdf] = self.unfiled(&case, version)?;
        let pdf = if lacks_pdf { Some(filer.render(&case, version).await) } else { None };
        // The study may have been moved to another patient a moment ago.
        let Some(study) = self.cases.study_of(&case)? else { return Ok(Outcome::Done) };
        // Its correction was withdrawn before it was filed, so it would be current. The filer stores nothing barred.
        let withdrawn = case.state.reports.iter().find(|it| it.is_withdrawn && it.version > Some(version));
        if let Some(later) = withdrawn.filter(|_| lacks_text) {
            let text = report_uids(id, version).1;
            for sop in [pdf_uid(&text), text] {
                self.catalogue.replay_withdrawal((study.description.study.clone(), sop), later.at.0)?;
            }
        }
        let signed = case.state.reports.iter().filter(|it| it.signer.is_some()).filter_map(|it| it.version);
        let report = SignedReport { predecessor: signed.filter(|it| *it < version).max(), case, version, study };
        let mut stored = match pdf {
            Some(Ok(pdf)) => filer.store(&report, Some(pdf)).await,
            other => other.transpose().map(drop),
        };
        // The text is filed even if the PDF has to wait, as for a font.
        if lacks_text {
            stored = filer.store(&report, None).await.and(stored);
        }
        Ok(stored.err().map_or(Outcome::Done, |error| Outcome::failed(Blocks::Nothing, format!("{id}: {error}"))))
    }

    /// Whether the structured report and the PDF are yet to be stored. What has left the study does not return.
    fn unfiled(&self, case: &Case, version: u32) -> Result<[bool; 2]> {
        let (view, study, text) =
            (self.catalogue.view(), case.state.study().uid.as_str(), report_uids(case.id(), version).1);
        let lacks = |sop: &str| -> Result<bool> {
            let has_left = retired::is_barred(view, study, &text)? || retired::is_barred(view, study, sop)?;
            Ok(!has_left && catalogue::object(view, sop)?.is_none())
        };
        Ok([lacks(&text)?, lacks(&pdf_uid(&text))?])
    }
}
