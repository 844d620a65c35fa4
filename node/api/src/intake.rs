//! Patients, visits, orders and reports as JSON, from hospital systems without HL7.
//!
//! A row is a record's whole state at the time in `changed`. Rows hold personal data, so they have no `Debug`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// Rows from the tokens that the configuration lists as senders.
    pub trait IntakeApi {
        /// Link a patient ID to the patient's documents.
        async fn submit_patient_row(body: PatientRow) -> IntakeResult;

        /// Open, renew or close a visit's encounter.
        async fn submit_visit_row(body: VisitRow) -> IntakeResult;

        /// Place, change, cancel or complete an imaging order.
        async fn submit_order_row(body: OrderRow) -> IntakeResult;

        /// Attach, correct or withdraw an examination's report.
        async fn submit_report_row(upload: ReportRow) -> IntakeResult;
    }
}

states! {
    /// A row is `outdated` if a later state of its record was applied.
    IntakeOutcome { Applied, Repeated, Outdated }
    VisitRowStatus { Active, Ended }
    OrderRowStatus { Scheduled, Cancelled, Completed }
    ReportRowStatus { Preliminary, Final, Withdrawn }
}

/// What a row did. It is durable.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct IntakeResult {
    pub outcome: IntakeOutcome,
    pub warnings: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct IntakePatient {
    /// The hospital's patient ID.
    pub id: String,
    pub name: Option<String>,
    /// `M`, `F`, `O`, `1`, `2`, `男` or `女`.
    pub sex: Option<String>,
    pub birth_date: Option<String>,
    pub resident_id: Option<String>,
    /// As `COUNTRY/NUMBER`.
    pub passport: Option<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatientRow {
    /// When the record last changed, such as `2026-01-05T09:30:00+08:00`.
    pub changed: String,
    pub patient: IntakePatient,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct VisitRow {
    /// When the record last changed.
    pub changed: String,
    pub patient: IntakePatient,
    pub visit_id: String,
    pub status: VisitRowStatus,
    /// The time of registration or admission.
    pub started: String,
    /// The attending doctor's staff number.
    pub clinician: Option<String>,
    pub inpatient: Option<bool>,
    /// The patient was told that other hospitals' images may be opened.
    pub notice_given: Option<bool>,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OrderRow {
    /// When the record last changed.
    pub changed: String,
    pub patient: IntakePatient,
    /// Identifies one examination. The items of one request need different IDs.
    pub order_id: String,
    pub status: OrderRowStatus,
    pub accession: Option<String>,
    pub study_uid: Option<String>,
    /// The examination's name. A scheduled order needs it or its code.
    pub procedure: Option<String>,
    pub procedure_code: Option<String>,
    pub modality: Option<String>,
    /// AE titles, separated by commas.
    pub station: Option<String>,
    pub scheduled: Option<String>,
    pub urgent: Option<bool>,
    pub reason: Option<String>,
    /// The ordering doctor's staff number.
    pub clinician: Option<String>,
    pub clinician_name: Option<String>,
    pub visit_id: Option<String>,
    pub location: Option<String>,
}

/// It needs `order_id`, `accession` or `study_uid`. The first of these identifies the report.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReportRow {
    /// When the record last changed.
    pub changed: String,
    pub patient: IntakePatient,
    pub status: ReportRowStatus,
    pub order_id: Option<String>,
    pub accession: Option<String>,
    pub study_uid: Option<String>,
    pub examined: Option<String>,
    /// When it was last signed. A final report needs it.
    pub issued: Option<String>,
    /// The signers, joined by `、`. If the last is a placeholder such as `无`, the report counts as preliminary.
    pub author: Option<String>,
    pub findings: Option<String>,
    pub impression: Option<String>,
    /// A PDF file in Base64.
    pub pdf: Option<String>,
}
