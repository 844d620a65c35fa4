//! The operations on reports. Reading one needs the caller's access checks.

use tessera_api::Result;
use tessera_api::quality::{
    AlgorithmChange, Algorithms, AttachedReport, NewReport, Report, ReportApi, ReportQuery, ReportStanding,
    ReportWithdrawal, StudyToMove, WithdrawnReports,
};
use tessera_policy::Role;
use tessera_site::internal::note_reports_read;

use super::Context;

impl ReportApi for Context {
    async fn attach_report(&self, report: NewReport) -> Result<AttachedReport> {
        self.operations.attach_report(report).await
    }

    async fn withdraw_report(&self, withdrawal: ReportWithdrawal) -> Result<WithdrawnReports> {
        self.operations.withdraw_report(withdrawal).await
    }

    async fn name_algorithms(&self, change: AlgorithmChange) -> Result<Algorithms> {
        self.require_single_site()?;
        let names = self.site().reports.name_algorithms(&self.caller, &change.add, &change.remove).await?;
        Ok(Algorithms { names: names.into_iter().collect() })
    }

    async fn reports_to_move(&self, asked: StudyToMove) -> Result<Vec<Report>> {
        self.operations.reports_to_move(asked.study.trim()).await
    }

    async fn read_reports(&self, query: ReportQuery) -> Result<Vec<Report>> {
        let patient = query.patient.trim().to_owned();
        let study = query.study.trim().to_owned();
        let mut reports = self.operations.reports(&self.access, query).await?;
        self.operations.compare_reports(&patient, &mut reports)?;
        self.note_read(&study, &reports).await;
        Ok(reports)
    }
}

impl Context {
    /// A program's request is nobody's reading. After a failure the reports are still shown, and stay new.
    async fn note_read(&self, study: &str, reports: &[Report]) {
        let current = reports.iter().filter(|report| report.standing == Some(ReportStanding::Current));
        let sops = Vec::from_iter(current.map(|report| report.sop_instance_uid.clone()));
        if sops.is_empty() || !self.caller.is_confined || self.caller.role == Role::Service {
            return;
        }
        if let Err(error) = note_reports_read(self.site(), &self.caller, study, &sops).await {
            tracing::warn!(%error, "failed to note that a report was read");
        }
    }
}
