//! The state of the off-site copies, as part of the node's status.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// One continuous copy.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
pub struct OffSiteStatus {
    pub name: String,
    /// `directory`, `s3` or `partner`.
    pub kind: String,
    pub location: String,
    /// Everything that the node had stored at this time is in the copy. Unix seconds.
    pub copied_at: Option<u64>,
    /// An upper bound of the age of the oldest image that the copy lacks; 0 if it lacks none.
    pub unprotected_seconds: u64,
    /// An upper bound of the age of the oldest record that the copy lacks, in whole seconds.
    #[serde(default)]
    pub records_behind_seconds: u64,
    /// The copy can restore every record from before this time. Unix seconds.
    #[serde(default)]
    pub records_copied_at: Option<u64>,
    /// The number of the change log's newest segment.
    #[serde(default)]
    pub segment: u64,
    /// What the node has uploaded since it started.
    #[serde(default)]
    pub written_bytes: u64,
    pub is_behind: bool,
    /// Images that the running round has yet to upload.
    pub pending_bytes: u64,
    /// The size of the newest snapshot.
    pub stored_bytes: u64,
    /// When a sample was last read back. Unix seconds.
    pub checked_at: Option<u64>,
    /// Chunks that were found damaged in the copy and are not yet replaced.
    pub damaged_chunks: u64,
    /// Image packs that the copy lacks and that the node cannot read on its own disk.
    pub missing_packs: u64,
    pub failure: Option<String>,
    /// Snapshots with data that the node lacks. They are kept until an operator releases them.
    pub preserved: Vec<String>,
    /// Whether a recovery sheet was made for the present location and credentials.
    pub has_sheet: bool,
}
