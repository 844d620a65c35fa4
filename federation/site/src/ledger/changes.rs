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
    /// The local changes that are more than a permission's.
    local_facts: u64,
    /// See [`AccessChanges::facts`].
    facts: u64,
}

#[derive(Clone, Copy)]
enum Cause {
    Ledger,
    LocalPermission,
    LocalFact,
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

    /// Changes with [`Changes::access`], except where only a permission to disclose has changed: with a consent, a
    /// revocation, a break-glass review or the end of a reader's access.
    pub(crate) fn facts(&self) -> u64 {
        lock(&self.counts).facts
    }

    /// Completes when [`Changes::access`] next changes.
    pub(crate) fn on_change(&self) -> EventListener {
        self.changed.listen()
    }

    pub(crate) fn ledger_advanced(&self) {
        self.publish(Cause::Ledger);
    }

    /// Announces a decision at this site that the ledger does not show, or not yet.
    pub(crate) fn local_change(&self) {
        self.publish(Cause::LocalFact);
    }

    /// The same for a decision that changes only to whom a study may be disclosed, and no study or identity.
    pub(crate) fn local_permission_change(&self) {
        self.publish(Cause::LocalPermission);
    }

    fn publish(&self, cause: Cause) {
        // Counting and publishing under one lock keeps an older count from overwriting a newer one.
        let mut counts = lock(&self.counts);
        let count = |kind| machine::count(self.ledger.state(), kind).unwrap_or_default();
        // A document takes effect only when it is certified, so that counts as a second change.
        let enacted = machine::documents::enactments(self.ledger.state()).unwrap_or_default();
        let documents = enacted.map_or(0, |(count, last)| 2 * count - u64::from(!self.ledger.is_certified(last)));
        let changed = membership::changed_at(self.ledger.state()).unwrap_or_default();
        let members = changed.map_or(0, |last| 2 * last.0 + 1 + u64::from(self.ledger.is_certified(last)));
        // A rewind ends grants.
        let rewinds = rewinds::all(self.ledger.state()).map_or(0, |all| all.len() as u64);
        let facts = documents + members + rewinds + count(AMENDMENT) + count(ERASURE);
        let in_ledger = facts + count(CONSENT) + count(REVOCATION) + count(BREAK_GLASS_REVIEW);
        counts.local += u64::from(!matches!(cause, Cause::Ledger));
        counts.local_facts += u64::from(matches!(cause, Cause::LocalFact));
        counts.facts = facts + counts.local_facts;
        if counts.published.access != in_ledger + counts.local {
            self.changed.notify(usize::MAX);
        }
        counts.published =
            Changes { announcements: counts.published.announcements + 1, access: in_ledger + counts.local };
        self.transfers.access_changed(counts.published);
    }
}
