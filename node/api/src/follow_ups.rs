//! The examinations that a hospital's reports advise.

use serde::{Deserialize, Serialize};
use tessera_site::features::follow_ups::Listed;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::paging::{Page, Window};
use crate::patient_details::PatientDetails;
use crate::rows::RowFindings;
use crate::states::states;

operations! {
    /// The caller's own site only.
    pub trait FollowUpApi {
        /// List follow-ups. Open ones begin with the longest overdue, and the others with the newest.
        #[http(Post "/follow-ups/search", Decisions)]
        async fn search_follow_ups(body: FollowUpSearch, window: Window) -> Page<FollowUp>;

        /// Plan, take over, acknowledge, end or resume a follow-up.
        #[http(Post "/follow-ups/steps", Decisions)]
        async fn take_follow_up_step(body: FollowUpStep) -> ();

        /// Whether the site tracks follow-ups.
        #[http(Get "/follow-ups/settings", Administration)]
        blocking fn follow_up_settings() -> FollowUpSettings;

        /// Begin or end the tracking of new reports' advice.
        #[http(Post "/follow-ups/settings", Administration)]
        async fn set_follow_up_settings(body: FollowUpSettings) -> ();
    }
}

states! {
    /// `done` waits for a doctor's acknowledgement, and `undated` for a date.
    FollowUpList { Open, Undated, Done, Closed }
    FollowUpAction { Plan, TakeOver, Acknowledge, End, Resume }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FollowUpSearch {
    pub list: FollowUpList,
    /// The whole site's, rather than the caller's and those without a doctor.
    #[serde(default)]
    pub all: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FollowUpStep {
    pub study_uid: String,
    pub id: String,
    pub action: FollowUpAction,
    /// For `plan`, as YYYY-MM-DD. What is left out stays.
    pub due: Option<String>,
    /// For `plan`, a catalogue code.
    pub item: Option<String>,
    /// For `plan`, the patient's mobile number, or an empty text for no reminder.
    pub phone: Option<String>,
    /// For `end`, at most 200 characters.
    pub reason: Option<String>,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct FollowUpSettings {
    pub enabled: bool,
    #[serde(default)]
    pub sends_texts: bool,
    /// The node has an SMS gateway with a template for reminders. A request cannot change it.
    #[serde(default)]
    pub has_gateway: bool,
}

#[derive(Serialize, ToSchema)]
#[non_exhaustive]
pub struct FollowUpExamination {
    pub site: String,
    pub study_uid: String,
    pub date: String,
    /// It came after the window.
    pub is_late: bool,
    pub has_report: bool,
}

/// Dates are YYYY-MM-DD.
#[derive(Serialize, ToSchema)]
#[non_exhaustive]
pub struct FollowUp {
    /// The study whose report has the advice.
    pub study_uid: String,
    /// Unique within that study.
    pub id: String,
    pub study_date: String,
    /// The identifier to search for.
    pub patient: String,
    pub patient_name: String,
    /// The patient in the study with the advice.
    pub person: Option<PatientDetails>,
    /// If so, `advice`, `items` and `ended` are empty.
    pub is_sensitive: bool,
    /// Empty if a person has to read the report.
    pub advice: String,
    /// Catalogue codes.
    pub items: Vec<String>,
    pub from: Option<String>,
    pub due: Option<String>,
    pub until: Option<String>,
    pub is_overdue: bool,
    /// Empty if nobody is responsible.
    pub doctor: String,
    pub doctor_name: String,
    pub phone: String,
    /// `waiting`, `sent`, `failed` or `missed`.
    pub reminder: String,
    /// Why a doctor has ended it.
    pub ended: Option<String>,
    /// Null also if the caller may not see it.
    pub performed: Option<FollowUpExamination>,
    /// Any of `unchecked`, `no-item`, `unlinked`, `in-doubt`, `incomplete` and `other-item`.
    pub missing: Vec<String>,
    /// What the study with the advice has found. Null if that may not be quoted.
    pub earlier: Option<RowFindings>,
    /// What `performed` has found. Null if that may not be quoted, as for another site's study.
    pub result: Option<RowFindings>,
}

impl From<Listed> for FollowUp {
    fn from(listed: Listed) -> Self {
        let it = listed.follow_up;
        Self {
            study_uid: it.study,
            id: it.id,
            study_date: it.examined.to_string(),
            patient: it.patient.reveal_command_form(),
            patient_name: listed.study.description.patient_name,
            person: None,
            is_sensitive: listed.is_sensitive,
            advice: it.quote,
            items: it.items,
            from: it.window.map(|it| it.from.to_string()),
            due: it.window.map(|it| it.due.to_string()),
            until: it.window.map(|it| it.until.to_string()),
            is_overdue: listed.is_overdue,
            doctor: it.doctor,
            doctor_name: listed.doctor_name,
            phone: it.phone,
            reminder: <&str>::from(it.reminder).to_owned(),
            ended: it.ended,
            performed: listed.performed.map(|it| FollowUpExamination {
                site: it.site.to_string(),
                study_uid: it.study,
                date: it.day.to_string(),
                is_late: it.is_late,
                has_report: it.has_report,
            }),
            missing: listed.lacks.into_iter().map(|it| <&str>::from(it).to_owned()).collect(),
            earlier: None,
            result: None,
        }
    }
}
