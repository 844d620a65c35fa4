//! A regulator's monthly reports: issuing, downloading and verifying them.

use serde::{Deserialize, Serialize};
use tessera_base::time::rfc3339;
use tessera_site::features::monthly_report::{Difference, Report, Verification};
use tessera_site::features::overview::month_text;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::paging::{Page, Window};

/// Of a workbook to verify.
pub const WORKBOOK_BYTES_MAX: usize = 16 << 20;

operations! {
    /// Monthly reports.
    pub trait MonthlyReportApi {
        /// The reports that this node has issued, the newest first.
        #[socket("/oversight/reports")]
        #[http(Get "/oversight/reports", Statistics)]
        blocking fn list_monthly_reports(window: Window) -> Page<MonthlyReport>;

        /// Issue a report at a regulator's node. It cannot be changed or withdrawn.
        #[socket("/oversight/issue")]
        #[http(Post "/oversight/reports", Statistics)]
        async fn issue_monthly_report(body: NewMonthlyReport) -> MonthlyReport;

        /// An issued report, as `pdf` (the default) or `xlsx`.
        #[socket("/oversight/download")]
        #[http(Get "/oversight/reports/{number}/file?format", Statistics)]
        blocking fn monthly_report_file(number: String, format: Option<String>) -> MonthlyReportFile;

        /// The report of a month (YYYY-MM) as it would be issued now. A hospital gets its own rows.
        #[socket("/oversight/preview")]
        #[http(Get "/oversight/report-preview?area&month&format", Indicators)]
        async fn preview_monthly_report(area: Option<String>, month: String, format: Option<String>) -> MonthlyReportFile;

        /// Recompute a stored report from the ledger. There is no time limit.
        #[socket("/oversight/verify")]
        blocking fn verify_monthly_report(number: u64) -> MonthlyReportCheck;

        /// The same for a workbook in base64.
        #[socket("/oversight/verify-workbook")]
        blocking fn verify_monthly_workbook(file: String) -> MonthlyReportCheck;
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct NewMonthlyReport {
    /// As in the overview. Default: the regulator's scope.
    pub area: Option<String>,
    /// YYYY-MM.
    pub month: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct MonthlyReport {
    pub number: u64,
    pub area: String,
    /// In Chinese.
    pub area_name: String,
    pub month: String,
    /// The month had not ended at the checkpoint.
    pub provisional: bool,
    pub issued: String,
    pub issued_by: String,
    /// The version of the program that issued it.
    pub release: String,
    pub ledger_size: u64,
    pub ledger_root: String,
    pub sites: u32,
    pub findings: u64,
    pub restatements: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct MonthlyReportFile {
    pub name: String,
    pub media_type: String,
    /// In base64.
    pub file: String,
}

#[derive(Serialize, Deserialize)]
#[non_exhaustive]
pub struct MonthlyReportCheck {
    pub report: MonthlyReport,
    /// This node has a record of issuing it.
    pub stored: bool,
    /// Records that were counted from this node's marks, because their sealed bodies are gone.
    pub marks_used: u64,
    pub differences: Vec<MonthlyReportDifference>,
}

/// `row` and `column` are empty if a whole row or sheet is missing on one side.
#[derive(Serialize, Deserialize)]
#[non_exhaustive]
pub struct MonthlyReportDifference {
    pub sheet: String,
    pub line: Option<u64>,
    pub row: String,
    pub column: String,
    pub reported: Option<String>,
    pub recomputed: Option<String>,
}

impl NewMonthlyReport {
    pub const fn new(area: Option<String>, month: String) -> Self {
        Self { area, month }
    }
}

impl MonthlyReportFile {
    pub const fn new(name: String, media_type: String, file: String) -> Self {
        Self { name, media_type, file }
    }
}

impl From<Report> for MonthlyReport {
    fn from(Report { basis, area_name, is_provisional, sites, findings, restatements, .. }: Report) -> Self {
        Self {
            number: basis.number,
            area: basis.area,
            area_name,
            month: month_text(basis.month),
            provisional: is_provisional,
            issued: rfc3339(basis.issued.0),
            issued_by: basis.issued_by,
            release: basis.release,
            ledger_size: basis.checkpoint.size.0,
            ledger_root: basis.checkpoint.root.to_string(),
            sites,
            findings,
            restatements,
        }
    }
}

impl From<Verification> for MonthlyReportCheck {
    fn from(it: Verification) -> Self {
        let shown = |Difference { sheet, line, row, column, reported, recomputed, .. }| MonthlyReportDifference {
            sheet,
            line,
            row,
            column,
            reported,
            recomputed,
        };
        let differences = it.differences.into_iter().map(shown).collect();
        Self { report: it.report.into(), stored: it.is_stored, marks_used: it.marks_used, differences }
    }
}
