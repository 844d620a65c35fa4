//! A provider's pool, as the case's owner keeps it.
//!
//! A hosted reading is assigned to the user [`POOL`] of the site that should read it. That site then has the case's
//! text, but nobody there has its images. A reader *claims* the reading by accepting that assignment. The owner answers
//! the first claim with an assignment in the reader's name, so a seat still has one holder at a time. This is a
//! *reservation*: unless the reader accepts it soon, it returns to the pool without an escalation.
//!
//! An emergency that moves on to another hospital is *kept* in its pool until somebody accepts it. The pool then holds no
//! seat: the owner answers a claim by ending the unanswered offer first. It marks a kept pool by accepting the ended
//! assignment without an author, which has no effect in release 0.3.

use std::collections::BTreeMap;

use tessera_clinical::consultation::Urgency;
use tessera_clinical::consultation::routing::{Candidate, Merits, Obstacle, Route};
use tessera_consensus::{SiteId, UnixMillis};

use super::candidates::Seat;
use crate::Result;
use crate::features::consultation::wire::{Ending, Entry, EntryId, Event, Offer, Person, Vacancy};
use crate::features::consultation::{Assignment, AssignmentState, CaseState, Experts, MINUTE_MS};

/// No account can have this name. It is part of the wire format.
pub(crate) const POOL: &str = "*";
const RESERVATION_MS: u64 = 10 * MINUTE_MS;

/// An assignment's part in a pool.
#[derive(Clone, Default)]
pub struct Pooling {
    /// Its expert took it from a pool.
    pub is_taken: bool,
    /// It ended through no fault of its expert: an unopened reservation, or an offer that a kept pool's reader took.
    pub is_released: bool,
    /// Of a pool: the owner kept it claimable when the emergency moved on.
    pub(crate) was_kept: bool,
    /// Of a pool: the reader who awaits the owner's answer.
    pub(crate) claimant: Option<Person>,
    /// Of a pool: whose claims the owner has refused, why and when.
    pub(crate) refused: Vec<(Person, Obstacle, UnixMillis)>,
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

    /// It is a pool that holds no seat, and can still be claimed.
    pub(crate) const fn is_kept(&self) -> bool {
        self.pooling.was_kept && self.ended.is_none()
    }

    const fn is_pending(&self) -> bool {
        self.is_open() || self.is_kept()
    }

    /// Whom a delay counts against. A reservation is made without its reader's doing, so it counts as the pool's.
    pub(crate) fn accountable(&self) -> Person {
        let expert = self.offer.expert.clone();
        if self.is_reservation() { Person { user: POOL.into(), name: String::new(), ..expert } } else { expert }
    }
}

impl CaseState {
    /// The pool in which the report or its audit waits.
    pub fn pool(&self) -> Option<&Assignment> {
        self.in_seat(0).filter(|it| it.is_pool())
    }

    /// That pool, or the one that keeps an emergency while another hospital is asked.
    pub fn claimable_pool(&self) -> Option<&Assignment> {
        self.pool().or_else(|| self.assignments.iter().find(|it| it.is_kept()))
    }

    pub(crate) fn claimant(&self) -> Option<&Person> {
        self.claimable_pool()?.pooling.claimant.as_ref()
    }

    pub(crate) fn is_claim(&self, entry: &Entry, from: &SiteId) -> bool {
        let Event::Accepted(id) = entry.event else { return false };
        self.assignment(id).is_some_and(|it| it.is_pool() && it.offer.expert.site == *from)
    }

    /// `None` unless the entry is a claim on a pool, the refusal of one, or the mark of a kept pool.
    pub(crate) fn apply_claim(&mut self, entry: &Entry) -> Option<()> {
        let (id, refusal) = match entry.event {
            Event::Accepted(id) if entry.by.is_none() => return self.keep_pool(id),
            Event::Accepted(id) => (self.successor_of(id).unwrap_or(id), None),
            Event::Declined { assignment, obstacle: Some(why), .. } if entry.by.is_none() => (assignment, Some(why)),
            _ => return None,
        };
        let pool = &mut self.assignments.iter_mut().find(|it| it.id == id && it.is_pool() && it.is_pending())?.pooling;
        match (refusal, pool.claimant.take()) {
            (Some(why), claimant) => pool.refused.extend(claimant.map(|it| (it, why, entry.logged))),
            (None, claimant) => pool.claimant = claimant.or_else(|| entry.by.clone()),
        }
        Some(())
    }

    fn keep_pool(&mut self, id: EntryId) -> Option<()> {
        let it = self.assignments.iter_mut().find(|it| it.id == id && it.is_pool() && it.is_superseded())?;
        // The site goes on getting the log, so the access rules go on being checked for it.
        (it.pooling.was_kept, it.has_access, it.ended) = (true, true, None);
        Some(())
    }

    /// An emergency may return to its kept pool's site while a claim is on its way.
    fn successor_of(&self, id: EntryId) -> Option<EntryId> {
        let (old, new) = self.assignment(id).filter(|it| it.pooling.was_kept).zip(self.claimable_pool())?;
        (old.offer.expert.site == new.offer.expert.site && (old.offer.duty, old.round) == (new.offer.duty, new.round))
            .then_some(new.id)
    }

    /// Ends a kept pool if the entry that was just applied has given the emergency a reader or a new pool, or closed it.
    pub(crate) fn end_kept_pool(&mut self, entry: &Entry) {
        use AssignmentState::{AwaitingMaterial, Done, Reading, Returned};
        let Some(at) = self.assignments.iter().position(Assignment::is_kept) else { return };
        let ends = |it: &Assignment| {
            it.is_pool() || it.pooling.is_taken || matches!(it.state, Reading | AwaitingMaterial | Done | Returned)
        };
        let is_taken = self.assignments[at + 1..].iter().filter(|it| it.offer.seat == 0).any(ends);
        if is_taken || !self.is_open || entry.event == Event::Withheld {
            // An expert can report without accepting. The pool's site then learns only that an entry is withheld.
            let last = self.entries - usize::from(matches!(entry.event, Event::Reported(_)));
            let it = &mut self.assignments[at];
            (it.has_access, it.ended) = (false, Some(last));
        }
    }

    /// Takes a reading out of its pool, if it is in one, for a new assignment.
    pub(crate) fn leave_pool(&mut self, offer: &Offer) -> Pooling {
        let is_taken =
            offer.seat == 0 && self.claimant().is_some_and(|it| it.is(&offer.expert.site, &offer.expert.user));
        let mut pooling = Pooling { is_taken, ..Pooling::default() };
        for it in self.assignments.iter_mut().filter(|it| it.is_pool() && it.is_open() && it.offer.seat == offer.seat) {
            (it.state, it.has_access, it.ended) = (AssignmentState::Closed, false, Some(self.entries));
            pooling.is_taken = !offer.expert.is_pool();
        }
        pooling
    }
}

/// The owner's answer to a claim.
pub(crate) fn answer(state: &CaseState, pool: EntryId, allowed: Result<Offer, Vacancy>) -> Vec<Event> {
    match allowed {
        Ok(offer) => {
            let unanswered =
                state.in_seat(0).filter(|it| it.id != pool).map(|it| Event::Ended(it.id, Ending::Unanswered));
            unanswered.into_iter().chain([Event::Assigned(offer.into())]).collect()
        }
        Err(vacancy) => {
            let obstacle = Some(vacancy.excluded.first().map_or(Obstacle::NoAccount, |it| it.0));
            vec![Event::Declined { assignment: pool, obstacle, reason: String::new() }]
        }
    }
}

/// Gives a seat to another expert, and keeps an emergency in the pool that it leaves.
pub(super) fn replacement(state: &CaseState, replaced: EntryId, cause: Ending, offer: Offer) -> Vec<Event> {
    let is_kept = state.is_waiting_emergency() && state.pool().is_some_and(|it| it.id == replaced);
    let mark = is_kept.then_some(Event::Accepted(replaced));
    [Event::Ended(replaced, cause)].into_iter().chain(mark).chain([Event::Assigned(offer.into())]).collect()
}

impl Experts {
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
