//! The measurements and key images that a reader saves from the viewer.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::consultation::KeyImage;
use crate::operation::operations;

operations! {
    /// Measurements and key images.
    pub trait ReadingMarkApi {
        /// The caller's measurements and key images in a case.
        #[http(Get "/consultations/{id}/marks", Readings)]
        async fn reading_marks(id: String) -> Vec<ReadingMark>;

        /// Save or remove a measurement or a key image. The key images go into the caller's next report.
        #[http(Post "/consultations/{id}/marks", Readings)]
        async fn change_reading_marks(id: String, body: ReadingMarkChange) -> Vec<ReadingMark>;
    }
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReadingMark {
    /// Chosen by the client. Saving it again replaces the mark.
    pub id: String,
    pub image: KeyImage,
    /// From 1. It is 0 for a plane that was reconstructed from the image's series.
    pub frame: u32,
    pub window_width: Option<i32>,
    pub window_centre: Option<i32>,
    /// What was measured, in at most 200 characters.
    pub text: String,
    /// What the viewer needs to draw a measurement again, in at most 48 KiB. A key image has none.
    pub drawing: Option<String>,
    /// What the PDF draws on a key image: lines of at most 2,000 points in all. A point is `[x, y]`, in thousandths of
    /// the image's width and height from its top left corner.
    #[serde(default)]
    #[schema(value_type = Vec<Vec<Vec<i32>>>)]
    pub lines: Vec<Vec<[i16; 2]>>,
}

#[derive(Clone, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReadingMarkChange {
    pub save: Option<ReadingMark>,
    /// A mark's ID.
    pub remove: Option<String>,
}
