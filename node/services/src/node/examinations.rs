//! A hospital's own repeated examinations.

use tessera_api::examinations::{ExaminationApi, ExaminationCase, ExaminationSearch, ExaminationStatistics};
use tessera_api::paging::{Page, Window};
use tessera_api::{Error, Result};
use tessera_clinical::Day;
use tessera_site::features::examinations::CaseFilter;

use super::Context;
use super::lists::{page, paging};

fn parse_month(text: &str) -> Result<u32> {
    let first_day = Day::parse(&format!("{}-1", text.trim()));
    first_day.map(Day::month).ok_or_else(|| Error::invalid("month", "write a month as YYYY-MM"))
}

impl ExaminationApi for Context {
    fn examination_statistics(&self, month: Option<String>) -> Result<ExaminationStatistics> {
        Ok(self.site().examinations.figures(&self.caller, month.as_deref().map(parse_month).transpose()?)?.into())
    }

    async fn search_examinations(&self, body: ExaminationSearch, window: Window) -> Result<Page<ExaminationCase>> {
        let mut filter = CaseFilter::default();
        filter.month = body.month.as_deref().map(parse_month).transpose()?;
        (filter.outcome, filter.department, filter.user) = (body.outcome.map(Into::into), body.department, body.user);
        let found = self.site().examinations.cases(&self.caller, filter, paging(&window)?).await?;
        Ok(page(found.items.into_iter().map(ExaminationCase::from), found.next))
    }
}
