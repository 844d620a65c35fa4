//! The node as a member of its federation: Raft, following and peers, and the commands that work on its directory.

pub mod arguments;
pub mod backup;
pub mod databases;
pub mod founding;
mod member;
pub mod moving;
pub mod recovery;
pub mod testing;

pub use member::*;
