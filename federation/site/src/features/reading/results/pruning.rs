//! Deletes the addressees of recognition decisions that can no longer be withdrawn from the HIS.
//!
//! Age alone is no reason: an accepted study may turn out to be another patient's at any time.

use std::sync::Arc;
use std::time::Duration;

use tessera_federation::RecognitionId;

use super::Results;
use crate::features::recognition::{PROMPTS, Prompt};
use crate::{DAY_MS, Result};

/// Keeps the first round away from the work of a start.
const FIRST_PAUSE: Duration = Duration::from_millis(DAY_MS / 24);
const PAUSE: Duration = Duration::from_millis(7 * DAY_MS);

impl Results {
    pub(crate) async fn run_pruning(self: Arc<Self>) -> Result<()> {
        let runtime = &self.alerts.runtime;
        runtime.sleep(FIRST_PAUSE).await;
        loop {
            match self.prune().await {
                Err(error) if error.is_disk_failure() => return Err(error),
                Err(error) => tracing::warn!(%error, "failed to prune the addressees of results; will retry"),
                Ok(()) => {}
            }
            runtime.sleep(PAUSE).await;
        }
    }

    /// It starts from the prompts, because an addressee's record does not name its prompt.
    pub(crate) async fn prune(self: &Arc<Self>) -> Result<()> {
        PROMPTS.sweep(&self.queue.store, &self.alerts.runtime, self, Self::prune_page).await
    }

    fn prune_page(&self, prompts: &[Prompt]) -> Result<()> {
        let found = self.prunable(prompts.iter().map(|it| it.id))?;
        if found.is_empty() {
            return Ok(());
        }
        // A decision may have been corrected since it was read.
        let _updating = self.alerts.book.lock();
        self.queue.delete_addressees(&self.prunable(found.into_iter())?)
    }

    fn prunable(&self, prompts: impl Iterator<Item = RecognitionId>) -> Result<Vec<RecognitionId>> {
        let mut found = Vec::new();
        for id in prompts {
            if !self.queue.addressees(id.as_bytes())?.is_empty() && !self.may_be_withdrawn(&id)? {
                found.push(id);
            }
        }
        Ok(found)
    }

    /// Only an acceptance is withdrawn, also after a retention plan has deleted its evidence.
    fn may_be_withdrawn(&self, prompt: &RecognitionId) -> Result<bool> {
        let decision = self.alerts.book.get(prompt)?.and_then(|it| it.decision);
        Ok(decision.is_some_and(|it| it.reason.is_none()))
    }
}
