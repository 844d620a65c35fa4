//! The decision whether a patient ID is an adult's, or that of a child who was registered with her document.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::identity::{IdentityDecideDone, IssueStudy};
use crate::operation::operations;

operations! {
    /// Patient IDs whose studies may be a newborn's.
    pub trait NewbornApi {
        /// The studies that confirming the patient's real name would release, and the patient's numbers.
        #[http(Post "/identity/newborns/search", Desk)]
        async fn newborn_case(body: NewbornQuery) -> NewbornCase;

        /// Remove a parent's number from a patient ID that is the child's own.
        #[http(Post "/identity/newborns/number-removals", Desk)]
        async fn remove_parents_number(body: ParentsNumber) -> IdentityDecideDone;
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct NewbornQuery {
    /// The patient's ID at this hospital.
    pub patient: String,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct NewbornCase {
    /// The local patient ID, as `--id` takes it.
    pub patient: String,
    /// The oldest first.
    pub studies: Vec<IssueStudy>,
    pub numbers: Vec<HeldNumber>,
}

/// A document's number in the patient ID's crosswalk rows.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct HeldNumber {
    /// As `KIND:NUMBER`.
    pub id: String,
    /// Its holder's other patient IDs at this hospital.
    pub other_patient_ids: Vec<String>,
    /// It may be a parent's, and no study shows that the patient ID is that parent's.
    pub may_remove: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ParentsNumber {
    /// The child's patient ID at this hospital.
    pub patient: String,
    /// The parent's number, as `KIND:NUMBER`.
    pub id: String,
    pub reason: String,
}
