//! Carries out the requests to confirm a study with its PACS.

use std::sync::Arc;
use std::time::Duration;

use futures::StreamExt;

use super::{HarvestError, Harvests};
use crate::catalogue::declared;

const CONFIRMATIONS_MAX: usize = 4;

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
