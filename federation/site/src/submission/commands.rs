//! This node's commands that take places in a patient's chains, on their way into the outbox: each is reserved before the
//! next one looks for a free place, and given back as soon as it is told what became of the command.
//!
//! Not here: which places commands hold, and who has to make way for whom, which is federation's (`history::Reserved`).

use tessera_consensus::Lane;
use tessera_consensus::wire::v1::Kind;
use tessera_federation::history;
use tessera_federation::outbox::{Draft, OutboxError};
use tessera_federation::wire::v1::Tag;
use tessera_storage::engine::{Batch, Ticket};

use super::{Member, locked};

impl Member {
    /// Whether a command of this node that is on its way keeps a new one in `lane` from this place.
    pub(super) fn is_reserved(&self, lane: Lane, tag: &Tag) -> bool {
        locked(&self.reserved).is_taken(lane, tag)
    }

    /// Into the outbox, with its places reserved; no place is kept for what the outbox did not take. The caller holds
    /// [`Member::placing`] since it asked which places are free.
    pub(super) fn enqueue_placed(&self, draft: Draft, change: Batch) -> Result<Ticket, OutboxError> {
        let places = history::places(draft.kind, &draft.public);
        let lane = draft.lane;
        locked(&self.reserved).take(lane, &places);
        let enqueued = self.outbox.enqueue(vec![draft], change);
        match enqueued.is_ok() {
            true => self.wake_sender(),
            false => locked(&self.reserved).give_back(lane, &places),
        }
        enqueued
    }

    /// It was told what became of the command.
    pub(super) fn give_places_back(&self, lane: Lane, kind: Kind, public: &[u8]) {
        locked(&self.reserved).give_back(lane, &history::places(kind, public));
    }
}
