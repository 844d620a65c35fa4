//! The load generator's stand-in for patient keys: it obtains them blindly from a core node, and caches its own
//! patients'. It is used only in capacity runs.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use rand::Rng;
use tessera_consensus::wire::encode;
use tessera_consensus::{NodeId, UnixMillis};
use tessera_federation::blind::oprf::Evaluator;
use tessera_federation::blind::{BlindError, Blinding, Budget, BudgetUse, IdentifierKey, KeyAsk, blind};
use tessera_federation::machine;
use tessera_federation::wire::v1::{BlindReply, BlindRequest, OprfBudget, OprfSuite};
use tessera_policy::Identifier;
use tessera_storage::engine::{Batch, Engine, EngineError, Ticket};
use zeroize::Zeroizing;

use crate::driver::Driver;
use crate::founding::{YEAR, numbers_of};
use crate::hospital::{HOSPITAL, own};
use crate::journal::Promise;
use crate::mutation::Mutation;
use crate::network::{Host, Message};
use crate::runtime::lock;

/// With this the rows of keys begin, and end before that.
const ROWS: (&[u8], &[u8]) = (b"key ", b"key!");
/// With this the rows of budgets begin, and end before that.
const BUDGETS: (&[u8], &[u8]) = (b"used ", b"used!");
/// Patients whose keys are asked for in one request.
const PATIENTS_MAX: usize = 8;
/// An unanswered request goes to another core node after this.
const PATIENCE_MS: u64 = 3_000;

/// Clones are the same hospital's.
#[derive(Clone)]
pub struct Keyring {
    engine: Arc<dyn Engine>,
    keys: Arc<Mutex<Keys>>,
}

#[derive(Default)]
struct Keys {
    /// Of each patient, in the order of [`numbers_of`].
    here: BTreeMap<u16, Vec<IdentifierKey>>,
    missing: BTreeSet<u16>,
}

fn row(patient: u16) -> Vec<u8> {
    [ROWS.0, &patient.to_be_bytes()].concat()
}

fn key(output: [u8; 64]) -> IdentifierKey {
    IdentifierKey::new(OprfSuite::Ristretto255Sha512, YEAR, Zeroizing::new(output))
}

impl Keyring {
    /// With what the disk has.
    pub fn open(engine: Arc<dyn Engine>) -> Result<Self, EngineError> {
        let rows = engine.scan(HOSPITAL, ROWS.0, Some(ROWS.1), usize::MAX)?;
        let of = |(name, secrets): (Vec<u8>, Vec<u8>)| {
            let patient = name[ROWS.0.len()..].try_into().expect("a name of ours");
            let secrets: Vec<Vec<u8>> = own(&secrets);
            let keys = secrets.into_iter().map(|secret| key(secret.try_into().expect("64 bytes")));
            (u16::from_be_bytes(patient), keys.collect())
        };
        let here = rows.into_iter().map(of).collect();
        Ok(Self { engine, keys: Arc::new(Mutex::new(Keys { here, missing: BTreeSet::new() })) })
    }

    /// Whether a patient's keys are here. Those that are not will be asked for.
    pub fn has(&self, patient: u16) -> bool {
        let keys = &mut *lock(&self.keys);
        let is_here = keys.here.contains_key(&patient);
        if !is_here {
            keys.missing.insert(patient);
        }
        is_here
    }

    /// The key of one of a patient's numbers, if it is here.
    pub fn of(&self, patient: u16, number: &Identifier) -> Option<IdentifierKey> {
        let place = numbers_of(patient).iter().position(|known| known == number)?;
        lock(&self.keys).here.get(&patient)?.get(place).cloned()
    }

    fn missing(&self) -> Vec<u16> {
        lock(&self.keys).missing.iter().take(PATIENTS_MAX).copied().collect()
    }

    /// Nothing is written under a key that the disk does not have before.
    fn take(&self, patient: u16, new: Vec<IdentifierKey>, is_own: bool) -> Result<(), EngineError> {
        if is_own {
            let secrets: Vec<Vec<u8>> = new.iter().map(|key| key.secret_bytes().to_vec()).collect();
            let mut batch = Batch::new();
            batch.put(HOSPITAL, row(patient), encode(&secrets));
            self.engine.submit(batch)?;
        }
        let keys = &mut *lock(&self.keys);
        keys.missing.remove(&patient);
        keys.here.insert(patient, new);
        Ok(())
    }
}

/// What others have used of their budgets here, as the disk has it.
pub fn kept_budgets(engine: &dyn Engine, limits: OprfBudget) -> Result<Budget, EngineError> {
    let rows = engine.scan(HOSPITAL, BUDGETS.0, Some(BUDGETS.1), usize::MAX)?;
    Ok(Budget::load(limits, rows.into_iter().map(|(_, used)| own::<(NodeId, BudgetUse)>(&used))))
}

/// A request that waits for its answer.
pub struct Asking {
    number: u64,
    /// When to ask another.
    pub until: UnixMillis,
    patients: Vec<u16>,
    blinding: Blinding,
}

impl Driver {
    /// Asks for keys that are missing, of one core node at a time.
    pub fn ask_for_keys(&mut self) {
        let now = self.clock.steady();
        if self.asking.as_ref().is_some_and(|asking| asking.until > now) {
            return;
        }
        self.asking = None;
        let patients = self.hospital.keys.missing();
        if patients.is_empty() {
            return;
        }
        let numbers = patients.iter().flat_map(|patient| numbers_of(*patient));
        let asks = numbers.map(|identifier| KeyAsk { identifier, year: YEAR }).collect();
        let (request, blinding) = blind(asks, &mut self.rng).expect("a small batch");
        let (number, until) = (self.network.next_number(), now.plus_ms(PATIENCE_MS));
        self.asking = Some(Asking { number, until, patients, blinding });
        if self.founding.size.is_core(self.host) {
            let reply = self.founding.evaluator.evaluate(&request, YEAR, &mut self.rng).expect("a request of our own");
            return self.evaluated(self.host, number, &reply);
        }
        let to = Host(self.rng.random_range(1..=self.founding.size.core));
        self.network.send(self.host, to, &Message::Evaluate { number, request });
    }

    /// A core node answers whoever belongs to the federation, without learning of whom it is asked.
    pub fn evaluate(&mut self, from: Host, number: u64, request: &BlindRequest) {
        if !self.founding.size.is_core(self.host) || !matches!(self.is_member(from), Ok(true)) {
            return self.journal.event("evaluation refused", &[&from.bytes()]);
        }
        let charged = match self.charge(from, request.elements() as u64) {
            Ok(Some(charged)) => charged,
            Ok(None) => return self.journal.event("evaluation refused: budget", &[&from.bytes()]),
            Err(error) => return self.cannot(&error),
        };
        match self.founding.evaluator.evaluate(request, YEAR, &mut self.rng) {
            Ok(mut reply) => {
                if self.health.forges() {
                    self.journal.event("lie: evaluation", &[&self.host.bytes()]);
                    reply.years[0].elements[0] = request.years[0].elements[0];
                }
                let (oracle, network, host) = (self.oracle.clone(), self.network.clone(), self.host);
                let (elements, limits) = (request.elements() as u64, self.founding.domain.oprf.budget);
                let answer = move |result: Result<(), _>| {
                    if result.is_ok() {
                        oracle.evaluated(host, from, elements, &limits);
                        network.send(host, from, &Message::Evaluated { number, reply });
                    }
                };
                self.hospital.engine.on_durable(charged, Box::new(answer));
            }
            Err(why) => self.breach(Promise::NothingForged, &why),
        }
    }

    /// Takes so much of a hospital's budget of the day; the answer must wait for the ticket. `None`: it is used up.
    fn charge(&mut self, from: Host, elements: u64) -> Result<Option<Ticket>, EngineError> {
        let (node, now) = (self.founding.identity(from).node, lock(&self.hospital.clock).surely(self.clock.read()));
        let registrations = machine::registrations_per_day(self.replica.view(), &node, now)?;
        let budget = &mut self.hospital.budget;
        budget.forget_before(now);
        let Ok(used) = budget.charge(now, node, elements, registrations) else { return Ok(None) };
        let mut batch = Batch::new();
        if self.mutation != Some(Mutation::ForgetsBudgets) {
            batch.put(HOSPITAL, [BUDGETS.0, node.hash().as_bytes()].concat(), encode(&(node, used)));
        }
        self.hospital.engine.submit(batch).map(Some)
    }

    /// What a core node made of the request of this number.
    pub fn evaluated(&mut self, from: Host, number: u64, reply: &BlindReply) {
        let Some(asking) = self.asking.take_if(|asking| asking.number == number) else {
            return self.journal.event("late answer", &[&self.host.bytes()]);
        };
        let keys = match asking.blinding.finalize(reply, &self.founding.domain) {
            Err(BlindError::Proof) if self.mutation == Some(Mutation::ProofNotChecked) => {
                asking.blinding.asks().iter().map(|_| key([from.0 as u8; 64])).collect()
            }
            Err(why) => {
                let node = self.founding.identity(from).node;
                self.accuse(Some(node), Promise::NothingForged, &why);
                return self.ask_for_keys();
            }
            Ok(keys) => keys,
        };
        self.journal.event("keys evaluated", &[&self.host.bytes()]);
        let mut keys = keys.into_iter();
        for patient in &asking.patients {
            let new: Vec<IdentifierKey> = keys.by_ref().take(numbers_of(*patient).len()).collect();
            let known = &self.founding.patients[usize::from(*patient)];
            if new.first().is_none_or(|key| key.secret_bytes() != known.secret_bytes()) {
                let what = format!("{} writes under a key by which nobody else finds patient {patient}", self.host);
                self.journal.breach(Promise::NothingLost, what);
            }
            let is_own = self.founding.size.is_patient_of(self.host, *patient);
            if let Err(error) = self.hospital.keys.take(*patient, new, is_own) {
                // There may be room when the time of this request is over.
                self.asking = Some(asking);
                return self.cannot(&error);
            }
        }
        match self.origin.write_held() {
            Ok(()) => self.ask_for_keys(),
            Err(error) => self.cannot(&error),
        }
    }
}
