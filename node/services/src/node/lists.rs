//! Pages of the lists that grow for years.

use tessera_api::access::{BreakGlassCase, OfferedStudy, RestrictedQuery};
use tessera_api::algorithms::AlgorithmJob;
use tessera_api::consultation::CaseChanges;
use tessera_api::lists::ListApi;
use tessera_api::merges::{MergeSearch, PatientMerge};
use tessera_api::paging::{Page, Window};
use tessera_api::quality::{Assignment, StudyQuality};
use tessera_api::referrals::{ReferralSearch, ReferralSummary};
use tessera_api::{Error, Result};
use tessera_site::catalogue::algorithms::Task;
use tessera_site::store::{Cursor, Paging};

use super::{Context, algorithms, merges};

pub(super) fn paging(window: &Window) -> Result<Paging> {
    let after = window.cursor.as_deref().map(str::parse).transpose();
    Ok(Paging::new(after.map_err(|_| Error::invalid("cursor", "invalid cursor"))?, window.limit))
}

pub(super) fn page<T>(items: impl IntoIterator<Item = T>, next: Option<Cursor>) -> Page<T> {
    Page { items: Vec::from_iter(items), next: next.map(|it| it.to_string()), truncated: false }
}

impl ListApi for Context {
    async fn review_queue(&self, all: Option<bool>, window: Window) -> Result<Page<BreakGlassCase>> {
        let found =
            self.site().access.break_glass.queue_page(&self.caller, all == Some(true), paging(&window)?).await?;
        Ok(page(found.items.into_iter().map(|it| self.operations.case_shown(it)), found.next))
    }

    async fn consultation_changes(&self, after: Option<u32>, critical: Option<bool>) -> Result<CaseChanges> {
        self.operations.case_changes(after, critical == Some(true)).await
    }

    async fn list_merges(&self, body: MergeSearch, window: Window) -> Result<Page<PatientMerge>> {
        let found = self.site().feeds.merges.page(&self.caller, body.patient.as_deref(), paging(&window)?).await?;
        Ok(page(found.items.into_iter().map(merges::shown), found.next))
    }

    fn assignment_pages(&self, window: Window) -> Result<Page<Assignment>> {
        let found = self.site().exchange.peer_review.page(&self.caller, paging(&window)?)?;
        Ok(page(self.operations.assignments_shown(found.items)?, found.next))
    }

    async fn referral_pages(&self, body: ReferralSearch, window: Window) -> Result<Page<ReferralSummary>> {
        let Page { items, next, truncated } = tessera_api::internal::RowApi::referral_pages(self, body, window).await?;
        Ok(Page { items: items.into_iter().map(|row| row.summary).collect(), next, truncated })
    }

    async fn restricted_pages(&self, body: RestrictedQuery, window: Window) -> Result<Page<OfferedStudy>> {
        let (found, truncated) = self.operations.restricted_page(body, paging(&window)?).await?;
        Ok(Page { truncated, ..page(found.items.into_iter().map(OfferedStudy::from), found.next) })
    }

    async fn quality_pages(
        &self,
        date: Option<String>,
        result: Option<String>,
        window: Window,
    ) -> Result<Page<StudyQuality>> {
        let (items, next) = self.operations.quality_page(date, result, paging(&window)?).await?;
        Ok(page(items, next))
    }

    async fn algorithm_result_pages(&self, window: Window) -> Result<Page<AlgorithmJob>> {
        let found = self.site().algorithms().page(&self.caller, Task::Diagnosis, None, paging(&window)?).await?;
        Ok(page(found.items.into_iter().map(algorithms::job), found.next))
    }

    async fn algorithm_finding_pages(&self, window: Window) -> Result<Page<AlgorithmJob>> {
        let found = self.site().algorithms().page(&self.caller, Task::Quality, None, paging(&window)?).await?;
        Ok(page(found.items.into_iter().map(algorithms::job), found.next))
    }
}
