//! The messages that have not reached other hospitals. Nothing here names a patient.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::operation::operations;
use crate::states::states;

operations! {
    /// Site-to-site messages.
    pub trait DeliveryApi {
        /// The undelivered messages, and the hospitals that have not answered since a restore.
        #[http(Get "/deliveries", Administration)]
        blocking fn deliveries() -> Deliveries;
    }
}

states! {
    MessageTopic { Consultation, Attachment, PeerReview, Recall, Reconciliation, QualityReport, Referral }
    DeliveryFailure from tessera_site::features::messages::Failure { Unreachable, Rejected, OldRelease }
}

#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Deliveries {
    /// Oldest first.
    pub undelivered: Vec<UndeliveredMessage>,
    pub awaited: Vec<AwaitedSite>,
}

/// The messages to one site about one case, assignment or disclosure.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct UndeliveredMessage {
    pub site: String,
    pub site_name: String,
    pub topic: MessageTopic,
    pub about: String,
    /// RFC 3339.
    pub since: String,
    pub cause: DeliveryFailure,
}

/// A hospital that may still have records which this node lost in a restore.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct AwaitedSite {
    pub site: String,
    pub site_name: String,
    /// It answers once it is upgraded.
    pub old_release: bool,
}

/// A delivery queue in which something waits or has expired.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct DeliveryQueue {
    /// `messages`, `rejected-messages`, `webhook`, `sms`, `filings`, `results`, `signatures`, `algorithms` or `commitments`.
    pub name: String,
    pub waiting: u64,
    pub oldest: Option<String>,
    /// Of an item that still waits.
    pub last_error: Option<String>,
    #[schema(value_type = Option<crate::message::MessageSchema>)]
    pub coded_last_error: Option<tessera_site::text::Message>,
    /// The items that were dropped undelivered. It returns to zero three days after the last one.
    pub expired: u64,
}

impl From<tessera_site::delivery::QueueStatus> for DeliveryQueue {
    fn from(it: tessera_site::delivery::QueueStatus) -> Self {
        let (name, oldest) = (it.name.to_owned(), it.oldest.map(|at| tessera_base::time::rfc3339(at.0)));
        let last_error = it.last_error.clone().map(String::from);
        Self {
            name,
            waiting: it.waiting as u64,
            oldest,
            last_error,
            coded_last_error: it.last_error,
            expired: it.expired,
        }
    }
}
