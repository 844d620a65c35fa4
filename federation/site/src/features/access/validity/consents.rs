//! What the ledger has recorded about a working copy's study and its patient's consents since the fetch.
//!
//! The copy closes on a revocation of any consent that lets this site see the study, on a denial, and on the holder's
//! withdrawal or doubt, even before the entry is certified. The patient's keys are stored with the copy.

use std::sync::Arc;

use serde::{Deserialize, Serialize};
use tessera_consensus::wire::encode;
use tessera_consensus::{Lane, LedgerIndex, LedgerSize, SiteId};
use tessera_federation::blind::IdentifierKey;
use tessera_federation::history::{self, Cause, FoundConsent, FoundStudy, Place, Problem};
use tessera_federation::wire::v1::{CONSENT, LINK, REVOCATION};
use tessera_federation::wire::v2::UNREGISTERED;
use tessera_federation::{machine, policy_site};
use tessera_policy::{ConsentDecision, ConsentId, ConsentTerms, Grantee, Uid};

use super::{Validity, insert_bounded};
use crate::catalogue::copies::{Closed, CopyId};
use crate::features::provenance::{DisclosureError, EvictedCopy};
use crate::patient_keys::stored_key;
use crate::store::{Ordered, tables};
use crate::{Result, lock};

/// In place of a ledger size: the copy was fetched in an emergency or under an assignment, so no consent entry closes it.
pub(crate) const WITHOUT_CONSENTS: u64 = u64::MAX;

/// A power failure can lose the certificates of this long.
const LOST_IN_CRASH_MS: u64 = 60_000;

static BY_KEY: Ordered<Vec<CopyKey>> =
    Ordered { name: "key", terms: |keys| keys.iter().map(|it| it.secret.clone()).collect(), position: |_| 0 };

tables! {
    /// Working copy: its patient's keys, with which later revocations are found.
    COPY_KEYS: Table<CopyId, Vec<CopyKey>> {
        number: Prefix::CopyKeys, scope: Federation, key: By(CopyId::bytes), format: Frozen, indexes: [BY_KEY],
        owner: Copy, restore: Backup, correction: Checked, deletion: With(|copy: &EvictedCopy| [&copy.0]),
    }
}

/// A patient's key for one year, as it is stored with a copy.
#[derive(PartialEq, Eq, Serialize, Deserialize)]
struct CopyKey {
    year: u16,
    #[serde(with = "serde_bytes")]
    secret: Vec<u8>,
}

struct RelevantConsent {
    id: ConsentId,
    grantee: Grantee,
    is_denial: bool,
    recorded: LedgerIndex,
    revoked: Option<LedgerIndex>,
}

pub(crate) struct CopyFacts {
    /// The count of access changes and links when this was read.
    as_of: u64,
    newest_key_year: u16,
    consents: Vec<RelevantConsent>,
    is_withdrawn: bool,
    /// The study's newest revision, and whether it publishes a doubt.
    newest: Option<(Place, bool)>,
    /// A revision after the copy's has fewer objects than the one before it.
    is_trimmed: bool,
    /// The newest revision has more objects than the copy's.
    has_grown: bool,
    /// The consents that were found, if a link leads to an identifier whose keys the copy lacks.
    pub partly_read: Option<Vec<FoundConsent>>,
}

impl Validity {
    /// Whether a consent is about this node's access to a study.
    pub(crate) fn concerns(&self, terms: &ConsentTerms, study: &Uid) -> bool {
        let is_ours = match terms.grantee() {
            Grantee::AllTreatingSites => true,
            Grantee::Site(site) => self.config.sites.iter().any(|own| policy_site(&own.id) == *site),
        };
        is_ours && terms.studies().covers(study)
    }

    /// Without a `site`, the consents for all of this node's count.
    pub(crate) fn closed_by_ledger(
        &self,
        site: Option<&SiteId>,
        copy: &CopyId,
        study: &str,
        seen: u64,
    ) -> Result<Option<Closed>> {
        let facts = self.facts(copy, study);
        match seen {
            WITHOUT_CONSENTS => Ok(facts.is_ok_and(|facts| facts.is_withdrawn).then_some(Closed::Withdrawn)),
            _ if self.has_lost_entries(seen) => Err(DisclosureError::NotCaughtUp.into()),
            seen => Ok(self.closed_since(site, &*facts?, seen)),
        }
    }

    /// Whether the holder has registered objects that a copy lacks. A copy without keys cannot tell.
    pub(crate) fn has_grown(&self, copy: &CopyId, study: &str) -> bool {
        self.facts(copy, study).is_ok_and(|facts| facts.has_grown)
    }

    /// Whether the replica is being downloaded again, and so may lack the entry that closed a copy.
    fn has_lost_entries(&self, seen: u64) -> bool {
        let once_certified = lock(self.clock.state()).floor(self.clock.runtime.clocks()).certified;
        self.ledger.replica().size().0 < seen
            || once_certified.since(self.ledger.certified_at().unwrap_or_default()) > LOST_IN_CRASH_MS
    }

    /// What has closed a copy that was fetched at the certified size `seen`. What cannot be read closes it.
    fn closed_since(&self, site: Option<&SiteId>, facts: &CopyFacts, seen: u64) -> Option<Closed> {
        if facts.is_withdrawn {
            return Some(Closed::Withdrawn);
        }
        if facts.newest.is_some_and(|(place, is_in_doubt)| is_in_doubt && place.index.0 >= seen) {
            return Some(Closed::InDoubt);
        }
        if !self.keys.last_year_in_ledger().is_ok_and(|last| facts.newest_key_year >= last) {
            return Some(Closed::NewYear);
        }
        let mut own = Vec::from_iter(facts.consents.iter().filter(|it| match &it.grantee {
            Grantee::AllTreatingSites => true,
            Grantee::Site(named) => site.is_none_or(|site| policy_site(site) == *named),
        }));
        // A lifted denial still closes the copy, but one that is in force says why a new fetch is refused too.
        own.sort_by_key(|consent| consent.is_denial && consent.revoked.is_some());
        let by_patient = own.into_iter().find_map(|&RelevantConsent { id, is_denial, recorded, revoked, .. }| {
            if is_denial {
                return (recorded.0 >= seen).then_some(Closed::Denied(id));
            }
            // A local revocation at the very size of the fetch may have come after it.
            let revoked_at = revoked.map_or_else(|| self.consents.revoked_here_at(&id), |index| Ok(Some(index.0)));
            revoked_at.map_or(true, |at| at.is_some_and(|at| at >= seen)).then_some(Closed::Revoked(id))
        });
        by_patient.or(facts.is_trimmed.then_some(Closed::Revised))
    }

    /// Whether any patient may have revoked a consent or opted out since the ledger size `seen`.
    pub(crate) fn has_any_restriction_since(&self, seen: u64) -> Result<bool> {
        self.cached(encode(&(u8::MAX - 1, seen)), 0, || {
            let replica = self.ledger.replica();
            let mut from = LedgerSize(seen);
            let mut has_any = from < replica.kept().entries;
            while !has_any && from < replica.size() {
                let leaves = replica.leaves_here(from, replica.size())?;
                let Some((last, _)) = leaves.last() else { return Ok(true) };
                // Only denials use the urgent lane.
                let mut bodies = leaves.iter().map(|(_, leaf)| &leaf.command.body);
                has_any =
                    bodies.any(|it| it.kind == REVOCATION || (it.kind == CONSENT && it.stream.lane == Lane::Urgent));
                from = LedgerSize(last.0 + 1);
            }
            Ok(has_any)
        })
    }

    pub(crate) fn facts(&self, copy: &CopyId, study: &str) -> Result<Arc<CopyFacts>> {
        let as_of = self.changes.current().access + machine::count(self.ledger.state(), LINK)?;
        let cached = lock(&self.copy_facts).get(copy).filter(|cached| cached.as_of == as_of).cloned();
        if let Some(cached) = cached {
            // A new revision is no access change, because every registration would then empty the cache.
            let newest = cached.newest.map(|(place, _)| machine::tag(self.ledger.state(), &place.tag)).transpose()?;
            if newest.flatten().is_none_or(|record| record.ended.is_none()) {
                return Ok(cached);
            }
        }
        let facts = Arc::new(self.read_facts(copy, &Uid::parse(study)?, as_of)?);
        insert_bounded(&self.copy_facts, copy.clone(), facts.clone());
        Ok(facts)
    }

    fn read_facts(&self, copy: &CopyId, study: &Uid, as_of: u64) -> Result<CopyFacts> {
        let (keys, identifiers) = (self.keys_of(copy)?, self.origins.fetchers.identifiers(copy)?);
        // In this order, because a denial stops being pending once the ledger has it.
        let pending = self.consents.pending_denials_under(&identifiers)?;
        let found = history::look_up(self.ledger.replica(), &keys)?;
        if let Some(problem) = found.problems.iter().find(|problem| problem.may_hide_something()) {
            return Err(DisclosureError::CopyConsentsUnreadable(problem.clone()).into());
        }
        let relevant = found.consents.iter().filter(|consent| self.concerns(&consent.details.terms, study));
        let consents = relevant.map(|consent| RelevantConsent {
            id: consent.details.consent,
            grantee: consent.details.terms.grantee().clone(),
            is_denial: consent.details.terms.decision() == ConsentDecision::Deny,
            recorded: consent.place.index,
            revoked: consent.revoked,
        });
        let pending =
            pending.iter().filter(|denial| self.concerns(&denial.terms, study)).map(|denial| RelevantConsent {
                id: denial.consent,
                grantee: denial.terms.grantee().clone(),
                is_denial: true,
                recorded: LedgerIndex(u64::MAX),
                revoked: None,
            });
        let is_of_copy = |study: &&FoundStudy| study.details.record == copy.record && study.details.site == copy.holder;
        let mut revisions = Vec::from_iter(found.studies.iter().filter(is_of_copy));
        revisions.sort_by_key(|it| it.details.revision);
        // An erased record is no longer found.
        let is_erasure =
            |problem: &Problem| problem.cause == Cause::Erased && problem.site.as_ref() == Some(&copy.holder);
        let is_erased = copy.revision != UNREGISTERED && revisions.is_empty() && found.problems.iter().any(is_erasure);
        let since = revisions.iter().filter(|it| it.details.revision >= copy.revision);
        let counts = Vec::from_iter(since.filter_map(|it| it.details.shown.as_ref()).map(|it| it.objects));
        // A link is found under each of its two identifiers.
        let halves = |index: LedgerIndex| found.links.iter().filter(|it| it.place.index == index).count();
        Ok(CopyFacts {
            partly_read: found.links.iter().any(|it| halves(it.place.index) == 1).then(|| found.consents.clone()),
            as_of,
            newest_key_year: keys.iter().map(IdentifierKey::year).max().unwrap_or(0),
            consents: consents.chain(pending).collect(),
            is_withdrawn: is_erased || revisions.iter().any(|study| study.withdrawn.is_some()),
            newest: revisions.last().map(|it| (it.place, it.details.is_in_doubt())),
            is_trimmed: !counts.is_sorted(),
            has_grown: counts.last() > counts.first(),
        })
    }

    pub(crate) fn has_keys(&self, copy: &CopyId) -> Result<bool> {
        COPY_KEYS.contains(&self.store, copy)
    }

    pub(crate) fn keys_of(&self, copy: &CopyId) -> Result<Vec<IdentifierKey>> {
        let stored = COPY_KEYS.get(&self.store, copy)?;
        let stored = stored.ok_or(DisclosureError::CopyKeysMissing)?;
        stored.into_iter().map(|key| stored_key(key.year, key.secret)).collect()
    }

    /// The copies that have one of this copy's keys.
    pub(crate) fn copies_sharing_keys(&self, copy: &CopyId) -> Result<Vec<CopyId>> {
        let terms = (BY_KEY.terms)(&COPY_KEYS.get(&self.store, copy)?.unwrap_or_default());
        self.origins.fetchers.ids_of(COPY_KEYS.ordered(&self.store, &BY_KEY, terms, None)?)
    }

    pub(crate) fn store_keys(&self, copy: &CopyId, keys: &[IdentifierKey]) -> Result<()> {
        self.write_keys(copy, Vec::new(), keys)
    }

    /// Keeps the stored keys too, because the copy's authorisations are checked with them.
    pub(crate) fn add_keys(&self, copy: &CopyId, keys: &[IdentifierKey]) -> Result<()> {
        self.write_keys(copy, COPY_KEYS.get(&self.store, copy)?.unwrap_or_default(), keys)
    }

    fn write_keys(&self, copy: &CopyId, mut all: Vec<CopyKey>, keys: &[IdentifierKey]) -> Result<()> {
        for key in keys.iter().map(|key| CopyKey { year: key.year(), secret: key.secret_bytes().to_vec() }) {
            if !all.contains(&key) {
                all.push(key);
            }
        }
        COPY_KEYS.write(&self.store, copy, &all)?;
        lock(&self.copy_facts).remove(copy);
        lock(&self.pruning).make_due(copy);
        Ok(())
    }
}
