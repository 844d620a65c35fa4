//! The lists whose rows say what a report has found.

use tessera_api::Result;
use tessera_api::internal::{
    CaseListView, DirectFindingListView, HistoryView, PatientFindingsQuery, RecentResult, ReferralRow, RowApi,
    TodaysPatientsView, WaitingCasesView,
};
use tessera_api::paging::{Page, Window};
use tessera_api::patients::{HistoryRequest, PatientApi};
use tessera_api::pool::CaseSearch;
use tessera_api::referrals::ReferralSearch;
use tessera_base::internal::spawn_blocking;

use super::Context;
use super::lists::{page, paging};

impl RowApi for Context {
    async fn waiting_cases(&self) -> Result<WaitingCasesView> {
        self.operations.waiting_rows().await
    }

    async fn search_cases(&self, body: CaseSearch) -> Result<CaseListView> {
        self.operations.case_rows(body).await
    }

    async fn referral_pages(&self, body: ReferralSearch, window: Window) -> Result<Page<ReferralRow>> {
        let found = self.site().exchange.referrals.page(&self.caller, &body.patient, paging(&window)?).await?;
        let operations = self.operations.clone();
        let rows = spawn_blocking(move || operations.referral_rows(&found.items)).await??;
        Ok(page(rows, found.next))
    }

    async fn todays_patients(&self) -> Result<TodaysPatientsView> {
        self.operations.todays_rows().await
    }

    async fn patient_findings(&self, body: PatientFindingsQuery) -> Result<Vec<RecentResult>> {
        self.operations.patient_finding_rows(&body.patient).await
    }

    async fn direct_findings(&self, all: Option<bool>, cursor: Option<String>) -> Result<DirectFindingListView> {
        self.operations.direct_finding_rows(all == Some(true), cursor).await
    }

    async fn history(&self, body: HistoryRequest) -> Result<HistoryView> {
        let patient = body.patient.clone();
        let history = PatientApi::history(self, body).await?;
        let operations = self.operations.clone();
        spawn_blocking(move || operations.history_view(history, &patient)).await?
    }
}
