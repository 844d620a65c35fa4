//! Adds priors to the cases that this node owns. It follows routing, so that no lookup delays an offer.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{Either, join_all, select};
use tessera_clinical::consultation::Duty;
use tessera_consensus::UnixMillis;
use tessera_federation::ConsultationId;
use tessera_policy::{Identifier, Role};
use tessera_storage::engine::Ticket;

use super::candidates::Candidate;
use super::{PriorEvent, Priors, RELEVANT_MAX, identifiers_of};
use crate::features::consultation::log::writer::Change;
use crate::features::consultation::requests::PRIORS_MAX;
use crate::features::consultation::wire::{Event, Material, StudyChange};
use crate::features::consultation::{AssignmentState, Case, CaseState, Identity};
use crate::features::history::{Occasion, Person};
use crate::features::persons::Awaited;
use crate::retry::{ROUND_PAUSE, retry_on_error};
use crate::{Caller, Result, SiteError, lock, message};

/// Cases at a time.
const SEARCHES_MAX: usize = 16;
const LOOKUP_WAIT: Duration = Duration::from_secs(5);
/// The pause after an incomplete search doubles six times.
const RETRY_MS_MIN: u64 = 5_000;

/// A case is searched again when one of these has changed: its writers, its readers' requests, its retractions.
type Trigger = (usize, usize, u32);

/// The last search for a case. It is not stored, because a repetition adds nothing twice.
pub(super) struct Search {
    trigger: Trigger,
    failures: u32,
    retry_at_ms: Option<u64>,
}

fn trigger(state: &CaseState) -> Trigger {
    let writers = state.assignments.iter().filter(|it| !it.is_pool() && it.offer.duty == Duty::Write);
    (writers.count(), state.priors.asked.len(), state.priors.retractions)
}

/// Whether the case has been routed, and no reader waits for material, which any supplement would answer.
fn is_ready(state: &CaseState) -> bool {
    state.seats().iter().all(|(seat, _)| state.in_seat(*seat).is_some() || state.vacancies.contains_key(seat))
        && state.assignments.iter().all(|it| it.state != AssignmentState::AwaitingMaterial)
}

impl Priors {
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        let runtime = &self.runtime;
        loop {
            let changed = self.cases.book.on_change();
            let pause_ms = self.round().await?;
            let woken = select(Box::pin(self.arrivals.any_due(&**runtime)), changed);
            let woken = match pause_ms {
                Some(pause_ms) => runtime.timeout(Duration::from_millis(pause_ms), woken).await,
                None => Some(woken.await),
            };
            if let Some(Either::Left((result, _))) = woken {
                result?;
            }
            runtime.pace(ROUND_PAUSE).await;
        }
    }

    /// Searches for the cases that are due, the new ones first. Returns how long until the next round.
    pub(crate) async fn round(self: &Arc<Self>) -> Result<Option<u64>> {
        let (now, waiting) = (self.runtime.monotonic().0, self.waiting());
        let due = Vec::from_iter(waiting.iter().filter(|(at, _)| *at <= now).take(SEARCHES_MAX).map(|(_, case)| case));
        let searches = Vec::from_iter(due.iter().map(|case| self.search(case)));
        let results = join_all(searches).await;
        for (case, result) in due.into_iter().zip(results) {
            let (mut searches, trigger) = (lock(&self.searches), trigger(&case.state));
            let failures = searches.get(&case.id()).map_or(0, |it| it.failures);
            let search = match result {
                Ok(true) => Search { trigger, failures: 0, retry_at_ms: None },
                _ => Search {
                    trigger,
                    failures: failures + 1,
                    retry_at_ms: Some(now + (RETRY_MS_MIN << failures.min(6))),
                },
            };
            searches.insert(case.id(), search);
            retry_on_error(result.map(drop), "a consultation's priors")?;
        }
        Ok(waiting.first().map(|(at, _)| at.saturating_sub(now)))
    }

    /// The cases that need a search, by the time at which they do.
    fn waiting(&self) -> Vec<(u64, Arc<Case>)> {
        let (mut searches, mut waiting) = (lock(&self.searches), Vec::new());
        let mut before: BTreeMap<ConsultationId, Search> = std::mem::take(&mut searches);
        self.arrivals.take_due().into_iter().for_each(|id| _ = before.remove(&ConsultationId::from_bytes(id)));
        let takes_priors = |it: &Arc<Case>| it.is_own() && it.state.identity == Identity::Undoubted;
        for case in self.cases.book.open_cases().into_iter().filter(takes_priors) {
            let last = before.remove(&case.id()).filter(|it| it.trigger == trigger(&case.state));
            if last.is_none() {
                self.arrivals.forget(*case.id().as_bytes());
            }
            let due = last.as_ref().map_or(Some(0), |it| it.retry_at_ms).filter(|_| is_ready(&case.state));
            searches.extend(last.map(|it| (case.id(), it)));
            waiting.extend(due.map(|at| (at, case)));
        }
        before.keys().for_each(|id| self.arrivals.forget(*id.as_bytes()));
        waiting.sort_by_key(|(at, _)| *at);
        waiting
    }

    /// The requester, in whose name the lookup is decided and logged.
    fn requester(&self, state: &CaseState) -> Result<Caller> {
        let (site, user) = (state.owner(), &state.request.requester.user);
        let account = self.cases.accounts.enabled(user)?.zip(self.experts.reading_role(site, user)?);
        let named = || Caller { is_confined: true, ..Caller::operator(site.clone(), user, Role::Physician) };
        Ok(account.map_or_else(named, |(account, role)| account.acting_as(role)))
    }

    /// What the index has, and whether another attempt would find no more.
    async fn look_up(&self, caller: &Caller, patient: &Identifier) -> (Option<Person>, bool) {
        let lookup = async {
            let person = self.retrieval.persons.look_up(caller, patient, Occasion::History).await?;
            self.assessor.published.restore(&person.found.studies).await.map(|()| person)
        };
        match self.runtime.timeout(LOOKUP_WAIT, lookup).await {
            Some(Ok(person)) => {
                let is_final = !person.is_partial() && !self.history.is_cut_off();
                (Some(person), is_final)
            }
            Some(Err(SiteError::Policy(_) | SiteError::Input(_) | SiteError::Identity(_))) => (None, true),
            _ => (None, false),
        }
    }

    /// Returns whether the search was complete.
    async fn search(self: &Arc<Self>, case: &Case) -> Result<bool> {
        let (cases, state) = (&self.cases, &case.state);
        let record = cases.study_of(case)?.filter(|_| !cases.messages.may_return(state.requested));
        let Some(record) = record else { return Ok(false) };
        let (identifiers, caller) = (identifiers_of(cases, &record)?, self.requester(state)?);
        let Some(patient) = identifiers.first().cloned() else { return Ok(true) };
        let backlogs = self.history.completeness.incomplete_sites()?;
        let (is_complete, mut awaited) = (backlogs.is_empty(), Awaited::from_now(&cases.ledger));
        let (person, is_final) = self.look_up(&caller, &patient).await;
        person.iter().try_for_each(|it| awaited.add(&cases.ledger, it, state.owner(), &backlogs))?;
        self.arrivals.watch(*case.id().as_bytes(), awaited)?;
        let is_only_study = is_final && person.as_ref().is_some_and(|it| it.has_only(&state.study().uid));
        let (this, main) = (self.clone(), state.study().clone());
        let find = move || this.candidates((&record, &main), &identifiers, &person.unwrap_or_default());
        let candidates = self.runtime.offload(find).await?;
        // Readers learn an identifier only if there is something to find under it.
        let searched = (!is_only_study || !candidates.is_empty()).then(|| patient.reveal_command_form());
        let (added, mut events) = self.choose(case, candidates, is_final).await?;
        // While a backlog may hold a study, the history stays unknown rather than empty.
        let is_news = state.priors.searched.as_ref().map_or(is_complete || searched.is_some(), |it| *it != searched);
        events.extend(is_news.then_some(PriorEvent::Searched(searched)));
        if !cases.ledger.has_protocol_4()? {
            events.clear();
        }
        if added.is_empty() && events.is_empty() {
            return Ok(is_final);
        }
        let Some(ticket) = self.add(&caller, case, added, events)? else { return Ok(false) };
        cases.audit.durable(ticket).await.map(|()| is_final)
    }

    /// The most relevant candidates and the wanted ones, as far as the case lacks them; and the refusals.
    async fn choose(
        &self,
        case: &Case,
        all: Vec<Candidate>,
        is_final: bool,
    ) -> Result<(Vec<Candidate>, Vec<PriorEvent>)> {
        let (priors, mut added, mut relevant) = (&case.state.priors, Vec::new(), 0);
        let mut refused = if is_final { priors.wanted.clone() } else { Default::default() };
        for it in all {
            let uid = &it.study.uid;
            let is_due = priors.wanted.contains(uid) || (it.is_relevant && relevant < RELEVANT_MAX);
            let is_full = !priors.is_automatic(uid) && priors.automatic.len() + added.len() >= PRIORS_MAX;
            if !is_due || case.state.has_study(uid) {
                relevant += usize::from(it.is_relevant);
            } else if is_full || self.cases.is_refused_to_readers(case, &it.study).await? {
                refused.insert(uid.clone());
            } else {
                relevant += usize::from(it.is_relevant);
                refused.remove(uid);
                added.push(it);
            }
        }
        Ok((added, refused.difference(&priors.refused).cloned().map(PriorEvent::Refused).collect()))
    }

    /// Returns `None` if the case has changed too much since it was `seen`.
    fn add(
        &self,
        caller: &Caller,
        seen: &Case,
        added: Vec<Candidate>,
        events: Vec<PriorEvent>,
    ) -> Result<Option<Ticket>> {
        let (cases, main) = (&self.cases, &seen.state.study().uid);
        let _updating = cases.book.lock();
        let is_same = |it: &CaseState| it.is_open && is_ready(it) && it.studies[1..] == seen.state.studies[1..];
        let Some(case) = cases.book.get(&seen.id())?.filter(|it| is_same(&it.state)) else { return Ok(None) };
        if cases.is_in_doubt(main.as_str())? || cases.study_of(&case)?.is_none() {
            return Ok(None);
        }
        let grounds = added.iter().filter_map(|it| Some((it.study.uid.clone(), it.grounds.clone()?))).collect();
        let (mut priors, mut change) = (Vec::from_iter(added.into_iter().map(|it| it.study)), Change::of(&case));
        if !priors.is_empty() {
            let detail = message!("added {} priors automatically to {}", priors.len(), case.id());
            cases.audit_step(&mut change.batch, caller, &case.state, &detail)?;
        }
        cases.watch(&mut change, main, &priors, grounds)?;
        // An own study may be in the PACS or in a slower tier.
        for own in priors.iter().filter(|it| cases.config.is_own(&it.holder)) {
            self.retrieval.copies.images.prefetch(own.uid.as_str());
        }
        for study in priors.extract_if(.., |it| case.state.studies.iter().any(|had| had.uid == it.uid)) {
            let (study, patient) = (Box::new(study), case.state.patient.clone());
            cases.writer.append(
                &mut change,
                None,
                Event::StudyChanged { change: StudyChange::Renamed, study, patient },
            )?;
        }
        let material = (!priors.is_empty()).then(|| Material { priors, ..Material::default() });
        let supplement = material.map(|it| Event::Supplemented(it, UnixMillis(0)));
        for event in supplement.into_iter().chain(events.into_iter().map(Event::Priors)) {
            cases.writer.append(&mut change, None, event)?;
        }
        cases.writer.commit(change).map(|(_, ticket)| Some(ticket))
    }
}
