//! Why a study has no report.

use tessera_api::Result;
use tessera_api::internal::{MissingReport, MissingReportApi, MissingReportCause};
use tessera_base::time::rfc3339;
use tessera_site::features::audit::AuditGap;
use tessera_site::internal::{ReportFate, missing_reports};

use super::Operations;

fn lost_in(period: AuditGap, cause: MissingReportCause) -> MissingReport {
    MissingReport {
        cause: Some(cause),
        lost_from: period.from.map(|time| rfc3339(time.0)),
        lost_until: Some(rfc3339(period.until.0)),
    }
}

impl MissingReportApi for Operations {
    fn missing_report(&self, study: String) -> Result<MissingReport> {
        let fate = self.answer(missing_reports(&self.site).fate(&self.caller(), &study))?;
        Ok(match fate {
            None => MissingReport::default(),
            Some(ReportFate::Withdrawn) => {
                MissingReport { cause: Some(MissingReportCause::Withdrawn), ..MissingReport::default() }
            }
            Some(ReportFate::Lost(period)) => lost_in(period, MissingReportCause::Lost),
            Some(ReportFate::PossiblyLost(period)) => lost_in(period, MissingReportCause::PossiblyLost),
        })
    }
}
