//! Authorises and evicts working copies, and puts their grounds to [`Validity::check`] at every opening.
//!
//! An incomplete copy passes the same checks, but only as a *preview*: for every other use it counts as closed.

use std::ops::Range;
use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::UnixMillis;
use tessera_federation::DisclosureId;
use tessera_federation::blind::IdentifierKey;
use tessera_federation::wire::v2::UNREGISTERED;
use tessera_policy::Purpose;
use tessera_storage::engine::Batch;

use super::grants::FetchScope;
use super::running::RunningTransfers;
use crate::catalogue::copies::{self, Authorisation, COPIES, Closed, CopyId, CopyRecord, CopyState};
use crate::catalogue::{Catalogue, StudyRecord};
use crate::clock::Clock;
use crate::features::consent::ConsentRecords;
use crate::features::emergencies::Case;
use crate::features::patients::Identities;
use crate::features::persons::Person;
use crate::features::validity::{CopyOrigins, Ground, Validity, Viewer, WITHOUT_CONSENTS};
use crate::ledger::{Ledger, PrunedEntries};
use crate::patient_keys::PatientKeys;
use crate::ports::{Images, Runtime};
use crate::retry::Trigger;
use crate::store::Store;
use crate::{Caller, Result, SiteConfig};

/// How often expired copies are evicted while there are any copies.
const EVICTION_INTERVAL: Duration = Duration::from_secs(60);
/// The lifetime of a copy whose patient has an identifier that could not be searched. The consents under that identifier
/// are unknown, so the holder must soon decide again.
pub(super) const PARTIAL_LOOKUP_LIFETIME_MS: u64 = 3_600_000;
/// The lifetime of a copy that no ledger record names. The holder's withdrawal cannot close it.
const UNREGISTERED_LIFETIME_MS: u64 = 24 * 3_600_000;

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
    pub(crate) validity: Arc<Validity>,
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) consents: Arc<ConsentRecords>,
    pub(crate) origins: Arc<CopyOrigins>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) pruned: Arc<PrunedEntries>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) images: Arc<dyn Images>,
    pub(crate) runtime: Arc<dyn Runtime>,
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
        self.check(Viewer::Node, copy, purpose)
    }

    pub(super) fn why_preview_closed(&self, copy: &CopyRecord, purpose: Option<Purpose>) -> Result<Option<Closed>> {
        Ok(self.why_closed(copy, purpose)?.filter(|why| *why != Closed::Incomplete))
    }

    /// Like [`Self::why_closed`] for one caller.
    pub fn why_closed_to(
        &self,
        caller: &Caller,
        copy: &CopyRecord,
        purpose: Option<Purpose>,
    ) -> Result<Option<Closed>> {
        self.check(Viewer::User(caller), copy, purpose)
    }

    /// The same for a viewer, which marks an incomplete copy and so may show it.
    pub fn why_preview_closed_to(
        &self,
        caller: &Caller,
        copy: &CopyRecord,
        purpose: Option<Purpose>,
    ) -> Result<Option<Closed>> {
        Ok(self.why_closed_to(caller, copy, purpose)?.filter(|why| *why != Closed::Incomplete))
    }

    pub(super) fn check(
        &self,
        viewer: Viewer<'_>,
        copy: &CopyRecord,
        purpose: Option<Purpose>,
    ) -> Result<Option<Closed>> {
        let now = self.clock.wall().max(self.clock.lower_bound());
        copy.closed(purpose, now.0, |authorisation| {
            let fetcher = self.origins.fetchers.fetcher_of(&copy.id, authorisation)?;
            let grounds = self.grounds(copy, authorisation, &fetcher)?;
            let &Authorisation { purpose, seen, fetched_ms, .. } = authorisation;
            Ok(match (self.validity.check_for(Some(&fetcher), viewer, &grounds)?, grounds.last()) {
                (None, Some(Ground::Rules(it))) if it.duty.is_none() && seen != WITHOUT_CONSENTS => {
                    let requester = fetcher.site.clone();
                    let at = UnixMillis(fetched_ms);
                    let scope = FetchScope { requester, holder: &copy.id.holder, study: &it.study, purpose, at };
                    self.may_have_lost_grant(&copy.id, &scope, seen)?.then_some(Closed::Expired)
                }
                (why, _) => why,
            })
        })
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

    /// Whether a copy is open for this purpose, and not limited to named users of the caller's site.
    pub(super) fn is_open_to_site(&self, id: &CopyId, caller: &Caller, purpose: Purpose) -> Result<bool> {
        let Some(copy) = copies::copy(self.catalogue.view(), id)? else { return Ok(false) };
        let colleague = Caller { user: String::new(), ..caller.clone() };
        let (fetcher, copy) =
            (self.origins.fetchers.fetcher_at(&caller.site, id, purpose)?, self.origins.at_site(&caller.site, copy));
        Ok(self.origins.is_entitled(&colleague, &fetcher, id, purpose)?
            && matches!(self.why_preview_closed(&copy, Some(purpose)), Ok(None)))
    }

    /// Whether two copies were fetched for one patient.
    pub fn are_one_patients(&self, one: &CopyRecord, other: &CopyRecord) -> Result<bool> {
        // A copy from an emergency or a case may have no keys.
        let (ours, theirs) =
            (self.origins.fetchers.identifiers(&one.id)?, self.origins.fetchers.identifiers(&other.id)?);
        Ok(ours.iter().any(|it| theirs.contains(it))
            || copies::are_versions(self.catalogue.view(), &one.id, &other.id)?
            || share_a_key(&self.validity.keys_of(&one.id)?, &self.validity.keys_of(&other.id)?))
    }

    /// The copies for which [`Self::are_one_patients`] can hold with this one. It may block.
    pub fn related_to(&self, copy: &CopyRecord) -> Result<Vec<CopyRecord>> {
        let (fetchers, mut ids) = (&self.origins.fetchers, self.validity.copies_sharing_keys(&copy.id)?);
        ids.extend(fetchers.copies_under(fetchers.identifiers(&copy.id)?.iter())?);
        ids.extend(copies::of_study(self.catalogue.view(), &copy.study.description.study)?.into_iter().map(|it| it.id));
        self.records_of(ids)
    }

    /// Each once, in the order of their IDs.
    pub(super) fn records_of(&self, mut ids: Vec<CopyId>) -> Result<Vec<CopyRecord>> {
        ids.sort();
        ids.dedup();
        let found = ids.iter().filter_map(|id| copies::copy(self.catalogue.view(), id).transpose());
        found.map(|it| Ok(it?)).collect()
    }

    /// Whether a copy may be of the patient of one of this archive's studies. It may if that patient's keys are unknown.
    pub fn may_be_own_patients(&self, copy: &CopyRecord, own: &StudyRecord) -> Result<bool> {
        let (theirs, patient, mut ours) = (self.validity.keys_of(&copy.id)?, self.identities.resolve(own)?, Vec::new());
        for identifier in patient.linked.iter().chain([&patient.local]) {
            for key in &theirs {
                ours.extend(self.keys.cached(identifier, key.year())?);
            }
        }
        Ok(ours.is_empty() || share_a_key(&ours, &theirs))
    }

    /// Downloads the pruned entries that the copies' checks need. Returns whether all are here now.
    pub async fn restore_pruned_entries(&self) -> Result<bool> {
        self.validity.restore_pruned_entries(&self.pruned).await
    }

    /// Authorises a copy, in one write with `batch`. `seen` is the certified size at which the holder was asked.
    pub(crate) async fn authorise(
        &self,
        batch: Batch,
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
        self.validity.store_keys(copy, &person.keys)?;
        self.open(batch, copy, (purpose, allowed), seen, fetched_ms..expires_ms).await
    }

    /// The same for a break-glass case, which requests no keys. With cached ones, a withdrawal still closes the copy.
    pub(super) async fn authorise_in_emergency(
        &self,
        batch: Batch,
        copy: &CopyId,
        case: &Case,
        allowed: Allowed,
    ) -> Result<CopyRecord> {
        if !self.validity.has_keys(copy)? {
            let mut keys = Vec::new();
            for (identifier, year) in case.patient.iter().flat_map(|it| self.keys.years().map(move |year| (it, year))) {
                keys.extend(self.keys.cached(identifier, year)?);
            }
            self.validity.store_keys(copy, &keys)?;
        }
        let (purpose, fetched_ms) = (Purpose::Emergency, self.clock.now().0);
        // The limit of each user ends with their own case, so another user's fetch must not shorten it.
        let expires_ms = fetched_ms + UNREGISTERED_LIFETIME_MS;
        self.open(batch, copy, (purpose, allowed), WITHOUT_CONSENTS, fetched_ms..expires_ms).await
    }

    /// The same under an assignment, where the patient's keys are not known here. A consultation's owner tells this site
    /// when access ends; for peer review, the holder must soon decide again.
    pub(super) async fn authorise_assigned(
        &self,
        batch: Batch,
        copy: &CopyId,
        purpose: Purpose,
        allowed: Allowed,
    ) -> Result<CopyRecord> {
        if !self.validity.has_keys(copy)? {
            self.validity.store_keys(copy, &[])?;
        }
        let (fetched_ms, is_review) = (self.clock.now().0, purpose == Purpose::QualityReview);
        let expires_ms = fetched_ms + if is_review { PARTIAL_LOOKUP_LIFETIME_MS } else { UNREGISTERED_LIFETIME_MS };
        self.open(batch, copy, (purpose, allowed), WITHOUT_CONSENTS, fetched_ms..expires_ms).await
    }

    async fn open(
        &self,
        batch: Batch,
        copy: &CopyId,
        (purpose, Allowed { disclosure, is_complete }): (Purpose, Allowed),
        seen: u64,
        Range { start: fetched_ms, end: expires_ms }: Range<u64>,
    ) -> Result<CopyRecord> {
        let (catalogue, id) = (self.catalogue.clone(), copy.clone());
        let authorisation = Authorisation { purpose, disclosure, seen, fetched_ms, expires_ms };
        let (origins, site) = (self.origins.clone(), self.origins.fetchers.fetcher_of(copy, &authorisation)?.site);
        let is_siblings = move |copy: &CopyId, it: &Authorisation| origins.is_siblings(&site, copy, it);
        let open = move || match is_complete {
            true => catalogue.complete_copy_beside(batch, &id, authorisation, &is_siblings),
            false => catalogue.authorise_copy_beside(batch, &id, authorisation, &is_siblings),
        };
        Ok(self.runtime.offload(open).await?)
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
            }
            tracing::info!(copies = evicted.len(), "evicted expired working copies");
        }
        Ok(!self.catalogue.view().scan(COPIES, &[], None, 1)?.is_empty())
    }
}
