//! The lossless compression of stored images: its saving, and the operator's agreement for an existing archive.

use serde::{Deserialize, Serialize};
use tessera_site::text::Message;
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// The compression of the whole node's images.
    pub trait CompressionApi {
        /// Show the saving, and what awaits compression.
        #[socket("/compression/status", anonymous)]
        #[http(Get "/storage/compression", Administration)]
        blocking fn compression_status() -> CompressionStatus;

        /// Start or pause compressing the existing archive. Backups and copies receive those images once more.
        #[socket("/compression/agreement")]
        #[http(Put "/storage/compression", Administration)]
        blocking fn agree_to_compression(body: CompressionAgreement) -> CompressionStatus;

        /// Compress the recent arrivals at full speed, and wait for it.
        #[socket("/compression/now", anonymous)]
        blocking fn compress_now() -> CompressionStatus;

        /// Compress what a backup would otherwise copy twice. A failure is only logged.
        #[socket("/compression/before-backup", anonymous)]
        blocking fn compress_before_backup() -> ();
    }
}

states! {
    /// When new images are compressed. `later` is after a day or before a backup.
    #[derive(Default)]
    #[non_exhaustive]
    CompressionTime { Later, OnArrival, #[default] Off }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CompressionAgreement {
    /// False pauses.
    pub is_agreed: bool,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct CompressionStatus {
    pub mode: CompressionTime,
    /// What all images would take without compression, evicted ones included.
    pub original_bytes: u64,
    /// What they take.
    pub stored_bytes: u64,
    /// Recent arrivals that await compression.
    pub recent_bytes: u64,
    /// Images that were stored without compression, and are compressed only with the operator's agreement.
    pub existing_bytes: u64,
    /// How much of such images has been converted, in their former size.
    pub converted_bytes: u64,
    pub is_agreed: bool,
    /// Why compression cannot go on. The node retries.
    #[schema(value_type = Option<crate::message::MessageSchema>)]
    pub obstacle: Option<Message>,
}
