//! The node as a member of its federation: Raft, following and peers, and the commands that work on its directory.

pub mod arguments;
pub mod backup;
pub mod databases;
pub mod founding;
pub mod index_keys;
mod member;
pub mod moving;
pub mod off_site;
pub mod partner;
pub mod recovery;
pub mod repair;
pub mod restrictions;
pub mod security_profile;
pub mod testing;
pub mod tiers;

pub use member::*;
