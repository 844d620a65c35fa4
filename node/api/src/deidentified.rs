//! The review of de-identified copies.

use serde::{Deserialize, Serialize};
use tessera_site::features::deidentified::{Advisory, Cause, State, Usage};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// Burned-in text and head volumes, for the holder's doctors and privacy officers.
    pub trait CopyReviewApi {
        /// List the series that wait for review, oldest first. DICOMweb shows their images.
        #[http(Get "/deidentified/reviews", CopyReview, Paged)]
        blocking fn list_held_series() -> Vec<HeldSeries>;

        /// Release a series with masks, or exclude it.
        #[http(Post "/deidentified/reviews", CopyReview, NoContent)]
        async fn review_held_series(body: SeriesReview) -> ();

        /// List the devices whose images need no review, newest first.
        #[http(Get "/deidentified/devices", CopyReview)]
        blocking fn list_released_devices() -> Vec<ReleasedDevice>;

        /// Withdraw a device's release, and close the copies that have unreviewed images of it.
        #[http(Delete "/deidentified/devices/{id}", CopyReview, NoContent)]
        async fn withdraw_released_device(id: String) -> ();
    }
}

operations! {
    /// The copies that release 0.3 made, for the holder's privacy officers.
    pub trait CopyAdvisoryApi {
        /// List the projects and teaching cases with copies that release 0.3 made, the undecided first.
        #[http(Get "/deidentified/advisories", ResearchApproval, Paged)]
        blocking fn list_copy_advisories() -> Vec<CopyAdvisory>;

        /// Recall those copies of a project or teaching case, or leave them in use.
        #[http(Post "/deidentified/advisories", ResearchApproval, NoContent)]
        async fn decide_copy_advisory(body: CopyAdvisoryDecision) -> ();
    }
}

states! {
    CopyUsage from Usage { Research, Teaching }

    /// Why a de-identified copy is closed.
    CopyClosure from Cause { NotPermitted, Withdrawn, Corrected, Ended, Empty, Restored }

    DeidentifiedState { Making, Held, Arriving, Ready, Closed }
}

impl DeidentifiedState {
    pub fn of(state: State) -> (Self, Option<CopyClosure>) {
        match state {
            State::Making => (Self::Making, None),
            State::Held => (Self::Held, None),
            State::Arriving => (Self::Arriving, None),
            State::Ready => (Self::Ready, None),
            State::Closed(cause) => (Self::Closed, Some(cause.into())),
        }
    }
}

/// A rectangle that is blanked in every frame, in pixels from the top left corner.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct PixelMask {
    pub x: u16,
    pub y: u16,
    pub width: u16,
    pub height: u16,
}

/// The images of one series that have the same device and size. All UIDs are the copy's.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct HeldSeries {
    pub study: String,
    pub group: u32,
    pub series: String,
    pub instances: Vec<String>,
    pub usage: CopyUsage,
    pub since: String,
    pub modality: String,
    pub device: String,
    pub rows: u32,
    pub columns: u32,
    pub may_have_text: bool,
    pub may_show_face: bool,
    pub can_remember: bool,
    /// For text: `new-device`, `new-layout`, `new-text`, `capture`, `decided-singly`. For a face: `body-part`, `length`,
    /// `no-position`, `head-outline`, `recognisable`, `segmentation`.
    #[serde(default)]
    pub reasons: Vec<String>,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SeriesReview {
    pub study: String,
    pub group: u32,
    /// Otherwise the series is excluded.
    pub release: bool,
    #[serde(default)]
    pub masks: Vec<PixelMask>,
    /// Also release this device's other images of this size and layout with these masks, except captures and head volumes.
    #[serde(default)]
    pub remember: bool,
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ReleasedDevice {
    pub id: String,
    /// The modality, maker, model and image size.
    pub name: String,
    pub by: String,
    pub since: String,
}

/// A project or teaching case with copies that release 0.3 made. The counts are from the time of the upgrade.
#[derive(Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct CopyAdvisory {
    pub id: String,
    pub usage: CopyUsage,
    /// A closed teaching case has none.
    pub title: Option<String>,
    /// The sites that are known to have had copies.
    pub recipients: Vec<String>,
    pub studies: u32,
    /// The studies that were still in use.
    pub open: u32,
    /// The open studies with a series that no reviewer saw.
    pub unseen: u32,
    /// When a copy was last made or closed.
    pub latest: String,
    pub decided_by: Option<String>,
    pub is_recalled: bool,
}

impl CopyAdvisory {
    pub fn new(advisory: Advisory, title: Option<String>, latest: String) -> Self {
        let Advisory { set, recipients, studies, open, unseen, decided_by, is_recalled, .. } = advisory;
        let (id, usage) = (format!("{:032x}", u128::from_be_bytes(set.id)), set.usage.into());
        let recipients = recipients.iter().map(ToString::to_string).collect();
        Self { id, usage, title, recipients, studies, open, unseen, latest, decided_by, is_recalled }
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct CopyAdvisoryDecision {
    pub id: String,
    pub usage: CopyUsage,
    /// A project's studies are then made and delivered again. A teaching case closes, and its text is deleted.
    pub recall: bool,
}
