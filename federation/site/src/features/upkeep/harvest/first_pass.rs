//! While a PACS is listed for the first time: reports how far that is, and lists attending patients ahead of it.

use std::time::Duration;

use tessera_clinical::Day;

use super::job::{Progress, Scope};
use super::worker::IDLE_PAUSE;
use super::{HarvestError, Harvests, PATIENT_ID, Pattern, Window};
use crate::catalogue::backlog::{Coverage, Listed};
use crate::catalogue::declared::{self, State};
use crate::features::pacs::Settings;

impl Harvests {
    /// A PACS that has contributed no study yet, or was removed, does not make its site incomplete.
    pub(super) fn report_coverage(&self, settings: &Settings, progress: &Progress) -> Result<(), HarvestError> {
        let (device, site) = (settings.device.clone(), settings.site.clone());
        let counts = declared::counts(self.catalogue.view(), &device)?;
        let is_in_use = State::INDEXED.iter().any(|it| counts.of(*it) > 0) && self.pacs.is_registered(&device);
        let coverage = if is_in_use { progress.coverage(Day::at(self.now_ms(), 0)) } else { Coverage::All };
        Ok(self.catalogue.set_listed(&Listed { device, site, coverage })?)
    }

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
