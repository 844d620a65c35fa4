//! Journals the level-3 profile, because a restore also brings back the configuration file of its backup.

use tessera_storage::engine::Batch;

use super::Restrictions;
use crate::features::audit::{Action, Concerning};
use crate::store::tables;
use crate::{Caller, Result};

tables! {
    /// Whether the level-3 profile is on.
    IS_LEVEL_3: Table<(), bool> {
        number: Prefix::SecurityProfile, scope: Node, key: Fixed(b"on"), format: Frozen, indexes: [],
        owner: Node, restore: Restriction, correction: Impersonal, deletion: Never("there is only one"),
    }
    /// The restore after which the profile was last enforced. Only then can it be switched off.
    ENFORCED_AFTER: Table<(), u64> {
        number: Prefix::SecurityProfile, scope: Node, key: Fixed(b"enforced"), format: Frozen, indexes: [],
        owner: Node, restore: Backup, correction: Impersonal, deletion: When("the profile is switched off"),
    }
}

impl Restrictions {
    fn is_profile_journalled(&self) -> Result<bool> {
        Ok(IS_LEVEL_3.get(&self.store, &())? == Some(true))
    }

    fn restore_time(&self) -> u64 {
        self.store.restored().map_or(0, |it| it.at.0)
    }

    /// Whether the configuration lacks the profile although nobody switched it off. The node must not serve then.
    pub fn is_profile_lost(&self) -> Result<bool> {
        Ok(!self.accounts.is_level_3()
            && self.is_profile_journalled()?
            && ENFORCED_AFTER.get(&self.store, &())? != Some(self.restore_time()))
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
        let mut batch = Batch::new();
        for caller in self.audit.config.site_ids().into_iter().map(Caller::anonymous) {
            self.audit.stage(&mut batch, &caller, Action::SettingsChanged, &Concerning::Nobody, detail)?;
        }
        IS_LEVEL_3.put(&self.store, &mut batch, &(), &is_on);
        match is_on {
            true => ENFORCED_AFTER.put(&self.store, &mut batch, &(), &self.restore_time()),
            false => ENFORCED_AFTER.delete(&self.store, &mut batch, &()),
        }
        match self.store.submit(batch) {
            // A full disk does not stop a start, unless that would lift the profile without a record.
            Err(error) if is_on && error.is_disk_full() => Ok(()),
            submitted => self.audit.durable(submitted?).await,
        }
    }
}
