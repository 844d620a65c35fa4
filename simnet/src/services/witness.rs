//! What a run knows about its patients and has seen its sites promise. It survives every crash, and no site reads it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, OnceLock};

use tessera_consensus::UnixMillis;
use tessera_consensus::wire::v1::Submission;
use tessera_federation::blind::{Binding, IdentifierKey, KeyShare, Part, SealingKey};
use tessera_federation::machine::index_keys::{self, Sharing};
use tessera_federation::outbox::OUTBOX;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{CONSENT, ConsentDetails, ConsentPublic, Sealed};
use tessera_federation::{ContractId, DisclosureId, RecordId, policy_site};
use tessera_policy::{ConsentDecision, ConsentId, Grantee, Identifier};
use tessera_site::ledger::Ledger;
use tessera_storage::engine::Engine;
use tessera_storage::memory::MemoryEngine;

use super::casebook::Casebook;
use super::films::Film;
use super::index_keys::keys_from;
use super::recorded::Recorded;
use super::steps::Progress;
use super::{TABLES, pacs};
use crate::clock::true_time;
use crate::drill::{Course, Drill, FalseTime, SiteMove, VILLAGERS};
use crate::founding::{self, Founding, Identity, PATIENT_PREFIX, has_old_number, identifier, old_identifier};
use crate::hospital::Slip;
use crate::images::Examination;
use crate::matter::study_number;
use crate::network::Host;
use crate::plan::{Plan, Size, stream};
use crate::runtime::lock;
use crate::script::Person;
use crate::truth::{Door, Truth};

/// The issuers of [`local_id`].
pub(super) const SHARED_ISSUERS: [&str; 2] = ["SIMULATED", "OLD"];

/// The patient ID in a patient's images.
pub(super) fn local_id(patient: u16) -> Identifier {
    if has_old_number(patient) { old_identifier(patient) } else { identifier(patient) }
}

/// The identifier that a patient presents. If it is not the [`local_id`], each hospital links the two in its crosswalk.
pub(super) fn presented_id(patient: u16) -> Identifier {
    match has_old_number(patient) {
        true => Identifier::parse(&format!("insurance:510100/{PATIENT_PREFIX}{patient:04}")).expect("an identifier"),
        false => identifier(patient),
    }
}

pub(crate) fn patient_of(size: Size, study: Examination) -> u16 {
    Person::in_study(study.number)
        .map_or_else(|| size.patient_of(study.host, study_number(study.number)), Person::patient)
}

/// Something that a site has reported as durable, and that must reach the ledger.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Promised {
    Consent(ConsentId),
    Revocation(ConsentId),
    Disclosure(DisclosureId),
    BreakGlass(tessera_federation::BreakGlassId),
}

/// What one site has reported as done. Only its restrictions outlast a restore from backup.
#[derive(Default)]
struct Done {
    promised: BTreeSet<Promised>,
    /// Records that a correction or an erasure has withdrawn, and since when.
    withdrawn: BTreeMap<RecordId, UnixMillis>,
    /// Patients whose crosswalk row is removed, and since when.
    unlinked: BTreeMap<u16, UnixMillis>,
    films: Vec<Film>,
}

#[derive(Default)]
struct Seen {
    slips: Vec<Slip>,
    consents: BTreeSet<ConsentId>,
    proposers: BTreeMap<ContractId, Host>,
    done: BTreeMap<Host, Done>,
}

pub(crate) struct Witness {
    founding: Arc<Founding>,
    truth: Truth,
    sealing_keys: Vec<Arc<SealingKey>>,
    identifiers: Vec<Identifier>,
    /// The true key of each of them, once the index key exists.
    keys: OnceLock<BTreeMap<Identifier, IdentifierKey>>,
    /// Their keys in the next year, which a false time may reach.
    next_keys: BTreeMap<Identifier, IdentifierKey>,
    pub false_time: Option<FalseTime>,
    pub site_move: Option<SiteMove>,
    pub(super) pins_evidence: bool,
    seen: Mutex<Seen>,
    casebook: Mutex<Casebook>,
    progress: Mutex<Progress>,
    /// What the final ledger has of each hospital.
    pub(super) recorded: OnceLock<BTreeMap<Host, Recorded>>,
    pub(super) regulator: Identity,
    pub(super) regulator_key: Arc<SealingKey>,
    regulator_disks: Mutex<BTreeMap<Host, MemoryEngine>>,
}

impl Witness {
    pub fn new(plan: &Plan, founding: Arc<Founding>, truth: Truth, drill: Option<Drill>) -> Self {
        let false_time = drill.and_then(|it| it.false_time(plan.seed));
        let site_move = drill.and_then(|it| it.site_move(plan.seed));
        let patients = || 0..plan.size.patients();
        let scripted = plan.script.steps.iter().map(|it| it.person).chain(plan.script.merges().map(|it| it.survivor));
        let scripted =
            BTreeSet::from_iter(scripted.chain(site_move.iter().flat_map(|_| VILLAGERS)).map(Person::patient));
        let linked = patients().filter(|patient| has_old_number(*patient)).chain(scripted);
        let linked = linked.flat_map(|patient| [local_id(patient), presented_id(patient)]);
        let linked: Vec<Identifier> = linked.chain(pacs::PATIENTS.map(identifier)).collect();
        let mut rng = stream(plan.seed, "keys of linked identifiers");
        let identifiers: Vec<Identifier> = patients().map(identifier).chain(linked.iter().cloned()).collect();
        let keys: OnceLock<BTreeMap<Identifier, IdentifierKey>> = OnceLock::new();
        if founding.domain.has_keys() {
            let linked_keys =
                founding::keys_of(linked.into_iter(), founding::YEAR, &founding.evaluator, &founding.domain, &mut rng);
            keys.get_or_init(|| {
                identifiers.iter().cloned().zip(founding.patients.iter().cloned().chain(linked_keys)).collect()
            });
        }
        let again = || identifiers.iter().filter(|_| false_time.is_some()).cloned();
        let next_keys = founding::keys_of(again(), founding::YEAR + 1, &founding.evaluator, &founding.domain, &mut rng);
        let next_keys = again().zip(next_keys).collect();
        let sealing_keys = founding::sealing_keys(plan).into_iter().map(Arc::new).collect();
        let (regulator, regulator_key) = founding::regulator(plan);
        Self {
            founding,
            truth,
            sealing_keys,
            identifiers,
            keys,
            next_keys,
            false_time,
            site_move,
            pins_evidence: drill == Some(Drill::PinnedEvidence),
            seen: Mutex::default(),
            casebook: Mutex::default(),
            progress: Mutex::default(),
            recorded: OnceLock::new(),
            regulator,
            regulator_key: Arc::new(regulator_key),
            regulator_disks: Mutex::default(),
        }
    }

    pub(super) fn certifies_false_time(&self) -> bool {
        self.false_time.is_some_and(|it| it.course != Course::Corrected)
    }

    pub(super) fn casebook(&self) -> MutexGuard<'_, Casebook> {
        lock(&self.casebook)
    }

    pub(super) fn progress(&self) -> MutexGuard<'_, Progress> {
        lock(&self.progress)
    }

    /// The disk of the regulator at this host.
    pub(super) fn regulator_disk(&self, host: Host) -> Arc<dyn Engine> {
        let empty = || MemoryEngine::open(&[&TABLES[..], &[OUTBOX]].concat()).expect("valid tables").auto_flush(true);
        Arc::new(lock(&self.regulator_disks).entry(host).or_insert_with(empty).clone())
    }

    pub(super) fn sealing_key(&self, host: Host) -> Arc<SealingKey> {
        self.sealing_keys[usize::from(host.0) - 1].clone()
    }

    /// Every valid share, which no node can open alone.
    pub(super) fn shares_of(&self, sharing: &Sharing) -> Vec<KeyShare> {
        self.founding.identities.iter().filter_map(|it| sharing.open(&it.node, &self.sealing_key(it.host))).collect()
    }

    /// Takes the true keys from the first certified sharing.
    pub(super) fn learn_keys(&self, ledger: &Ledger) {
        if self.keys.get().is_none()
            && let Ok(Some(sharing)) = index_keys::sharing(ledger.state(), founding::YEAR)
            && ledger.is_certified(sharing.created)
        {
            self.keys.get_or_init(|| keys_from(&self.shares_of(&sharing), &self.identifiers));
        }
    }

    pub(super) fn key(&self, identifier: &Identifier) -> Option<&IdentifierKey> {
        self.keys.get()?.get(identifier)
    }

    /// An identifier's key in each year of the run.
    pub(super) fn yearly_keys(&self, identifier: &Identifier) -> Vec<(u16, &IdentifierKey)> {
        (founding::YEAR..).zip(self.key(identifier).into_iter().chain(self.next_keys.get(identifier))).collect()
    }

    /// The keys of a patient's identifiers.
    pub fn keys_of(&self, patient: u16) -> Vec<IdentifierKey> {
        let identifiers = BTreeSet::from([local_id(patient), presented_id(patient)]);
        identifiers.iter().flat_map(|identifier| self.yearly_keys(identifier)).map(|(_, key)| key.clone()).collect()
    }

    pub fn all_keys(&self) -> Vec<IdentifierKey> {
        self.keys.get().into_iter().chain([&self.next_keys]).flat_map(BTreeMap::values).cloned().collect()
    }

    pub(super) fn issued(&self, slip: &Slip) {
        lock(&self.seen).slips.push(slip.clone());
    }

    /// Reads a consent as it leaves its node, so that the truth does not depend on an answer reaching the patient.
    pub(super) fn observe_command(&self, Submission { command, sealed }: &Submission) {
        let (CONSENT, Some(sealed)) = (command.body.kind, sealed) else { return };
        let public = ConsentPublic::from_bytes(&command.body.public).expect("the site's own command");
        let seen = &mut *lock(&self.seen);
        if !seen.consents.insert(public.consent) {
            return;
        }
        let sealed = Sealed::from_bytes(sealed).expect("the site's own command");
        let open = |patient: u16| {
            let binding = || Binding::tag(CONSENT, Part::Details, &public.tag);
            let mut keys = self.yearly_keys(&presented_id(patient)).into_iter();
            Some((patient, keys.find_map(|(_, key)| key.open_format::<ConsentDetails>(binding(), &sealed).ok())?))
        };
        let Some((patient, ConsentDetails { consent, terms, proof, .. })) =
            (0..self.founding.size.patients()).find_map(open)
        else {
            return;
        };
        let is_grantee =
            |host: &Host| *terms.grantee() == Grantee::Site(policy_site(&self.founding.identity(*host).site));
        let requester = self.founding.size.hosts().find(is_grantee).expect("a hospital of this run");
        let until = UnixMillis(terms.not_after().expect("every grant ends").as_u64());
        if terms.decision() == ConsentDecision::Deny {
            return self.truth.denied_until(consent, Door { patient, holder: requester, requester }, until);
        }
        let confirms = |slip: &&Slip| {
            (slip.patient, slip.to) == (patient, requester)
                && slip.code.confirms(&self.founding.identity(slip.holder).site, &consent, &terms, &proof)
        };
        if let Some(slip) = seen.slips.iter().find(confirms) {
            self.truth.agreed(consent, Door { patient, holder: slip.holder, requester }, until);
        }
    }

    /// The hospital that proposes a contract: the first one that is asked to sign it.
    pub(super) fn proposer(&self, contract: ContractId, asked: Host) -> Host {
        *lock(&self.seen).proposers.entry(contract).or_insert(asked)
    }

    fn with_done<T>(&self, host: Host, read_or_change: impl FnOnce(&mut Done) -> T) -> T {
        read_or_change(lock(&self.seen).done.entry(host).or_default())
    }

    pub(super) fn with_films<T>(&self, host: Host, read_or_change: impl FnOnce(&mut Vec<Film>) -> T) -> T {
        self.with_done(host, |done| read_or_change(&mut done.films))
    }

    pub fn promise(&self, host: Host, promised: Promised) {
        self.with_done(host, |done| done.promised.insert(promised));
    }

    pub(super) fn promised(&self, host: Host) -> BTreeSet<Promised> {
        self.with_done(host, |done| done.promised.clone())
    }

    pub(super) fn withdrew(&self, host: Host, record: RecordId) {
        self.with_done(host, |done| *done.withdrawn.entry(record).or_insert_with(true_time));
    }

    pub fn withdrawn_since(&self, host: Host, record: &RecordId) -> Option<UnixMillis> {
        self.with_done(host, |done| done.withdrawn.get(record).copied())
    }

    pub(super) fn set_unlinked(&self, host: Host, patient: u16, is_unlinked: bool) {
        self.with_done(host, |done| match is_unlinked {
            true => done.unlinked.insert(patient, true_time()),
            false => done.unlinked.remove(&patient),
        });
    }

    pub fn unlinked_since(&self, host: Host, patient: u16) -> Option<UnixMillis> {
        self.with_done(host, |done| done.unlinked.get(&patient).copied())
    }

    pub fn backed_up(&self, host: Host) {
        self.casebook().restores.back_up(host);
    }

    pub fn restored(&self, host: Host) {
        self.with_done(host, |done| {
            done.promised.retain(|it| matches!(it, Promised::Revocation(_)));
            done.films.retain(|it| it.is_revoked);
        });
        self.casebook().restored(host);
    }
}
