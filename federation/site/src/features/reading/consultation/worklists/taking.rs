//! A pool as its readers use it: what they may take, taking it, and which case comes next.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use tessera_clinical::consultation::routing::{Need, Obstacle};
use tessera_clinical::consultation::{Duty, Urgency};
use tessera_federation::ConsultationId;
use tessera_policy::Role;

use super::Worklists;
use crate::features::consultation::cases::ENTRIES_MAX;
use crate::features::consultation::log::book::expert_key;
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::routing::candidates::Seat;
use crate::features::consultation::routing::pool::POOL;
use crate::features::consultation::wire::Event;
use crate::features::consultation::{
    Assignment, AssignmentState, Case, CaseFilter, ConsultationError, MINUTE_MS, Phase, Step,
};
use crate::{Caller, Result, SiteError, message};

/// How long a reader waits for the owner's answer. The claim stands afterwards.
const ANSWER_WAIT: Duration = Duration::from_secs(8);
/// How long a reader whom the owner has refused is not shown the case.
const REFUSED_MS: u64 = 2 * MINUTE_MS;
/// A younger reservation may be that of a reader who is just taking the case.
pub(super) const EXCLUSIVE_MS: u64 = 15_000;
/// Cases that are tried for the next one, since colleagues take them too.
const ATTEMPTS_MAX: usize = 16;

impl Case {
    fn held_by(&self, caller: &Caller) -> Option<&Assignment> {
        self.assignment_to(caller).filter(|it| it.is_open())
    }

    fn is_claimed_by(&self, caller: &Caller) -> bool {
        caller.is_confined && self.state.claimant().is_some_and(|it| it.is(&caller.site, &caller.user))
    }

    /// Why and when the owner last refused the caller's claim.
    fn refusal_of(&self, caller: &Caller) -> Option<(Obstacle, tessera_consensus::UnixMillis)> {
        let mut refused = self.state.claimable_pool()?.pooling.refused.iter();
        refused.rfind(|it| it.0.is(&caller.site, &caller.user)).map(|it| (it.1, it.2))
    }

    pub(crate) fn awaits_audit(&self) -> bool {
        self.state.in_seat(0).is_some_and(|it| it.offer.duty == Duty::Audit)
    }
}

impl Worklists {
    /// What the caller may take: by urgency, then audits before reports, then by deadline. If the pool has nothing
    /// for the caller, it is what colleagues have reserved and not opened.
    pub fn pooled(&self, caller: &Caller) -> Result<Vec<Arc<Case>>> {
        self.front_of_pool(caller, usize::MAX, |_| true)
    }

    /// The first `limit` of [`Self::pooled`] that are listed. It visits no case beyond the last of them.
    pub(crate) fn front_of_pool(
        &self,
        caller: &Caller,
        limit: usize,
        is_listed: impl Fn(&Case) -> bool,
    ) -> Result<Vec<Arc<Case>>> {
        if self.is_off_roster(caller) {
            return Ok(Vec::new());
        }
        let mut front = Vec::new();
        let mut has_takeable = false;
        self.visit_qualified(caller, &self.triage.sorted_pool(&caller.site), Assignment::is_pool, |case| {
            has_takeable = true;
            if is_listed(case) {
                front.push(case.clone());
            }
            if front.len() < limit { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        if !has_takeable {
            front = self.reserved_by_colleagues(caller, self.book.with_reservation())?;
            front.retain(|case| is_listed(case));
            self.triage.sort_for_taking(&mut front);
        }
        front.truncate(limit);
        Ok(front)
    }

    /// Every console asks for the pool, and most users are on no roster.
    fn is_off_roster(&self, caller: &Caller) -> bool {
        self.standards.roster(&caller.site).is_ok_and(|roster| roster.value.expert(&caller.user).is_none())
    }

    pub(super) fn unsorted_pool(&self, caller: &Caller) -> Result<Vec<Arc<Case>>> {
        if self.is_off_roster(caller) {
            return Ok(Vec::new());
        }
        let cases = self.takeable(caller, self.book.held_by(&expert_key(&caller.site, POOL)))?;
        if cases.is_empty() { self.reserved_by_colleagues(caller, self.book.with_reservation()) } else { Ok(cases) }
    }

    /// The length of [`Self::pooled`], from memory alone.
    pub fn pooled_count(&self, caller: &Caller) -> Result<usize> {
        Ok(self.unsorted_pool(caller)?.len())
    }

    /// The number of cases in which the caller has an open assignment.
    pub fn assigned_count(&self, caller: &Caller) -> usize {
        let cases = self.book.held_by(&expert_key(&caller.site, &caller.user));
        cases.iter().filter(|it| it.held_by(caller).is_some()).count()
    }

    pub(crate) fn takeable(&self, caller: &Caller, cases: Vec<Arc<Case>>) -> Result<Vec<Arc<Case>>> {
        self.qualified(caller, cases, Assignment::is_pool)
    }

    fn reserved_by_colleagues(&self, caller: &Caller, cases: Vec<Arc<Case>>) -> Result<Vec<Arc<Case>>> {
        let now = self.clock.now();
        let mut cases = self.qualified(caller, cases, |it| it.is_reservation() && now.since(it.at) >= EXCLUSIVE_MS)?;
        cases.retain(|it| it.held_by(caller).is_none() && self.messages.failing_for_ms(it.state.owner()).is_none());
        Ok(cases)
    }

    /// The cases that wait at the caller's site in a free assignment, and that the caller may read.
    fn qualified(
        &self,
        caller: &Caller,
        cases: Vec<Arc<Case>>,
        is_free: impl Fn(&Assignment) -> bool,
    ) -> Result<Vec<Arc<Case>>> {
        let mut qualified = Vec::new();
        self.visit_qualified(caller, &cases, is_free, |case| {
            qualified.push(case.clone());
            ControlFlow::Continue(())
        })?;
        Ok(qualified)
    }

    /// Visits those cases in their order, until `visit` breaks.
    fn visit_qualified(
        &self,
        caller: &Caller,
        cases: &[Arc<Case>],
        is_free: impl Fn(&Assignment) -> bool,
        mut visit: impl FnMut(&Arc<Case>) -> ControlFlow<()>,
    ) -> Result<()> {
        let free_duty = |case: &Case| {
            let waiting = case.state.claimable_pool().or_else(|| case.state.in_seat(0));
            waiting.filter(|it| it.offer.expert.site == caller.site && is_free(it)).map(|it| it.offer.duty)
        };
        let is_reader = caller.is_confined && matches!(caller.role, Role::Physician | Role::Radiologist);
        let Some(first) = cases.iter().find(|case| is_reader && free_duty(case).is_some()) else { return Ok(()) };
        let (roster, now, refused) = (self.standards.roster(&caller.site)?, self.clock.now(), BTreeSet::new());
        let Some(expert) = roster.value.expert(&caller.user).filter(|it| it.capacity > 0) else {
            return Ok(());
        };
        // The settings are read once, and all else is each case's own.
        let common = self.experts.need(&first.state, Duty::Write)?;
        let may_take = |case: &Arc<Case>| {
            let (state, Some(duty)) = (&case.state, free_duty(case)) else { return false };
            let seat = Seat { case: case.id(), state, number: 0, duty, refused: &refused };
            let need = Need {
                duty,
                service: state.request.service,
                urgency: state.request.urgency,
                modalities: &state.study().modalities,
                specialty: &state.request.specialty,
                accepts_associate: state.request.accepts_associate,
                ..common
            };
            (state.claimant().is_none() || case.is_claimed_by(caller))
                && case.refusal_of(caller).is_none_or(|(_, at)| now.since(at) >= REFUSED_MS)
                && need.disqualification(expert).is_none()
                && seat.past_obstacle((&caller.site, &caller.user), now, true).is_none_or(Obstacle::is_temporary)
        };
        for case in cases {
            if may_take(case) && visit(case).is_break() {
                break;
            }
        }
        Ok(())
    }

    fn has_room(&self, caller: &Caller, case: &Case, duty: Duty) -> Result<bool> {
        let capacity = self.standards.roster(&caller.site)?.value.expert(&caller.user).map_or(0, |it| it.capacity);
        let load = self.book.loads(&case.id(), duty).remove(&expert_key(&caller.site, &caller.user));
        let pooled = self.book.held_by(&expert_key(&caller.site, POOL));
        let claimed = pooled.iter().filter(|it| it.is_claimed_by(caller) && (duty != Duty::Audit || it.awaits_audit()));
        Ok(case.state.request.urgency == Urgency::Emergency
            || load.unwrap_or_default().ordinary + (claimed.count() as u32) < capacity)
    }

    /// Asks a pooled case's owner to reserve it for the caller. Repeating it does nothing.
    pub async fn claim(&self, caller: &Caller, id: &ConsultationId) -> Result<()> {
        let (case, ticket) = {
            let _updating = self.book.lock();
            let was_pooled = |case: &Arc<Case>| case.state.assignment_of(&caller.site, POOL).is_some();
            let found = self.book.get(id)?;
            if found.as_ref().is_some_and(|it| it.held_by(caller).is_some() || it.is_claimed_by(caller)) {
                return Ok(());
            }
            let found = found.filter(was_pooled).ok_or(ConsultationError::NotFound)?;
            let case = self.takeable(caller, vec![found])?.pop().ok_or(ConsultationError::Taken)?;
            let pool = case.state.claimable_pool().ok_or(ConsultationError::Taken)?;
            if !self.has_room(caller, &case, pool.offer.duty)? {
                return Err(ConsultationError::WorklistFull.into());
            }
            if case.entries().count() >= ENTRIES_MAX {
                return Err(ConsultationError::CaseFull.into());
            }
            let mut change = Change::of(&case);
            self.writer.append(
                &mut change,
                Some(self.cases.person(caller, &caller.site)?),
                Event::Accepted(pool.id),
            )?;
            self.cases.audit_step(&mut change.batch, caller, &case.state, message!("{} in {}", "take", case.id()))?;
            self.writer.commit(change)?
        };
        if case.is_own() && !self.messages.may_return(case.state.requested) {
            self.routing.route(*id).await?;
        }
        self.audit.durable(ticket).await
    }

    /// Returns a colleague's reservation to the pool, if the caller can take it from there. The node declines it in the
    /// colleague's name, under the same lock as their acceptance, so only one of the two happens.
    async fn release(&self, caller: &Caller, id: &ConsultationId) -> Result<()> {
        let case = {
            let _updating = self.book.lock();
            let found = Vec::from_iter(self.book.get(id)?.filter(|it| it.entries().count() < ENTRIES_MAX));
            let Some(case) = self.reserved_by_colleagues(caller, found)?.pop() else { return Ok(()) };
            let held = case.state.in_seat(0).ok_or(ConsultationError::Taken)?;
            if !self.has_room(caller, &case, held.offer.duty)? {
                return Err(ConsultationError::WorklistFull.into());
            }
            let (mut change, obstacle) = (Change::of(&case), Some(Obstacle::AtCapacity));
            let declined = Event::Declined { assignment: held.id, obstacle, reason: String::new() };
            self.writer.append(&mut change, Some(held.offer.expert.clone()), declined)?;
            self.writer.commit(change)?.0
        };
        if case.is_own() && !self.messages.may_return(case.state.requested) {
            self.routing.route(*id).await?;
        }
        self.await_owner(id, |it| it.state.phase() == Phase::Unassigned).await.map(drop)
    }

    /// The case once it no longer waits for its owner. `None` if that takes too long.
    async fn await_owner(
        &self,
        id: &ConsultationId,
        waits: impl Fn(&Case) -> bool + Send + Sync,
    ) -> Result<Option<Arc<Case>>> {
        let answered = async {
            loop {
                let changed = self.book.on_change();
                match self.book.get(id) {
                    Ok(Some(case)) if waits(&case) => changed.await,
                    read => return read,
                }
            }
        };
        self.runtime.timeout(ANSWER_WAIT, answered).await.unwrap_or(Ok(None))
    }

    /// Waits briefly for the details of an outline that the caller has accepted.
    pub async fn await_details(&self, caller: &Caller, case: Arc<Case>) -> Result<Arc<Case>> {
        let waits =
            |it: &Case| it.state.request.is_outline() && it.held_by(caller).is_some_and(|it| it.accepted.is_some());
        if !waits(&case) {
            return Ok(case);
        }
        let id = case.id();
        self.await_owner(&id, waits).await?;
        // The acceptance's audit record could name no patient.
        self.cases.read(caller, &id.to_string()).await
    }

    /// Claims a case, and waits for the owner's answer.
    async fn reserve(&self, caller: &Caller, id: &ConsultationId) -> Result<Arc<Case>> {
        self.claim(caller, id).await?;
        let case = self.await_owner(id, |it| it.is_claimed_by(caller)).await?.ok_or(ConsultationError::Unconfirmed)?;
        if let Some((obstacle, _)) = case.refusal_of(caller) {
            return Err(ConsultationError::NotEligible { expert: caller.user.clone(), obstacle }.into());
        }
        if case.held_by(caller).is_some() { Ok(case) } else { Err(ConsultationError::Taken.into()) }
    }

    /// Makes a pooled or reserved case the caller's, and accepts it.
    pub async fn take(&self, caller: &Caller, id: &str) -> Result<Arc<Case>> {
        let parsed: ConsultationId = id.trim().parse().map_err(|_| ConsultationError::NotFound)?;
        self.release(caller, &parsed).await?;
        let case = self.reserve(caller, &parsed).await?;
        let is_reserved = case.held_by(caller).is_some_and(Assignment::is_reservation);
        if is_reserved { self.steps.act(caller, id, Step::Accept).await } else { Ok(case) }
    }

    /// The caller's own cases and the pool's, in the order in which to read them after the case `after`.
    fn upcoming(&self, caller: &Caller, after: Option<ConsultationId>, filter: &CaseFilter) -> Result<Vec<Arc<Case>>> {
        let mut cases = self.book.held_by(&expert_key(&caller.site, &caller.user));
        cases.retain(|it| it.held_by(caller).is_some_and(|it| it.state != AssignmentState::AwaitingMaterial));
        // An owner that does not answer must not hold up the other hospitals' cases.
        let answers = |it: &Case| !it.is_claimed_by(caller) && self.messages.failing_for_ms(it.state.owner()).is_none();
        cases.extend(self.pooled(caller)?.into_iter().filter(|it| filter.matches(it) && answers(it)));
        cases.retain(|it| Some(it.id()) != after && !self.cases.must_wait(caller, it));
        cases.sort_by_cached_key(|it| {
            (self.triage.priority(it), it.held_by(caller).is_none(), !it.awaits_audit(), it.state.due)
        });
        Ok(cases)
    }

    /// Takes the caller's next case, if there is one. An auditor goes on to audits and urgent cases only, unless asking
    /// afresh.
    ///
    /// With `is_ahead` the caller is still reading `after`. The next case is then only reserved, so that its images can
    /// be loaded. It stays in the pool if it is urgent or the caller has no room.
    pub async fn next_case(
        &self,
        caller: &Caller,
        after: Option<&str>,
        filter: &CaseFilter,
        is_ahead: bool,
    ) -> Result<Option<Arc<Case>>> {
        use ConsultationError::{CaseFull, NotEligible, Taken, WorklistFull};
        let last = after.map(|id| self.cases.find(caller, id)).transpose()?;
        let own = last.as_ref().and_then(|it| it.assignment_to(caller));
        let (audits, reads_pool) = own.map_or((false, true), |it| (it.offer.duty == Duty::Audit, it.pooling.is_taken));
        let mut cases = self.upcoming(caller, last.as_ref().map(|it| it.id()), filter)?;
        let may_wait = |case: &Case| self.triage.priority(case).0 == Urgency::Routine;
        cases.retain(|case| !audits || case.awaits_audit() || case.held_by(caller).is_some() || !may_wait(case));
        cases.truncate(ATTEMPTS_MAX);
        for case in cases {
            let id = case.id();
            let outcome = match is_ahead {
                true if reads_pool && may_wait(&case) => self.reserve(caller, &id).await,
                true => return Ok(Some(case)),
                false => self.take(caller, &id.to_string()).await,
            };
            match outcome {
                Err(SiteError::Consultation(WorklistFull)) if is_ahead => return Ok(Some(case)),
                Err(SiteError::Consultation(Taken | CaseFull | NotEligible { .. })) => {}
                outcome => return outcome.map(Some),
            }
        }
        Ok(None)
    }
}
