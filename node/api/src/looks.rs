//! The access that a privacy officer should question, and the second person whom stricter privacy may require for it.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::access::SecondPerson;
use crate::audit::AuditGap;
use crate::operation::operations;

operations! {
    /// The review of self-declared access.
    pub trait LookApi {
        /// List the users' looks that have no reason, and the hospitals that opened unusually many patients.
        #[http(Get "/access-reviews", Audit)]
        async fn access_review() -> AccessReview;

        /// List the periods whose audit records may have been lost in a restore, oldest first.
        #[http(Get "/audit/gaps", Audit)]
        async fn audit_gaps() -> Vec<AuditGap>;

        /// Have a colleague admit the caller's looks at one patient for 24 hours.
        ///
        /// It overcomes the errors `policy.look_budget_used` and `policy.foreign_patient_id`.
        #[http(Post "/look-confirmations", Patients, NoContent)]
        async fn confirm_look(body: LookConfirmation) -> ();
    }
}

#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct LookConfirmation {
    pub patient: String,
    pub second_person: SecondPerson,
}

/// Users and hospitals are newest first.
#[derive(Serialize, ToSchema)]
pub struct AccessReview {
    /// Of the last 14 days.
    pub users: Vec<SelfDeclaredAccess>,
    /// Of today and the three days before.
    pub hospitals: Vec<UnusualVolume>,
    /// While stricter privacy is on: the hospitals' nodes that have not said that they enforce it.
    pub nodes_not_enforcing: Vec<String>,
}

/// The patients whom a user looked at in one day, without a visit, order, case or referral.
#[derive(Serialize, ToSchema)]
pub struct SelfDeclaredAccess {
    pub user: String,
    /// YYYY-MM-DD.
    pub day: String,
    pub patients: Vec<String>,
    /// They are unusually many, and became so within the last three days.
    pub is_alerted: bool,
}

/// A day on which another hospital opened unusually many of this site's patients in encounters.
#[derive(Serialize, ToSchema)]
pub struct UnusualVolume {
    pub requester: String,
    pub requester_name: String,
    /// YYYY-MM-DD.
    pub day: String,
    pub patients: usize,
    /// Of its busiest day in the two weeks before.
    pub usual_patients: usize,
}
