//! Items that the workspace's other crates need. They are not part of the stable API.

use std::collections::BTreeSet;

use tessera_consensus::LedgerIndex;
use tessera_consensus::replica::{Replica, ReplicaError};

use crate::blind::IdentifierKey;
use crate::history;

/// The ledger entries that a lookup of these keys needs.
pub fn entries_read(replica: &Replica, keys: &[IdentifierKey]) -> Result<BTreeSet<LedgerIndex>, ReplicaError> {
    history::entries_read(replica, keys)
}
