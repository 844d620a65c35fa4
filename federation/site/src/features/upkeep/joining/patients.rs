//! Reads a former ledger under the keys that this node cached there. It needs neither that core nor a lookup budget.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;

use tessera_consensus::raft::admission::CLOCK_SKEW_MS_MAX;
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::{FederationId, Lane, LedgerIndex, kernel};
use tessera_federation::blind::IdentifierKey;
use tessera_federation::history::{self, Problem};
use tessera_federation::machine;
use tessera_policy::Identifier;

use super::Joining;
use crate::clock::year_of;
use crate::features::consent::{Carrier, ConsentRecords};
use crate::features::former::{FORMER_FEDERATIONS, FORMER_PATIENTS, FormerFederation, FormerPatient};
use crate::features::patients::CROSSWALK;
use crate::patient_keys::{PATIENT_KEYS, stored_key};
use crate::store::Store;
use crate::{Result, catalogue};

/// No federation is older. It serves if a ledger's first entry is pruned.
const FIRST_YEAR: u16 = 2024;
const STUDIES_PER_READ: usize = 1_000;

/// The identifiers that a pass has visited, in 16 bytes each.
#[derive(Default)]
struct Visited(BTreeSet<[u8; 16]>);

impl Visited {
    fn insert(&mut self, identifier: &Identifier) -> bool {
        let hash = blake3::hash(&identifier.canonical_bytes());
        self.0.insert(std::array::from_fn(|at| hash.as_bytes()[at]))
    }
}

/// A former federation, as far as this node still has it.
struct Source<'a> {
    id: FederationId,
    store: Arc<Store>,
    replica: Option<&'a Replica>,
    /// The years in which its ledger can have records.
    years: RangeInclusive<u16>,
}

fn leaf(replica: &Replica, index: LedgerIndex) -> Result<Option<Leaf>> {
    Ok(replica.kept_entry(index)?.map(|entry| Leaf::from_bytes(&entry.leaf)).transpose()?)
}

impl Source<'_> {
    /// With the year before the first entry, in which its command may have been queued.
    fn keys(&self, identifier: &Identifier) -> Result<Vec<IdentifierKey>> {
        let mut keys = Vec::new();
        for year in self.years.start() - 1..=*self.years.end() {
            let secret = PATIENT_KEYS.get(&self.store, &(identifier.clone(), year))?;
            keys.extend(secret.map(|it| stored_key(year, it)).transpose()?);
        }
        Ok(keys)
    }

    /// Counts the unrevoked denials that were not read, and returns the last year whose key one of them can be under.
    /// Their terms are sealed, but denials use the urgent lane. A pruned consent may be one.
    fn count_unread(&self, carrier: &mut Carrier<'_>) -> Result<Option<u16>> {
        let Some(replica) = self.replica else { return Ok(Some(*self.years.end())) };
        let mut last_year = None;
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

    /// Whether an unread denial up to `last_year` may be this identifier's.
    fn may_hide_denial(&self, identifier: &Identifier, last_year: u16) -> Result<bool> {
        let keys = self.keys(identifier)?;
        let Some(replica) = self.replica else { return Ok(!keys.is_empty()) };
        let lacks_key = (*self.years.start()..=last_year).any(|year| keys.iter().all(|key| key.year() != year));
        Ok(lacks_key || history::consents(replica, &keys)?.problems.iter().any(Problem::may_hide_something))
    }
}

impl Joining {
    pub(super) fn carry_patients(&self, id: FederationId, replica: Option<&Replica>) -> Result<()> {
        tracing::info!(federation = id.short(), "carrying over the restrictions of a former federation");
        let (mut known_until, mut first_year) = (None, FIRST_YEAR);
        if let Some(replica) = replica {
            known_until = Some(kernel::time(replica.view())?).max(replica.certificate().map(|it| it.time()));
            first_year = leaf(replica, LedgerIndex(0))?.map_or(FIRST_YEAR, |it| year_of(it.time));
        }
        let last_year = year_of(known_until.unwrap_or_else(|| self.recorder.clock.now()).plus_ms(CLOCK_SKEW_MS_MAX));
        let source = Source { id, store: self.store.in_federation(id), replica, years: first_year..=last_year };
        let former = ConsentRecords::new(source.store.clone(), self.ledger.clone());
        let (read, counts) = Default::default();
        let mut carrier = Carrier { config: &self.config, recorder: &self.recorder, former, replica, read, counts };
        carrier.carry_local()?;
        if let Some(replica) = replica {
            self.read_ledger(&source, replica, &mut carrier)?;
        }
        if let Some(last_year) = source.count_unread(&mut carrier)? {
            carrier.counts.held = self.hold(&source, last_year)?;
        }
        let counts = carrier.counts;
        let holds_everybody =
            counts.unread > 0 && self.store.restored().is_some() && PATIENT_KEYS.is_empty(&source.store)?;
        let summary = FormerFederation { id, known_until, counts, holds_everybody, is_accepted: false };
        FORMER_FEDERATIONS.write(&self.store, &id, &summary).map(drop)
    }

    fn read_ledger(&self, source: &Source<'_>, replica: &Replica, carrier: &mut Carrier<'_>) -> Result<()> {
        // A node that worked alone recorded every consent itself, and so knows their identifiers.
        let (had_others, mut visited) = (kernel::nodes(replica.view())?.len() > 1, Visited::default());
        let mut read = |identifier: &Identifier| -> Result<()> {
            if visited.insert(identifier) {
                carrier.carry_found(identifier, &history::consents(replica, &source.keys(identifier)?)?.consents)?;
            }
            Ok(())
        };
        Carrier::identifiers(&self.store).try_for_each(|identifier| read(&identifier?))?;
        if had_others {
            self.for_each_identifier(&mut read)?;
        }
        let registered = |identifier: &Identifier| if had_others { read(identifier) } else { Ok(()) };
        let erasures =
            self.registrations.carry_erasures((&source.store, replica), self.recorder.clock.now(), registered)?;
        carrier.counts.erasures = erasures;
        Ok(())
    }

    /// Marks the identifiers that an unread denial may be under, and returns their number.
    fn hold(&self, source: &Source<'_>, last_year: u16) -> Result<u64> {
        let (mut visited, mut count) = (Visited::default(), 0);
        let mut hold = |identifier: &Identifier| -> Result<()> {
            if !visited.insert(identifier) {
                return Ok(());
            }
            let is_held = source.may_hide_denial(identifier, last_year)?;
            let mut patient = FormerPatient::of(&self.store, identifier)?;
            let has_changed =
                if is_held { patient.unread_in.insert(source.id) } else { patient.unread_in.remove(&source.id) };
            if has_changed {
                FORMER_PATIENTS.write(&self.store, identifier, &patient)?;
            }
            count += u64::from(is_held);
            Ok(())
        };
        Carrier::identifiers(&self.store).try_for_each(|identifier| hold(&identifier?))?;
        self.for_each_identifier(&mut hold)?;
        Ok(count)
    }

    /// Visits the identifiers of the crosswalk and of the own studies, some of them several times.
    fn for_each_identifier(&self, visit: &mut impl FnMut(&Identifier) -> Result<()>) -> Result<()> {
        for rows in CROSSWALK.scan(&self.store) {
            // A row that the present rules refuse links nobody.
            for row in rows?.into_iter().filter_map(|fields| self.identities.rows.parse(fields).ok()) {
                let (local, other) = (row.parsed.local(), row.parsed.identifier());
                [local, other, &other.unified()].into_iter().try_for_each(&mut *visit)?;
            }
        }
        let (view, mut after, mut patients) = (self.registrations.catalogue.view(), String::new(), Visited::default());
        while let studies = catalogue::studies_after(view, &after, STUDIES_PER_READ)?
            && let Some(last) = studies.last()
        {
            after.clone_from(&last.description.study);
            for study in studies.iter().filter(|it| it.fetched_from.is_none()) {
                let local = match self.identities.resolve(study) {
                    Ok(resolution) => resolution.local,
                    Err(error @ crate::SiteError::Storage(_)) => return Err(error),
                    // Such a study is disclosed to nobody.
                    Err(_) => continue,
                };
                if patients.insert(&local) {
                    visit(&local)?;
                    self.identities.own_former_identifiers(&local)?.iter().try_for_each(&mut *visit)?;
                }
            }
        }
        Ok(())
    }
}
