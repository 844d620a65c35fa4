//! Spares an idle standby's disks: its status is written when it changes, and otherwise only to show that it works.

use std::time::{Duration, Instant};

use tessera_api::standby::StandbyStatus;

/// An unchanged status is written again after this time.
pub(super) const STATUS_INTERVAL: Duration = Duration::from_secs(25);
/// The lags move all the time, so only those beyond this count as a change.
const SMALL_LAG_S: u64 = 5;

struct Written {
    content: serde_json::Value,
    at: Instant,
}

#[derive(Default)]
pub(super) struct LastWritten(Option<Written>);

impl LastWritten {
    pub fn write_if_due(
        &mut self,
        status: &StandbyStatus,
        write: impl FnOnce() -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let mut rounded = status.clone();
        for lag in [&mut rounded.records_behind_seconds, &mut rounded.images_behind_seconds] {
            *lag = lag.map(|seconds| seconds.max(SMALL_LAG_S));
        }
        let content = serde_json::to_value(rounded)?;
        if self.0.as_ref().is_none_or(|last| last.content != content || last.at.elapsed() >= STATUS_INTERVAL) {
            write()?;
            self.0 = Some(Written { content, at: Instant::now() });
        }
        Ok(())
    }
}
