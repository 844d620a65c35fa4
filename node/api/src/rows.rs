//! The lists whose rows say what a report has found.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use tessera_clinical::internal::Risk;
use tessera_site::internal::RowGist;
use utoipa::ToSchema;

use crate::consultation::CaseList;
use crate::critical_findings::DirectFindingList;
use crate::history::HistoryDone;
use crate::operation::operations;
use crate::paging::{Page, Window};
use crate::patients::{HistoryRequest, TodaysPatients};
use crate::pool::CaseSearch;
use crate::referrals::{ReferralSearch, ReferralSummary};
use crate::states::states;
use crate::work::WaitingCases;

operations! {
    /// Lists of cases, referrals and patients, with the gists of their reports.
    pub trait RowApi {
        /// The caller's assignments and requests that need attention, and the first cases of the pool.
        #[http(Get "/consultations/waiting", Consultations)]
        async fn waiting_cases() -> WaitingCasesView;

        /// Up to 50 cases of a list that match a filter. A page of closed cases may be short although more follow.
        #[http(Post "/consultations/search", Consultations)]
        async fn search_cases(body: CaseSearch) -> CaseListView;

        /// This site's referrals in both directions, the most pressing first.
        #[http(Post "/patient-referrals/search/pages", Readings)]
        async fn referral_pages(body: ReferralSearch, window: Window) -> Page<ReferralRow>;

        /// The patients of the caller's open encounters and of today's orders, the latest first.
        #[http(Get "/patients/today", Decisions)]
        async fn todays_patients() -> TodaysPatientsView;

        /// The critical findings of this site's recent studies of a patient, the newest study first. No report is quoted.
        #[http(Post "/patients/critical-findings", Decisions)]
        async fn patient_findings(body: PatientFindingsQuery) -> Vec<RecentResult>;

        /// This site's findings that wait for a doctor, or all of them: 50 at a time, the newest first.
        #[http(Get "/critical-findings?all&cursor", Consultations)]
        async fn direct_findings(all: Option<bool>, cursor: Option<String>) -> DirectFindingListView;

        /// List a patient's studies at all sites.
        #[http(Post "/patients/history", Patients)]
        async fn history(body: HistoryRequest) -> HistoryView;
    }
}

states! {
    /// It is judged by the wording, so `unmarked` does not mean normal.
    GistRisk from Risk { Serious, Abnormal, Unmarked }
}

/// What a row says of a report. A sensitive study has none.
#[derive(Serialize, ToSchema)]
pub struct RowFindings {
    /// The statement that decided the risk. Null without a signed report whose conclusion can be read.
    pub quote: Option<String>,
    pub risk: Option<GistRisk>,
    /// The critical findings, acknowledged or not: the name of a listed one, and the start and the sides of its text.
    pub critical: Vec<String>,
    /// YYYYMMDD of a case's examination. Null in other rows.
    pub study_date: Option<String>,
}

impl From<RowGist> for RowFindings {
    fn from(RowGist { report, mut critical, study_date }: RowGist) -> Self {
        critical.sort();
        critical.dedup();
        let (quote, risk) = report.map(|report| (report.quote, report.risk.into())).unzip();
        Self { quote, risk, critical, study_date }
    }
}

#[derive(Serialize, ToSchema)]
pub struct WaitingCasesView {
    #[serde(flatten)]
    pub cases: WaitingCases,
    /// The IDs of the listed cases whose study's report a restore has lost.
    pub lost_reports: Vec<String>,
    /// Up to 50 other lost reports that the caller has to know of or to sign again.
    pub lost_report_tasks: Vec<LostReportTask>,
    /// By case ID.
    pub findings: BTreeMap<String, RowFindings>,
    /// The IDs of the cases whose report the caller has to correct, because its critical finding was withdrawn.
    pub to_correct: Vec<String>,
}

#[derive(Serialize, ToSchema)]
pub struct LostReportTask {
    pub study_uid: String,
    /// Opens the patient's history. Null if the study is nobody's.
    pub patient: Option<String>,
    pub patient_name: String,
    pub patient_id: String,
    /// YYYYMMDD.
    pub study_date: String,
    pub description: String,
    /// The ID of the study's newest case, unless that was lost too.
    pub case: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct HistoryView {
    #[serde(flatten)]
    pub history: HistoryDone,
    /// The UIDs of the studies here whose report a restore has lost, whatever their `assessment` says.
    pub lost_reports: Vec<String>,
    /// This hospital's studies with the patient's ID that are not listed, because they may be a child's. Newest first.
    pub held_studies: Vec<HeldStudyRow>,
}

/// A study that awaits the identity review.
#[derive(Serialize, ToSchema)]
pub struct HeldStudyRow {
    /// The identifier whose history lists it.
    pub patient: String,
    pub study_date: String,
    pub modalities: Vec<String>,
}

#[derive(Serialize, ToSchema)]
pub struct CaseListView {
    #[serde(flatten)]
    pub cases: CaseList,
    /// The IDs of the listed cases whose study's report a restore has lost.
    pub lost_reports: Vec<String>,
    /// By case ID.
    pub findings: BTreeMap<String, RowFindings>,
    /// The IDs of the cases whose report the caller has to correct, because its critical finding was withdrawn.
    pub to_correct: Vec<String>,
}

#[derive(Serialize, ToSchema)]
pub struct ReferralRow {
    #[serde(flatten)]
    pub summary: ReferralSummary,
    pub findings: Option<RowFindings>,
    /// When the result was returned.
    pub completed: Option<String>,
}

#[derive(Serialize, ToSchema)]
pub struct TodaysPatientsView {
    #[serde(flatten)]
    pub list: TodaysPatients,
    /// Each `patient` for whom a restore has lost one of this site's reports.
    pub lost_reports: Vec<String>,
    /// By `patient`: the gravest result among this site's studies of the last 14 days.
    pub results: BTreeMap<String, RecentResult>,
}

#[derive(Serialize, ToSchema)]
pub struct RecentResult {
    /// YYYYMMDD.
    pub study_date: String,
    pub modalities: Vec<String>,
    pub description: String,
    pub findings: RowFindings,
    /// The findings were made while the study was filed under another patient.
    pub moved: bool,
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatientFindingsQuery {
    /// As for the patient's history.
    pub patient: String,
}

#[derive(Serialize, ToSchema)]
pub struct DirectFindingListView {
    #[serde(flatten)]
    pub list: DirectFindingList,
    /// By the finding's ID.
    pub findings: BTreeMap<String, RowFindings>,
}
