//! Lists attending patients ahead of the first pass over a PACS.

use std::time::Duration;

use super::job::{Progress, Scope};
use super::worker::IDLE_PAUSE;
use super::{HarvestError, Harvests, PATIENT_ID, Pattern, Window};
use crate::features::pacs::Settings;

impl Harvests {
    /// The hours do not limit it.
    pub(super) async fn run_wanted(&self, settings: &Settings) {
        loop {
            let Some(patient_id) = self.catalogue.take_wanted_patient(&settings.device) else {
                self.runtime.sleep(IDLE_PAUSE).await;
                continue;
            };
            if let Err(error) = self.list_patient(settings, &patient_id).await {
                // The passes report a PACS that does not answer.
                tracing::debug!(%error, "failed to list a patient's studies");
                if error.is_retryable() {
                    self.catalogue.want_patient(&settings.device, &patient_id);
                    self.runtime.sleep(Duration::from_secs(settings.poll_seconds.into())).await;
                }
            }
        }
    }

    async fn list_patient(&self, settings: &Settings, patient_id: &str) -> Result<(), HarvestError> {
        if !patient_id.is_ascii() || patient_id.contains(['*', '?', '\\']) {
            return Ok(());
        }
        let has_polled =
            Progress::read(self.catalogue.view(), &settings.device)?.finished[Scope::Recent as usize].is_some();
        let interval = Duration::from_secs(1) / settings.queries_per_second.max(1);
        let mut pacs = self.session(&settings.device, &settings.site, interval)?;
        let window = Window::default().with(PATIENT_ID, Pattern::Exact(patient_id.to_owned()));
        for listing in pacs.studies(&window).await?.0 {
            let uid = listing.description.study.clone();
            if !uid.is_empty() && window.keys[PATIENT_ID].matches(&listing.description.patient_id) {
                self.take(&mut pacs, settings, listing, Scope::Recent, has_polled).await?;
                self.catalogue.bring_forward(&uid)?;
            }
        }
        pacs.client.release().await;
        Ok(())
    }
}
