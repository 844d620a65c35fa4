//! Reads a former ledger under the keys that this node cached there. It needs neither that core nor a lookup budget.

use std::cell::Cell;
use std::ops::RangeInclusive;
use std::sync::Arc;

use tessera_consensus::raft::admission::CLOCK_SKEW_MS_MAX;
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::{Lane, LedgerIndex, UnixMillis, kernel};
use tessera_federation::blind::IdentifierKey;
use tessera_federation::history::{self, History, Problem};
use tessera_federation::machine;
use tessera_policy::{Defect, Identifier};

use crate::clock::year_of;
use crate::features::consent::Carrier;
use crate::patient_keys::{PATIENT_KEYS, stored_key};
use crate::store::Store;
use crate::{Result, SiteConfig};

/// No federation is older. It serves if a ledger's first entry is pruned.
const FIRST_YEAR: u16 = 2024;

/// A former federation, as far as this node still has it.
pub(super) struct Source<'a> {
    pub store: Arc<Store>,
    pub replica: Option<&'a Replica>,
    /// The years in which its ledger can have records.
    years: RangeInclusive<u16>,
    /// The first year of any key met. A lookup caches all years, so it is the founding's.
    first_key_year: Cell<Option<u16>>,
}

fn leaf(replica: &Replica, index: LedgerIndex) -> Result<Option<Leaf>> {
    Ok(replica.kept_entry(index)?.map(|entry| Leaf::from_bytes(&entry.leaf)).transpose()?)
}

pub(super) fn known_until(replica: &Replica) -> Result<UnixMillis> {
    Ok(kernel::time(replica.view())?.max(replica.certificate().map(|it| it.time()).unwrap_or_default()))
}

/// The identifiers that other hospitals have linked to `identifier`. A holder heeds the denials under them too.
pub(super) fn linked_elsewhere(config: &SiteConfig, identifier: &Identifier, found: &History) -> Vec<Identifier> {
    let is_personal = |it: &Identifier| it.defect() != Some(Defect::Placeholder);
    let links = found.links.iter().filter(|it| it.ended.is_none() && !config.is_own(&it.details.site));
    links.filter_map(|it| it.details.other.clone()).filter(|it| is_personal(it) && is_personal(identifier)).collect()
}

impl<'a> Source<'a> {
    pub fn open(store: Arc<Store>, replica: Option<&'a Replica>, now: UnixMillis) -> Result<Self> {
        let (mut first, mut end) = (FIRST_YEAR, now);
        if let Some(replica) = replica {
            first = leaf(replica, LedgerIndex(0))?.map_or(FIRST_YEAR, |it| year_of(it.time));
            end = kernel::time(replica.view())?.max(kernel::rewinds::highest(replica.view())?);
        }
        let years = first..=year_of(end.plus_ms(CLOCK_SKEW_MS_MAX));
        Ok(Self { store, replica, years, first_key_year: Cell::default() })
    }

    /// With the year before the first entry, in which its command may have been queued.
    pub fn keys(&self, identifier: &Identifier) -> Result<Vec<IdentifierKey>> {
        let mut keys = Vec::new();
        for year in self.years.start() - 1..=*self.years.end() {
            let secret = PATIENT_KEYS.get(&self.store, &(identifier.clone(), year))?;
            keys.extend(secret.map(|it| stored_key(year, it)).transpose()?);
        }
        self.first_key_year.update(|first| keys.iter().map(IdentifierKey::year).chain(first).min());
        Ok(keys)
    }

    /// Counts the unrevoked denials that were not read, and returns the last year whose key one of them can be under.
    /// Their terms are sealed, but denials use the urgent lane. A pruned consent may be one.
    pub fn count_unread(&self, carrier: &mut Carrier<'_>) -> Result<Option<u16>> {
        let Some(replica) = self.replica else { return Ok(Some(*self.years.end())) };
        let mut last_year = None;
        carrier.counts.unread = 0;
        for first in 0..=u8::MAX {
            for id in machine::consent_ids(replica.view(), first)? {
                let record = machine::consent(replica.view(), &id)?;
                let Some(record) = record.filter(|it| it.revoked.is_none() && !carrier.read.contains(&id)) else {
                    continue;
                };
                let year = match leaf(replica, record.index)? {
                    Some(leaf) if leaf.command.body.stream.lane != Lane::Urgent => continue,
                    Some(leaf) => year_of(leaf.time.plus_ms(CLOCK_SKEW_MS_MAX)),
                    None => *self.years.end(),
                };
                last_year = last_year.max(Some(year));
                carrier.counts.unread += 1;
            }
        }
        Ok(last_year)
    }

    /// An identifier's records, and whether a denial up to `last_year` may be missing from them.
    fn look_up(&self, identifier: &Identifier, last_year: u16) -> Result<(History, bool)> {
        let keys = self.keys(identifier)?;
        let Some(replica) = self.replica else { return Ok((History::default(), !keys.is_empty())) };
        let first = self.first_key_year.get().filter(|_| *self.years.start() == FIRST_YEAR);
        let mut years = first.unwrap_or(*self.years.start()).min(last_year)..=last_year;
        let lacks_key = years.any(|year| keys.iter().all(|key| key.year() != year));
        let found = history::look_up(replica, &keys)?;
        let may_hide = lacks_key || found.problems.iter().any(Problem::may_hide_something);
        Ok((found, may_hide))
    }

    /// Carries what lies under the patient's identifiers at other hospitals. Returns whether a denial may remain unread.
    pub fn follow_links(&self, carrier: &mut Carrier<'_>, identifier: &Identifier, last_year: u16) -> Result<bool> {
        let (found, mut may_hide) = self.look_up(identifier, last_year)?;
        for other in linked_elsewhere(carrier.config, identifier, &found) {
            let (found, is_partial) = self.look_up(&other, last_year)?;
            carrier.carry_found(identifier, &found.consents)?;
            may_hide |= is_partial;
        }
        Ok(may_hide)
    }
}
