//! Builds the site from this node's configuration, keys and adapters.

use std::sync::Arc;

use anyhow::Context;
use tessera_base::config::Config;
use tessera_base::home::Secrets;
use tessera_base::time::{boot_id, clocks};
use tessera_consensus::replica::Replica;
use tessera_consensus::wire::v1::Role;
use tessera_federation::blind::SealingKey;
use tessera_federation::outbox::Outbox;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::DomainGenesis;
use tessera_policy::{Level, NEUTRAL_LEVEL, Rules};
use tessera_site::store::Store;
use tessera_site::{LocalSite, Ports, Site, SiteConfig, SiteSetup, clock};

use crate::member::adapters::{ArchiveImages, NetTransfers, TokioRuntime};

const CONSENT_CODE_DAYS: u32 = 7;
const IDLE_TIMEOUT_MINUTES: u32 = 15;
const HOUR_MS: u64 = 3_600_000;

pub fn open(
    secrets: &Secrets,
    role: Role,
    replica: &Arc<Replica>,
    store: Arc<Store>,
    transfers: &Arc<NetTransfers>,
) -> anyhow::Result<Site> {
    let (archive, node) = (&transfers.archive, transfers.identity.node);
    let key = secrets.command.clone();
    let outbox = Outbox::open(archive.engine().clone(), replica.federation(), node, key, rand::random())?;
    let site = Site::open(SiteSetup {
        config: site_config(archive.config()),
        node,
        role,
        sealing: Arc::new(SealingKey::from_seed(&secrets.sealing)),
        domain: DomainGenesis::from_bytes(&replica.genesis().domain)?,
        rules: Arc::new(Rules::federation_default()?),
        local_rules: local_rules(archive.config())?.map(Arc::new),
        replica: replica.clone(),
        catalogue: archive.catalogue().clone(),
        clock: clock::load(&store, replica, boot_id(), clocks().wall)?,
        store,
        outbox: Arc::new(outbox),
        ports: Ports {
            runtime: Arc::new(TokioRuntime(tokio::runtime::Handle::current())),
            peers: transfers.network.clone(),
            images: Arc::new(ArchiveImages(archive.clone())),
            transfers: transfers.clone(),
        },
        outcome_handler: None,
    })?;
    if let Some(interval_ms) = archive.config().consultation.as_ref().and_then(|it| it.tally_interval_ms) {
        site.exchange.consultations.tally_interval_ms.get_or_init(|| interval_ms);
    }
    Ok(site)
}

fn site_config(config: &Config) -> SiteConfig {
    let sites = config.site.iter().map(|site| LocalSite {
        id: site.id.clone(),
        legal_name: site.legal_name.clone(),
        issuer: site.issuer.clone(),
    });
    SiteConfig {
        sites: sites.collect(),
        shared_issuers: config.dicom.shared_issuers.clone(),
        quiet_period_ms: config.archive.quiet_period_ms,
        consent_code_days: config.policy.patient_code_days.unwrap_or(CONSENT_CODE_DAYS),
        working_copy_ms: u64::from(config.policy.working_copy_hours) * HOUR_MS,
        session_idle_ms: u64::from(config.people.idle_timeout_minutes.unwrap_or(IDLE_TIMEOUT_MINUTES)) * 60_000,
        is_level_3: config.is_level_3(),
    }
}

/// `None` also for a file that says that it has no rules.
fn local_rules(config: &Config) -> anyhow::Result<Option<Rules>> {
    let Some(path) = &config.policy.site_rules else { return Ok(None) };
    let text = std::fs::read_to_string(path).with_context(|| path.display().to_string())?;
    Ok((text.trim() != NEUTRAL_LEVEL).then(|| Rules::parse(&[(Level::Site, &text)])).transpose()?)
}
