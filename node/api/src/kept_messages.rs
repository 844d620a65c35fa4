//! The list of kept messages, with whom and what each is about.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::hl7::Hl7Message;
use crate::operation::operations;
use crate::paging::{Page, Window};

operations! {
    /// The list of `Hl7Api`, with all its fields.
    pub trait KeptMessageApi {
        /// List the HL7 messages that await review or their study, oldest first.
        #[http(Get "/hl7/messages", Administration)]
        async fn list_hl7_messages(window: Window) -> Page<KeptMessageView>;

        /// The whole of that list.
        #[socket("/hl7/kept")]
        async fn all_hl7_messages() -> Vec<KeptMessageView>;
    }
}

/// A kept message, with the identifiers that can be read from it.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct KeptMessageView {
    #[serde(flatten)]
    pub message: Hl7Message,
    /// As the message states them, so they may be wrong.
    pub patient_ids: Vec<String>,
    /// Its order and accession numbers.
    pub order_numbers: Vec<String>,
}
