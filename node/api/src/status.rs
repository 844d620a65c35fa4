//! The node's health.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::membership::NodeRole;
use crate::operation::operations;
use crate::states::states;

use tessera_site::text::Message;

operations! {
    /// The node's status.
    pub trait StatusApi {
        /// The node's health, as `tessera status` shows it.
        #[socket("/status", anonymous)]
        #[http(Get "/status", Administration)]
        blocking fn status() -> StatusDone;
    }
}

states! {
    /// Others reach this node through a `held` relay. A `spare` one is used when another fails.
    #[derive(Default)]
    RelayState { Held, Spare, #[default] Failed }
}

/// What the node is and does.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Status)]
pub struct StatusDone {
    pub name: String,
    pub node: String,
    pub role: NodeRole,
    pub sites: Vec<String>,
    pub federation: String,
    pub federation_id: String,
    pub ledger_size: u64,
    pub certified_size: u64,
    /// Older entries are not kept here.
    #[serde(default)]
    pub kept_from: u64,
    pub certified_at: Option<String>,
    pub freshness_ms: Option<u64>,
    pub state_digest: String,
    pub leader: Option<String>,
    pub outbox_pending: u64,
    pub studies: u64,
    pub objects: u64,
    pub bytes: u64,
    pub receiving: u64,
    pub quarantined: u64,
    pub copies: u64,
    #[serde(default)]
    pub compression: Option<crate::compression::CompressionStatus>,
    #[serde(default)]
    pub off_site: Vec<crate::off_site::OffSiteStatus>,
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub standbys: Vec<crate::standby::StandbyStatus>,
    pub peers: Vec<PeerShown>,
    /// Through which others reach this node, where the operator named some.
    #[serde(default)]
    pub relays: Vec<RelayShown>,
    /// On a relay.
    #[serde(default)]
    pub carried: Option<CarriedShown>,
    /// Absent on a node on its own, and on an observer.
    #[serde(default)]
    pub lookup_budget: Option<LookupBudgetShown>,
    /// Absent on a node on its own.
    #[serde(default)]
    pub index_keys: Option<crate::index_keys::IndexKeys>,
    #[serde(default)]
    pub harvests: Vec<crate::harvest::Harvest>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backlog: Option<crate::backlog::BacklogProgress>,
    #[serde(default)]
    pub queues: Vec<crate::delivery::DeliveryQueue>,
    /// Entries of the ledger by kind.
    pub entries: Vec<(String, u64)>,
    /// On an observer: what the sites hold, by month, newest first. At most 2,400 rows; the statistics have all.
    pub volumes: Vec<VolumeShown>,
    /// What needs a person's attention.
    pub warnings: Vec<String>,
    #[serde(default)]
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub coded_warnings: Vec<Message>,
    /// The same, with codes and severities.
    #[serde(default)]
    pub findings: Vec<crate::checks::HealthFinding>,
}

impl StatusDone {
    /// The warnings, also of a node whose release sends no codes.
    pub fn warning_messages(&self) -> Vec<Message> {
        let uncoded = self.warnings.iter().skip(self.coded_warnings.len()).map(|it| Message::of(it));
        self.coded_warnings.iter().cloned().chain(uncoded).collect()
    }
}

/// Today's identifier keys, counted under the yearly key that was used most.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = LookupBudget)]
pub struct LookupBudgetShown {
    pub live: PoolShown,
    pub backfill: PoolShown,
    /// For revocations and emergencies, once the live keys are used up.
    pub reserve: PoolShown,
    pub resets_at: String,
    /// Key requests of live work that failed for lack of budget since the node started.
    pub refusals: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = BudgetPool)]
pub struct PoolShown {
    pub used: u64,
    pub allowed: u64,
    pub remaining: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Relay)]
pub struct RelayShown {
    pub name: String,
    pub state: RelayState,
    /// And what to do.
    pub why: String,
}

/// What a relay has to do.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Relaying)]
pub struct CarriedShown {
    /// Members that others reach through it.
    pub members: usize,
    /// Connections that it carries.
    pub circuits: usize,
}

/// One site's examinations of one month.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Volume)]
pub struct VolumeShown {
    /// `yyyy-mm` of the examinations.
    pub month: String,
    pub site: String,
    pub site_name: String,
    pub examinations: u64,
    pub objects: u64,
    pub bytes: u64,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = Peer)]
pub struct PeerShown {
    pub node: String,
    pub name: String,
    pub sites: Vec<String>,
    /// The identifiers of `sites`, in the same order.
    #[serde(default)]
    pub site_ids: Vec<String>,
    /// Where it can be dialled (libp2p).
    #[serde(default)]
    pub addresses: Vec<String>,
    pub role: NodeRole,
    pub connected: bool,
}
