//! Counts the events that can change an access decision, so that running transfers and cached results are checked again.

use std::sync::{Arc, Mutex};

use event_listener::{Event, EventListener};
use tessera_consensus::kernel::membership;
use tessera_consensus::kernel::rewinds;
use tessera_federation::machine;
use tessera_federation::wire::v1::{AMENDMENT, CONSENT, ERASURE, REVOCATION};
use tessera_federation::wire::v2::BREAK_GLASS_REVIEW;

use super::Ledger;
use crate::lock;
use crate::ports::Transfers;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Changes {
    /// Grows with every announcement.
    pub announcements: u64,
    /// Changes with every consent, revocation, amendment, erasure, governed document, membership change and local decision.
    pub access: u64,
}

#[derive(Default)]
struct Counts {
    published: Changes,
    local: u64,
}

pub struct AccessChanges {
    ledger: Arc<Ledger>,
    transfers: Arc<dyn Transfers>,
    counts: Mutex<Counts>,
    changed: Event,
}

impl AccessChanges {
    pub(crate) fn new(ledger: Arc<Ledger>, transfers: Arc<dyn Transfers>) -> Self {
        Self { ledger, transfers, counts: Mutex::default(), changed: Event::new() }
    }

    pub fn current(&self) -> Changes {
        lock(&self.counts).published
    }

    /// Completes when [`Changes::access`] next changes.
    pub(crate) fn on_change(&self) -> EventListener {
        self.changed.listen()
    }

    pub(crate) fn ledger_advanced(&self) {
        self.publish(0);
    }

    /// Announces a decision at this site that the ledger does not show, or not yet.
    pub(crate) fn local_change(&self) {
        self.publish(1);
    }

    fn publish(&self, local: u64) {
        // Counting and publishing under one lock keeps an older count from overwriting a newer one.
        let mut counts = lock(&self.counts);
        let count = |kind| machine::count(self.ledger.state(), kind).unwrap_or_default();
        // A document takes effect only when it is certified, so that counts as a second change.
        let enacted = machine::documents::enactments(self.ledger.state()).unwrap_or_default();
        let documents = enacted.map_or(0, |(count, last)| 2 * count - u64::from(!self.ledger.is_certified(last)));
        let changed = membership::changed_at(self.ledger.state()).unwrap_or_default();
        let members = changed.map_or(0, |last| 2 * last.0 + 1 + u64::from(self.ledger.is_certified(last)));
        let kinds = [CONSENT, REVOCATION, AMENDMENT, ERASURE, BREAK_GLASS_REVIEW];
        let in_ledger = documents + members + kinds.map(count).iter().sum::<u64>();
        // A rewind ends grants.
        let in_ledger = in_ledger + rewinds::all(self.ledger.state()).map_or(0, |all| all.len() as u64);
        counts.local += local;
        if counts.published.access != in_ledger + counts.local {
            self.changed.notify(usize::MAX);
        }
        counts.published =
            Changes { announcements: counts.published.announcements + 1, access: in_ledger + counts.local };
        self.transfers.access_changed(counts.published);
    }
}
