//! The HL7 messages that are kept, and the orders that arrive by HL7.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// A message that is kept for review, or until its study arrives.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Hl7Message {
    pub id: String,
    /// `rejected`, `disputed` (applied, but the patient has two numbers of one kind) or `waiting`.
    pub state: String,
    pub received: String,
    pub address: String,
    pub application: String,
    /// Such as `ADT^A01`.
    pub kind: String,
    pub control_id: String,
    pub cause: String,
    pub bytes: u64,
    /// The message with one segment a line. Lists leave it out.
    pub text: Option<String>,
}

/// The result of a retry.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Hl7Retry {
    pub accepted: bool,
    /// The error, or the warnings.
    pub remarks: Vec<String>,
    /// The message, if it is still kept.
    pub kept: Option<Hl7Message>,
}

/// An imaging order from the hospital information system.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct ImagingOrder {
    pub site: String,
    /// `scheduled`, `cancelled`, `completed` or `performed` (its study has arrived).
    pub state: String,
    pub patient: String,
    pub patient_name: String,
    pub placer_number: String,
    pub accession: String,
    pub study_uid: String,
    pub procedure: String,
    pub modality: String,
    /// In the hospital's time, as `YYYYMMDDHHMMSS`.
    pub scheduled: String,
    /// The name of the ordering clinician's account.
    pub clinician: String,
    /// The next background step: `check`, `prefetch` or `done`.
    pub step: String,
    /// Study Instance UIDs.
    pub prefetched: Vec<String>,
    pub expires: String,
}
