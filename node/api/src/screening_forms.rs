//! Screening with the questions about metformin, hyperthyroidism and asthma, and the questions for a booking form.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::laboratory::LabResult;
use crate::operation::operations;
use crate::screening::{ContrastRecord, ScreenedPatient, ScreeningAnswers, ScreeningSearch, ScreeningSheet};

operations! {
    /// The sheets and answers of orders and referrals, with all their fields.
    pub trait ScreeningFormsApi {
        /// List today's orders with their warnings, or those of any day that match a text.
        #[http(Post "/screenings/search", Consents)]
        async fn search_screenings(body: ScreeningSearch) -> ScreeningListView;

        /// A patient's contrast history and waiting orders.
        #[http(Post "/screenings/patient", Consents)]
        async fn patient_screening(body: ScreenedPatient) -> PatientScreeningView;

        /// The questions to ask and the warnings to give while an examination is being booked.
        #[http(Post "/screenings/questions", Consents)]
        async fn screening_questions(body: PlannedExamination) -> ScreeningQuestions;

        /// Read an order's screening.
        #[http(Get "/screenings/{id}", Consents)]
        async fn order_screening(id: String) -> ScreeningSheetView;

        /// Replace an order's answers.
        /// A registrar only adds to a clinician's answers. One that is null stays, and a weaker one or another eGFR is
        /// refused with `order.invalid` and its field.
        #[http(Put "/screenings/{id}/answers", Consents)]
        async fn answer_order_screening(id: String, body: ScreeningForm) -> ScreeningSheetView;

        /// Read a referral's screening.
        #[http(Get "/patient-referrals/{id}/screening", Readings)]
        async fn referral_screening(id: String) -> ScreeningSheetView;

        /// Replace the answers of an open referral that this site has sent.
        /// Another node gets the conditions that apply only as a sentence in the note.
        #[http(Put "/patient-referrals/{id}/screening", Readings)]
        async fn answer_referral_screening(id: String, body: ScreeningForm) -> ScreeningSheetView;
    }
}

/// Null is unanswered.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ConditionAnswers {
    /// The patient takes it now.
    pub metformin: Option<bool>,
    pub hyperthyroidism: Option<bool>,
    pub asthma: Option<bool>,
    /// The null fields whose question was asked, and that nobody could answer.
    pub unknown: Vec<String>,
}

/// Null is unanswered.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ScreeningForm {
    /// `stable`, `serious` or `critical`.
    pub severity: Option<String>,
    pub infection: Option<bool>,
    pub pregnancy: Option<bool>,
    pub implants: Option<bool>,
    /// An earlier reaction to contrast.
    pub reaction: Option<bool>,
    /// In mL/min/1.73 m², at most 300.
    pub egfr: Option<u16>,
    /// The null fields whose question was asked, and that nobody could answer.
    pub unknown: Vec<String>,
    /// At most 500 characters. A registrar replaces only the part that registrars wrote.
    pub note: String,
    /// The version that it replaces.
    pub version: u64,
    /// For an order: whose it must be. A session that the HIS launched has to state it.
    pub patient: Option<String>,
    /// Without it, the present ones stay.
    pub conditions: Option<ConditionAnswers>,
    /// The answers were given while booking. No version is needed, and every present warning stays.
    pub from_booking: bool,
}

impl From<ScreeningAnswers> for ScreeningForm {
    fn from(answers: ScreeningAnswers) -> Self {
        Self {
            severity: answers.severity,
            infection: answers.infection,
            pregnancy: answers.pregnancy,
            implants: answers.implants,
            reaction: answers.reaction,
            egfr: answers.egfr,
            unknown: answers.unknown,
            note: answers.note,
            version: answers.version,
            patient: answers.patient,
            conditions: None,
            from_booking: false,
        }
    }
}

/// The part of a sheet that is about metformin, hyperthyroidism and asthma.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct ConditionSheet {
    /// Those of the sheet's `answered`.
    pub answered: Option<ConditionAnswers>,
    /// Those of each of the sheet's `referred`.
    pub referred: Vec<ConditionAnswers>,
    /// The fields that this examination needs.
    pub questions: Vec<String>,
    /// Those that are unanswered.
    pub gaps: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ScreeningSheetView {
    #[serde(flatten)]
    pub sheet: ScreeningSheet,
    /// `plain`, `implied`, or `unknown` if the examination is not understood and is screened as if it used contrast.
    pub contrast: String,
    pub conditions: ConditionSheet,
    pub alert: ScreeningAlert,
}

/// The warnings of an examination, with the kidney values that cause one.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct ScreeningAlert {
    /// As in a sheet.
    pub warnings: Vec<String>,
    /// Those of them that say that the examination may harm the patient.
    pub dangers: Vec<String>,
    /// The newest bad kidney result. Null for a registrar.
    pub result: Option<LabResult>,
    pub entered_egfr: Option<EnteredEgfr>,
}

/// A low eGFR in the answers.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct EnteredEgfr {
    pub value: u16,
    /// When the answers were saved.
    pub time: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ScreeningListView {
    pub items: Vec<ScreeningSheetView>,
    /// There are more than the 100 that are listed.
    pub truncated: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct PatientScreeningView {
    /// The contrast that this site gave, and the reactions that came with referrals; newest first.
    pub history: Vec<ContrastRecord>,
    /// Empty if screening is off.
    pub waiting: Vec<ScreeningSheetView>,
}

/// What is not known of the patient leads to more questions.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, deny_unknown_fields)]
pub struct PlannedExamination {
    /// A code of the examination catalogue, or a name.
    pub examination: String,
    /// `M`, `F` or `O`.
    pub sex: String,
    pub birth_date: String,
    /// For a referral: the receiving site.
    pub to: Option<String>,
    /// For a referral: `examination` (default), `treatment` or `aftercare`.
    pub kind: Option<String>,
    /// Whose kidney results and contrast reactions at this site are to warn.
    pub patient: Option<String>,
    /// The eGFR that the form states.
    pub egfr: Option<u16>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ScreeningQuestions {
    /// Fields of the answers and of their conditions. Empty if screening is off, or the referral cannot carry answers.
    pub questions: Vec<String>,
    pub alert: ScreeningAlert,
}
