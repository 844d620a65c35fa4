//! The images that a restored node has yet to copy back, and those that its copy lacked.

use serde::{Deserialize, Serialize};
use tessera_base::time::beijing;
use tessera_site::message;
use tessera_site::text::Message;
use utoipa::ToSchema;

/// What a restored node does not have on its disk.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct MissingImages {
    /// The studies to send again, newest first; at most 10,000.
    pub studies: Vec<IncompleteStudy>,
    pub study_count: u64,
    /// Missing objects that no study shows, such as quarantined ones.
    pub other_objects: u64,
    /// Whether the node may still find more studies.
    pub is_searching: bool,
    /// Packs that are read from the copy until they are back.
    pub pending_packs: u64,
    pub pending_bytes: u64,
    /// Studies that the ledger has, and whose records the restore lost wholly or partly. They must be sent again too,
    /// but the node cannot list them.
    #[serde(default)]
    pub lost_study_count: u64,
    /// Says when those studies were registered.
    #[serde(default)]
    #[schema(value_type = Option<crate::message::MessageSchema>)]
    pub lost_studies_warning: Option<Message>,
}

/// A study whose records were restored without all of its images.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct IncompleteStudy {
    /// Its Study Instance UID.
    pub study: String,
    pub accession: String,
    pub site: String,
    /// The sender's AE title. Empty for an import or an upload.
    pub device: String,
    /// For an evidence copy, the site to fetch it from again.
    pub holder: Option<String>,
    /// Whether it is a de-identified copy, for teaching or research.
    pub is_deidentified: bool,
    /// When the last missing object arrived. Unix seconds.
    pub received_at: u64,
    pub missing_objects: u32,
    pub objects: u32,
}

impl IncompleteStudy {
    pub fn message(&self) -> Message {
        let Self { study, accession, site, device, missing_objects, objects, .. } = self;
        let remedy = match &self.holder {
            _ if self.is_deidentified => Message::from("withdraw this de-identified copy, and make it again"),
            Some(holder) => message!("fetch it from {holder} again"),
            None if device.is_empty() => Message::from("import or upload it again"),
            None => message!("send it again from {device}"),
        };
        let time = beijing(self.received_at.saturating_mul(1000));
        message!(
            "accession {accession} at {site}, received {time}, lacks {missing_objects} of {objects} objects (study \
             {study}): {remedy}"
        )
    }
}

#[derive(Debug, Serialize, Deserialize)]
pub struct WriteOff {
    /// A Study Instance UID, or `None` for all that is missing.
    pub study: Option<String>,
    pub reason: String,
}
