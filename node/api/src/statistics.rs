//! The federation's figures, which name no patient.

use std::collections::BTreeMap;

use serde::Serialize;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::patients::SiteName;
use crate::status::VolumeShown;

operations! {
    /// The federation's figures.
    pub trait StatisticsApi {
        /// The sites, their volumes, and the federation's totals.
        #[http(Get "/statistics", Statistics)]
        blocking fn statistics() -> Statistics;
    }
}

#[derive(Serialize, ToSchema)]
pub struct Statistics {
    /// The time up to which the ledger is certified here.
    pub as_of: Option<String>,
    pub sites: Vec<SiteName>,
    /// By month and site. Only a regulator's node can read them.
    pub volumes: Vec<VolumeShown>,
    /// The ledger's records by kind, such as `study`, `consent` and `disclosure`.
    pub totals: BTreeMap<String, u64>,
    /// Counted only on a regulator's node, like `break_glass`.
    pub disclosures: Vec<DisclosureCount>,
    pub break_glass: Vec<BreakGlassCount>,
}

#[derive(Serialize, ToSchema)]
pub struct DisclosureCount {
    /// YYYY-MM, in UTC.
    pub month: String,
    pub holder: String,
    pub requester: String,
    pub purpose: &'static str,
    /// For example `patient-consent`, `encounter` or `break-glass`; `unrecorded` before protocol 2.
    pub basis: &'static str,
    pub count: u64,
}

#[derive(Serialize, ToSchema)]
pub struct BreakGlassCount {
    /// YYYY-MM, in UTC.
    pub month: String,
    pub holder: String,
    pub requester: String,
    pub cases: u64,
    /// The cases that the holder has reviewed.
    pub reviewed: u64,
    /// Of those, the ones that it found unjustified.
    pub unjustified: u64,
}
