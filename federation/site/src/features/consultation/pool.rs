//! A provider's pool, as the case's owner keeps it.
//!
//! A hosted reading is assigned to the user [`POOL`] of the site that should read it. That site then has the case's
//! text, but nobody there has its images. A reader *claims* the reading by accepting that assignment. The owner answers
//! the first claim with an assignment in the reader's name, so a seat still has one holder at a time. This is a
//! *reservation*: unless the reader accepts it soon, it returns to the pool without an escalation.

use std::collections::BTreeMap;

use tessera_clinical::consultation::Urgency;
use tessera_clinical::consultation::routing::{Candidate, Merits, Obstacle, Route};
use tessera_consensus::{SiteId, UnixMillis};

use super::candidates::Seat;
use super::wire::{Entry, EntryId, Event, Offer, Person, Vacancy};
use super::{Assignment, AssignmentState, CaseState, Consultations, MINUTE_MS};
use crate::Result;

/// No account can have this name. It is part of the wire format.
pub(super) const POOL: &str = "*";
const RESERVATION_MS: u64 = 10 * MINUTE_MS;

/// An assignment's part in a pool.
#[derive(Clone, Default)]
pub struct Pooling {
    /// Its expert took it from a pool.
    pub is_taken: bool,
    /// Of a pool: the reader who awaits the owner's answer.
    pub(super) claimant: Option<Person>,
    /// Of a pool: whose claims the owner has refused, why and when.
    pub(super) refused: Vec<(Person, Obstacle, UnixMillis)>,
}

impl Person {
    pub fn is_pool(&self) -> bool {
        self.user == POOL
    }
}

impl Assignment {
    pub fn is_pool(&self) -> bool {
        self.offer.expert.is_pool()
    }

    /// It was taken from a pool, and never accepted.
    pub const fn is_reservation(&self) -> bool {
        self.pooling.is_taken && matches!(self.state, AssignmentState::Offered | AssignmentState::Unanswered)
    }
}

impl CaseState {
    /// The pool in which the report or its audit waits.
    pub fn pool(&self) -> Option<&Assignment> {
        self.in_seat(0).filter(|it| it.is_pool())
    }

    pub(super) fn claimant(&self) -> Option<&Person> {
        self.pool()?.pooling.claimant.as_ref()
    }

    pub(super) fn is_claim(&self, entry: &Entry, from: &SiteId) -> bool {
        let Event::Accepted(id) = entry.event else { return false };
        self.assignment(id).is_some_and(|it| it.is_pool() && it.offer.expert.site == *from)
    }

    /// `None` unless the entry is a claim on an open pool, or the refusal of one.
    pub(super) fn apply_claim(&mut self, entry: &Entry) -> Option<()> {
        let (id, refusal) = match entry.event {
            Event::Accepted(id) => (id, None),
            Event::Declined { assignment, obstacle: Some(why), .. } if entry.by.is_none() => (assignment, Some(why)),
            _ => return None,
        };
        let pool = &mut self.assignments.iter_mut().find(|it| it.id == id && it.is_pool() && it.is_open())?.pooling;
        match (refusal, pool.claimant.take()) {
            (Some(why), claimant) => pool.refused.extend(claimant.map(|it| (it, why, entry.logged))),
            (None, claimant) => pool.claimant = claimant.or_else(|| entry.by.clone()),
        }
        Some(())
    }

    /// Takes a reading out of its pool, if it is in one, for a new assignment.
    pub(super) fn leave_pool(&mut self, offer: &Offer) -> Pooling {
        let mut pooling = Pooling::default();
        for it in self.assignments.iter_mut().filter(|it| it.is_pool() && it.is_open() && it.offer.seat == offer.seat) {
            (it.state, it.has_access, it.ended) = (AssignmentState::Closed, false, Some(self.entries));
            pooling.is_taken = !offer.expert.is_pool();
        }
        pooling
    }
}

/// The owner's answer to a claim.
pub(super) fn answer(pool: EntryId, allowed: Result<Offer, Vacancy>) -> Event {
    match allowed {
        Ok(offer) => Event::Assigned(offer.into()),
        Err(vacancy) => {
            let obstacle = Some(vacancy.excluded.first().map_or(Obstacle::NoAccount, |it| it.0));
            Event::Declined { assignment: pool, obstacle, reason: String::new() }
        }
    }
}

impl Consultations {
    /// The offer to a claimant or to a pool. `None` if the seat is routed to an expert instead.
    pub(super) fn pool_offer(&self, seat: &Seat<'_>) -> Result<Option<Result<Offer, Vacancy>>> {
        let (state, now) = (seat.state, self.clock.now());
        let is_emergency = state.request.urgency == Urgency::Emergency;
        if let Some(reader) = state.claimant().filter(|_| seat.number == 0) {
            let offer = self.offer_at(seat, &reader.site, Some(reader))?;
            return Ok(Some(
                offer.map(|it| if is_emergency { it } else { Offer { answer_by: now.plus_ms(RESERVATION_MS), ..it } }),
            ));
        }
        let Some((site, None)) = seat.first_claim().filter(|_| seat.number == 0) else { return Ok(None) };
        let was_declined = seat.earlier().any(|it| it.is_pool() && it.state == AssignmentState::Declined);
        // Release 0.2 would misread a log with a pool, and any case may be passed on to another hospital.
        let has_pool = self.ledger.has_protocol_3()?;
        if !has_pool || was_declined || state.pool().is_some() || (is_emergency && !self.pools_emergency(seat, site)?) {
            return Ok(None);
        }
        let offer = self.offer_at(seat, site, None)?.ok();
        let half_time = state.began.plus_ms(state.due.since(state.began) / 2);
        let expert = Person { site: site.clone(), user: POOL.into(), name: String::new(), title: None };
        Ok(offer.filter(|it| it.merits.is_reachable || state.in_seat(0).is_none()).map(|it| {
            let expert = Person { title: it.expert.title, ..expert };
            let answer_by = if is_emergency { it.answer_by } else { it.answer_by.max(half_time) };
            Ok(Offer { expert, signs: false, answer_by, ..it })
        }))
    }

    /// Somebody must be on duty. At another node one expert is asked first, because that starts the images' transfer.
    fn pools_emergency(&self, seat: &Seat<'_>, site: &SiteId) -> Result<bool> {
        let rosters = Vec::from_iter(self.standards.roster(site).ok().map(|it| (site.clone(), it)));
        let (need, all) = (self.need(seat.state, seat.duty)?, self.candidates(seat, &rosters, true)?);
        let is_staffed = all.iter().any(|it| it.is_reachable && need.obstacle(it).is_none());
        Ok(is_staffed && (self.config.is_own(site) || seat.state.was_missed()))
    }

    /// An offer to a site's reader, or to its most senior one, whatever their load and duty hours.
    fn offer_at(&self, seat: &Seat<'_>, site: &SiteId, reader: Option<&Person>) -> Result<Result<Offer, Vacancy>> {
        let rosters = Vec::from_iter(self.standards.roster(site).ok().map(|it| (site.clone(), it)));
        let (need, mut all) = (self.need(seat.state, seat.duty)?, self.candidates(seat, &rosters, true)?);
        all.retain(|it| reader.is_none_or(|reader| reader.is(site, &it.expert.user)));
        let obstacle = |it: &Candidate<'_>| {
            let lasting = it.obstacle.filter(|it| !it.is_temporary()).or_else(|| need.disqualification(it.expert));
            lasting.or((it.expert.capacity == 0).then_some(Obstacle::AtCapacity))
        };
        let Some(chosen) = all.iter().filter(|it| obstacle(it).is_none()).max_by_key(|it| it.expert.title) else {
            let excluded = all.iter().filter_map(obstacle).map(|it| (it, 1)).collect();
            return Ok(Err(Vacancy { seat: seat.number, duty: seat.duty, excluded, refusal: String::new() }));
        };
        let merits = Merits {
            is_named: false,
            is_at_preferred_site: true,
            is_reachable: chosen.is_reachable,
            level: chosen.expert.level,
            specialty_rank: None,
            load: chosen.load.ordinary,
            capacity: chosen.expert.capacity,
            available: 1,
        };
        self.offer(seat, chosen, Route { chosen: Some((0, merits)), excluded: BTreeMap::new() }).map(Ok)
    }
}
