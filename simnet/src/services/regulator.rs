//! The regulator: an observer's site that reads a hospital's replica, and crashes and restarts with that hospital.
//!
//! One runs at the first core node and one at the last host. Each has its own disk, which never fails.

use std::sync::{Arc, Mutex};

use futures::channel::mpsc;
use rand::Rng;
use tessera_consensus::clock::BootId;
use tessera_consensus::{LedgerSize, UnixMillis};
use tessera_federation::outbox::Outbox;
use tessera_site::features::indicators::Indicators;
use tessera_site::store::Prefix;
use tessera_site::{Ports, Result, Site, SiteSetup, clock};

use super::archive::SimulatedArchive;
use super::{Mailbox, Process, Storage, site_config};
use crate::clock::true_time;
use crate::mutation::Mutation;
use crate::network::Host;
use crate::plan::stream;
use crate::runtime::lock;

/// Simulated time in which a regulator counts all that its replica has.
const COUNTING_MS: u64 = 50;
/// The record that says up to which entry a regulator has counted.
const POSITION: &[u8] = b"volumes";

pub(super) struct Regulator {
    pub site: Arc<Site>,
    /// The last size at which the ledger was seen idle, and since when.
    idle: Mutex<Option<(LedgerSize, UnixMillis)>>,
}

impl Regulator {
    /// Starts the regulator beside a hospital's site, if that host has one.
    pub fn start(process: &Process<'_>, hospital: &Site) -> Result<Option<Self>> {
        let Process { world, witness, replica, run, .. } = *process;
        let (host, plan, identity) = (process.identity.host, &world.plan, &witness.regulator);
        if host != Host(1) && Some(host) != plan.size.hosts().next_back() {
            return Ok(None);
        }
        let (owner, engine) = (format!("the regulator at {host}"), witness.regulator_disk(host));
        let Storage { catalogue, store } = Storage::on(engine.clone(), &owner, replica, plan.seed, run);
        if plan.mutation == Some(Mutation::RegulatorRecounts) {
            store.remove(Prefix::Statistics, POSITION)?;
        }
        let mut rng = stream(plan.seed, &format!("{owner}, run {run}"));
        let clock = clock::load(&store, replica, BootId(rng.random()), process.clock.wall())?;
        let outbox = Outbox::open(engine, replica.federation(), identity.node, identity.command.clone(), rng.random())?;
        // It has no sessions, so no driver reads its requests.
        let mailbox = Arc::new(Mailbox { requests: Mutex::default(), events: mpsc::unbounded().0 });
        let archive = Arc::new(SimulatedArchive::new(catalogue.clone(), mailbox, process.clock.clone()));
        let Ports { runtime, peers, .. } = &hospital.base.ports;
        let site = Arc::new(Site::open(SiteSetup {
            config: site_config(identity),
            node: identity.node,
            role: identity.role,
            sealing: witness.regulator_key.clone(),
            domain: world.founding.domain.clone(),
            rules: world.rules.clone(),
            local_rules: None,
            replica: replica.clone(),
            catalogue,
            store,
            outbox: Arc::new(outbox),
            clock,
            ports: Ports {
                runtime: runtime.clone(),
                peers: peers.clone(),
                images: archive.clone(),
                transfers: archive,
            },
            outcome_handler: None,
        })?);
        let (ledger, following) = (hospital.base.ledger.clone(), site.clone());
        runtime.spawn(Box::pin(async move {
            loop {
                let advanced = ledger.on_advance();
                following.ledger_advanced();
                advanced.await;
            }
        }));
        site.start();
        Ok(Some(Self { site, idle: Mutex::default() }))
    }

    /// Whether it may still be counting. Ask only when the ledger is idle and has all its sealed bodies.
    pub fn is_counting(&self) -> bool {
        let (size, mut idle) = (self.site.base.ledger.replica().size(), lock(&self.idle));
        if let Some((_, since)) = idle.filter(|(known, _)| *known == size) {
            return true_time().since(since) < COUNTING_MS;
        }
        // A late sealed body would otherwise wait for the next certificate.
        self.site.ledger_advanced();
        *idle = Some((size, true_time()));
        true
    }

    pub fn indicators(&self) -> Indicators {
        self.site.statistics.indicators()
    }
}
