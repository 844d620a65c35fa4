//! The operator's confirmation of the time.

use tessera_consensus::UnixMillis;
use tessera_consensus::clock::ConfirmError;

use super::Site;
use crate::features::audit::Action;
use crate::{Caller, Result, lock, message};

impl Site {
    /// The caller's own watch shows `stated`. The confirmation takes effect once its audit record is durable.
    pub async fn confirm_time(&self, caller: &Caller, stated: UnixMillis) -> Result<Result<(), ConfirmError>> {
        let (clock, audit) = (&self.base.clock, &self.users.audit);
        let (mut trial, clocks) = (*lock(clock.state()), clock.runtime.clocks());
        let gap_s = clocks.wall.since(clock.last_known().unwrap_or(clocks.wall)) / 1000;
        if let Err(refusal) = trial.confirm(stated, clocks) {
            return Ok(Err(refusal));
        }
        let detail = message!("confirmed the clock, {gap_s} s after the last known time");
        let ticket = self.base.store.submit(audit.batch(caller, Action::SettingsChanged, detail)?)?;
        audit.durable(ticket).await?;
        let outcome = lock(clock.state()).confirm(stated, clocks);
        self.base.changes.local_change();
        clock.save()?;
        audit.sync().await.map(|()| outcome)
    }
}
