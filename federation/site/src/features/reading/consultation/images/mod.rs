//! Fetches a case's studies in the assignee's name: by itself when the offer arrives, and on request.

mod image_access;
mod sent_images;

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use futures::future::{self, Either};
use futures::stream::FuturesUnordered;
use tessera_clinical::consultation::Urgency;
use tessera_federation::ConsultationId;
use tessera_policy::Purpose;

use self::sent_images::RecentViewings;
use super::referrals::side_for;
use super::referrals::wire::Referral;
use super::wire::{EntryId, Source, Study};
use super::{Case, CaseBook, Cases, ConsultationError, Experts, Setting};
use crate::catalogue::copies::{self, CopyId, CopyRecord};
use crate::catalogue::{Catalogue, StudyGuard};
use crate::clock::Clock;
use crate::features::accounts::Accounts;
use crate::features::disclosure::{FetchStudy, PriorOf, Retrieval};
use crate::features::prefetch::{Prefetch, PrefetchQueue};
use crate::ports::{OnProgress, Priority, Runtime};
use crate::retry::ROUND_PAUSE;
use crate::store::Store;
use crate::{Caller, Result, SiteConfig};

/// Transfers at a time. An emergency's study does not wait for a place.
const RUNNING_MAX: usize = 2;
const RETRY_MS_MIN: u64 = 1_000;
const RETRY_MS_MAX: u64 = 120_000;

/// One version of one study, for one assignment.
type Job = (ConsultationId, EntryId, String, Option<CopyId>);

fn listed(case: &Case, uid: &str) -> Result<Study> {
    if case.state.request.is_outline() && case.state.study().uid.as_str() == uid.trim() {
        return Err(ConsultationError::NotAllowed(super::BEFORE_ACCEPTANCE).into());
    }
    let found = case.state.studies.iter().find(|it| it.uid.as_str() == uid.trim());
    Ok(found.cloned().ok_or(ConsultationError::NotFound)?)
}

pub(super) fn is_version(study: &Study, copy: &CopyId) -> bool {
    match &study.source {
        Source::Owner { .. } => study.copy().as_ref() == Some(copy),
        Source::Elsewhere { .. } => copy.holder == study.holder,
        Source::Withdrawn => false,
    }
}

/// Gets the images of a case or a referral to its readers.
pub(crate) struct CaseImages {
    pub cases: Arc<Cases>,
    pub experts: Arc<Experts>,
    pub book: Arc<CaseBook>,
    pub config: Arc<SiteConfig>,
    pub retrieval: Arc<Retrieval>,
    pub accounts: Arc<Accounts>,
    pub catalogue: Arc<Catalogue>,
    pub store: Arc<Store>,
    pub clock: Arc<Clock>,
    pub runtime: Arc<dyn Runtime>,
    pub queue: Setting<Arc<dyn PrefetchQueue>>,
    pub viewings: RecentViewings,
}

impl CaseImages {
    /// The complete working copy of a case's study that the caller may see.
    pub(super) fn open_copy(&self, caller: &Caller, study: &Study) -> Result<Option<CopyRecord>> {
        let is_open = |it: &CopyRecord| matches!(self.retrieval.copies.why_closed_to(caller, it, None), Ok(None));
        Ok(copies::newest_first(copies::of_study(self.catalogue.view(), study.uid.as_str())?)
            .into_iter()
            .find(|it| is_version(study, &it.id) && is_open(it)))
    }

    /// Whether the caller can view a case's study without a fetch.
    pub fn is_here(&self, caller: &Caller, study: &Study) -> Result<bool> {
        let is_own = self.config.is_own(&study.holder) && caller.may_see(study.holder.as_str());
        Ok(study.source != Source::Withdrawn && (is_own || self.open_copy(caller, study)?.is_some()))
    }

    /// The same, and a fetch would add nothing. A case does not name the version of a third site's prior.
    pub fn is_current(&self, caller: &Caller, study: &Study) -> Result<bool> {
        Ok(self.is_here(caller, study)?
            && (study.reference().is_some() || !self.retrieval.copies.lacks_additions(caller, study.uid.as_str())?))
    }

    /// One of the studies of a case or a referral that the caller may see.
    pub fn study(&self, caller: &Caller, id: &str, uid: &str) -> Result<Study> {
        if let Some((_, study)) = self.referred_study(caller, id, uid)? {
            return Ok(study);
        }
        listed(&self.cases.find(caller, id)?.shown_to(caller), uid)
    }

    /// Makes one of a case's studies viewable to its assignee.
    pub async fn fetch(&self, caller: &Caller, id: &str, uid: &str, progress: OnProgress) -> Result<()> {
        let study = self.study(caller, id, uid)?;
        let lock = self.retrieval.lock_for_reader(caller, study.uid.as_str(), Purpose::Consultation).await;
        self.fetch_locked(caller, id, Priority::Reader, progress, &lock).await
    }

    /// The same for the study whose lock the caller holds.
    pub async fn fetch_locked(
        &self,
        caller: &Caller,
        id: &str,
        priority: Priority,
        progress: OnProgress,
        lock: &StudyGuard,
    ) -> Result<()> {
        if let Some((id, study)) = self.referred_study(caller, id, lock.uid())? {
            let (Some(reference), false) = (study.reference(), self.is_here(caller, &study)?) else { return Ok(()) };
            return self.retrieval.fetch_for_case(caller, id, reference, priority, progress, lock).await.map(drop);
        }
        // The case may have changed while another fetch held the lock.
        let case = self.cases.find(caller, id)?;
        let study = listed(&case, lock.uid())?;
        if self.is_current(caller, &study)? {
            return Ok(());
        }
        let has_access = case.assignment_to(caller).is_some_and(|it| it.has_access);
        match &study.source {
            Source::Owner { reference, .. } if has_access => {
                self.retrieval.fetch_for_case(caller, case.id(), reference, priority, progress, lock).await.map(drop)
            }
            Source::Elsewhere { patient } if has_access || case.is_requested_by(caller) => {
                let (patient, holder) = (patient.clone(), Some(study.holder.to_string()));
                let request =
                    FetchStudy { patient, study: study.uid.to_string(), purpose: Purpose::Consultation, holder };
                let is_automatic = case.state.priors.is_automatic(&study.uid);
                let prior = has_access.then(|| PriorOf { case: case.id(), owner: case.state.owner(), is_automatic });
                self.retrieval.fetch_prior(caller, (&request, prior), priority, progress, lock).await.map(drop)
            }
            _ => Err(ConsultationError::NotAllowed("fetch this study").into()),
        }
    }

    /// What this node's experts will want, the most pressing first; with whether it is an emergency's main study.
    fn jobs(&self) -> Vec<(Job, bool)> {
        let mut jobs = Vec::new();
        for case in self.book.in_progress() {
            let open =
                case.state.assignments.iter().filter(|it| it.is_awaited() && self.config.is_own(&it.offer.expert.site));
            for assignment in open.filter(|it| !it.is_pool()) {
                let wanted = case.state.studies.iter().enumerate();
                for (at, it) in
                    wanted.filter(|(_, it)| it.source != Source::Withdrawn && it.holder != assignment.offer.expert.site)
                {
                    let job = (case.id(), assignment.id, it.uid.to_string(), it.copy());
                    jobs.push((at > 0, job, at == 0 && case.state.request.urgency == Urgency::Emergency));
                }
            }
        }
        jobs.sort_by_key(|(is_prior, ..)| *is_prior);
        jobs.into_iter().map(|(_, job, is_urgent)| (job, is_urgent)).collect()
    }

    async fn prefetch(&self, (id, assignment, uid, _): &Job, is_urgent: bool) -> Result<()> {
        let case = self.book.get(id)?.ok_or(ConsultationError::NotFound)?;
        let expert = &case.state.assignment(*assignment).ok_or(ConsultationError::NotFound)?.offer.expert;
        let (account, role) =
            (self.accounts.enabled(&expert.user)?, self.experts.reading_role(&expert.site, &expert.user)?);
        let (account, role) = account.zip(role).ok_or(ConsultationError::NotAllowed("fetch this study"))?;
        let (caller, study) = (account.acting_as(role), listed(&case, uid)?);
        if self.is_current(&caller, &study)? {
            return Ok(());
        }
        let refused = || ConsultationError::NotAllowed("queue this study");
        let queue = (self.queue)().ok_or_else(refused)?;
        let is_queued =
            queue.prefetch(&caller, Prefetch::Case { case: *id, study: Box::new(study), is_urgent }).await?;
        if is_queued { Ok(()) } else { Err(refused().into()) }
    }

    pub(crate) async fn run_prefetch(self: Arc<Self>) -> Result<()> {
        // For each job that has run: its failures, and when it runs again.
        let (mut tried, mut busy) = (BTreeMap::<Job, (u32, Option<u64>)>::new(), BTreeSet::new());
        let (mut running, this) = (FuturesUnordered::new(), &*self);
        loop {
            let (changed, jobs, now) = (self.book.on_change(), self.jobs(), self.runtime.monotonic().0);
            let wanted = BTreeSet::from_iter(jobs.iter().map(|(job, _)| job));
            tried.retain(|job, _| wanted.contains(job));
            for (job, is_urgent) in jobs.iter().cloned() {
                let is_due = tried.get(&job).is_none_or(|(_, again)| again.is_some_and(|at| at <= now));
                if is_due && (is_urgent || busy.len() < RUNNING_MAX) && busy.insert(job.clone()) {
                    running.push(async move { (this.prefetch(&job, is_urgent).await, job) });
                }
            }
            let retry = tried.values().filter_map(|(_, again)| again.filter(|at| *at > now)).min();
            let woken = pin!(async {
                match retry {
                    Some(at) => drop(self.runtime.timeout(Duration::from_millis(at - now), changed).await),
                    None => changed.await,
                }
                self.runtime.pace(ROUND_PAUSE).await;
            });
            if running.is_empty() {
                woken.await;
            } else if let Either::Left((Some((result, job)), _)) = future::select(running.next(), woken).await {
                busy.remove(&job);
                let failures = tried.get(&job).map_or(0, |(failures, _)| *failures) + u32::from(result.is_err());
                // A third site is asked again only when the expert opens the study.
                let retries = result.is_err() && job.3.is_some();
                let again = self.runtime.monotonic().0 + (RETRY_MS_MIN << failures.min(10)).min(RETRY_MS_MAX);
                tried.insert(job, (failures, retries.then_some(again)));
                crate::retry::retry_on_error(result, "a prefetch")?;
            }
        }
    }

    /// The referral with this ID, if the caller may see it.
    pub(crate) fn referral_for(&self, caller: &Caller, id: &str) -> Result<Option<Referral>> {
        let Ok(id) = id.trim().parse::<ConsultationId>() else { return Ok(None) };
        Ok(self.book.referral(&id)?.filter(|it| side_for(caller, it).is_some()))
    }

    /// A study that a referral shares with the caller. `None` if the ID names no referral of the caller's site.
    pub(crate) fn referred_study(
        &self,
        caller: &Caller,
        id: &str,
        uid: &str,
    ) -> Result<Option<(ConsultationId, Study)>> {
        let Some(referral) = self.referral_for(caller, id)? else { return Ok(None) };
        let found =
            referral.shared_with(&caller.site, self.clock.now()).iter().find(|it| it.uid.as_str() == uid.trim());
        Ok(Some((referral.id(), found.cloned().ok_or(ConsultationError::ReferralChanged)?)))
    }
}
