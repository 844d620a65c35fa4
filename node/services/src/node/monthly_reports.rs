//! The operations on monthly reports.

use data_encoding::BASE64;
use tessera_api::monthly_reports::{
    MonthlyReport, MonthlyReportApi, MonthlyReportCheck, MonthlyReportFile, NewMonthlyReport,
};
use tessera_api::paging::{Page, Window};
use tessera_api::{Error, Result};
use tessera_base::internal::spawn_blocking;
use tessera_dicom::report::typeset::TypesetError;
use tessera_site::SiteError;
use tessera_site::features::monthly_report::{Document, MonthlyReportError};
use tessera_site::features::overview::{Area, parse_month};
use tessera_table::writer::as_read;

use super::Context;
use super::lists::{page, paging};
use crate::reporting::monthly;

const WORKBOOK_TYPE: &str = "application/vnd.openxmlformats-officedocument.spreadsheetml.sheet";

fn subject(area: Option<String>, month: &str) -> Result<(Option<Area>, u32), SiteError> {
    Ok((area.filter(|it| !it.is_empty()).map(|it| it.parse::<Area>()).transpose()?, parse_month(month)?))
}

fn pdf(document: &Document) -> Result<Vec<u8>> {
    monthly::pdf(document).map_err(|error| match error {
        TypesetError::NoFont => {
            Error::refused("the node has no Chinese font for PDF reports; install fonts-wqy-microhei")
        }
        error => Error::internal(error),
    })
}

fn render(document: &Document, format: Option<&str>) -> Result<MonthlyReportFile> {
    let extension = format.unwrap_or("pdf");
    let (media_type, bytes) = match extension {
        "pdf" => ("application/pdf", pdf(document)?),
        "xlsx" => (WORKBOOK_TYPE, monthly::workbook(document).map_err(Error::internal)?),
        _ => return Err(Error::invalid("format", "a monthly report is a pdf or an xlsx file")),
    };
    let name = document.subtitle.replace(|it: char| it.is_ascii() && !it.is_ascii_alphanumeric(), "-");
    Ok(MonthlyReportFile::new(format!("监管月报-{name}.{extension}"), media_type.into(), BASE64.encode(&bytes)))
}

impl MonthlyReportApi for Context {
    fn list_monthly_reports(&self, window: Window) -> Result<Page<MonthlyReport>> {
        let found = self.site().monthly_reports.page(paging(&window)?)?;
        Ok(page(found.items.into_iter().map(MonthlyReport::from), found.next))
    }

    async fn issue_monthly_report(&self, body: NewMonthlyReport) -> Result<MonthlyReport> {
        let (area, month) = subject(body.area, &body.month)?;
        Ok(self.site().monthly_reports.issue(&self.caller, area, month).await?.into())
    }

    fn monthly_report_file(&self, number: String, format: Option<String>) -> Result<MonthlyReportFile> {
        let number = number.parse().map_err(|_| SiteError::from(MonthlyReportError::NotFound))?;
        render(&self.site().monthly_reports.document(number)?, format.as_deref())
    }

    async fn preview_monthly_report(
        &self,
        area: Option<String>,
        month: String,
        format: Option<String>,
    ) -> Result<MonthlyReportFile> {
        let (area, month) = subject(area, &month)?;
        let document = self.site().monthly_reports.preview(&self.caller, area, month).await?;
        spawn_blocking(move || render(&document, format.as_deref())).await?
    }

    fn verify_monthly_report(&self, number: u64) -> Result<MonthlyReportCheck> {
        Ok(self.site().monthly_reports.verify(&self.caller, number)?.into())
    }

    fn verify_monthly_workbook(&self, file: String) -> Result<MonthlyReportCheck> {
        let file = BASE64.decode(file.as_bytes()).map_err(|error| Error::invalid("file", error))?;
        if !file.starts_with(b"PK") {
            return Err(SiteError::from(MonthlyReportError::NotAReport).into());
        }
        if tessera_table::may_disguise_values(&file).map_err(Error::refused)? {
            return Err(Error::refused(
                "the workbook has hidden rows or columns, pictures or formats that can disguise its values; \
                 remove them, or download the report again",
            ));
        }
        let sheets = monthly::read_workbook(file).map_err(Error::refused)?;
        Ok(self.site().monthly_reports.verify_sheets(&self.caller, sheets, as_read)?.into())
    }
}
