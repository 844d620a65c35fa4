//! Signed reports as data: a search by field and category, the final diagnoses that are due, and each author's misses.
//!
//! A user finds only cases that they can open: their site's requests, and what they wrote or signed for other sites.

mod diagnoses;
mod index;
mod search;

use std::sync::Arc;

pub use search::{ListedReport, ReportFilter, ReportList};

use super::{Case, CaseBook, CaseWriter, Cases, Consultations};
use crate::Result;
use crate::features::consultation::wire::Source;
use crate::store::Store;

pub struct ReportData {
    cases: Arc<Cases>,
    book: Arc<CaseBook>,
    writer: Arc<CaseWriter>,
    store: Arc<Store>,
}

impl Consultations {
    pub fn report_data(&self) -> Arc<ReportData> {
        let (cases, book) = (self.cases.clone(), self.book.clone());
        Arc::new(ReportData { writer: cases.writer.clone(), store: cases.store.clone(), cases, book })
    }
}

impl ReportData {
    /// Whether a case's study is still its patient's. Another node knows what the owner has logged.
    fn stands(&self, case: &Case) -> Result<bool> {
        if case.is_own() {
            return Ok(self.cases.reported_study(case)?.is_some());
        }
        Ok(!case.state.is_moved && case.state.study().source != Source::Withdrawn)
    }
}
