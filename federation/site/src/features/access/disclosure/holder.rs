//! The holder's side of a retrieval: rulings and disclosures.
//!
//! A disclosure is durable in the outbox before the first byte leaves, and reaches the ledger when the network allows.
//! The reasons in a ruling are part of the protocol: the requester shows them as they are.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Mutex};

use tessera_consensus::kernel::{self, NodeRecord};
use tessera_consensus::{Lane, NodeId, UnixMillis};
use tessera_federation::DisclosureId;
use tessera_federation::retrieve::wire::v1::{
    Challenge, READINGS_MAX, Reading, RefusalCode, RetrievalRequest, Seen, StudyRef,
};
use tessera_federation::retrieve::{Allowed, HolderView, NewDisclosure, RequesterRecord, Ruling, SESSIONS_MAX};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, Manifest, ObjectStatus};
use tessera_federation::wire::v2::{self, DisclosureBasisPublic, UNREGISTERED};
use tessera_policy::{Action, Decision, Purpose, Reason, ReasonCode, UserAssertion};
use tessera_storage::engine::Batch;

use super::authoriser::{ConsentCache, Need};
use super::grounds::{in_consultation, named_assignment, named_case, named_consultation, names_encounter};
use super::offers::break_glass_of;
use super::watch_list::{Disclosed, WatchList};
use super::{AccessRequest, Authoriser, Claim, HeldStudy, PinStage, Review, Verdict};
use crate::catalogue::{self, Catalogue, StudyRecord, declared};
use crate::clock::Clock;
use crate::features::audit::{Audit, DISCLOSURE_GROUNDS, Grounds};
use crate::features::classification::Class;
use crate::features::emergencies::Cases;
use crate::features::provenance::{Ground, Position};
use crate::features::registration::Registrations;
use crate::features::reports::algorithm_marks;
use crate::features::reports::withdrawn_findings::{
    has_unoffered_mark, marked_count, note_offered_marks, withdrawal_marks,
};
use crate::features::validity::{CaseAssignments, ReviewAssignments, Validity, Viewer};
use crate::ledger::Ledger;
use crate::ports::Runtime;
use crate::store::Store;
use crate::submission::{CommandContext, Commands};
use crate::{Result, SiteError, lock, message};

const GROUNDS_REMEMBERED: usize = 4 * SESSIONS_MAX;
const PAUSED: &str = "identity-review: the holder is reviewing whose study this is, and does not disclose it meanwhile; contact the holder";
const TOO_OFTEN: &str = "fetch-limit: this study was fetched too often within a year; telephone the holder";
const IN_DOUBT: &str = "identity-conflict: the patient data in this study conflict with the holder's other records, so \
                        a patient-wide \
                        consent does not cover it; ask the holder to resolve the conflict, or obtain a consent for \
                        this study alone";
const REVISION_GONE: &str = "revision-gone: the holder no longer has this revision; look the history up again";
const HOLDER_RESTORED: &str = "holder-restored: the holder was restored from a backup, and discloses nothing \
                               until its operator confirms its restrictions; retry later, or use \
                               break-glass in an emergency";
const UNDECIDED: &str = "the holder could not decide now; try again later";

/// What a ruling leaves for its disclosure.
#[derive(Clone)]
pub(crate) struct Allowance {
    /// The rules that allowed the request.
    grounds: Grounds,
    /// The study as it was then, if the disclosure is to be watched.
    then: Option<Disclosed>,
    /// How many of the offered reports were marked for a withdrawn finding.
    marked_reports: usize,
}

pub struct Holder {
    pub(crate) validity: Arc<Validity>,
    pub(crate) watched: WatchList,
    pub(crate) pacs_checks: super::pinning::PacsChecks,
    pub(crate) authoriser: Arc<Authoriser>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) cases: Arc<Cases>,
    pub(crate) assignments: Arc<dyn ReviewAssignments>,
    pub(crate) consultations: Arc<dyn CaseAssignments>,
    pub(crate) audit: Arc<Audit>,
    pub(crate) commands: Arc<Commands>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) store: Arc<Store>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
    /// By session, the newest last.
    pub(crate) recent_grounds: Mutex<VecDeque<(Challenge, Allowance)>>,
}

fn refusal(code: RefusalCode, why: &str) -> Ruling {
    Ruling::Deny { code, reasons: vec![why.to_owned()] }
}

fn denial(reasons: &[Reason]) -> Ruling {
    Ruling::Deny { code: RefusalCode::DENIED, reasons: reasons.iter().map(ToString::to_string).collect() }
}

impl Holder {
    /// The trusted time, or the wall clock if there is none.
    pub fn now(&self) -> UnixMillis {
        self.clock.trusted().map_or_else(|_| self.clock.wall(), |(now, _)| now)
    }

    /// The ruling to send when [`Self::rule`] fails.
    pub fn undecided() -> Ruling {
        refusal(RefusalCode::HOLDER_FAULT, UNDECIDED)
    }

    /// Decides a request whose signature the retrieval session has verified.
    pub async fn rule(&self, request: &RetrievalRequest) -> Result<Ruling> {
        let mut withheld = Vec::new();
        let ruling = self.ruling_on(request, &mut withheld).await?;
        if let Ruling::Deny { code: RefusalCode::DENIED, reasons } = &ruling {
            self.audit.record_denied(request, if withheld.is_empty() { reasons } else { &withheld });
        }
        Ok(ruling)
    }

    /// `withheld` gets the reasons of a refusal that only this site may know, such as the patient's opt-out.
    async fn ruling_on(&self, request: &RetrievalRequest, withheld: &mut Vec<String>) -> Result<Ruling> {
        let wanted = &request.study;
        if self.store.is_withheld(&self.ledger, &wanted.site)? {
            let contact = self.ledger.with_telephone(&wanted.site, self.ledger.site_name(&wanted.site));
            let why =
                message!("holder-moving: the hospital is moving to another node; retry later, or telephone {contact}");
            return Ok(refusal(RefusalCode::BEHIND, &why.to_string()));
        }
        // Only a permitted requester learns whether a study is here.
        let no_basis = || Ok(denial(&[Reason::of(ReasonCode::NoBasis)]));
        let Some((claim, case_ends)) = self.claim(request)? else {
            let code =
                if request.break_glass.is_some() { ReasonCode::BreakGlassUnconfirmed } else { ReasonCode::NoBasis };
            return Ok(denial(&[Reason::of(code)]));
        };
        if self.store.may_lack_restrictions() && !matches!(claim, Claim::BreakGlass(_) | Claim::Consultation(_)) {
            return Ok(refusal(RefusalCode::BEHIND, HOLDER_RESTORED));
        }
        let Some(held) = self.held(wanted)? else { return no_basis() };
        // Before the decision, so that none on a PACS's attributes alone discloses a study that is pinned meanwhile.
        let was_declared = declared::is_declared(self.catalogue.view(), &held.uid)?;
        // Also before it, so that a correction made while the decision waits is recalled.
        let study = catalogue::study(self.catalogue.view(), &held.uid)?.filter(|_| Self::is_watched(request));
        let mut then = study.map(|it| Disclosed::of(&self.validity, &it, request.purpose)).transpose()?;
        let (user, requester) = (request.user.clone(), request.requester_site.clone());
        let access = AccessRequest { user, requester, purpose: request.purpose, action: Action::Fetch, claim };
        let evidence = self.authoriser.evidence(&held, access.need(), &mut ConsentCache::new()).await?;
        let Verdict { decision, until, review, versions } =
            self.authoriser.evaluate_retrieval(&request.basis, &access, &evidence)?;
        let Decision::Allow { basis } = decision else {
            tracing::info!(?decision, requester = %request.requester_site, "retrieval refused");
            if let (Decision::Deny { reasons }, None) = (&decision, &review) {
                let confidential = reasons.iter().filter(|reason| reason.for_requester().code != reason.code);
                withheld.extend(confidential.map(ToString::to_string));
            }
            return match (decision.for_requester(), review) {
                // A refusal must not tell a hidden study from one that is not here.
                _ if wanted.revision == UNREGISTERED && case_ends.is_none() => no_basis(),
                (_, Some(Review::Paused)) => Ok(refusal(RefusalCode::DENIED, PAUSED)),
                (_, Some(Review::InDoubt)) => Ok(refusal(RefusalCode::DENIED, IN_DOUBT)),
                (Decision::Deny { reasons }, None) => Ok(denial(&reasons)),
                (Decision::Allow { .. }, None) => Ok(denial(&[])),
            };
        };
        // While the decision waited, a correction may have replaced the record and ended the study's hold.
        if self.held(wanted)?.is_none() || self.claim(request)?.is_none() {
            return no_basis();
        }
        let (view, uid) = (self.catalogue.view(), wanted.study_uid.as_str());
        let record = catalogue::study(view, uid)?;
        let is_in_pacs = record.map_or(Ok(false), |it| self.catalogue.reserve_images(&it, self.clock.wall().0))?;
        if was_declared {
            return self.pin(uid).await;
        }
        if self.needs_confirmation(request)? {
            return match self.confirm(request).await? {
                Some(refusal) => Ok(refusal),
                None => Box::pin(self.ruling_on(request, withheld)).await,
            };
        }
        if is_in_pacs {
            return self.pin(uid).await;
        }
        let verified = self.manifest_to_send(request)?.filter(|(it, _)| it.status() == ObjectStatus::Verified);
        let Some((manifest, salt)) = verified else {
            let is_pinned = declared::entry(view, uid)?.is_some_and(|it| it.state != declared::State::Held);
            return Ok(if is_pinned {
                PinStage::PacsRetrieved.refusal()
            } else {
                refusal(RefusalCode::NOT_HERE, REVISION_GONE)
            });
        };
        if then.is_some() && !self.watched.has_room(request)? {
            return Ok(refusal(RefusalCode::DENIED, TOO_OFTEN));
        }
        // No registration keeps this manifest, and a recall needs it.
        if wanted.revision == UNREGISTERED && self.registrations.manifest(wanted.record, UNREGISTERED)?.is_none() {
            let mut batch = Batch::new();
            self.registrations.put_manifest(&mut batch, &manifest, salt);
            self.store.submit(batch)?;
        }
        then.iter_mut().for_each(|it| it.is_unconfirmed = self.pacs_checks.is_unconfirmed(request));
        self.remember(request, Grounds { basis, versions }, then, &manifest)?;
        let (readings, until) = (self.readings(&manifest)?, until.into_iter().chain(case_ends).min());
        Ok(Ruling::Allow(Box::new(Allowed { manifest, salt, readings, until })))
    }

    /// Whether a study is sensitive, restricted or erased, so that a platform must not share its report.
    pub(crate) fn is_confidential(&self, study: &StudyRecord) -> Result<bool> {
        Ok(self.validity.classifier.classify(study)?.class != Class::default()
            || self.registrations.has_erasure_decision(&study.description.study)?)
    }

    /// Whether a reference still names a study and a manifest here.
    pub(crate) fn can_serve(&self, study: &StudyRef) -> Result<bool> {
        Ok(self.held(study)?.is_some() && self.manifest_for(study)?.is_some())
    }

    /// A revision's manifest and salt, unless it lists an object that was since withdrawn or replaced.
    fn manifest_for(&self, study: &StudyRef) -> Result<Option<(Manifest, [u8; 16])>> {
        let is_outdated = self.validity.check(Viewer::Node, &[Ground::Revision(study.clone())])?.is_some();
        if is_outdated { Ok(None) } else { self.registrations.manifest_for(study) }
    }

    /// Also an unregistered version that has only grown since a case's transfer of it began.
    fn manifest_to_send(&self, request: &RetrievalRequest) -> Result<Option<(Manifest, [u8; 16])>> {
        let (study, is_for_case) = (&request.study, request.break_glass.is_none() && !Self::is_watched(request));
        match self.manifest_for(study)? {
            None if is_for_case
                && request.purpose == Purpose::Consultation
                && self.validity.lost_objects(study)?.is_none() =>
            {
                self.registrations.stored_manifest(study.record, study.revision)
            }
            found => Ok(found),
        }
    }

    /// Consultations and peer reviews follow their studies themselves.
    pub(crate) fn is_watched(request: &RetrievalRequest) -> bool {
        let is_review = request.purpose == Purpose::QualityReview && named_assignment(&request.basis).is_some();
        !is_review && named_consultation(&request.basis).is_none()
    }

    /// The request if its claim still holds, or else the same for another of its user's cases that has the study.
    pub(crate) fn with_present_claim(&self, request: &RetrievalRequest) -> Result<Option<RetrievalRequest>> {
        let mut candidates = vec![request.clone()];
        if named_consultation(&request.basis).is_some() {
            let cases = self.consultations.cases_of(&request.requester_site, request.user.user().as_str());
            candidates
                .extend(cases.into_iter().map(|id| RetrievalRequest { basis: in_consultation(id), ..request.clone() }));
        }
        for candidate in candidates {
            if self.claim(&candidate)?.is_some() {
                return Ok(Some(candidate));
            }
        }
        Ok(None)
    }

    /// Decides an earlier request now, as if its user had each of these positions.
    pub(crate) async fn decide_again(
        &self,
        request: &RetrievalRequest,
        study: &StudyRecord,
        positions: &[Position],
        need: Need,
    ) -> Result<Vec<Decision>> {
        let Some((claim, _)) = self.claim(request)? else { return Ok(Vec::new()) };
        let evidence = self.authoriser.evidence(&self.authoriser.held(study)?, need, &mut ConsentCache::new()).await?;
        let decide = |&(role, title): &Position| {
            let user = UserAssertion::new(request.user.site().clone(), request.user.user().clone(), role, title);
            let (requester, claim) = (request.requester_site.clone(), claim.clone());
            let access = AccessRequest { user, requester, purpose: request.purpose, action: Action::Fetch, claim };
            Ok(self.authoriser.evaluate_retrieval(&request.basis, &access, &evidence)?.decision)
        };
        positions.iter().map(decide).collect()
    }

    /// Begins to watch the disclosure of an allowed request, and returns the rules that allowed it.
    pub(crate) fn watch(&self, id: DisclosureId, request: &RetrievalRequest) -> Result<Grounds> {
        let found =
            lock(&self.recent_grounds).iter().find(|(of, _)| *of == request.challenge).map(|(_, it)| it.clone());
        let Allowance { grounds, then, marked_reports } =
            found.ok_or_else(|| SiteError::inconsistent("a disclosure has no decision"))?;
        note_offered_marks(&self.catalogue, id, marked_reports)?;
        if let Some(then) = then {
            self.watched.add(id, self.now(), request, then)?;
            self.catalogue.touch(request.study.study_uid.as_str());
        }
        Ok(grounds)
    }

    /// Whether a disclosed report's critical finding was withdrawn since, so that the requester shows it unwarned.
    pub(crate) fn is_finding_withdrawn_since(&self, id: DisclosureId, study: &StudyRef) -> Result<bool> {
        let view = self.catalogue.view();
        // Few studies have a mark, and a manifest can be large.
        if marked_count(view, study.study_uid.as_str())? == 0 {
            return Ok(false);
        }
        match self.registrations.stored_manifest(study.record, study.revision)? {
            Some((manifest, _)) => has_unoffered_mark(view, id, &manifest),
            None => Ok(false),
        }
    }

    fn held(&self, wanted: &StudyRef) -> Result<Option<HeldStudy>> {
        let uid = wanted.study_uid.as_str();
        let held = match wanted.revision {
            UNREGISTERED => catalogue::study(self.catalogue.view(), uid)?
                .filter(|study| study.fetched_from.is_none())
                .map(|study| self.authoriser.held(&study))
                .transpose()?,
            _ => self.registrations.get(uid)?.filter(|known| known.record == wanted.record).map(HeldStudy::from),
        };
        let has_moved = self.ledger.moved_away(&wanted.site)?.is_some();
        Ok(held.filter(|held| held.site == wanted.site && !has_moved))
    }

    /// The request's claim, and when its break-glass case or assignment ends. `None` if it names a consultation or
    /// an emergency in which this holder has not offered the study to this user.
    fn claim(&self, request: &RetrievalRequest) -> Result<Option<(Claim, Option<UnixMillis>)>> {
        if request.break_glass.is_none() {
            if let Some(id) = named_assignment(&request.basis)
                && let Some(until) = self.assignments.backs_until(&self.validity, &id, request)?
            {
                return Ok(Some((Claim::Assignment, Some(until))));
            }
            // A fetch for a consultation rests on its assignment, or on nothing: the copy is not closed by consents.
            if let Some(id) = named_consultation(&request.basis) {
                let until = Some(self.now().plus_ms(crate::DAY_MS));
                return Ok(self
                    .consultations
                    .claim(&self.validity, &id, request)?
                    .map(|it| (Claim::Consultation(it), until)));
            }
            return Ok(Some((if names_encounter(&request.basis) { Claim::Encounter } else { Claim::None }, None)));
        }
        let named = named_case(&request.basis).map(|id| self.cases.at_holder(&id, &request.requester_site));
        let Some(case) = named.transpose()?.flatten() else {
            return Ok(None);
        };
        let is_offered = case.offered().iter().any(|offered| offered.study.study_uid == request.study.study_uid);
        if !(case.is_incoming
            && (&case.user, &case.holder) == (&request.user, &request.study.site)
            && is_offered
            && self.cases.is_active(&case))
        {
            return Ok(None);
        }
        // Since it was offered, the study may have been moved, or its patient's merge undone.
        let patients = self.authoriser.identities.studies_under(&case.patient)?;
        if patients.iter().all(|it| it.description.study != request.study.study_uid.as_str()) {
            return Ok(None);
        }
        let budget = self.authoriser.policy.in_force(&case.holder)?.settings.break_glass_budget;
        Ok(Some((break_glass_of(&case, budget), Some(case.expires()))))
    }

    /// Keeps a session's grounds for its disclosure, which the session asks for next.
    fn remember(
        &self,
        request: &RetrievalRequest,
        grounds: Grounds,
        then: Option<Disclosed>,
        manifest: &Manifest,
    ) -> Result<()> {
        let marked_reports = withdrawal_marks(self.catalogue.view(), manifest)?.len();
        let mut recent = lock(&self.recent_grounds);
        recent.retain(|(challenge, _)| *challenge != request.challenge);
        if recent.len() == GROUNDS_REMEMBERED {
            recent.pop_front();
        }
        recent.push_back((request.challenge, Allowance { grounds, then, marked_reports }));
        Ok(())
    }

    /// The character sets that the operator configured for the objects' senders, as runs in the manifest's order.
    /// The marks of algorithms' documents follow them.
    fn readings(&self, manifest: &Manifest) -> Result<Vec<Reading>> {
        let objects = catalogue::objects_of(self.catalogue.view(), manifest.study_uid.as_str(), None)?.into_iter();
        let configured: BTreeMap<String, String> =
            objects.filter_map(|it| Some((it.description.sop_instance, it.receipt.character_set?))).collect();
        let mut runs: Vec<Reading> = Vec::new();
        for (object, number) in manifest.objects.iter().zip(0u32..) {
            let Some(character_set) = configured.get(object.sop_instance.as_str()) else { continue };
            let is_full = runs.len() == READINGS_MAX;
            match runs.last_mut() {
                Some(last) if last.first + last.count == number && last.character_set == *character_set => {
                    last.count += 1;
                }
                _ if is_full => break,
                _ => runs.push(Reading { first: number, count: 1, character_set: character_set.clone() }),
            }
        }
        runs.extend(algorithm_marks(self.catalogue.view(), manifest)?);
        runs.extend(withdrawal_marks(self.catalogue.view(), manifest)?);
        runs.truncate(READINGS_MAX);
        Ok(runs)
    }

    /// Records a disclosure durably, with the signed request as evidence of who asked and why, and with the rules and
    /// document versions that allowed it.
    pub async fn record_disclosure(&self, disclosure: &NewDisclosure) -> Result<DisclosureId> {
        let public = disclosure.public(&self.ledger.node(), self.disclosure_nonce(&disclosure.signed.request)?);
        public.validate()?;
        let challenge = disclosure.signed.request.challenge;
        let grounds = self.watch(public.disclosure, &disclosure.signed.request)?;
        let mut batch = Batch::new();
        self.audit.put_disclosure(&mut batch, public.disclosure, &disclosure.signed)?;
        DISCLOSURE_GROUNDS.put(&self.store, &mut batch, &challenge, &grounds);
        let draft = |kind, public| CommandContext::None.draft(Lane::Bulk, kind, public, None);
        let mut drafts = vec![draft(v1::DISCLOSURE, public.to_bytes())];
        if self.ledger.has_protocol_2()? {
            let (disclosure, basis) = (public.disclosure, grounds.kind().number());
            let basis = DisclosureBasisPublic { version: v2::VERSION, disclosure, basis, documents: grounds.versions };
            drafts.push(draft(v2::DISCLOSURE_BASIS, basis.to_bytes()));
        }
        self.commands.enqueue_all_durably(drafts, batch).await?;
        self.audit.record_disclosed(&disclosure.signed.request, disclosure.objects);
        Ok(public.disclosure)
    }
}

impl HolderView for Holder {
    fn requester(&self, node: &NodeId) -> Option<RequesterRecord> {
        let record = kernel::node(self.ledger.state(), node).ok()?.filter(NodeRecord::is_active)?;
        let sites = record.sites().map(|site| site.id.clone()).collect();
        Some(RequesterRecord { command_key: record.keys.command, sites })
    }

    fn certified(&self) -> Option<Seen> {
        self.ledger.seen()
    }

    fn has(&self, seen: &Seen) -> bool {
        let replica = self.ledger.replica();
        // A checkpoint from before the pruned part of the tree cannot be compared, and is taken as an ancestor.
        replica.root_at(seen.size).map_or_else(|_| replica.kept().tree >= seen.size, |root| root == seen.root)
    }

    fn clock_is_trusted(&self) -> bool {
        self.clock.trusted().is_ok()
    }

    fn freshness_limit_ms(&self, request: &RetrievalRequest) -> u64 {
        let agreed = self.authoriser.agreed(&request.study.site, &request.requester_site, request.purpose, self.now());
        self.ledger.domain().freshness_limit_ms.max(agreed.limit_ms)
    }
}
