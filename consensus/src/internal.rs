//! Items that the workspace's other crates need. They are not part of the stable API.

use crate::UnixMillis;
pub use crate::audit::rounds::{AuditProgress, AuditRounds};
use crate::replica::Replica;

/// Releases the snapshots that are over a day old, even if a peer is downloading them. Call it before a purge, which
/// cannot remove the erased bytes that a snapshot still shows. `now` counts if it is after the certified time, which
/// stands still on a node that is cut off.
pub fn release_old_snapshots(replica: &Replica, now: UnixMillis) {
    replica.release_old_snapshots(now);
}
