//! What a restore would bring back now, and the notice of a configuration that was taken back.

use serde::{Deserialize, Serialize};
use tessera_site::text::Message;
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// Whether the node would outlast its server.
    pub trait RestorableApi {
        /// Up to which time the node could be restored, and from where.
        #[socket("/restorable", anonymous)]
        #[http(Get "/restorable", Administration)]
        blocking fn restorable() -> Restorable;

        /// End the warning that the node has returned to its last working settings.
        #[http(Post "/setup/failure/dismissal", Administration)]
        blocking fn dismiss_settings_failure() -> ();
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct Restorable {
    /// In RFC 3339. Absent if nothing could be restored.
    pub until: Option<String>,
    /// Whether that source can be reached, and is on another device than the node.
    pub is_safe: bool,
    /// The time, the source, its device, its last read-back and the days of room, for people.
    #[schema(value_type = crate::message::MessageSchema)]
    pub summary: Message,
}
