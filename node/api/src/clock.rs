//! The state of the machine's clock, and the operator's confirmation of the time.

use serde::{Deserialize, Serialize};
use tessera_site::text::Message;
use utoipa::ToSchema;

use crate::operation::operations;

operations! {
    /// The clock of the whole node.
    pub trait ClockApi {
        /// Show whether the node trusts its machine's clock.
        #[socket("/clock/status")]
        #[http(Get "/clock", Administration)]
        async fn clock_status() -> ClockStatus;

        /// Confirm the machine's clock with the time on the operator's own watch.
        #[socket("/clock/confirm")]
        #[http(Post "/clock/confirm", Administration)]
        async fn confirm_clock(body: ClockConfirmation) -> ClockStatus;
    }
}

#[derive(Serialize, Deserialize, ToSchema)]
pub struct ClockConfirmation {
    /// `2026-12-31 14:05` in the federation's time zone, or RFC 3339.
    pub time: String,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum ClockState {
    #[default]
    Trusted,
    /// It is ahead of the known time, and will be accepted unless it is contradicted.
    Waiting,
    /// It is ahead of the known time, and needs evidence or a confirmation.
    Held,
    /// The machine has rebooted and has not heard from the core.
    Unconfirmed,
    /// It disagrees with the certified time.
    Wrong,
}

#[derive(Default, Serialize, Deserialize, ToSchema)]
#[non_exhaustive]
pub struct ClockStatus {
    pub state: ClockState,
    /// In the federation's time zone, such as `2026-12-31 14:05 UTC+8`.
    pub machine_time: String,
    /// The latest time that is known to have passed, in the same form.
    pub known_time: Option<String>,
    pub utc_offset_hours: i8,
    /// The console offers the confirmation.
    pub can_confirm: bool,
    #[schema(value_type = Vec<crate::message::MessageSchema>)]
    pub warnings: Vec<Message>,
}
