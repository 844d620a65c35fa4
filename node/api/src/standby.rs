//! The node's standbys, and what only its old machine received. Times are RFC 3339.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use tessera_site::text::Message;
use utoipa::ToSchema;

use crate::checks::HealthFinding;
use crate::operation::operations;

operations! {
    /// The machines that follow this node's continuous copy.
    pub trait StandbyApi {
        /// Each standby's lag, findings and last drill.
        #[socket("/standby/list", anonymous)]
        #[http(Get "/standbys", Administration)]
        blocking fn standbys() -> Standbys;

        /// Ask a standby for a drill. Neither machine stops, and the list shows the result.
        #[socket("/standby/drill")]
        #[http(Post "/standbys/{name}/drill", Administration)]
        blocking fn drill_standby(name: String) -> Standbys;

        /// Stop warning about a standby that was taken out of service. It returns if it reports again.
        #[socket("/standby/forget")]
        #[http(Delete "/standbys/{name}", Administration)]
        blocking fn forget_standby(name: String) -> Standbys;

        /// Import the restrictions and images that only this node's old directory has.
        #[socket("/standby/import")]
        async fn import_old_machine(from: PathBuf) -> OldImages;
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct Standbys {
    pub standbys: Vec<StandbyStatus>,
}

impl From<Vec<StandbyStatus>> for Standbys {
    fn from(standbys: Vec<StandbyStatus>) -> Self {
        Self { standbys }
    }
}

/// One standby. A lag is absent while it is unknown.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct StandbyStatus {
    pub name: String,
    /// The copy that it follows.
    pub copy: String,
    /// The last segment of the change log that it has applied.
    pub segment: u64,
    /// By the primary's clock.
    pub records_until: Option<String>,
    pub records_behind_seconds: Option<u64>,
    pub images_behind_seconds: Option<u64>,
    /// Since its last report, or since the primary started.
    pub silent_seconds: u64,
    pub findings: Vec<HealthFinding>,
    /// A drill was requested and has not ended.
    pub is_drilling: bool,
    pub drill: Option<StandbyDrill>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct StandbyDrill {
    /// By the standby's clock.
    pub ended: String,
    pub has_passed: bool,
    /// What was read, or what is wrong.
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub lines: Vec<Message>,
}

/// What became of the objects that this node lacked.
#[derive(Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct OldImages {
    pub stored: u64,
    /// Quarantined objects and variants.
    pub quarantined: u64,
    /// They were deleted or withdrawn, or their site has moved.
    pub withheld: u64,
    /// Objects, or stretches of a pack, that the old disk does not return.
    pub unreadable: u64,
}
