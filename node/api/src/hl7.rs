//! The HL7 messages that are kept, and the orders that arrive by HL7.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// Reviewing messages and orders.
    pub trait Hl7Api {
        /// List the HL7 messages that await review or their study, oldest first.
        #[socket("/hl7/list")]
        #[http(Get "/hl7/messages", Administration, Paged)]
        async fn list_hl7_messages() -> Vec<Hl7Message>;

        /// One of those messages, with its text.
        #[socket("/hl7/show")]
        #[http(Get "/hl7/messages/{id}", Administration)]
        async fn hl7_message(id: String) -> Hl7Message;

        /// Apply a kept message again, under the present configuration.
        #[socket("/hl7/retry")]
        #[http(Post "/hl7/messages/{id}/retry", Administration)]
        async fn retry_hl7_message(id: String) -> Hl7Retry;

        /// Delete a kept message.
        #[socket("/hl7/discard")]
        #[http(Delete "/hl7/messages/{id}", Administration, NoContent)]
        async fn discard_hl7_message(id: String) -> ();

        /// List this site's orders, newest first. Closed ones stay until they expire.
        #[socket("/hl7/orders")]
        #[http(Get "/hl7/orders", Administration, Paged)]
        async fn list_orders() -> Vec<ImagingOrder>;
    }
}

states! {
    /// A `disputed` message was applied, but the patient has two numbers of one kind, or a withdrawal left a report.
    MessageState { Rejected, Disputed, Waiting }
    /// An order is `performed` once its study has arrived.
    OrderState from tessera_site::features::orders::OrderState { Scheduled, Cancelled, Completed, Performed }
    /// The next background step.
    OrderStep from tessera_site::features::orders::Step { Check, Prefetch, Done }
}

/// A message that is kept for review, or until its study arrives.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Hl7Message {
    pub id: String,
    pub state: MessageState,
    pub received: String,
    pub address: String,
    pub application: String,
    /// Such as `ADT^A01`.
    pub kind: String,
    pub control_id: String,
    pub cause: String,
    pub bytes: u64,
    /// The message with one segment a line. Lists leave it out.
    pub text: Option<String>,
}

/// The result of a retry.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Hl7Retry {
    pub accepted: bool,
    /// The error, or the warnings.
    pub remarks: Vec<String>,
    /// The message, if it is still kept.
    pub kept: Option<Hl7Message>,
}

/// An imaging order from the hospital information system.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct ImagingOrder {
    pub site: String,
    pub state: OrderState,
    pub patient: String,
    pub patient_name: String,
    pub placer_number: String,
    pub accession: String,
    pub study_uid: String,
    pub procedure: String,
    pub modality: String,
    /// In the hospital's time, as `YYYYMMDDHHMMSS`.
    pub scheduled: String,
    /// The name of the ordering clinician's account.
    pub clinician: String,
    pub step: OrderStep,
    /// Study Instance UIDs.
    pub prefetched: Vec<String>,
    pub expires: String,
}
