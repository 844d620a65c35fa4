//! Obtains the keys of many patients in few round trips, for the backlog.

use std::collections::BTreeSet;

use futures::future;
use tessera_federation::blind::{IdentifierKey, KeyAsk, Pool};
use tessera_federation::wire::v1::BLIND_BATCH_MAX;
use tessera_policy::Identifier;

use super::{PatientKeys, Priority};
use crate::Result;

/// In a federation's tenth year, these carry the keys of 12 new patients.
const REQUESTS_MAX: usize = 4;

impl PatientKeys {
    /// Caches the identifiers' missing keys, in this order and as far as the backfill pool goes.
    pub(crate) async fn prefetch(&self, identifiers: &[Identifier]) -> Result<()> {
        let years = self.ledger.domain().founding_year..=self.last_year_in_ledger()?;
        let (mut seen, mut missing) = (BTreeSet::new(), Vec::new());
        for identifier in identifiers {
            let mut asks = Vec::new();
            for year in years.clone() {
                if seen.insert((identifier, year)) && self.cached(identifier, year)?.is_none() {
                    asks.push(KeyAsk { identifier: identifier.clone(), year });
                }
            }
            self.sharings_for(&mut asks)?;
            missing.extend((!asks.is_empty()).then_some(asks));
        }
        let each = (BLIND_BATCH_MAX / years.len().max(1)).max(1);
        for wave in missing.chunks(each * REQUESTS_MAX) {
            let requests = Vec::from_iter(wave.chunks(each).map(|group| self.fetch_charged(group)));
            future::join_all(requests).await.into_iter().collect::<Result<()>>()?;
        }
        Ok(())
    }

    /// One request for the identifiers that the budget pays for. If it fails, it costs nothing.
    async fn fetch_charged(&self, group: &[Vec<KeyAsk>]) -> Result<()> {
        let mut wanted = Vec::new();
        for asks in group {
            if self.budget.charge(&years_of(asks), Priority::Backfill).is_err() {
                break;
            }
            wanted.extend_from_slice(asks);
        }
        // The order in which the keys come.
        wanted.sort_by_key(|ask| ask.year);
        let keys = self.fetch_sorted(&mut wanted).await;
        let keys = keys.inspect_err(|_| self.budget.refund(&years_of(&wanted), Pool::Backfill))?;
        wanted.iter().zip(keys).try_for_each(|(ask, key)| self.cache(&ask.identifier, &[key]))
    }

    async fn fetch_sorted(&self, wanted: &mut Vec<KeyAsk>) -> Result<Vec<IdentifierKey>> {
        let sharings = self.sharings_for(wanted)?;
        self.ask(wanted.clone(), &sharings, Priority::Backfill).await
    }
}

fn years_of(asks: &[KeyAsk]) -> Vec<u16> {
    asks.iter().map(|ask| ask.year).collect()
}
