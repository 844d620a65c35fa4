//! Holds a site's new studies to its share of the node's ledger entries and keys.

use tessera_consensus::SiteId;
use tessera_policy::Resolution;

use super::Registrar;
use crate::catalogue::StudyRecord;
use crate::patient_keys::{Caching, KeyError};
use crate::{Result, SiteError};

/// With those that follow from its registration.
const ENTRIES_OF_STUDY: usize = 8;

impl Registrar {
    /// Charges a study to its site, or returns `false` if it must wait. Revisions and corrections never wait.
    pub(super) async fn draw_share(&self, study: &StudyRecord, resolution: &Resolution) -> Result<bool> {
        let uid = &study.description.study;
        if self.config.sites.len() == 1
            || self.registrations.get(uid)?.is_some()
            || !self.registrations.withdrawals(uid)?.earlier.is_empty()
        {
            return Ok(true);
        }
        let (site, shares) = (study.site.parse::<SiteId>()?, &self.keys.shares);
        let level = self.ledger.entry_level(self.commands.outbox().waiting())?;
        if !shares.may_draw(&site, level) {
            return Ok(false);
        }
        let is_on_reserve = self.keys.is_on_reserve()?;
        for identifier in resolution.linked.iter().chain([&resolution.local]).filter(|_| is_on_reserve) {
            match self.keys.within_share(&site, identifier, Caching::Store).await {
                // Failures would end the round before it reaches the siblings' studies.
                Err(SiteError::Keys(KeyError::BudgetExhausted { retry_in_ms: None, .. })) => return Ok(false),
                keys => drop(keys?),
            }
        }
        shares.draw(&site, level, ENTRIES_OF_STUDY);
        Ok(true)
    }
}
