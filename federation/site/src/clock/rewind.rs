//! Sets the trusted clock back when the ledger returns from a false time.

use tessera_consensus::checkpoint::Certificate;
use tessera_consensus::kernel::rewinds;
use tessera_consensus::replica::Replica;
use tessera_consensus::{Epoch, UnixMillis};

use super::Clock;
use crate::store::tables;
use crate::{Result, lock};

/// More than a right clock can be ahead of the trusted one.
pub(crate) const FUTURE_MS: u64 = 60_000;

tables! {
    /// The epoch with which the trusted clock last returned from a false time.
    REWOUND_IN: Table<(), Epoch> {
        number: 515, scope: Federation, key: Fixed(b"rewound in"), format: Frozen, indexes: [],
        owner: Node, restore: Recovered, correction: Impersonal, deletion: Never("there is only one"),
    }
}

impl Clock {
    /// Follows each rewind once. Returns the replica's certificate, unless its epoch was rewound.
    pub(crate) fn follow_rewinds(&self, replica: &Replica) -> Option<Certificate> {
        // Read first, so that it is never newer than the rewinds.
        let certificate = replica.certificate();
        let first = self.rewind(replica).inspect_err(|error| tracing::error!(%error, "failed to read the rewinds"));
        certificate.filter(|it| first.is_ok_and(|first| it.checkpoint().epoch >= first))
    }

    /// Returns the first epoch whose time counts.
    fn rewind(&self, replica: &Replica) -> Result<Epoch> {
        let Some(last) = rewinds::all(replica.view())?.pop() else { return Ok(Epoch(0)) };
        if REWOUND_IN.get(&self.store, &())? < Some(last.epoch) {
            lock(&self.state).rewind(last.right, self.runtime.clocks());
            if let Err(error) = self.save().and_then(|()| REWOUND_IN.write(&self.store, &(), &last.epoch)) {
                tracing::warn!(%error, "failed to save the rewound clock; will retry");
            }
        }
        Ok(last.epoch)
    }

    /// Whether a record that states this as its time of issue was dated by a false time.
    pub(crate) fn is_future(&self, issued: UnixMillis) -> bool {
        issued.since(self.now()) > FUTURE_MS
    }
}
