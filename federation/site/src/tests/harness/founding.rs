//! The keys of the test nodes, and the genesis of their federation.

use std::sync::Arc;

use rand::Rng;
use rand_chacha::ChaCha20Rng;
use tessera_consensus::keys::SigningKey;
use tessera_consensus::wire::v1::{Genesis, JoinCommand, NodeKeys, Role, SignedJoin, SiteDeclaration, VERSION};
use tessera_consensus::{NodeId, SiteId};
use tessera_federation::blind::{SealingKey, YearSeeds, found_oprf};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{self, DomainGenesis, OprfBudget, OprfParameters, RECORDS_KEPT_MS};

use super::executor::START;
use crate::clock::year_of;

pub const FRESHNESS_LIMIT_MS: u64 = 600_000;

pub fn site_id(name: &str) -> SiteId {
    name.parse().expect("a site ID")
}

/// What a node keeps for its whole life.
#[derive(Clone)]
pub struct Credentials {
    pub node: NodeId,
    pub command: SigningKey,
    pub sealing: Arc<SealingKey>,
    pub(super) checkpoint: SigningKey,
    pub(super) site_key: [u8; 32],
    pub(super) join: SignedJoin,
}

impl Credentials {
    /// Gives the first site another legal name, in a new ticket.
    pub(super) fn rename(&mut self, legal_name: &str, rng: &mut ChaCha20Rng) {
        let (mut join, transport) = (self.join.join.clone(), SigningKey::from_seed(rng.random()));
        (join.sites[0].legal_name, join.keys.transport) = (legal_name.into(), transport.public());
        self.join = join.sign(&self.command, &self.checkpoint, &transport);
        self.node = self.join.node_id();
    }

    pub(super) fn generate(name: &str, role: Role, sites: &[&str], rng: &mut ChaCha20Rng) -> Self {
        let [command, checkpoint, transport] = [(); 3].map(|()| SigningKey::from_seed(rng.random()));
        let sealing = Arc::new(SealingKey::from_seed(&rng.random()));
        let declared = |site: &&str| SiteDeclaration { id: site_id(site), legal_name: site.to_uppercase() };
        let join = JoinCommand {
            version: VERSION,
            name: name.to_owned(),
            role,
            sites: sites.iter().map(declared).collect(),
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
        Self { node: join.node_id(), command, sealing, checkpoint, site_key: rng.random(), join }
    }
}

pub(super) fn genesis(founders: &[Credentials], has_keys: bool, rng: &mut ChaCha20Rng) -> Genesis {
    let core = founders.iter().filter(|founder| founder.join.join.role == Role::Core);
    let core: Vec<_> = core.map(|founder| (founder.node, founder.sealing.public())).collect();
    let (founding_year, seeds) = (year_of(START), YearSeeds::draw(rng));
    let (oprf, oprf_shares) = match has_keys {
        true => found_oprf(founding_year, &seeds, OprfBudget::default(), &core, rng).expect("valid keys"),
        false => (OprfParameters::shared(OprfBudget::default()), Vec::new()),
    };
    let domain = DomainGenesis {
        version: v1::VERSION,
        oprf,
        oprf_shares,
        founding_year,
        records_kept_ms: RECORDS_KEPT_MS,
        rule_base: None,
        freshness_limit_ms: FRESHNESS_LIMIT_MS,
    };
    let joins = founders.iter().map(|founder| founder.join.clone()).collect();
    Genesis { version: VERSION, name: "Trial".into(), created: START, joins, domain: domain.to_bytes() }
}
