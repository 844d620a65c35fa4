//! Sends jobs: one at a time to each algorithm, so that a slow one holds up no other.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::{self, BoxFuture, Either};
use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use tessera_policy::Role;

use super::planning::{RETRY_MS, input_hash};
use super::{Algorithms, DeliveryError, Port};
use crate::catalogue::algorithms::{self as records, Algorithm, Backlog, Failure, Job};
use crate::catalogue::{self, ObjectRecord};
use crate::features::audit::Concerning;
use crate::retry::retry_on_error;
use crate::{Caller, Result};

/// The unsent jobs of an algorithm that take turns.
const CANDIDATES_MAX: usize = 16;
const BACKOFF_MS_MAX: u64 = 30_000;

type Sending<'a> = FuturesUnordered<BoxFuture<'a, Result<String>>>;

impl Algorithms {
    pub(super) async fn run_deliveries(self: &Arc<Self>, port: &dyn Port) -> Result<()> {
        let (mut sending, mut busy) = (Sending::new(), BTreeSet::<String>::new());
        // An empty set would be ready at once.
        sending.push(future::pending().boxed());
        loop {
            let (changed, mut times) = (self.catalogue.on_algorithm_work(), Vec::new());
            for (algorithm, job) in self.next_jobs(&busy, &mut times)? {
                busy.insert(algorithm.id());
                sending.push(self.attempt(port, algorithm, job).boxed());
            }
            let next_ms = times.into_iter().min();
            if let Some(Either::Left((Some(id), _))) = self.wait(next_ms, future::select(sending.next(), changed)).await
            {
                busy.remove(&id?);
            }
        }
    }

    /// The job that each idle algorithm gets now. Adds to `times` when others are to be retried.
    fn next_jobs(&self, busy: &BTreeSet<String>, times: &mut Vec<u64>) -> Result<Vec<(Algorithm, Job)>> {
        let (now_ms, mut next) = (self.now_ms(), Vec::new());
        // Only the ledger may know that an algorithm was stopped after the backup.
        if self.audit.store.restored().is_some_and(|it| it.is_waiting && it.awaits_ledger) {
            times.push(now_ms + RETRY_MS);
            return Ok(next);
        }
        for algorithm in self.running()?.into_iter().filter(|it| !busy.contains(&it.id())) {
            let jobs = records::unsent(self.catalogue.view(), &algorithm.id(), CANDIDATES_MAX)?;
            match jobs.iter().find(|it| it.retry_ms <= now_ms) {
                Some(job) => next.push((algorithm, job.clone())),
                None => times.extend(jobs.iter().map(|it| it.retry_ms)),
            }
        }
        Ok(next)
    }

    /// Returns the algorithm's ID.
    async fn attempt(self: &Arc<Self>, port: &dyn Port, algorithm: Algorithm, job: Job) -> Result<String> {
        if let Err(error) = self.send(port, &algorithm, &job).await {
            retry_on_error(Err(error), "an algorithm's job")?;
            self.runtime.sleep(Duration::from_millis(RETRY_MS)).await;
        }
        Ok(job.algorithm)
    }

    /// Counts an attempt and returns its images. A job whose images have changed is planned anew instead.
    fn begin(&self, algorithm: &Algorithm, job: &Job) -> Result<Option<Vec<ObjectRecord>>> {
        if let Some(study) = catalogue::study(self.catalogue.view(), &job.study)?
            && let images = self.inputs(&algorithm.rule, &study)?
            && input_hash(&study, &images) == job.input
        {
            if algorithm.sends_to_pacs {
                self.catalogue.note_exposure(&job.study, BTreeMap::new())?;
            }
            return self.update(job, |job, batch| records::note_attempt(job, algorithm, batch)).map(|()| Some(images));
        }
        self.update(job, |job, batch| {
            job.is_cancelled = true;
            Backlog::IMAGES.insert(batch, &job.study);
        })?;
        Ok(None)
    }

    async fn send(self: &Arc<Self>, port: &dyn Port, algorithm: &Algorithm, job: &Job) -> Result<()> {
        let (this, given) = (self.clone(), (algorithm.clone(), job.clone()));
        let Some(images) = self.runtime.offload(move || this.begin(&given.0, &given.1)).await? else { return Ok(()) };
        let user = format!("AE {}", algorithm.device);
        let device = Caller { is_confined: true, ..Caller::operator(job.site.clone(), &user, Role::Service) };
        if job.retry_ms == 0 {
            let detail = format!("to the algorithm {}: {} objects", job.label, images.len());
            self.audit.record_export(&device, &Concerning::Study(job.study.clone()), detail).await?;
        }
        // After a crash, a result must still find its job.
        self.audit.store.sync().await?;
        let outcome = port.deliver(algorithm, &device, &job.study, images).await;
        if let Err(DeliveryError::Interrupted(cause) | DeliveryError::Refused(cause)) = &outcome {
            tracing::warn!(algorithm = %job.label, %cause, "failed to send a study to an algorithm");
        }
        let (this, job) = (self.clone(), job.clone());
        self.runtime.offload(move || this.finish(&job, outcome.err())).await?;
        self.audit.store.sync().await
    }

    fn finish(&self, job: &Job, error: Option<DeliveryError>) -> Result<()> {
        let now_ms = self.now_ms();
        self.update(job, |job, _| match error {
            None => job.sent_ms = Some(now_ms),
            Some(DeliveryError::Refused(_)) => job.failure = Some(Failure::Refused),
            Some(DeliveryError::Interrupted(_)) => {
                job.retry_ms = now_ms + (500_u64 << job.attempts.min(6)).min(BACKOFF_MS_MAX);
            }
        })
    }
}
