//! Ends a referral whose other party has left, keeps an ended one closed across a restore, and deletes one after its
//! retention period.

use tessera_consensus::wire::encode;
use tessera_federation::ConsultationId;
use tessera_storage::engine::Batch;

use super::wire::{Entry, Event, Listing, Referral, Tagged};
use super::{Referrals, Side};
use crate::features::consultation::monitor::departures::party_left;
use crate::features::consultation::routing::pool::POOL;
use crate::features::consultation::wire::Person;
use crate::store::journal::wire::Kind;
use crate::{Result, lock};

type Ending = (ConsultationId, Tagged<Entry>);

fn subject_of(referral: &Referral, side: Side) -> Vec<u8> {
    encode(&(referral.id(), side as u8))
}

impl Referrals {
    /// The node's entry bears a name that no account can have, and is news to its own site.
    pub(super) fn end_if_party_left(&self, id: &ConsultationId) -> Result<()> {
        let (_updating, cases) = (lock(&self.updating), &self.cases);
        let Some(mut referral) = cases.book.referral(id)?.filter(Referral::is_open) else { return Ok(()) };
        let other = Side::BOTH.into_iter().find(|it| !cases.config.is_own(referral.site(*it)));
        let Some(side) = other.map(Side::other).filter(|it| cases.config.is_own(referral.site(*it))) else {
            return Ok(());
        };
        if !cases.ledger.is_departure_certified(referral.site(side.other()))? {
            return Ok(());
        }
        let event = match side {
            Side::Sender => Event::Cancelled { reason: party_left() },
            Side::Receiver => Event::Declined { reason: party_left() },
        };
        let by = Person { site: referral.site(side).clone(), user: POOL.into(), name: "Tessera".into(), title: None };
        let after = referral.entries(side).next_back().map(|it| it.at.plus_ms(1)).unwrap_or_default();
        let entry =
            self.tagged("entry", referral.letter(), Entry { at: self.clock.now().max(after), by, known: 0, event });
        referral.parts[side as usize].entries.push(entry);
        self.commit(Batch::new(), &referral).map(drop)
    }

    /// Journals the ending that a site of this node has made. A completion is journalled only if no other node can
    /// return it, and without its result, because nothing is ever deleted from the journal.
    pub(super) fn journal_endings(&self, batch: &mut Batch, referral: &Referral) {
        let is_local = Side::BOTH.into_iter().all(|it| self.cases.config.is_own(referral.site(it)));
        let ends = |it: &&Tagged<Entry>| match it.value.event {
            Event::Cancelled { .. } | Event::Declined { .. } => true,
            Event::Completed { .. } => is_local,
            Event::Accepted { .. } | Event::Seen | Event::Booking(_) | Event::OptOutUnchecked => false,
        };
        for side in Side::BOTH.into_iter().filter(|it| self.cases.config.is_own(referral.site(*it))) {
            if let Some(mut entry) = referral.parts[side as usize].entries.iter().rfind(ends).cloned() {
                if matches!(entry.value.event, Event::Completed { .. }) {
                    entry.value.event =
                        Event::Completed { result: String::new(), advice: String::new(), enclosure: None };
                }
                let subject = subject_of(referral, side);
                self.cases.store.restrict(batch, Kind::EndedReferral, &subject, &(referral.id(), entry));
            }
        }
    }

    /// Adds the journalled entries that a referral lacks, and returns whether there were any.
    pub(super) fn add_lost_endings(&self, referral: &mut Referral) -> Result<bool> {
        let mut has_changed = false;
        for side in Side::BOTH {
            let ending = self.cases.store.restriction::<Ending>(Kind::EndedReferral, &subject_of(referral, side))?;
            let entries = &mut referral.parts[side as usize].entries;
            if let Some((_, entry)) = ending
                && entries.iter().all(|it| it.tag != entry.tag)
            {
                entries.push(entry);
                entries.sort_by_key(|it| (it.value.at, it.tag));
                if referral.enclosure(side).is_none() && !referral.listing(side).studies.is_empty() {
                    self.set_listing(referral, side, Listing::default());
                }
                has_changed = true;
            }
        }
        Ok(has_changed)
    }

    pub(crate) fn replay_ending(&self, (id, _): &Ending) -> Result<()> {
        let _updating = lock(&self.updating);
        let Some(mut referral) = self.cases.book.referral(id)? else { return Ok(()) };
        if self.add_lost_endings(&mut referral)? {
            self.commit(Batch::new(), &referral)?;
        }
        Ok(())
    }

    /// Deletes a referral in one write with `batch`, unless it has a step after `until_ms`. Returns whether it did.
    pub(crate) fn delete(&self, id: &ConsultationId, until_ms: u64, mut batch: Batch) -> Result<bool> {
        let (_updating, store) = (lock(&self.updating), &self.cases.store);
        let Some(referral) = self.cases.book.referral(id)?.filter(|it| it.changed().0 <= until_ms) else {
            return Ok(false);
        };
        store.delete_owned(&mut batch, &referral)?;
        self.stage_counts(&mut batch, Some(&referral), None)?;
        store.submit(batch)?;
        self.recount(Some(&referral), None);
        Ok(true)
    }
}
