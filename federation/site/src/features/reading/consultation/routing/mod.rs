//! Keeps the deadlines, and gives each seat an expert. Deadlines are read from the stored cases, so a restart loses none.

mod attempts;
pub(super) mod candidates;
pub(super) mod pool;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use tessera_clinical::consultation::Duty;
use tessera_consensus::UnixMillis;
use tessera_federation::ConsultationId;
use tessera_policy::Role;

use self::attempts::Attempts;
use self::candidates::Seat;
use super::cases::grounds::assertion;
use super::log::writer::Change;
use super::wire::{Ending, Event, Offer, Vacancy};
use super::{
    Assignment, AssignmentState, Case, CaseBook, CaseWriter, Cases, Experts, Identity, MINUTE_MS, Notice, NoticeKind,
};
use crate::clock::Clock;
use crate::features::disclosure::{CaseEvidence, Holder};
use crate::features::messages::Messages;
use crate::ports::Runtime;
use crate::retry::{ROUND_PAUSE, retry_on_error};
use crate::{DAY_MS, Result, SiteConfig};

/// How often waiting cases are routed again, since duty hours, rosters and links change without notice.
const TICK_MS: u64 = 30_000;
/// An offer is taken back once its site has been unreachable this long, if another site is reachable.
const UNREACHABLE_MS: u64 = 30_000;
/// How long unseen news keep a closed case active.
const NEWS_MS: u64 = 7 * DAY_MS;
/// Routing stops here. The case is then still escalated, and can be cancelled.
const ENTRIES_MAX: usize = 1_000;
const LOST: &str = "a study of this case was lost in a restore; send its images to this node again";
pub(super) const IN_DOUBT: &str =
    "the patient's identity is under review; resolve that, or have a clinician confirm the patient";

/// The deadline that an assignment has next. Waiting for the requester's material stops the expert's clock.
fn next_deadline(it: &Assignment) -> Option<(UnixMillis, Ending)> {
    match (it.state, it.escalated) {
        (AssignmentState::Offered, None) => Some((it.offer.answer_by, Ending::Unanswered)),
        (AssignmentState::Reading, None | Some(Ending::Unanswered)) => Some((it.offer.due, Ending::Late)),
        _ => None,
    }
}

/// What the owner appends to a case, and from when.
fn deadlines(case: &Case, now: UnixMillis) -> impl Iterator<Item = (UnixMillis, Event)> {
    let state = &case.state;
    let overdue =
        (state.is_open && !state.is_overdue).then_some((effective(state.began, state.due, now), Event::Overdue));
    let missed = move |it: &Assignment| {
        let (at, ending) = next_deadline(it)?;
        let at = effective(it.at, at, now);
        Some((at, if it.is_reservation() { Event::Ended(it.id, ending) } else { Event::Escalated(it.id, ending) }))
    };
    let untold = state.critical.iter().filter(|it| it.told.is_none() && !it.is_escalated);
    (overdue.into_iter().chain(state.assignments.iter().filter_map(missed)))
        .chain(untold.map(move |it| (effective(it.at, it.due, now), Event::CriticalEscalated(it.id))))
        .filter(|_| case.is_own())
}

/// A period that has yet to begin was dated by a false time. It is escalated at once rather than on the false date.
pub(super) fn effective(began: UnixMillis, due: UnixMillis, now: UnixMillis) -> UnixMillis {
    if began.since(now) > 60 * MINUTE_MS { now } else { due }
}

/// Assigns this node's cases, and escalates those that are late.
pub(crate) struct Routing {
    pub cases: Arc<Cases>,
    pub experts: Arc<Experts>,
    pub book: Arc<CaseBook>,
    pub writer: Arc<CaseWriter>,
    pub config: Arc<SiteConfig>,
    pub messages: Arc<Messages>,
    pub holder: Arc<Holder>,
    pub clock: Arc<Clock>,
    pub runtime: Arc<dyn Runtime>,
}

impl Routing {
    pub(crate) async fn run_deadlines(self: Arc<Self>) -> Result<()> {
        loop {
            let changed = self.book.on_change();
            match self.keep_deadlines()? {
                Some(pause_ms) => drop(self.runtime.timeout(Duration::from_millis(pause_ms), changed).await),
                None => changed.await,
            }
            self.runtime.pace(ROUND_PAUSE).await;
        }
    }

    /// Apart from the deadlines, because routing may wait for a patient's keys.
    pub(crate) async fn run_routing(self: Arc<Self>) -> Result<()> {
        let mut attempts = Attempts::default();
        loop {
            let changed = self.book.on_change();
            match self.route_due(&mut attempts).await? {
                true => drop(self.runtime.timeout(Duration::from_millis(TICK_MS), changed).await),
                false => changed.await,
            }
            self.runtime.pace(ROUND_PAUSE).await;
        }
    }

    /// Acts on the deadlines that have passed, and returns how long until the next.
    pub(crate) fn keep_deadlines(&self) -> Result<Option<u64>> {
        let (now, mut next) = (self.clock.now(), None::<UnixMillis>);
        let (unseen, mut visited) = (self.book.longest_unseen(|since| since.plus_ms(NEWS_MS) <= now), BTreeSet::new());
        for case in self.book.in_progress().into_iter().chain(unseen).filter(|it| visited.insert(it.id())) {
            let first = deadlines(&case, now)
                .map(|(at, _)| at)
                .chain(self.untold_here(&case).map(|it| effective(it.at, it.due, now)));
            let first = first.chain(case.record.unseen_since().map(|since| since.plus_ms(NEWS_MS))).min();
            if first.is_some_and(|at| at <= now) && !self.messages.may_return(case.state.requested) {
                retry_on_error(self.escalate(&case.id()), "a consultation's escalation")?;
            }
            next = next.into_iter().chain(first).min();
        }
        // The clock may be corrected meanwhile.
        Ok(next.map(|at| at.since(now).clamp(1_000, 10 * MINUTE_MS)))
    }

    /// The findings that an expert's site escalates by itself, since the owner may be unreachable.
    fn untold_here<'a>(&'a self, case: &'a Case) -> impl Iterator<Item = &'a super::Critical> {
        let untold =
            case.state.critical.iter().filter(|it| it.told.is_none() && !case.record.escalated.contains(&it.id));
        untold.filter(|it| it.by.site != *case.state.owner() && self.config.is_own(&it.by.site))
    }

    fn escalate(&self, id: &ConsultationId) -> Result<()> {
        let (_updating, now) = (self.book.lock(), self.clock.now());
        let Some(case) = self.book.get(id)? else { return Ok(()) };
        let mut change = Change::of(&case);
        for (_, event) in deadlines(&case, now).filter(|(at, _)| *at <= now) {
            self.writer.append(&mut change, None, event)?;
        }
        for it in self.untold_here(&case).filter(|it| effective(it.at, it.due, now) <= now) {
            let (kind, site, user) = (NoticeKind::CriticalEscalated, it.by.site.clone(), it.by.user.clone());
            let notice = Notice { kind, at: now, case: *id, entry: it.id, site, user };
            match case.is_own() {
                // The owner's escalation sends the SMS.
                true => self.writer.notices.put(&mut change.batch, &notice),
                false => self.writer.notify(&mut change.batch, &notice),
            }
            change.record.escalated.insert(it.id);
        }
        change.record.news.retain(|_, since| now.since(*since) < NEWS_MS);
        change.record.sibling_news.retain(|_, since| now.since(*since) < NEWS_MS);
        change.record.unread.retain(|_, since| now.since(*since) < NEWS_MS);
        self.writer.commit(change).map(drop)
    }

    #[cfg(test)]
    pub(crate) async fn route_all(&self) -> Result<bool> {
        self.route_due(&mut Attempts::default()).await
    }

    /// Returns whether any own case is open.
    pub(crate) async fn route_due(&self, attempts: &mut Attempts) -> Result<bool> {
        let mut open = Vec::from_iter(self.book.open_cases().into_iter().filter(|it| it.is_own()));
        // A claimant is waiting at the screen.
        open.sort_by_key(|it| (it.state.request.urgency, it.state.claimant().is_none()));
        attempts.begin_round(self.runtime.monotonic());
        for case in &open {
            if !self.needs_expert(case) || attempts.may_skip(case) || self.messages.may_return(case.state.requested) {
                continue;
            }
            retry_on_error(self.route(case.id()).await, "a consultation's routing")?;
            if matches!(self.book.get(&case.id()), Ok(Some(after)) if Arc::ptr_eq(&after, case)) {
                attempts.note_failure(case, self.runtime.monotonic());
            }
        }
        Ok(!open.is_empty())
    }

    fn needs_expert(&self, case: &Case) -> bool {
        let is_wanting = |seat| case.state.in_seat(seat).is_none_or(|it| self.replacement_cause(it).is_some());
        case.state.claimant().is_some() || case.state.seats().into_iter().any(|(seat, _)| is_wanting(seat))
    }

    /// Why a seat's expert should be replaced.
    fn replacement_cause(&self, it: &Assignment) -> Option<Ending> {
        let is_cut_off = || self.messages.failing_for_ms(&it.offer.expert.site).is_some_and(|ms| ms >= UNREACHABLE_MS);
        match (it.state, it.escalated) {
            (AssignmentState::Offered, Some(ending)) => Some(ending),
            (AssignmentState::Offered, None) => is_cut_off().then_some(Ending::Unreachable),
            // Material that came late has given the expert more time.
            (AssignmentState::Reading, Some(Ending::Late)) => {
                let now = self.clock.now();
                (now >= effective(it.at, it.offer.due, now) && !it.is_being_written(now)).then_some(Ending::Late)
            }
            _ => None,
        }
    }

    /// Fills a case's empty seats, and replaces the experts who have missed a deadline if there are others.
    pub(super) async fn route(&self, id: ConsultationId) -> Result<()> {
        let Some(mut case) = self.book.get(&id)? else { return Ok(()) };
        let mut evidence = None;
        if let Some(pool) = case.state.claimable_pool().filter(|it| it.pooling.claimant.is_some()) {
            let allowed = self.allowed_offer(&case, (0, pool.offer.duty), &mut evidence).await?;
            let events = self.with_warning(&case, evidence.as_ref(), pool::answer(&case.state, pool.id, allowed));
            return self.cases.append_if_unchanged(&case, events).map(drop);
        }
        for (number, duty) in case.state.seats() {
            let present = case.state.in_seat(number).map(|it| (it.id, self.replacement_cause(it)));
            if case.record.log.len() >= ENTRIES_MAX || present.is_some_and(|(_, cause)| cause.is_none()) {
                continue;
            }
            let events = match (self.allowed_offer(&case, (number, duty), &mut evidence).await?, present) {
                (Ok(offer), Some((_, Some(Ending::Unreachable)))) if !offer.merits.is_reachable => continue,
                (Ok(offer), Some((replaced, Some(cause)))) => pool::replacement(&case.state, replaced, cause, offer),
                (Ok(offer), _) => vec![Event::Assigned(offer.into())],
                (Err(_), Some(_)) => continue,
                (Err(vacancy), None) => {
                    let causes = |it: &Vacancy| Vec::from_iter(it.excluded.iter().map(|(obstacle, _)| *obstacle));
                    if case.state.vacancies.get(&number).is_some_and(|known| causes(known) == causes(&vacancy)) {
                        continue;
                    }
                    vec![Event::Unassigned(vacancy)]
                }
            };
            let events = self.with_warning(&case, evidence.as_ref(), events);
            // A change in the meantime has woken the worker, which routes the case again.
            let Some(changed) = self.cases.append_if_unchanged(&case, events)? else { return Ok(()) };
            case = changed;
        }
        Ok(())
    }

    /// Adds the warning about an unchecked opt-out, if the events offer the case to another site.
    fn with_warning(&self, case: &Case, evidence: Option<&Result<CaseEvidence>>, events: Vec<Event>) -> Vec<Event> {
        let leaves = |it: &Event| matches!(it, Event::Assigned(offer) if offer.expert.site != *case.state.owner());
        let warning = match evidence {
            Some(Ok(evidence)) if events.iter().any(leaves) => self.cases.opt_out_warning(case, evidence),
            _ => None,
        };
        warning.into_iter().chain(events).collect()
    }

    /// The best offer that the access rules allow. `evidence` is read at most once.
    async fn allowed_offer(
        &self,
        case: &Case,
        (number, duty): (u8, Duty),
        evidence: &mut Option<Result<CaseEvidence>>,
    ) -> Result<Result<Offer, Vacancy>> {
        let (mut refused, mut refusal) = (BTreeSet::new(), String::new());
        loop {
            let offer = match self.experts.choose(&Seat {
                case: case.id(),
                state: &case.state,
                number,
                duty,
                refused: &refused,
            })? {
                Ok(offer) if offer.expert.site != *case.state.owner() => offer,
                chosen => return Ok(chosen.map_err(|vacancy| Vacancy { refusal, ..vacancy })),
            };
            if case.state.chosen_studies().any(|it| self.cases.awaits_images(it).unwrap_or(false)) {
                refusal = LOST.into();
                refused.insert(offer.expert.site);
                continue;
            }
            if case.state.identity == Identity::InDoubt {
                refusal = IN_DOUBT.into();
                refused.insert(offer.expert.site);
                continue;
            }
            let read = match evidence {
                Some(read) => read,
                None => evidence.insert(self.cases.evidence(case, true).await),
            };
            let user = assertion(&offer.expert, Role::Radiologist)?;
            let refusal_of = |evidence| {
                if !offer.merits.is_reachable {
                    self.messages.require_room(case.state.owner(), &offer.expert.site)?;
                }
                self.holder.authoriser.case_refusal(evidence, &user)
            };
            refusal = match read.as_ref().map_err(Clone::clone).and_then(refusal_of) {
                Ok(None) => return Ok(Ok(offer)),
                Ok(Some(it)) if !it.is_lasting && self.cases.is_offered_when_stale(case, &offer.expert.site) => {
                    return Ok(Ok(offer));
                }
                Ok(Some(refusal)) => refusal.text,
                Err(error) => error.to_string(),
            };
            refused.insert(offer.expert.site);
        }
    }
}
