//! A federation as it is founded: nodes with their keys, the genesis, and some generated patients' identifier keys.
//!
//! Everything follows from the seed. The keys are real (Ed25519, X25519, RFC 9497 with a locally held key); the
//! patients are numbers of sample hospitals and nothing more.

use std::collections::BTreeSet;

use rand::{CryptoRng, Rng};
use rand_chacha::ChaCha8Rng;
use tessera_consensus::checkpoint::SignerName;
use tessera_consensus::keys::SigningKey;
use tessera_consensus::wire::v1::{Genesis, JoinCommand, NodeKeys, Role, SignedJoin, SiteDeclaration, VERSION};
use tessera_consensus::{NodeId, SiteId, UnixMillis};
use tessera_federation::ContractId;
use tessera_federation::blind::oprf::Evaluator;
use tessera_federation::blind::{IdentifierKey, KeyAsk, OprfKeys, SealingKey, YearSeeds, blind, found_oprf};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{ContractPublic, DomainGenesis, OprfBudget, OprfParameters, RECORDS_KEPT_MS};
use tessera_policy::{Identifier, Issuer, Purpose};

use crate::drill::{SiteMove, township};
use crate::network::Host;
use crate::plan::{Fault, Plan, Size, Timed, Who, stream};

/// The wall clock at simulated time zero.
pub const EPOCH: UnixMillis = UnixMillis(1_750_000_000_000);
pub const YEAR: u16 = 2025;
/// With which the numbers of this world's patients begin.
pub const PATIENT_PREFIX: &str = "SAMPLE";
/// Keys that are asked for at a time.
const KEYS_AT_A_TIME: usize = 8;
/// Enough for a hospital's own patients, and used up soon by who asks for everybody.
const BUDGET: OprfBudget = OprfBudget { elements_per_day: 200, elements_per_registration: 3, earned_elements_max: 100 };

/// A node as its operator knows it.
#[derive(Clone)]
pub struct Identity {
    pub host: Host,
    pub node: NodeId,
    pub site: SiteId,
    pub role: Role,
    pub signer: SignerName,
    pub command: SigningKey,
    pub checkpoint: SigningKey,
    pub join: SignedJoin,
}

impl Identity {
    /// Where the node's experts work: its second site if it is shared. All of its studies are the first site's.
    pub fn reading_site(&self) -> &SiteId {
        self.join.join.sites.last().filter(|it| it.id != township()).map_or(&self.site, |it| &it.id)
    }
}

/// See the module's header.
pub struct Founding {
    pub identities: Vec<Identity>,
    /// Those that the genesis does not name: they are admitted later.
    pub newcomers: BTreeSet<Host>,
    pub genesis: Genesis,
    pub domain: DomainGenesis,
    pub size: Size,
    /// What each core node has of the index.
    pub evaluator: OprfKeys,
    /// The keys of all patients' numbers that are known everywhere, for the checks.
    pub patients: Vec<IdentifierKey>,
}

impl Founding {
    /// Core hospitals and members.
    pub fn new(plan: &Plan) -> Self {
        Self::found(plan, None)
    }

    fn found(plan: &Plan, moving: Option<SiteMove>) -> Self {
        let Plan { size, freshness_limit_ms, .. } = *plan;
        let mut rng = stream(plan.seed, "founding");
        let mut sealing = Vec::new();
        let identities: Vec<Identity> = size
            .hosts()
            .map(|host| {
                let is_shared = plan.ladder.as_ref().is_some_and(|it| it.is_shared(host));
                let (identity, key) = identity_with(host, role_of(size, host), is_shared, moving, &mut rng);
                sealing.push((identity.node, key.public()));
                identity
            })
            .collect();
        let seeds = YearSeeds::draw(&mut rng);
        let core = &sealing[..usize::from(size.core)];
        let (oprf, oprf_shares) =
            found_oprf(YEAR, &seeds, BUDGET, core, &mut rng).expect("X25519 keys can be sealed to");
        let domain = DomainGenesis {
            version: tessera_federation::wire::v1::VERSION,
            oprf,
            oprf_shares,
            founding_year: YEAR,
            records_kept_ms: RECORDS_KEPT_MS,
            rule_base: None,
            freshness_limit_ms,
        };
        let is_new = |host: &Host| {
            let comes_later = |timed: &Timed| timed.fault == Fault::Admitted { who: Who::Host(*host) };
            let is_townships = moving.is_some_and(|it| it.is_own_node(*host));
            is_townships || !size.is_core(*host) && plan.faults.iter().any(comes_later)
        };
        let newcomers: BTreeSet<Host> = size.hosts().filter(is_new).collect();
        let founders = identities.iter().filter(|identity| !newcomers.contains(&identity.host));
        let joins = founders.map(|identity| identity.join.clone()).collect();
        let genesis = Genesis {
            version: VERSION,
            name: "Simulated federation".into(),
            created: UnixMillis(EPOCH.0 - 1_000),
            joins,
            domain: domain.to_bytes(),
        };
        let keys = OprfKeys::from_seeds(YEAR, &seeds);
        let all: Vec<u16> = (0..size.patients()).collect();
        let patients = keys_of(all.into_iter().map(identifier), YEAR, &keys, &domain, &mut rng);
        Self { identities, newcomers, genesis, domain, size, evaluator: keys, patients }
    }

    /// The same with the [`regulator`] among the founders, and without index keys if the script shares them.
    pub(crate) fn with_regulator(plan: &Plan, moving: Option<SiteMove>) -> Self {
        let mut founding = Self::found(plan, moving);
        founding.genesis.joins.push(regulator(plan).0.join);
        if plan.script.shared_keys.is_some() {
            (founding.domain.oprf, founding.domain.oprf_shares) = (OprfParameters::shared(BUDGET), Vec::new());
            founding.genesis.domain = founding.domain.to_bytes();
        }
        founding
    }

    pub fn identity(&self, host: Host) -> &Identity {
        &self.identities[usize::from(host.0) - 1]
    }

    /// The terms of a standing contract, for treatment and for longer than any run.
    pub fn contract(&self, number: u8, parties: &[Host], stale_ms: u64) -> ContractPublic {
        let mut sites: Vec<SiteId> = parties.iter().map(|host| self.identity(*host).site.clone()).collect();
        sites.sort();
        ContractPublic {
            version: tessera_federation::wire::v1::VERSION,
            contract: ContractId::from_bytes([number; 16]),
            parties: sites,
            not_before: self.genesis.created,
            not_after: self.genesis.created.plus_ms(365 * 86_400_000),
            freshness_limit_ms: stale_ms,
            purposes: vec![Purpose::Treatment.into()],
        }
    }

    pub fn host_of(&self, node: &NodeId) -> Option<Host> {
        self.identities.iter().find(|identity| identity.node == *node).map(|identity| identity.host)
    }
}

/// The nodes' sealing keys, drawn again as [`Founding::new`] drew them.
pub(crate) fn sealing_keys(plan: &Plan) -> Vec<SealingKey> {
    let mut rng = stream(plan.seed, "founding");
    plan.size.hosts().map(|host| identity(host, role_of(plan.size, host), &mut rng).1).collect()
}

/// An observer, to which hospitals seal their statistics. It is no host of the network.
pub(crate) fn regulator(plan: &Plan) -> (Identity, SealingKey) {
    identity(Host(0), Role::Observer, &mut stream(plan.seed, "regulator"))
}

fn role_of(size: Size, host: Host) -> Role {
    if size.is_core(host) { Role::Core } else { Role::Member }
}

fn seed_bytes(rng: &mut dyn CryptoRng) -> [u8; 32] {
    let mut bytes = [0; 32];
    rng.fill_bytes(&mut bytes);
    bytes
}

pub(crate) fn identity(host: Host, role: Role, rng: &mut ChaCha8Rng) -> (Identity, SealingKey) {
    identity_with(host, role, false, None, rng)
}

fn identity_with(
    host: Host,
    role: Role,
    is_shared: bool,
    moving: Option<SiteMove>,
    rng: &mut ChaCha8Rng,
) -> (Identity, SealingKey) {
    let name = format!("hospital-{}", host.0);
    let is_townships = moving.is_some_and(|it| it.is_own_node(host));
    let site: SiteId = if is_townships { township() } else { name.parse().expect("a site's name") };
    let mut signing = || SigningKey::from_seed(seed_bytes(rng));
    let (command, checkpoint, transport) = (signing(), signing(), signing());
    let sealing = SealingKey::from_seed(&seed_bytes(rng));
    let mut sites = vec![SiteDeclaration { id: site.clone(), legal_name: format!("Simulated hospital {}", host.0) }];
    if is_shared {
        let id = format!("{name}-county").parse().expect("a site's name");
        sites.push(SiteDeclaration { id, legal_name: format!("Simulated county {}", host.0) });
    }
    if moving.is_some_and(|it| it.from == host) {
        sites.push(SiteDeclaration { id: township(), legal_name: "Simulated township".into() });
    }
    let join = JoinCommand {
        version: VERSION,
        name: name.clone(),
        role,
        sites,
        keys: NodeKeys {
            command: command.public(),
            checkpoint: checkpoint.public(),
            transport: transport.public(),
            sealing: sealing.public(),
        },
        peer_addresses: Vec::new(),
        core_address: (role == Role::Core).then(|| format!("{name}:7443")),
        nonce: rng.random(),
    };
    let join = join.sign(&command, &checkpoint, &transport);
    let signer = SignerName::try_from(name).expect("a signer's name");
    let identity = Identity { host, node: join.node_id(), site, role, signer, command, checkpoint, join };
    (identity, sealing)
}

fn number(issuer: &str, patient: u16) -> Identifier {
    let issuer = Issuer::parse(issuer).expect("an issuer");
    Identifier::hospital(issuer, &format!("{PATIENT_PREFIX}{patient:04}")).expect("a number")
}

/// The number by which a patient is known everywhere.
pub fn identifier(patient: u16) -> Identifier {
    number("SIMULATED", patient)
}

/// Whom hospitals know by an old number first, until each one's crosswalk says that it is the same person.
pub fn has_old_number(patient: u16) -> bool {
    patient % 3 == 1
}

pub fn old_identifier(patient: u16) -> Identifier {
    number("OLD", patient)
}

/// All numbers of a patient, the one that is known everywhere first.
pub fn numbers_of(patient: u16) -> Vec<Identifier> {
    let old = has_old_number(patient).then(|| old_identifier(patient));
    std::iter::once(identifier(patient)).chain(old).collect()
}

pub(crate) fn keys_of(
    numbers: impl Iterator<Item = Identifier>,
    year: u16,
    keys: &OprfKeys,
    genesis: &DomainGenesis,
    rng: &mut ChaCha8Rng,
) -> Vec<IdentifierKey> {
    let asks: Vec<KeyAsk> = numbers.map(|identifier| KeyAsk { identifier, year }).collect();
    let mut all = Vec::new();
    for some in asks.chunks(KEYS_AT_A_TIME) {
        let (request, blinding) = blind(some.to_vec(), rng).expect("a small batch");
        let reply = keys.evaluate(&request, year, rng).expect("a request of our own");
        all.extend(blinding.finalize(&reply, genesis).expect("a reply of our own"));
    }
    all
}
