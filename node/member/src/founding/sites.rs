//! Sites that were configured between `init` and the first start. Later ones are added by [`crate::sites`].

use tessera_base::config::Config;
use tessera_base::home::{Home, Secrets};
use tessera_consensus::wire::v1::Role;
use tessera_federation::wire::Format;
use tessera_federation::wire::v1::DomainGenesis;

use super::{genesis, install, installed, ticket_of};

/// Founds a single-node federation again with all configured sites, if the node has never run and so loses nothing.
pub fn include_new_sites(home: &Home, config: &Config, secrets: &Secrets) -> anyhow::Result<()> {
    let (own, old) = installed(home)?;
    let is_alone = old.joins.iter().all(|founder| *founder == own);
    let has_all = config.site.iter().all(|site| own.join.sites.iter().any(|declared| declared.id == site.id));
    if has_all || !is_alone || home.has_run() {
        return Ok(());
    }
    let (ticket, domain) = (ticket_of(config, secrets, Role::Core)?, DomainGenesis::from_bytes(&old.domain)?);
    let new = genesis(old.name, vec![ticket.clone()], domain.freshness_limit_ms, domain.records_kept_ms)?;
    install(home, &ticket, &new)
}
