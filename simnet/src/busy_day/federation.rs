//! Three core nodes and two members in their federation's tenth year. A sequencer takes the place of Raft: it applies
//! the submitted commands to every replica, and certifies them with the core's keys.

use std::mem::take;
use std::sync::Arc;
use std::time::Duration;

use openraft::AsyncRuntime;
use rand::Rng;
use tessera_consensus::Lane;
use tessera_consensus::checkpoint::{SignedCheckpoint, cosign};
use tessera_consensus::clock::BootId;
use tessera_consensus::kernel::gates::Knows;
use tessera_consensus::kernel::membership::{Change, Proposed};
use tessera_consensus::kernel::{KIND_KNOWS, KIND_MEMBERSHIP};
use tessera_consensus::replica::{self, Replica};
use tessera_consensus::wire::v1::{self, Genesis, Kind, Role};
use tessera_federation::blind::{SealingKey, YearSeeds, found_oprf};
use tessera_federation::machine::Machine;
use tessera_federation::outbox::{OUTBOX, Outbox};
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::{DomainGenesis, FRESHNESS_LIMIT_MS, OprfBudget, RECORDS_KEPT_MS, VERSION};
use tessera_policy::Rules;
use tessera_site::catalogue::Catalogue;
use tessera_site::ports::Runtime;
use tessera_site::store::{Store, Vault};
use tessera_site::submission::CommandContext;
use tessera_site::{Ports, Site, SiteSetup, clock};
use tessera_storage::engine::Batch;
use tessera_storage::memory::MemoryEngine;

use super::Outcome;
use super::ports::{Environment, NodePorts, START};
use crate::founding::{Identity, YEAR, identity};
use crate::network::Host;
use crate::plan::stream;
use crate::runtime::{NodeRuntime, lock};
use crate::services::{TABLES, site_config};

pub const CORE: usize = 3;
const NODES: u16 = 5;
pub const YEARS: u16 = 10;
const BATCH_INTERVAL: Duration = Duration::from_secs(1);
/// An idle core certifies this often.
const HEARTBEAT_MS: u64 = 60_000;

pub struct Federation {
    pub environment: Arc<Environment>,
    pub identities: Vec<Identity>,
    pub sites: Vec<Arc<Site>>,
}

impl Federation {
    /// Starts the nodes with the standard budget divided by `scale`, and activates protocol 2.
    pub async fn start(scale: u32) -> Outcome<Arc<Self>> {
        let mut rng = stream(0, "tenth year");
        let role = |host| if usize::from(host) <= CORE { Role::Core } else { Role::Member };
        let (identities, sealing): (Vec<Identity>, Vec<SealingKey>) =
            (1..=NODES).map(|host| identity(Host(host), role(host), &mut rng)).unzip();
        let core: Vec<_> =
            identities.iter().zip(&sealing).take(CORE).map(|(it, key)| (it.node, key.public())).collect();
        let mut budget = OprfBudget::default();
        budget.elements_per_day /= scale;
        budget.earned_elements_max /= scale;
        let founding_year = YEAR + 1 - YEARS;
        let (oprf, oprf_shares) = found_oprf(founding_year, &YearSeeds::draw(&mut rng), budget, &core, &mut rng)?;
        let domain = DomainGenesis {
            version: VERSION,
            oprf,
            oprf_shares,
            founding_year,
            records_kept_ms: RECORDS_KEPT_MS,
            rule_base: None,
            freshness_limit_ms: FRESHNESS_LIMIT_MS,
        };
        let joins = identities.iter().map(|it| it.join.clone()).collect();
        let genesis = Genesis {
            version: v1::VERSION,
            name: "Tenth year".into(),
            created: START,
            joins,
            domain: domain.to_bytes(),
        };
        let environment = Arc::<Environment>::default();
        let sites = identities.iter().zip(sealing).map(|(it, key)| open_site(&environment, &genesis, it, key));
        let sites = sites.collect::<Outcome<_>>()?;
        let federation = Arc::new(Self { environment, identities, sites });
        federation.environment.life.spawn(federation.clone().run_sequencer());
        federation.submit_everywhere(KIND_KNOWS, Knows::new(2).to_bytes(), NODES.into()).await?;
        federation
            .submit_everywhere(KIND_MEMBERSHIP, Proposed::new([1; 16], Change::Protocol(2)).to_bytes(), 2)
            .await?;
        Ok(federation)
    }

    async fn submit_everywhere(&self, kind: Kind, public: Vec<u8>, nodes: usize) -> Outcome<()> {
        for site in &self.sites[..nodes] {
            let draft = CommandContext::None.draft(Lane::Urgent, kind, public.clone(), None);
            site.base.commands.enqueue(vec![draft], Batch::new())?;
        }
        NodeRuntime::sleep(5 * BATCH_INTERVAL).await;
        Ok(())
    }

    async fn run_sequencer(self: Arc<Self>) {
        let mut due_ms = 0;
        loop {
            NodeRuntime::sleep(BATCH_INTERVAL).await;
            let now_ms = self.environment.now().0;
            if now_ms >= due_ms || !lock(&self.environment.submitted).is_empty() {
                self.commit().expect("the batch applies and is certified");
                due_ms = now_ms + HEARTBEAT_MS;
            }
        }
    }

    fn commit(&self) -> Outcome<()> {
        let (time, first) = (self.environment.now(), self.sites[0].base.ledger.replica());
        let (previous, proposer) = (*first.federation().hash(), self.identities[0].node);
        let submissions = take(&mut *lock(&self.environment.submitted));
        let batch = v1::Batch { version: v1::VERSION, previous, time, proposer, submissions };
        for site in &self.sites {
            site.base.ledger.replica().apply_batch(&batch, Batch::new())?;
        }
        let checkpoint = first.checkpoint()?;
        let sign = |it: &Identity| cosign(&checkpoint, &it.signer, &it.checkpoint, time.seconds());
        let signatures = self.identities[..CORE].iter().map(sign).collect();
        let certificate = SignedCheckpoint::new(checkpoint, signatures)?.verify(&first.core()?, first.federation())?;
        for site in &self.sites {
            site.base.ledger.replica().certified(certificate.clone())?;
            site.ledger_advanced();
        }
        Ok(())
    }
}

fn open_site(
    environment: &Arc<Environment>,
    genesis: &Genesis,
    identity: &Identity,
    sealing: SealingKey,
) -> Outcome<Arc<Site>> {
    let (node, federation, config) = (identity.node, genesis.federation_id(), site_config(identity));
    let disk = |tables: &[_]| MemoryEngine::open(tables).map(|engine| Arc::new(engine.auto_flush(true)));
    let replica = Arc::new(Replica::open(disk(&replica::TABLES)?, genesis.clone(), Arc::new(Machine))?);
    let catalogue = Catalogue::new(disk(&[&TABLES[..], &[OUTBOX]].concat())?);
    catalogue.upgrade(&[(identity.site.clone(), config.default_site().issuer.clone())])?;
    let (engine, mut rng) = (catalogue.engine().clone(), environment.rng());
    let store = Store::new(engine.clone(), Vault::new(&rng.random(), federation, environment.rng()));
    let outbox = Arc::new(Outbox::open(engine, federation, node, identity.command.clone(), rng.random())?);
    let ports = Arc::new(NodePorts { environment: environment.clone(), node });
    let site = Arc::new(Site::open(SiteSetup {
        config,
        node,
        role: identity.role,
        sealing: Arc::new(sealing),
        domain: DomainGenesis::from_bytes(&genesis.domain)?,
        rules: Arc::new(Rules::federation_default()?),
        local_rules: None,
        clock: clock::load(&store, &replica, BootId([1; 16]), environment.now())?,
        replica,
        catalogue,
        store,
        outbox,
        ports: Ports { runtime: environment.clone(), peers: ports.clone(), images: ports.clone(), transfers: ports },
        outcome_handler: None,
    })?);
    lock(&environment.sites).insert(node, Arc::downgrade(&site));
    site.ledger_advanced();
    site.start();
    Ok(site)
}
