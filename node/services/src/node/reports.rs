//! The operations on reports. Reading one needs the caller's access checks.

use tessera_api::Result;
use tessera_api::quality::{AttachedReport, NewReport, Report, ReportApi, ReportQuery};

use super::Context;

impl ReportApi for Context {
    async fn attach_report(&self, report: NewReport) -> Result<AttachedReport> {
        self.operations.attach_report(report).await
    }

    async fn read_reports(&self, query: ReportQuery) -> Result<Vec<Report>> {
        Ok(self.operations.reports(&self.access, query).await?)
    }
}
