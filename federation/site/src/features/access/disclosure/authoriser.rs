//! Decides a request for one of this site's studies. The rules are the policy in force; this collects the patient's
//! identifiers, consents and codes, and the study's facts.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tessera_consensus::{SiteId, UnixMillis};
use tessera_federation::blind::IdentifierKey;
use tessera_federation::deciding::{Agreed, Inquiry, Present, Wanted, Witness, question};
use tessera_federation::history::{self, Cause, FoundConsent, Problem, Unread};
use tessera_federation::policy_site;
use tessera_federation::wire::v1::ConsentDetails;
use tessera_federation::wire::v2::DocumentVersion;
use tessera_policy::{
    Action, BreakGlass, ConsentDecision, ConsentId, ConsentTerms, Decision, Defect, Duty, EvidenceClass, Grantee,
    Ground, GroundStanding, Identifier, KnownConsent, Modality, Purpose, PurposeScope, Reason, ReasonCode,
    ReleaseState, Standing, StudyFacts, StudyScope, Uid, UserAssertion,
};

use crate::catalogue::{self, Catalogue, StudyRecord, holds};
use crate::clock::Clock;
use crate::features::classification::Classifier;
use crate::features::consent::{Codes, ConsentRecords, withdrawn_before};
use crate::features::former::{FormerPatient, is_namesake};
use crate::features::patients::{Identities, Links};
use crate::features::persons::UnreadableRecords;
use crate::features::policy::Policy;
use crate::features::provenance::DisclosureError;
use crate::features::registration::{Registration, Registrations};
use crate::features::validity::CaseClaim;
use crate::ledger::Ledger;
use crate::patient_keys::{Caching, PatientKeys, Priority};
use crate::ports::Runtime;
use crate::{Result, SiteConfig};

/// How long an emergency waits for the patient's keys before it is decided without the consents.
const EMERGENCY_KEY_WAIT: Duration = Duration::from_secs(2);
/// The same wait for a consultation, once the certified state is older than the federation allows.
const CUT_OFF_KEY_WAIT: Duration = Duration::from_millis(300);
/// A consultation goes on without keys only if no certificate has come for this long, or if it is an emergency.
const CUT_OFF_MS: u64 = 30_000;

/// One of this node's studies.
#[derive(Clone, Debug)]
pub struct HeldStudy {
    pub uid: String,
    pub site: SiteId,
    /// The identifier that it is registered under, or else its local patient ID.
    pub under: Identifier,
}

impl From<Registration> for HeldStudy {
    fn from(registration: Registration) -> Self {
        Self { uid: registration.study, site: registration.site, under: registration.identifier }
    }
}

/// What a requester states besides its purpose.
#[derive(Clone, Debug)]
pub enum Claim {
    None,
    /// An open encounter with a patient notice.
    Encounter,
    BreakGlass(BreakGlass),
    /// One of this holder's open peer review assignments names the study and the user.
    Assignment,
    /// An assignment in one of this holder's open consultations names the study and the user.
    Consultation(CaseClaim),
}

/// Who asks, and why.
#[derive(Clone, Debug)]
pub struct AccessRequest {
    pub user: UserAssertion,
    pub requester: SiteId,
    pub purpose: Purpose,
    pub action: Action,
    pub claim: Claim,
}

pub struct Verdict {
    pub decision: Decision,
    /// When the first of the patient's consents ends, and the request must be decided again.
    pub until: Option<UnixMillis>,
    /// Set if the request would be allowed, were it not for a doubt about whose the study is.
    pub review: Option<Review>,
    pub versions: Vec<DocumentVersion>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Review {
    /// No consent authorises the study.
    Paused,
    /// Only a consent that names the study authorises it.
    InDoubt,
}

/// Why the consents are read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Need {
    /// A code that confirms a consent is used up.
    Decision,
    /// The same, but consents that cannot be read promptly are left out.
    Emergency,
    /// A decision for a requester that does not look up the patient, and so checks no denial itself.
    SoleDecision,
    /// Nothing is changed.
    Explanation,
    /// A decision that goes on with the cached keys if the core is unreachable, so that new patients can be read in a
    /// partition.
    Consultation { is_emergency: bool },
    /// Only cached keys are used.
    Cached,
    /// The same for access that was given, after an attempt to get the keys that a partition or a new year left out.
    Recheck,
    /// A pass over the archive. It redeems no code, spends only backfill keys, and fails if a key is missing.
    Survey { may_ask_core: bool },
}

#[derive(Default)]
pub(crate) struct PatientConsents {
    found: Vec<FoundConsent>,
    pub judged: Vec<KnownConsent>,
    /// Only cached keys were used, so another site's denial may be missing.
    pub may_lack_keys: bool,
}

/// The consents already read for one request, by a study's identifiers.
pub(crate) type ConsentCache = BTreeMap<(Vec<Identifier>, Identifier, SiteId), Arc<PatientConsents>>;

/// What is known of a study, whoever asks for it.
pub(crate) struct Evidence {
    pub site: SiteId,
    pub facts: StudyFacts,
    pub consents: Arc<PatientConsents>,
    pub review: Option<Review>,
    /// Set while the ledger record of a corrected study is being replaced: what is left of `review` afterwards.
    once_replaced: Option<Option<Review>>,
}

pub struct Authoriser {
    pub(crate) config: Arc<SiteConfig>,
    pub(crate) policy: Arc<Policy>,
    pub(crate) classifier: Arc<Classifier>,
    pub(crate) identities: Arc<Identities>,
    pub(crate) links: Arc<Links>,
    pub(crate) registrations: Arc<Registrations>,
    pub(crate) consents: Arc<ConsentRecords>,
    pub(crate) codes: Arc<Codes>,
    pub(crate) keys: Arc<PatientKeys>,
    pub(crate) unreadable: Arc<UnreadableRecords>,
    pub(crate) catalogue: Arc<Catalogue>,
    pub(crate) ledger: Arc<Ledger>,
    pub(crate) clock: Arc<Clock>,
    pub(crate) runtime: Arc<dyn Runtime>,
}

impl AccessRequest {
    pub(super) const fn need(&self) -> Need {
        match self.claim {
            Claim::BreakGlass(_) => Need::Emergency,
            Claim::Consultation(CaseClaim { is_emergency, .. }) => Need::Consultation { is_emergency },
            Claim::Assignment => Need::SoleDecision,
            _ => Need::Decision,
        }
    }
}

/// A denial that is stored here and not in the ledger yet.
fn pending_denial(details: ConsentDetails) -> KnownConsent {
    let (id, author, terms) = (details.consent, policy_site(&details.author), details.terms);
    KnownConsent { id, author, evidence: None, terms, standing: Standing::Recorded, revocation: None }
}

/// The form on which the patient agreed to a consultation, as a consent. It has no ledger record, and so no ID.
fn signed_form(study: &StudyFacts, requester: &SiteId) -> Result<KnownConsent> {
    let (studies, purposes) = (StudyScope::Studies([study.study.clone()].into()), [Purpose::Consultation].into());
    let grantee = Grantee::Site(policy_site(requester));
    let terms = ConsentTerms::new(ConsentDecision::Grant, grantee, studies, PurposeScope::Only(purposes), None)?;
    let (id, author, evidence) =
        (ConsentId::from_bytes([0; 16]), study.holder.clone(), Some(EvidenceClass::SignedForm));
    Ok(KnownConsent { id, author, evidence, terms, standing: Standing::Certified, revocation: None })
}

impl Authoriser {
    /// The rules' answer. The caller must treat an error as a refusal.
    pub async fn decide(&self, request: &AccessRequest, study: &HeldStudy) -> Result<Verdict> {
        self.evaluate(request, &self.evidence(study, request.need(), &mut ConsentCache::new()).await?)
    }

    /// What standing contracts allow between two sites; nothing if they cannot be read.
    pub(super) fn agreed(&self, holder: &SiteId, requester: &SiteId, purpose: Purpose, now: UnixMillis) -> Agreed {
        self.ledger.agreed(holder, requester, purpose, now).ok().flatten().unwrap_or_default()
    }

    /// A study of the catalogue, registered or not.
    pub(crate) fn held(&self, study: &StudyRecord) -> Result<HeldStudy> {
        let uid = study.description.study.clone();
        match self.registrations.get(&uid)? {
            Some(registration) => Ok(registration.into()),
            None => Ok(HeldStudy { uid, site: study.site.parse()?, under: self.identities.resolve(study)?.local }),
        }
    }

    pub(crate) async fn evidence(&self, held: &HeldStudy, need: Need, cache: &mut ConsentCache) -> Result<Evidence> {
        if self.ledger.replica().is_diverged() {
            return Err(DisclosureError::Diverged.into());
        }
        let study = catalogue::study(self.catalogue.view(), &held.uid)?;
        let (identifiers, is_in_doubt) = match &study {
            Some(study) => self.identifiers_of(study)?,
            None => (vec![held.under.clone()], false),
        };
        let key = (identifiers.clone(), held.under.clone(), held.site.clone());
        if !cache.contains_key(&key) {
            let read = self.consents_of(identifiers, held, need);
            let consents = match need {
                Need::Emergency => self.runtime.timeout(EMERGENCY_KEY_WAIT, read).await.and_then(Result::ok),
                _ => Some(read.await?),
            };
            cache.insert(key.clone(), Arc::new(consents.unwrap_or_default()));
        }
        // Read after the wait for the keys, so that a change made meanwhile counts.
        let class = study.as_ref().map(|study| self.classifier.classify(study)).transpose()?.unwrap_or_default().class;
        let (is_withdrawn, modalities) =
            (self.registrations.is_withdrawn(&held.uid)?, study.iter().flat_map(|it| &it.modalities));
        let facts = StudyFacts {
            study: Uid::parse(&held.uid)?,
            holder: policy_site(&held.site),
            modalities: modalities.filter_map(|text| Modality::parse(text).ok()).collect(),
            visibility: class.visibility,
            state: if is_withdrawn { ReleaseState::Withdrawn } else { ReleaseState::Released },
            marks: class.marks,
            rejected: None,
        };
        let is_paused = holds::is_paused(self.catalogue.view(), &held.uid)?;
        let review = if is_paused { Some(Review::Paused) } else { is_in_doubt.then_some(Review::InDoubt) };
        let only_awaits_ledger =
            self.registrations.is_being_replaced(&held.uid)? && !holds::is_disputed(self.catalogue.view(), &held.uid)?;
        let once_replaced = only_awaits_ledger.then_some(is_in_doubt.then_some(Review::InDoubt));
        Ok(Evidence { site: held.site.clone(), facts, consents: cache[&key].clone(), review, once_replaced })
    }

    pub(crate) fn evaluate(&self, request: &AccessRequest, evidence: &Evidence) -> Result<Verdict> {
        self.evaluate_with(request, evidence, false)
    }

    /// With `is_approved`, the claim needs neither a contract nor the federation's approval of encounters.
    pub(super) fn evaluate_with(
        &self,
        request: &AccessRequest,
        evidence: &Evidence,
        is_approved: bool,
    ) -> Result<Verdict> {
        let AccessRequest { user, requester, purpose, action, claim } = request;
        // An emergency does not wait for the ledger. Its case names the patient, who must be the study's present one.
        let is_emergency = matches!(request.need(), Need::Emergency | Need::Consultation { is_emergency: true });
        let replaced = evidence.once_replaced.filter(|_| is_emergency);
        let state = if replaced.is_some() { ReleaseState::Released } else { evidence.facts.state };
        let policy = self.policy.in_force(&evidence.site)?;
        let (now, age_ms) = self.clock.trusted().unwrap_or_else(|_| (self.clock.wall(), None));
        let present = Present { now, age_ms, limit_ms: self.ledger.domain().freshness_limit_ms };
        let wanted = Wanted {
            user: user.clone(),
            requester: requester.clone(),
            purpose: *purpose,
            agreed: self.agreed(&evidence.site, requester, *purpose, now),
            study: StudyFacts { state, ..evidence.facts.clone() },
        };
        // A contract counts only together with an assignment, because alone it would open the whole archive.
        let has_contract = matches!(claim, Claim::Assignment | Claim::Consultation(_))
            && !is_namesake(&self.keys.store, &self.ledger, requester)?
            && (is_approved
                || self.config.are_siblings(&evidence.site, requester)
                || (*purpose == Purpose::Research && evidence.site == *requester)
                || self.ledger.agreed(&evidence.site, requester, *purpose, now)?.is_some());
        // A refusal that does not last, so that cases and reviews wait for the site's move instead of ending.
        let is_outgrown =
            evidence.site != *requester && self.keys.store.has_outgrown_cloud(&self.ledger, &evidence.site)?;
        let decide = |consents, ground: Option<Ground>, break_glass, review| {
            let (mut question, until) = question(wanted.clone(), consents, present);
            question.action = *action;
            question.circumstances.contract_purposes.extend((has_contract && ground.is_some()).then_some(*purpose));
            (question.circumstances.ground, question.circumstances.break_glass) = (ground, break_glass);
            let decision = match policy.decide(&question) {
                Decision::Allow { .. } if is_outgrown => {
                    Decision::Deny { reasons: vec![Reason::of(ReasonCode::Stale)] }
                }
                decision => decision,
            };
            Verdict { decision, until, review, versions: policy.versions.clone() }
        };
        let (ground, break_glass) = match claim {
            Claim::None => (None, None),
            Claim::Encounter => {
                let is_approved = is_approved || policy.has_encounter_access([&evidence.site, requester]);
                (self.encounter_ground(request, evidence, is_approved)?, None)
            }
            Claim::Assignment => (Some(Ground { duty: Duty::Order, standing: GroundStanding::Accepted }), None),
            Claim::Consultation(_) => {
                (Some(Ground { duty: Duty::Consultation, standing: GroundStanding::Accepted }), None)
            }
            Claim::BreakGlass(break_glass) => (None, Some(break_glass.clone())),
        };
        let mut consents = evidence.consents.judged.clone();
        if has_contract && matches!(claim, Claim::Consultation(CaseClaim { has_signed_form: true, .. })) {
            consents.push(signed_form(&evidence.facts, requester)?);
        }
        let verdict = decide(consents, ground, break_glass, None);
        let Some(review) = replaced.unwrap_or(evidence.review).filter(|_| verdict.decision.is_allowed()) else {
            return Ok(verdict);
        };
        if matches!(claim, Claim::Consultation(CaseClaim { is_patient_confirmed: true, .. }))
            && (is_emergency || !holds::is_corrected(self.catalogue.view(), evidence.facts.study.as_str())?)
        {
            return Ok(verdict);
        }
        // The study may be another person's, so only a consent that names it counts, and no encounter or emergency.
        let counts = |known: &&KnownConsent| {
            known.terms.decision() == ConsentDecision::Deny
                || (review == Review::InDoubt && known.terms.studies().names(&evidence.facts.study))
        };
        Ok(decide(evidence.consents.judged.iter().filter(counts).cloned().collect(), None, None, Some(review)))
    }

    /// An encounter is no ground at all once the patient has withdrawn consent from the requester.
    pub(super) fn encounter_ground(
        &self,
        request: &AccessRequest,
        evidence: &Evidence,
        is_approved: bool,
    ) -> Result<Option<Ground>> {
        let PatientConsents { found, judged, .. } = &*evidence.consents;
        let is_proven =
            |grant: &FoundConsent| judged.iter().any(|it| it.id == grant.details.consent && it.evidence.is_some());
        let scope = (&request.requester, &evidence.facts.study, request.purpose);
        // A direct lookup spends no key budget, so an encounter alone must not answer one.
        let is_accepted = is_approved && request.action != Action::Describe;
        let standing = if is_accepted { GroundStanding::Accepted } else { GroundStanding::Claimed };
        let is_withdrawn = self.consents.is_withdrawn_from(found, scope, is_proven)?;
        Ok((!is_withdrawn).then_some(Ground { duty: Duty::Encounter, standing }))
    }

    /// The study's present identifiers, and whether it may be another person's.
    fn identifiers_of(&self, study: &StudyRecord) -> Result<(Vec<Identifier>, bool)> {
        let resolution = self.identities.resolve(study)?;
        let is_in_doubt = self.identities.is_in_doubt(study, &resolution)?;
        if is_in_doubt {
            // The cause may be the row of another patient ID, whose loading did not look at this study.
            self.identities.update_review_mark(study, &resolution)?;
        }
        Ok((std::iter::once(resolution.local).chain(resolution.linked).collect(), is_in_doubt))
    }

    /// `None` if the cached keys have to do.
    async fn keys_for(&self, identifier: &Identifier, need: Need) -> Result<Option<Vec<IdentifierKey>>> {
        let is_urgent = matches!(need, Need::Emergency | Need::Consultation { is_emergency: true });
        let priority = if is_urgent { Priority::Urgent } else { Priority::Live };
        let (all, age_ms) = (self.keys.for_reading_as(identifier, Caching::Store, priority), self.clock.freshness_ms());
        let is_older = |limit_ms| age_ms.is_none_or(|age_ms| age_ms > limit_ms);
        match need {
            Need::Recheck if !is_older(CUT_OFF_MS) => drop(self.runtime.timeout(EMERGENCY_KEY_WAIT, all).await),
            Need::Cached | Need::Recheck => {}
            Need::Survey { may_ask_core } => return self.keys.for_survey(identifier, may_ask_core).await.map(Some),
            Need::Consultation { is_emergency } if is_emergency || is_older(CUT_OFF_MS) => {
                let is_stale = is_older(self.ledger.domain().freshness_limit_ms);
                let wait = if is_stale { CUT_OFF_KEY_WAIT } else { EMERGENCY_KEY_WAIT };
                if let Some(Ok(keys)) = self.runtime.timeout(wait, all).await {
                    return Ok(Some(keys));
                }
            }
            _ => return all.await.map(Some),
        }
        Ok(None)
    }

    async fn keys_if_prompt(&self, identifier: &Identifier) -> Option<Vec<IdentifierKey>> {
        let is_cut_off = self.clock.freshness_ms().is_none_or(|age_ms| age_ms > CUT_OFF_MS);
        let wait = if is_cut_off { CUT_OFF_KEY_WAIT } else { EMERGENCY_KEY_WAIT };
        self.runtime.timeout(wait, self.keys.for_reading(identifier, Caching::Store)).await?.ok()
    }

    /// Every consent that concerns the patient with these identifiers, judged by the holding site's evidence.
    async fn consents_of(&self, own: Vec<Identifier>, held: &HeldStudy, need: Need) -> Result<PatientConsents> {
        let sites = self.config.site_ids();
        let mut visited: BTreeSet<Identifier> = own.iter().cloned().collect();
        // The identifiers that this node reaches without another hospital's link.
        let mut known_here: BTreeSet<Identifier> = own.iter().chain([&held.under]).cloned().collect();
        let (mut inquiry, mut pending) = (Inquiry::new(&sites, own, &held.under), Vec::new());
        let mut may_lack_keys = false;
        while let Some(identifier) = inquiry.next() {
            // A consultation does not wait again for each hospital that the patient has visited.
            let has_waited = may_lack_keys && matches!(need, Need::Consultation { .. });
            // The requester checks these too, so a fetch goes on if the core supplies no keys.
            let is_optional = matches!(need, Need::Decision | Need::Explanation) && !known_here.contains(&identifier);
            let keys = if (has_waited && !identifier.kind().is_person_wide()) || (is_optional && may_lack_keys) {
                None
            } else if is_optional {
                self.keys_if_prompt(&identifier).await
            } else {
                self.keys_for(&identifier, need).await?
            };
            may_lack_keys |= keys.is_none();
            let keys = keys.map_or_else(|| self.keys.all_cached(&identifier), Ok)?;
            let renumbered = self.consents.renumbered(&self.identities, &self.runtime, &identifier).await?;
            // Before the ledger is read, because a denial stops being pending once the ledger has it.
            pending.extend(self.consents.pending_denials_under([&identifier])?);
            let mut history = history::look_up(self.ledger.replica(), &keys)?;
            // Release 8905e2b linked placeholders. Their denials count, but their other patients' do not.
            if identifier.defect() == Some(Defect::Placeholder) {
                history.links.retain(|link| link.details.other.as_ref().is_some_and(|other| visited.contains(other)));
            }
            visited.insert(identifier.clone());
            self.unreadable.record(&history.problems, self.runtime.monotonic());
            let is_emergency = matches!(need, Need::Emergency | Need::Consultation { is_emergency: true });
            if !is_emergency && FormerPatient::of(&self.keys.store, &identifier)?.is_held(&self.keys.store)? {
                history.problems.push(Problem { site: None, index: None, cause: Cause::Unread(Unread::BodyMissing) });
            }
            let mut related = self.links.related(&identifier)?;
            related.extend(renumbered.into_iter().map(|it| (it, false)));
            let in_force = history.links.iter().filter(|link| link.ended.is_none());
            if known_here.contains(&identifier) {
                let own_links = in_force.clone().filter(|link| sites.contains(&link.details.site));
                known_here.extend(own_links.filter_map(|link| link.details.other.clone()));
                known_here.extend(related.iter().map(|(other, _)| other.clone()));
            }
            // Other hospitals' links lead to denials, and never to grants.
            if !matches!(need, Need::Emergency | Need::Cached) && identifier.defect().is_none() {
                let others = in_force.filter_map(|link| link.details.other.clone());
                related.extend(others.filter(|it| it.defect().is_none()).map(|it| (it, false)));
            }
            inquiry.take(history, related).map_err(DisclosureError::ConsentsUnreadable)?;
        }
        let (identifiers, mut found) = inquiry.finish().map_err(DisclosureError::ConsentsUnreadable)?;
        let certified = self.ledger.replica().certified_size();
        let confirmed = match need {
            Need::Explanation | Need::Survey { .. } => self.codes.would_confirm(&identifiers, &found)?,
            _ => self.codes.redeem(&identifiers, &found).await?,
        };
        let mut revoked_here = BTreeSet::new();
        for consent in found.iter().map(|found| found.details.consent) {
            revoked_here.extend(self.consents.is_revoked_here(&consent)?.then_some(consent));
        }
        let witness = Witness { sites: std::slice::from_ref(&held.site), certified, confirmed, revoked_here };
        let judged = found.iter().map(|consent| witness.judge(consent)).chain(pending.into_iter().map(pending_denial));
        let judged = judged.collect();
        // These are not judged: they only keep an encounter from undoing the withdrawal.
        for identifier in &identifiers {
            found.extend(FormerPatient::of(&self.keys.store, identifier)?.withdrawn.into_iter().map(withdrawn_before));
        }
        Ok(PatientConsents { judged, found, may_lack_keys })
    }
}
