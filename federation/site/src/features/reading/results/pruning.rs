//! Deletes the addressees of recognition decisions that can no longer be withdrawn from the HIS.
//!
//! Age alone is no reason: an accepted study may turn out to be another patient's at any time.

use std::sync::Arc;
use std::time::Duration;

use tessera_federation::RecognitionId;

use super::Results;
use crate::features::consultation::result_queue::DECLINED_PROMPTS;
use crate::features::recognition::{PROMPTS, Prompt};
use crate::store::SweepMark;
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

    pub(crate) async fn prune(self: &Arc<Self>) -> Result<()> {
        let store = &self.queue.store;
        let runtime = &self.alerts.runtime;
        let mark = SweepMark::new(store, "addressees", &());
        if mark.get::<()>(store)?.is_none() {
            PROMPTS.sweep(store, runtime, self, Self::list_declined).await?;
            mark.write(store, &())?;
        }
        DECLINED_PROMPTS.sweep(store, runtime, self, Self::prune_page).await
    }

    /// Lists what an earlier release or another node has decided. An addressee's record does not name its prompt.
    fn list_declined(&self, prompts: &[Prompt]) -> Result<()> {
        for prompt in prompts {
            if !self.queue.addressees(prompt.id.as_bytes())?.is_empty() && !self.may_be_withdrawn(&prompt.id)? {
                DECLINED_PROMPTS.write(&self.queue.store, &prompt.id, &prompt.id)?;
            }
        }
        Ok(())
    }

    fn prune_page(&self, prompts: &[RecognitionId]) -> Result<()> {
        // A decision may have been corrected since it was listed.
        let _updating = self.alerts.book.lock();
        let mut declined = Vec::new();
        for id in prompts {
            if self.may_be_withdrawn(id)? {
                DECLINED_PROMPTS.remove(&self.queue.store, id)?;
            } else {
                declined.push(*id);
            }
        }
        if declined.is_empty() { Ok(()) } else { self.queue.delete_addressees(&declined) }
    }

    /// Only an acceptance is withdrawn, also after a retention plan has deleted its evidence.
    fn may_be_withdrawn(&self, prompt: &RecognitionId) -> Result<bool> {
        let decision = self.alerts.book.get(prompt)?.and_then(|it| it.decision);
        Ok(decision.is_some_and(|it| it.reason.is_none()))
    }
}
