//! Keeps the keys of patients who were merely looked up in memory for the visit, so that repeats cost nothing.

use std::collections::{BTreeMap, BTreeSet};

use tessera_federation::blind::IdentifierKey;
use tessera_policy::Identifier;

use crate::DAY_MS;

/// More than a day's standard budget, and about 80 MB in a federation's tenth year.
const IDENTIFIERS_MAX: usize = 50_000;
/// How long keys are kept after their last use, unless an encounter lasts longer.
const KEPT_MS: u64 = DAY_MS;

#[derive(Default)]
struct Entry {
    keys: Vec<IdentifierKey>,
    until_ms: u64,
}

/// Times are monotonic. When it is full, the entry that expires first is evicted.
#[derive(Default)]
pub(crate) struct RecentKeys {
    entries: BTreeMap<Identifier, Entry>,
    by_expiry: BTreeSet<(u64, Identifier)>,
}

impl RecentKeys {
    pub fn get(&mut self, identifier: &Identifier, now_ms: u64) -> Vec<IdentifierKey> {
        self.evict(now_ms);
        self.keep(identifier, now_ms + KEPT_MS);
        self.entries.get(identifier).map(|entry| entry.keys.clone()).unwrap_or_default()
    }

    pub fn insert(&mut self, identifier: &Identifier, keys: &[IdentifierKey], now_ms: u64) {
        let kept = &mut self.entries.entry(identifier.clone()).or_default().keys;
        kept.retain(|old| keys.iter().all(|new| new.year() != old.year()));
        kept.extend_from_slice(keys);
        self.keep(identifier, now_ms + KEPT_MS);
        self.evict(now_ms);
    }

    /// Keeps an identifier's keys at least until then.
    pub fn keep(&mut self, identifier: &Identifier, until_ms: u64) {
        let Some(entry) = self.entries.get_mut(identifier).filter(|entry| entry.until_ms < until_ms) else { return };
        self.by_expiry.remove(&(entry.until_ms, identifier.clone()));
        self.by_expiry.insert((until_ms, identifier.clone()));
        entry.until_ms = until_ms;
    }

    fn evict(&mut self, now_ms: u64) {
        while self.by_expiry.first().is_some_and(|(until, _)| *until <= now_ms || self.entries.len() > IDENTIFIERS_MAX)
        {
            if let Some((_, identifier)) = self.by_expiry.pop_first() {
                self.entries.remove(&identifier);
            }
        }
    }
}
