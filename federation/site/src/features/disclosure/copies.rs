//! Decides whether a working copy may be shown, by what has happened to the patient's consents since it was fetched.
//!
//! Every opening is checked, strictly. The copy closes on a revocation of any consent that lets this site see the study,
//! on a denial, and on the holder's withdrawal, even before the entry is certified. Only a new fetch, and so a new
//! decision by the holder, opens it again. The patient's keys are stored with the copy, so no network is needed.
//!
//! An incomplete copy passes the same checks, but only as a *preview*: for every other use it counts as closed.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use serde::{Deserialize, Serialize};
use tessera_consensus::LedgerIndex;
use tessera_federation::DisclosureId;
use tessera_federation::blind::IdentifierKey;
use tessera_federation::history::{self, Cause, FoundStudy, Problem};
use tessera_federation::wire::v2::UNREGISTERED;
use tessera_policy::{ConsentDecision, ConsentId, Purpose, Uid};

use super::grants::FetchScope;
use super::running::RunningTransfers;
use super::{CopyOrigins, DisclosureError};
use crate::catalogue::copies::{self, Authorisation, COPIES, Closed, CopyId, CopyRecord, CopyState};
use crate::catalogue::{Catalogue, StudyRecord};
use crate::clock::Clock;
use crate::features::break_glass::Case;
use crate::features::consent::ConsentRecords;
use crate::features::history::Person;
use crate::features::identity::Identities;
use crate::ledger::{AccessChanges, Ledger, PrunedEntries};
use crate::patient_keys::{PatientKeys, stored_key};
use crate::ports::{Images, Runtime};
use crate::retry::Trigger;
use crate::store::{Prefix, Store};
use crate::{Caller, Result, SiteConfig, lock};

/// How often expired copies are evicted while there are any copies.
const EVICTION_INTERVAL: Duration = Duration::from_secs(60);
/// The lifetime of a copy whose patient has an identifier that could not be searched. A revocation under that identifier
/// cannot close the copy, so the holder must soon decide again.
const PARTIAL_LOOKUP_LIFETIME_MS: u64 = 3_600_000;
/// The lifetime of a copy that no ledger record names. The holder's withdrawal cannot close it.
const UNREGISTERED_LIFETIME_MS: u64 = 24 * 3_600_000;
/// In place of a ledger size: the copy was fetched in an emergency or under an assignment, so no consent entry closes it.
const WITHOUT_CONSENTS: u64 = u64::MAX;
/// Copies whose consents are cached; beyond this the cache is cleared.
const CACHED_MAX: usize = 10_000;

/// A patient's key for one year, as it is stored with a copy.
#[derive(Serialize, Deserialize)]
struct CopyKey {
    year: u16,
    #[serde(with = "serde_bytes")]
    secret: Vec<u8>,
}

struct RelevantConsent {
    id: ConsentId,
    is_denial: bool,
    recorded: LedgerIndex,
    revoked: Option<LedgerIndex>,
}

/// What the ledger says about a copy.
pub(crate) struct CopyFacts {
    /// The count of access changes when this was read.
    as_of: u64,
    newest_key_year: u16,
    consents: Vec<RelevantConsent>,
    is_withdrawn: bool,
}

/// A holder's decision, and whether all objects have arrived under it.
#[derive(Clone, Copy)]
pub(crate) struct Allowed {
    pub disclosure: DisclosureId,
    pub is_complete: bool,
}

/// A copy that can be viewed although objects are missing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IncompleteCopy {
    pub objects_here: u32,
    pub objects_total: u32,
    /// Its transfer is running.
    pub is_arriving: bool,
}

pub struct WorkingCopies {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) consents: Arc<ConsentRecords>,
    pub(crate) origins: Arc<CopyOrigins>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) pruned: Arc<PrunedEntries>,
    pub(crate) changes: Arc<AccessChanges>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) images: Arc<dyn Images>,
    pub(crate) runtime: Arc<dyn Runtime>,
    pub(crate) cache: Mutex<BTreeMap<CopyId, Arc<CopyFacts>>>,
    pub(crate) fetched: Trigger,
    pub(crate) running: RunningTransfers,
}

fn share_a_key(ours: &[IdentifierKey], theirs: &[IdentifierKey]) -> bool {
    let is_same = |one: &IdentifierKey, other: &IdentifierKey| {
        (one.year(), one.secret_bytes()) == (other.year(), other.secret_bytes())
    };
    ours.iter().any(|one| theirs.iter().any(|other| is_same(one, other)))
}

impl WorkingCopies {
    /// Why a copy may not be shown now, for a purpose or for any; `None` if it may. It may block.
    pub fn why_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> Result<Option<Closed>> {
        let now = self.clock.wall().max(self.clock.lower_bound());
        copy.closed(purpose, now.0, |authorisation| self.closed_by_ledger(copy, authorisation))
    }

    pub(super) fn why_preview_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> Result<Option<Closed>> {
        let now = self.clock.wall().max(self.clock.lower_bound());
        copy.preview_closed(purpose, now.0, |authorisation| self.closed_by_ledger(copy, authorisation))
    }

    fn closed_by_ledger(&self, copy: &CopyRecord, authorisation: &Authorisation) -> Result<Option<Closed>> {
        match authorisation.seen {
            WITHOUT_CONSENTS => Ok(self.facts(copy).is_ok_and(|facts| facts.is_withdrawn).then_some(Closed::Withdrawn)),
            seen => Ok(self.closed_since(&*self.facts(copy)?, seen)),
        }
    }

    /// Like [`Self::why_closed`] for one caller, who may use only what was fetched for its site.
    pub fn why_closed_to(
        &self,
        caller: &Caller,
        copy: &CopyRecord,
        purpose: Option<Purpose>,
    ) -> Result<Option<Closed>> {
        self.why_closed(&self.origins.as_seen_by(caller, copy)?, purpose)
    }

    /// The same for a viewer, which marks an incomplete copy and so may show it.
    pub fn why_preview_closed_to(
        &self,
        caller: &Caller,
        copy: &CopyRecord,
        purpose: Option<Purpose>,
    ) -> Result<Option<Closed>> {
        self.why_preview_closed(&self.origins.as_seen_by(caller, copy)?, purpose)
    }

    /// The newest incomplete copy of a study that is meant, and that the caller may view. It may block.
    pub(crate) fn incomplete(
        &self,
        caller: &Caller,
        study: &str,
        is_meant: impl Fn(&CopyId) -> bool,
    ) -> Result<Option<IncompleteCopy>> {
        let view = self.catalogue.view();
        let is_shown = |copy: &CopyRecord| {
            copy.state == CopyState::Partial
                && is_meant(&copy.id)
                && matches!(self.why_preview_closed_to(caller, copy, None), Ok(None))
        };
        let Some(copy) = copies::newest_first(copies::of_study(view, study)?).into_iter().find(is_shown) else {
            return Ok(None);
        };
        Ok(Some(IncompleteCopy {
            objects_here: copies::received(view, &copy.id)?,
            objects_total: copy.study.objects,
            is_arriving: self.running.of(study).is_some_and(|it| it.copy == copy.id),
        }))
    }

    /// Whether all users of the caller's site may see a copy for this purpose.
    pub(super) fn is_open_to_site(&self, id: &CopyId, caller: &Caller, purpose: Purpose) -> Result<bool> {
        let Some(copy) = copies::copy(self.catalogue.view(), id)? else { return Ok(false) };
        let colleague = Caller { user: String::new(), ..caller.clone() };
        Ok(self.why_preview_closed_to(&colleague, &copy, Some(purpose)).is_ok_and(|closed| closed.is_none()))
    }

    /// Whether two copies were fetched for one patient.
    pub fn are_one_patients(&self, one: &CopyRecord, other: &CopyRecord) -> Result<bool> {
        // A copy from an emergency may have no keys.
        let (ours, theirs) = (self.origins.identifiers(&one.id)?, self.origins.identifiers(&other.id)?);
        Ok(ours.iter().any(|it| theirs.contains(it)) || share_a_key(&self.keys_of(one)?, &self.keys_of(other)?))
    }

    /// Whether a copy may be of the patient of one of this archive's studies. It may if that patient's keys are unknown.
    pub fn may_be_own_patients(&self, copy: &CopyRecord, own: &StudyRecord) -> Result<bool> {
        let (theirs, patient, mut ours) = (self.keys_of(copy)?, self.identities.resolve(own)?, Vec::new());
        for identifier in patient.linked.iter().chain([&patient.local]) {
            for key in &theirs {
                ours.extend(self.keys.cached(identifier, key.year())?);
            }
        }
        Ok(ours.is_empty() || share_a_key(&ours, &theirs))
    }

    /// Downloads the pruned entries that the copies' checks need. Returns whether all are here now.
    pub async fn restore_pruned_entries(&self) -> Result<bool> {
        let mut is_complete = true;
        for copy in copies::all(self.catalogue.view())? {
            if let Ok(keys) = self.keys_of(&copy) {
                is_complete &= self.pruned.restore_for(&keys).await?;
            }
        }
        Ok(is_complete)
    }

    /// Authorises a copy. `seen` is the certified size at which the holder was asked.
    pub(crate) async fn authorise(
        &self,
        copy: &CopyId,
        person: &Person,
        scope: &FetchScope<'_>,
        allowed: Allowed,
        seen: u64,
    ) -> Result<CopyRecord> {
        let (purpose, fetched_ms) = (scope.purpose, scope.at.0);
        let limits = [
            self.granted_until(&person.found, scope)?,
            person.is_partial().then_some(fetched_ms + PARTIAL_LOOKUP_LIFETIME_MS),
            (copy.revision == UNREGISTERED).then_some(fetched_ms + UNREGISTERED_LIFETIME_MS),
        ];
        let expires_ms =
            limits.into_iter().flatten().fold(fetched_ms.saturating_add(self.config.working_copy_ms), u64::min);
        self.store_keys(copy, &person.keys)?;
        self.open(copy, (purpose, allowed), seen, fetched_ms..expires_ms).await
    }

    /// The same for a break-glass case, which requests no keys. With cached ones, a withdrawal still closes the copy.
    pub(super) async fn authorise_in_emergency(
        &self,
        copy: &CopyId,
        case: &Case,
        allowed: Allowed,
    ) -> Result<CopyRecord> {
        if self.store.get::<Vec<CopyKey>>(Prefix::CopyKeys, &copy.bytes())?.is_none() {
            let mut keys = Vec::new();
            for (identifier, year) in case.patient.iter().flat_map(|it| self.keys.years().map(move |year| (it, year))) {
                keys.extend(self.keys.cached(identifier, year)?);
            }
            self.store_keys(copy, &keys)?;
        }
        let (purpose, fetched_ms) = (Purpose::Emergency, self.clock.now().0);
        // The limit of each user ends with their own case, so another user's fetch must not shorten it.
        let expires_ms = fetched_ms + UNREGISTERED_LIFETIME_MS;
        self.open(copy, (purpose, allowed), WITHOUT_CONSENTS, fetched_ms..expires_ms).await
    }

    /// The same under an assignment, where the patient's keys are not known here. A consultation's owner tells this site
    /// when access ends; for peer review, the holder must soon decide again.
    pub(super) async fn authorise_assigned(
        &self,
        copy: &CopyId,
        purpose: Purpose,
        allowed: Allowed,
    ) -> Result<CopyRecord> {
        if self.store.get::<Vec<CopyKey>>(Prefix::CopyKeys, &copy.bytes())?.is_none() {
            self.store_keys(copy, &[])?;
        }
        let (fetched_ms, is_review) = (self.clock.now().0, purpose == Purpose::QualityReview);
        let expires_ms = fetched_ms + if is_review { PARTIAL_LOOKUP_LIFETIME_MS } else { UNREGISTERED_LIFETIME_MS };
        self.open(copy, (purpose, allowed), WITHOUT_CONSENTS, fetched_ms..expires_ms).await
    }

    fn store_keys(&self, copy: &CopyId, keys: &[IdentifierKey]) -> Result<()> {
        let stored = |key: &IdentifierKey| CopyKey { year: key.year(), secret: key.secret_bytes().to_vec() };
        self.store.write(Prefix::CopyKeys, &copy.bytes(), &keys.iter().map(stored).collect::<Vec<_>>())?;
        lock(&self.cache).remove(copy);
        Ok(())
    }

    async fn open(
        &self,
        copy: &CopyId,
        (purpose, Allowed { disclosure, is_complete }): (Purpose, Allowed),
        seen: u64,
        Range { start: fetched_ms, end: expires_ms }: Range<u64>,
    ) -> Result<CopyRecord> {
        let (catalogue, id) = (self.catalogue.clone(), copy.clone());
        let authorisation = Authorisation { purpose, disclosure, seen, fetched_ms, expires_ms };
        let open = move || match is_complete {
            true => catalogue.complete_copy(&id, authorisation),
            false => catalogue.authorise_copy(&id, authorisation),
        };
        Ok(self.runtime.offload(open).await?)
    }

    /// What has closed a copy that was fetched at the certified size `seen`. What cannot be read closes it.
    fn closed_since(&self, facts: &CopyFacts, seen: u64) -> Option<Closed> {
        if facts.is_withdrawn {
            return Some(Closed::Withdrawn);
        }
        if !self.keys.last_year_in_ledger().is_ok_and(|last| facts.newest_key_year >= last) {
            return Some(Closed::NewYear);
        }
        facts.consents.iter().find_map(|&RelevantConsent { id, is_denial, recorded, revoked }| {
            // A local revocation at the very size of the fetch may have come after it.
            let revoked_at = revoked.map_or_else(|| self.consents.revoked_here_at(&id), |index| Ok(Some(index.0)));
            if revoked_at.map_or(true, |at| at.is_some_and(|at| at >= seen)) {
                return Some(Closed::Revoked(id));
            }
            (is_denial && recorded.0 >= seen).then_some(Closed::Denied(id))
        })
    }

    fn facts(&self, copy: &CopyRecord) -> Result<Arc<CopyFacts>> {
        let as_of = self.changes.current().access;
        if let Some(cached) = lock(&self.cache).get(&copy.id).filter(|cached| cached.as_of == as_of) {
            return Ok(cached.clone());
        }
        let facts = Arc::new(self.read_facts(copy, as_of)?);
        let mut cache = lock(&self.cache);
        if cache.len() >= CACHED_MAX {
            cache.clear();
        }
        cache.insert(copy.id.clone(), facts.clone());
        Ok(facts)
    }

    fn read_facts(&self, copy: &CopyRecord, as_of: u64) -> Result<CopyFacts> {
        let (keys, id) = (self.keys_of(copy)?, &copy.id);
        // In this order, because a denial stops being pending once the ledger has it.
        let identifiers = self.origins.identifiers(id)?;
        let pending = self.consents.pending_denials(|identifier| identifiers.contains(identifier))?;
        let found = history::look_up(self.ledger.replica(), &keys)?;
        if let Some(problem) = found.problems.iter().find(|problem| problem.may_hide_something()) {
            return Err(DisclosureError::CopyConsentsUnreadable(problem.clone()).into());
        }
        let study = Uid::parse(&copy.study.description.study)?;
        let relevant = found.consents.iter().filter(|consent| self.concerns(&consent.details.terms, &study));
        let consents = relevant.map(|consent| RelevantConsent {
            id: consent.details.consent,
            is_denial: consent.details.terms.decision() == ConsentDecision::Deny,
            recorded: consent.place.index,
            revoked: consent.revoked,
        });
        let pending = pending.iter().filter(|denial| self.concerns(&denial.terms, &study)).map(|denial| {
            RelevantConsent { id: denial.consent, is_denial: true, recorded: LedgerIndex(u64::MAX), revoked: None }
        });
        let is_of_copy = |study: &&FoundStudy| study.details.record == id.record && study.details.site == id.holder;
        let mut revisions = found.studies.iter().filter(is_of_copy).peekable();
        // An erased record is no longer found.
        let is_erasure =
            |problem: &Problem| problem.cause == Cause::Erased && problem.site.as_ref() == Some(&id.holder);
        let is_erased =
            id.revision != UNREGISTERED && revisions.peek().is_none() && found.problems.iter().any(is_erasure);
        Ok(CopyFacts {
            as_of,
            newest_key_year: keys.iter().map(IdentifierKey::year).max().unwrap_or(0),
            consents: consents.chain(pending).collect(),
            is_withdrawn: is_erased || revisions.any(|study| study.withdrawn.is_some()),
        })
    }

    fn keys_of(&self, copy: &CopyRecord) -> Result<Vec<IdentifierKey>> {
        let stored: Option<Vec<CopyKey>> = self.store.get(Prefix::CopyKeys, &copy.id.bytes())?;
        stored
            .ok_or(DisclosureError::CopyKeysMissing)?
            .into_iter()
            .map(|key| stored_key(key.year, key.secret))
            .collect()
    }

    pub(crate) async fn run_eviction(self: Arc<Self>) -> Result<()> {
        loop {
            let this = self.clone();
            match self.runtime.offload(move || this.evict_expired()).await {
                Ok(true) => {}
                Ok(false) => self.fetched.fired().await,
                Err(error) => tracing::error!(%error, "failed to evict expired working copies"),
            }
            self.runtime.sleep(EVICTION_INTERVAL).await;
        }
    }

    /// Returns whether any copies remain.
    fn evict_expired(&self) -> Result<bool> {
        // Not by the wall clock, which may have jumped. An expired copy is closed meanwhile.
        let evicted = self.images.evict_expired_copies(self.clock.lower_bound())?;
        if !evicted.is_empty() {
            for copy in &evicted {
                self.origins.forget(copy)?;
                lock(&self.cache).remove(copy);
            }
            tracing::info!(copies = evicted.len(), "evicted expired working copies");
        }
        Ok(!self.catalogue.view().scan(COPIES, &[], None, 1)?.is_empty())
    }
}
