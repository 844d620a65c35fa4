//! Sends each destination its results, in order for each study, until they are acknowledged.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use futures::future;
use tessera_policy::Role;

use super::content::Prepared;
use super::queue::Subject;
use super::{Cause, Destination, Failure, Outgoing, Queued, ResultKind, Results};
use crate::catalogue::LocalPatient;
use crate::features::audit::{Action, Concerning};
use crate::retry::{Backoff, ROUND_PAUSE, Round, retry_on_error};
use crate::{Caller, Result, lock};

const PAUSE_MAX: Duration = Duration::from_secs(30);
/// The least time between two attempts with a result that was refused or not answered.
const UNACKNOWLEDGED_PAUSE_MS: u64 = 30_000;

impl Results {
    /// Destinations do not wait for each other.
    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        let mut workers = Vec::new();
        for destination in self.queue.destinations() {
            workers.push(self.serve(destination));
        }
        future::try_join_all(workers).await.map(drop)
    }

    async fn serve(&self, to: &Destination) -> Result<()> {
        let (runtime, mut backoff) = (&self.consultations.runtime, Backoff::new(ROUND_PAUSE, PAUSE_MAX));
        loop {
            let changed = self.queue.changed.listen();
            let round = self.round(to).await.or_else(|error| retry_on_error(Err(error), "the results for the HIS"))?;
            if round == Round::Done {
                backoff.reset();
                changed.await;
            } else {
                runtime.sleep(ROUND_PAUSE).await;
                runtime.timeout(backoff.next_pause(), changed).await;
            }
        }
    }

    pub(crate) async fn round(&self, to: &Destination) -> Result<Round> {
        let (mut blocked, mut moved, mut round) = (BTreeSet::<String>::new(), BTreeSet::<String>::new(), Round::Done);
        let all = self.queue.all()?;
        for result in all {
            if !result.is_for(to) || blocked.contains(&result.study) {
                continue;
            }
            // A moved study's results hold up neither their withdrawal nor the new patient's case.
            let is_entry = matches!(result.subject, Subject::Case(..));
            let is_report = matches!(result.kind, ResultKind::Report | ResultKind::Correction);
            let cause = if is_entry && is_report && moved.contains(&result.about()) {
                Some(self.fail(&result, Cause::Moved.into()))
            } else {
                self.attempt(to, &result).await?
            };
            match cause {
                None => continue,
                Some(Cause::Unreachable) => return Ok(Round::Retry),
                Some(Cause::Moved) => _ = moved.insert(result.about()),
                Some(_) if result.study.is_empty() => {}
                Some(_) => _ = blocked.insert(result.study),
            }
            round = Round::Retry;
        }
        Ok(round)
    }

    fn fail(&self, result: &Queued, failure: Failure) -> Cause {
        let (cause, now) = (failure.cause, self.consultations.runtime.monotonic());
        let before = lock(&self.queue.failures).insert(result.id.clone(), (failure, now));
        if before.is_none_or(|it| it.0.cause != cause) {
            tracing::warn!(id = %result.id, destination = %result.destination, ?cause, "a result is undelivered");
        }
        cause
    }

    fn is_paused(&self, result: &Queued) -> bool {
        let now = self.consultations.runtime.monotonic();
        lock(&self.queue.failures)
            .get(&result.id)
            .is_some_and(|(it, at)| it.cause == Cause::Unacknowledged && now.since(*at) < UNACKNOWLEDGED_PAUSE_MS)
    }

    fn was_tried(&self, result: &Queued) -> bool {
        let cause = lock(&self.queue.failures).get(&result.id).map(|it| it.0.cause);
        matches!(cause, Some(Cause::Unreachable | Cause::Unacknowledged))
    }

    async fn audit(&self, outgoing: &Outgoing) -> Result<()> {
        let (result, named) = (&outgoing.result, &outgoing.to.patient);
        let (site, patient) = (result.site.clone(), LocalPatient::of(&named.issuer, &named.patient_id));
        let program = Caller::operator(site.clone(), &format!("{}@results", result.destination), Role::Service);
        let caller = Caller { is_confined: true, ..program };
        let about = match self.orders.input.filed_as(site.as_str(), &patient) {
            Some(id) if result.study.is_empty() => Concerning::Local(site, id),
            _ => Concerning::Filed { site, study: result.study.clone(), patient },
        };
        let detail = format!("result {} of {} for {}", result.id, result.about(), result.destination);
        self.consultations.audit.record_access(&caller, Action::Export, about, detail).await
    }

    /// `None` if the result has left the queue.
    async fn attempt(&self, to: &Destination, result: &Queued) -> Result<Option<Cause>> {
        if self.queue.get(&result.id)?.is_none() {
            return Ok(None);
        }
        if self.is_paused(result) {
            return Ok(Some(Cause::Unacknowledged));
        }
        let outcome = match self.prepare(to, result) {
            Ok(Prepared::Ready(outgoing)) => {
                if self.queue.remember(result, &outgoing.to)? || !self.was_tried(result) {
                    self.audit(&outgoing).await?;
                }
                // The receiver must not learn of what a power failure could still undo.
                self.queue.store.sync().await?;
                to.transport.send(&outgoing).await
            }
            Ok(Prepared::Obsolete) => return self.queue.remove(&result.id).map(|()| None),
            Ok(Prepared::Held(cause)) => Err(Failure::from(cause)),
            Err(error) if error.is_disk_failure() => return Err(error),
            Err(error) => Err(Failure { cause: Cause::Unreadable, detail: error.to_string() }),
        };
        match outcome {
            Ok(()) => self.queue.finish(&result.id).map(|()| None),
            Err(failure) => Ok(Some(self.fail(result, failure))),
        }
    }
}
