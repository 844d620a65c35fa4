//! Sends jobs: one at a time to each algorithm, so that a slow one holds up no other.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::UnixMillis;
use tessera_consensus::wire::encode;
use tessera_policy::Role;
use tessera_storage::engine::Batch;

use super::planning::{RETRY_MS, input_hash};
use super::{Algorithms, DeliveryError, Port};
use crate::catalogue::algorithms::{self as records, Algorithm, Backlog, Failure, Job};
use crate::catalogue::{self, ObjectRecord};
use crate::delivery::{Blocks, Deliveries, Outcome, Place, Policy, Queue, Records};
use crate::features::audit::Concerning;
use crate::store::Store;
use crate::{Caller, Result, message};

/// A job ends at its own deadline, which also covers the answer.
const POLICY: Policy = Policy {
    name: "algorithms",
    action: "send a study to an algorithm",
    backoff_ms: (1_000, 30_000),
    concurrency: 1,
    lifetime_ms: None,
    awaits_copy: false,
};

/// The catalogue's index of unsent jobs. It follows each job's record, so the queue writes nothing.
struct Unsent;

impl Records<Job> for Unsent {
    fn id(&self, job: &Job) -> Vec<u8> {
        encode(&(&job.study, job.number))
    }

    fn all(&self, store: &Store) -> Result<Vec<Job>> {
        let (view, mut jobs) = (&**store.engine(), Vec::new());
        for algorithm in records::all(view)? {
            jobs.extend(records::unsent(view, &algorithm.id(), usize::MAX)?);
        }
        Ok(jobs)
    }

    fn contains(&self, store: &Store, job: &Job) -> Result<bool> {
        let stored = records::job(&**store.engine(), &job.study, job.number)?;
        Ok(stored.is_some_and(|it| it.created_ms == job.created_ms && it.is_open() && it.sent_ms.is_none()))
    }

    fn put(&self, _: &Store, _: &mut Batch, _: &Job) {}

    fn delete(&self, _: &Store, _: &mut Batch, _: &Job) -> Result<()> {
        Ok(())
    }
}

/// Newest first, so that a backlog does not hold up the patient who is being examined.
pub(super) fn queue(deliveries: &Arc<Deliveries>) -> Arc<Queue<Job>> {
    Queue::new(deliveries, POLICY, Unsent, |job| Place {
        destination: encode(&job.algorithm),
        key: None,
        rank: (0, !job.created_ms),
        since: Some(UnixMillis(job.created_ms)),
        ..Place::default()
    })
}

impl Algorithms {
    pub(super) async fn attempt(self: &Arc<Self>, port: &dyn Port, job: Arc<Job>) -> Result<Outcome> {
        let Some(job) = records::job(self.catalogue.view(), &job.study, job.number)? else { return Ok(Outcome::Done) };
        // Only the ledger may know that an algorithm was stopped after the backup.
        let store = &self.audit.store;
        let is_unsure =
            store.may_lack_revocations() || store.restored().is_some_and(|it| it.is_waiting && it.awaits_ledger);
        match self.running()?.into_iter().find(|it| it.id() == job.algorithm && !is_unsure) {
            Some(algorithm) => self.send(port, &algorithm, &job).await,
            None => Ok(Outcome::postponed(Blocks::Destination, Duration::from_millis(RETRY_MS))),
        }
    }

    /// Counts an attempt and returns its images. A job whose images have changed is planned again instead.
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

    async fn send(self: &Arc<Self>, port: &dyn Port, algorithm: &Algorithm, job: &Job) -> Result<Outcome> {
        let (this, given) = (self.clone(), (algorithm.clone(), job.clone()));
        let Some(images) = self.runtime.offload(move || this.begin(&given.0, &given.1)).await? else {
            return Ok(Outcome::Done);
        };
        let user = format!("AE {}", algorithm.device);
        let device = Caller { is_confined: true, ..Caller::operator(job.site.clone(), &user, Role::Service) };
        if job.retry_ms == 0 {
            let detail = message!("to the algorithm {}: {} objects", job.label, images.len());
            self.audit.log_export(&device, &Concerning::Study(job.study.clone()), detail).await?;
        }
        // After a crash, a result must still find its job.
        self.audit.store.sync().await?;
        let error = port.deliver(algorithm, &device, &job.study, images).await.err();
        let outcome = match &error {
            Some(DeliveryError::Interrupted(cause)) => Outcome::failed(Blocks::Key, format!("{}: {cause}", job.label)),
            Some(DeliveryError::Refused(cause)) => {
                tracing::warn!(algorithm = %job.label, %cause, "failed to send a study to an algorithm");
                Outcome::Done
            }
            None => Outcome::Done,
        };
        let (this, job) = (self.clone(), job.clone());
        self.runtime.offload(move || this.finish(&job, error)).await?;
        self.audit.store.sync().await.map(|()| outcome)
    }

    fn finish(&self, job: &Job, error: Option<DeliveryError>) -> Result<()> {
        let now_ms = self.now_ms();
        self.update(job, |job, _| match error {
            None => job.sent_ms = Some(now_ms),
            Some(DeliveryError::Refused(_)) => job.failure = Some(Failure::Refused),
            Some(DeliveryError::Interrupted(_)) => job.retry_ms = now_ms,
        })
    }
}
