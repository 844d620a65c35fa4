//! Deletes the addressees of recognition decisions that can no longer be withdrawn from the HIS.
//!
//! Age alone is no reason: an accepted study may turn out to be another patient's at any time.

use std::sync::Arc;
use std::time::Duration;

use tessera_federation::RecognitionId;

use super::Results;
use crate::catalogue::evidence;
use crate::features::deletions::{Item, was_deleted};
use crate::features::recognition::PROMPTS;
use crate::{DAY_MS, Result};

/// Keeps the first round away from the work of a start.
const FIRST_PAUSE: Duration = Duration::from_millis(DAY_MS / 24);
const PAUSE: Duration = Duration::from_millis(7 * DAY_MS);
/// Prompts in one write, during which decisions wait.
const PAGE: usize = 256;

impl Results {
    pub(crate) async fn run_pruning(self: Arc<Self>) -> Result<()> {
        let runtime = &self.alerts.runtime;
        runtime.sleep(FIRST_PAUSE).await;
        loop {
            let this = self.clone();
            match runtime.offload(move || this.prune()).await {
                Err(error) if error.is_disk_failure() => return Err(error),
                Err(error) => tracing::warn!(%error, "failed to prune the addressees of results; will retry"),
                Ok(()) => {}
            }
            runtime.sleep(PAUSE).await;
        }
    }

    /// It starts from the prompts, because an addressee's record does not name its prompt. It may block.
    pub(crate) fn prune(&self) -> Result<()> {
        let prompts = PROMPTS.scan(&self.queue.store).map(|it| Ok(it?.id));
        for page in self.prunable(prompts)?.chunks(PAGE) {
            // A decision may have been corrected since the scan.
            let _updating = self.alerts.book.lock();
            self.queue.delete_addressees(&self.prunable(page.iter().copied().map(Ok))?)?;
        }
        Ok(())
    }

    fn prunable(&self, prompts: impl Iterator<Item = Result<RecognitionId>>) -> Result<Vec<RecognitionId>> {
        let mut found = Vec::new();
        for id in prompts {
            let id = id?;
            if !self.queue.addressees(id.as_bytes())?.is_empty() && !self.may_be_withdrawn(&id)? {
                found.push(id);
            }
        }
        Ok(found)
    }

    /// Only an acceptance is withdrawn, and only until a retention plan has deleted its evidence.
    fn may_be_withdrawn(&self, prompt: &RecognitionId) -> Result<bool> {
        let decision = self.alerts.book.get(prompt)?.and_then(|it| it.decision);
        let Some(acceptance) = decision.filter(|it| it.reason.is_none()) else { return Ok(false) };
        let (uid, copy) = (acceptance.study.uid.as_str(), acceptance.study.copy());
        Ok(!was_deleted(&self.queue.store, &Item::Evidence(uid.to_owned(), acceptance.study.copy()), 0)?
            || !evidence::objects(self.cases.catalogue.view(), uid, &copy)?.is_empty())
    }
}
