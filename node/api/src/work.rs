//! What waits for a user, a reading department's day, and the functions that a hospital uses.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::consultation::{CaseSummary, HeldReading};
use crate::operation::operations;

operations! {
    /// The home page and the department's page.
    pub trait WorkApi {
        /// The caller's assignments and requests that need attention, and the first cases of the pool.
        async fn waiting_cases() -> WaitingCases;

        /// Today's load, waiting times and overdue cases of what this site reads. It names no patient.
        #[http(Get "/workload", Grading)]
        blocking fn workload() -> Workload;

        /// Volume, waiting time, retakes and positive reports of this site's devices on a day, by default today.
        #[http(Get "/workload/devices?day", Grading)]
        blocking fn device_figures(day: Option<String>) -> DeviceDay;
    }
}

/// A function that not every hospital uses.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum Feature {
    Algorithms,
    Consultations,
    Films,
    Hl7,
    PeerReview,
    Recognition,
    Referrals,
    Research,
    Screening,
    Teaching,
    FollowUps,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct WaitingCases {
    pub own: Vec<CaseSummary>,
    pub pooled: Vec<CaseSummary>,
    pub held: Vec<HeldReading>,
    /// Assigned or pooled cases that are not listed. Null if the pool cannot be read.
    pub more_to_read: Option<usize>,
    /// The site's other requests that need attention.
    pub more_requested: usize,
}

/// Numbers of cases.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct WorkloadRow {
    /// A user's name or a site's ID. Empty for the total, and for the cases that no reader has taken.
    pub id: String,
    pub name: String,
    /// Requested today. It is not counted by reader.
    pub requested: u64,
    /// With a preliminary report or an opinion of today.
    pub written: u64,
    /// First signed today.
    pub signed: u64,
    /// From request to signature.
    pub mean_turnaround_s: Option<u64>,
    /// Open now, whenever they were requested.
    pub waiting: u64,
    pub overdue: u64,
    pub longest_wait_s: Option<u64>,
}

/// Numbers of studies, which can be summed over days.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct DeviceLoad {
    pub modality: String,
    /// Manufacturer, model and station. Empty if no inspected image names them.
    pub device: String,
    pub studies: u64,
    /// Those whose waiting time is known.
    pub timed: u64,
    /// Summed over them.
    pub wait_s: u64,
    /// The patient had the same examination again within an hour.
    pub retaken: u64,
    /// Graded 丁.
    pub unusable: u64,
    /// Those whose report has a conclusion in text.
    pub concluded: u64,
    pub positive: u64,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct DeviceDay {
    pub day: String,
    pub devices: Vec<DeviceLoad>,
    /// Only 50,000 of the node's studies of that day were read.
    pub truncated: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct OverdueCase {
    pub id: String,
    pub number: String,
    pub requester_name: String,
    pub modalities: Vec<String>,
    pub awaits_material: bool,
    pub reader_names: Vec<String>,
    pub due: String,
    /// The caller is a party to it.
    pub may_open: bool,
    /// The caller can take it from the pool.
    pub may_take: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Workload {
    pub now: String,
    pub total: WorkloadRow,
    pub readers: Vec<WorkloadRow>,
    pub requesters: Vec<WorkloadRow>,
    /// The 200 with the earliest deadlines. `total` counts them all.
    pub overdue: Vec<OverdueCase>,
}
