//! Fetches a study from its holder into a working copy.
//!
//! The copy is never registered as this site's own study, and can be viewed while it arrives. An interrupted fetch
//! resumes from the objects that have arrived.

use std::sync::Arc;

use tessera_consensus::{SiteId, kernel};
use tessera_federation::history::{FoundConsent, FoundStudy};
use tessera_federation::retrieve::wire::v1::{Basis, RetrievalId, StudyRef};
use tessera_federation::retrieve::{Intent, Selection};
use tessera_federation::wire::v1::EvidenceProof;
use tessera_federation::{DisclosureId, RecordId, machine, policy_site};
use tessera_policy::{Identifier, Purpose, Uid};

use super::download::{Download, Entitlement, Fetching};
use super::grants::FetchScope;
use super::grounds::in_encounter;
use super::{DirectLookups, PinStage, PriorOf, Receipts, WorkingCopies};
use crate::catalogue::StudyGuard;
use crate::catalogue::copies::CopyId;
use crate::clock::Clock;
use crate::features::audit::{Audit, Occasion};
use crate::features::consent::blocking_denials;
use crate::features::encounter_book::EncounterBook;
use crate::features::patients::PatientInput;
use crate::features::persons::{Person, Persons};
use crate::features::policy::Policy;
use crate::features::provenance::{BlockingDenial, DisclosureError};
use crate::features::staff_names::introduce;
use crate::features::validity::Limit;
use crate::ledger::Ledger;
use crate::ports::{OnProgress, Peers, Priority, Runtime, Transfers};
use crate::{Caller, Result, SiteConfig, SiteError};

#[derive(Clone, Debug)]
pub struct FetchStudy {
    /// An identifier as it was typed.
    pub patient: String,
    /// Study Instance UID.
    pub study: String,
    pub purpose: Purpose,
    /// The ID of the site to fetch from, if several hold the study.
    pub holder: Option<String>,
}

#[derive(Clone, Debug)]
pub struct Fetched {
    pub copy: CopyId,
    pub disclosure: DisclosureId,
    pub objects: u32,
    pub bytes: u64,
    /// Bytes that an earlier attempt had already brought.
    pub resumed_bytes: u64,
    /// The size of the certified ledger before the holder was asked. Any later revocation ends the access.
    pub seen: u64,
}

pub struct Retrieval {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) input: Arc<PatientInput>,
    pub(crate) persons: Arc<Persons>,
    pub(crate) direct: Arc<DirectLookups>,
    pub(crate) encounters: Arc<EncounterBook>,
    pub(crate) policy: Arc<Policy>,
    pub(crate) copies: Arc<WorkingCopies>,
    pub(crate) receipts: Arc<Receipts>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) peers: Arc<dyn Peers>,
    pub(crate) transfers: Arc<dyn Transfers>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

/// A fetch that may be put to the holder.
struct Prepared {
    person: Person,
    intent: Intent,
    denials: Vec<BlockingDenial>,
    limit: Option<Limit>,
}

impl Retrieval {
    /// Fetches a study. The caller holds its lock, because two fetches would write the same partial objects.
    pub async fn fetch(
        &self,
        caller: &Caller,
        request: &FetchStudy,
        progress: OnProgress,
        lock: &StudyGuard,
    ) -> Result<Fetched> {
        self.fetch_with(caller, request, Priority::Reader, progress, lock).await
    }

    pub async fn fetch_with(
        &self,
        caller: &Caller,
        request: &FetchStudy,
        priority: Priority,
        progress: OnProgress,
        lock: &StudyGuard,
    ) -> Result<Fetched> {
        self.prepare_and_download(caller, request, &Fetching { priority, progress, lock }, None, false).await
    }

    /// Fetches a third hospital's study for a reader whose case lists it.
    pub(crate) async fn fetch_prior(
        &self,
        caller: &Caller,
        (request, prior): (&FetchStudy, Option<PriorOf<'_>>),
        priority: Priority,
        progress: OnProgress,
        lock: &StudyGuard,
    ) -> Result<Fetched> {
        self.prepare_and_download(caller, request, &Fetching { priority, progress, lock }, prior, false).await
    }

    /// Fetches only a study's reports, under the same decision as its images. Nothing is authorised for later: the
    /// caller reads them from the copy at once, and the holder decides again at the next reading.
    pub async fn fetch_reports(&self, caller: &Caller, request: &FetchStudy, lock: &StudyGuard) -> Result<Fetched> {
        self.prepare_and_download(caller, request, &Fetching::by_reader(Arc::new(drop), lock), None, true).await
    }

    /// Starts again with the verified revision if the holder had to retrieve the study from its PACS.
    async fn prepare_and_download(
        &self,
        caller: &Caller,
        request: &FetchStudy,
        how: &Fetching<'_>,
        prior: Option<PriorOf<'_>>,
        is_reports_only: bool,
    ) -> Result<Fetched> {
        let mut is_repeated = false;
        loop {
            let Prepared { person, intent, denials, limit } = &self.prepare(caller, request, prior, how.lock).await?;
            let entitlement = Entitlement::Patient(person, *limit);
            let download = Download { retrieval: self, caller, intent, denials, entitlement, how };
            let fetched = if is_reports_only { download.reports().await } else { download.study().await };
            if is_repeated || fetched.as_ref().err().and_then(PinStage::of_error) != Some(PinStage::PacsRetrieved) {
                return fetched;
            }
            self.await_verified_revision(person, &intent.study).await;
            is_repeated = true;
        }
    }

    /// Finds the study, and refuses what this node knows that the holder would or should refuse.
    async fn prepare(
        &self,
        caller: &Caller,
        request: &FetchStudy,
        prior: Option<PriorOf<'_>>,
        lock: &StudyGuard,
    ) -> Result<Prepared> {
        self.config.site_of(caller)?;
        if lock.uid() != request.study {
            return Err(SiteError::inconsistent("a fetch holds the lock of another study"));
        }
        if caller.is_confined && self.audit.store.may_lack_revocations() {
            return Err(DisclosureError::NotCaughtUp.into());
        }
        let (typed, purpose) = (self.input.parse(&request.patient)?, request.purpose);
        if prior.is_some() {
            self.persons.gate.looks.note_attendance(&caller.site, &typed);
        }
        let person = self.persons.look_up(caller, &typed, Occasion::Fetch).await?;
        let study = match self.find(caller, &person, request) {
            Err(error @ SiteError::Disclosure(DisclosureError::StudyNotFound(_))) => {
                self.find_restricted(caller, &person, request).await?.ok_or(error)?
            }
            found => found?,
        };
        // Whatever is revoked from here on closes the copy, whether or not the holder knew of it.
        let seen = self.ledger.seen().ok_or(DisclosureError::NotCaughtUp)?;
        let scope = || FetchScope {
            requester: caller.site.clone(),
            holder: &study.site,
            study: &study.study_uid,
            purpose,
            at: self.clock.now(),
        };
        let denials =
            blocking_denials(&self.ledger, &person, self.clock.now(), &caller.site, &study.study_uid, purpose);
        if let Some(consent) = self.copies.all_revoked_here(&person.found, &scope())? {
            return Err(DisclosureError::RevokedHere { consent, denials }.into());
        }
        self.refuse_if_holder_may_miss(&denials, caller, &person, &study, purpose)?;
        let limit = match self.duty(caller, &typed, &person, &study, prior)? {
            Some(duty) if denials.is_empty() && self.may_rest_on_duty(caller, &person, &study, purpose)? => Some(duty),
            _ => None,
        };
        let basis = match (limit, prior) {
            (Some(Limit::Encounter { id, .. }), _) => in_encounter(id),
            (_, Some(prior)) => prior.basis(limit.is_some()),
            _ => Basis::default(),
        };
        let mut intent = Intent { basis, seen, ..self.intent(caller, &study, purpose)? };
        // Of two nodes that represent the site, the one that has the record holds the study.
        let is_it = |it: &&FoundStudy| it.details.site == study.site && it.details.record == study.record;
        if let Some(found) = person.found.current().into_iter().find(is_it)
            && let Some(record) = machine::tag(self.ledger.state(), &found.place.tag)?
            && let Some(node) = kernel::node(self.ledger.state(), &record.node)?
            && node.is_active()
            && node.represents(&study.site)
        {
            (intent.holder, intent.holder_key) = (record.node, node.keys.command);
        }
        Ok(Prepared { intent, person, denials, limit })
    }

    /// The holder does not see a denial that is queued here, or that lies under an identifier which it does not know.
    fn refuse_if_holder_may_miss(
        &self,
        denials: &[BlockingDenial],
        caller: &Caller,
        person: &Person,
        study: &StudyRef,
        purpose: Purpose,
    ) -> Result<()> {
        let is_seen = |it: &BlockingDenial| {
            it.author == study.site || person.is_under_one_identifier(&it.denial, &study.site, study.record)
        };
        if denials.iter().any(is_seen) {
            return Ok(());
        }
        let (mut denials, site) = (denials.to_vec(), policy_site(&caller.site));
        for queued in self.copies.consents.pending_denials_under(&person.identifiers)? {
            let is_known = denials.iter().any(|it| it.denial == queued.consent);
            if !is_known
                && queued.terms.covers_requester(&site, purpose)
                && queued.terms.studies().covers(&study.study_uid)
            {
                denials.push(BlockingDenial { denial: queued.consent, author: queued.author, is_being_lifted: false });
            }
        }
        if denials.is_empty() { Ok(()) } else { Err(DisclosureError::OptedOut { denials }.into()) }
    }

    /// The reading or the encounter through which the caller has to do with the patient.
    fn duty(
        &self,
        caller: &Caller,
        typed: &Identifier,
        person: &Person,
        study: &StudyRef,
        prior: Option<PriorOf<'_>>,
    ) -> Result<Option<Limit>> {
        let (policy, uid) = (|| self.policy.in_force(&caller.site), &study.study_uid);
        if let Some(PriorOf { case, owner, .. }) = prior
            && policy()?.assignment_priors
        {
            // What the reader sees reaches the requesting site in the report, so a denial against that site counts too.
            let is_denied = |site| {
                let denials = |purpose| blocking_denials(&self.ledger, person, self.clock.now(), site, uid, purpose);
                [Purpose::Treatment, Purpose::Consultation].into_iter().any(|purpose| !denials(purpose).is_empty())
            };
            let study = blake3::hash(uid.as_str().as_bytes()).into();
            return Ok((!is_denied(owner) && !is_denied(&caller.site)).then_some(Limit::Prior { case, study }));
        }
        let encounter = self.encounters.find(caller, &self.input.aliases(typed)?);
        let encounter = encounter.filter(|it| it.notice.is_some() && prior.is_none_or(|it| !it.is_automatic));
        let Some(encounter) = encounter else { return Ok(None) };
        let is_approved = policy()?.has_encounter_access([&study.site, &caller.site]);
        Ok(Some(Limit::Encounter { id: encounter.id, is_approved }))
    }

    /// Whether a fetch may rest on an encounter or a reading. The holder reads consents only under the identifiers that
    /// it knows, and cannot check whose encounter it is, so this node checks what only it can see.
    fn may_rest_on_duty(&self, caller: &Caller, person: &Person, study: &StudyRef, purpose: Purpose) -> Result<bool> {
        let has_code = |grant: &FoundConsent| matches!(grant.details.proof, EvidenceProof::Code { .. });
        let scope = (&caller.site, &study.study_uid, purpose);
        Ok(!person.may_lack_consents()
            && self.is_linked_by_parties(person, &study.site, study.record)?
            && !self.copies.consents.is_withdrawn_from(&person.found.consents, scope, has_code)?)
    }

    /// Whether only this node's links and the holder's lead to a record. Any member can write a link, also by mistake.
    pub(crate) fn is_linked_by_parties(&self, person: &Person, holder: &SiteId, record: RecordId) -> Result<bool> {
        for site in person.sites_linking(holder, record).iter().filter(|it| *it != holder && !self.config.is_own(it)) {
            // A node makes the links of all its sites in the name of the first.
            let links = person.found.links.iter().filter(|it| it.ended.is_none() && it.details.site == *site);
            let Some(newest) = links.map(|it| it.place.index).max() else { return Ok(false) };
            if !self.ledger.shared_node_at([holder, site], newest)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// The requested study at the named site, or at the first other site that holds it.
    fn find(&self, caller: &Caller, person: &Person, request: &FetchStudy) -> Result<StudyRef> {
        let uid_of = |found: &FoundStudy| -> Option<Uid> {
            found
                .details
                .shown
                .as_ref()
                .map(|shown| shown.study_uid.clone())
                .filter(|uid| uid.as_str() == request.study)
        };
        let current = person.found.current();
        let records: Vec<_> = current.iter().filter_map(|found| Some((&found.details, uid_of(found)?))).collect();
        if records.is_empty() {
            return Err(DisclosureError::StudyNotFound(request.study.clone()).into());
        }
        let is_wanted = |site: &SiteId| {
            *site != caller.site && request.holder.as_ref().is_none_or(|holder| site.as_str() == holder)
        };
        let wanted = records.into_iter().filter(|(details, _)| is_wanted(&details.site));
        let record = wanted.min_by_key(|(details, _)| self.ledger.has_departed(&details.site).unwrap_or(false));
        let (details, study_uid) = record.ok_or_else(|| DisclosureError::NotHeldThere(request.holder.clone()))?;
        self.ledger.require_not_departed(&details.site)?;
        // A denial under an identifier that is unknown here could not close the copy.
        if person.is_hidden_by(&details.site) {
            return Err(DisclosureError::HiddenIdentifier(details.site.clone()).into());
        }
        let (site, record, revision) = (details.site.clone(), details.record, details.revision);
        Ok(StudyRef { site, record, revision, study_uid, commitment: details.manifest })
    }

    pub(super) fn intent(&self, caller: &Caller, study: &StudyRef, purpose: Purpose) -> Result<Intent> {
        self.ledger.require_not_departed(&study.site)?;
        let holder =
            self.ledger.node_of(&study.site)?.ok_or_else(|| DisclosureError::HolderInactive(study.site.clone()))?;
        introduce(&self.audit.store, &study.site, &caller.user);
        Ok(Intent {
            id: RetrievalId::from_bytes(self.runtime.random()),
            holder: holder.join.node_id(),
            holder_key: holder.keys.command,
            site: caller.site.clone(),
            user: caller.assertion()?,
            study: study.clone(),
            purpose,
            basis: Basis::default(),
            break_glass: None,
            seen: self.ledger.seen().ok_or(DisclosureError::NotCaughtUp)?,
            note: None,
            selection: Selection::All,
        })
    }
}
