//! People's errands, and the load generator's stand-in for consent and disclosure. It is used only in capacity runs;
//! all other runs carry the errands out with the shipped services.

use std::collections::BTreeSet;
use std::sync::{Arc, Mutex};

use futures::channel::oneshot;
use rand::Rng;
use rand_chacha::ChaCha8Rng;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tessera_consensus::clock::{BootId, ClockFloor, Clocks, TrustedClock};
use tessera_consensus::kernel::membership::Proposed;
use tessera_consensus::replica::{Replica, ReplicaError};
use tessera_consensus::wire::v1::Leaf;
use tessera_consensus::wire::{decode, encode};
use tessera_consensus::{LedgerIndex, LedgerSize, SiteId, UnixMillis};
use tessera_federation::blind::Budget;
use tessera_federation::confirmation::{Candidate, HandedOut, PatientCode};
use tessera_federation::deciding::{Agreed, Inquiry, Present, Unread, Wanted, Witness, question};
use tessera_federation::history::{self, FoundConsent, FoundLink};
use tessera_federation::outbox::OutboxError;
use tessera_federation::retrieve::wire::v1::RetrievalRequest;
use tessera_federation::wire::v1::{ConsentDetails, ContractPublic, EvidenceProof, VERSION};
use tessera_federation::{policy_site, policy_time};
use tessera_policy::{
    ConsentDecision, ConsentId, ConsentTerms, Decision, Grantee, Modality, Purpose, PurposeScope, ReleaseState, Rules,
    StudyFacts, StudyScope, VisibilityClass,
};
use tessera_storage::engine::{Batch, Engine, EngineError, Table, Ticket};

use crate::founding::{Founding, has_old_number, identifier, old_identifier};
use crate::keys::Keyring;
use crate::matter::{About, OCCASIONAL};
use crate::mutation::Mutation;
use crate::network::Host;
use crate::origin::Origin;
use crate::runtime::lock;
use crate::truth::{Door, Truth};

/// What a hospital keeps of its patients' words, and its clock's floor.
pub const HOSPITAL: Table = "hospital";
const FLOOR: &[u8] = b"floor";
const CLOCK_GUARD: &[u8] = b"floor guard";
const VALUE_BYTES_MAX: usize = 64 * 1024;
/// As often as a node writes its clock's floor.
const KEEP_FLOOR_MS: u64 = 10_000;
/// A denial has no end.
const FOR_GOOD: UnixMillis = UnixMillis(u64::MAX / 2);

/// A code on paper, as the patient carries it.
#[derive(Clone, Debug)]
pub struct Slip {
    pub patient: u16,
    /// The hospital that handed it out, whose images it opens.
    pub holder: Host,
    /// For whom.
    pub to: Host,
    pub code: PatientCode,
    pub until: UnixMillis,
}

/// What somebody wants at a hospital.
#[derive(Clone, Debug)]
pub enum Errand {
    /// A code for another hospital, good for so long.
    HandOut { patient: u16, to: Host, lasts_ms: u64 },
    /// To record the consent of a slip; without one the hospital attests it itself.
    Grant { patient: u16, to: Host, slip: Option<Slip>, until: UnixMillis },
    /// To take a consent back.
    TakeBack { patient: u16, consent: ConsentId, to: Host },
    /// To agree to a standing contract.
    Sign(ContractPublic),
    /// To approve a change of the membership.
    Approve(Proposed),
    /// To say which version of the protocol its program knows.
    Say(u32),
}

/// What the hospital says when it is done and durable.
#[derive(Clone, Debug)]
pub enum Done {
    Slip(Slip),
    Recorded(ConsentId),
    /// Under this number, when it is a denial.
    TakenBack(Option<ConsentId>),
    Signed,
}

/// Why a hospital can't do it now.
#[derive(Debug, thiserror::Error)]
pub enum HospitalError {
    #[error(transparent)]
    Engine(#[from] EngineError),
    #[error(transparent)]
    Outbox(#[from] OutboxError),
    #[error(transparent)]
    Replica(#[from] ReplicaError),
    #[error(transparent)]
    Unread(#[from] Unread),
}

/// See the module's header.
pub struct Hospital {
    pub host: Host,
    pub site: SiteId,
    pub engine: Arc<dyn Engine>,
    pub replica: Arc<Replica>,
    pub founding: Arc<Founding>,
    pub keys: Keyring,
    pub rules: Arc<Rules>,
    pub clock: SharedClock,
    /// Core nodes: what the others have asked for today.
    pub budget: Budget,
    /// When its floor was written last.
    pub floor_kept: UnixMillis,
    pub limit_ms: u64,
    pub truth: Truth,
    pub rng: ChaCha8Rng,
    pub mutation: Option<Mutation>,
}

fn codes_key(patient: u16) -> Vec<u8> {
    [b"codes", &patient.to_be_bytes()[..]].concat()
}

fn taken_back_key(consent: &ConsentId) -> Vec<u8> {
    [b"taken back", consent.as_bytes().as_slice()].concat()
}

/// What a node knows of the time, which its part in the core dates batches by.
pub type SharedClock = Arc<Mutex<TrustedClock>>;

/// Arms the guard of a node without a site.
pub(crate) fn armed(mut clock: TrustedClock, replica: &Replica, clocks: Clocks) -> Result<TrustedClock, EngineError> {
    let memory = replica.engine().get(HOSPITAL, CLOCK_GUARD)?.and_then(|bytes| own(&bytes));
    let floor = replica.engine().get(HOSPITAL, FLOOR)?.map(|bytes| own(&bytes));
    clock.arm(memory, floor.unwrap_or_default(), clocks);
    Ok(clock)
}

/// The clock as the last life left it.
pub fn kept_clock(replica: &Replica, boot: BootId, started: UnixMillis) -> Result<TrustedClock, EngineError> {
    let floor = replica.engine().get(HOSPITAL, FLOOR)?.map(|bytes| own::<ClockFloor>(&bytes)).unwrap_or_default();
    Ok(TrustedClock::new(floor, replica.certificate().map(|certificate| certificate.time()), boot, started))
}

/// Treatment at one hospital.
fn terms(decision: ConsentDecision, site: &SiteId, until: UnixMillis) -> ConsentTerms {
    let purposes = PurposeScope::Only(BTreeSet::from([Purpose::Treatment]));
    let grantee = Grantee::Site(policy_site(site));
    ConsentTerms::new(decision, grantee, StudyScope::All, purposes, Some(policy_time(until))).expect("one purpose")
}

/// The consent of this hospital that says the same of the same patient.
fn recorded(origin: &Origin, patient: u16, terms: &ConsentTerms) -> Option<ConsentId> {
    origin.matters().range(OCCASIONAL..).find_map(|(_, matter)| match &matter.about {
        About::Consent { patient: of, details } => {
            (*of == patient && details.terms == *terms).then_some(details.consent)
        }
        _ => None,
    })
}

/// A value that this code wrote.
pub fn own<T: Serialize + DeserializeOwned>(bytes: &[u8]) -> T {
    decode("hospital's record", bytes, VALUE_BYTES_MAX).expect("written by this hospital")
}

impl Hospital {
    /// To be done at once; `answer` hears of it when the disk has it, or never.
    pub fn run(
        &mut self,
        errand: Errand,
        clocks: Clocks,
        origin: &mut Origin,
        answer: oneshot::Sender<Done>,
    ) -> Result<(), HospitalError> {
        let (truth, host) = (self.truth.clone(), self.host);
        let taken_back = match &errand {
            Errand::TakeBack { consent, .. } => Some(*consent),
            Errand::HandOut { .. } | Errand::Grant { .. } | Errand::Sign(_) | Errand::Approve(_) | Errand::Say(_) => {
                None
            }
        };
        let (ticket, done) = match errand {
            Errand::HandOut { patient, to, lasts_ms } => self.hand_out(patient, to, lasts_ms, clocks)?,
            Errand::Grant { patient, to, slip, until } => self.grant(patient, to, slip, until, clocks, origin)?,
            Errand::TakeBack { patient, consent, to } => self.take_back(patient, consent, to, clocks, origin)?,
            Errand::Sign(contract) => (self.sign(About::Contract(contract), origin)?, Done::Signed),
            Errand::Approve(change) => (self.sign(About::Membership(change), origin)?, Done::Signed),
            Errand::Say(version) => (self.sign(About::Knows(version), origin)?, Done::Signed),
        };
        let told = move |result: Result<(), _>| {
            if result.is_ok() {
                taken_back.into_iter().for_each(|consent| truth.taken_back(consent, host));
                // Who asked may have gone.
                let _ = answer.send(done);
            }
        };
        self.engine.on_durable(ticket, Box::new(told));
        Ok(())
    }

    /// Who is asked again has signed before.
    fn sign(&self, what: About, origin: &mut Origin) -> Result<Ticket, HospitalError> {
        if origin.matters().range(OCCASIONAL..).any(|(_, matter)| matter.about == what) {
            return Ok(self.engine.submit(Batch::new())?);
        }
        Ok(origin.begin(what)?.1)
    }

    fn codes(&self, patient: u16) -> Result<Vec<HandedOut>, EngineError> {
        Ok(self.engine.get(HOSPITAL, &codes_key(patient))?.map(|bytes| own(&bytes)).unwrap_or_default())
    }

    fn keep_codes(&self, patient: u16, codes: &Vec<HandedOut>) -> Result<Ticket, EngineError> {
        let mut batch = Batch::new();
        batch.put(HOSPITAL, codes_key(patient), encode(codes));
        self.engine.submit(batch)
    }

    fn hand_out(
        &mut self,
        patient: u16,
        to: Host,
        lasts_ms: u64,
        clocks: Clocks,
    ) -> Result<(Ticket, Done), HospitalError> {
        let until = lock(&self.clock).recorded(clocks).plus_ms(lasts_ms);
        let code = PatientCode::from_bytes(self.rng.random());
        let terms = terms(ConsentDecision::Grant, &self.founding.identity(to).site, until);
        let mut codes = self.codes(patient)?;
        codes.push(HandedOut::new(&code, self.site.clone(), terms, until));
        let ticket = self.keep_codes(patient, &codes)?;
        Ok((ticket, Done::Slip(Slip { patient, holder: self.host, to, code, until })))
    }

    /// Who comes again, because the first answer was lost, is told the consent of the first time.
    fn grant(
        &mut self,
        patient: u16,
        to: Host,
        slip: Option<Slip>,
        until: UnixMillis,
        clocks: Clocks,
        origin: &mut Origin,
    ) -> Result<(Ticket, Done), HospitalError> {
        let terms = terms(ConsentDecision::Grant, &self.founding.identity(to).site, until);
        if let Some(consent) = recorded(origin, patient, &terms) {
            // It was written by a batch before this one.
            return Ok((self.engine.submit(Batch::new())?, Done::Recorded(consent)));
        }
        let consent = ConsentId::from_bytes(self.rng.random());
        let proof = match &slip {
            Some(slip) => {
                self.truth.agreed(consent, Door { patient, holder: slip.holder, requester: to }, until);
                slip.code.confirm(&self.founding.identity(slip.holder).site, &consent, &terms)
            }
            None => EvidenceProof::Attestation,
        };
        let ticket = self.record(patient, consent, terms, proof, clocks, origin)?;
        Ok((ticket, Done::Recorded(consent)))
    }

    fn record(
        &self,
        patient: u16,
        consent: ConsentId,
        terms: ConsentTerms,
        proof: EvidenceProof,
        clocks: Clocks,
        origin: &mut Origin,
    ) -> Result<Ticket, HospitalError> {
        let details = ConsentDetails {
            version: VERSION,
            consent,
            terms,
            author: self.site.clone(),
            evidence: proof.class(),
            proof,
            recorded_at: lock(&self.clock).recorded(clocks),
        };
        Ok(origin.begin(About::Consent { patient, details })?.1)
    }

    /// Here it opens nothing from now on. The hospital that recorded it revokes it; any other denies the same.
    fn take_back(
        &mut self,
        patient: u16,
        consent: ConsentId,
        to: Host,
        clocks: Clocks,
        origin: &mut Origin,
    ) -> Result<(Ticket, Done), HospitalError> {
        let mut batch = Batch::new();
        batch.put(HOSPITAL, taken_back_key(&consent), []);
        self.engine.submit(batch)?;
        let said_before = || self.engine.submit(Batch::new());
        let of = |about: &About| matches!(about, About::Revocation(revoked) if *revoked == consent);
        if origin.matters().range(OCCASIONAL..).any(|(_, matter)| of(&matter.about)) {
            return Ok((said_before()?, Done::TakenBack(None)));
        }
        let wrote = |about: &About| matches!(about, About::Consent { details, .. } if details.consent == consent);
        if origin.matters().range(OCCASIONAL..).any(|(_, matter)| wrote(&matter.about)) {
            return Ok((origin.begin(About::Revocation(consent))?.1, Done::TakenBack(None)));
        }
        let terms = terms(ConsentDecision::Deny, &self.founding.identity(to).site, FOR_GOOD);
        if let Some(denial) = recorded(origin, patient, &terms) {
            return Ok((said_before()?, Done::TakenBack(Some(denial))));
        }
        let denial = ConsentId::from_bytes(self.rng.random());
        self.truth.denied(denial, Door { patient, holder: self.host, requester: to });
        let ticket = self.record(patient, denial, terms, EvidenceProof::Attestation, clocks, origin)?;
        Ok((ticket, Done::TakenBack(Some(denial))))
    }

    fn is_taken_back_here(&self, consent: &ConsentId) -> Result<bool, EngineError> {
        Ok(self.engine.get(HOSPITAL, &taken_back_key(consent))?.is_some())
    }

    /// Trusted time, or the best guess; and the age of the newest certified state.
    pub fn present(&self, clocks: Clocks) -> Present {
        let clock = lock(&self.clock);
        let now = clock.now(clocks).unwrap_or(clocks.wall);
        let age_ms = clock.freshness_ms(clocks).ok().flatten();
        Present { now, age_ms, limit_ms: self.limit_ms }
    }

    /// What contracts with the requester's hospital let them go on with.
    pub fn agreed(&self, request: &RetrievalRequest, clocks: Clocks) -> Result<Agreed, EngineError> {
        let now = self.present(clocks).now;
        Agreed::between(&self.replica, &self.site, &request.requester_site, request.purpose, now)
    }

    /// When [`Self::keep_floor`] has something to write.
    pub fn floor_due_at(&self) -> UnixMillis {
        self.floor_kept.plus_ms(KEEP_FLOOR_MS)
    }

    /// What a restart must know of the time, written now and then.
    pub fn keep_floor(&mut self, now: UnixMillis, clocks: Clocks) -> Result<(), EngineError> {
        if now.since(self.floor_kept) < KEEP_FLOOR_MS {
            return Ok(());
        }
        self.floor_kept = now;
        let mut batch = Batch::new();
        batch.put(HOSPITAL, FLOOR, encode(&lock(&self.clock).floor(clocks)));
        batch.put(HOSPITAL, CLOCK_GUARD, encode(&lock(&self.clock).memory(clocks)));
        self.engine.submit(batch).map(drop)
    }

    /// What the rules say to a request for an examination of this patient, until when that can stand, and what must be
    /// durable before it is acted upon.
    pub fn decide(
        &self,
        patient: u16,
        state: ReleaseState,
        request: &RetrievalRequest,
        present: Present,
    ) -> Result<(Decision, Option<UnixMillis>, Ticket), HospitalError> {
        let sites = [self.site.clone()];
        // Where a patient has an old number the archive has that one, and consents lie behind a link.
        let own = if has_old_number(patient) { old_identifier(patient) } else { identifier(patient) };
        let mut inquiry = Inquiry::new(&sites, vec![own.clone()], &own);
        while let Some(identifier) = inquiry.next() {
            let key = self.keys.of(patient, &identifier);
            let history = history::look_up(&self.replica, key.as_slice())?;
            // What a hospital here has linked its crosswalk says, until the row is taken back.
            let stands = |link: &&FoundLink| link.ended.is_none() || self.mutation == Some(Mutation::GoesByOldLinks);
            let links = history.links.iter().filter(|link| sites.contains(&link.details.site)).filter(stands);
            let beside = links.filter_map(|link| Some((link.details.other.clone()?, true))).collect();
            inquiry.take(history, beside)?;
        }
        let (_, found) = inquiry.finish()?;
        let certified = self.replica.certified_size();
        let (confirmed, ticket) = self.confirmed(patient, &found, certified)?;
        let mut revoked_here = BTreeSet::new();
        for FoundConsent { details, .. } in &found {
            if self.is_taken_back_here(&details.consent)? {
                revoked_here.insert(details.consent);
            }
        }
        let witness = Witness { sites: &sites, certified, confirmed, revoked_here };
        let consents = found.iter().map(|consent| witness.judge(consent)).collect();
        let wanted = Wanted {
            user: request.user.clone(),
            requester: request.requester_site.clone(),
            purpose: request.purpose,
            agreed: Agreed::between(&self.replica, &self.site, &request.requester_site, request.purpose, present.now)?,
            study: StudyFacts {
                study: request.study.study_uid.clone(),
                holder: policy_site(&self.site),
                modalities: Modality::parse("CT").into_iter().collect(),
                visibility: VisibilityClass::Open,
                state,
                marks: BTreeSet::new(),
                rejected: None,
            },
        };
        let (asked, until) = question(wanted, consents, present);
        Ok((self.rules.decide(&asked), until, ticket))
    }

    /// Whether this hospital has taken back, by its own certified ledger, that the patient's two numbers are one person's.
    pub fn has_unlinked(&self, patient: u16) -> Result<bool, ReplicaError> {
        let Some(key) = self.keys.of(patient, &old_identifier(patient)) else { return Ok(false) };
        let (history, certified) = (history::look_up(&self.replica, &[key])?, self.replica.certified_size());
        let own = history.links.iter().filter(|link| link.details.site == self.site);
        let ended: Vec<bool> = own.map(|link| link.ended.is_some_and(|ended| certified.contains(ended))).collect();
        // What can't be read now may be a newer link.
        Ok(history.problems.is_empty() && !ended.is_empty() && !ended.contains(&false))
    }

    /// Consents that a code of this hospital confirms. What is spent by it must be durable first.
    fn confirmed(
        &self,
        patient: u16,
        found: &[FoundConsent],
        certified: LedgerSize,
    ) -> Result<(BTreeSet<ConsentId>, Ticket), HospitalError> {
        let mut candidates = Vec::new();
        for FoundConsent { place, details, .. } in found.iter().filter(|found| certified.contains(found.place.index)) {
            candidates.push(Candidate { index: place.index, at: self.entry_time(place.index)?, details });
        }
        let mut codes = self.codes(patient)?;
        let spent = |codes: &[HandedOut]| codes.iter().filter(|code| code.spent().is_some()).count();
        let before = spent(&codes);
        let confirmed = codes.iter_mut().filter_map(|code| code.confirmed(&candidates)).collect();
        let ticket = if spent(&codes) == before { Ticket::ZERO } else { self.keep_codes(patient, &codes)? };
        Ok((confirmed, ticket))
    }

    fn entry_time(&self, index: LedgerIndex) -> Result<UnixMillis, ReplicaError> {
        let entry = self.replica.entry(index)?.ok_or(ReplicaError::Corrupt { what: "ledger" })?;
        Ok(Leaf::from_bytes(&entry.leaf)?.time)
    }
}
