//! The node as a member of its federation: Raft, following and peers, and the commands that work on its directory.

pub mod arguments;
pub mod backup;
mod backup_state;
mod conversion_state;
mod copy_progress;
pub mod databases;
pub mod export;
pub mod founding;
pub mod images;
pub mod index_keys;
#[doc(hidden)]
pub mod internal;
mod key_protection;
mod member;
pub mod moving;
pub mod off_site;
pub mod partner;
pub mod recovery;
pub mod repair;
mod restorable;
pub mod restoration;
pub mod restrictions;
pub mod security_profile;
pub mod standby;
pub mod takeover;
pub mod testing;
pub mod tiers;

pub use member::*;
