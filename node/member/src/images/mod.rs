//! Brings a restored node's image packs back from a copy or a backup, while the node already serves.
//!
//! [`attach()`] ends a restore, [`mirror()`] keeps a standby's packs current, and [`copy_back`] runs in the node.

mod attach;
mod carrying;
mod download;
pub(crate) mod leftovers;
mod listing;
mod mirror;
mod sources;
mod status;
mod worker;
mod write_off;

pub use attach::attach;
pub use carrying::release_carried;
pub use listing::Listing;
pub use mirror::mirror;
pub(crate) use sources::record_fallback;
pub use sources::{Origin, check_none_pending, connect};
pub use status::{findings, write_metrics};
pub use worker::{copy_back, stop_copying};
pub use write_off::write_off;
