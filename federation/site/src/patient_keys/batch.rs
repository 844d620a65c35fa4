//! Obtains the keys of several identifiers in few round trips, for the backlog and for a person's lookup.

use std::collections::BTreeSet;

use futures::future;
use tessera_federation::blind::{IdentifierKey, KeyAsk};
use tessera_federation::wire::v1::BLIND_BATCH_MAX;
use tessera_policy::Identifier;

use super::{Caching, Need, PatientKeys};
use crate::{Result, lock};

/// In a federation's tenth year, these carry the keys of 12 new patients.
const REQUESTS_MAX: usize = 4;

/// The keys that one identifier lacks.
type Missing = Vec<KeyAsk>;

impl PatientKeys {
    /// Caches the identifiers' missing keys, in this order and as far as the backfill pool goes.
    pub(crate) async fn prefetch(&self, identifiers: &[Identifier]) -> Result<()> {
        let missing = self.missing(identifiers, Caching::Store)?;
        self.fetch_all(&missing, Caching::Store, Need::Backfill).await
    }

    /// Obtains the missing keys of one person's identifiers in one round trip, and keeps them in memory.
    /// Near the end of the live pool it does nothing, because each identifier is then admitted by itself.
    pub(crate) async fn prefetch_person(&self, identifiers: &[Identifier]) -> Result<()> {
        if identifiers.len() < 2 || self.ledger.is_observer() {
            return Ok(());
        }
        let missing = self.missing(identifiers, Caching::Forget)?;
        if missing.len() < 2 || !self.has_common_room(missing.len())? {
            return Ok(());
        }
        self.fetch_all(&missing, Caching::Forget, Need::Live).await
    }

    fn missing(&self, identifiers: &[Identifier], caching: Caching) -> Result<Vec<Missing>> {
        let years = self.ledger.domain().founding_year..=self.last_year_in_ledger()?;
        let mut seen = BTreeSet::new();
        let mut missing = Vec::new();
        for identifier in identifiers {
            if !seen.insert(identifier) {
                continue;
            }
            let recent = match caching {
                Caching::Store => Vec::new(),
                Caching::Forget => lock(&self.recent).get(identifier, self.runtime.monotonic().0),
            };
            let mut asks = Vec::new();
            for year in years.clone() {
                if recent.iter().all(|key| key.year() != year) && self.cached(identifier, year)?.is_none() {
                    asks.push(KeyAsk { identifier: identifier.clone(), year });
                }
            }
            self.sharings_for(&mut asks)?;
            if !asks.is_empty() {
                missing.push(asks);
            }
        }
        Ok(missing)
    }

    async fn fetch_all(&self, missing: &[Missing], caching: Caching, need: Need) -> Result<()> {
        let years_max = missing.iter().map(Vec::len).max().unwrap_or(1);
        let each = (BLIND_BATCH_MAX / years_max).max(1);
        for wave in missing.chunks(each * REQUESTS_MAX) {
            let requests = Vec::from_iter(wave.chunks(each).map(|group| self.fetch_charged(group, caching, need)));
            future::join_all(requests).await.into_iter().collect::<Result<()>>()?;
        }
        Ok(())
    }

    /// One request for the identifiers that the budget pays for. If it fails, it costs nothing.
    async fn fetch_charged(&self, group: &[Missing], caching: Caching, need: Need) -> Result<()> {
        let mut wanted = Vec::new();
        let mut paying_pool = None;
        for asks in group {
            let Ok(pool) = self.budget.charge(&years_of(asks), need) else { break };
            paying_pool = pool;
            wanted.extend_from_slice(asks);
        }
        // The order in which the keys come.
        wanted.sort_by_key(|ask| ask.year);
        let keys = self.fetch_sorted(&mut wanted, need).await;
        if let Some(pool) = paying_pool.filter(|_| keys.is_err()) {
            self.budget.refund(&years_of(&wanted), pool, need);
        }
        for (ask, key) in wanted.iter().zip(keys?) {
            self.remember(&ask.identifier, &[key], caching)?;
        }
        Ok(())
    }

    async fn fetch_sorted(&self, wanted: &mut Vec<KeyAsk>, need: Need) -> Result<Vec<IdentifierKey>> {
        let sharings = self.sharings_for(wanted)?;
        self.ask(wanted.clone(), &sharings, need.priority()).await
    }
}

fn years_of(asks: &[KeyAsk]) -> Vec<u16> {
    asks.iter().map(|ask| ask.year).collect()
}
