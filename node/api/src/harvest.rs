//! Harvests, as the control socket, `--json` and the API show them. Fields are added, never renamed.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// The harvests of this hospital's PACS.
    pub trait HarvestApi {
        /// The harvests and their progress.
        #[socket("/harvest/list", anonymous)]
        #[http(Get "/harvests", Administration)]
        blocking fn list_harvests() -> Vec<Harvest>;

        /// Start indexing a registered PACS, or change its harvest's settings.
        #[socket("/harvest/start")]
        #[http(Post "/harvests", Administration)]
        async fn start_harvest(body: StartHarvest) -> Harvest;

        /// Pause or resume a harvest, have it list the whole PACS again, or decide on its missing studies.
        #[socket("/harvest/change")]
        #[http(Post "/harvests/changes", Administration)]
        async fn change_harvest(body: ChangeHarvest) -> Harvest;
    }
}

operations! {
    /// Replacing one PACS by another.
    pub trait ReplacementApi {
        /// Hand the next studies of a PACS over to its successor.
        #[socket("/harvest/replace")]
        async fn replace_pacs(body: ReplacePacs) -> PacsReplaced;

        /// The harvested PACS without which a study would be unreadable.
        #[socket("/harvest/needed")]
        blocking fn needed_pacs() -> Vec<String>;
    }
}

#[derive(Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ReplacePacs {
    pub old: String,
    pub new: String,
    pub retrieves: bool,
    pub accepts_differences: bool,
    /// The last answer's `next`.
    pub after: String,
}

pub use tessera_site::features::harvest::Replaced as PacsReplaced;

/// An absent setting keeps its value, or gets its default.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct StartHarvest {
    /// The AE title of a registered device.
    pub device: String,
    /// Queries a second.
    pub rate: Option<u32>,
    /// The hours for the backlog, such as `20-6`, or `all`.
    pub hours: Option<String>,
    /// Between two searches for new studies.
    pub poll_seconds: Option<u32>,
    /// Between two passes over all dates.
    pub rescan_hours: Option<u32>,
    /// For how long a study's last confirmation counts while the PACS does not answer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub confirm_hours: Option<u32>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum HarvestChange {
    Pause,
    Resume,
    /// Lists the whole archive again.
    Rescan,
    /// Withdraws the studies that are missing from the PACS. No images are deleted.
    WithdrawMissing,
    /// Keeps them, and no longer asks the PACS before disclosing them.
    KeepMissing,
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ChangeHarvest {
    pub device: String,
    pub change: HarvestChange,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "kebab-case")]
pub enum HarvestState {
    /// A pass over the whole archive is running.
    Listing,
    /// The archive is listed, and new studies are added.
    Following,
    /// It is outside the harvest's hours, so only new studies are added.
    Waiting,
    /// The PACS does not answer; it is retried.
    Interrupted,
    Paused,
}

/// A part of the archive whose answer was capped and could not be split further.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct HarvestGap {
    /// A DICOM date range; empty for the studies without a date or time.
    pub dates: String,
    pub times: String,
    /// The UID of a listed study that is like the missing ones, usually of the same patient. May be empty.
    pub example: String,
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Harvest {
    pub device: String,
    pub site: String,
    pub state: HarvestState,
    /// The date that a pass has reached, going back in time, and finally `undated`.
    pub position: Option<String>,
    pub error: Option<String>,
    /// Indexed studies whose images are still in the PACS.
    pub declared: u64,
    /// Indexed studies that were retrieved and hashed. Their images may have left the cache since.
    pub pinned: u64,
    pub already_held: u64,
    /// Other hospitals' studies, which are not indexed.
    pub outside: u64,
    /// Studies with an invalid UID, too many objects or no listed series, which are not indexed.
    pub unusable: u64,
    /// Matches that could not be read.
    pub unreadable: u64,
    pub queries: u64,
    /// The first of `gap_count`.
    pub gaps: Vec<HarvestGap>,
    pub gap_count: u64,
    /// When all dates were last listed.
    pub listed_at: Option<String>,
    /// When recent studies were last listed.
    pub polled_at: Option<String>,
    pub rate: u32,
    pub hours: Option<String>,
    pub poll_seconds: u32,
    pub rescan_hours: u32,
    #[serde(default)]
    pub confirm_hours: u32,
    /// Counted studies that are withdrawn because the PACS no longer has them.
    #[serde(default)]
    pub withdrawn: u64,
    /// Studies that the PACS no longer has, and that wait for an operator.
    #[serde(default)]
    pub missing: u64,
    /// The UIDs of some of them.
    #[serde(default)]
    pub missing_examples: Vec<String>,
    /// The UIDs of up to 1,000 studies that the PACS has not sent completely.
    #[serde(default)]
    pub incomplete: Vec<String>,
}
