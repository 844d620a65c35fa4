//! What the node's other crates need of this one. It is no part of the public interface, and may change at any time.

pub use crate::booking_list::{BookingListApi, BookingListView, BookingView};
pub use crate::cloud_import::{CloudImportApi, CloudTableContent, CloudTableFile, read_cloud_table};
pub use crate::intake_ages::{IntakeAgeApi, WithAge};
pub use crate::issuers::{IssuerApi, IssuerDecision, IssuerPreview, StatedIssuer, StatedIssuerState};
pub use crate::kept_messages::{KeptMessageApi, KeptMessageView, all_hl7_messages};
pub use crate::looks::{AccessReview, LookApi, LookConfirmation, SelfDeclaredAccess, UnusualVolume};
pub use crate::missing_reports::{MissingReport, MissingReportApi, MissingReportCause};
pub use crate::newborns::{HeldNumber, NewbornApi, NewbornCase, NewbornQuery, ParentsNumber};
pub use crate::order_meaning::{OrderMeaningApi, PromptMeaning};
pub use crate::origins::{NewOrigin, OUTSIDE_ITEM, OriginApi};
pub use crate::outside_findings::{OutsideFinding, OutsideFindingApi};
pub use crate::report_advice::{AdviceCheck, AdviceChoice, AdviceReview, ReportAdviceApi, ReviewedAdvice};
pub use crate::responsible_doctors::{FindingOpening, ResponsibleDoctor, ResponsibleDoctorApi, UnopenedFinding};
pub use crate::restorable::{Restorable, RestorableApi, restorable};
pub use crate::rows::{
    CaseListView, DirectFindingListView, GistRisk, HeldStudyRow, HistoryView, LostReportTask, PatientFindingsQuery,
    RecentResult, ReferralRow, RowApi, RowFindings, TodaysPatientsView, WaitingCasesView,
};
pub use crate::rule_proposals::{ProposedRule, ProposedRules, RuleProposalApi};
pub use crate::screening_forms::{
    ConditionAnswers, ConditionSheet, EnteredEgfr, PatientScreeningView, PlannedExamination, ScreeningAlert,
    ScreeningForm, ScreeningFormsApi, ScreeningListView, ScreeningQuestions, ScreeningSheetView,
};
pub use crate::screening_versions::{ScreeningLimit, ScreeningVersion, ScreeningVersions, ScreeningVersionsApi};
pub use crate::switches::{SiteSwitches, SwitchApi, SwitchChange, Switchboard, set_site_switches};
pub use crate::texted_films::{
    FilmSubscription, FilmSubscriptions, IssuedFilmSubscription, NewFilmSubscription, TextedFilmApi, UnsentFilm,
    UnsentFilmReason,
};

/// The status of a report that a send left out because its critical finding was withdrawn.
pub const WITHHELD_STATUS: &str = "withheld";
