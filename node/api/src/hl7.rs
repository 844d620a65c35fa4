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

        /// List this site's HL7 senders.
        #[http(Get "/hl7/senders", Administration)]
        async fn list_hl7_senders() -> Vec<Hl7Sender>;

        /// Show what a message would do under a sender's profile, without applying or keeping it.
        #[http(Post "/hl7/preview", Administration)]
        async fn preview_hl7_message(upload: Hl7Sample) -> Hl7Preview;

        /// List this site's orders, newest first. Closed ones stay until they expire.
        #[socket("/hl7/orders")]
        #[http(Get "/hl7/orders", Administration, Paged)]
        async fn list_orders() -> Vec<ImagingOrder>;
    }
}

states! {
    /// A `disputed` message was applied, but the patient has two numbers of one kind, or a report may be outdated.
    MessageState { Rejected, Disputed, Waiting }
    /// An order is `performed` once its study has arrived.
    OrderState from tessera_site::features::orders::OrderState { Scheduled, Cancelled, Completed, Performed }
    /// What a sample message states or would do.
    Hl7Action {
        Patient, Link, LinkNobody, InvalidDocument, Dispute, Merge,
        OpenEncounter, UpdateEncounter, CloseEncounter, NoNotice, NoClinician, Schedule,
        CloseOrder, UnknownOrder, AttachReport, ReplaceReport, UnclearCorrection, WithdrawReport,
        AwaitStudy, NotFinal, KeepResult, Outdated, Ignore, Repeat, OtherSender,
    }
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
    /// Such as `ADT^A01`, a SOAP action, or the kind of a JSON row.
    pub kind: String,
    pub control_id: String,
    pub cause: String,
    /// Of a rejection, from HL7 table 0357.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub condition: Option<u16>,
    pub bytes: u64,
    /// The message with one segment a line. Lists leave it out.
    pub text: Option<String>,
}

/// A system whose messages are applied.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Hl7Sender {
    /// Its place in the configuration, from 0.
    pub number: usize,
    pub application: String,
    pub facility: Option<String>,
    pub address: String,
}

/// A message to try.
#[derive(Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Hl7Sample {
    /// The sender's `number`.
    pub sender: usize,
    /// One segment a line, or a SOAP envelope for a sender with a token.
    pub text: String,
}

/// What a message would do.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Hl7Preview {
    pub accepted: bool,
    /// For a rejected message, those that precede the error.
    pub effects: Vec<Hl7Effect>,
    /// The error, or the warnings about the message's form.
    pub remarks: Vec<Hl7Remark>,
}

/// One action, with the values that it would use.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Hl7Effect {
    pub action: Hl7Action,
    pub values: Vec<Hl7Value>,
}

/// A value as the node reads it. Times are the federation's, as `YYYYMMDDHHMMSS`.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Hl7Value {
    /// Such as `patient-id` or `accession`.
    pub name: String,
    pub value: String,
}

/// An ERR segment.
#[derive(Serialize, Deserialize, ToSchema)]
pub struct Hl7Remark {
    /// From HL7 table 0357; 0 for a warning.
    pub condition: u16,
    /// Such as `PID-3`, or empty.
    pub location: String,
    pub text: String,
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
