//! The body of operations that only name a patient, whose identifier must stay out of the URL.

use serde::Deserialize;
use utoipa::ToSchema;

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct PatientRequest {
    /// A resident ID number or a patient ID of this site as it is, or `KIND:NUMBER` as on the command line.
    pub patient: String,
}
