//! Items that the workspace's other crates need. They are not part of the stable API.

pub use crate::audit::rounds::{AuditProgress, AuditRounds};
use crate::replica::Replica;

/// Releases the snapshots that are over a day old, even if a peer is downloading them. Call it before a purge, which
/// cannot remove the erased bytes that a snapshot still shows.
pub fn release_old_snapshots(replica: &Replica) {
    replica.release_old_snapshots();
}
