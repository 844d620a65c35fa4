//! Waits until the studies that are being received are registered, for `tessera import --wait`.

use std::time::Duration;

use anyhow::anyhow;
use tessera_site::catalogue::{self, Phase, RECEIVING_MAX};

use super::Member;

/// How long one study may take beyond the quiet period.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(60);
/// Closing a study without a new ledger record sends no event, so its state is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

impl Member {
    /// Returns when every study that is being received now is certified. Studies that start later are not awaited.
    pub async fn await_registered(&self) -> anyhow::Result<()> {
        let timeout = Duration::from_millis(self.config.archive.quiet_period_ms) + REGISTRATION_TIMEOUT;
        for study in catalogue::receiving(&**self.archive.engine(), RECEIVING_MAX)? {
            let registered = async {
                while self.is_awaiting_registration(&study)? {
                    tokio::time::sleep(POLL_INTERVAL).await;
                }
                anyhow::Ok(())
            };
            tokio::time::timeout(timeout, registered).await.map_err(|_| {
                anyhow!(
                    "study {study} is stored, but was not registered within {} s. The node keeps trying; \
                     `tessera status` shows the cause",
                    timeout.as_secs()
                )
            })??;
        }
        Ok(())
    }

    /// Whether a study is still being received, or its registration is not certified yet.
    pub(super) fn is_awaiting_registration(&self, study: &str) -> anyhow::Result<bool> {
        let record = catalogue::study(&**self.archive.engine(), study)?;
        if record.is_some_and(|record| matches!(record.phase, Phase::Receiving { .. })) {
            return Ok(true);
        }
        Ok(self.registration(study)?.map_or(Ok(false), |known| self.is_on_its_way(&known.tag))?)
    }
}
