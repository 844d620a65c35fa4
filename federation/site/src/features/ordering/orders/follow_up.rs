//! Runs each order's recognition check and then prefetches its priors. The next step is stored with the order, so it
//! survives a restart. The two have separate workers, so that no transfer delays a prompt.

use std::cmp::Reverse;
use std::sync::Arc;
use std::time::Duration;

use futures::future::{join_all, try_join};
use tessera_clinical::consultation::Urgency;
use tessera_policy::{Purpose, Role, VisibilityClass};

use super::OrderError;
use super::book::List;
use super::service::is_open;
use super::{Order, Orders, Step};
use crate::catalogue::StudyGuard;
use crate::catalogue::feed;
use crate::features::audit::{Action, Concerning};
use crate::features::disclosure::{DisclosureError, FetchStudy, Fetched, Retrieval};
use crate::features::history::{Gap, History, HistoryEntry};
use crate::features::prefetch::{Prefetch, PrefetchQueue};
use crate::features::recognition::{CheckGap, OrderChecks, Prompt, StudyChanges};
use crate::features::validity::Viewer;
use crate::features::work_items::OrderId;
use crate::ports::{OnProgress, Priority};
use crate::retry::{ROUND_PAUSE, retry_on_error};
use crate::{Caller, Result, SiteError, message};

/// Orders at a time.
const CHECKS_MAX: usize = 8;
const PREFETCHES_MAX: usize = 2;
/// The pause triples after each failure, so the last attempt comes after three hours.
const ATTEMPTS_MAX: u32 = 8;
const RETRY_MS_MIN: u64 = 10_000;
const IDLE_MS_MAX: u64 = 3_600_000;
const CANDIDATES_MAX: usize = 16;

pub struct OrderFollowUp {
    pub(crate) orders: Arc<Orders>,
    pub(crate) checks: Arc<OrderChecks>,
    pub(crate) changes: Arc<StudyChanges>,
    pub(crate) history: Arc<History>,
    pub(crate) retrieval: Arc<Retrieval>,
    pub(crate) images: Arc<dyn crate::ports::Images>,
}

/// Whether the same request will be refused again.
fn is_final(error: &SiteError) -> bool {
    use DisclosureError::{HolderUnreachable, Incomplete, NotCaughtUp, Refused, TransferFailed};
    match error {
        SiteError::Disclosure(Refused { code, .. }) => code.passes_in_s().is_none(),
        SiteError::Disclosure(error) => {
            !matches!(error, NotCaughtUp | HolderUnreachable { .. } | TransferFailed { .. } | Incomplete { .. })
        }
        _ => matches!(
            error,
            SiteError::Input(_) | SiteError::Identity(_) | SiteError::Recognition(_) | SiteError::Policy(_)
        ),
    }
}

/// The UID and holder of the studies that are worth having: those that the check found, and then the newest of the
/// ordered modality. Studies that their holder restricts are left to the clinician.
fn priors(order: &Order, studies: &[HistoryEntry], own: bool) -> Vec<(String, String)> {
    let mut ranked = Vec::new();
    for entry in
        studies.iter().filter(|it| it.is_own == own && !it.collides && it.class.visibility == VisibilityClass::Open)
    {
        let Some(shown) = &entry.study else { continue };
        let rank = order.candidates.iter().position(|uid| uid == shown.study_uid.as_str());
        if rank.is_some() || shown.modalities.iter().any(|it| it.as_str() == order.details.modality) {
            ranked.push(((rank.unwrap_or(usize::MAX), Reverse(shown.study_date)), shown.study_uid.to_string(), entry));
        }
    }
    ranked.sort_by_key(|(rank, ..)| *rank);
    let wanted = ranked.into_iter().take(order.prefetch_max.into()).filter(|(_, _, entry)| !entry.has_copy);
    wanted.map(|(_, uid, entry)| (uid, entry.site.to_string())).collect()
}

impl OrderFollowUp {
    /// The undecided prompts for the caller's own open orders, newest first.
    pub async fn pending_prompts(&self, caller: &Caller) -> Result<Vec<Prompt>> {
        let orders = self.orders.book.listed(&List::of_clinician(caller), |it| it.prompt.is_some() && is_open(it));
        let mut undecided = Vec::new();
        for order in &orders {
            for id in self.orders.book.prompts(order)? {
                let Some(prompt) = self.checks.book.get(&id)? else { continue };
                if self.checks.book.awaits_decision(&prompt)? {
                    undecided.push((order, prompt));
                }
            }
        }
        self.changes.obtain_keys(&Vec::from_iter(undecided.iter().map(|(_, prompt)| prompt))).await;
        let mut prompts: Vec<Prompt> = Vec::new();
        for (order, prompt) in undecided {
            if self.stands(caller, order, &prompt)? && prompts.iter().all(|listed| listed.id != prompt.id) {
                prompts.push(prompt);
            }
        }
        prompts.sort_by_key(|it| Reverse(it.at));
        if !prompts.is_empty() {
            let detail = "prompts for own orders".to_owned();
            self.orders.audit.record_access(caller, Action::AlertList, Concerning::Nobody, detail).await?;
            let patients = prompts.iter().map(|it| Concerning::Local(it.site.clone(), it.patient.clone())).collect();
            self.orders.audit.record_listed(caller, "prompts", patients).await?;
        }
        Ok(prompts)
    }

    /// Whether to show an undecided prompt. If none of its studies is as it was offered, the order is checked again.
    fn stands(&self, caller: &Caller, order: &Order, prompt: &Prompt) -> Result<bool> {
        if !self.changes.unchanged(prompt)?.is_empty() {
            return self.orders.holds(Viewer::User(caller), order);
        }
        // Without the keys a check would fail, and the order would lose a prompt that may still stand.
        if prompt.is_outdated || self.changes.can_read_refusals(prompt)? {
            self.update(order, |it| it.start_over(self.orders.book.now()))?;
        }
        Ok(false)
    }

    /// Returns whether the answer was complete.
    async fn check(&self, order: &Order, clinician: &Caller) -> Result<bool> {
        let Some(item) = self.text_to_check(clinician, order) else { return Ok(true) };
        let (patient, earlier) = (order.patient.reveal_command_form(), self.orders.book.prompts(order)?);
        let parts = self.checks.recheck_parts(clinician, &patient, &item, &earlier).await?;
        let prompts = Vec::from_iter(parts.iter().map(|it| it.check.prompt.as_ref().map(|prompt| prompt.id)));
        prompts.iter().flatten().try_for_each(|id| self.checks.book.note_department(id, &order.details.location))?;
        // Every part's best study comes before any part's second best.
        let mut found = Vec::from_iter(parts.iter().flat_map(|it| it.check.candidates.iter().enumerate()));
        found.sort_by_key(|(rank, _)| *rank);
        let candidates = found.iter().take(CANDIDATES_MAX).map(|(_, it)| it.study.uid.to_string()).collect();
        self.orders.book.put_check(order, &prompts, candidates)?;
        if prompts.iter().any(Option::is_some) {
            // In an emergency, the study may arrive before its order.
            for study in self.orders.studies_for(order)? {
                self.orders.catalogue.feed.add(&feed::Change::Assessed(study));
            }
        }
        // Without the keys, a recheck would miss what has arrived and end the wait.
        let is_recheck = self.orders.book.awaits_priors(order.id)?;
        let is_transient = |gap: &CheckGap| {
            matches!(gap, CheckGap::Failed(_) | CheckGap::TimedOut | CheckGap::Stale | CheckGap::PromptNotStored(_))
                || (is_recheck && matches!(gap, CheckGap::History(Gap::Identifier { .. })))
        };
        let is_complete = !parts.iter().flat_map(|it| &it.check.gaps).any(is_transient);
        self.orders.book.await_priors(order.id, &parts, is_complete).map(|()| is_complete)
    }

    /// Returns whether every prior is here, refused or queued. Each fetch is decided by its holder, as the clinician's own.
    async fn prefetch(&self, order: &Order, clinician: &Caller, queue: &dyn PrefetchQueue) -> Result<bool> {
        let patient = order.patient.reveal_command_form();
        let history = self.history.of(clinician, &patient).await?;
        let mut is_complete = !history.lacks_keys();
        priors(order, &history.studies, true).iter().for_each(|(study, _)| self.images.prefetch(study));
        for (study, holder) in priors(order, &history.studies, false) {
            if !self.is_open(order.id) {
                break;
            }
            let request =
                FetchStudy { patient: patient.clone(), study, purpose: Purpose::Treatment, holder: Some(holder) };
            let queued = queue.prefetch(clinician, Prefetch::Prior { order: order.id, request }).await;
            is_complete &= queued.unwrap_or(true);
        }
        Ok(is_complete)
    }

    /// Whether an order still wants its priors.
    pub fn is_open(&self, order: OrderId) -> bool {
        self.orders.book.get(order).is_some_and(|it| is_open(&it))
    }

    /// One attempt to fetch a prior of an order. The caller holds the study's lock.
    pub async fn fetch_prior(
        &self,
        clinician: &Caller,
        (order, request): (OrderId, &FetchStudy),
        progress: OnProgress,
        lock: &StudyGuard,
    ) -> Result<Fetched> {
        // A merge may have been undone while the fetch was queued.
        if let Some(order) = self.orders.book.get(order) {
            let input = &self.orders.input;
            let is_same_patient = input.aliases(&order.patient)?.contains(&input.parse(&request.patient)?);
            if !is_same_patient
                || order.details.clinician.is_empty()
                || !self.orders.holds(Viewer::User(clinician), &order)?
            {
                return Err(OrderError::OtherPatient.into());
            }
        }
        let fetched = self.retrieval.fetch_with(clinician, request, Priority::Background, progress, lock).await?;
        self.orders.book.update(order, |it| {
            if !it.prefetched.contains(&request.study) {
                it.prefetched.push(request.study.clone());
            }
        })?;
        Ok(fetched)
    }

    /// Does nothing if the order has started over in the meantime.
    fn update(&self, order: &Order, change: impl FnOnce(&mut Order)) -> Result<()> {
        self.orders.book.update(order.id, |it| {
            if (it.step, it.due) == (order.step, order.due) {
                change(it);
            }
        })
    }

    /// Returns whether the step is done.
    async fn attempt(&self, order: &Order, queue: &dyn PrefetchQueue) -> Result<bool> {
        if !self.orders.renew_grounds(order)? {
            return Ok(false);
        }
        let program =
            Caller { is_confined: true, ..Caller::operator(order.site.clone(), &order.placed_by, Role::Service) };
        let Some(clinician) = self.orders.encounters.clinician_of_site(&program, &order.details.clinician)? else {
            return Ok(true);
        };
        if order.urgency() == Urgency::Routine {
            let admitted = self.history.persons.keys.require_share(&order.site, &order.patient);
            admitted.inspect_err(|_| self.checks.note_attempt(&clinician, &order.patient, None))?;
        }
        if order.step == Step::Prefetch {
            return if order.prefetch_max == 0 { Ok(true) } else { self.prefetch(order, &clinician, queue).await };
        }
        let about = Concerning::Patient(order.patient.reveal_command_form());
        let detail = message!("for {}'s order", clinician.user);
        self.orders.audit.log_access(&program, Action::ActedForClinician, about, detail).await?;
        self.check(order, &clinician).await
    }

    async fn advance(&self, order: &Order, queue: &dyn PrefetchQueue) -> Result<()> {
        let is_done = self.attempt(order, queue).await.unwrap_or_else(|error| {
            tracing::warn!(code = error.code(), step = ?order.step, "failed to follow up an order");
            is_final(&error)
        });
        let now = self.orders.book.now();
        self.update(order, |it| {
            (it.step, it.attempts, it.due) = match it.step {
                step if !is_done && it.attempts + 1 < ATTEMPTS_MAX => {
                    (step, it.attempts + 1, now.plus_ms(RETRY_MS_MIN * 3u64.pow(it.attempts)))
                }
                Step::Check => (Step::Prefetch, 0, now),
                _ => (Step::Done, 0, now),
            };
        })
    }

    /// Works on the open orders that are at this step, the urgent ones first.
    pub async fn run(self: Arc<Self>, step: Step, queue: Arc<dyn PrefetchQueue>) -> Result<()> {
        self.checks.ledger.caught_up().await;
        let steps = self.run_step(step, queue);
        if step == Step::Check {
            try_join(self.orders.clone().run_rechecks(), steps).await.map(drop)
        } else {
            steps.await
        }
    }

    async fn run_step(&self, step: Step, queue: Arc<dyn PrefetchQueue>) -> Result<()> {
        let (book, runtime) = (&self.orders.book, &self.orders.runtime);
        loop {
            let (changed, now) = (book.on_change(), book.now());
            let (mut due, later): (Vec<_>, Vec<_>) =
                book.listed(&List::at(step), |_| true).into_iter().partition(|it| it.due <= now);
            due.sort_by_key(|it| (it.details.priority != "STAT", it.due));
            due.truncate(if step == Step::Check { CHECKS_MAX } else { PREFETCHES_MAX });
            let mut is_paused = due.is_empty();
            if is_paused {
                let idle_ms = later.iter().map(|it| it.due.since(now)).fold(IDLE_MS_MAX, u64::min);
                runtime.timeout(Duration::from_millis(idle_ms), changed).await;
            }
            for result in join_all(due.iter().map(|order| self.advance(order, &*queue))).await {
                is_paused |= result.is_err();
                retry_on_error(result, "an order's next step")?;
            }
            if is_paused {
                runtime.sleep(ROUND_PAUSE).await;
            }
        }
    }
}
