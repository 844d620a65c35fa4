//! Notes what this node has exchanged with each site, so that a restored one is sent only what it may have lost.
//!
//! Time is divided into numbered periods. An exchange is noted under the current period once the other site has made
//! or stored it. So a site that has heard of a period has everything that is noted under an earlier one, whatever the
//! clocks say. Nothing is noted before the first period, of which nobody has heard.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::{SiteId, UnixMillis};
use tessera_storage::engine::Batch;

use super::{Messages, Parties};
use crate::Result;
use crate::store::{Cursor, Ordered, Store, tables};

/// The term of the exchanges with any site.
const ALL: Vec<u8> = Vec::new();

/// Pairs of sites, each with the ID of something that they have exchanged.
pub(crate) type Exchanged = BTreeSet<(Parties, [u8; 16])>;

/// The order of fields is part of the disk format.
#[derive(Serialize, Deserialize)]
struct Exchange {
    parties: Parties,
    /// The ID of a case, referral, peer review or disclosure, or of a recall's message.
    about: [u8; 16],
    period: u64,
}

static BY_PERIOD: Ordered<Exchange> = Ordered {
    name: "period",
    terms: |exchange| vec![ALL, encode(&exchange.parties.1)],
    position: |exchange| exchange.period,
};

tables! {
    /// The number under which exchanges with other sites are noted now.
    CURRENT_PERIOD: Table<(), u64> {
        number: 925, scope: Federation, key: Fixed(b""), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// Two sites, an ID and a period: that the sites exchanged something about that ID in that period.
    EXCHANGES: Table<Exchange, Exchange> {
        number: 926, scope: Federation, key: By(encoded), format: Frozen, indexes: [BY_PERIOD],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("it is 366 days old"),
    }
    /// Period: that this node has begun it.
    BEGUN_PERIODS: Table<u64, ()> {
        number: 984, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("a backup of any age may name it"),
    }
    /// Site: the last period of which exchanges with it were deleted.
    PRUNED_PERIOD: Table<SiteId, u64> {
        number: 927, scope: Federation, key: By(encoded), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: Never("there is only one for each site"),
    }
}

/// Notes that the other site has made or stored something about an ID, which a restore there could lose.
pub(crate) fn note_exchange(store: &Store, batch: &mut Batch, parties: Parties, about: [u8; 16]) -> Result<()> {
    if let Some(period) = CURRENT_PERIOD.get(store, &())? {
        let exchange = Exchange { parties, about, period };
        EXCHANGES.put(store, batch, &exchange, &exchange);
    }
    store.exchanged.fire();
    Ok(())
}

impl Messages {
    /// Returns the new period's number, which nobody may hear of before it is durable.
    ///
    /// Numbers follow the ledger's time, so that old exchanges can be found for deletion, and a machine that was reset
    /// to a snapshot does not use a number twice.
    pub(crate) fn begin_period(&self) -> Result<u64> {
        let last = CURRENT_PERIOD.get(&self.store, &())?.unwrap_or(0);
        let period = self.clock.lower_bound().0.max(last + 1);
        let mut batch = Batch::new();
        CURRENT_PERIOD.put(&self.store, &mut batch, &(), &period);
        BEGUN_PERIODS.put(&self.store, &mut batch, &period, &());
        self.store.submit(batch)?;
        Ok(period)
    }

    fn exchanges_from(&self, term: Vec<u8>, period: u64) -> Result<impl Iterator<Item = Result<Exchange>>> {
        let after = period.checked_sub(1).map(|before| Cursor::new(before, u64::MAX));
        let found = EXCHANGES.ordered(&self.store, &BY_PERIOD, vec![term], after)?;
        Ok(found.map(|entry| entry.map(|(_, exchange)| exchange)))
    }

    pub(crate) fn has_exchanged_since(&self, other: &SiteId, period: u64) -> Result<bool> {
        Ok(self.exchanges_from(encode(other), period)?.next().transpose()?.is_some())
    }

    /// What own sites have exchanged with a site in this period or later; `None` if that is not known.
    pub(crate) fn exchanged_since(&self, other: &SiteId, period: u64) -> Result<Option<Exchanged>> {
        let mut exchanged = BTreeSet::new();
        for found in self.exchanges_from(encode(other), period)? {
            let exchange = found?;
            exchanged.insert((exchange.parties, exchange.about));
        }
        // Checked last, because exchanges may be deleted meanwhile.
        let is_whole = PRUNED_PERIOD.get(&self.store, other)? < Some(period);
        // A machine that was reset has forgotten a period, and has noted later exchanges under an earlier one.
        let has_begun = BEGUN_PERIODS.get(&self.store, &period)?.is_some();
        Ok((is_whole && has_begun).then_some(exchanged))
    }

    /// Deletes the exchanges of the periods that began before this time.
    pub(crate) fn prune_exchanges(&self, before: UnixMillis) -> Result<()> {
        for found in self.exchanges_from(ALL, 0)? {
            let exchange = found?;
            if exchange.period >= before.0 {
                break;
            }
            let (_, other) = &exchange.parties;
            let pruned = PRUNED_PERIOD.get(&self.store, other)?.unwrap_or(0).max(exchange.period);
            let mut batch = Batch::new();
            PRUNED_PERIOD.put(&self.store, &mut batch, other, &pruned);
            EXCHANGES.delete(&self.store, &mut batch, &exchange);
            self.store.submit(batch)?;
        }
        Ok(())
    }
}
