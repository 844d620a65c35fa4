//! Gathers what routing needs to know about the experts, and chooses one for a seat.
//!
//! Some experts have the first claim: the one that the requester named, the signer of a reopened report, or the writers
//! or auditors under a hosting contract. If they are only busy or off duty, the case waits for them during the first half
//! of its time, unless it is an emergency.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use strum::VariantArray;
use tessera_clinical::consultation::hosting::Mode;
use tessera_clinical::consultation::roster::{Expert, Roster};
use tessera_clinical::consultation::routing::{self, Candidate, Need, Obstacle, Route};
use tessera_clinical::consultation::{Duty, HospitalLevel, Urgency};
use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::ConsultationId;
use tessera_federation::machine::contracts::contracts_of;
use tessera_policy::{Purpose, Role};

use crate::clock::Clock;
use crate::features::accounts::Accounts;
use crate::features::assessment::{Standards, Versioned};
use crate::features::consultation::log::book::expert_key;
use crate::features::consultation::wire::{Offer, Person, Request, Vacancy};
use crate::features::consultation::{Assignment, AssignmentState, CaseBook, CaseState, MINUTE_MS};
use crate::features::messages::Messages;
use crate::ledger::Ledger;
use crate::{Result, SiteConfig};

const WEEK_MINUTES: i64 = 7 * 24 * 60;
/// The longest pause before an expert whose node declined is asked again. It doubles from one minute.
const PAUSE_MINUTES_MAX: u64 = 240;
/// Offers to an expert who does not answer, if there is nobody else.
const OFFERS_MAX: usize = 3;

/// A seat that needs an expert.
pub(crate) struct Seat<'a> {
    pub case: ConsultationId,
    pub state: &'a CaseState,
    pub number: u8,
    pub duty: Duty,
    /// The sites that the access rules refuse.
    pub refused: &'a BTreeSet<SiteId>,
}

pub(crate) type Rosters = Vec<(SiteId, Arc<Versioned<Roster>>)>;

fn level_above(level: HospitalLevel) -> HospitalLevel {
    HospitalLevel::VARIANTS.get(level as usize + 1).copied().unwrap_or(level)
}

impl Seat<'_> {
    pub(crate) fn earlier(&self) -> impl Iterator<Item = &Assignment> {
        let current =
            self.state.assignments.iter().filter(|it| it.round == self.state.round && !self.state.precedes_return(it));
        // What was released counts against nobody.
        current.filter(|it| !it.offer.is_invitation() && !it.pooling.is_released)
    }

    /// A late reading climbs the ladder, and so does one that has gone unanswered twice.
    fn floor(&self, own: Option<HospitalLevel>) -> HospitalLevel {
        let failed = Vec::from_iter(self.earlier().filter(|it| it.offer.seat == self.number && it.escalated.is_some()));
        let climbs = failed.len() > 1 || self.state.is_overdue;
        let levels = failed.iter().filter(|_| climbs).map(|it| it.offer.merits.level);
        level_above(levels.chain(own).max().unwrap_or(HospitalLevel::Township))
    }

    /// What the case's past says against asking an expert.
    pub(crate) fn past_obstacle(
        &self,
        (site, user): (&SiteId, &str),
        now: UnixMillis,
        asks_again: bool,
    ) -> Option<Obstacle> {
        // An adviser may audit, and so may somebody who did not take the writing.
        let counts = |it: &&Assignment| {
            it.offer.duty == Duty::Audit
                || self.duty != Duty::Audit
                || it.is_open()
                || (it.offer.duty, it.state) == (Duty::Write, AssignmentState::Done)
        };
        let own = Vec::from_iter(self.earlier().filter(|it| it.offer.expert.is(site, user)).filter(counts));
        let is_spent = |it: &&Assignment| match it.state {
            AssignmentState::Unanswered | AssignmentState::Late => !asks_again || own.len() >= OFFERS_MAX,
            AssignmentState::Unreachable | AssignmentState::AccessEnded => false,
            _ => it.obstacle.is_none(),
        };
        if own.iter().any(is_spent) {
            return Some(Obstacle::AlreadyAsked);
        }
        let (obstacle, at) = own.last()?.obstacle?;
        (now.since(at) < (1 << (own.len() - 1).min(8)).min(PAUSE_MINUTES_MAX) * MINUTE_MS).then_some(obstacle)
    }

    /// The site with the first claim, and the user if it is one expert's.
    pub(super) fn first_claim(&self) -> Option<(&SiteId, Option<&str>)> {
        let (state, request) = (self.state, &self.state.request);
        let signer = state.signed().and_then(|it| it.signer.as_ref()).map(|it| (&it.site, Some(it.user.as_str())));
        let named = request.named.get(usize::from(self.number)).map(|(site, user)| (site, Some(user.as_str())));
        let hosted = request.hosting.as_ref().map(|(provider, mode)| match (mode, self.duty) {
            (Mode::Half, Duty::Write) => (state.owner(), None),
            _ => (provider, None),
        });
        signer.or(named).filter(|_| self.duty != Duty::Audit).or(hosted)
    }
}

/// Knows the rosters and contracts, and chooses who reads.
pub(crate) struct Experts {
    pub book: Arc<CaseBook>,
    pub config: Arc<SiteConfig>,
    pub standards: Arc<Standards>,
    pub messages: Arc<Messages>,
    pub accounts: Arc<Accounts>,
    pub ledger: Arc<Ledger>,
    pub clock: Arc<Clock>,
}

impl Experts {
    /// The sites with which a contract for consultations is in force, and the other sites of the same node.
    pub fn partners(&self, site: &SiteId) -> Result<BTreeSet<SiteId>> {
        let (now, mut contracts) = (self.clock.now(), contracts_of(self.ledger.state(), site)?);
        let directory = self.ledger.directory()?;
        contracts.retain(|it| {
            it.holds_since().is_some_and(|since| self.ledger.is_certified(since))
                && (it.terms.not_before..=it.terms.not_after).contains(&now)
                && it.terms.covers(Purpose::Consultation)
                && directory.binds(&it.terms, site)
        });
        let siblings = self.config.site_ids().into_iter().filter(|other| self.config.are_siblings(site, other));
        let mut partners = BTreeSet::from_iter(siblings);
        for terms in contracts.iter().map(|it| &it.terms) {
            partners.extend(terms.parties.iter().filter(|it| directory.binds(terms, it)).cloned());
        }
        partners.remove(site);
        Ok(partners)
    }

    /// Whether a site takes no cases any more. The sites of a removed node still read for each other.
    fn has_closed(&self, site: &SiteId) -> Result<bool> {
        if self.config.is_own(site) { self.ledger.is_retired(site) } else { self.ledger.is_closed(site) }
    }

    /// The member hospitals' rosters. One that cannot be loaded lists nobody.
    pub fn rosters(&self) -> Result<Rosters> {
        let sites = self.ledger.hospitals()?.into_iter();
        Ok(sites.filter_map(|site| Some((site.id.clone(), self.standards.roster(&site.id).ok()?))).collect())
    }

    /// Local time, in minutes since Monday 00:00.
    pub fn minute_of_week(&self) -> Result<u16> {
        let offset = i64::from(self.standards.settings()?.value.utc_offset_hours) * 60;
        // 1970-01-01 was a Thursday.
        Ok(((self.clock.now().0 / MINUTE_MS).cast_signed() + offset + 3 * 24 * 60).rem_euclid(WEEK_MINUTES) as u16)
    }

    pub(crate) fn time_allowed_ms(&self, request: &Request) -> Result<u64> {
        let settings = self.standards.consultation_settings()?;
        Ok(u64::from(settings.value.report_minutes(request.service, request.urgency)) * MINUTE_MS)
    }

    pub(crate) fn need<'a>(&self, state: &'a CaseState, duty: Duty) -> Result<Need<'a>> {
        let request = &state.request;
        Ok(Need {
            service: request.service,
            urgency: request.urgency,
            duty,
            modalities: &state.study().modalities,
            specialty: &request.specialty,
            accepts_associate: request.accepts_associate,
            floor: HospitalLevel::County,
            preferred_site: None,
            is_named: false,
            today: self.standards.today()?,
            minute_of_week: self.minute_of_week()?,
        })
    }

    /// The role in which one of this node's experts reads.
    pub(crate) fn reading_role(&self, site: &SiteId, user: &str) -> Result<Option<Role>> {
        let roles = self.accounts.enabled(user)?.filter(|it| it.site == *site).map(|it| it.roles).unwrap_or_default();
        Ok([Role::Radiologist, Role::Physician].into_iter().find(|role| roles.contains(role)))
    }

    /// Why one of this node's experts may not do an assignment today.
    pub(crate) fn disqualification(&self, state: &CaseState, offer: &Offer) -> Result<Option<Obstacle>> {
        let (Person { site, user, .. }, roster) = (&offer.expert, self.standards.roster(&offer.expert.site)?);
        let (Some(expert), Some(_)) = (roster.value.expert(user), self.reading_role(site, user)?) else {
            return Ok(Some(Obstacle::NoAccount));
        };
        let duty = if offer.signs { Duty::Audit } else { offer.duty };
        Ok(self.need(state, duty)?.disqualification(expert))
    }

    pub(crate) fn candidates<'a>(
        &self,
        seat: &Seat<'_>,
        rosters: &'a Rosters,
        asks_again: bool,
    ) -> Result<Vec<Candidate<'a>>> {
        let (owner, now) = (seat.state.owner(), self.clock.now());
        let (partners, loads, mut all) = (self.partners(owner)?, self.book.loads(&seat.case, seat.duty), Vec::new());
        for (site, roster) in rosters.iter().filter(|(site, _)| site == owner || !seat.state.request.is_in_house()) {
            let of_site = match () {
                () if site == owner => None,
                () if !partners.contains(site) || self.has_closed(site)? => Some(Obstacle::NoContract),
                () => seat.refused.contains(site).then_some(Obstacle::AccessRefused),
            };
            let is_reachable = self.messages.failing_for_ms(site).is_none();
            for expert in roster.value.experts() {
                let lacks_account = self.config.is_own(site) && self.reading_role(site, &expert.user)?.is_none();
                let past = || seat.past_obstacle((site, &expert.user), now, asks_again);
                let obstacle = of_site.or(lacks_account.then_some(Obstacle::NoAccount)).or_else(past);
                let load = loads.get(&expert_key(site, &expert.user)).copied().unwrap_or_default();
                all.push(Candidate { site: site.as_str(), expert, load, is_reachable, obstacle });
            }
        }
        Ok(all)
    }

    /// Why the expert that the requester named for a seat cannot have it now.
    pub(crate) fn obstacle_of_named(&self, seat: &Seat<'_>, (site, user): (&SiteId, &str)) -> Result<Option<Obstacle>> {
        let (rosters, need) = (vec![(site.clone(), self.standards.roster(site)?)], self.need(seat.state, seat.duty)?);
        let named = self
            .candidates(seat, &rosters, false)?
            .into_iter()
            .find(|it| expert_key(site, &it.expert.user) == expert_key(site, user));
        Ok(named.map_or(Some(Obstacle::NoAccount), |it| Need { is_named: true, ..need }.obstacle(&it)))
    }

    /// The offer to make, or why there is none.
    pub(crate) fn choose(&self, seat: &Seat<'_>) -> Result<Result<Offer, Vacancy>> {
        if let Some(offer) = self.offer_in_turn(seat)? {
            return Ok(Ok(offer));
        }
        if let Some(pooled) = self.pool_offer(seat)? {
            return Ok(pooled);
        }
        let (state, rosters) = (seat.state, self.rosters()?);
        let own = rosters.iter().find(|(site, _)| site == state.owner()).and_then(|(_, it)| it.value.experts().first());
        let (claim, writer) = (seat.first_claim(), state.preliminary().map(|it| &it.author.site));
        let provider = state.request.hosting.as_ref().map(|(provider, _)| provider);
        let preferred_site = provider.or(claim.map(|(site, _)| site)).or(writer).map(SiteId::as_str);
        let need = Need { floor: seat.floor(own.map(|it| it.level)), preferred_site, ..self.need(state, seat.duty)? };
        let mut pool = self.candidates(seat, &rosters, false)?;
        // A reading that nobody has taken leaves its pool only for another hospital.
        let pooled_at = state.pool().filter(|_| seat.number == 0).map(|it| it.offer.expert.site.as_str());
        pool.retain(|it| Some(it.site) != pooled_at);
        let vacancy = |excluded: BTreeMap<Obstacle, u32>| Vacancy {
            seat: seat.number,
            duty: seat.duty,
            excluded: excluded.into_iter().collect(),
            refusal: String::new(),
        };
        if let Some((site, user)) = claim {
            let has_claim = |it: &&Candidate<'_>| {
                it.site == site.as_str() && user.is_none_or(|user| user.to_lowercase() == it.expert.user.to_lowercase())
            };
            let first = Vec::from_iter(pool.iter().filter(has_claim).copied());
            let route = routing::route(&Need { is_named: user.is_some(), ..need }, &first);
            let has_time = self.clock.now().since(state.began) < state.due.since(state.began) / 2;
            let waits = has_time && need.urgency != Urgency::Emergency && state.in_seat(seat.number).is_none();
            match &route.chosen {
                Some((at, merits)) if merits.is_reachable => return self.offer(seat, &first[*at], route).map(Ok),
                None if waits && route.excluded.keys().any(|it| it.is_temporary()) => {
                    return Ok(Err(vacancy(route.excluded)));
                }
                _ => {}
            }
        }
        // Those who are named for other seats are kept for them.
        let is_free = |it: &Candidate<'_>| {
            let mut others =
                (0..).zip(&state.request.named).filter(|(number, _)| *number != seat.number && state.round == 0);
            (it.site != state.owner().as_str() || state.request.is_in_house())
                && !others.any(|(_, (site, user))| {
                    site.as_str() == it.site && user.to_lowercase() == it.expert.user.to_lowercase()
                })
        };
        pool.retain(is_free);
        let mut route = self.route_by_groups(seat, &need, &pool)?;
        // An emergency does not stay with the last expert who missed it.
        let moves_on = seat.number == 0 && state.is_waiting_emergency() && pooled_at.is_none();
        if route.chosen.is_none()
            && (moves_on || state.in_seat(seat.number).is_none())
            && seat.earlier().any(Assignment::is_superseded)
        {
            pool = self.candidates(seat, &rosters, true)?.into_iter().filter(is_free).collect();
            route = routing::route(&need, &pool);
        }
        match &route.chosen {
            Some((at, _)) => self.offer(seat, &pool[*at], route).map(Ok),
            None => Ok(Err(vacancy(route.excluded))),
        }
    }

    /// Chooses from the first of the requester's preferred groups that has a reachable expert, and otherwise from all.
    /// A site's claim comes before that, and so does the ladder once a reading has been missed.
    fn route_by_groups(&self, seat: &Seat<'_>, need: &Need<'_>, pool: &[Candidate<'_>]) -> Result<Route> {
        let route = routing::route(need, pool);
        let was_missed = seat.state.is_overdue || seat.earlier().any(|it| it.escalated.is_some());
        if was_missed || route.chosen.as_ref().is_none_or(|(_, merits)| merits.is_at_preferred_site) {
            return Ok(route);
        }
        for group in self.standards.preferred_groups(seat.state.owner())? {
            let sites = self.ledger.hospitals_in(&group)?;
            let is_member = |it: &Candidate<'_>| it.is_reachable && sites.iter().any(|site| site.as_str() == it.site);
            let (positions, members): (Vec<usize>, Vec<Candidate<'_>>) =
                pool.iter().copied().enumerate().filter(|(_, it)| is_member(it)).unzip();
            if let Some((at, merits)) = routing::route(need, &members).chosen {
                return Ok(Route { chosen: Some((positions[at], merits)), ..route });
            }
        }
        Ok(route)
    }

    pub(crate) fn offer(&self, seat: &Seat<'_>, chosen: &Candidate<'_>, route: Route) -> Result<Offer> {
        let (request, settings, now) = (&seat.state.request, self.standards.consultation_settings()?, self.clock.now());
        let (Expert { user, name, title, .. }, site) = (chosen.expert, chosen.site.parse::<SiteId>()?);
        // Under half hosting, the provider audits whatever the requester's own staff write.
        let is_audited = request.hosting.is_some() && site == *seat.state.owner();
        let due = super::effective(seat.state.began, seat.state.due, now)
            .max(now.plus_ms(self.time_allowed_ms(request)? / 2));
        let is_own_correction = seat.state.reopened_by.as_ref().is_some_and(|it| it.is(&site, user));
        Ok(Offer {
            seat: seat.number,
            duty: seat.duty,
            signs: seat.duty != Duty::Advise && routing::may_sign(*title) && (!is_audited || request.is_in_house()),
            expert: Person { site, user: user.clone(), name: name.clone(), title: Some(*title) },
            answer_by: due.min(now.plus_ms(u64::from(settings.value.answer_minutes(request.urgency)) * MINUTE_MS)),
            due,
            fee_fen: if is_audited || is_own_correction {
                0
            } else {
                settings.value.fee_fen(request.service, seat.duty)
            },
            merits: route.chosen.ok_or_else(|| crate::SiteError::inconsistent("an offer has no expert"))?.1,
            excluded: route.excluded.into_iter().collect(),
        })
    }

    /// The offer to the expert whose turn it is, however busy. `None` if there is none, or they are not available.
    fn offer_in_turn(&self, seat: &Seat<'_>) -> Result<Option<Offer>> {
        let Some(earlier) = seat.state.turn().filter(|it| it.offer.duty == seat.duty) else { return Ok(None) };
        let (request, Person { site, user, .. }) = (&seat.state.request, &earlier.offer.expert);
        let works = self.standards.roster(site)?.value.expert(user).is_some_and(|it| it.capacity > 0);
        let obstacle = self.obstacle_of_named(seat, (site, user.as_str()))?;
        if !works || obstacle.is_some_and(|it| it != Obstacle::AtCapacity) {
            return Ok(None);
        }
        let (settings, now) = (self.standards.consultation_settings()?, self.clock.now());
        let due = super::effective(seat.state.began, seat.state.due, now)
            .max(now.plus_ms(self.time_allowed_ms(request)? / 2));
        let answer_by = due.min(now.plus_ms(u64::from(settings.value.answer_minutes(request.urgency)) * MINUTE_MS));
        let fee_fen = if seat.duty == Duty::Write { 0 } else { earlier.offer.fee_fen };
        Ok(Some(Offer { answer_by, due, fee_fen, ..earlier.offer.clone() }))
    }
}
