//! The image rows that an HIS uploads in the national insurance interface's transaction 4501.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::intake::IntakePatient;
use crate::operation::operations;

operations! {
    /// For the tokens that the configuration lists as senders.
    pub trait InsuranceApi {
        /// A study's `imageinfo` for transaction 4501. The node submits nothing itself.
        #[http(Post "/insurance/image-rows", Intake)]
        async fn find_insurance_image_rows(body: InsuranceImageSearch) -> InsuranceImageRows;
    }
}

/// It needs `order_id`, `accession` or `study_uid`. The study is found as a report's is.
#[derive(Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct InsuranceImageSearch {
    /// The report number in the transaction's `examinfo`.
    pub rpotc_no: String,
    pub patient: IntakePatient,
    pub order_id: Option<String>,
    pub accession: Option<String>,
    pub study_uid: Option<String>,
    pub examined: Option<String>,
}

#[derive(Default, Serialize, ToSchema)]
#[non_exhaustive]
pub struct InsuranceImageRows {
    pub imageinfo: Vec<InsuranceImageRow>,
    /// Why a row may be incomplete or wrong.
    pub warnings: Vec<String>,
}

/// The names are the transaction's, and the values are those in the images.
#[derive(Default, Serialize, ToSchema)]
#[non_exhaustive]
pub struct InsuranceImageRow {
    pub rpotc_no: String,
    pub study_uid: String,
    pub patient_id: String,
    pub patient_name: String,
    pub acession_no: String,
    /// `YYYY-MM-DD`.
    pub study_time: Option<String>,
    /// Several are separated by commas.
    pub modality: String,
    /// The study's DICOMweb path on this node.
    pub store_path: String,
    /// Without reports and annotations. Null if a harvested PACS does not state it.
    pub series_count: Option<u32>,
    pub image_count: Option<u32>,
}
