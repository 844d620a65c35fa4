//! Journals the level-3 profile, because a restore also brings back the configuration file of its backup.

use tessera_storage::engine::Batch;

use super::Restrictions;
use crate::features::audit::{Action, Concerning};
use crate::store::Prefix;
use crate::{Caller, Result};

const IS_ON: &[u8] = b"on";
/// Not journalled: only a node that has enforced the profile since its latest restore can switch it off.
const ENFORCED_AFTER: &[u8] = b"enforced";

impl Restrictions {
    fn is_profile_journalled(&self) -> Result<bool> {
        Ok(self.store.get::<bool>(Prefix::SecurityProfile, IS_ON)? == Some(true))
    }

    fn restore_time(&self) -> u64 {
        self.store.restored().map_or(0, |it| it.at.0)
    }

    /// Whether the configuration lacks the profile although nobody switched it off. The node must not serve then.
    pub fn is_profile_lost(&self) -> Result<bool> {
        Ok(!self.accounts.is_level_3()
            && self.is_profile_journalled()?
            && self.store.get::<u64>(Prefix::SecurityProfile, ENFORCED_AFTER)? != Some(self.restore_time()))
    }

    /// Audits and journals the profile with which the node starts. Call it after [`Self::open`].
    pub async fn record_profile(&self) -> Result<()> {
        let is_on = self.accounts.is_level_3();
        let detail = match (self.is_profile_journalled()?, is_on) {
            (false, true) => "level-3 profile switched on",
            // This record also shows whether the audit export works.
            (true, true) => "started with the level-3 profile",
            (true, false) if !self.is_profile_lost()? => "level-3 profile switched off",
            _ => return Ok(()),
        };
        for site in self.audit.config.site_ids() {
            let caller = Caller::anonymous(site);
            self.audit.record_access(&caller, Action::SettingsChanged, Concerning::Nobody, detail.into()).await?;
        }
        let mut batch = Batch::new();
        self.store.journal_as(&mut batch, Prefix::SecurityProfile, IS_ON, &is_on);
        self.store.put(&mut batch, Prefix::SecurityProfile, IS_ON, &is_on);
        match is_on {
            true => self.store.put(&mut batch, Prefix::SecurityProfile, ENFORCED_AFTER, &self.restore_time()),
            false => self.store.delete(&mut batch, Prefix::SecurityProfile, ENFORCED_AFTER),
        }
        match self.store.submit(batch) {
            // A full disk does not stop a start, unless that would lift the profile without a record.
            Err(error) if is_on && error.is_disk_full() => Ok(()),
            submitted => self.store.durable(submitted?).await,
        }
    }
}
