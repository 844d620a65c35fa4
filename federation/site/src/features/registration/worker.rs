//! Decides when the registrar runs. It starts once the replica has caught up, so that a restored node first learns what
//! it had registered. After that it wakes when a study is opened or becomes quiet, and retries what had to wait.

use std::sync::Arc;
use std::time::Duration;

use futures::future::{self, select_all};
use tessera_consensus::UnixMillis;

use super::{Registrar, RegistrationError};
use crate::catalogue::{self, Phase, RECEIVING_MAX};
use crate::retry::{Backoff, RETRY_PAUSE_MAX, ROUND_PAUSE};
use crate::{Caller, Result, SiteError, lock};

/// After this many failures, the remaining studies wait for the next round.
pub(crate) const FAILURES_MAX: usize = 64;
/// How long a study's registration is awaited beyond the quiet period.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(crate) struct WorkerState {
    /// The last study that was attempted. The next round begins after it, so a failing study holds up no other.
    cursor: String,
    stalled_by: Option<SiteError>,
}

/// What a round left to do.
#[derive(Default)]
pub(crate) struct Remaining {
    /// When the next open study that this round has not attempted is quiet.
    next_quiet: Option<UnixMillis>,
    /// A quiet study waits for the outcome of one of this node's commands.
    is_waiting: bool,
    /// The first one.
    pub failure: Option<SiteError>,
}

impl Registrar {
    /// Why quiet studies cannot be registered at present. Ingest goes on.
    pub fn stalled_by(&self) -> Option<SiteError> {
        lock(&self.worker).stalled_by.clone()
    }

    /// Returns when every study that is being received now is certified. Studies that start later are not awaited.
    pub async fn await_registered(&self, _caller: &Caller) -> Result<()> {
        let limit = Duration::from_millis(self.config.quiet_period_ms) + REGISTRATION_TIMEOUT;
        for study in catalogue::receiving(self.catalogue.view(), RECEIVING_MAX)? {
            let registered = self.runtime.timeout(limit, self.await_study(&study)).await;
            registered.ok_or(RegistrationError::TimedOut { study, seconds: limit.as_secs() })??;
        }
        Ok(())
    }

    async fn await_study(&self, study: &str) -> Result<()> {
        loop {
            let changed = future::select(self.catalogue.on_study_closed(), self.commands.on_outcomes());
            if !self.registrations.is_awaited(study)? {
                return Ok(());
            }
            changed.await;
        }
    }

    pub(crate) async fn run(self: Arc<Self>) -> Result<()> {
        self.ledger.caught_up().await;
        let mut backoff = Backoff::new(ROUND_PAUSE, RETRY_PAUSE_MAX);
        loop {
            let (mut events, outcomes) = (vec![self.catalogue.on_study_opened()], self.commands.on_outcomes());
            let Remaining { next_quiet, is_waiting, failure } = self
                .register_quiet()
                .await
                .unwrap_or_else(|error| Remaining { failure: Some(error), ..Remaining::default() });
            self.set_stalled(failure.as_ref());
            self.runtime.sleep(ROUND_PAUSE).await;
            let mut pause = next_quiet.map(|time| Duration::from_millis(time.since(self.clock.wall())));
            if is_waiting || failure.is_some() {
                events.push(outcomes);
                pause = pause.into_iter().chain([backoff.next_pause()]).min();
            } else {
                backoff.reset();
            }
            match pause {
                Some(pause) => drop(self.runtime.timeout(pause, select_all(events)).await),
                None => drop(select_all(events).await),
            }
        }
    }

    /// Registers the studies that are quiet.
    pub(crate) async fn register_quiet(&self) -> Result<Remaining> {
        let cursor = lock(&self.worker).cursor.clone();
        let quiet = self.catalogue.quiet_studies(self.clock.wall().0, self.config.quiet_period_ms, &cursor)?;
        let (mut failures, mut is_waiting, mut next_quiet) = (Vec::new(), false, quiet.next_ms.map(UnixMillis));
        for study in quiet.studies {
            let uid = study.description.study.clone();
            lock(&self.worker).cursor.clone_from(&uid);
            failures.extend(self.register(study).await.err());
            if failures.len() == FAILURES_MAX {
                next_quiet = Some(self.clock.wall());
                break;
            }
            let after = catalogue::study(self.catalogue.view(), &uid)?;
            is_waiting |= after.is_some_and(|study| matches!(study.phase, Phase::Receiving { .. }));
        }
        Ok(Remaining { next_quiet, is_waiting, failure: failures.into_iter().next() })
    }

    fn set_stalled(&self, error: Option<&SiteError>) {
        let before = std::mem::replace(&mut lock(&self.worker).stalled_by, error.cloned());
        let why = error.map(ToString::to_string).filter(|why| before.is_none_or(|before| before.to_string() != *why));
        if let Some(why) = why {
            tracing::warn!(why, "registration is paused; ingest continues");
        }
    }
}
