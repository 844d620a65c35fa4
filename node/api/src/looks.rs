//! The access that a privacy officer should question.

use serde::Serialize;
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// The review of self-declared access.
    pub trait LookApi {
        /// List the users' looks that have no reason, and the hospitals that opened unusually many patients.
        #[http(Get "/access-reviews", Audit)]
        async fn access_review() -> AccessReview;
    }
}

/// Both lists are newest first.
#[derive(Serialize, ToSchema)]
pub struct AccessReview {
    /// Of the last 14 days.
    pub users: Vec<SelfDeclaredAccess>,
    /// Of today and the three days before.
    pub hospitals: Vec<UnusualVolume>,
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
