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
    /// Oldest first, and at most 1,000.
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
