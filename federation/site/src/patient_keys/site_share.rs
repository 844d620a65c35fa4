//! Holds a site's routine work to its share of the live pool.

use tessera_consensus::SiteId;
use tessera_federation::blind::IdentifierKey;
use tessera_policy::Identifier;

use super::{BudgetUsage, Caching, KeyError, PatientKeys, Priority};
use crate::shares::{Level, Limit};
use crate::{Result, lock};

fn level_of(usage: &BudgetUsage) -> Level {
    Level { limit: Limit::Keys, used: usage.live.used as usize, max: usage.live.allowed as usize }
}

impl PatientKeys {
    /// [`Self::for_reading`] at a site's expense. Keys that are here already are never refused.
    pub(crate) async fn within_share(
        &self,
        site: &SiteId,
        identifier: &Identifier,
        caching: Caching,
    ) -> Result<Vec<IdentifierKey>> {
        self.require_share(site, identifier)?;
        self.charged_to(site, identifier, caching).await
    }

    /// The same, but it may exceed the site's share.
    pub(crate) async fn charged_to(
        &self,
        site: &SiteId,
        identifier: &Identifier,
        caching: Caching,
    ) -> Result<Vec<IdentifierKey>> {
        let level = if self.is_known(identifier)? { None } else { self.budget.usage()?.as_ref().map(level_of) };
        let keys = self.for_reading(identifier, caching).await?;
        level.into_iter().for_each(|level| self.shares.draw(site, level, 1));
        Ok(keys)
    }

    /// Whether only the sites' reserved keys are left.
    pub(crate) fn is_on_reserve(&self) -> Result<bool> {
        Ok(self.budget.usage()?.is_some_and(|it| self.shares.is_on_reserve(level_of(&it)) && it.live.remaining() > 0))
    }

    /// Whether the live pool has so many more keys without touching the sites' reserved ones.
    pub(super) fn has_common_room(&self, keys: usize) -> Result<bool> {
        let Some(usage) = self.budget.usage()? else { return Ok(true) };
        let level = level_of(&usage);
        let total = level.used + keys;
        Ok(total <= level.max && self.shares.is_common(total, level.max))
    }

    fn is_known(&self, identifier: &Identifier) -> Result<bool> {
        let (year, recent) =
            (self.last_year_in_ledger()?, lock(&self.recent).get(identifier, self.runtime.monotonic().0));
        Ok(recent.iter().any(|it| it.year() == year) || self.cached(identifier, year)?.is_some())
    }

    /// Fails if an identifier's keys would exceed the site's share.
    pub(crate) fn require_share(&self, site: &SiteId, identifier: &Identifier) -> Result<()> {
        let Some(usage) = self.budget.usage()? else { return Ok(()) };
        let level = level_of(&usage);
        if !self.shares.is_on_reserve(level) || self.is_known(identifier)? || self.shares.may_draw(site, level) {
            return Ok(());
        }
        let error =
            KeyError::BudgetExhausted { allowed: usage.live.allowed, resets_at: usage.resets_at, retry_in_ms: None };
        Err(self.budget.refused(Priority::Live, error).into())
    }
}
