//! The review of de-identified copies.

use serde::{Deserialize, Serialize};
use tessera_site::features::deidentified::{Cause, State, Usage};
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
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct SeriesReview {
    pub study: String,
    pub group: u32,
    /// Otherwise the series is excluded.
    pub release: bool,
    #[serde(default)]
    pub masks: Vec<PixelMask>,
    /// Also release this device's other images of this size with these masks, except captures and head volumes.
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
