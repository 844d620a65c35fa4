//! Asks the PACS for a study before it is disclosed.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;
use tessera_storage::engine::View;

use super::job::{self, HOUR_MS};
use super::{HarvestError, Harvests};
use crate::catalogue::declared::{self, Presence, State};
use crate::catalogue::{Catalogue, CatalogueError};
use crate::ports::Runtime;

const CONFIRMATIONS_MAX: usize = 4;
/// How long a disclosure waits for the PACS before it relies on the last confirmation.
const WAIT: Duration = Duration::from_secs(3);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Confirmation {
    /// The catalogue agrees with the PACS, now or recently enough. That may have withdrawn or changed the study.
    Current,
    /// The PACS has not answered yet, or its correction is being applied.
    Pending,
    Failed,
}

/// Whether a study follows the corrections of a PACS.
pub(crate) fn is_followed(view: &dyn View, uid: &str) -> Result<bool, CatalogueError> {
    Ok(declared::entry(view, uid)?.is_some_and(|it| State::INDEXED.contains(&it.state))
        && declared::presence(view, uid)? != Presence::Kept)
}

/// Whether a study can be disclosed if its PACS does not answer.
pub(crate) fn is_confirmed(view: &dyn View, uid: &str, now_ms: u64) -> Result<bool, CatalogueError> {
    let (true, Some(entry)) = (is_followed(view, uid)?, declared::entry(view, uid)?) else { return Ok(true) };
    let limit_ms = u64::from(job::confirm_hours(view, &entry.device)?) * HOUR_MS;
    Ok(declared::sighting(view, uid)?.is_some_and(|it| now_ms.abs_diff(it.confirmed_ms) < limit_ms))
}

/// Brings a study up to date with its PACS, if it has one. Decide on the study again afterwards.
pub(crate) async fn confirm(
    catalogue: &Catalogue,
    runtime: &Arc<dyn Runtime>,
    uid: &str,
) -> Result<Confirmation, CatalogueError> {
    if !is_followed(catalogue.view(), uid)? {
        return Ok(Confirmation::Current);
    }
    Ok(match runtime.timeout(WAIT, catalogue.confirmations().request(uid)).await {
        Some(Ok(())) => Confirmation::Current,
        _ if is_confirmed(catalogue.view(), uid, runtime.clocks().wall.0)? => Confirmation::Current,
        Some(Err(_)) => Confirmation::Failed,
        None => Confirmation::Pending,
    })
}

impl Harvests {
    /// Carries out the requests to confirm studies. They wait for no retrieval, rate, hours or pause.
    pub(super) async fn run_confirmations(self: Arc<Self>) -> Result<(), HarvestError> {
        let this = &*self;
        let jobs = futures::stream::repeat(()).then(|()| this.catalogue.confirmations().next());
        jobs.for_each_concurrent(CONFIRMATIONS_MAX, |job| async move {
            let outcome = this.confirm_now(&job.study).await;
            let outcome = this.report(&job.study, ("confirm", "with"), outcome);
            job.finish(outcome);
        })
        .await;
        Ok(())
    }

    async fn confirm_now(&self, uid: &str) -> Result<(), HarvestError> {
        let Some((study, entry)) = self.followed(uid)? else { return Ok(()) };
        let mut pacs = self.session(&entry.device, &study.site, Duration::ZERO)?;
        let mut outcome = self.reconcile(&mut pacs, uid).await.map(drop);
        if matches!(outcome, Err(HarvestError::NotInPacs)) {
            self.withdraw_few(&mut pacs).await?;
            if declared::is_deleted(self.catalogue.view(), uid)? {
                outcome = Ok(());
            }
        }
        pacs.client.release().await;
        match outcome {
            Err(HarvestError::Disputed) => Ok(()),
            outcome => outcome,
        }
    }
}
